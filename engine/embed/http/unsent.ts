import { Semaphore } from "../../io/async/semaphore.ts";
import { ignore, within } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import { HttpRefusal } from "./reply.ts";

/** A socket's buffer takes this much at once. */
const SMALL_BYTES = 64 << 10;
const BYTES_MAX = 256 << 20;
/** In case a runtime never says that it has sent a response, or dropped it. */
const HELD_MS_MAX = 120_000;
/** A read takes several times the size of its page until that is encoded. */
const READS_MAX = 16;
/** A read that waits for a broker or a quota must not hold up all others. */
const READ_TURN_MS_MAX = 1_000;

/** Limits the memory that slow readers hold. A runtime asks a stream for more only when it has sent the last part. */
export class Unsent {
  readonly #clock: Clock;
  readonly #reads = new Semaphore(READS_MAX);
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The size of a page is known only after its read, so reads take turns. */
  async inTurn<Result>(read: () => Promise<Result>): Promise<Result> {
    await this.#reads.acquire();
    const reading = read();
    void within(this.#clock, READ_TURN_MS_MAX, reading.catch(ignore)).then(() => this.#reads.release());
    return reading;
  }

  /** Counts the part until the result is called. Null if there is no room for it. */
  hold({ length }: Uint8Array): Cancel | null {
    if (length <= SMALL_BYTES) return ignore;
    if (this.#bytes > BYTES_MAX) return null;
    let held = length;
    this.#bytes += held;
    const release = (): void => {
      cancelTimer();
      this.#bytes -= held;
      held = 0;
    };
    const cancelTimer = this.#clock.after(HELD_MS_MAX, release);
    return release;
  }

  /** Throws HttpRefusal. */
  bodyOf(content: Uint8Array): Uint8Array | ReadableStream<Uint8Array> {
    if (content.length <= SMALL_BYTES) return content;
    const release = this.hold(content);
    if (release === null) throw new HttpRefusal(429, "too much is waiting for slow readers: retry in a moment");
    return new ReadableStream<Uint8Array>(
      {
        start: (controller) => controller.enqueue(content),
        pull(controller) {
          release();
          controller.close();
        },
        cancel: release,
      },
      { highWaterMark: 0 },
    );
  }
}
