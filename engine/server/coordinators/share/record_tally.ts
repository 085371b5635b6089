import type { Codecs } from "../../../core/model/compression.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { baseOffsetOf, nextOffsetOf } from "../../../core/model/record_batch.ts";
import type { Turn } from "../../../io/async/turn.ts";
import { LogCursor } from "../../../storage/read/log_cursor.ts";
import type { LogSource } from "../../../storage/read/log_source.ts";

/** The offsets in [from, to). */
interface Range {
  readonly from: number;
  readonly to: number;
}

type Stretch = Range & { readonly count: number };

const READ_BYTES = 256 << 10;

/**
 * Counts the committed records of an uncompacted log, below its last stable offset. It remembers the count of each
 * read of the last range, so a range that moves along the log costs only reads at its two ends.
 */
export class RecordTally {
  readonly #source: LogSource;
  readonly #codecs: Codecs;
  /** In order, and without gaps. */
  #stretches: readonly Stretch[] = [];

  constructor(source: LogSource, codecs: Codecs) {
    this.#source = source;
    this.#codecs = codecs;
  }

  /** Rejects with KafkaError or DiskFault. */
  async count(ranges: readonly Range[], turn: Turn): Promise<number> {
    let total = 0;
    let stretches = [] as Stretch[];
    for (const { from, to } of ranges) {
      const known = this.#stretches.filter((each) => each.from >= from && each.to <= to);
      const front = await this.#read({ from, to: known[0]?.from ?? to }, turn);
      stretches = front.concat(known, await this.#read({ from: known.at(-1)?.to ?? to, to }, turn));
      for (const { count } of stretches) total += count;
    }
    this.#stretches = stretches;
    return total;
  }

  async #read(range: Range, turn: Turn): Promise<Stretch[]> {
    const cursor = new LogCursor(this.#source, range.from as Offset, "committed", "leader");
    const end = range.to as Offset;
    const stretches: Stretch[] = [];
    for (let from = range.from; from < end; from = cursor.offset) {
      const run = await cursor.read({ codecs: this.#codecs, maxBytes: READ_BYTES, end, onOutOfRange: "skip" });
      if (run === null) break;
      let count = 0;
      for (const { start } of run.spans) {
        count += Math.min(nextOffsetOf(run.bytes, start), end) - Math.max(baseOffsetOf(run.bytes, start), from);
      }
      stretches.push({ from, to: Math.min(run.next, end), count });
      if (turn.isOver) await turn.next();
    }
    return stretches;
  }
}
