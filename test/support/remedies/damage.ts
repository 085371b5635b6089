/** Damages the files of a stopped node. */
import { readFileSync, readdirSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";

interface Found {
  readonly path: string;
  readonly bytes: Buffer;
  readonly position: number;
}

function find(partitionDir: string, text: string): Found {
  for (const name of readdirSync(partitionDir).filter((each) => each.endsWith(".log"))) {
    const path = join(partitionDir, name);
    const bytes = readFileSync(path);
    if (bytes.includes(text)) return { path, bytes, position: bytes.indexOf(text) };
  }
  throw new Error(`no segment of ${partitionDir} has "${text}"`);
}

/** Flips a bit in the record with `text`. */
export function flipBit(partitionDir: string, text: string): void {
  const { bytes, path, position } = find(partitionDir, text);
  bytes[position]! ^= 1;
  writeFileSync(path, bytes);
}

/** Cuts a segment in the record with `text`. A start finds that without verifying checksums. */
export function cutAt(partitionDir: string, text: string): void {
  const { path, position } = find(partitionDir, text);
  truncateSync(path, position);
}
