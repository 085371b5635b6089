import { ATTRIBUTES_AT, crcOf } from "../../core/model/record_batch.ts";
import { isLegacyMessage } from "../../io/codecs/legacy_message.ts";
import type { Scans } from "../../io/scans.ts";

/** `bytes` hold the whole batch from `at` on. */
export function hasValidChecksum(
  native: Scans,
  bytes: Uint8Array,
  at: number,
  header: { readonly isLegacy: boolean; readonly sizeBytes: number },
): boolean {
  const end = at + header.sizeBytes;
  if (header.isLegacy) return isLegacyMessage(bytes, at, end);
  return native.crc32c(bytes, at + ATTRIBUTES_AT, end) === crcOf(bytes, at);
}
