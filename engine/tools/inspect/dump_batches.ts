import { readInt16 } from "../../core/base/int64.ts";
import type { DiskFile } from "../../io/disk.ts";
import { CompressionError, codecName } from "../../core/model/compression.ts";
import type { Codec, Codecs } from "../../core/model/compression.ts";
import { LEGACY_BYTES_MIN, legacyBytesOf } from "../../io/codecs/legacy_message.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError, readRecords } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { decode } from "../../core/wire/codec.ts";
import {
  endTxnMarker,
  kRaftVersionRecord,
  leaderChangeMessage,
  snapshotFooterRecord,
  snapshotHeaderRecord,
  votersRecord,
} from "../../core/wire/records/control_records.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import type { Scans } from "../../io/scans.ts";
import { fileNameOf } from "../../io/system/windows_paths.ts";
import { FileWindow } from "./check_window.ts";
import { legacyLine, legacyRecords } from "./dump_legacy.ts";

export interface BatchDumpOptions {
  readonly codecs: Codecs;
  /** A line for each record, too. */
  readonly deepIteration: boolean;
  /** Keys and values as text; implies deepIteration. */
  readonly printData: boolean;
  /** What to print for a value instead, such as a metadata record; implies deepIteration. */
  readonly decodeValue?: (value: Uint8Array) => string;
  /** The same for a record with a key, such as those of coordinators; null: nothing. */
  readonly decodeRecord?: (
    key: Uint8Array,
    value: Uint8Array | null,
  ) => { readonly key: string | null; readonly value: string | null };
  /** Leaves out what stands before key and value. */
  readonly dataOnly?: boolean;
}

/** No honest batch unpacks to more. */
const UNPACKED_BYTES_MAX = 1 << 30;

/** Sequence numbers are 31-bit and wrap to 0. */
const SEQUENCES = 2 ** 31;

/** The batches of a file up to `size`, one line each, with a line for each record when asked. */
export function* dumpBatches(
  file: DiskFile,
  size: number,
  native: Scans,
  options: BatchDumpOptions,
): Generator<string, void, undefined> {
  const window = new FileWindow(file, size);
  const isDeep =
    options.deepIteration ||
    options.printData ||
    options.decodeValue !== undefined ||
    options.decodeRecord !== undefined;
  let position = 0;
  while (size - position >= LEGACY_BYTES_MIN) {
    if (!window.load(position, LEGACY_BYTES_MIN)) break;
    const magic = batch.magicOf(window.bytes, window.at);
    const isLegacy = magic < batch.MAGIC_V2;
    const bytesInBatch = isLegacy
      ? legacyBytesOf(window.bytes, window.at, window.at + LEGACY_BYTES_MIN)
      : batch.batchBytesOf(window.bytes, window.at);
    const bytesMin = isLegacy ? LEGACY_BYTES_MIN : batch.BATCH_HEADER_BYTES;
    if (magic > batch.MAGIC_V2 || bytesInBatch < bytesMin || bytesInBatch > size - position) break;
    if (!window.load(position, bytesInBatch)) break;
    // A copy: whoever takes the lines may let others read through this window's file meanwhile.
    const bytes = window.bytes.slice(window.at, window.at + bytesInBatch);
    yield isLegacy ? legacyLine(bytes, position) : batchLine(bytes, position, native);
    if (isDeep) yield* isLegacy ? legacyRecordLines(bytes, options) : recordLines(bytes, options);
    position += bytesInBatch;
  }
  if (position < size) yield `Found ${size - position} invalid bytes at the end of ${fileNameOf(file.path)}`;
}

function batchLine(bytes: Uint8Array, position: number, native: Scans): string {
  const attributes = batch.attributesOf(bytes, 0);
  const baseSequence = batch.baseSequenceOf(bytes, 0);
  const delta = batch.lastOffsetDeltaOf(bytes, 0);
  const hasHorizon = (attributes & batch.DELETE_HORIZON_BIT) !== 0;
  const horizon = hasHorizon ? `OptionalLong[${batch.baseTimestampOf(bytes, 0)}]` : "OptionalLong.empty";
  const crc = batch.crcOf(bytes, 0);
  const isValid = native.crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length) === crc;
  return `baseOffset: ${batch.baseOffsetOf(bytes, 0)} lastOffset: ${batch.lastOffsetOf(bytes, 0)} ` +
    `count: ${batch.recordsCountOf(bytes, 0)} baseSequence: ${baseSequence} ` +
    `lastSequence: ${baseSequence < 0 ? -1 : (baseSequence + delta) % SEQUENCES} ` +
    `producerId: ${batch.producerIdOf(bytes, 0)} producerEpoch: ${batch.producerEpochOf(bytes, 0)} ` +
    `partitionLeaderEpoch: ${batch.leaderEpochOf(bytes, 0)} ` +
    `isTransactional: ${(attributes & batch.TRANSACTIONAL_BIT) !== 0} ` +
    `isControl: ${(attributes & batch.CONTROL_BIT) !== 0} deleteHorizonMs: ${horizon} ` +
    `position: ${position} ${timestampType(attributes)}: ${batch.maxTimestampOf(bytes, 0)} ` +
    `size: ${bytes.length} magic: ${batch.magicOf(bytes, 0)} ` +
    `compresscodec: ${codecName(attributes & batch.CODEC_MASK) ?? "unknown"} crc: ${crc} isvalid: ${isValid}`;
}

function* recordLines(
  bytes: Uint8Array,
  options: BatchDumpOptions,
): Generator<string, void, undefined> {
  const attributes = batch.attributesOf(bytes, 0);
  const isControl = (attributes & batch.CONTROL_BIT) !== 0;
  const baseOffset = batch.baseOffsetOf(bytes, 0);
  const baseSequence = batch.baseSequenceOf(bytes, 0);
  try {
    const packed = bytes.subarray(batch.RECORDS_AT);
    const codec = attributes & batch.CODEC_MASK;
    const unpacked = codec === 0
      ? packed
      : options.codecs.decompressNow(codec as Codec, packed, UNPACKED_BYTES_MAX);
    for (const record of readRecords(bytes, 0, unpacked)) {
      const sequence = baseSequence < 0 ? -1 : (baseSequence + record.offset - baseOffset) % SEQUENCES;
      const facts = `| offset: ${record.offset} ${timestampType(attributes)}: ${record.timestamp} ` +
        `keySize: ${record.key?.length ?? -1} valueSize: ${record.value?.length ?? -1} ` +
        `sequence: ${sequence} headerKeys: [${record.headers.map(({ key }) => key).join(",")}]`;
      const head = options.dataOnly === true && !isControl ? "|" : facts;
      yield head + (isControl ? ` ${controlText(record)}` : dataText(record, options));
    }
  } catch (error) {
    if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
    yield `| cannot be read: ${error.message}`;
  }
}

function* legacyRecordLines(
  bytes: Uint8Array,
  options: BatchDumpOptions,
): Generator<string, void, undefined> {
  try {
    for (const { facts, record } of legacyRecords(bytes, options.codecs, UNPACKED_BYTES_MAX)) {
      yield (options.dataOnly === true ? "|" : facts) + dataText({ ...record, headers: [] }, options);
    }
  } catch (error) {
    if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
    yield `| cannot be read: ${error.message}`;
  }
}

function dataText(record: StoredRecord, options: BatchDumpOptions): string {
  const { decodeRecord, decodeValue } = options;
  if (decodeRecord !== undefined) return decodedText(record, decodeRecord);
  if (decodeValue !== undefined) {
    if (record.value === null) return "";
    try {
      return ` payload: ${decodeValue(record.value)}`;
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      return ` payload: Error at ${record.offset}, skipping. ${reason}`;
    }
  }
  if (!options.printData) return "";
  const utf8 = new TextDecoder();
  return (record.key === null ? "" : ` key: ${utf8.decode(record.key)}`) +
    (record.value === null ? "" : ` payload: ${utf8.decode(record.value)}`);
}

function decodedText(
  { key, offset, value }: StoredRecord,
  decodeRecord: NonNullable<BatchDumpOptions["decodeRecord"]>,
): string {
  if (key === null) return ` key: Error at offset ${offset}, skipping. a record without a key`;
  try {
    const decoded = decodeRecord(key, value);
    return (decoded.key === null ? "" : ` key: ${decoded.key}`) +
      (decoded.value === null ? "" : ` payload: ${decoded.value}`);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return ` key: Error at offset ${offset}, skipping. ${reason}`;
  }
}

/** What a control record says, in JSON where Kafka prints JSON. */
function controlText({ key, value }: StoredRecord): string {
  if (key === null || key.length < 4) return "controlType: none";
  const type = readInt16(key, 2);
  const bytes = value ?? new Uint8Array(0);
  try {
    switch (type) {
      case 0:
      case 1: {
        const { coordinatorEpoch } = decode(endTxnMarker, 0, bytes, 2);
        return `endTxnMarker: ${type === 0 ? "ABORT" : "COMMIT"} coordinatorEpoch: ${coordinatorEpoch}`;
      }
      case 2: return `LeaderChange: ${leaderChangeText(bytes)}`;
      case 3: return `SnapshotHeader ${JSON.stringify(decode(snapshotHeaderRecord, 0, bytes))}`;
      case 4: return `SnapshotFooter ${JSON.stringify(decode(snapshotFooterRecord, 0, bytes))}`;
      case 5: return `KRaftVersion ${JSON.stringify(decode(kRaftVersionRecord, 0, bytes))}`;
      case 6: return `KRaftVoters ${JSON.stringify(decode(votersRecord, 0, bytes))}`;
      default: return `controlType: UNKNOWN(${type})`;
    }
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return `controlType: ${type}, cannot be read: ${error.message}`;
  }
}

function leaderChangeText(bytes: Uint8Array): string {
  const version = readInt16(bytes, 0);
  const change = decode(leaderChangeMessage, Math.max(0, Math.min(version, 1)), bytes);
  const voters = (list: typeof change.voters) =>
    list.map(({ voterId, voterDirectoryId }) => (version > 0 ? { voterId, voterDirectoryId } : { voterId }));
  return JSON.stringify({
    version: change.version,
    leaderId: change.leaderId,
    voters: voters(change.voters),
    grantingVoters: voters(change.grantingVoters),
  });
}

function timestampType(attributes: number): string {
  return (attributes & batch.TIMESTAMP_TYPE_BIT) !== 0 ? "LogAppendTime" : "CreateTime";
}
