/** Where one record of a key is. */
export interface RecordLocation {
  readonly offset: number;
  readonly timestamp: number;
  /** The record's place in its segment. It is only a hint, because compaction moves records. */
  readonly position: number;
  /** 0 if there is no hint, as for a compressed batch. */
  readonly length: number;
  /** The CRC-32C of the record's bytes, which validates the hint and the record. */
  readonly checksum: number;
  readonly isTombstone: boolean;
}
