/**
 * The checksums in an offset checkpoint. Each is an ordinary entry, `#crc CHECKSUM 0`, and covers the lines since the
 * previous one. No topic can have that name, so Apache Kafka and earlier releases drop it when they rewrite the file:
 * unlike a checksum in a second file, it cannot become stale.
 */
import { scans } from "../../io/scans.ts";

export const CHECKSUM_TOPIC = "#crc";

/** Kafka reads a partition number as an int32. With this bit set, it also has a fixed width. */
const TOP_BIT = 2 ** 30;
const NEWLINE = 0x0a;
/** Bounds the search for a flipped bit, and keeps a match by chance below one in 4,000. */
const SEARCHED_BYTES_MAX = 32 * 1024;

/** The lines that one checksum covers, or that follow the last one. */
export interface CheckedLines {
  readonly start: number;
  readonly end: number;
  readonly isIntact: boolean;
}

export function withChecksum(lines: string): Uint8Array {
  const bytes = Buffer.from(lines);
  return Buffer.concat([bytes, Buffer.from(checksumLine(bytes, 0, bytes.length))]);
}

function checksumLine(bytes: Uint8Array, start: number, end: number): string {
  return `${CHECKSUM_TOPIC} ${TOP_BIT + (scans().crc32c(bytes, start, end) & (TOP_BIT - 1))} 0\n`;
}

export function hasChecksums(file: Uint8Array): boolean {
  return bufferOf(file).includes(`${CHECKSUM_TOPIC} `);
}

/** Empty if the file has no checksum. */
export function checkedLines(file: Uint8Array): CheckedLines[] {
  const bytes = bufferOf(file);
  const found = [] as CheckedLines[];
  const nextLine = (from: number): number => bytes.indexOf(NEWLINE, from) + 1 || bytes.length;
  let start = hasChecksums(file) ? nextLine(nextLine(0)) : bytes.length;
  while (start < bytes.length) {
    const end = bytes.indexOf(`${CHECKSUM_TOPIC} `, start);
    if (end < 0) return [...found, { start, end: bytes.length, isIntact: false }];
    const next = nextLine(end);
    found.push({ start, end, isIntact: bytes.toString("latin1", end, next) === checksumLine(file, start, end) });
    start = next;
  }
  return found;
}

/** A copy with the one bit flipped that makes the first corrupt lines match their checksum. Null if there is none. */
export function withBitCorrected(file: Uint8Array): Uint8Array | null {
  const all = checkedLines(file);
  const corrupt = all.length === 0 ? { end: file.length } : all.find(({ isIntact }) => !isIntact);
  if (corrupt === undefined) return null;
  // The bit may be in the file's header, or in the checksum's own line.
  const start = "start" in corrupt && corrupt !== all[0] ? corrupt.start : 0;
  const end = bufferOf(file).indexOf(NEWLINE, corrupt.end) + 1 || file.length;
  if (end - start > SEARCHED_BYTES_MAX) return null;
  const header = Buffer.from(start === 0 ? "" : "\n\n");
  const part = Buffer.concat([header, file.subarray(start, end)]);
  for (let at = header.length; at < part.length; at++) {
    const stored = part[at]!;
    for (let bit = 0; bit < 8; bit++) {
      part[at] = stored ^ (1 << bit);
      if (checkedLines(part)[0]?.isIntact === true) return file.with(start + at - header.length, part[at]!);
    }
    part[at] = stored;
  }
  return null;
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
