/** Brokers of different releases compare these digests, so a change needs a new version of ReplicaDigests. */
import * as batch from "../../../core/model/record_batch.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import type { RecordDigest } from "../../../core/wire/api/1001_replica_digests.ts";
import { xxh3 } from "../../../io/crypto/xxh3.ts";

export const NO_DIGEST = -1;

/** Keeps 52 bits, so that a digest is a safe integer. */
export function digestOf(bytes: Uint8Array | null): number {
  return bytes === null ? NO_DIGEST : Number(xxh3(bytes) >> 12n);
}

export function combinedDigest(values: readonly number[]): number {
  const bytes = Buffer.allocUnsafe(8 * values.length);
  values.forEach((value, index) => bytes.writeDoubleBE(value, 8 * index));
  return digestOf(bytes);
}

/** Covers only what compaction preserves when it rewrites the batch that `header` belongs to. */
export function recordDigest(header: Uint8Array, record: StoredRecord, isAborted: boolean): RecordDigest {
  const kind = batch.attributesOf(header, 0) & (batch.CONTROL_BIT | batch.TRANSACTIONAL_BIT);
  const ownKey = digestOf(record.key);
  const digest = combinedDigest([
    kind,
    batch.leaderEpochOf(header, 0),
    batch.producerIdOf(header, 0),
    batch.producerEpochOf(header, 0),
    record.timestamp,
    ownKey,
    digestOf(record.value),
    ...record.headers.flatMap(({ key, value }) => [digestOf(Buffer.from(key)), digestOf(value)]),
  ]);
  const keyDigest = isAborted || (kind & batch.CONTROL_BIT) !== 0 ? NO_DIGEST : ownKey;
  return { offset: record.offset, digest, keyDigest, isRemovable: keyDigest === NO_DIGEST || record.value === null };
}
