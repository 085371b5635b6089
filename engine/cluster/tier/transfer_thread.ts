import { DiskFault } from "../../core/model/errors.ts";
import type { Logger } from "../../io/logger.ts";
import type { ByteRange, ListedObject } from "../../io/object_store.ts";
import type { StoreSetup } from "../../io/objects/open_objects.ts";
import { startWorker } from "../../io/system/worker.ts";
import type { RunningWorker } from "../../io/system/worker.ts";
import type { ChunkIndex } from "./cached_chunk.ts";
import { receivedError, sentError } from "./transfer_messages.ts";
import type { FromThread, SentError, ToThread } from "./transfer_messages.ts";
import type { ChunkOrder, Local, SegmentFile, Transfers } from "./transfers.ts";

export interface ThreadParts {
  readonly setup: StoreSetup;
  /** Does the work where no Worker starts, as in an application's own bundle. */
  readonly fallback: Transfers;
  readonly logger: Logger;
}

type Worker = RunningWorker<ToThread>;

interface Call extends PromiseWithResolvers<unknown> {
  readonly local: Local | undefined;
}

/**
 * TransferThread: runs the transfers in a Worker, so that producers wait neither for their checksums and
 * copies nor for their garbage collection. The first call starts it.
 *
 * Errors: what is no KafkaError is a bug on either thread, and ends the process.
 */
export class TransferThread implements Transfers {
  readonly #parts: ThreadParts;
  readonly #calls = new Map<number, Call>();
  /** Resolves to null if the fallback does the work. */
  #worker: Promise<Worker | null> | null = null;
  #nextId = 0;

  constructor(parts: ThreadParts) {
    this.#parts = parts;
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#call("put", [key, bytes]);
  }

  get(key: string, range?: ByteRange): Promise<Uint8Array> {
    return this.#call("get", [key, range]);
  }

  list(folder: string): Promise<ListedObject[]> {
    return this.#call("list", [folder]);
  }

  remove(key: string): Promise<void> {
    return this.#call("remove", [key]);
  }

  removeUnfinished(key: string): Promise<void> {
    return this.#call("removeUnfinished", [key]);
  }

  verifySegment(segment: SegmentFile, local: Local): Promise<void> {
    return this.#call("verifySegment", [segment], local);
  }

  putSegment(key: string, segment: SegmentFile, local: Local): Promise<void> {
    return this.#call("putSegment", [key, segment], local);
  }

  getChunk(order: ChunkOrder, local: Local): Promise<ChunkIndex> {
    return this.#call("getChunk", [order], local);
  }

  /** The thread ends after its last call, because a terminated one would leave its files open. */
  async close(): Promise<void> {
    const started = this.#worker;
    this.#worker = Promise.resolve(null);
    await this.#parts.fallback.close();
    const worker = await started;
    if (worker === null) return;
    await this.#send(worker, "close", []);
    await Promise.allSettled([...this.#calls.values()].map(({ promise }) => promise));
    await worker.terminate();
  }

  async #call<Result>(name: keyof Transfers, args: unknown[], local?: Local): Promise<Result> {
    const { fallback } = this.#parts;
    const worker = await (this.#worker ??= this.#start());
    if (worker === null) return Reflect.apply(fallback[name], fallback, [...args, local]) as Promise<Result>;
    return this.#send(worker, name, args, local) as Promise<Result>;
  }

  async #start(): Promise<Worker | null> {
    try {
      const path = require.resolve("./transfer_main.ts");
      const receive = (message: FromThread): void => this.#receive(worker, message);
      const worker: Worker = await startWorker(path, this.#parts.setup, receive);
      return worker;
    } catch (error) {
      const text = "cannot start a Worker: tiered storage runs on the event loop, which raises tail latency";
      this.#parts.logger.warn(text, { reason: (error as Error).message });
      return null;
    }
  }

  #send(worker: Worker, name: keyof Transfers, args: unknown[], local?: Local): Promise<unknown> {
    const [id, call] = [this.#nextId++, { ...Promise.withResolvers<unknown>(), local }];
    this.#calls.set(id, call);
    worker.hold(true);
    worker.send({ kind: "call", id, name, args });
    return call.promise;
  }

  #receive(worker: Worker, message: FromThread): void {
    const { id } = message;
    const { local, reject, resolve } = this.#calls.get(id)!;
    if (message.kind === "ask") {
      const answer = (refusal: SentError | null): void => worker.send({ kind: "permit", id, refusal });
      return void Promise.resolve(local?.permit?.(message.bytes)).then(() => null, sentError).then(answer);
    }
    this.#calls.delete(id);
    if (this.#calls.size === 0) worker.hold(false);
    if (message.kind === "done") return resolve(message.result);
    const error = receivedError(message.error);
    if (error instanceof DiskFault) local?.disk.report(error);
    reject(error);
  }
}
