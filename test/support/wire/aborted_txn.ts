import { int64, message } from "../../../engine/core/wire/schema.ts";

/** An entry of a transaction index, after its version. The log reads and writes these without a declaration. */
export const abortedTxn = message({
  name: "AbortedTxn",
  type: "data",
  versions: "0",
  flexible: "none",
  fields: () => ({ producerId: int64(), firstOffset: int64(), lastOffset: int64(), lastStableOffset: int64() }),
});
