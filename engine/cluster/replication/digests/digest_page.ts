/** Digests a bounded part of a log. Only the batches decide where a page ends, so equal replicas give equal pages. */
import { Codec } from "../../../core/model/compression.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import * as batch from "../../../core/model/record_batch.ts";
import { readRecords } from "../../../core/model/records.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import type { RecordDigest } from "../../../core/wire/api/1001_replica_digests.ts";
import { latin1Of } from "../../../io/text_bytes.ts";
import { isErasureRecord, noteOf, purgedRecord } from "../../../storage/erasure/erasure_record.ts";
import type { Erasures } from "../../../storage/erasure/erasures.ts";
import type { LogView } from "../../../storage/log/log_view.ts";
import type { AbortedTransaction } from "../../../storage/segment/txn_index.ts";
import { DECOMPRESSED_BYTES_MAX, localBatches } from "./local_batches.ts";
import type { LogScan } from "./local_batches.ts";
import { NO_DIGEST, combinedDigest, digestOf, recordDigest } from "./record_digest.ts";

const PAGE_BYTES_MAX = 16 * 1024 * 1024;
const PAGE_DIGESTS_MAX = 10_000;

export interface DigestPage {
  readonly nextOffset: number;
  readonly digest: number;
  readonly records: readonly RecordDigest[];
}

/** One digest of the batches as they are stored, which needs no decompression. */
export async function digestBatches(scan: LogScan): Promise<DigestPage> {
  const digests: number[] = [];
  let byteCount = 0;
  let nextOffset = scan.to;
  for await (const stored of localBatches(scan)) {
    digests.push(digestOf(stored));
    byteCount += stored.length;
    if (byteCount < PAGE_BYTES_MAX && digests.length < PAGE_DIGESTS_MAX) continue;
    nextOffset = Math.min(scan.to, batch.nextOffsetOf(stored, 0));
    break;
  }
  return { nextOffset, digest: combinedDigest(digests), records: [] };
}

/** Each replica purges by itself, so the records count as they will be once `erasures` are purged. */
export async function digestRecords(scan: LogScan, erasures: Erasures | null = null): Promise<DigestPage> {
  const { codecs, from, log, to, turn } = scan;
  const records: RecordDigest[] = [];
  const pageUpTo = (end: number): DigestPage => ({ nextOffset: Math.min(to, end), digest: NO_DIGEST, records });
  const isAbortedBatch = abortedBatchTest(log);
  let byteCount = 0;
  for await (const stored of localBatches(scan)) {
    const isAborted = isAbortedBatch(stored);
    const isControl = (batch.attributesOf(stored, 0) & batch.CONTROL_BIT) !== 0;
    const region = await decompressed(stored, codecs);
    for (const record of readRecords(stored, 0, region)) {
      const kept = erasures === null || isControl ? record : afterPurge(record, erasures);
      if (kept !== null && kept.offset >= from && kept.offset < to) records.push(recordDigest(stored, kept, isAborted));
      if (records.length === PAGE_DIGESTS_MAX) return pageUpTo(record.offset + 1);
      if (turn.isOver) await turn.next();
    }
    byteCount += Math.max(stored.length, region.length);
    if (byteCount >= PAGE_BYTES_MAX) return pageUpTo(batch.nextOffsetOf(stored, 0));
  }
  return pageUpTo(to);
}

/** Null if the record is erased. */
function afterPurge(record: StoredRecord, erasures: Erasures): StoredRecord | null {
  const { key, offset } = record;
  const note = isErasureRecord(record) ? noteOf(record, offset) : null;
  if (note !== null && "key" in note) return { ...record, key: null, headers: purgedRecord(note).headers! };
  return key !== null && erasures.hides(latin1Of(key, 0, key.length), offset) ? null : record;
}

/** Takes batches in offset order. A lookup walks the transaction indexes, so one serves many batches. */
function abortedBatchTest(log: LogView): (stored: Uint8Array) => boolean {
  let aborted: readonly AbortedTransaction[] = [];
  let knownBelow = 0;
  return (stored) => {
    if ((batch.attributesOf(stored, 0) & batch.TRANSACTIONAL_BIT) === 0) return false;
    const offset = batch.baseOffsetOf(stored, 0);
    const producer = batch.producerIdOf(stored, 0);
    if (offset >= knownBelow) {
      knownBelow = offset + PAGE_DIGESTS_MAX;
      aborted = log.abortedTransactions(offset, knownBelow as Offset);
    }
    return aborted.some(
      (each) => each.producerId === producer && each.firstOffset <= offset && offset <= each.lastOffset,
    );
  };
}

function decompressed(stored: Uint8Array, codecs: Codecs): Uint8Array | Promise<Uint8Array> {
  const codec = (batch.attributesOf(stored, 0) & batch.CODEC_MASK) as Codec;
  const region = stored.subarray(batch.RECORDS_AT);
  return codec === Codec.none || region.length === 0
    ? region
    : codecs.decompress(codec, region, DECOMPRESSED_BYTES_MAX);
}
