import type { Offset } from "../../core/model/offsets.ts";
import { at, formatCheckpointLines, integer, parseCheckpointLines } from "../segment/checkpoint_lines.ts";
import { malformed, parsed } from "../segment/parsed.ts";
import type { Parsed } from "../segment/parsed.ts";
import { CHECKSUM_TOPIC, checkedLines, withBitCorrected, withChecksum } from "./checkpoint_checksums.ts";

/** Everything below is synced. Every 60 s and on a clean stop. */
export const RECOVERY_POINT_FILE = "recovery-point-offset-checkpoint";
/** Only logs whose start lies above their first segment's base offset. */
export const LOG_START_FILE = "log-start-offset-checkpoint";
/** High watermarks. Every 5 s and on a clean stop. */
export const REPLICATION_FILE = "replication-offset-checkpoint";
/** Of replicas in a cluster: see LogCompaction.purgedBelow. Apache Kafka ignores it. */
export const PURGED_FILE = "millrace.purged";
/** Of a single node's logs with several segments: the offset from which they have one. Apache Kafka ignores it. */
export const FRONTS_FILE = "millrace.fronts";
/** First dirty offset of each compacted log. */
export const CLEANER_FILE = "cleaner-offset-checkpoint";

export const OFFSET_CHECKPOINT_FILES: readonly string[] = [
  RECOVERY_POINT_FILE,
  LOG_START_FILE,
  REPLICATION_FILE,
  CLEANER_FILE,
];

/** A change formats this many lines again, and they share a checksum. */
const PAGE_LINES = 256;

interface TopicLines {
  readonly name: string;
  /** By partition; sparse. */
  readonly lines: (number | undefined)[];
  count: number;
}

/**
 * One offset for each of many partitions: the content of one of the four files above. The lines have no order. They
 * are kept in columns, and their text in pages, so that a change costs the same in a file of any size.
 */
export class OffsetCheckpoint {
  readonly #byName = new Map<string, TopicLines>();
  readonly #topics: TopicLines[] = [];
  readonly #partitions: number[] = [];
  readonly #offsets: Offset[] = [];
  /** Null: it has changed since it was formatted. */
  readonly #pages: (Uint8Array | null)[] = [];
  readonly #pageLines: number;

  constructor(pageLines = PAGE_LINES) {
    this.#pageLines = pageLines;
  }

  get size(): number {
    return this.#offsets.length;
  }

  get(topic: string, partition: number): Offset | undefined {
    const line = this.#byName.get(topic)?.lines[partition];
    return line === undefined ? undefined : this.#offsets[line];
  }

  set(name: string, partition: number, offset: Offset): void {
    let topic = this.#byName.get(name);
    if (topic === undefined) this.#byName.set(name, (topic = { name, lines: [], count: 0 }));
    const line = topic.lines[partition];
    if (line === undefined) topic.count++;
    this.#put(line ?? this.size, topic, partition, offset);
  }

  /** The last line takes the place of the deleted one. */
  delete(name: string, partition: number): void {
    const topic = this.#byName.get(name);
    const line = topic?.lines[partition];
    if (topic === undefined || line === undefined) return;
    const last = [this.#topics.pop()!, this.#partitions.pop()!, this.#offsets.pop()!] as const;
    if (line < this.size) this.#put(line, ...last);
    this.#pages[Math.floor(this.size / this.#pageLines)] = null;
    this.#pages.length = Math.ceil(this.size / this.#pageLines);
    topic.lines[partition] = undefined;
    if (--topic.count === 0) this.#byName.delete(name);
  }

  #put(line: number, topic: TopicLines, partition: number, offset: Offset): void {
    topic.lines[partition] = line;
    this.#topics[line] = topic;
    this.#partitions[line] = partition;
    this.#offsets[line] = offset;
    this.#pages[Math.floor(line / this.#pageLines)] = null;
  }

  /** Formats the pages that have changed, one for each step. The content may change between two steps. */
  *formatChanged(): Generator<void, void, undefined> {
    for (let page = this.#pages.indexOf(null); page >= 0; page = this.#pages.indexOf(null, page + 1)) {
      this.#format(page);
      yield;
    }
  }

  /** All lines, `topic partition offset` each, with their checksums. */
  pages(): Uint8Array[] {
    return this.#pages.map((bytes, page) => bytes ?? this.#format(page));
  }

  #format(page: number): Uint8Array {
    const end = Math.min(this.size, (page + 1) * this.#pageLines);
    let text = "";
    for (let line = page * this.#pageLines; line < end; line++) {
      text += `${this.#topics[line]!.name} ${this.#partitions[line]} ${this.#offsets[line]}\n`;
    }
    return (this.#pages[page] = withChecksum(text));
  }

  /** Those for which `test` holds. */
  filter(test: (entry: CheckpointEntry) => boolean): CheckpointEntry[] {
    const found: CheckpointEntry[] = [];
    for (let line = 0; line < this.size; line++) {
      const entry = this.#entryAt(line);
      if (test(entry)) found.push(entry);
    }
    return found;
  }

  *[Symbol.iterator](): Generator<CheckpointEntry, void, undefined> {
    for (let line = 0; line < this.size; line++) yield this.#entryAt(line);
  }

  #entryAt(line: number): CheckpointEntry {
    return { topic: this.#topics[line]!.name, partition: this.#partitions[line]!, offset: this.#offsets[line]! };
  }
}

export interface CheckpointEntry {
  readonly topic: string;
  readonly partition: number;
  readonly offset: Offset;
}

/** A partition named twice keeps its last offset, as in Kafka. */
export function parseOffsetCheckpoint(bytes: Uint8Array, pageLines?: number): Parsed<OffsetCheckpoint> {
  const corrupt = checkedLines(bytes).find(({ isIntact }) => !isIntact);
  if (corrupt !== undefined) return malformed("these lines do not match their checksum", corrupt.start, corrupt.end);
  const plain = parsePlainly(bytes, pageLines);
  return plain === null ? parseWithReasons(bytes, pageLines) : parsed(plain);
}

/**
 * The entries of a damaged file that a checksum vouches for, which are all if one bit has flipped. The others get
 * `doubtedOffset`, or are left out.
 */
export function intactEntries(bytes: Uint8Array, pageLines?: number, doubtedOffset?: Offset): OffsetCheckpoint {
  const corrected = withBitCorrected(bytes);
  const whole = corrected === null ? null : parseOffsetCheckpoint(corrected, pageLines);
  if (whole?.ok === true) return whole.value;
  const checkpoint = new OffsetCheckpoint(pageLines);
  for (const { end, isIntact, start } of checkedLines(bytes)) {
    for (const text of new TextDecoder("latin1").decode(bytes.subarray(start, end)).split("\n")) {
      const line = PLAIN_LINE.exec(text);
      const offset = isIntact ? (Number(line?.[3]) as Offset) : doubtedOffset;
      if (line !== null && offset !== undefined) checkpoint.set(line[1]!, Number(line[2]), offset);
    }
  }
  return checkpoint;
}

const PLAIN_LINE = /^(\S+) (\d{1,15}) (\d{1,15})$/;

/**
 * A file as it is written here and by Kafka, line by line without notes on where each stands: that takes most
 * of a start with a hundred thousand lines. Null: it is not such a file, or a damaged one.
 */
function parsePlainly(bytes: Uint8Array, pageLines?: number): OffsetCheckpoint | null {
  const lines = new TextDecoder("latin1").decode(bytes).split("\n");
  const count = lines.length - 3; // version and count before them, nothing behind the last newline
  if (count < 0 || lines[0] !== "0" || lines[1] !== String(count) || lines.at(-1) !== "") return null;
  const checkpoint = new OffsetCheckpoint(pageLines);
  for (let index = 2; index < count + 2; index++) {
    const line = PLAIN_LINE.exec(lines[index]!);
    if (line === null) return null;
    if (line[1] !== CHECKSUM_TOPIC) checkpoint.set(line[1]!, Number(line[2]), Number(line[3]) as Offset);
  }
  return checkpoint;
}

function parseWithReasons(bytes: Uint8Array, pageLines?: number): Parsed<OffsetCheckpoint> {
  const lines = parseCheckpointLines(bytes, 3);
  if (!lines.ok) return lines;
  const checkpoint = new OffsetCheckpoint(pageLines);
  for (const line of lines.value) {
    const partition = integer(line.fields[1]);
    const offset = integer(line.fields[2]);
    if (partition === null || partition < 0) return at(line, "not a partition number");
    if (offset === null || offset < 0) return at(line, "not an offset");
    if (line.fields[0] !== CHECKSUM_TOPIC) checkpoint.set(line.fields[0]!, partition, offset as Offset);
  }
  return parsed(checkpoint);
}

export function formatOffsetCheckpoint(checkpoint: OffsetCheckpoint): Uint8Array {
  const pages = checkpoint.pages();
  return Buffer.concat([formatCheckpointLines([], checkpoint.size + pages.length), ...pages]);
}
