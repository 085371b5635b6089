import { ignore } from "../../io/async/wait.ts";

/** An async generator queues `return()` behind a pending `next()`. This ends the wait that holds up both. */
export class FollowStop {
  isRequested = false;
  /** The follower sets it before it waits. */
  wake: () => void = ignore;

  attach<Item>(iterator: AsyncGenerator<Item, void, undefined>): AsyncGenerator<Item, void, undefined> {
    const end = iterator.return.bind(iterator);
    const fail = iterator.throw.bind(iterator);
    iterator.return = (value) => (this.#request(), end(value));
    iterator.throw = (error) => (this.#request(), fail(error));
    return iterator;
  }

  #request(): void {
    this.isRequested = true;
    this.wake();
  }
}
