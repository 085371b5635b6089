import { ignore } from "../../../io/async/wait.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Write } from "./write.ts";

/** Somebody who waits until the records below `endOffset` may be acknowledged. */
export interface AckWaiter {
  readonly endOffset: Offset;
  /** Called once, with null on success, and perhaps before the wait returns. It must not append or throw. */
  onAck(error: Error | null): void;
}

/** What may be acknowledged already. */
export const SETTLED: Promise<void> = Promise.resolve();

/** A rejection that nobody has to handle: a producer that asked for no response leaves nobody to hear of it. */
export function rejectedWith(error: Error): Promise<void> {
  const promise = Promise.reject(error);
  promise.catch(ignore);
  return promise;
}

class PromiseWaiter implements AckWaiter {
  endOffset: Offset;
  readonly write: Write | null;
  readonly promise: Promise<void>;
  #resolve: () => void = ignore;
  #reject: (error: Error) => void = ignore;

  constructor(endOffset: Offset, write: Write | null) {
    this.endOffset = endOffset;
    this.write = write;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  onAck(error: Error | null): void {
    if (error === null) return this.#resolve();
    this.promise.catch(ignore);
    this.#reject(error);
  }
}

/** Those who wait for one offset of a log to pass theirs, in ascending order. */
export class OffsetWaiters {
  readonly #waiters: AckWaiter[] = [];

  get isEmpty(): boolean {
    return this.#waiters.length === 0;
  }

  /** The lowest offset that is waited for. */
  get firstOffset(): number {
    return this.#waiters.length === 0 ? Infinity : this.#waiters[0]!.endOffset;
  }

  /** A duplicate waits for its original, which may be far before the last one. */
  add(waiter: AckWaiter): void {
    const at = this.#countUpTo(waiter.endOffset);
    if (at === this.#waiters.length) this.#waiters.push(waiter);
    else this.#waiters.splice(at, 0, waiter);
  }

  /** `add` as a promise, which successive appends of one write share. */
  promiseFor(endOffset: Offset, write: Write | null): Promise<void> {
    const last = this.#waiters.at(-1);
    if (write !== null && last instanceof PromiseWaiter && last.write === write) {
      if (endOffset > last.endOffset) last.endOffset = endOffset;
      return last.promise;
    }
    const waiter = new PromiseWaiter(endOffset, write);
    this.add(waiter);
    return waiter.promise;
  }

  release(offset: Offset): void {
    while (this.firstOffset <= offset) this.#waiters.shift()!.onAck(null);
  }

  /** The log has lost the records from `endOffset` on, and will give their offsets to others. */
  rejectBeyond(endOffset: Offset, error: Error): void {
    for (const waiter of this.#waiters.splice(this.#countUpTo(endOffset))) waiter.onAck(error);
  }

  rejectAll(error: Error): void {
    for (const waiter of this.takeAll()) waiter.onAck(error);
  }

  takeAll(): AckWaiter[] {
    return this.#waiters.splice(0);
  }

  #countUpTo(endOffset: Offset): number {
    let count = this.#waiters.length;
    while (count > 0 && this.#waiters[count - 1]!.endOffset > endOffset) count--;
    return count;
  }
}
