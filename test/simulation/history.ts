/** Records the results that clients observed, and validates the final logs against them. */

export interface Place {
  readonly partition: number;
  readonly offset: number;
}

export type Outcome = "committed" | "aborted" | "unknown";

export interface Seen {
  readonly offset: number;
  readonly value: string;
}

export class Violation extends Error {}

export class History {
  /** The position of each value that was acknowledged with acks=all. */
  readonly acknowledged = new Map<string, Place>();
  /** The values of each transaction that has ended or was abandoned. */
  readonly transactions: { readonly values: readonly string[]; readonly outcome: Outcome }[] = [];
  /** What consumers have read, by partition and offset. */
  readonly read = new Map<number, Map<number, string>>();
  operations = 0;

  sawRecords(partition: number, records: readonly Seen[]): void {
    const known = this.read.get(partition) ?? new Map<number, string>();
    this.read.set(partition, known);
    for (const { offset, value } of records) {
      const before = known.get(offset);
      if (before !== undefined && before !== value) {
        throw new Violation(`offset ${offset} of partition ${partition} was ${before}, and is ${value}`);
      }
      known.set(offset, value);
    }
  }

  /** `logs` holds the records that a read_committed consumer sees at the end of the run, by partition. */
  check(logs: readonly (readonly Seen[])[]): void {
    const places = new Map<string, Place>();
    logs.forEach((records, partition) => {
      for (const { offset, value } of records) {
        const other = places.get(value);
        if (other !== undefined)
          throw new Violation(`${value} is there twice: ${tell(other)}, ${tell({ partition, offset })}`);
        places.set(value, { partition, offset });
      }
    });
    this.#checkAcknowledged(places);
    this.#checkTransactions(places);
    this.#checkRead(logs);
  }

  #checkAcknowledged(places: ReadonlyMap<string, Place>): void {
    for (const [value, told] of this.acknowledged) {
      const found = places.get(value);
      if (found === undefined) throw new Violation(`${value} was acknowledged at ${tell(told)}, and is lost`);
      const isThere = found.partition === told.partition && (told.offset < 0 || found.offset === told.offset);
      if (!isThere) throw new Violation(`${value} was acknowledged at ${tell(told)}, and is at ${tell(found)}`);
    }
  }

  #checkTransactions(places: ReadonlyMap<string, Place>): void {
    for (const { outcome, values } of this.transactions) {
      const found = values.filter((value) => places.has(value));
      const isWrong =
        outcome === "committed"
          ? found.length < values.length
          : outcome === "aborted"
            ? found.length > 0
            : found.length > 0 && found.length < values.length;
      if (isWrong)
        throw new Violation(`of a transaction that is ${outcome}, [${values.join()}], one sees [${found.join()}]`);
    }
  }

  #checkRead(logs: readonly (readonly Seen[])[]): void {
    for (const [partition, read] of this.read) {
      const final = new Map(logs[partition]!.map(({ offset, value }) => [offset, value]));
      for (const [offset, value] of read) {
        if (final.get(offset) === value) continue;
        throw new Violation(
          `a consumer has read ${value} at ${tell({ partition, offset })}, where ${final.get(offset) ?? "nothing"} is now`,
        );
      }
      const last = Math.max(-1, ...read.keys());
      const passedOver = logs[partition]!.find(({ offset }) => offset <= last && !read.has(offset));
      if (passedOver !== undefined)
        throw new Violation(
          `no consumer was given ${passedOver.value} at ${tell({ partition, offset: passedOver.offset })}`,
        );
    }
  }
}

function tell({ offset, partition }: Place): string {
  return `${partition}:${offset}`;
}
