import type { ErasureNote } from "../../storage/erasure/erasure_record.ts";
import { Erasures } from "../../storage/erasure/erasures.ts";

/** What one build of a key index keeps in memory of its own entries. */
export class ErasureLedger {
  /** Those that have not been purged here. A purge replaces the object. */
  pending = new Erasures();
  /** The timestamp of the oldest of them, or -Infinity if records were deleted unseen, which may have been erasures. */
  dueSinceMs = Infinity;
  /** No stream expires before these times. See ExpiryTime. */
  readonly earliestExpiryMs = { believed: 0, shown: 0 };
  readonly #idOf: () => string | null;
  #id: string | null = null;
  /** The index may have erasures that came before their topic's ID was known here. */
  #mayLack: boolean;

  constructor(idOf: () => string | null, isStored: boolean) {
    this.#idOf = idOf;
    this.#mayLack = isStored;
  }

  /** Null until something is erased in the topic, or is to expire. */
  get id(): string | null {
    return (this.#id ??= this.#idOf());
  }

  /** Until `load`, lookups could find erased records. */
  get needsLoad(): boolean {
    return this.#mayLack && this.id !== null;
  }

  add(note: ErasureNote, timestamp: number): void {
    if (this.id === null) this.#mayLack = true;
    if (note.id !== this.id) return;
    this.pending.add(note);
    this.dueSinceMs = Math.min(this.dueSinceMs, timestamp);
  }

  addExpiry(atMs: number): void {
    const earliest = this.earliestExpiryMs;
    earliest.believed = Math.min(earliest.believed, atMs);
    earliest.shown = Math.min(earliest.shown, atMs);
  }

  /** `found` are all that the index has, in order. */
  load(found: readonly (readonly [note: ErasureNote, timestamp: number])[]): void {
    this.pending = new Erasures();
    this.#mayLack = false;
    for (const [note, timestamp] of found) this.add(note, timestamp);
  }

  /** Those that remain count as erased at `nowMs`. */
  purged(below: number, nowMs: number): void {
    this.pending = new Erasures(this.pending.notes.filter(({ offset }) => offset >= below));
    this.dueSinceMs = this.pending.isEmpty ? Infinity : nowMs;
  }
}
