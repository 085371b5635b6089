/** See bun/builtins.ts. Each module is loaded by its first use. */
import type * as Crypto from "node:crypto";
import { isMainThread as isMain } from "node:worker_threads";
import type * as Zlib from "node:zlib";
import type * as XxHash from "@node-rs/xxhash";
import type { DigestName } from "../bun/builtins.ts";
import type { ShimSymbols } from "../symbols.ts";
import { addon, hasAddon } from "./addon.ts";

export const isMainThread: boolean = isMain;

/** V8 takes a microsecond for each array above 64 bytes, and a twentieth of that for a view. */
export const POOL_BYTES: number = 8 * 1024;

let cryptoModule: typeof Crypto | null = null;
let zlibModule: typeof Zlib | null = null;
let xxHashPackage: typeof XxHash | null = null;

function zlib(): typeof Zlib {
  return (zlibModule ??= require("node:zlib") as typeof Zlib);
}

function xxHash(): typeof XxHash {
  return (xxHashPackage ??= require("@node-rs/xxhash") as typeof XxHash);
}

export function digest(name: DigestName, message: string | Uint8Array, key?: Uint8Array): Buffer {
  const { createHash, createHmac } = (cryptoModule ??= require("node:crypto") as typeof Crypto);
  return (key === undefined ? createHash(name) : createHmac(name, key)).update(message).digest();
}

export function crc32Ieee(bytes: Uint8Array): number {
  return zlib().crc32(bytes);
}

export function xxHash32(bytes: Uint8Array): number {
  return xxHash().xxh32(bytes, 0);
}

export function xxHash3(bytes: Uint8Array): bigint {
  return xxHash().xxh3.xxh64(bytes, 0n);
}

export function gunzipUnbounded(bytes: Uint8Array): Uint8Array {
  return zlib().gunzipSync(bytes);
}

export function unzstdUnbounded(bytes: Uint8Array): Uint8Array {
  return zlib().zstdDecompressSync(bytes);
}

/** node:zlib returns views of buffers that it may share, so the collector frees them. */
export function freeArray(_bytes: Uint8Array): void {}

export function utf8Of(text: string): Uint8Array {
  return Buffer.from(text);
}

export function copyBytes(_c: ShimSymbols, bytes: Uint8Array, start: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - start);
  copy.set(new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start));
  return copy;
}

export function addressOf(memory: ArrayBuffer): number {
  return addon().addressOf(new Uint8Array(memory));
}

export function addressOfView(view: Uint8Array): number {
  return addon().addressOf(view);
}

export const addressForCall = addressOfView;

export function memoryAt(address: number, size: number): ArrayBuffer {
  return addon().memoryAt(address, size);
}

/** Without the shim the memory cannot be aligned, so a direct read fails and falls back to the page cache. */
export function alignedBytes(size: number, alignment: number): Uint8Array {
  if (!hasAddon()) return new Uint8Array(size);
  const memory = new ArrayBuffer(size + alignment);
  return new Uint8Array(memory, alignment - (addressOf(memory) % alignment), size);
}
