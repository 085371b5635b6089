import { DiskFault } from "../../../core/model/errors.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Disk, DiskFile } from "../../../io/disk.ts";
import { ObjectStoreError, bytesSource } from "../../../io/object_store.ts";
import type { ByteRange, ByteSource, ListedObject, ObjectStore } from "../../../io/object_store.ts";
import { META_PROPERTIES_FILE } from "../../../storage/directory/meta_properties.ts";
import { REMOTE_INDEX_DIRECTORY } from "../../../storage/log/directory_names.ts";
import { verifyBatches } from "../../../storage/log/verify_batches.ts";
import type { VerifiedBatch } from "../../../storage/log/verify_batches.ts";
import { newChunkIndex, noteBatch } from "../reads/cached_chunk.ts";
import type { ChunkIndex } from "../reads/cached_chunk.ts";
import type { Frame } from "../objects/compressed_layout.ts";
import { fileSource } from "./file_source.ts";
import { FrameReader } from "../reads/frame_reader.ts";
import { epochAt } from "../catalog/remote_segment.ts";
import type { RemoteSegment } from "../catalog/remote_segment.ts";
import type { ChunkPlace } from "../reads/segment_slices.ts";

/**
 * Transfers: the object store I/O and data processing of tiered storage. Apart from Local, arguments and results are
 * plain data, so another thread can do the work (transfer_thread.ts).
 *
 * Errors: calls reject with KafkaError.
 */
export interface Transfers extends Pick<ObjectStore, "get" | "remove" | "removeUnfinished"> {
  put(key: string, bytes: Uint8Array): Promise<void>;
  list(folder: string): Promise<ListedObject[]>;
  /** Rejects with CORRUPT_MESSAGE for a damaged segment. */
  verifySegment(segment: SegmentFile, local: Local): Promise<void>;
  putSegment(key: string, segment: SegmentFile, local: Local): Promise<void>;
  /** Creates the file only for bytes that it has verified. The caller removes it, after a failure too. */
  getChunk(order: ChunkOrder, local: Local): Promise<DownloadedChunk>;
  removeChunk(path: string, local: Local): Promise<void>;
  /** Its parent must exist. */
  makeCacheFolder(path: string, local: Local): Promise<void>;
  freeBytes(cacheFolder: string, local: Local): Promise<number>;
  /** Calls that are under way, and later ones, reject. */
  close(): Promise<void>;
}

/** What a call needs to use a local file. */
export interface Local {
  /** The disk of the file's directory. A fault latches only this disk. */
  readonly disk: Pick<Disk, "file" | "freeBytesSoon" | "makeDirectorySoon" | "report" | "statSoon">;
  /** Awaited before each read of a segment. Its rejection ends the call. */
  readonly permit?: (range: ByteRange) => Promise<void>;
}

export interface SegmentFile {
  readonly path: string;
  readonly sizeBytes: number;
  /** All its offsets lie in [from, upTo). */
  readonly from: number;
  readonly upTo: number;
  readonly epochs: RemoteSegment["epochs"];
}

export interface ChunkOrder {
  readonly key: string;
  readonly place: ChunkPlace;
  /** Absent: the segment is not compressed. */
  readonly frames?: readonly Frame[] | undefined;
  readonly epochs: RemoteSegment["epochs"];
  readonly path: string;
}

export interface DownloadedChunk extends ChunkIndex {
  readonly downloadedBytes: number;
}

/** DirectTransfers: does the work on the caller's thread. */
export class DirectTransfers implements Transfers {
  readonly #objects: ObjectStore;
  readonly #clock: Clock;
  readonly #frames: FrameReader;
  #isClosed = false;

  constructor(objects: ObjectStore, clock: Clock) {
    this.#objects = objects;
    this.#clock = clock;
    this.#frames = new FrameReader(objects);
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#objects.put(key, bytesSource(bytes));
  }

  get(key: string, range?: ByteRange): Promise<Uint8Array> {
    return this.#objects.get(key, range);
  }

  async list(folder: string): Promise<ListedObject[]> {
    const all: ListedObject[] = [];
    for await (const object of this.#objects.list(folder)) all.push(object);
    return all;
  }

  remove(key: string): Promise<void> {
    return this.#objects.remove(key);
  }

  removeUnfinished(key: string): Promise<void> {
    return this.#objects.removeUnfinished(key);
  }

  verifySegment(segment: SegmentFile, local: Local): Promise<void> {
    const expected = {
      ...segment,
      name: segment.path,
      accept: (batch: VerifiedBatch) => hasEpochOf(segment.epochs, batch),
    };
    const permit = async (range: ByteRange): Promise<void> => {
      if (this.#isClosed) throw new ObjectStoreError("the store is closed");
      await local.permit?.(range);
    };
    return this.#read(segment, { ...local, permit }, (source) => verifyBatches(source, expected, this.#clock));
  }

  putSegment(key: string, segment: SegmentFile, local: Local): Promise<void> {
    return this.#read(segment, local, (source) => this.#objects.put(key, source));
  }

  async getChunk(order: ChunkOrder, local: Local): Promise<DownloadedChunk> {
    const { frames, key, place } = order;
    try {
      const { bytes, downloadedBytes } =
        frames === undefined
          ? { bytes: await this.#objects.get(key, place), downloadedBytes: place.length }
          : await this.#frames.read(key, frames, place);
      return { ...(await this.#keepChunk(order, bytes, local)), downloadedBytes };
    } catch (error) {
      this.#frames.forget(key);
      throw error;
    }
  }

  async removeChunk(path: string, { disk }: Local): Promise<void> {
    await disk.file(path).removeSoon();
  }

  async makeCacheFolder(path: string, { disk }: Local): Promise<void> {
    if ((await disk.statSoon(path))?.isDirectory === true) return;
    // An unknown folder would prevent a data directory from opening.
    const marker = path.replace(/[^/]*\/*$/, META_PROPERTIES_FILE);
    if (!path.endsWith(`/${REMOTE_INDEX_DIRECTORY}`) && (await disk.statSoon(marker)) !== null) {
      throw new DiskFault("mkdir", path, "IN_DATA_DIRECTORY");
    }
    await disk.makeDirectorySoon(path);
  }

  async freeBytes(cacheFolder: string, { disk }: Local): Promise<number> {
    return disk.freeBytesSoon(cacheFolder);
  }

  async #keepChunk({ epochs, key, path, place }: ChunkOrder, bytes: Uint8Array, { disk }: Local): Promise<ChunkIndex> {
    const index = newChunkIndex();
    const accept = (batch: VerifiedBatch): boolean => {
      noteBatch(index, batch);
      return hasEpochOf(epochs, batch);
    };
    const name = `${key}, from byte ${place.position} on,`;
    await verifyBatches(bytesSource(bytes), { ...place, name, accept }, this.#clock);
    await withFile(disk.file(path), async (file) => {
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

  #read(segment: SegmentFile, local: Local, use: (source: ByteSource) => Promise<void>): Promise<void> {
    return withFile(local.disk.file(segment.path), (file) => {
      const source = fileSource(file, segment.sizeBytes, this.#clock);
      const read: ByteSource["read"] = async (range, spare) => {
        await local.permit?.(range);
        return source.read(range, spare);
      };
      return use({ ...source, read });
    });
  }
}

function withFile(file: DiskFile, use: (file: DiskFile) => Promise<void>): Promise<void> {
  return use(file).finally(() => file.close());
}

/** No checksum covers a batch's leader epoch. */
function hasEpochOf(epochs: RemoteSegment["epochs"], { baseOffset, leaderEpoch }: VerifiedBatch): boolean {
  const epoch = epochAt(epochs, baseOffset);
  return epoch < 0 || leaderEpoch < 0 || leaderEpoch === epoch;
}
