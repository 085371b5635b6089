/** Reads a replica's local batches while appends, retention and compaction continue. */
import { batchesIn } from "../../../core/model/batch_run.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import * as batch from "../../../core/model/record_batch.ts";
import type { Turn } from "../../../io/async/turn.ts";
import { upgradedRun } from "../../../io/codecs/legacy_upgrade.ts";
import { FILE_CLOSED } from "../../../io/disk.ts";
import { scans } from "../../../io/scans.ts";
import type { Log } from "../../../storage/log/log.ts";
import { COLD_LOOKS_MAX, PendingRead } from "../../../storage/segment/pending_read.ts";
import { isOutOfRange } from "../../../storage/segment/read_plan.ts";
import type { ReadPlan } from "../../../storage/segment/read_plan.ts";

const READ_BYTES = 512 * 1024;
export const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

export interface LogScan {
  readonly log: Log;
  readonly codecs: Codecs;
  readonly turn: Turn;
  readonly from: number;
  readonly to: number;
}

/**
 * Yields the verified batches that overlap [from, to), in format 2. Ends early if the local log start passes the scan.
 * Throws KafkaError, or RecordsError or CompressionError for a legacy message.
 */
export async function* localBatches(scan: LogScan): AsyncGenerator<Uint8Array, void, undefined> {
  const { from, log, to, turn } = scan;
  for (let next = from; next < to;) {
    const stored = await readAt(log, next as Offset);
    if (stored === null) return;
    const bytes = await inFormat2(stored, scan);
    const readFrom = next;
    for (const { end, start } of batchesIn(bytes, 0, bytes.length)) {
      const one = bytes.subarray(start, end);
      // Only the first batch of a read may begin before the offset that was asked for.
      const least = start === 0 ? batch.lastOffsetOf(one, 0) : batch.baseOffsetOf(one, 0);
      if (least < next || !hasValidCrc(one) || batch.nextOffsetOf(one, 0) > log.logEndOffset) throw corrupt(log, next);
      if (batch.baseOffsetOf(one, 0) >= to) return;
      yield one;
      next = batch.nextOffsetOf(one, 0);
      if (turn.isOver) await turn.next();
    }
    if (next <= readFrom) throw corrupt(log, next);
  }
}

function hasValidCrc(bytes: Uint8Array): boolean {
  return scans().crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length) === batch.crcOf(bytes, 0);
}

function corrupt(log: Log, offset: number): KafkaError {
  log.damage.suspect(offset as Offset);
  return new KafkaError(ErrorCode.CORRUPT_MESSAGE, `the replica is damaged at offset ${offset}`);
}

async function inFormat2(stored: Uint8Array, { codecs, turn }: LogScan): Promise<Uint8Array> {
  if (batch.magicOf(stored, 0) >= batch.MAGIC_V2) return stored;
  const tools = { codecs, crc32c: scans().crc32c, unpackedBytesMax: DECOMPRESSED_BYTES_MAX, keepsCodec: true };
  return (await upgradedRun(stored, { ...tools, giveWay: () => turn.next() })).bytes;
}

/** Resolves to null if the log has no batch from `offset` on, or has deleted that offset. */
async function readAt(log: Log, offset: Offset): Promise<Uint8Array | null> {
  for (let attempt = 0; ; attempt++) {
    if (!log.isOpen) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the replica was truncated or moved");
    const isLast = attempt === COLD_LOOKS_MAX;
    try {
      // The high watermark can lie inside a batch, which a plan up to it would leave out.
      const plan = log.planRead(offset, log.writtenOffset, READ_BYTES, true, isLast);
      return isOutOfRange(plan) || plan.byteCount === 0 ? null : await readPlan(plan);
    } catch (error) {
      const isSegmentReplaced = error instanceof DiskFault && error.systemCode === FILE_CLOSED;
      if (error instanceof PendingRead) await error.load();
      else if (!isSegmentReplaced || isLast) throw error;
    }
  }
}

async function readPlan({ byteCount, ranges }: ReadPlan): Promise<Uint8Array> {
  const bytes = new Uint8Array(byteCount);
  let at = 0;
  for (const { file, length, position } of ranges) {
    if (!file.isResident(position, length)) await file.warm(position, length);
    if (file.read(bytes, at, length, position) < length) {
      throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `the replica is damaged: ${file.path} is too short`);
    }
    at += length;
  }
  return bytes;
}
