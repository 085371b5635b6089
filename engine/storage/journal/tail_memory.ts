import { probe } from "../../core/base/probes.ts";
import { pooledBufferOf } from "../../io/pins.ts";
import type { PooledBuffer } from "../../io/pins.ts";

export const CHUNK_BYTES = 32 * 1024;

/** A chunk that batches are copied into, or a pinned receive buffer in which they stay. */
export type TailBuffer = Chunk | Pinned;

export interface Chunk {
  readonly bytes: Uint8Array;
  readonly pooled: null;
  usedBytes: number;
  users: number;
}

interface Pinned {
  readonly pooled: PooledBuffer;
  users: number;
}

/** TailMemory: the buffers of all held tails of one journal. Each is freed when its last user releases it. */
export class TailMemory {
  chunkBytes = 0;
  pinnedBytes = 0;
  /** Grows with `pinnedBytes`, and is reset by the owner. */
  newlyPinnedBytes = 0;
  readonly #pinnedBytesMax: number;
  readonly #pinnedFromBytes: number;
  readonly #pinned = new Map<PooledBuffer, Pinned>();
  #spareChunks: Chunk[] = [];

  constructor(pinnedBytesMax: number, pinnedFromBytes: number) {
    this.#pinnedBytesMax = pinnedBytesMax;
    this.#pinnedFromBytes = pinnedFromBytes;
  }

  /** Returns the piece's buffer with one more user, or null if the piece has to be copied. */
  pin(piece: Uint8Array): TailBuffer | null {
    const pooled = piece.length < this.#pinnedFromBytes ? undefined : pooledBufferOf(piece);
    const pinned = pooled && (this.#pinned.get(pooled) ?? this.#pinAnew(pooled));
    if (pinned === undefined) return null;
    pinned.users++;
    return pinned;
  }

  /** The chunk has no user yet. */
  takeChunk(): Chunk {
    this.chunkBytes += CHUNK_BYTES;
    const chunk = this.#spareChunks.pop();
    return chunk ?? { bytes: new Uint8Array(new ArrayBuffer(CHUNK_BYTES)), pooled: null, usedBytes: 0, users: 0 };
  }

  release(buffer: TailBuffer): void {
    if (--buffer.users > 0) return;
    if (buffer.pooled === null) {
      this.chunkBytes -= CHUNK_BYTES;
      buffer.usedBytes = 0;
      this.#spareChunks.push(buffer);
    } else {
      this.pinnedBytes -= buffer.pooled.byteLength;
      this.#pinned.delete(buffer.pooled);
      buffer.pooled.unpin();
    }
  }

  dropSpareChunks(): void {
    this.#spareChunks = [];
  }

  #pinAnew(pooled: PooledBuffer): Pinned | undefined {
    if (this.pinnedBytes + pooled.byteLength > this.#pinnedBytesMax) return undefined;
    probe("write-behind pins a receive buffer");
    const pinned = { pooled, users: 0 };
    pooled.pin();
    this.#pinned.set(pooled, pinned);
    this.pinnedBytes += pooled.byteLength;
    this.newlyPinnedBytes += pooled.byteLength;
    return pinned;
  }
}
