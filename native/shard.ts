import { memoryAt } from "./builtins.ts";
import type { ShimSymbols } from "./symbols.ts";

export const Command = {
  READ: 0,
  STOP: 1,
  STOP_AND_TELL: 2,
  SEND: 3,
  CANCEL: 4,
  TAKE_SLAB: 5,
  QUIT: 6,
  RESUME: 7,
} as const;
export type Command = (typeof Command)[keyof typeof Command];

export const ShardEvent = {
  DATA: 0,
  SLAB_FULL: 1,
  ENDED: 2,
  FAILED: 3,
  SENT: 4,
  STOPPED: 5,
  ACCEPTABLE: 6,
  SECURED: 7,
  REFUSED: 8,
  FILLED: 9,
  COPYING: 10,
  STALE: 11,
} as const;
export type ShardEvent = (typeof ShardEvent)[keyof typeof ShardEvent];

/** DATA: `value` bytes at `at` of the slab. FAILED, COPYING: `value` is -errno. */
export type OnEvent = (kind: ShardEvent, slotId: number, slabId: number, at: number, value: number) => void;

const RING_ENTRIES = 4096;
const ENTRY_BYTES = 16;
const RING_BYTES = RING_ENTRIES * ENTRY_BYTES;

/** Shard: the two rings of one shard of reactor.c. Counts wrap at 32 bits. Owner: one reactor. */
export class Shard {
  readonly address: number;
  readonly isThread: boolean;
  readonly #c: ShimSymbols;
  readonly #commandWords: Int32Array;
  readonly #commandAddresses: Float64Array;
  readonly #events: Int32Array;
  /** Commands for which the ring had no room. */
  readonly #overflow: (readonly [Command, address: number, value: number])[] = [];
  #commandsMade = 0;
  #commandsGiven = 0;
  #commandsDone = 0;
  #eventsDone = 0;

  constructor(c: ShimSymbols, address: number, isThread: boolean) {
    const memory = memoryAt(address, 2 * RING_BYTES);
    this.address = address;
    this.isThread = isThread;
    this.#c = c;
    this.#commandWords = new Int32Array(memory, 0, RING_BYTES / 4);
    this.#commandAddresses = new Float64Array(memory, 0, RING_BYTES / 8);
    this.#events = new Int32Array(memory, RING_BYTES, RING_BYTES / 4);
  }

  /** Queues a command, which takes effect at the next `submit`. */
  command(kind: Command, address: number, value = 0): void {
    if (this.#overflow.length === 0 && this.#hasRoom) this.#put(kind, address, value);
    else this.#overflow.push([kind, address, value]);
  }

  /** False: some commands have to be submitted again, after events were collected. */
  submit(): boolean {
    if (this.#overflow.length > 0) {
      let count = 0;
      while (count < this.#overflow.length && this.#hasRoom) this.#put(...this.#overflow[count++]!);
      this.#overflow.splice(0, count);
    } else if (this.#commandsMade === (this.isThread ? this.#commandsGiven : this.#commandsDone)) return true;
    this.#commandsGiven = this.#commandsMade;
    this.#commandsDone = this.#c.mr_shard_submit(this.address, this.#commandsMade) | 0;
    return this.#overflow.length === 0 && (this.isThread || this.#commandsDone === this.#commandsMade);
  }

  /** For the loop's shard: serves the sockets that are ready. `rewinds`: its slab may be overwritten. */
  poll(rewinds: boolean): void {
    this.#c.mr_shard_poll(this.address, rewinds ? 1 : 0);
  }

  /** Dispatches the pending events. Not reentrant. */
  collect(onEvent: OnEvent): void {
    const events = this.#events;
    const end = this.#c.mr_shard_collect(this.address, this.#eventsDone) | 0;
    const count = (end - this.#eventsDone) | 0;
    while (this.#eventsDone !== end) {
      const at = (this.#eventsDone & (RING_ENTRIES - 1)) * 4;
      this.#eventsDone = (this.#eventsDone + 1) | 0;
      const word = events[at]!;
      onEvent((word & 0xffff) as ShardEvent, events[at + 1]!, word >>> 16, events[at + 2]!, events[at + 3]!);
    }
    // The shard may be waiting for ring space. Events that it adds meanwhile signal the eventfd, or already have.
    if (count > RING_ENTRIES / 2) this.#c.mr_shard_collect(this.address, end);
  }

  /** Parks the shard's thread at process exit. */
  halt(): void {
    this.#c.mr_shard_halt(this.address);
  }

  /** The shard must have no sockets left. */
  close(): void {
    if (this.isThread) {
      this.command(Command.QUIT, 0);
      while (!this.submit());
    }
    this.#c.mr_shard_close(this.address);
  }

  get #hasRoom(): boolean {
    return ((this.#commandsMade - this.#commandsDone) | 0) < RING_ENTRIES;
  }

  #put(kind: Command, address: number, value: number): void {
    const entry = this.#commandsMade & (RING_ENTRIES - 1);
    this.#commandsMade = (this.#commandsMade + 1) | 0;
    this.#commandWords[entry * 4] = kind;
    this.#commandWords[entry * 4 + 1] = value;
    this.#commandAddresses[entry * 2 + 1] = address;
  }
}
