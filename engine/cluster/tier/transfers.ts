import type { Clock } from "../../io/clock.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { ObjectStoreError, bytesSource } from "../../io/object_store.ts";
import type { ByteRange, ByteSource, ObjectStore } from "../../io/object_store.ts";
import { verifyBatches } from "../../storage/log/verify_batches.ts";
import type { VerifiedBatch } from "../../storage/log/verify_batches.ts";
import { newChunkIndex, noteBatch } from "./cached_chunk.ts";
import type { ChunkIndex } from "./cached_chunk.ts";
import { fileSource } from "./file_source.ts";
import { epochAt } from "./remote_segment.ts";
import type { RemoteSegment } from "./remote_segment.ts";
import type { ChunkPlace } from "./segment_outline.ts";

/**
 * Transfers: all that tiered storage does with the store, and with the bytes on their way. Apart from
 * `permit`, arguments and results are plain data, so another thread can do the work (transfer_thread.ts).
 *
 * Errors: calls reject with KafkaError.
 */
export interface Transfers extends Pick<ObjectStore, "get" | "remove" | "removeUnfinished"> {
  put(key: string, bytes: Uint8Array): Promise<void>;
  /** Rejects with CORRUPT_MESSAGE for a damaged segment. */
  verifySegment(segment: SegmentFile): Promise<void>;
  /** `permit` is awaited before each read of the file. Its rejection ends the upload. */
  putSegment(key: string, segment: SegmentFile, permit: Permit): Promise<void>;
  /** Creates the file only for bytes that it has verified. The caller removes it, after a failure too. */
  getChunk(order: ChunkOrder): Promise<ChunkIndex>;
  /** Calls that are under way, and later ones, reject. */
  close(): Promise<void>;
}

export type Permit = (bytes: number) => Promise<void>;

export interface SegmentFile {
  readonly path: string;
  readonly sizeBytes: number;
  /** All its offsets lie in [from, upTo). */
  readonly from: number;
  readonly upTo: number;
}

export interface ChunkOrder {
  readonly key: string;
  readonly place: ChunkPlace;
  readonly epochs: RemoteSegment["epochs"];
  readonly path: string;
}

/** DirectTransfers: does the work on the caller's thread. */
export class DirectTransfers implements Transfers {
  readonly #objects: ObjectStore;
  readonly #disk: Disk;
  readonly #clock: Clock;
  #isClosed = false;

  constructor(objects: ObjectStore, disk: Disk, clock: Clock) {
    this.#objects = objects;
    this.#disk = disk;
    this.#clock = clock;
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#objects.put(key, bytesSource(bytes));
  }

  get(key: string, range?: ByteRange): Promise<Uint8Array> {
    return this.#objects.get(key, range);
  }

  remove(key: string): Promise<void> {
    return this.#objects.remove(key);
  }

  removeUnfinished(key: string): Promise<void> {
    return this.#objects.removeUnfinished(key);
  }

  verifySegment(segment: SegmentFile): Promise<void> {
    const expected = { ...segment, name: segment.path, accept: () => true };
    const whileOpen: Permit = () =>
      this.#isClosed ? Promise.reject(new ObjectStoreError("the store is closed")) : Promise.resolve();
    return this.#read(segment, whileOpen, (source) => verifyBatches(source, expected, this.#clock));
  }

  putSegment(key: string, segment: SegmentFile, permit: Permit): Promise<void> {
    return this.#read(segment, permit, (source) => this.#objects.put(key, source));
  }

  async getChunk({ epochs, key, path, place }: ChunkOrder): Promise<ChunkIndex> {
    const bytes = await this.#objects.get(key, place);
    const index = newChunkIndex();
    const accept = (batch: VerifiedBatch): boolean => {
      noteBatch(index, batch);
      // No checksum covers a batch's leader epoch.
      const epoch = epochAt(epochs, batch.baseOffset);
      return epoch < 0 || batch.leaderEpoch < 0 || batch.leaderEpoch === epoch;
    };
    const name = `${key}, from byte ${place.position} on,`;
    await verifyBatches(bytesSource(bytes), { ...place, name, accept }, this.#clock);
    await this.#withFile(path, async (file) => {
      await file.createSoon();
      await file.writeSoon([bytes], 0);
    });
    return index;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#objects.close();
    return Promise.resolve();
  }

  #read(segment: SegmentFile, permit: Permit, use: (source: ByteSource) => Promise<void>): Promise<void> {
    return this.#withFile(segment.path, (file) => {
      const { read, sizeBytes } = fileSource(file, segment.sizeBytes, this.#clock);
      return use({ sizeBytes, read: (range, spare) => permit(range.length).then(() => read(range, spare)) });
    });
  }

  #withFile(path: string, use: (file: DiskFile) => Promise<void>): Promise<void> {
    const file = this.#disk.file(path);
    return use(file).finally(() => file.close());
  }
}
