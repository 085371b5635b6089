import { loadNative } from "../../native/native.ts";
import type { Native } from "../../native/native.ts";

/**
 * Checksums and batch validation. They are pure functions of bytes, with the same results in every native
 * build, so a simulated node uses the real ones and Platform does not carry them.
 */
export type Scans = Pick<
  Native,
  | "capabilities"
  | "copyOf"
  | "crc32c"
  | "crc32cPieces"
  | "scanBatch"
  | "scanRun"
  | "walkRecords"
  | "unpackAndWalk"
  | "unpackBeside"
>;

let loaded: Scans | null = null;

/** The first call loads the native library. */
export function scans(): Scans {
  return (loaded ??= loadNative());
}
