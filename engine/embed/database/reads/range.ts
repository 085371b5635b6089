import type { LogReader } from "../../log_reader.ts";
import type { SearchKey } from "../keys/index_part.ts";
import type { OpenPartition } from "../open_partition.ts";
import type { FetchedRecord } from "../record_format.ts";

/** The committed records of one partition in [from, to). */
export interface Range {
  readonly target: OpenPartition;
  readonly reader: LogReader;
  /** Only the records of this key. */
  readonly key: SearchKey | null;
  readonly from: number;
  readonly to: number;
  /** The partition's last stable offset when the read started. */
  readonly end: number;
  /** Whether a read skips records that are deleted before it reaches them, instead of failing. */
  readonly skipsDeleted: boolean;
  /** Fields may come as strings. */
  readonly wantsText?: boolean;
}

/** Consecutive records of one partition, in the order of the read. Only `followRanges` yields empty ones. */
export interface Chunk {
  readonly partition: number;
  readonly records: readonly FetchedRecord[];
}

export type Chunks = AsyncGenerator<Chunk, void, undefined>;
