/** The runtime's built-in hashes and decompression. Loading node:crypto would add a tenth to a start. */
import { type Pointer, ptr, toArrayBuffer } from "bun:ffi";
import type { ShimSymbols } from "../symbols.ts";

/** False in a Worker. */
export const isMainThread: boolean = Bun.isMainThread;

/** JavaScriptCore keeps arrays of up to 1,000 bytes in its heap, so they need no pool. */
export const POOL_BYTES: number = 0;

/** Freeing less than a page early saves no page fault. */
const FREED_BYTES_MIN = 4096;

const utf8 = new TextEncoder();

export type DigestName = "md5" | "sha1" | "sha256" | "sha512";

/** With `key`: the HMAC. */
export function digest(name: DigestName, message: string | Uint8Array, key?: Uint8Array): Buffer {
  const hasher = key === undefined ? new Bun.CryptoHasher(name) : new Bun.CryptoHasher(name, key);
  return hasher.update(message).digest();
}

export function crc32Ieee(bytes: Uint8Array): number {
  return Bun.hash.crc32(bytes);
}

export function xxHash32(bytes: Uint8Array): number {
  return Bun.hash.xxHash32(bytes, 0);
}

export function xxHash3(bytes: Uint8Array): bigint {
  return Bun.hash.xxHash3(bytes, 0n);
}

/** The output has no size limit: the caller must know one. */
export function gunzipUnbounded(bytes: Uint8Array): Uint8Array {
  return Bun.gunzipSync(bytes as Uint8Array<ArrayBuffer>, { library: "libdeflate" });
}

/** The output has no size limit: the caller must know one. */
export function unzstdUnbounded(bytes: Uint8Array): Uint8Array {
  return Bun.zstdDecompressSync(bytes as Uint8Array<ArrayBuffer>);
}

/**
 * Frees an array that only the caller refers to, unless it shares its buffer. The next allocation then reuses
 * its pages. The collector would return them to the kernel, and each would cost a page fault again.
 */
export function freeArray(bytes: Uint8Array): void {
  if (bytes.length < FREED_BYTES_MIN) return;
  const buffer = bytes.buffer as ArrayBuffer;
  if (buffer.byteLength === bytes.length) buffer.transfer(0);
}

/** A third of the time of `Buffer.from`. */
export function utf8Of(text: string): Uint8Array {
  return utf8.encode(text);
}

/** See Native.copyOf. */
export function copyBytes(c: ShimSymbols, bytes: Uint8Array, start: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - start);
  if (end > start) c.mr_copy(copy, bytes, start, end - start);
  return copy;
}

/** The caller must keep `memory` reachable for as long as native code uses the address. */
export function addressOf(memory: ArrayBuffer): number {
  return ptr(memory);
}

/** Like `addressOf`. A view of up to 1,000 bytes moves once, when its `buffer` is first accessed. */
export function addressOfView(view: Uint8Array): number {
  // Given `Number(address)`, the JIT expects an int32, and compiles this and every caller again after each overflow.
  return view.length <= 1000 && view.buffer.byteLength === 0 ? 0 : ptr(view);
}

/** For one native call that follows at once. It spares a small view the move that `addressOfView` causes. */
export function addressForCall(view: Uint8Array): number {
  return ptr(view);
}

/** A view of memory that native code has mapped. The collector never frees it. */
export function memoryAt(address: number, size: number): ArrayBuffer {
  return toArrayBuffer(address as Pointer, 0, size);
}

/** Zeroed memory whose address is a multiple of `alignment`, as O_DIRECT needs it. */
export function alignedBytes(size: number, alignment: number): Uint8Array {
  const memory = new ArrayBuffer(size + alignment);
  return new Uint8Array(memory, alignment - (addressOf(memory) % alignment), size);
}
