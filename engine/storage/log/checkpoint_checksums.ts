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

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
