import type { Clock } from "../../io/clock.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { ProduceLane } from "./produce_lane.ts";

/** Timers fire up to a millisecond or two late: nearer than this to the next request the loop is turned. */
const TIMER_MS_MIN = 3;

/**
 * The open loop: request i is due at start + i / rate, whatever the broker does, and its latency runs
 * from that moment, so a stall counts for every request that it delayed. Between requests that are close
 * together this turns the event loop without sleeping: precise, at the price of one processor.
 */
export class Pacer {
  readonly #lanes: readonly ProduceLane[];
  readonly #requestsPerMs: number;
  readonly #clock: Clock;
  #start: MonotonicMs;
  #scheduled = 0;
  #stopped = false;

  constructor(lanes: readonly ProduceLane[], requestsPerSecond: number, clock: Clock) {
    this.#lanes = lanes;
    this.#requestsPerMs = requestsPerSecond / 1000;
    this.#clock = clock;
    this.#start = clock.monotonicMs();
  }

  start(): void {
    this.#start = this.#clock.monotonicMs();
    this.#turn();
  }

  /** What was due by now is offered all the same, however busy this process was. */
  stop(): void {
    if (!this.#stopped) this.#offerDue();
    this.#stopped = true;
  }

  #turn(): void {
    if (this.#stopped) return;
    this.#offerDue();
    const leftMs = this.#start + this.#scheduled / this.#requestsPerMs - this.#clock.monotonicMs();
    if (leftMs > TIMER_MS_MIN) this.#clock.after(leftMs - TIMER_MS_MIN + 1, () => this.#turn());
    else this.#clock.atEndOfTick(() => this.#turn());
  }

  #offerDue(): void {
    const now = this.#clock.monotonicMs();
    const dueCount = Math.floor((now - this.#start) * this.#requestsPerMs) + 1;
    const first = this.#scheduled;
    for (; this.#scheduled < dueCount; this.#scheduled++) {
      const lane = this.#lanes[this.#scheduled % this.#lanes.length]!;
      lane.offer(this.#start + this.#scheduled / this.#requestsPerMs);
    }
    const touched = Math.min(this.#scheduled - first, this.#lanes.length);
    for (let at = 0; at < touched; at++) this.#lanes[(first + at) % this.#lanes.length]!.pump();
  }
}
