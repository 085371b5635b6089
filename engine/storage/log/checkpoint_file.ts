import type { Offset } from "../../core/model/offsets.ts";
import { at, formatCheckpointLines, integer, parseCheckpointLines } from "../segment/checkpoint_lines.ts";
import { parsed } from "../segment/parsed.ts";
import type { Parsed } from "../segment/parsed.ts";

/** Everything below is synced. Every 60 s and on a clean stop. */
export const RECOVERY_POINT_FILE = "recovery-point-offset-checkpoint";
/** Only logs whose start lies above their first segment's base offset. */
export const LOG_START_FILE = "log-start-offset-checkpoint";
/** High watermarks. Every 5 s and on a clean stop. */
export const REPLICATION_FILE = "replication-offset-checkpoint";
/** Of replicas in a cluster: see LogCompaction.purgedBelow. Apache Kafka ignores it. */
export const PURGED_FILE = "millrace.purged";
/** First dirty offset of each compacted log. */
export const CLEANER_FILE = "cleaner-offset-checkpoint";

export const OFFSET_CHECKPOINT_FILES: readonly string[] = [
  RECOVERY_POINT_FILE,
  LOG_START_FILE,
  REPLICATION_FILE,
  CLEANER_FILE,
];

/** One offset for each of many partitions: the content of one of the four files above. */
export class OffsetCheckpoint {
  readonly #topics = new Map<string, Map<number, Offset>>();
  /** The lines of topics that did not change since they were last written: of most, where there are many. */
  readonly #texts = new Map<string, string>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(topic: string, partition: number): Offset | undefined {
    return this.#topics.get(topic)?.get(partition);
  }

  set(topic: string, partition: number, offset: Offset): void {
    let partitions = this.#topics.get(topic);
    if (partitions === undefined) this.#topics.set(topic, (partitions = new Map()));
    if (!partitions.has(partition)) this.#size++;
    partitions.set(partition, offset);
    this.#texts.delete(topic);
  }

  delete(topic: string, partition: number): void {
    const partitions = this.#topics.get(topic);
    if (partitions === undefined || !partitions.delete(partition)) return;
    this.#size--;
    this.#texts.delete(topic);
    if (partitions.size === 0) this.#topics.delete(topic);
  }

  /** For each topic its lines, `topic partition offset` each. */
  *texts(): Generator<string, void, undefined> {
    for (const [topic, partitions] of this.#topics) {
      let text = this.#texts.get(topic);
      if (text === undefined) {
        text = Array.from(partitions, ([partition, offset]) => `${topic} ${partition} ${offset}`).join("\n");
        this.#texts.set(topic, text);
      }
      yield text;
    }
  }

  /** Those for which `test` holds. */
  filter(test: (entry: CheckpointEntry) => boolean): CheckpointEntry[] {
    const found: CheckpointEntry[] = [];
    for (const entry of this) if (test(entry)) found.push(entry);
    return found;
  }

  *[Symbol.iterator](): Generator<CheckpointEntry, void, undefined> {
    for (const [topic, partitions] of this.#topics) {
      for (const [partition, offset] of partitions) yield { topic, partition, offset };
    }
  }
}

export interface CheckpointEntry {
  readonly topic: string;
  readonly partition: number;
  readonly offset: Offset;
}

/** A partition named twice keeps its last offset, as in Kafka. */
export function parseOffsetCheckpoint(bytes: Uint8Array): Parsed<OffsetCheckpoint> {
  const plain = parsePlainly(bytes);
  return plain === null ? parseWithReasons(bytes) : parsed(plain);
}

const PLAIN_LINE = /^(\S+) (\d{1,15}) (\d{1,15})$/;

/**
 * A file as it is written here and by Kafka, line by line without notes on where each stands: that takes most
 * of a start with a hundred thousand lines. Null: it is not such a file, or a damaged one.
 */
function parsePlainly(bytes: Uint8Array): OffsetCheckpoint | null {
  const lines = new TextDecoder("latin1").decode(bytes).split("\n");
  const count = lines.length - 3; // version and count before them, nothing behind the last newline
  if (count < 0 || lines[0] !== "0" || lines[1] !== String(count) || lines.at(-1) !== "") return null;
  const checkpoint = new OffsetCheckpoint();
  for (let index = 2; index < count + 2; index++) {
    const line = PLAIN_LINE.exec(lines[index]!);
    if (line === null) return null;
    checkpoint.set(line[1]!, Number(line[2]), Number(line[3]) as Offset);
  }
  return checkpoint;
}

function parseWithReasons(bytes: Uint8Array): Parsed<OffsetCheckpoint> {
  const lines = parseCheckpointLines(bytes, 3);
  if (!lines.ok) return lines;
  const checkpoint = new OffsetCheckpoint();
  for (const line of lines.value) {
    const partition = integer(line.fields[1]);
    const offset = integer(line.fields[2]);
    if (partition === null || partition < 0) return at(line, "not a partition number");
    if (offset === null || offset < 0) return at(line, "not an offset");
    checkpoint.set(line.fields[0]!, partition, offset as Offset);
  }
  return parsed(checkpoint);
}

export function formatOffsetCheckpoint(checkpoint: OffsetCheckpoint): Uint8Array {
  return formatCheckpointLines([...checkpoint.texts()], checkpoint.size);
}
