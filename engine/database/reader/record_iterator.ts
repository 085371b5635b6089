import { ignore } from "../../io/async/wait.ts";
import type { StoredRecord } from "../../core/model/records.ts";

/** Records that are there already. */
export interface RecordSource<Item = StoredRecord> {
  /** Null: there is none left. Throws when a batch is damaged. */
  next(): Item | null;
}

type Result<Item> = IteratorResult<Item, void>;

const END: Result<never> = { done: true, value: undefined };

/**
 * RecordIterator: the records of batches that come one after the other, one at a time.
 *
 * Behaves as an async generator that yields them: calls are answered in their order, an error ends it,
 * and `return` lets go of the batches. But a record that is there already is handed out at once, where a
 * generator passes through the microtask queue three times (bench/micro/embed.bench.ts).
 */
export class RecordIterator<Item = StoredRecord> implements AsyncGenerator<Item, void, undefined> {
  readonly #batches: AsyncGenerator<RecordSource<Item>, void, undefined>;
  #current: RecordSource<Item> | null = null;
  /** Calls that have to wait for a batch, or for one that does. */
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(batches: AsyncGenerator<RecordSource<Item>, void, undefined>) {
    this.#batches = batches;
  }

  next(): Promise<Result<Item>> {
    if (this.#waiting === 0 && this.#current !== null) {
      try {
        const value = this.#current.next();
        if (value !== null) return Promise.resolve({ done: false, value });
      } catch (error) {
        return this.throw(error);
      }
    }
    return this.#inTurn(() => this.#advance());
  }

  return(): Promise<Result<Item>> {
    return this.#inTurn(async () => {
      await this.#end();
      return END;
    });
  }

  throw(error: unknown): Promise<Result<Item>> {
    return this.#inTurn(async () => {
      await this.#end();
      throw error;
    });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  async #advance(): Promise<Result<Item>> {
    try {
      for (;;) {
        const value = this.#current?.next() ?? null;
        if (value !== null) return { done: false, value };
        const next = await this.#batches.next();
        this.#current = next.done === true ? null : next.value;
        if (this.#current === null) return END;
      }
    } catch (error) {
      await this.#end();
      throw error;
    }
  }

  async #end(): Promise<void> {
    this.#current = null;
    await this.#batches.return();
  }

  /** Behind the calls before it. The count is back before the caller goes on: the short way is open then. */
  #inTurn(step: () => Promise<Result<Item>>): Promise<Result<Item>> {
    this.#waiting++;
    const before = this.#last;
    const turn = (async () => {
      try {
        await before;
        return await step();
      } finally {
        this.#waiting--;
      }
    })();
    this.#last = turn.then(ignore, ignore);
    return turn;
  }
}
