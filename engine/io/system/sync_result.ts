import { NativeError } from "../../../native/errno.ts";
import { SYNC_STAGE } from "../disk_fault.ts";
import type { FaultLatch } from "../disk_fault.ts";

export function errorOf(syncResult: number): NativeError | null {
  return syncResult < 0 ? new NativeError("fdatasync", syncResult) : null;
}

/**
 * A sync that succeeded beside one that failed proves nothing: the kernel reports a lost page to one
 * of them only. So every sync that ends after the latch fails.
 */
export function settleSync(
  latch: FaultLatch,
  path: string,
  error: unknown,
  resolve: () => void,
  reject: (fault: unknown) => void,
): void {
  if (error != null) latch.capture(SYNC_STAGE, path, error);
  if (latch.fault !== null) reject(latch.fault);
  else resolve();
}
