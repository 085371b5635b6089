/**
 * A write may or may not take effect, but never in part. `cause` says why its outcome is not known. It takes effect
 * before the next write to its partition that succeeds, or not at all.
 */
export class UnknownOutcomeError extends Error {
  override readonly name = "UnknownOutcomeError";
  readonly code = "UNKNOWN_OUTCOME";

  constructor(cause: unknown) {
    super(`the write may or may not take effect: ${Error.isError(cause) ? cause.message : String(cause)}`, { cause });
  }
}
