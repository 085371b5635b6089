/**
 * Takes one node or all nodes of a busy cluster down, and damages one file on one of them. Every record has an intact
 * copy in the ISR, so none may be lost.
 */
import { dirname } from "node:path";
import type { PartitionImage } from "../../engine/cluster/metadata/image.ts";
import { parseLastKnown } from "../../engine/cluster/metadata/last_known.ts";
import { isZeros } from "../../engine/core/base/zeros.ts";
import { batchesIn } from "../../engine/core/model/batch_run.ts";
import { DataDirectoryError } from "../../engine/core/model/errors.ts";
import { readRunNote } from "../../engine/storage/directory/run_note.ts";
import { CRASH_NOTE_FILE } from "../../engine/storage/log/directory_names.ts";
import { numberedId } from "../support/images.ts";
import { DATA_DIR } from "../support/log_harness.ts";
import type { Chance } from "../support/chance.ts";
import type { SimulatedDisk } from "../support/simulated/disk_simulated.ts";
import { TOPIC } from "./actors/actors.ts";
import { TIERED_TOPIC } from "./actors/housekeeper.ts";
import { findingsIn, giveUpReplica, isBelowRecoveryScan } from "./damage.ts";
import { damageFile, foldersWithOldSegments, removeOldestSegments, segmentBases } from "./file_damage.ts";
import type { FileDamage } from "./file_damage.ts";
import type { WholeCluster } from "./whole_cluster.ts";
import type { WholeNode } from "./whole_node.ts";
import { planElections } from "../../engine/cluster/controller/plan_reassignments.ts";
import { readReceipts } from "../../engine/storage/journal/receipts.ts";

export interface OutageOptions {
  readonly cluster: WholeCluster;
  readonly chance: Chance;
  /** With flush.mode=os, a power cut on all nodes leaves no intact copy. */
  readonly losesMemory: boolean;
  readonly tell: (line: string) => void;
}

type Shutdown = "kill" | "power cut" | "stop";

const DOWN_MS_MAX = 3_000;
/** By then the other replicas are back and have reported their logs. */
const OPERATOR_MS = 30_000;
const SHORT_REPLICA_SHARE = 0.3;
const POLL_MS = 50;
const META_PROPERTIES = `${DATA_DIR}/meta.properties`;

/** Whether every partition has an in-sync replica besides any one victim. */
export function isSurvivable({ image, machines }: WholeCluster): boolean {
  const partitions = [...image.topics()].flatMap((topic) => topic.partitions);
  return machines.every(({ isRunning }) => isRunning) && partitions.every(({ isr }) => isr.length > 1);
}

export class DamagingOutage {
  readonly victim: WholeNode;
  readonly #damaged: FileDamage[] = [];
  readonly #options: OutageOptions;

  constructor(options: OutageOptions) {
    const { chance, cluster } = options;
    this.#options = options;
    this.victim = chance.one(chance.is(0.8) ? cluster.nodes : cluster.machines);
  }

  /** Whether `millrace check` rightly reports a damaged file that no start needed. Segments must be repaired. */
  explains(error: string): boolean {
    return this.#damaged.some(({ path }) => !path.endsWith(".log") && error.startsWith(`${this.victim.name} ${path}:`));
  }

  /** Whether a bit has flipped in a segment in this folder of the victim. */
  hasFlippedBitIn(folder: string): boolean {
    return this.#damaged.some(
      ({ harm, kind, path }) => kind === "segment" && harm === "flipped bit" && path.startsWith(`${folder}/`),
    );
  }

  /** Resolves when the restarts are scheduled. */
  async strike(): Promise<void> {
    const { chance, cluster, losesMemory, tell } = this.#options;
    const how = chance.one(["kill", "kill", "kill", "power cut", "power cut", "stop"] as const);
    const isTotal = chance.is(0.7) && how !== "stop" && !(losesMemory && how === "power cut");
    const nodes = isTotal ? cluster.machines : [this.victim];
    tell(`${how} of ${nodes.map(({ name }) => name).join()}`);
    for (const node of nodes) {
      if (how !== "stop" && !losesMemory) node.watch.crashing(node.store);
      if (how === "kill") node.kill();
      else if (how === "power cut") node.powerOff(chance);
      else await node.stop();
    }
    const mustBeLast = !this.#removeOldSegments() && this.#damage(how);
    const { kind, path } = this.#damaged.at(-1)!;
    if (path === META_PROPERTIES) this.#electLater(hasNoCandidate);
    if (kind === "journal") this.#electLater(isOfflineInReassignment);
    const others = nodes.filter((node) => node !== this.victim);
    for (const node of nodes) {
      const delayMs = chance.is(0.6) ? 0 : chance.below(DOWN_MS_MAX);
      this.#startAfter(node, delayMs, node === this.victim && mustBeLast ? others : []);
    }
  }

  /** A node may refuse to start without its identity or its vote. Does what its message says; false for other errors. */
  remedyRefusal(error: Error): boolean {
    const path = this.#damaged.at(-1)?.path ?? "";
    // Only a controller can tell that the cluster id is wrong.
    if (!(error instanceof DataDirectoryError) && !/belongs? to another cluster/.test(error.message)) return false;
    if (path === META_PROPERTIES) this.victim.format(numberedId(810 + this.#damaged.length));
    else if (error.message.startsWith(`${path} is damaged: delete it`)) this.victim.disk.remove(path);
    else return false;
    return true;
  }

  /** Runs the election that the manual prescribes for partitions that wait for an operator. */
  #electLater(isWaiting: (partition: PartitionImage) => boolean): void {
    const { cluster, tell } = this.#options;
    const outages = this.#damaged.length;
    cluster.world.time.after(OPERATOR_MS, () => {
      if (this.#damaged.length > outages) return;
      const waiting = [...cluster.image.topics()].flatMap(({ name: topic, partitions }) =>
        partitions.flatMap((partition, partitionIndex) => (isWaiting(partition) ? [{ topic, partitionIndex }] : [])),
      );
      if (waiting.length === 0) return;
      tell(`unclean election of ${waiting.length} partitions`);
      void cluster.active!.controller!.role.require().change((context) => planElections(context, waiting, "unclean"));
    });
  }

  #startAfter(node: WholeNode, delayMs: number, others: readonly WholeNode[]): void {
    this.#options.cluster.world.time.after(delayMs, () => {
      if (!others.every(({ isRunning }) => isRunning)) return this.#startAfter(node, POLL_MS, others);
      this.#options.tell(`start ${node.name}`);
      node.powerOn();
      void node.start();
    });
  }

  /** The cluster gets no help with this. */
  #removeOldSegments(): boolean {
    const { chance, tell } = this.#options;
    const { disk, name, watch } = this.victim;
    const folders = foldersWithOldSegments(disk).filter((folder) => !folder.startsWith(`${TIERED_TOPIC}-`));
    if (folders.length === 0 || !chance.is(SHORT_REPLICA_SHARE)) return false;
    const folder = chance.one(folders);
    const count = 1 + chance.below(segmentBases(disk, folder).length - 1);
    this.#damaged.push(removeOldestSegments(disk, folder, count));
    watch.forgetEnds();
    watch.crashing(null);
    tell(`${name}: the oldest ${count} segments of ${folder} are removed`);
    return true;
  }

  /** Returns whether the victim cannot know what it lacks, so that only a comparison with running replicas shows it. */
  #damage(how: Shutdown): boolean {
    const { chance, losesMemory, tell } = this.#options;
    const { disk, name, watch } = this.victim;
    const intact = disk.kill();
    const damage = damageFile(disk, chance);
    const { harm, kind, path, position } = damage;
    this.#damaged.push(damage);
    watch.forgetEnds();
    // Recovery must notice the loss of a block that has a receipt, and open no log that lacks its records.
    if (kind !== "journal" || how !== "kill" || !isReceipted(intact, damage)) watch.crashing(null);
    tell(`${name}: ${harm} at ${position} of ${path}`);
    // Damage that the check does not report stays, and must be harmless.
    if (escapesRecovery(intact, damage, how) && isReported(intact, disk, dirname(path))) {
      tell("the replica is removed");
      giveUpReplica(disk, dirname(path));
      return true;
    }
    const isRecent = kind === "segment" && !isBelowRecoveryScan(intact, path, position, harm === "cut" ? 1 : undefined);
    if (isRecent && looksNeverWritten(intact, disk, path)) {
      disk.remove(`${DATA_DIR}/${CRASH_NOTE_FILE}`);
      return true;
    }
    const mayLookTorn = (isRecent || kind === "journal") && (how === "power cut" || losesMemory);
    return mayLookTorn || path === META_PROPERTIES;
  }
}

/** Its last leader has returned with another directory id, and one witness alone is never elected. */
function hasNoCandidate({ eligibleLeaderReplicas, isr, lastKnownElr }: PartitionImage): boolean {
  const { leader, witnesses } = parseLastKnown(lastKnownElr);
  return isr.length + eligibleLeaderReplicas.length === 0 && leader < 0 && witnesses.length < 2;
}

/** The controller counts empty new replicas with the damaged one, so it cannot prove that any replica is complete. */
function isOfflineInReassignment({ addingReplicas, leader }: PartitionImage): boolean {
  return leader < 0 && addingReplicas.length > 0;
}

/** A start reads neither the content of indexes nor the batches below its scan. */
function escapesRecovery(intact: SimulatedDisk, { harm, kind, path, position }: FileDamage, how: Shutdown): boolean {
  if (kind === "index") return harm !== "missing" || path.endsWith(".txnindex");
  if (kind !== "segment" || harm === "cut") return false;
  if (harm !== "missing") return isBelowRecoveryScan(intact, path, position);
  // Retention or compaction may have been deleting it.
  const mayBeUnordered = how === "power cut" || (how === "kill" && !hasRecovered(intact));
  return mayBeUnordered && (segmentsBeside(intact, path)[0] === path || !path.includes(`/${TOPIC}-`));
}

/** A node that is killed before it has recovered all logs from a power cut still has that cut behind it. */
function hasRecovered(intact: SimulatedDisk): boolean {
  const disk = intact.kill();
  return readRunNote(disk, DATA_DIR, disk.lock(`${DATA_DIR}/probe.lock`)!).isInPageCache;
}

function isReceipted(intact: SimulatedDisk, { path, position }: FileDamage): boolean {
  return position < (readReceipts(intact, path)?.durableBytes ?? 0);
}

function isReported(intact: SimulatedDisk, damaged: SimulatedDisk, dir: string): boolean {
  const known = findingsIn(intact, dir);
  return findingsIn(damaged, dir).some((line) => !known.includes(line));
}

/** Whether the log's last batches are gone without a trace. */
function looksNeverWritten(intact: SimulatedDisk, damaged: SimulatedDisk, path: string): boolean {
  if (segmentsBeside(intact, path).at(-1) !== path) return false;
  const before = intact.readAll(path)!;
  const after = damaged.readAll(path) ?? new Uint8Array();
  const firstHit = [...batchesIn(before, 0, before.length)].find(
    ({ end, start }) => Buffer.compare(before.subarray(start, end), after.subarray(start, end)) !== 0,
  );
  return firstHit !== undefined && isZeros(after.subarray(firstHit.start));
}

function segmentsBeside(disk: SimulatedDisk, path: string): string[] {
  const dir = dirname(path);
  return disk.list(dir).flatMap((name) => (name.endsWith(".log") ? [`${dir}/${name}`] : []));
}
