import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { WriteQueue } from "./write_queues.ts";

/** Somebody whose answer depends on appends becoming durable. */
export interface SettlementWaiter {
  /** The appends behind `settled` may be acknowledged, or failed with `error`. */
  onSettled(settled: Promise<void>, error: unknown): void;
  /** Asked now and then; true when the waiter has given up by itself. */
  onSweep(now: MonotonicMs): boolean;
}

interface Group {
  readonly waiters: SettlementWaiter[];
  queue: WriteQueue | null;
  bytes: number;
}

/**
 * Settlements: who waits for which append to become durable.
 *
 * The appends of one write share one promise, so that a hundred pipelined requests cost one reaction
 * here instead of a hundred: all of them are told in the same turn, and their answers leave in one
 * write per connection (bench/micro/broker_settle.bench.ts).
 *
 * Invariant: a waiter is told exactly once for each `wait`.
 *
 * Owner: one broker. Errors: handed on to the waiters.
 */
export class Settlements {
  readonly #groups = new Map<Promise<void>, Group>();
  /** Requests that wait for followers. Their partitions call them directly, so only their deadlines are kept here. */
  readonly replicating = new Set<SettlementWaiter>();

  /** Promises that are waited for. */
  get size(): number {
    return this.#groups.size;
  }

  wait(settled: Promise<void>, waiter: SettlementWaiter): void {
    (this.#groups.get(settled) ?? this.#open(settled)).waiters.push(waiter);
  }

  /** Releases the bytes when the write ends, even if their request has timed out or lost its connection. */
  releaseAfter(settled: Promise<void>, queue: WriteQueue, bytes: number): void {
    const group = this.#groups.get(settled) ?? this.#open(settled);
    if ((group.queue ??= queue) === queue) group.bytes += bytes;
    else queue.release(bytes); // its partition has just moved to another directory
  }

  #open(settled: Promise<void>): Group {
    const group: Group = { waiters: [], queue: null, bytes: 0 };
    this.#groups.set(settled, group);
    settled.then(
      () => this.#tell(settled, null),
      (error: unknown) => this.#tell(settled, error),
    );
    return group;
  }

  sweep(now: MonotonicMs): void {
    for (const waiter of this.replicating) waiter.onSweep(now);
    for (const group of this.#groups.values()) {
      for (const waiter of group.waiters) waiter.onSweep(now);
    }
  }

  #tell(settled: Promise<void>, error: unknown): void {
    const group = this.#groups.get(settled);
    if (group === undefined) return;
    this.#groups.delete(settled);
    for (const waiter of group.waiters) waiter.onSettled(settled, error);
    group.queue?.release(group.bytes);
  }
}
