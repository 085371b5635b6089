/**
 * Sockets receive into buffers that they reuse. Whoever is given a view of one may pin the buffer instead of copying
 * the view, and its bytes then stay as they are.
 */

export interface PooledBuffer {
  /** What a pin keeps from being reused, however short its view is. */
  readonly byteLength: number;
  pin(): void;
  unpin(): void;
}

/** A shorter view is cheaper to copy than to pin. */
export const PINNED_BYTES_MIN = 4096;

const POOLED = new WeakMap<ArrayBufferLike, PooledBuffer>();

/** For a pool. Null: views of `memory` can no longer be pinned. */
export function setPooled(memory: ArrayBufferLike, buffer: PooledBuffer | null): void {
  if (buffer === null) POOLED.delete(memory);
  else POOLED.set(memory, buffer);
}

/** Undefined: the view is of other memory, which its owner may overwrite. */
export function pooledBufferOf(view: Uint8Array): PooledBuffer | undefined {
  return POOLED.get(view.buffer);
}

/** The pins of one holder, which ends them together. */
export class Pins {
  /** The memory that they hold. A buffer counts again if another one was pinned in between. */
  bytes = 0;
  readonly #buffers: PooledBuffer[] = [];

  /** Call it while the view is valid. Returns false if the view is not of a pooled buffer. */
  add(view: Uint8Array): boolean {
    const buffer = pooledBufferOf(view);
    if (buffer === undefined) return false;
    if (buffer === this.#buffers.at(-1)) return true;
    buffer.pin();
    this.#buffers.push(buffer);
    this.bytes += buffer.byteLength;
    return true;
  }

  release(): void {
    while (this.#buffers.length > 0) this.#buffers.pop()!.unpin();
    this.bytes = 0;
  }
}
