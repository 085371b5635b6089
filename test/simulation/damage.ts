/**
 * Simulates a disk that loses or corrupts acknowledged writes. Other replicas must make up for it, so only one broker
 * of a healthy cluster is affected. The broker must handle damage in the range that recovery reads. Below that range,
 * `millrace check` must find it, and the operator follows docs/reference/replica-failures.md.
 */
import type { SimulatedDisk } from "../support/simulated/disk_simulated.ts";
import { SECTOR_BYTES } from "../support/simulated/disk_simulated_tree.ts";
import { checkDirectory } from "../../engine/tools/inspect/check.ts";
import { RECOVERY_POINT_FILE, parseOffsetCheckpoint } from "../../engine/storage/log/checkpoint_file.ts";
import { CLEAN_SHUTDOWN_FILE } from "../../engine/storage/directory/clean_shutdown.ts";
import {
  CRASH_NOTE_FILE,
  METADATA_LOG_DIRECTORY,
  parsePartitionDirectory,
} from "../../engine/storage/log/directory_names.ts";
import { batchesIn } from "../../engine/core/model/batch_run.ts";
import { LEADER_EPOCH_AT, MAGIC_AT, baseOffsetOf, leaderEpochOf } from "../../engine/core/model/record_batch.ts";
import { outlineProducerSnapshot } from "../../engine/storage/producers/producer_snapshot.ts";
import type { Chance } from "../support/chance.ts";
import { numberedId } from "../support/images.ts";
import { DATA_DIR, codecs, crc32c } from "../support/log_harness.ts";
import { TOPIC } from "./actors/actors.ts";
import { Violation } from "./history.ts";
import type { WholeNode } from "./whole_node.ts";

const OF_EPOCH = "a bit of a leader epoch flips";

/** Ways to corrupt the bytes of a batch. */
const DECAYS: Readonly<Record<string, (batch: Uint8Array, chance: Chance) => void>> = {
  "a bit flips": (batch, chance) => {
    const at = chance.one([...batch.keys()].filter((each) => each < LEADER_EPOCH_AT || each >= MAGIC_AT));
    batch[at]! ^= 1 << chance.below(8);
  },
  [OF_EPOCH]: (batch, chance) => {
    batch[LEADER_EPOCH_AT + chance.one([0, 1, 2, 3, 3, 3])]! ^= 1 << chance.below(8);
  },
  "a write was lost": (batch) => void batch.fill(0),
  "a write went to the wrong place": (batch, chance) => void batch.copyWithin(1 + chance.below(batch.length - 1), 0),
};

/** Leaves the node powered off, and returns a description of the fault. */
export function damage(node: WholeNode, chance: Chance): string {
  const logs = [...node.store!.partitions.opened()].filter(({ topic }) => topic === TOPIC);
  node.powerOff(chance);
  if (logs.length === 0 || chance.is(0.4)) {
    node.format(numberedId(800 + node.id));
    return `${node.name} has a new disk`;
  }
  const { index } = chance.one(logs);
  const isMetadata = chance.is(0.3);
  const dir = `${DATA_DIR}/${isMetadata ? METADATA_LOG_DIRECTORY : `${TOPIC}-${index}`}`;
  const names = node.disk.exists(dir) ? node.disk.list(dir) : [];
  const name = names.findLast((each) => each.endsWith(".log"));
  const readFrom = isMetadata ? 0 : recoveryStart(node.disk, TOPIC, index, names);
  const bytes = node.disk.readAll(`${dir}/${name}`) ?? new Uint8Array();
  const decay = chance.one(Object.keys(DECAYS));
  const isUnread = (start: number) => baseOffsetOf(bytes, start) < readFrom;
  const spans = [...batchesIn(bytes, 0, bytes.length)].filter(({ start }, at, all) => {
    if (isUnread(start)) return true;
    // At the boundary of an epoch that is not checkpointed yet, a corrupt epoch can be as plausible as the true one.
    const isAlike = (other?: { start: number }) =>
      other !== undefined && leaderEpochOf(bytes, other.start) === leaderEpochOf(bytes, start);
    return decay !== OF_EPOCH || [-2, -1, 1].every((step) => isAlike(all[at + step]));
  });
  if (spans.length === 0) return `${node.name} loses power`;
  const { end, start } = chance.one(spans);
  const known = isUnread(start) ? findingsIn(node.disk, dir) : null;
  const before = Buffer.from(bytes);
  DECAYS[decay]!(bytes.subarray(start, end), chance);
  if (before.equals(bytes)) return `${node.name} loses power`;
  node.disk.install(`${dir}/${name}`, bytes);
  const told = `${decay} on ${node.name}, in ${dir}/${name} from ${start} to ${end}`;
  if (known === null) return told;
  if (findingsIn(node.disk, dir).every((line) => known.includes(line)))
    throw new Violation(`no check finds that ${told}`);
  giveUpReplica(node.disk, dir);
  return `${told}; it is found, and the folder removed`;
}

/** Whether the next start skips a part of the segment's sector (or other unit) at `position`. */
export function isBelowRecoveryScan(
  disk: SimulatedDisk,
  path: string,
  position: number,
  unitBytes = SECTOR_BYTES,
): boolean {
  if (disk.exists(`${DATA_DIR}/${CLEAN_SHUTDOWN_FILE}`)) return true;
  const folder = path.split("/").at(-2)!;
  const { partition, topic } = parsePartitionDirectory(folder)!;
  const scanFrom = recoveryStart(disk, topic, partition, disk.list(`${DATA_DIR}/${folder}`));
  const bytes = disk.readAll(path)!;
  const hit = [...batchesIn(bytes, 0, bytes.length)].find(({ end }) => end > position - (position % unitBytes));
  return hit !== undefined && baseOffsetOf(bytes, hit.start) < scanFrom;
}

/** Returns the offset of the newest readable snapshot at or below the recovery point. */
function recoveryStart(disk: SimulatedDisk, topic: string, index: number, names: readonly string[]): number {
  const points = parseOffsetCheckpoint(disk.readAll(`${DATA_DIR}/${RECOVERY_POINT_FILE}`) ?? new Uint8Array());
  const point = points.ok ? (points.value.get(topic, index) ?? 0) : 0;
  const isWhole = (name: string): boolean =>
    outlineProducerSnapshot(disk.readAll(`${DATA_DIR}/${topic}-${index}/${name}`)!, crc32c).ok;
  const snapshots = names
    .filter((name) => name.endsWith(".snapshot") && isWhole(name))
    .map((name) => Number.parseInt(name, 10));
  return snapshots.findLast((offset) => offset <= point) ?? 0;
}

/** Returns the `millrace check` findings for `dir`. Only the recovery point reveals a zeroed last batch. */
export function findingsIn(disk: SimulatedDisk, dir: string): string[] {
  const ofPoint = `recovery point of ${dir.slice(DATA_DIR.length + 1).replace(/-(\d+)$/, " $1")} is`;
  return checkDirectory(disk, DATA_DIR, { codecs, isOfCluster: true })
    .filter(({ message, path }) => path.startsWith(`${dir}/`) || message.startsWith(ofPoint))
    .map(({ message, path, position }) => `${path} ${position?.start}: ${message}`);
}

/** The node must be stopped. It then copies the replica again, and is not an eligible leader until it has. */
export function giveUpReplica(disk: SimulatedDisk, dir: string): void {
  disk.remove(`${DATA_DIR}/${CLEAN_SHUTDOWN_FILE}`);
  disk.remove(`${DATA_DIR}/${CRASH_NOTE_FILE}`);
  disk.removeTree(dir);
  disk.syncDirectory(DATA_DIR);
}
