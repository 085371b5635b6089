import type { RecordOf } from "../core/model/records.ts";

/** Identifies a stored record. Offsets rise within a partition, but can have gaps. */
export interface RecordAddress {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** Its fields are strings only for a reader that has asked for text. */
export type FetchedRecord = RecordOf<string>;
