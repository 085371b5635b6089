/** Tells at startup of a codec that cannot be loaded, before a client's batch needs it. */
import { loadNative } from "../../../native/native.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { canResolve, isOneFile } from "../../io/bun/programs.ts";
import { lz4, snappy } from "../../io/late_packages.ts";

const ABI: Readonly<Record<string, string>> = { linux: "-gnu", win32: "-msvc" };
const TARGET = `${process.platform}-${process.arch}${ABI[process.platform] ?? ""}`;

/** Each codec's loader, and the package with its binary for this platform. */
const CODECS: readonly (readonly [load: () => unknown, binary: string])[] = [
  [snappy, `@napi-rs/snappy-${TARGET}`],
  [lz4, `@antoniomuso/lz4-napi-${TARGET}`],
];

/** Loading costs memory that most brokers never need, so a codec is loaded only if there is a reason for doubt. */
export function warnOfMissingCodecs(warn: (text: string) => void): void {
  for (const [load, binary] of CODECS) {
    // The single executable loads its native library in the same way as its codecs.
    if (isOneFile() ? loadNative().build === "cc" : canResolve(binary)) continue;
    try {
      load();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      warn(error.message);
    }
  }
}
