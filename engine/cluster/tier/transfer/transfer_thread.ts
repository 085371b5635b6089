import type { Logger } from "../../../io/logger.ts";
import type { ByteRange, ListedObject } from "../../../io/object_store.ts";
import { TransferWorker } from "./transfer_worker.ts";
import type { WorkerParts } from "./transfer_worker.ts";
import type { ChunkOrder, DownloadedChunk, Local, SegmentFile, Transfers } from "./transfers.ts";

export interface ThreadParts extends Pick<WorkerParts, "fallback" | "setup"> {
  readonly logger: Logger;
}

/**
 * TransferThread: runs the transfers in Workers, so that producers wait neither for their checksums and
 * copies nor for their garbage collection.
 *
 * What touches the cache has a Worker of its own, which is all that a hanging cache disk stops. Asynchronous
 * writes would not do: they would hang in the runtime's small thread pool, which fsync and DNS need too.
 */
export class TransferThread implements Transfers {
  readonly #fallback: Transfers;
  readonly #general: TransferWorker;
  readonly #cache: TransferWorker;

  constructor({ fallback, logger, setup }: ThreadParts) {
    const entry = (): string => require.resolve("./transfer_main.ts");
    let hasWarned = false;
    const onFallback = (reason: string): void => {
      const text = "cannot start a Worker: tiered storage runs on the event loop, which raises tail latency";
      if (!hasWarned) logger.warn(text, { reason });
      hasWarned = true;
    };
    this.#fallback = fallback;
    this.#general = new TransferWorker({ entry, fallback, onFallback, setup });
    this.#cache = new TransferWorker({ entry, fallback, onFallback, setup });
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#general.call("put", [key, bytes]);
  }

  get(key: string, range?: ByteRange): Promise<Uint8Array> {
    return this.#general.call("get", [key, range]);
  }

  list(folder: string): Promise<ListedObject[]> {
    return this.#general.call("list", [folder]);
  }

  remove(key: string): Promise<void> {
    return this.#general.call("remove", [key]);
  }

  removeUnfinished(key: string): Promise<void> {
    return this.#general.call("removeUnfinished", [key]);
  }

  verifySegment(segment: SegmentFile, local: Local): Promise<void> {
    return this.#general.call("verifySegment", [segment], local);
  }

  putSegment(key: string, segment: SegmentFile, local: Local): Promise<void> {
    return this.#general.call("putSegment", [key, segment], local);
  }

  getChunk(order: ChunkOrder, local: Local): Promise<DownloadedChunk> {
    return this.#cache.call("getChunk", [order], local);
  }

  removeChunk(path: string, local: Local): Promise<void> {
    return this.#cache.call("removeChunk", [path], local);
  }

  makeCacheFolder(path: string, local: Local): Promise<void> {
    return this.#cache.call("makeCacheFolder", [path], local);
  }

  freeBytes(cacheFolder: string, local: Local): Promise<number> {
    return this.#cache.call("freeBytes", [cacheFolder], local);
  }

  async close(): Promise<void> {
    await Promise.all([this.#fallback.close(), this.#general.close(), this.#cache.close()]);
  }
}
