import { DiskFault, UsageError } from "../../core/model/errors.ts";
import { pause } from "../../io/clock.ts";
import { continues, hasAnyOf, keepsRecords, remotePartsOf } from "./lineage.ts";
import type { BackedUpNode, Lack } from "./lineage.ts";
import { LiveMachine } from "./live_machine.ts";
import type { LiveNode } from "./live_node.ts";
import { machineBackup, newestImage } from "./machine_backup.ts";
import { brokersOf, nameOf } from "./manifest.ts";
import type { Manifest, SavedLog } from "./manifest.ts";
import { NodeCopy } from "./node_copy.ts";
import type { CopiedMetadata } from "./node_copy.ts";
import type { Tools } from "./tools.ts";
import { hasCommitBy } from "./truncation_points.ts";

export interface BackupOptions {
  /** Trust no earlier backup: read everything, and compare it with what is stored. */
  readonly isFull: boolean;
  /** The number of backups to retain. */
  readonly keep: number;
  /** `keep` also applies to backups that have data which the node lacks. */
  readonly takesOver?: boolean;
  /** The remote parts that the tiered store is not known to have. Absent: all of them. */
  readonly unstoredOf?: (manifest: Manifest) => Promise<Lack[]>;
}

export interface TakenBackup {
  readonly id: number;
  readonly manifest: Manifest;
  readonly removed: readonly number[];
}

/** Timestamps have millisecond resolution, so the copy waits until the backup's millisecond has passed. */
const SETTLE_MS = 2;
/** Allows for replication lag and for clock skew between leader and follower. */
const MEMBER_SETTLE_MS = 1000;
const PASSES_MAX = 50;
/** Where every pass loses a race with a deletion, a backup that says what it lacks is better than none. */
const FRONT_PASSES_MAX = 10;

/**
 * Backs up the node, with the further brokers in its directories. Rejects with DataDirectoryError, DiskFault or
 * UsageError, leaving earlier backups intact.
 */
export async function takeBackup(tools: Tools, node: LiveNode, options: BackupOptions): Promise<TakenBackup> {
  const { repository } = tools;
  const lock = await repository.lock();
  try {
    const copied = await new Backup(tools, new LiveMachine(node)).copy(options.isFull);
    const lacks = options.takesOver === true ? [] : await notContinued(tools, copied, options);
    const manifest = { ...copied.manifest, ...(lacks.length > 0 && { lacks }) };
    const id = await repository.commit(manifest);
    const removed = await repository.keep(options.keep, lacks);
    await repository.sweep();
    return { id, manifest, removed };
  } catch (error) {
    // Sweep only if the disk is full. After other failures, the next run reuses the stored chunks.
    if (error instanceof DiskFault && ["ENOSPC", "EDQUOT"].includes(error.systemCode)) {
      await repository.sweep();
    }
    throw error;
  } finally {
    await lock.release();
  }
}

async function notContinued(tools: Tools, node: BackedUpNode, options: BackupOptions): Promise<number[]> {
  const { repository } = tools;
  const lacks: number[] = [];
  const unstored = (await options.unstoredOf?.(node.manifest)) ?? remotePartsOf(node.manifest);
  for (const id of await repository.ids()) {
    const earlier = await repository.soundManifest(id);
    if (earlier === null) continue;
    const isBetter = !continues(node, earlier) || hasAnyOf(earlier, unstored);
    if (isBetter || !(await keepsRecords(tools, node, earlier))) lacks.push(id);
  }
  return lacks;
}

/**
 *   first pass: bulk copy | backup time | second pass: new appends | metadata
 *
 * Every log thus contains all records written by the backup time. A restore truncates unsafe later ones
 * (truncation_points.ts). A machine's brokers take each step together, and share the backup time.
 */
class Backup {
  readonly #tools: Tools;
  readonly #machine: LiveMachine;
  /** The first broker comes first. */
  readonly #copies: readonly NodeCopy[];
  #bytesDone = 0;
  #bytesTotal = 0;

  constructor(tools: Tools, machine: LiveMachine) {
    this.#tools = tools;
    this.#machine = machine;
    const onCopied = (count: number): void => tools.onProgress("copying", (this.#bytesDone += count), this.#bytesTotal);
    this.#copies = machine.brokers.map(({ node }) => new NodeCopy(tools, node, onCopied));
  }

  async copy(isFull: boolean): Promise<BackedUpNode> {
    const copies = this.#copies;
    const newest = await this.#buildOnNewest(isFull);
    for (const copy of copies) this.#bytesTotal += await copy.survey();
    let last = await this.#copyMetadata();
    const { isMember, metadata } = last[0]!;
    if (newest !== null) await copies[0]!.refuseUnrelated(metadata, newest);
    await this.#pass();
    let reason = "";
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      for (const [at, copy] of copies.entries()) await copy.settle(last[at]!.image);
      const timeMs = this.#tools.clock.wallMs();
      await pause(isMember ? MEMBER_SETTLE_MS : SETTLE_MS);
      const imageBefore = copies.length === 1 ? null : newestImage(await this.#copyMetadata());
      await (isMember ? this.#pass() : this.#passesUpTo(timeMs));
      last = await this.#copyMetadata();
      const conclude = (copy: NodeCopy, at: number) => copy.conclude(timeMs, last[at]!, pass >= FRONT_PASSES_MAX);
      const nodes = await Array.fromAsync(copies, conclude);
      reason = "logs are compacted faster than they can be copied: raise min.compaction.lag.ms";
      if (!nodes.every((node) => node !== null)) continue;
      const made = imageBefore === null ? nodes[0]! : machineBackup(this.#machine, nodes, imageBefore);
      if (made !== null) return made;
      reason = "replicas move between the brokers faster than they can be copied: try again after the reassignment";
    }
    throw new UsageError(reason);
  }

  async #pass(): Promise<void> {
    for (const endPass of await Array.fromAsync(this.#copies, (copy) => copy.beginPass())) await endPass();
  }

  /** The first broker's comes last: it may be the only controller, and must know all that the others have seen. */
  async #copyMetadata(): Promise<CopiedMetadata[]> {
    const all = (await Array.fromAsync(this.#copies.toReversed(), (copy) => copy.copyMetadata())).reverse();
    this.#machine.requireAll(newestImage(all));
    return all;
  }

  /**
   * An atomic write of an embedded database has its timestamp before it is in any file, so a pass may catch only some
   * of its parts. The next pass begins with the journal, which had all parts before the first one was written.
   */
  async #passesUpTo(timeMs: number): Promise<void> {
    const copy = this.#copies[0]!;
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      const before = copy.copied;
      await this.#pass();
      const isLate = (log: SavedLog) => hasCommitBy(this.#tools, log, before.get(nameOf(log)), timeMs);
      if (!(await Array.fromAsync(copy.copied.values(), isLate)).includes(true)) return;
    }
    throw new UsageError("the clock was set back during the backup: try again");
  }

  /** Resolves to the newest sound backup. */
  async #buildOnNewest(isFull: boolean): Promise<Manifest | null> {
    const { repository } = this.#tools;
    const { clusterId, nodeId } = this.#copies[0]!.node;
    for (const id of (await repository.ids()).toReversed()) {
      const newest = await repository.soundManifest(id);
      if (newest === null) continue;
      if (newest.clusterId !== clusterId || newest.nodeId !== nodeId) {
        const whose = `node ${newest.nodeId} of cluster ${newest.clusterId}`;
        throw new UsageError(`${repository.name} has the backups of ${whose}: give each node its own folder`);
      }
      for (const saved of isFull ? [] : brokersOf(newest)) {
        await this.#copies.find(({ node }) => node.nodeId === saved.nodeId)?.buildOn(saved);
      }
      return newest;
    }
    return null;
  }
}
