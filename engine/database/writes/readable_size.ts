/** Readers decompress a batch in one piece, so a writer must not store one that they would reject. */
import type { LogConfig } from "../../core/config/log_config.ts";
import { UNPACKED_BYTES_MAX } from "../../core/model/batch_run.ts";
import { Codec, CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { CODEC_MASK, RECORDS_AT, attributesOf } from "../../core/model/record_batch.ts";
import { joined, totalBytes } from "../../storage/segment/pieces.ts";

/** The highest compression ratio that each format allows. */
const RATIO_MAX: Readonly<Record<number, number>> = {
  [Codec.gzip]: 1_032,
  [Codec.snappy]: 22,
  [Codec.lz4]: 255,
  [Codec.zstd]: 32_768,
};

export function requireReadable(uncompressedBytes: number): void {
  if (uncompressedBytes <= UNPACKED_BYTES_MAX) return;
  const text = `a compressed batch may hold ${UNPACKED_BYTES_MAX} bytes of records: append fewer at a time`;
  throw new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, text);
}

/** Returns null if the batch is certain to be readable, and otherwise a check that decompresses it. */
export function requireReadableBatch(
  pieces: readonly Uint8Array[],
  { compressionType, maxMessageBytes }: LogConfig,
  codecs: Codecs,
): Promise<void> | null {
  const size = totalBytes(pieces);
  const codec = attributesOf(pieces[0]!, 0) & CODEC_MASK;
  if (codec === Codec.none && compressionType !== "producer") requireReadable(size);
  if (size * (RATIO_MAX[codec] ?? 0) <= UNPACKED_BYTES_MAX || size > maxMessageBytes) return null;
  const compressed = joined(pieces, size).subarray(RECORDS_AT);
  return codecs.decompress(codec as Codec, compressed, UNPACKED_BYTES_MAX).then(
    () => {},
    (error: unknown) => {
      if (!(error instanceof CompressionError)) throw error;
      // The log reports a corrupt batch itself, with Kafka's error code.
      if (error.code === "TOO_LARGE") requireReadable(Infinity);
    },
  );
}
