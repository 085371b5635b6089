/** How much metadata work a node does before its event loop serves others. A simulation makes these tiny. */
export interface MetadataSlices {
  /** A batch is closed at this many records. An atomic step is never split. */
  readonly batchRecords: number;
  /** A turn ends after this many steps of a plan, or partitions of a backlog, if its time has not ended it. */
  readonly turnSteps: number;
  /** Committed batches that are applied in one turn, at least one. */
  readonly applyBytes: number;
}

/** Writing or applying a batch of this size takes a few milliseconds. */
export const METADATA_SLICES: MetadataSlices = { batchRecords: 1_000, turnSteps: Infinity, applyBytes: 32 * 1024 };

/** Longer than a turn of background work, because clients wait for leaders. */
export const METADATA_TURN_MS = 5;

export function slicesOf(tuning: { readonly metadata?: Partial<MetadataSlices> } | undefined): MetadataSlices {
  return { ...METADATA_SLICES, ...tuning?.metadata };
}
