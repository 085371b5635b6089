import { UsageError } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel } from "../../io/clock.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import type { LogReader } from "../log_reader.ts";
import type { RecordAddress } from "./api.ts";
import type { Engine } from "./engine.ts";
import { closedError } from "./open_partition.ts";
import type { OpenPartition } from "./open_partition.ts";
import { SharedEngine } from "./shared_engine.ts";
import type { Write } from "./writes/write.ts";
import { rethrowWithRemedy } from "./remedy.ts";

/** The readers and pending operations of one Database handle, which end when it closes. */
export class Session {
  readonly engine: Engine;
  readonly #readers = new WeakMap<OpenPartition, LogReader>();
  readonly #lifetime: Lifetime;
  #pendingCount = 0;
  #onIdle: (() => void) | null = null;
  #closing: Promise<void> | null = null;

  constructor(engine: Engine) {
    this.engine = engine;
    this.#lifetime = new Lifetime(engine.machine.clock);
  }

  /** For everything but reading records. */
  get owner(): SharedEngine {
    if (this.engine instanceof SharedEngine) return this.engine;
    throw new UsageError("this database was opened with readOnly: only its owner can write, back up or use positions");
  }

  get isClosed(): boolean {
    return this.#lifetime.isStopped;
  }

  requireOpen(): void {
    if (this.isClosed) throw closedError();
  }

  /** The layers below report a close in the middle of a read with a broker's error code. */
  readonly rethrow = (error: unknown): never => {
    this.requireOpen();
    throw error;
  };

  onClose(action: () => void): Cancel {
    return this.#lifetime.onStop(action);
  }

  readerOf(target: OpenPartition): LogReader {
    let reader = this.#readers.get(target);
    if (reader === undefined) {
      // Node.js warns of more than ten listeners on one signal.
      const closed = new AbortController();
      // Whichever of the two ends first must not be kept by the other.
      const forget = this.onClose(() => {
        closed.abort();
        queueMicrotask(() => target.closeListeners.delete(forget));
      });
      target.closeListeners.add(forget);
      this.#readers.set(target, (reader = target.newReader(closed.signal)));
    }
    return reader;
  }

  /** Never throws synchronously. */
  write(plan: () => Write): Promise<RecordAddress[]> {
    try {
      this.requireOpen();
      return this.#track(this.owner.writer.write(plan()));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Runs an operation that `close` waits for. */
  async run<Result>(operation: () => Promise<Result>): Promise<Result> {
    this.requireOpen();
    return this.#track(keepingAlive(operation()));
  }

  close(): Promise<void> {
    return (this.#closing ??= keepingAlive(this.#close()));
  }

  async #close(): Promise<void> {
    this.#lifetime.stop();
    const idle =
      this.#pendingCount === 0 ? Promise.resolve() : new Promise<void>((resolve) => (this.#onIdle = resolve));
    await this.engine.release(idle);
  }

  /** The result is a new promise, so that a rejection that the program ignores is still reported as unhandled. */
  #track<Result>(work: Promise<Result>): Promise<Result> {
    this.#pendingCount++;
    return work.then(this.#succeeded, this.#failed);
  }

  readonly #succeeded = <Result>(result: Result): Result => {
    if (--this.#pendingCount === 0) this.#onIdle?.();
    return result;
  };

  readonly #failed = (error: unknown): never => {
    return rethrowWithRemedy(this.#succeeded(error));
  };
}
