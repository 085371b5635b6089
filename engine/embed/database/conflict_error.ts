/** The condition of an append failed, and nothing was written. Read the current state, and decide again. */
export class ConflictError extends Error {
  override readonly name = "ConflictError";
  readonly code = "CONFLICT";
  /** The key's last offset (null if it has no record), or the partition's end offset. */
  readonly actual: number | null;

  constructor(message: string, actual: number | null) {
    super(message);
    this.actual = actual;
  }
}
