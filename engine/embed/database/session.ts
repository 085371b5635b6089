import { UnknownOutcomeError } from "../../core/model/unknown_outcome.ts";
import { closedError } from "../../database/open_partition.ts";
import { requireKnown, requireSignal } from "../../database/options.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { ignore, untilAborted } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Soon } from "../../io/disk.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import type { QueueWorker, RecordAddress, SignalOption } from "./api.ts";
import type { Backend, PlannedWrite } from "./backend.ts";
import { HeldWrites } from "./held_writes.ts";
import { rethrowWithRemedy } from "./remedy.ts";
import { RunningErasures } from "./streams/running_erasures.ts";

export const SIGNAL_OPTION = { signal: null };
/** A transaction that is abandoned holds up readers until it times out, so it gets some time to end. */
const BACKGROUND_MS_MAX = 3_000;

/** The readers and pending operations of one Database handle, which end when it closes. */
export class Session {
  readonly backend: Backend;
  readonly erasures: RunningErasures;
  readonly #lifetime: Lifetime;
  readonly #workers = new Set<QueueWorker>();
  readonly #held = new HeldWrites();
  readonly #abandon = new AbortController();
  #pendingCount = 0;
  #onIdle: (() => void) | null = null;
  #closing: Promise<void> | null = null;

  constructor(backend: Backend) {
    this.backend = backend;
    this.#lifetime = new Lifetime(backend.machine.clock);
    this.erasures = new RunningErasures(this.#lifetime);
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

  /** `close` closes `worker` first, while the database still works. */
  beforeClose(worker: QueueWorker): Cancel {
    this.#workers.add(worker);
    return () => void this.#workers.delete(worker);
  }

  /** Never throws synchronously. `plan` validates the options. */
  write(plan: () => PlannedWrite, options: SignalOption | undefined): Promise<RecordAddress[]> {
    try {
      if (!this.#held.isBeginning) this.requireOpen();
      this.backend.requireWritable();
      const write = plan();
      const signal = liveSignal(options?.signal);
      return this.#held.isEmpty
        ? this.#submit(write, signal)
        : this.inTurn(null, () => this.#submit(write, signal), signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * For a write that has to wait before it can be planned: `begin` submits it after `ready`, and later writes wait
   * behind it. Only a backend that is not local may hold writes, because they own their bytes there.
   */
  inTurn<Result>(ready: Promise<unknown> | null, begin: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    return this.#track(keepingAlive(this.#held.add(ready, begin, signal)));
  }

  get holdsWrites(): boolean {
    return !this.#held.isEmpty;
  }

  #submit(write: PlannedWrite, signal: AbortSignal | undefined): Promise<RecordAddress[]> {
    const writing = this.backend.write(write);
    const written = this.#track(write.changes === undefined ? writing : this.erasures.track(writing, write.changes));
    return untilAborted(written, signal, () =>
      this.backend.withdraw?.(write, signal!.reason) ? signal!.reason : new UnknownOutcomeError(signal!.reason),
    );
  }

  /** For what the library writes by itself, and can do without. `close` does not wait long for a silent server. */
  async writeInBackground(write: PlannedWrite): Promise<RecordAddress[]> {
    this.requireOpen();
    return this.#track(untilAborted(this.backend.write(write), this.#abandon.signal));
  }

  /** Runs an operation that `close` waits for. An abort ends only the caller's wait. */
  async run<Result>(operation: () => Soon<Result>, options: object = {}, known = SIGNAL_OPTION): Promise<Result> {
    this.requireOpen();
    requireKnown(options, known);
    const signal = liveSignal((options as SignalOption).signal);
    return untilAborted(this.#track(keepingAlive(operation())), signal);
  }

  /** For what only a server has to be asked for. */
  ask<Result>(question: () => Soon<Result>, options: SignalOption | undefined): Soon<Result> {
    return this.backend.isLocal ? question() : this.run(question, options);
  }

  async close(): Promise<void> {
    const workers = [...this.#workers];
    this.#closing ??= keepingAlive(this.#close());
    await Promise.all(workers.map((worker) => worker.close()));
    // A worker that is still open waits for the handler that is the caller.
    if (!workers.some((worker) => this.#workers.has(worker))) await this.#closing;
  }

  async #close(): Promise<void> {
    while (this.#workers.size > 0) {
      await Promise.allSettled([...this.#workers].flatMap((worker) => [worker.close(), worker.closed]));
    }
    this.#lifetime.stop();
    const idle =
      this.#pendingCount === 0 ? Promise.resolve() : new Promise<void>((resolve) => (this.#onIdle = resolve));
    const { isLocal, machine } = this.backend;
    const cancel = isLocal ? ignore : machine.clock.after(BACKGROUND_MS_MAX, () => this.#abandon.abort(closedError()));
    await this.backend.close(idle).finally(cancel);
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

/** Throws the reason of a signal that is already aborted. */
export function liveSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  requireSignal(signal);
  if (signal?.aborted === true) throw signal.reason;
  return signal;
}
