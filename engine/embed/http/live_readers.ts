/** Long polls and server-sent events. */
import type { Machine } from "../../database/machine.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import { utf8Of } from "../../io/text_bytes.ts";
import { NextPages } from "./next_pages.ts";
import { currentCursor } from "./offsets.ts";
import type { Page } from "./page.ts";
import type { Streams } from "./streams.ts";
import { Unsent } from "./unsent.ts";

interface Reader {
  heartbeat(): void;
  end(): void;
}

/** Below the idle timeout of Bun.serve, which is ten seconds give or take a few. */
const HEARTBEAT_MS = 5_000;
const HEARTBEAT = utf8Of(":\n\n");
/** The client then reconnects, and its permissions are checked again. */
const EVENTS_MS_MAX = 60_000;
const EVENTS_JITTER_MS = 10_000;

export class LiveReaders {
  readonly unsent: Unsent;
  readonly #machine: Machine;
  readonly #onFailure: (error: unknown) => void;
  readonly #pages = new WeakMap<Streams, NextPages>();
  readonly #readers = new Set<Reader>();
  #stopHeartbeats: Cancel | null = null;
  #eventStreamCount = 0;
  #isClosed = false;

  /** `onFailure` hears of errors that come too late for a status. */
  constructor(machine: Machine, onFailure: (error: unknown) => void) {
    this.unsent = new Unsent(machine.clock);
    this.#machine = machine;
    this.#onFailure = onFailure;
  }

  /** Unlike long polls, they outlive the call of the handler. */
  get eventStreamCount(): number {
    return this.#eventStreamCount;
  }

  /** Resolves to `after` itself if nothing has come in time. It ignores `request.signal`, whose use Deno warns of. */
  async poll(streams: Streams, after: Page, waitMs: number): Promise<Page> {
    const { promise, reject, resolve } = Promise.withResolvers<Page>();
    const end = (): void => resolve(after);
    const leave = this.#enter({ heartbeat: ignore, end }, waitMs);
    const cancel = this.#pagesOf(streams).follow(after, { onPage: resolve, onFailure: reject });
    try {
      return await promise;
    } finally {
      cancel();
      leave();
    }
  }

  /** The next page is read only when the runtime asks for more, so a slow reader holds one page at most. */
  events(streams: Streams, first: Page, cursor: number, isValid: () => boolean): ReadableStream<Uint8Array> {
    const pages = this.#pagesOf(streams);
    let controller: ReadableStreamDefaultController<Uint8Array>;
    let last = first;
    let isEnded = false;
    let stopWaiting: Cancel | null = null;
    let onSent: Cancel = ignore;
    const release = (): void => {
      if (isEnded) return;
      isEnded = true;
      this.#eventStreamCount--;
      stopWaiting?.();
      onSent();
      leave();
    };
    const end = (): void => {
      if (!isEnded) controller.close();
      release();
    };
    const onPage = (page: Page): void => {
      if (isEnded || !isValid()) return end();
      const events = page.events(Math.max(cursor, currentCursor(this.#machine)));
      const held = this.unsent.hold(events);
      [last, stopWaiting, onSent] = [page.place, null, held ?? ignore];
      if (held === null) return end();
      controller.enqueue(events);
    };
    // The client reconnects, and gets the status that tells why.
    const listener = { onPage, onFailure: (error: unknown) => (this.#onFailure(error), end()) };
    const heartbeat = (): void => {
      if (!isValid()) end();
      else if (stopWaiting !== null) controller.enqueue(HEARTBEAT);
    };
    const leave = this.#enter({ heartbeat, end }, EVENTS_MS_MAX - this.#machine.random.below(EVENTS_JITTER_MS));
    this.#eventStreamCount++;
    return new ReadableStream<Uint8Array>(
      {
        start(given) {
          controller = given;
          onPage(last);
        },
        pull() {
          onSent();
          if (last.isClosed) end();
          else if (!isEnded) stopWaiting ??= pages.follow(last, listener);
        },
        cancel: release,
      },
      { highWaterMark: 0 },
    );
  }

  close(): void {
    this.#isClosed = true;
    for (const reader of this.#readers) reader.end();
  }

  #enter(reader: Reader, lifeMs: number): Cancel {
    const { clock } = this.#machine;
    const cancelEnd = clock.after(this.#isClosed ? 0 : lifeMs, () => reader.end());
    this.#readers.add(reader);
    this.#stopHeartbeats ??= clock.every(HEARTBEAT_MS, () => this.#readers.forEach((each) => each.heartbeat()));
    return () => {
      cancelEnd();
      if (!this.#readers.delete(reader) || this.#readers.size > 0) return;
      this.#stopHeartbeats?.();
      this.#stopHeartbeats = null;
    };
  }

  #pagesOf(streams: Streams): NextPages {
    return this.#pages.getOrInsertComputed(streams, () => new NextPages(streams, this.unsent));
  }
}
