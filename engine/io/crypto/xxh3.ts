import { xxHash3 } from "../../../native/builtins.ts";

/** XXH3 with 64 bits and seed 0, as an unsigned integer. */
export function xxh3(bytes: Uint8Array): bigint {
  return xxHash3(bytes);
}
