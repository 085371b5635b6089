import { BatchScan, SCAN_DENSE, SCAN_OK } from "../../../native/scan.ts";
import { INT64_MAX, writeInt16, writeInt32 } from "../../core/base/int64.ts";
import { Codec, parseCodec } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { DECOMPRESSED_BYTES_UNLIMITED, LOG_CONFIG_DEFAULTS, isCompacted } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import {
  ATTRIBUTES_AT,
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_AT,
  CODEC_MASK,
  CONTROL_BIT,
  CRC_AT,
  LOG_OVERHEAD_BYTES,
  attributesOf,
  magicOf,
} from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import type { Scans } from "../../io/scans.ts";
import { planAppend, refuseByHeader, refuseClientHeader } from "./append_plan.ts";
import type { AppendRefusal, AppendRules } from "./append_plan.ts";
import { totalBytes } from "../segment/pieces.ts";
import { Semaphore } from "../../io/async/semaphore.ts";
import { blameEveryRecord, isOfManyRecords } from "./record_blame.ts";
import { inspectNow, inspectRecords, packedRecords, refuseDamage } from "./record_inspection.ts";
import type { Inspection } from "./record_inspection.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { ScannedBatch } from "../../io/batch_scanner.ts";

/** Of the whole process: so many batches at a time have in memory what they unpack to, or a piece of it. */
const UNPACKING = new Semaphore(4);
/** Only one of them may take more than this share of the limit for one batch. */
const SMALL_SHARE = 1 / 8;
const UNPACKING_LARGE = new Semaphore(1);

/**
 * Up to here, and to here unpacked, a batch is judged at about the price of handing it over, and before
 * anybody else has to wait for long (bench/micro/judge.bench.ts).
 */
export const PACKED_NOW_BYTES_MAX = 20 * 1024;
const UNPACKED_NOW_BYTES_MAX = 128 * 1024;

/**
 * What must happen to a client's batch before it can be appended. "inspect": its records are compressed.
 * "recompress": the topic wants another codec.
 */
export type Preparation = "none" | "inspect" | "recompress";

/** `scanned`: the scan from before the preparation, if that has changed no byte. */
export type Prepared =
  | { readonly ok: true; readonly records: readonly Uint8Array[]; readonly scanned?: ScannedBatch | undefined }
  | AppendRefusal;

/** By the batch's header alone: costs nothing on the usual path. `isOwn`: this process has encoded it. */
export function preparationOf(config: LogConfig, head: Uint8Array, isOwn: boolean): Preparation {
  if (head.length < BATCH_HEADER_BYTES) return "none"; // the append will refuse it
  const attributes = attributesOf(head, 0);
  if ((attributes & CONTROL_BIT) !== 0) return "none";
  const codec = attributes & CODEC_MASK;
  if (config.compressionType !== "producer" && parseCodec(config.compressionType) !== codec) {
    return "recompress";
  }
  if (codec === Codec.none) return "none";
  const believesHead = isOwn || config.compressedBatchCheck === "head";
  return believesHead && !hasRulesForRecords(config) ? "none" : "inspect";
}

/** No head tells whether they are kept. */
function hasRulesForRecords(config: LogConfig): boolean {
  return isCompacted(config) ||
    config.maxDecompressedMessageBytes < DECOMPRESSED_BYTES_UNLIMITED ||
    config.messageTimestampBeforeMaxMs < INT64_MAX ||
    config.messageTimestampAfterMaxMs !== LOG_CONFIG_DEFAULTS.messageTimestampAfterMaxMs;
}

/**
 * A batch whose records are judged within the call: they unpack to little. Null: `prepareBatch` has to do it.
 * A batch that is not valid in the first place comes back as it is: the append says why.
 */
export function prepareNow(
  records: readonly Uint8Array[],
  preparation: "inspect" | "recompress",
  rules: AppendRules,
  native: Scans,
  codecs: Codecs,
  scanned?: ScannedBatch,
): Prepared | null {
  if (preparation === "recompress" || totalBytes(records) > PACKED_NOW_BYTES_MAX) return null;
  const inspection = beginInspection(records, rules, native, codecs, scanned);
  if (inspection === null) return { ok: true, records, scanned };
  // No record exceeds the limit if the whole batch does not. The scan thread knows only the usual bound.
  const limit = rules.config.maxDecompressedMessageBytes;
  const refused = limit < UNPACKED_NOW_BYTES_MAX
    ? inspectNow(inspection, limit)
    : inspectNow(inspection, UNPACKED_NOW_BYTES_MAX, scanned);
  if (refused === "undecided" || isOfManyRecords(refused)) return null;
  return refused ?? inspected(inspection, scanned);
}

/** The same off the loop, for any batch; and packs it anew when the topic wants another codec. */
export async function prepareBatch(
  records: readonly Uint8Array[],
  preparation: "inspect" | "recompress",
  rules: AppendRules,
  native: Scans,
  { codecs, unpackedBytesMax }: Pick<LogEnvironment, "codecs" | "unpackedBytesMax">,
  scanned?: ScannedBatch,
): Promise<Prepared> {
  const inspection = beginInspection(records, rules, native, codecs, scanned);
  if (inspection === null) return { ok: true, records, scanned };
  return UNPACKING.run(async () => {
    // The cleaner needs each record in one piece.
    const refused = await inspectRecords(inspection, isCompacted(rules.config) ? unpackedBytesMax : Infinity);
    const bytesMax = Math.floor(unpackedBytesMax * SMALL_SHARE);
    if (refused !== null) return isOfManyRecords(refused) ? blameAll(refused, inspection, bytesMax) : refused;
    if (preparation === "inspect") return inspected(inspection, scanned);
    const small = await recompress(inspection, bytesMax);
    if (small.ok || small.errorCode !== ErrorCode.MESSAGE_TOO_LARGE) return small;
    return UNPACKING_LARGE.run(() => recompress(inspection, unpackedBytesMax));
  });
}

/** An inspection corrects the header's max timestamp in place, and the append must index the corrected one. */
function inspected({ batch, scan }: Inspection, scanned: ScannedBatch | undefined): Prepared {
  return { ok: true, records: batch, scanned: scan.maxTimestamp === scan.walkedMaxTimestamp ? scanned : undefined };
}

/** Why an append would reject this prepared batch, or null. */
export function refusalOfBatch(batch: Uint8Array, rules: AppendRules): AppendRefusal | null {
  const scan = new BatchScan();
  const plan = refuseByHeader(batch, batch.length, rules) ??
    planAppend(scans().scanBatch([batch], scan), scan, magicOf(batch, 0), batch.length, rules);
  return plan.ok ? null : plan;
}

/** Null: the append will refuse the batch for what its head says. */
function beginInspection(
  batch: readonly Uint8Array[],
  rules: AppendRules,
  native: Scans,
  codecs: Codecs,
  scanned?: ScannedBatch,
): Inspection | null {
  const scan = new BatchScan();
  if (refuseByHeader(batch[0]!, totalBytes(batch), rules) !== null) return null;
  const reason = scanned?.readInto(scan) ?? native.scanBatch(batch, scan, SCAN_DENSE);
  if (reason !== SCAN_OK || refuseClientHeader(scan) !== null) return null;
  return { batch, scan, rules, native, codecs };
}

/** The first record that is to blame was found, and the client wants to hear of all of them. */
async function blameAll(refused: AppendRefusal, inspection: Inspection, bytesMax: number): Promise<Prepared> {
  const unpacked = await unpack(inspection, bytesMax);
  if (!(unpacked instanceof Uint8Array)) return refused;
  const plain = rebuilt(inspection, unpacked, Codec.none);
  return blameEveryRecord(refused, [plain], inspection.rules);
}

async function recompress(inspection: Inspection, bytesMax: number): Promise<Prepared> {
  const { codecs, rules: { config } } = inspection;
  const unpacked = await unpack(inspection, bytesMax);
  if (!(unpacked instanceof Uint8Array)) return unpacked;
  const codec = parseCodec(config.compressionType)!;
  const packed = codec === Codec.none
    ? unpacked
    : await codecs.compress(codec, unpacked, levelFor(codec, config));
  return { ok: true, records: [rebuilt(inspection, packed, codec)] };
}

async function unpack(inspection: Inspection, bytesMax: number): Promise<Uint8Array | AppendRefusal> {
  const { batch, codecs, scan } = inspection;
  try {
    return await codecs.decompress(scan.codec as Codec, packedRecords(batch), bytesMax);
  } catch (error) {
    const refused = refuseDamage(error);
    const message = `the batch decompresses to more than ${bytesMax} bytes: raise memory.budget.bytes`;
    return refused.errorCode === ErrorCode.MESSAGE_TOO_LARGE ? { ...refused, message } : refused;
  }
}

/** The batch's header, which tells the truth by now, over another form of its records. */
function rebuilt({ batch, native }: Inspection, region: Uint8Array, codec: Codec): Uint8Array {
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + region.length);
  bytes.set(batch[0]!.subarray(0, BATCH_HEADER_BYTES));
  bytes.set(region, BATCH_HEADER_BYTES);
  writeInt32(bytes, BATCH_LENGTH_AT, bytes.length - LOG_OVERHEAD_BYTES);
  writeInt16(bytes, ATTRIBUTES_AT, (attributesOf(bytes, 0) & ~CODEC_MASK) | codec);
  writeInt32(bytes, CRC_AT, native.crc32c(bytes, ATTRIBUTES_AT, bytes.length));
  return bytes;
}

function levelFor(codec: Codec, config: LogConfig): number | undefined {
  switch (codec) {
    case Codec.gzip: return config.compressionGzipLevel;
    case Codec.lz4: return config.compressionLz4Level;
    case Codec.zstd: return config.compressionZstdLevel;
    default: return undefined;
  }
}
