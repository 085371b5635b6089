import { UsageError } from "../../../core/model/errors.ts";
import { JsonFile, isWhole, repeated } from "../../shell/json_file.ts";

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

/** The current or target replica placement of a partition. */
export interface Assignment extends PartitionName {
  readonly replicas: readonly number[];
  /** The log directory of each replica, or null for any directory. */
  readonly logDirs: readonly (string | null)[];
}

const ANY = "any";

export const CURRENT_HEADING = "Current partition replica assignment";
export const PROPOSED_HEADING = "Proposed partition reassignment configuration";
export const ROLLBACK_NOTE = "Save this to use as the --reassignment-json-file option during rollback";

export const REASSIGNMENT_EXAMPLE =
  '{"version": 1, "partitions": [{"topic": "events", "partition": 0, "replicas": [1, 2, 3]}]}';
export const TOPICS_EXAMPLE = '{"version": 1, "topics": [{"topic": "events"}]}';

/** Reads a file in the format that `--generate` prints. */
export function readReassignment(path: string): Assignment[] {
  const file = new JsonFile("reassignment-json-file", path, assignmentIn);
  const assignments = file.items("partitions", REASSIGNMENT_EXAMPLE).map((item): Assignment => {
    const { log_dirs: logDirs, partition, replicas, topic } = item;
    const isList = Array.isArray(replicas) && replicas.every(isWhole);
    if (typeof topic !== "string" || !isWhole(partition) || !isList) {
      const what = '"topic", "partition" and "replicas", a list of broker ids';
      throw file.error(`${JSON.stringify(item)} needs ${what}`);
    }
    const name = `${topic}-${partition}`;
    if (replicas.length === 0) throw file.error(`${name} has no replicas: name a broker`);
    const [twice] = repeated(replicas);
    if (twice !== undefined) throw file.error(`${name} names broker ${twice} twice`);
    return { topic, partition, replicas, logDirs: logDirsOf(logDirs, replicas.length, name, file) };
  });
  const [twice] = repeated(assignments.map(nameOf));
  if (twice !== undefined) throw file.error(`${twice} is named twice`);
  return assignments.sort(byName);
}

/** Extracts the proposal from `--generate` output, or the rollback assignment from `--execute` output. */
function assignmentIn(text: string): string {
  const proposed = text.split(PROPOSED_HEADING);
  if (proposed.length > 2) throw new Error("it holds several proposals: keep one");
  if (proposed.length === 2) return proposed[1]!;
  const [, current, ...more] = text.split(CURRENT_HEADING);
  if (current === undefined) return text;
  if (more.length > 0) throw new Error("it holds several assignments: keep one");
  if (current.includes(ROLLBACK_NOTE)) return current.slice(0, current.indexOf(ROLLBACK_NOTE));
  throw new Error("it holds only the current assignment: add the proposed one, or keep only the JSON");
}

function logDirsOf(value: unknown, count: number, name: string, file: JsonFile): (string | null)[] {
  if (value === undefined) return Array.from({ length: count }, () => null);
  if (!Array.isArray(value) || !value.every((dir) => typeof dir === "string") || value.length !== count) {
    throw file.error(`"log_dirs" of ${name} must name a folder for each replica, or "${ANY}"`);
  }
  return value.map((dir) => (dir === ANY ? null : dir));
}

export function readTopicsToMove(path: string): string[] {
  const file = new JsonFile("topics-to-move-json-file", path);
  const topics = file.items("topics", TOPICS_EXAMPLE).map((item) => {
    if (typeof item["topic"] !== "string") throw file.error(`${JSON.stringify(item)} needs "topic"`);
    return item["topic"];
  });
  const [twice] = repeated(topics);
  if (twice !== undefined) throw file.error(`${twice} is named twice`);
  return topics;
}

/** Formats assignments for `readReassignment` and kafka-reassign-partitions. */
export function reassignmentText(assignments: readonly Assignment[]): string {
  const partitions = assignments
    .toSorted(byName)
    .map(({ logDirs, partition, replicas, topic }) => ({
      topic,
      partition,
      replicas,
      log_dirs: logDirs.map((dir) => dir ?? ANY),
    }));
  return JSON.stringify({ version: 1, partitions });
}

/** Parses comma-separated broker ids and rejects duplicates. */
export function brokerIds(flag: string, text: string): number[] {
  const ids = text.split(",").map((id) => {
    if (!/^\s*\d+\s*$/.test(id)) throw new UsageError(`--${flag} ${text}: write broker ids as 1,2,3`);
    return Number(id);
  });
  const [twice] = repeated(ids);
  if (twice !== undefined) throw new UsageError(`--${flag} ${text}: broker ${twice} is named twice`);
  return ids;
}

export function nameOf({ partition, topic }: PartitionName): string {
  return `${topic}-${partition}`;
}

export function byName(one: PartitionName, other: PartitionName): number {
  if (one.topic !== other.topic) return one.topic < other.topic ? -1 : 1;
  return one.partition - other.partition;
}
