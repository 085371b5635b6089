/** Damages any one file in the data directory of a node that is down. */
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import { DirectoryCheckpoints } from "../../engine/storage/log/directory_checkpoints.ts";
import {
  JOURNAL_DIRECTORY,
  METADATA_LOG_DIRECTORY,
  parsePartitionDirectory,
} from "../../engine/storage/log/directory_names.ts";
import type { Chance } from "../support/chance.ts";
import { DATA_DIR } from "../support/log_harness.ts";
import type { SimulatedDisk } from "../support/simulated/disk_simulated.ts";
import { SECTOR_BYTES } from "../support/simulated/disk_simulated_tree.ts";

export type FileKind = "journal" | "segment" | "index" | "raft" | "partition file" | "directory file";
export type Harm = "flipped bit" | "zeroed sector" | "garbage sector" | "cut" | "missing";

export interface FileDamage {
  readonly path: string;
  readonly kind: FileKind;
  readonly harm: Harm;
  readonly position: number;
}

/** Files with records are hit most often. Only a few runs have a journal at the right moment. */
const WEIGHTS: Readonly<Record<FileKind, number>> = {
  journal: 8,
  segment: 3,
  raft: 2,
  index: 1,
  "partition file": 1,
  "directory file": 1,
};
const HARMS: readonly Harm[] = ["flipped bit", "zeroed sector", "garbage sector", "cut", "missing"];
/** Kafka's text formats have no checksum, so nothing can detect a flip that yields another valid value. */
const UNCHECKED_TEXT = /(-checkpoint|partition\.metadata|meta\.properties|quorum-state)$/;

export function damageFile(disk: SimulatedDisk, chance: Chance): FileDamage {
  const files = Map.groupBy(filesWithContent(disk, DATA_DIR), kindOf);
  const kind = chance.one([...files.keys()].flatMap((each) => Array<FileKind>(WEIGHTS[each]).fill(each)));
  const path = chance.one(files.get(kind)!);
  const harm = chance.one(HARMS);
  const bytes = disk.readAll(path)!;
  const position = pickPosition(bytes, chance);
  const start = position - (position % SECTOR_BYTES);
  const sector = bytes.subarray(start, start + SECTOR_BYTES);
  if (harm === "flipped bit") bytes[position]! ^= UNCHECKED_TEXT.test(path) ? 0x80 : 1 << chance.below(8);
  if (harm === "zeroed sector") sector.fill(0);
  if (harm === "garbage sector") sector.set(sector.map(() => chance.below(256)));
  if (harm === "missing") disk.remove(path);
  else disk.install(path, harm === "cut" ? bytes.subarray(0, position) : bytes);
  return { path, kind, harm, position };
}

/** The folders of partitions with several segments, in which a loss of the first ones can be noticed. */
export function foldersWithOldSegments(disk: SimulatedDisk): string[] {
  const checkpoints = new DirectoryCheckpoints(disk, DATA_DIR, SILENT_LOGGER);
  return disk.list(DATA_DIR).filter((name) => {
    const found = parsePartitionDirectory(name);
    if (found?.kind !== "live" || !checkpoints.hasLogStart(found.topic, found.partition)) return false;
    return segmentBases(disk, name).length > 1;
  });
}

export function segmentBases(disk: SimulatedDisk, folder: string): string[] {
  return disk.list(`${DATA_DIR}/${folder}`).flatMap((name) => (name.endsWith(".log") ? [name.slice(0, -4)] : []));
}

/** Leaves no trace of them, like an operator who frees space. */
export function removeOldestSegments(disk: SimulatedDisk, folder: string, count: number): FileDamage {
  const dir = `${DATA_DIR}/${folder}`;
  const bases = segmentBases(disk, folder).slice(0, count);
  for (const name of disk.list(dir)) if (bases.some((base) => name.startsWith(base))) disk.remove(`${dir}/${name}`);
  disk.syncDirectory(dir);
  return { path: `${dir}/${bases[0]}.log`, kind: "segment", harm: "missing", position: 0 };
}

/** Skips padding and preallocated space, and favors both ends, which recovery treats specially. */
function pickPosition(bytes: Uint8Array, chance: Chance): number {
  const last = bytes.findLastIndex((byte) => byte !== 0);
  let position = chance.one([0, last, chance.below(last), chance.below(last)]);
  while (bytes[position] === 0) position++;
  return Math.min(last, position + chance.below(64));
}

function* filesWithContent(disk: SimulatedDisk, dir: string): Generator<string> {
  for (const { isDirectory, name } of disk.listEntries(dir)) {
    const path = `${dir}/${name}`;
    if (/(-delete|\.deleted)$/.test(name)) continue;
    if (isDirectory) yield* filesWithContent(disk, path);
    else if (disk.readAll(path)!.some((byte) => byte !== 0)) yield path;
  }
}

function kindOf(path: string): FileKind {
  const [folder, name] = path.slice(DATA_DIR.length + 1).split("/");
  if (name === undefined) return "directory file";
  if (folder === JOURNAL_DIRECTORY) return "journal";
  if (folder === METADATA_LOG_DIRECTORY) return "raft";
  if (name.endsWith(".log")) return "segment";
  return name.endsWith("index") ? "index" : "partition file";
}
