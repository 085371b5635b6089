import { Durations } from "../../core/base/durations.ts";
import type { Clock } from "../../io/clock.ts";
import type { NodeCall, RequestMeter } from "./call.ts";

/**
 * Two clock reads cost 1% of a small request. Between sweeps, the first ALL_TIMED requests of a kind are timed and the
 * rest are sampled. The sampling interval is prime because clients send in even-sized rounds.
 */
const ALL_TIMED = 64;
const ONE_OF = 31;

const FETCH = 1;

/** Requests of one kind, by Kafka's name for it. */
export class Requests {
  readonly name: string;
  readonly times = new Durations();
  responded = 0;
  /** Requests started since the sweep at `sweptAt`. */
  begun = 0;
  sweptAt = -Infinity;

  constructor(name: string) {
    this.name = name;
  }
}

/**
 * Counts requests by kind and times them until the response is written, including waits for records, other brokers and
 * the disk.
 *
 * Owner: a node whose metrics are in use. Concurrency: none. Errors: none.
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
    const requests = (this.#byKey[api.key] ??= new Requests(api.name));
    if (requests.sweptAt !== takenUpAt) {
      requests.sweptAt = takenUpAt;
      requests.begun = 0;
    }
    if (++requests.begun <= ALL_TIMED) return 1;
    return requests.begun % ONE_OF === ONE_OF >> 1 ? ONE_OF : 0;
  }

  responded(call: NodeCall): void {
    const { api } = call;
    this.#count((this.#byKey[api.key] ??= new Requests(api.name)), call);
    if (api.key === FETCH) this.#count(call.isOfConsumer ? this.#ofConsumers : this.#ofFollowers, call);
  }

  readCold(): void {
    this.coldReads++;
  }

  /** As in Kafka, a fetch counts under Fetch and also under FetchConsumer or FetchFollower. */
  kinds(): Requests[] {
    return [...this.#byKey.filter((kind) => kind !== undefined), this.#ofConsumers, this.#ofFollowers];
  }

  #count(requests: Requests, call: NodeCall): void {
    requests.responded++;
    if (call.weight === 0) return;
    const nowMs = this.#clock.monotonicMs();
    requests.times.add(nowMs - call.beganAt, nowMs, call.weight);
  }
}
