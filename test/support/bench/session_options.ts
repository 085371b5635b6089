import type { SessionOptions } from "../../../engine/tools/bench/bench_session.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { NativeCodecs } from "../../../engine/io/codecs/compression.ts";
import { connectLoad } from "../../../engine/io/bun/load_socket.ts";
import { SystemMachineWatch } from "../../../engine/tools/bench/machine_watch.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { crc32c } from "../../../native/crc32c.ts";

/** A load from this process that nobody watches or interrupts. */
export function sessionOptions(changes: Partial<SessionOptions> = {}): SessionOptions {
  return {
    clock: new SystemClock(),
    random: new SystemRandom(),
    machine: new SystemMachineWatch(),
    connect: connectLoad,
    codecs: new NativeCodecs(),
    crc32c,
    interrupted: new AbortController().signal,
    onSample: null,
    keep: false,
    topicConfigs: {},
    ...changes,
  };
}
