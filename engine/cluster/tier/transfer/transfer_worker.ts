import { DiskFault } from "../../../core/model/errors.ts";
import { SystemClock } from "../../../io/clock.ts";
import { ObjectStoreError } from "../../../io/object_store.ts";
import type { StoreSetup } from "../../../io/objects/open_objects.ts";
import { startWorker } from "../../../io/system/worker.ts";
import type { RunningWorker } from "../../../io/system/worker.ts";
import { receivedError, sentError } from "./transfer_messages.ts";
import type { FromThread, SentError, ToThread } from "./transfer_messages.ts";
import type { Local, Transfers } from "./transfers.ts";

export interface WorkerParts {
  /** Returns the path of the Worker's script, or throws if there is none. */
  readonly entry: () => string;
  readonly setup: StoreSetup;
  /** Does the work where no Worker starts, as in an application's own bundle. */
  readonly fallback: Transfers;
  readonly onFallback: (reason: string) => void;
}

type Worker = RunningWorker<ToThread>;

interface Call extends PromiseWithResolvers<unknown> {
  readonly local: Local | undefined;
}

const CLOSE_MS_MAX = 5_000;

/**
 * TransferWorker: one Worker and its pending calls. The first call starts it.
 *
 * Errors: anything but a KafkaError, on either thread, is a bug and ends the process.
 */
export class TransferWorker {
  readonly #parts: WorkerParts;
  readonly #calls = new Map<number, Call>();
  /** Resolves to null if the fallback does the work. */
  #worker: Promise<Worker | null> | null = null;
  #nextId = 0;
  #isAbandoned = false;

  constructor(parts: WorkerParts) {
    this.#parts = parts;
  }

  /** The thread ends after its last call, because a terminated one would leave its files open. */
  async close(): Promise<void> {
    const started = this.#worker;
    this.#worker = Promise.resolve(null);
    const worker = await started;
    if (worker === null) return;
    void this.#send(worker, "close", []);
    const ended = Promise.allSettled([...this.#calls.values()].map(({ promise }) => promise));
    const cancel = new SystemClock().after(CLOSE_MS_MAX, () => {
      this.#isAbandoned = true;
      for (const { reject } of this.#calls.values()) reject(new ObjectStoreError("the store is closed"));
    });
    await ended.finally(cancel);
    // A thread that is blocked on disk I/O cannot be terminated.
    if (this.#isAbandoned) worker.hold(false);
    else await worker.terminate();
  }

  async call<Result>(name: keyof Transfers, args: unknown[], local?: Local): Promise<Result> {
    const { fallback } = this.#parts;
    const worker = await (this.#worker ??= this.#start());
    if (worker === null) return Reflect.apply(fallback[name], fallback, [...args, local]) as Promise<Result>;
    return this.#send(worker, name, args, local) as Promise<Result>;
  }

  async #start(): Promise<Worker | null> {
    try {
      const path = this.#parts.entry();
      const receive = (message: FromThread): void => this.#receive(worker, message);
      const worker: Worker = await startWorker(path, this.#parts.setup, receive);
      return worker;
    } catch (error) {
      this.#parts.onFallback((error as Error).message);
      return null;
    }
  }

  #send(worker: Worker, name: keyof Transfers, args: unknown[], local?: Local): Promise<unknown> {
    const id = this.#nextId++;
    const call = { ...Promise.withResolvers<unknown>(), local };
    this.#calls.set(id, call);
    worker.hold(true);
    worker.send({ kind: "call", id, name, args });
    return call.promise;
  }

  #receive(worker: Worker, message: FromThread): void {
    const { id } = message;
    const { local, reject, resolve } = this.#calls.get(id)!;
    if (message.kind === "ask") {
      const respond = (refusal: SentError | null): void => worker.send({ kind: "permit", id, refusal });
      return void Promise.resolve(local?.permit?.(message.range))
        .then(() => null, sentError)
        .then(respond);
    }
    this.#calls.delete(id);
    if (this.#calls.size === 0) worker.hold(false);
    if (this.#calls.size === 0 && this.#isAbandoned) void worker.terminate();
    if (message.kind === "done") return resolve(message.result);
    const error = receivedError(message.error);
    if (error instanceof DiskFault) local?.disk.report(error);
    reject(error);
  }
}
