/** The write id and the offset of a key without a record. */
export const NONE = -1;

/** One call, as main.go reads it. A call that is known to have had no effect and no result is left out. */
export interface Operation {
  readonly key: string;
  readonly outcome: "read" | "written" | "conflict" | "unknown";
  /** The id of this write, or of the one that was read. */
  readonly write: number;
  /** Of the record that was read or written, or that a conflict names. */
  readonly offset: number;
  /** For a conditional append: the write at `ifLastOffset`. */
  readonly expected?: number | undefined;
  /** All clients are in one process, so a counter orders their calls and returns. */
  readonly call: number;
  readonly return: number;
}

/** The operations of one key, in which a read returns a record that had been replaced before the read began. */
export function withStaleRead(history: readonly Operation[]): Operation[] {
  for (const operations of Map.groupBy(history, ({ key }) => key).values()) {
    const writtenBefore = (later: Operation | undefined): Operation | undefined =>
      later && operations.findLast((each) => each.outcome === "written" && each.return < later.call);
    const read = operations.findLast(({ outcome }) => outcome === "read");
    const replaced = writtenBefore(writtenBefore(read));
    if (replaced === undefined) continue;
    return operations.with(operations.indexOf(read!), { ...read!, write: replaced.write, offset: replaced.offset });
  }
  throw new Error("no read follows two writes");
}
