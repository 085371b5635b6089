/** Reads the records of one key from the leader's key index, with the query that `millrace consume --key` sends. */
import type { Client } from "../../cluster/client/client.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { QueryKind, Role, keyLookupRequest, keyLookupResponse } from "../../core/wire/api/1004_key_lookup.ts";

const LOOKUP = { request: keyLookupRequest, response: keyLookupResponse };
/** The first lookup makes the leader build its index. Other calls of the user wait behind it on the connection. */
const INDEX_WAIT_MS = 200;
const RECORDS_MAX = 256;
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

export interface KeyQuery {
  readonly topic: TopicImage;
  readonly partition: number;
  readonly key: Uint8Array;
  readonly from: number;
  readonly to: number;
}

export interface KeyRecords {
  /** All committed records of the key from the query's `from` up to this `to`. */
  readonly records: readonly StoredRecord[];
  readonly to: number;
}

/** Returns null if the index does not answer. The caller then scans, which also reports an error that lasts. */
export async function lookUpKey(leader: Client, query: KeyQuery): Promise<KeyRecords | null> {
  const { from, key, partition, to, topic } = query;
  if (leader.versionOf(keyLookupRequest) < 0) return null;
  const queries = [{ kind: QueryKind.HISTORY, key, from, to, count: RECORDS_MAX, skipsDeleted: true }];
  const partitions = [{ topicId: topic.id, partition, role: Role.LEADER, keys: [], queries }];
  const response = await leader.call(LOOKUP, { maxWaitMs: INDEX_WAIT_MS, partitions });
  const result = response.partitions[0]!.results.at(0);
  if (result?.errorCode !== ErrorCode.NONE) return null;
  const records = result.records.map(({ headers, offset, timestamp, value }): StoredRecord => {
    const named = headers.map((header) => ({ key: UTF8.decode(header.key), value: header.value }));
    return { offset: offset as Offset, timestamp: timestamp as TimestampMs, key, value, headers: named };
  });
  return { records, to: result.isComplete ? to : records.at(-1)!.offset + 1 };
}
