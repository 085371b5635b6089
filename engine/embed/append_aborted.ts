import type { Offset } from "../core/model/offsets.ts";

/**
 * The signal of an append was aborted. `baseOffset` is null if nothing was written. Otherwise the records are, or will
 * be, in the log from that offset on.
 */
export class AppendAborted extends Error {
  override readonly name = "AbortError";
  readonly code = "ABORTED";
  readonly baseOffset: Offset | null;

  constructor(baseOffset: Offset | null, cause: unknown) {
    super(
      baseOffset === null
        ? "append aborted: nothing was written"
        : `append aborted after the write began: the records stay in the log from offset ${baseOffset}`,
      { cause },
    );
    this.baseOffset = baseOffset;
  }
}
