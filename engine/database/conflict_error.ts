/** A condition failed or a position had moved, and nothing was written. Read the current state, and decide again. */
export class ConflictError extends Error {
  override readonly name = "ConflictError";
  readonly code = "CONFLICT";
  /** The key's last offset, the partition's end offset, or the position's stored offset. Null if there is none. */
  readonly actual: number | null;

  constructor(message: string, actual: number | null) {
    super(message);
    this.actual = actual;
  }
}
