import { isZeros } from "../../core/base/zeros.ts";

/** Detects a small file not fsynced before a power loss: its size can persist without its data, leaving zeros. */
export function isUnwritten(bytes: Uint8Array): boolean {
  return isZeros(bytes);
}
