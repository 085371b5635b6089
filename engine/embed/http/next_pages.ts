import type { Cancel } from "../../io/clock.ts";
import { deletedStream } from "./offsets.ts";
import { Page } from "./page.ts";
import type { Streams } from "./streams.ts";
import type { Unsent } from "./unsent.ts";

export interface PageListener {
  onPage(page: Page): void;
  onFailure(error: unknown): void;
}

interface Wait {
  readonly listeners: Set<PageListener>;
  interrupt(): void;
}

/** A timer must not come back at once for an expiry that the next load does not confirm yet. */
const CHECK_MS_MIN = 50;

/** Waits for the page after another. All followers at one offset of a stream share the wait and the read. */
export class NextPages {
  readonly #streams: Streams;
  readonly #unsent: Unsent;
  readonly #waits = new Map<string, Wait>();

  constructor(streams: Streams, unsent: Unsent) {
    this.#streams = streams;
    this.#unsent = unsent;
  }

  /** Calls the listener once, and not before it returns. */
  follow(after: Page, listener: PageListener): Cancel {
    const { id } = after;
    let wait = this.#waits.get(id);
    if (wait === undefined) {
      const started: Wait = (wait = { listeners: new Set([listener]), interrupt() {} });
      this.#waits.set(id, started);
      const end = (): PageListener[] => {
        if (this.#waits.get(id) === started) this.#waits.delete(id);
        return [...started.listeners];
      };
      this.#pageAfter(after, started).then(
        (page) => end().forEach((each) => each.onPage(page)),
        (error: unknown) => end().forEach((each) => each.onFailure(error)),
      );
    }
    const joined = wait;
    joined.listeners.add(listener);
    return () => {
      if (!joined.listeners.delete(listener) || joined.listeners.size > 0) return;
      if (this.#waits.get(id) === joined) this.#waits.delete(id);
      joined.interrupt();
    };
  }

  async #pageAfter(after: Page, wait: Wait): Promise<Page> {
    for (let page = after; ;) {
      const seenTo = page.isUpToDate ? await this.#untilChanged(page, wait) : 0;
      if (wait.listeners.size === 0) return page;
      const stream = await this.#streams.existing({ ...after.stream.name, partition: after.stream.target.index });
      if (stream.origin > after.next || stream.offsetPrefix !== after.stream.offsetPrefix) throw deletedStream();
      this.#streams.noteRead(stream);
      page = await this.#unsent.inTurn(() => Page.read(stream, after.next, seenTo));
      if (page.content !== null || page.isClosed || !after.isUpToDate) return page;
    }
  }

  /** Resolves to an offset below which the stream has nothing new. */
  async #untilChanged({ stream }: Page, wait: Wait): Promise<number> {
    if (wait.listeners.size === 0) return stream.end;
    const { clock } = this.#streams;
    const { promise, reject, resolve } = Promise.withResolvers<void>();
    const wake = (failure?: unknown): void => (failure === undefined ? resolve() : reject(failure));
    const watches = stream.watch(wake);
    const cancels = [stream.topic.stored.onChange(resolve), ...watches.map(({ cancel }) => cancel)];
    if (stream.expiry !== null) {
      // Halfway, a follower renews a TTL.
      const leftMs = stream.expiresAtMs - clock.wallMs();
      cancels.push(clock.after(Math.max(CHECK_MS_MIN, "afterMs" in stream.expiry ? leftMs / 2 : leftMs), resolve));
    }
    wait.interrupt = resolve;
    try {
      await promise;
      return Math.max(stream.end, watches[0]!.quietTo);
    } finally {
      for (const cancel of cancels) cancel();
    }
  }
}
