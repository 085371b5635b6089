import { POOL_BYTES } from "../../native/builtins.ts";

/** 0 where a small array is cheap. Else small arrays are views of blocks of this size. */
export const BLOCK_BYTES: number = POOL_BYTES;

let block = new ArrayBuffer(0);
let usedBytes = BLOCK_BYTES;

/** Zeroed. It may share its buffer with others. */
export function newBytes(length: number): Uint8Array {
  if (length * 4 >= BLOCK_BYTES) return new Uint8Array(length);
  if (usedBytes + length >= BLOCK_BYTES) {
    block = new ArrayBuffer(BLOCK_BYTES);
    usedBytes = 0;
  }
  usedBytes += length;
  return new Uint8Array(block, usedBytes - length, length);
}
