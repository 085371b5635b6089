import type { BlocksByBatch, ScannedBatch } from "../../native/scan_list.ts";

export type { BlocksByBatch, ScannedBatch };
export type ScannedBatches = readonly ScannedBatch[] | null;
export type BatchOrigin = "produced" | "replicated";

/** Verifies batches on a thread that no disk can block. */
export interface BatchScanner {
  /** Whether a request or frame of this size is worth a `scan` now. */
  scans(bytes: number): boolean;
  /**
   * "produced" also validates the records, those of compressed batches only if `unpacked` names them. The arrays stay
   * as they are until it resolves. Null: no thread can be had, so the appends scan.
   */
  scan(
    batches: readonly (readonly Uint8Array[])[],
    origin: BatchOrigin,
    unpacked?: BlocksByBatch,
  ): Promise<ScannedBatches>;
}
