import { streamOf } from "./companions.ts";
import { hashOf } from "./erasure_record.ts";
import type { ErasureNote } from "./erasure_record.ts";

/** The offsets below which a stream's own records, and its companions, are erased. */
type Ends = [records: number, companions: number];

/** Stands for the length of a whole key. */
const WHOLE = -1;

/** Erasures of one partition that have one ID. Keys are bytes as Latin-1 characters. */
export class Erasures {
  /** In the order of their offsets. */
  readonly notes: ErasureNote[] = [];
  /** By the length of the prefix, then by the key or its hash. */
  readonly #plain = new Map<number, Map<string, Ends>>();
  readonly #hashed = new Map<number, Map<string, Ends>>();

  constructor(notes: Iterable<ErasureNote> = []) {
    for (const note of notes) this.add(note);
  }

  get isEmpty(): boolean {
    return this.notes.length === 0;
  }

  /** Only a look at every key finds their records. */
  get hasHashes(): boolean {
    return this.#hashed.size > 0;
  }

  add(note: ErasureNote): void {
    this.notes.push(note);
    const [table, length, name] =
      "key" in note
        ? [this.#plain, note.isPrefix === true ? note.key.length : WHOLE, note.key]
        : [this.#hashed, note.prefixBytes ?? WHOLE, note.hash];
    const ends = table.getOrInsertComputed(length, () => new Map()).getOrInsert(name, [0, 0]) as Ends;
    // The erasure of a whole key is a record of that key.
    ends[0] = Math.max(ends[0], note.before === undefined ? note.offset + 1 : Math.min(note.before, note.offset));
    if (note.before === undefined) ends[1] = Math.max(ends[1], note.offset);
  }

  /** The key's records below this offset are erased. */
  endOf(key: string): number {
    if (this.notes.length === 0) return 0;
    const stream = streamOf(key);
    const column = stream.length === key.length ? 0 : 1;
    let end = 0;
    for (const table of [this.#plain, this.#hashed]) {
      for (const [length, byName] of table) {
        if (length > stream.length) continue;
        const name = length === WHOLE ? stream : stream.slice(0, length);
        const ends = byName.get(table === this.#plain ? name : hashOf(this.notes[0]!.id, name));
        if (ends !== undefined) end = Math.max(end, ends[column]);
      }
    }
    return end;
  }

  hides(key: string, offset: number): boolean {
    return offset < this.endOf(key);
  }
}
