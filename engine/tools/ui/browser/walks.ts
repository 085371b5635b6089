/** The two ways through a topic's messages. Each request is time-limited, so both take one step after another. */
import type { Found, MessagePlace, MessageQuery, MessageRow, SearchRange } from "./message_api.ts";
import { count } from "./format.ts";
import { PAGE_ROWS } from "./search_form.ts";
import { offsetsIn, skipNotes } from "./search_notes.ts";

const LISTED_ROWS_MAX = 500;
const LIVE_ROWS_MAX = 2 * PAGE_ROWS;

/** A step that fails or is aborted changes nothing, so it can be repeated without a gap or a repeat. */
export interface Walk {
  readonly rows: readonly MessageRow[];
  readonly notes: Iterable<string>;
  /** The number of messages that have made room for the listed ones. */
  readonly dropped: number;
  /** The number of offsets that are still to be searched, or null before the first response. */
  readonly left: number | null;
  /** The request for the next step. */
  readonly next: Partial<MessageQuery>;
  /** Takes the response to `next`. Returns whether the walk has come to a rest. */
  take(found: Found): boolean;
}

/** Lists one page after another. */
export class Pages implements Walk {
  rows: readonly MessageRow[] = [];
  readonly notes = new Set<string>();
  dropped = 0;
  passed = 0;
  #rest: readonly SearchRange[] | null = null;
  #wanted = PAGE_ROWS;

  get left(): number | null {
    return this.#rest && offsetsIn(this.#rest);
  }

  get next(): Partial<MessageQuery> {
    return { rest: this.#rest, rowsMax: this.#wanted };
  }

  take(found: Found): boolean {
    for (const note of [...skipNotes(found.skipped, this.#rest), ...found.notes]) this.notes.add(note);
    const rows = [...this.rows, ...found.rows];
    this.rows = rows.slice(-LISTED_ROWS_MAX);
    this.dropped += rows.length - this.rows.length;
    this.passed += found.passed;
    this.#rest = found.rest;
    const isFull = found.rows.length === this.#wanted;
    this.#wanted = isFull ? PAGE_ROWS : this.#wanted - found.rows.length;
    return isFull || found.rest.length === 0;
  }
}

/** What has arrived since the round before. It is searched from its newest message backwards. */
interface Round {
  readonly ends: Found["ends"];
  readonly rest: readonly SearchRange[];
  readonly rows: readonly MessageRow[];
  readonly skipped: readonly number[];
}

/** Follows a topic. A round leaves messages out only if newer ones fill the whole list, so the list has no gap. */
export class Tail implements Walk {
  dropped = 0;
  readonly #lastingNotes = new Set<string>();
  #roundNotes: readonly string[] = [];
  #rows: readonly MessageRow[] = [];
  #ends: Found["ends"] | null = null;
  #round: Round | null = null;

  get rows(): readonly MessageRow[] {
    return [...(this.#round?.rows ?? []), ...this.#rows].slice(0, LIVE_ROWS_MAX);
  }

  get notes(): Iterable<string> {
    return [...this.#roundNotes, ...this.#lastingNotes];
  }

  get left(): number | null {
    return this.#ends && offsetsIn(this.#round?.rest ?? []);
  }

  get next(): Partial<MessageQuery> {
    if (this.#round === null) return { after: this.#ends };
    return { rest: this.#round.rest, rowsMax: Math.min(PAGE_ROWS, LIVE_ROWS_MAX - this.#round.rows.length) };
  }

  take(found: Found): boolean {
    for (const note of found.notes) this.#lastingNotes.add(note);
    const before = this.#round ?? { ends: found.ends, rows: [], skipped: [] };
    const skipped = [...before.skipped, ...found.skipped];
    // The next round reads a skipped partition's part of this one again.
    const rows = [...before.rows, ...found.rows].filter(({ partition }) => !skipped.includes(partition));
    const round = { ends: before.ends, rest: found.rest, rows, skipped };
    const isOver = round.rest.length === 0 || this.#hasEnough(round);
    this.#round = isOver ? null : round;
    if (isOver) this.#finish(round);
    return isOver;
  }

  remove(places: readonly MessagePlace[]): void {
    const isAt = (row: MessageRow, { offset, partition }: MessagePlace): boolean =>
      row.partition === partition && row.offset === offset;
    this.#rows = this.#rows.filter((row) => !places.some((place) => isAt(row, place)));
  }

  /** The first round only shows some history, and must not hold up new messages with a search of the whole topic. */
  #hasEnough({ rest, rows }: Round): boolean {
    if (this.#ends !== null) return rows.length === LIVE_ROWS_MAX;
    // With many partitions, a call may use up its time just finding their timestamp order.
    return rows.length > 0 || rest.every(({ time }) => time !== null);
  }

  #finish({ ends, rest, rows, skipped }: Round): void {
    const isFirst = this.#ends === null;
    const left = offsetsIn(rest);
    this.#roundNotes = skipNotes(skipped, null);
    if (rest.length > 0 && !isFirst) {
      const sample = `Messages are arriving too fast: showing a sample, the newest ${LIVE_ROWS_MAX}.`;
      this.#roundNotes = [...this.#roundNotes, sample];
    } else if (rest.length > 0 && rows.length < PAGE_ROWS) {
      this.#lastingNotes.add(`${count(left)} older messages were not searched. Choose Newest to search them.`);
    }
    const reached = ends.map((end, partition) =>
      skipped.includes(partition) ? (this.#ends?.[partition] ?? null) : end,
    );
    // After an unclean election a partition ends earlier, and other messages get these offsets.
    const kept = this.#rows.filter(({ offset, partition }) => offset < (reached[partition] ?? Infinity));
    this.#rows = [...rows, ...kept].slice(0, LIVE_ROWS_MAX);
    this.dropped += left + rows.length + kept.length - this.#rows.length;
    this.#ends = reached;
  }
}
