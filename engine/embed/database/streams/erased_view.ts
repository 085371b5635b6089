import { binaryOf, binaryOfText } from "../../../database/keys/index_part.ts";
import type { ErasurePage } from "../../../database/keys/key_index.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Soon } from "../../../io/disk.ts";
import { utf8Of } from "../../../io/text_bytes.ts";
import { Erasures } from "../../../storage/erasure/erasures.ts";

/** A read that is under way learns of another process's erasure within this time. */
export const VIEW_AGE_MS_MAX = 1_000;

export interface ErasureSource {
  /** Whether the topic had an erasure ID at the last look. */
  readonly hasErasures: boolean;
  /** Each replica purges by itself, so this changes with the one that serves. */
  readonly servingEpoch: number;
  /** Brings `hasErasures` up to date. */
  renew(): Soon<unknown>;
  pendingErasures(from: number): Soon<ErasurePage>;
}

/** The erasures that a view has had from some moment on. A reader may hold records that have been purged since. */
export class Erased {
  readonly erasures: Erasures;
  next: Erased | null = null;

  constructor(erasures: Erasures) {
    this.erasures = erasures;
  }

  get isEmpty(): boolean {
    return this.next === null && this.erasures.isEmpty;
  }

  hides(key: Uint8Array | string | null, offset: number): boolean {
    if (key === null || this.isEmpty) return false;
    return this.hidesBinary(typeof key === "string" ? binaryOfText(key, utf8Of(key)) : binaryOf(key), offset);
  }

  hidesBinary(key: string, offset: number): boolean {
    if (this.erasures.hides(key, offset)) return true;
    for (let later = this.next; later !== null; later = later.next) if (later.erasures.hides(key, offset)) return true;
    return false;
  }
}

/** The erasures of a partition whose records are still stored, for readers that do not go through the key index. */
export class ErasedView {
  readonly #source: ErasureSource;
  readonly #clock: Clock;
  #current: Erased | null = null;
  #seenTo = 0;
  #epoch = -1;
  #askedAtMs = -Infinity;
  /** `next` has not begun, so all who ask now can share it. */
  #pulls: { last: Promise<void>; next: Promise<void> | null } = { last: Promise.resolve(), next: null };

  constructor(source: ErasureSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** A reader takes it before it reads. */
  get current(): Erased {
    return (this.#current ??= new Erased(new Erasures()));
  }

  get nowMs(): number {
    return this.#clock.monotonicMs();
  }

  get hasReaders(): boolean {
    return this.#current !== null;
  }

  /** For a reader whose records are as new as `sinceMs` in any case. */
  isStale(sinceMs: number): boolean {
    const isOld = this.#clock.monotonicMs() - Math.max(sinceMs, this.#askedAtMs) > VIEW_AGE_MS_MAX;
    return isOld || (this.#epoch >= 0 && this.#epoch !== this.#source.servingEpoch);
  }

  /** Adds what was acknowledged before the source's last look. */
  catchUp(): Soon<void> {
    if (!this.#source.hasErasures) return;
    const pulls = this.#pulls;
    pulls.next ??= pulls.last.then(() => ((pulls.next = null), this.#pull()));
    pulls.last = pulls.next.catch(ignore);
    return pulls.next;
  }

  /** Adds what was acknowledged before this call. */
  async renew(): Promise<void> {
    this.#askedAtMs = this.#clock.monotonicMs();
    if (!this.#source.hasErasures) await this.#source.renew();
    await this.catchUp();
  }

  async #pull(): Promise<void> {
    this.#askedAtMs = this.#clock.monotonicMs();
    for (let isComplete = false; !isComplete;) {
      const page = await this.#source.pendingErasures(this.#seenTo);
      const { servingEpoch } = this.#source;
      if (this.#epoch !== servingEpoch) {
        this.#epoch = servingEpoch;
        this.#forgetBelow(Infinity);
        if (this.#seenTo > 0) {
          this.#seenTo = 0;
          continue;
        }
      }
      this.#forgetBelow(page.purgedBelow);
      for (const note of page.notes) this.current.erasures.add(note);
      this.#seenTo = (page.notes.at(-1)?.offset ?? this.#seenTo - 1) + 1;
      ({ isComplete } = page);
    }
  }

  #forgetBelow(offset: number): void {
    const { current } = this;
    const { notes } = current.erasures;
    if (notes.length === 0 || notes[0]!.offset >= offset) return;
    this.#current = current.next = new Erased(new Erasures(notes.filter((note) => note.offset >= offset)));
  }
}
