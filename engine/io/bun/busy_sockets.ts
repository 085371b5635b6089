import type { Native } from "../../../native/native.ts";
import { BusySpell } from "./busy_spell.ts";
import type { BusySocket } from "./busy_spell.ts";
import { loopDescriptorOf } from "./loop_descriptor.ts";
import type { SmallSends } from "./small_sends.ts";

/** The loop counts as busy when so many more reads follow one in the same turn. */
const FOLLOWING_READS_MIN = 2;
/** Or when one read brings so much. */
const LARGE_READ_BYTES = 64 * 1024;
/** Of Bun, between two looks whether the loop is busy. After a spell that did not pay, twice as many. */
const RESTING_READS_MIN = 64;
const RESTING_READS_MAX = 16_384;

/** One at a time on an event loop, which may serve several Nets: the wait of one would hold up the others. */
let hasSpell = false;

/**
 * BusySockets: says when connections are read past Bun, whose `data` event makes an array, copies into it and
 * enters JavaScript for each read (bench/load, small-100x1, produce-16k). That pays only under load.
 *
 *   Bun reads -- much in one turn --> a spell takes those that Bun hears of -- few --> Bun reads
 *
 * Bun's loop turns all the while, with its timers and other sockets.
 *
 * Owner: SystemNet. Errors: none; where something is missing for a spell, Bun reads.
 */
export class BusySockets {
  readonly #native: Native;
  readonly #smallSends: SmallSends;
  #spell: BusySpell | null = null;
  /** Undefined: not looked for yet. */
  #loopFd: number | null | undefined;
  #restingReads = RESTING_READS_MIN;
  /** Reads of Bun until the next look; below 0, those that followed in its turn. */
  #countdown = RESTING_READS_MIN;
  #looks = 0;
  #earlierReads = 0;

  constructor(native: Native, smallSends: SmallSends) {
    this.#native = native;
    this.#smallSends = smallSends;
  }

  /** Past Bun, since the start. */
  get reads(): number {
    return this.#earlierReads + (this.#spell?.reads ?? 0);
  }

  /** Bun has read so much, and the socket has dealt with it. */
  heard(socket: BusySocket, byteCount: number): void {
    if (socket.neededBytes === undefined) return;
    if (this.#spell !== null) return this.#spell.take(socket, byteCount);
    if (--this.#countdown === 0) setImmediate(this.#beginIfBusy);
    if (this.#countdown <= 0 && byteCount >= LARGE_READ_BYTES) this.#countdown -= FOLLOWING_READS_MIN;
    if (this.#countdown < 0 && this.#loopFd === undefined) {
      this.#loopFd = this.#native.capabilities.sendfile ? loopDescriptorOf(socket.descriptor) : null;
    }
  }

  /** Bun reads it again, and what it was given stays as it is. It may be taken anew. */
  letGo(socket: BusySocket): void {
    this.#spell?.letGo(socket);
  }

  readonly #beginIfBusy = (): void => {
    const isBusy = -this.#countdown >= FOLLOWING_READS_MIN;
    // A look may have begun with the last read of its turn: one that follows at once begins with a first.
    this.#countdown = ++this.#looks % 2 === 1 ? 1 : RESTING_READS_MIN;
    if (!isBusy || hasSpell || this.#loopFd == null) return;
    const set = this.#native.openSocketSet(this.#loopFd);
    if (set === null) return;
    hasSpell = true;
    this.#spell = new BusySpell(this.#native, set);
    setImmediate(this.#takeTurn);
  };

  readonly #takeTurn = (): void => {
    const spell = this.#spell!;
    if (this.#smallSends.helpedIn(() => spell.takeTurn())) return void setImmediate(this.#takeTurn);
    hasSpell = false;
    this.#spell = null;
    this.#earlierReads += spell.reads;
    const longer = Math.min(RESTING_READS_MAX, 2 * this.#restingReads);
    this.#countdown = this.#restingReads = spell.hasPaid ? RESTING_READS_MIN : longer;
    spell.end();
  };
}
