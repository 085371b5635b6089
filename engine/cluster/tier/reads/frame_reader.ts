import type { ByteRange, ObjectStore } from "../../../io/object_store.ts";
import { decompress } from "../objects/compressed_layout.ts";
import type { Frame } from "../objects/compressed_layout.ts";
import { damaged } from "../objects/object_layout.ts";

export interface DownloadedRange {
  readonly bytes: Uint8Array;
  readonly downloadedBytes: number;
}

const KEPT_BYTES_MAX = 32 * 1024 * 1024;
const KEPT_FRAMES_MAX = 4096;

/**
 * FrameReader: reads ranges of compressed segments. Chunks end between batches and frames do not, so the
 * frames at both ends of a range are kept for its neighbors, which would download them a second time.
 */
export class FrameReader {
  readonly #objects: ObjectStore;
  /** The oldest first. */
  readonly #kept = new Map<string, { readonly length: number; readonly bytes: Promise<Uint8Array> }>();
  #keptBytes = 0;

  constructor(objects: ObjectStore) {
    this.#objects = objects;
  }

  /** `frames` hold `range` of the original. Rejects with KafkaError. */
  async read(key: string, frames: readonly Frame[], range: ByteRange): Promise<DownloadedRange> {
    const bytes = new Uint8Array(range.length);
    let downloadedBytes = 0;
    for (const run of [frames.slice(0, 1), frames.slice(1, -1), frames.slice(1).slice(-1)]) {
      if (run.length === 0) continue;
      const { position } = run[0]!;
      const last = run.at(-1)!;
      const length = last.position + last.length - position;
      const name = `${key} ${position} ${length}`;
      let download = this.#kept.get(name)?.bytes;
      if (download === undefined) {
        download = this.#objects.get(key, { position, length });
        downloadedBytes += length;
        if (last === frames[0] || last === frames.at(-1)) this.#keep(name, length, download);
      }
      const stored = await download;
      for (const { original, ...frame } of run) {
        const at = frame.position - position;
        const plain = decompress(key, stored.subarray(at, at + frame.length), original.length);
        if (plain.length !== original.length) throw damaged(key);
        const skipped = range.position - original.position;
        bytes.set(plain.subarray(Math.max(0, skipped), skipped + range.length), Math.max(0, -skipped));
      }
    }
    return { bytes, downloadedBytes };
  }

  /** Drops an object's cached frames after a failure, so that the retry downloads them again. */
  forget(key: string): void {
    for (const name of this.#kept.keys()) if (name.startsWith(key)) this.#drop(name);
  }

  #keep(name: string, length: number, bytes: Promise<Uint8Array>): void {
    this.#kept.set(name, { length, bytes });
    this.#keptBytes += length;
    for (const oldest of this.#kept.keys()) {
      if (this.#keptBytes <= KEPT_BYTES_MAX && this.#kept.size <= KEPT_FRAMES_MAX) return;
      this.#drop(oldest);
    }
  }

  #drop(name: string): void {
    this.#keptBytes -= this.#kept.get(name)!.length;
    this.#kept.delete(name);
  }
}
