import { codecName } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import {
  isLegacyMessage,
  legacyAttributesOf,
  legacyCrcOf,
  legacyTimestampOf,
  packedLegacyOf,
  readLegacy,
  readWrapped,
} from "../../io/codecs/legacy_message.ts";
import type { LegacyRecord } from "../../io/codecs/legacy_message.ts";
import { CODEC_MASK, TIMESTAMP_TYPE_BIT, baseOffsetOf, magicOf } from "../../core/model/record_batch.ts";

/** Formats the dump line for the format 0 or 1 message that spans `bytes`. */
export function legacyLine(bytes: Uint8Array, position: number): string {
  return (
    `offset: ${baseOffsetOf(bytes, 0)} position: ${position} ` +
    `${timeName(bytes)}: ${legacyTimestampOf(bytes, 0)} size: ${bytes.length} magic: ${magicOf(bytes, 0)} ` +
    `compresscodec: ${codecName(legacyAttributesOf(bytes, 0) & CODEC_MASK) ?? "unknown"} ` +
    `crc: ${legacyCrcOf(bytes, 0)} isvalid: ${isLegacyMessage(bytes, 0, bytes.length)}`
  );
}

/** Yields each record with the prefix of its dump line. Throws RecordsError, CompressionError. */
export function* legacyRecords(
  bytes: Uint8Array,
  codecs: Codecs,
  unpackedBytesMax: number,
): Generator<{ readonly facts: string; readonly record: LegacyRecord }, void, undefined> {
  const compressed = packedLegacyOf(bytes, 0, bytes.length);
  const records =
    compressed === null
      ? [readLegacy(bytes, 0, bytes.length)]
      : readWrapped(bytes, 0, codecs.decompressNow(compressed.codec, compressed.bytes, unpackedBytesMax));
  for (const record of records) {
    const { key, offset, stored, timestamp, value } = record;
    const facts =
      `| offset: ${offset} ${timeName(bytes)}: ${timestamp} keySize: ${key?.length ?? -1} ` +
      `valueSize: ${value?.length ?? -1} isValid: ${isLegacyMessage(stored, 0, stored.length)} ` +
      `crc: ${legacyCrcOf(stored, 0)}`;
    yield { facts, record };
  }
}

function timeName(bytes: Uint8Array): string {
  if (magicOf(bytes, 0) === 0) return "NoTimestampType";
  return (legacyAttributesOf(bytes, 0) & TIMESTAMP_TYPE_BIT) !== 0 ? "LogAppendTime" : "CreateTime";
}
