import { committedRecords } from "../../support/committed_view.ts";
import { History, Violation } from "../history.ts";
import type { WholeCluster } from "../whole_cluster.ts";

/** Has one partition. */
export const OUTPUT_TOPIC = "out";

export interface InputRange {
  readonly partition: number;
  readonly from: number;
  readonly next: number;
}

/**
 * Checks the output of the consume-transform-produce loop, in which each record stands for a range of the input.
 *
 * Invariant:
 *  OffsetsCommitWithTransaction   a partition's committed ranges cover it from 0 to the group's offset, exactly once
 */
export class TransformOutput {
  readonly history = new History();
  readonly #ranges = new Map<string, InputRange>();

  get commits(): number {
    return this.history.transactions.filter(({ outcome }) => outcome === "committed").length;
  }

  /** A unique value for an output record. */
  valueOf(range: InputRange): string {
    const value = `out-${this.#ranges.size}`;
    this.#ranges.set(value, range);
    return value;
  }

  /** `offsets` holds the group's committed offsets by partition. No transaction may be open. */
  check({ image, nodes }: WholeCluster, offsets: readonly number[]): void {
    const { leader } = image.topic(OUTPUT_TOPIC)!.partitions[0]!;
    const records = committedRecords(nodes[leader - 1]!.store!.partitions.find(OUTPUT_TOPIC, 0)!);
    this.history.check([records]);
    const ranges = records.map(({ value }) => this.#ranges.get(value)!);
    for (const [partition, offset] of offsets.entries()) {
      const committed = ranges.filter((range) => range.partition === partition);
      const starts = [...committed.map(({ from }) => from), offset];
      if (starts.every((start, index) => start === (committed[index - 1]?.next ?? 0))) continue;
      const list = committed.map(({ from, next }) => `${from}-${next}`).join();
      throw new Violation(
        `partition ${partition} was not transformed exactly once: the output has [${list}], the group's offset is ${offset}`,
      );
    }
  }
}
