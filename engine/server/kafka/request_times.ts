import { Durations } from "../../core/base/durations.ts";
import type { Clock } from "../../io/clock.ts";
import type { NodeCall, RequestMeter } from "./call.ts";

/**
 * Two looks at the clock are a hundredth of what a small request costs. So between two sweeps only the first
 * requests of a kind are all timed; of the rest, one stands for several. A prime, because clients send in
 * rounds of even sizes.
 */
const ALL_TIMED = 64;
const ONE_OF = 31;

const FETCH = 1;

/** Requests of one kind, by Kafka's name for it. */
export class Requests {
  readonly name: string;
  readonly times = new Durations();
  answered = 0;
  /** Since the sweep at `sweptAt`. */
  begun = 0;
  sweptAt = -Infinity;

  constructor(name: string) {
    this.name = name;
  }
}

/**
 * RequestTimes: how many requests of each kind were answered, and how long they took until the answer was
 * written: waiting for records, other brokers and the disk included.
 *
 * Owner: a node whose metrics somebody wants. Concurrency: none. Errors: none.
 */
export class RequestTimes implements RequestMeter {
  coldReads = 0;
  readonly #clock: Clock;
  readonly #byKey: (Requests | undefined)[] = [];
  readonly #ofConsumers = new Requests("FetchConsumer");
  readonly #ofFollowers = new Requests("FetchFollower");

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  weightOf({ api, takenUpAt }: NodeCall): number {
    const requests = this.#byKey[api.key] ??= new Requests(api.name);
    if (requests.sweptAt !== takenUpAt) {
      requests.sweptAt = takenUpAt;
      requests.begun = 0;
    }
    if (++requests.begun <= ALL_TIMED) return 1;
    return requests.begun % ONE_OF === ONE_OF >> 1 ? ONE_OF : 0;
  }

  answered(call: NodeCall): void {
    const { api } = call;
    this.#count(this.#byKey[api.key] ??= new Requests(api.name), call);
    if (api.key === FETCH) this.#count(call.isOfConsumer ? this.#ofConsumers : this.#ofFollowers, call);
  }

  readCold(): void {
    this.coldReads++;
  }

  /** As in Kafka, a fetch is in two of them. */
  kinds(): Requests[] {
    return [...this.#byKey.filter((kind) => kind !== undefined), this.#ofConsumers, this.#ofFollowers];
  }

  #count(requests: Requests, call: NodeCall): void {
    requests.answered++;
    if (call.weight === 0) return;
    const nowMs = this.#clock.monotonicMs();
    requests.times.add(nowMs - call.beganAt, nowMs, call.weight);
  }
}
