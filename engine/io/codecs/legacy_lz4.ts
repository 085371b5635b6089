import { xxHash32 } from "../../../native/builtins.ts";

/**
 * Java producers of message format 0 wrongly included the magic in the LZ4 header checksum. Kafka ignores the checksum
 * in that format, but LZ4 decoders verify it.
 *
 *   magic 4 | flags 1 | block size 1 | [content size 8] | checksum 1 | blocks
 */
const FLAGS_AT = 4;
const CONTENT_SIZE = 0x08;

/** Returns a copy with the header checksum corrected, or `frame` itself if it is already correct. */
export function withRightChecksum(frame: Uint8Array): Uint8Array {
  const checksumAt = (frame[FLAGS_AT]! & CONTENT_SIZE) !== 0 ? 14 : 6;
  if (checksumAt >= frame.length) return frame;
  const right = (xxHash32(frame.subarray(FLAGS_AT, checksumAt)) >>> 8) & 0xff;
  if (frame[checksumAt] === right) return frame;
  const corrected = new Uint8Array(frame);
  corrected[checksumAt] = right;
  return corrected;
}
