/** What a partition's leader does for an expiry that lies in another partition. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { EXPIRY, RENEWAL, STATE, companionKey } from "../../storage/erasure/companions.ts";
import { erasureRecord } from "../../storage/erasure/erasure_record.ts";
import type { KeyVersion } from "../key_lookup.ts";
import { SearchKey, bytesOf } from "../keys/index_part.ts";
import type { KeyIndex } from "../keys/key_index.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import { holds } from "./append_steps.ts";
import type { Step } from "./append_steps.ts";

/** The latest records of a stream in one partition, in the order of `keysOf`. */
export type StreamPart = readonly [last: Version, renewal: Version, expiry: Version, state: Version];
type Version = KeyVersion | null;

export function keysOf(key: SearchKey): SearchKey[] {
  return [key, ...[RENEWAL, EXPIRY, STATE].map((name) => new SearchKey(bytesOf(companionKey(key.binary, name))))];
}

/** The offset after its last record, or 0. */
export function endOf(part: StreamPart): number {
  return Math.max(...part.map((version) => (version?.offset ?? -1) + 1));
}

/** Rejects with KafkaError, also while a transaction that has written the stream is open. */
export async function partOf(
  { name, partition }: OwnedPartition,
  index: KeyIndex,
  key: SearchKey,
): Promise<StreamPart> {
  const keys = keysOf(key);
  const { highWatermark } = partition;
  const isKnown = (): boolean => keys.every((each) => index.covers(each, highWatermark));
  if (!isKnown()) await index.catchUp();
  if (!isKnown()) throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `an open transaction holds ${name} back`);
  const [last = null, renewal = null, expiry = null, state = null] = await Promise.all(
    keys.map((each) => index.locate(each)),
  );
  return [last, renewal, expiry, state];
}

/** Erases what the stream had below `end`. Later records have begun it anew, so a repetition does no harm. */
export async function planErasure(target: OwnedPartition, index: KeyIndex, key: SearchKey, end: number): Promise<Step> {
  const id = target.erasureId;
  const part = await partOf(target, index, key);
  if (id === null) throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `the metadata of ${target.name} is behind`);
  const query = { key, from: target.partition.log.logStartOffset, to: end, isReverse: true, count: 1 };
  const hasOld = query.from < end && (await index.history(query)).locations.length > 0;
  const keys = keysOf(key);
  return () => {
    const isSame = keys.every((each, at) => holds(index, [each, part[at]?.offset]));
    if (isSame && endOf(part) <= end) return endOf(part) > 0 ? [erasureRecord({ id, key: key.binary })] : [];
    return hasOld ? [erasureRecord({ id, key: key.binary, before: end })] : [];
  };
}
