/** Erased records stay in a partition until their purge, so a reader that uses Fetch has to ask which they are. */
import type { Client } from "../../cluster/client/client.ts";
import type { TopicPlace } from "../../cluster/client/cluster.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import * as lookup from "../../core/wire/api/1004_key_lookup.ts";
import { latin1Of } from "../../io/text_bytes.ts";
import { objectOf } from "../../storage/erasure/companions.ts";
import { isInternalRecord } from "../../storage/erasure/erasure_record.ts";
import type { ErasureNote } from "../../storage/erasure/erasure_record.ts";
import { Erasures } from "../../storage/erasure/erasures.ts";

const LOOKUP = { request: lookup.keyLookupRequest, response: lookup.keyLookupResponse };
/** Each waits for up to LOOKUP_WAIT_MS_MAX. */
const STALLED_LOOKUPS_MAX = 30;

export interface ErasureQuery {
  readonly topic: Pick<TopicPlace, "id" | "name">;
  readonly partition: number;
  /** Earlier erasures hide nothing from this offset on. */
  readonly from: number;
}

/** Ask before the fetch, because a purge forgets them. Null if the topic has never had one. Rejects with KafkaError. */
export async function pendingErasures(leader: Client, query: ErasureQuery): Promise<Erasures | null> {
  const { partition, topic } = query;
  if (leader.versionOf(lookup.keyLookupRequest) < 0) return null;
  const ask = async (queries: { kind: number; from: number; to: number; count: number }[]) => {
    const partitions = [{ topicId: topic.id, partition, role: lookup.Role.LEADER, keys: [], queries }];
    const [found] = (await leader.call(LOOKUP, { maxWaitMs: lookup.LOOKUP_WAIT_MS_MAX, partitions })).partitions;
    if (found!.errorCode !== ErrorCode.NONE) throw new KafkaError(found!.errorCode as ErrorCode, found!.errorMessage);
    return found!;
  };
  // A query would make the leader build a key index.
  const { hasErasures, stableOffset } = await ask([]);
  if (!hasErasures) return null;
  const erasures = new Erasures();
  for (let from = query.from, indexed = -1, stalls = 0; stalls < STALLED_LOOKUPS_MAX;) {
    const kind = lookup.QueryKind.ERASURES;
    const { indexedTo, results } = await ask([{ kind, from, to: stableOffset, count: lookup.QUERY_COUNT_MAX }]);
    const { errorCode, errorMessage, isComplete, records } = results[0]!;
    if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.REQUEST_TIMED_OUT) {
      throw new KafkaError(errorCode as ErrorCode, errorMessage);
    }
    for (const { value } of records) erasures.add(objectOf(value) as unknown as ErasureNote);
    if (isComplete) return erasures;
    stalls = records.length > 0 || indexedTo > indexed ? 0 : stalls + 1;
    [from, indexed] = [(records.at(-1)?.offset ?? from - 1) + 1, indexedTo];
  }
  const text = `the key index of ${topic.name}-${partition} is not ready, so its erased records cannot be left out`;
  throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, text);
}

/** Leaves out erased records, erasure records and companions. */
export function* shownRecords(records: Iterable<StoredRecord>, erasures: Erasures | null): Generator<StoredRecord> {
  for (const record of records) if (isShown(record, erasures)) yield record;
}

export function isShown(record: StoredRecord, erasures: Erasures | null): boolean {
  const { key, offset } = record;
  if (isInternalRecord(record)) return false;
  return key === null || erasures?.isEmpty !== false || !erasures.hides(latin1Of(key, 0, key.length), offset);
}
