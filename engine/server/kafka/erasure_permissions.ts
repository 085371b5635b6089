/** Erasing deletes records, so the records that do it need Delete on their topic. */
import { erasureIdOf } from "../../cluster/metadata/configs/topic_configs.ts";
import { UNPACKED_BYTES_MAX, batchesIn, packedRecordsOf } from "../../core/model/batch_run.ts";
import { Codec, CompressionError } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { recordsCountOf } from "../../core/model/record_batch.ts";
import { Turn } from "../../io/async/turn.ts";
import { RecordWalk } from "../../storage/cleaner/clean_record.ts";
import { COMPANION_MARK, EXPIRY } from "../../storage/erasure/companions.ts";
import type { BatchRefusal } from "../../storage/log/append_result.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { DELETE_TOPIC } from "../security/needs.ts";
import type { Call } from "./call.ts";

const EXPIRY_SUFFIX = Buffer.from(COMPANION_MARK + EXPIRY);
const RECORDS_PER_CLOCK_CHECK = 1_024;

/** Whether the caller's batches have to pass `refusalOfErasures`. Without an erasure ID, no record erases anything. */
export function mayNotErase(call: Call, { topic, topicId }: Partition): boolean {
  const { access, store } = call.services;
  if (access === null || erasureIdOf(store.image, topicId) === null) return false;
  return !access.permissionsOf(call).has(DELETE_TOPIC, topic);
}

/** The log itself refuses what is not one whole batch of format 2, and earlier formats with it. */
export async function refusalOfErasures(
  call: Call,
  { topic }: Partition,
  pieces: readonly Uint8Array[],
): Promise<BatchRefusal | null> {
  const { access, clock, codecs } = call.services;
  const bytes = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
  const [span] = batchesIn(bytes, 0, bytes.length);
  const walk = new RecordWalk();
  const turn = new Turn(clock);
  try {
    const packed = span === undefined ? null : packedRecordsOf(bytes, span);
    if (packed === null) return null;
    const { bytes: stored, codec } = packed;
    const region = codec === Codec.none ? stored : await codecs.decompress(codec, stored, UNPACKED_BYTES_MAX);
    walk.begin(region, recordsCountOf(bytes, 0));
  } catch (error) {
    if (error instanceof CompressionError) return { errorCode: ErrorCode.INVALID_RECORD, message: error.message };
    throw error;
  }
  for (let count = 1; walk.next(); count++) {
    if (walk.isErasure || isExpiry(walk)) {
      if (access!.permissionsOf(call).allow(DELETE_TOPIC, topic)) return null;
      const message = `erasing a key, or changing its expiry, needs Delete on topic ${topic}`;
      return { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, message };
    }
    if (count % RECORDS_PER_CLOCK_CHECK === 0 && turn.isOver) await turn.next();
  }
  return walk.isDamaged ? { errorCode: ErrorCode.INVALID_RECORD, message: "a record is malformed" } : null;
}

function isExpiry({ bytes, hasKey, keyEnd, keyStart }: RecordWalk): boolean {
  const start = keyEnd - EXPIRY_SUFFIX.length;
  return hasKey && start >= keyStart && bytes[start] === 0 && EXPIRY_SUFFIX.equals(bytes.subarray(start, keyEnd));
}
