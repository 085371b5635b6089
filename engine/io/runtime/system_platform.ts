import type * as Os from "node:os";
import { loadNative } from "../../../native/native.ts";
import { SystemClock } from "../clock.ts";
import { NativeCodecs } from "../codecs/compression.ts";
import type { Platform } from "../platform.ts";
import { SystemRandom } from "../random.ts";
import { systemDisk } from "../system/disk_system.ts";
import { SystemNet } from "./net_system.ts";
import type * as Dialers from "./dialer.ts";

/** The real platform. A single node opens no outgoing connections, so the dialers are loaded lazily. */
export function systemPlatform(clock = new SystemClock()): Platform {
  return {
    clock,
    random: new SystemRandom(),
    codecs: new NativeCodecs(),
    get hostName() {
      return (require("node:os") as typeof Os).hostname();
    },
    diskOf: () => systemDisk({ readOnly: false }),
    netOf: () => new SystemNet(loadNative()),
    dialerOf(role) {
      if (role === "controller") return (require("./dialer.ts") as typeof Dialers).SYSTEM_DIALER;
      return new SystemNet(loadNative()).dialer();
    },
  };
}
