/** Invariants of a cluster's replicas that must hold at every moment, checked on the brokers' internal state. */
import type { Log } from "../../engine/storage/log/log.ts";
import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import { batchesIn } from "../../engine/core/model/batch_run.ts";
import { baseOffsetOf, producerEpochOf, producerIdOf } from "../../engine/core/model/record_batch.ts";
import type { Partition } from "../../engine/storage/partition/partition.ts";
import type { Rot } from "./bit_rot.ts";
import type { DamagingOutage } from "./damaging_outage.ts";
import type { Machine } from "./machine.ts";
import { Violation } from "./history.ts";
import type { WholeCluster } from "./whole_cluster.ts";
import { readSeen } from "../support/clean_harness.ts";

/** The observed history of one partition. */
interface Past {
  /** Indexed by leader epoch. */
  readonly leaders: number[];
  committed: number;
  /** The highest of any replica. A follower that is further behind starts over. */
  purgedBelow: number;
}

/** The batch of a replica in which a bit has flipped. */
interface Rotten extends Pick<Rot, "first" | "last"> {
  /** A truncation replaces it. */
  log: Log;
  wasDropped: boolean;
}

/**
 * Invariants:
 *  OneLeaderAnEpoch       at most one broker leads a partition in an epoch
 *  CommittedStays         a running broker never truncates records that it considers committed
 *  NoRecordsOfTheFuture   a replica has no records from an epoch later than its current one
 *  InSyncHasAll           a replica in the ISR or ELR has every record that a leader has committed. With
 *                         flush.mode=commit it has fsynced them, so a violation shows without a power loss
 */
export class Invariants {
  readonly #pasts = new Map<Partition["topicId"], Past[]>();
  readonly #replicas = new Map<Partition, { readonly past: Past; committed: number }>();

  readonly #rotten = new Map<Partition, Rotten>();

  /** A broker with a damaged file may withdraw its claim to be eligible until it is unfenced. */
  outage: DamagingOutage | null = null;

  rotted({ first, last, partition }: Rot): void {
    this.#rotten.set(partition, { first, last, log: partition.log, wasDropped: false });
  }

  /**
   * A truncation ends a log at damage that no replica can repair for it: above its high watermark, or below its
   * start offset.
   */
  #hasDroppedRot(partition: Partition, committed: number): boolean {
    const rotten = this.#rotten.get(partition);
    if (rotten === undefined) return false;
    if (rotten.log !== partition.log) {
      rotten.wasDropped ||= rotten.last >= committed || rotten.first < rotten.log.logStartOffset;
      rotten.log = partition.log;
    }
    return rotten.wasDropped;
  }

  check(cluster: WholeCluster): void {
    const { nodes } = cluster;
    const image = newestImage(cluster);
    for (const node of nodes) {
      const ofNode = node.watch.whatIsWrong(cluster.world.time.nowMs);
      if (ofNode !== null) throw new Violation(`broker ${node.id}: ${ofNode}`);
      for (const partition of node.store?.partitions.opened() ?? []) {
        const wrong = this.#whatIsWrong(node, partition, image, nodes);
        if (wrong === null) continue;
        throw new Violation(
          `broker ${node.id}, ${partition.topic}-${partition.index} in epoch ${partition.leaderEpoch}: ${wrong}`,
        );
      }
    }
  }

  #whatIsWrong(node: Machine, partition: Partition, image: MetadataImage, nodes: readonly Machine[]): string | null {
    const { highWatermark, leaderEpoch, log } = partition;
    const replica = this.#replicas.get(partition) ?? this.#meet(partition);
    const { past } = replica;
    past.purgedBelow = Math.max(past.purgedBelow, log.compaction.purgedBelow);
    const isRefetching = this.#hasDroppedRot(partition, replica.committed) && partition.isFollowing;
    if (isRefetching && Math.min(highWatermark, log.stableOffset) < Math.max(replica.committed, past.committed))
      return null;
    // A replica that starts over is temporarily empty. InSyncHasAll checks that it is not electable then.
    const hasLess = highWatermark < replica.committed && log.sizeBytes > 0;
    const isCopiedAgain = hasLess && replica.committed < past.purgedBelow && partition.isFollowing;
    if (hasLess && !isCopiedAgain && !isCompactedAway(nodes, partition, replica.committed))
      return `committed up to ${replica.committed}, and now up to ${highWatermark}`;
    replica.committed = highWatermark;
    const outage = node === this.outage?.victim ? this.outage : null;
    // No checksum covers the epoch of a log's last batch. The leader has a follower truncate it.
    const mayBeFlipped = partition.isFollowing && outage?.hasFlippedBitIn(log.dir) === true;
    const { latestEpoch } = log.epochs;
    if (latestEpoch > leaderEpoch && !mayBeFlipped) return `it has records of epoch ${latestEpoch}`;
    const mayWithdraw = outage !== null && image.brokers.get(node.id)?.fenced === true;
    if (log.stableOffset < past.committed && !mayWithdraw && mayBeElected(node, partition, image)) {
      return `it may be elected with a log that is safe up to ${log.stableOffset}, and ${past.committed} is committed`;
    }
    if (!partition.isLed) return null;
    past.committed = Math.max(past.committed, highWatermark);
    const leader = (past.leaders[leaderEpoch] ??= node.id);
    return leader === node.id ? null : `broker ${leader} leads it, too`;
  }

  #meet(partition: Partition) {
    const pasts = this.#pasts.get(partition.topicId) ?? [];
    this.#pasts.set(partition.topicId, pasts);
    const replica = { past: (pasts[partition.index] ??= { leaders: [], committed: 0, purgedBelow: 0 }), committed: 0 };
    this.#replicas.set(partition, replica);
    return replica;
  }
}

/** Checks that the log has no fenced write: no batch or marker follows one with a later epoch of its producer. */
export function checkFencing(index: number, log: Uint8Array): void {
  const epochs = new Map<number, number>();
  for (const { start } of batchesIn(log, 0, log.length)) {
    const id = producerIdOf(log, start);
    const epoch = producerEpochOf(log, start);
    const before = epochs.get(id) ?? epoch;
    if (epoch < before)
      throw new Violation(
        `${index}:${baseOffsetOf(log, start)} is of epoch ${epoch} of producer ${id}, behind epoch ${before}`,
      );
    epochs.set(id, epoch);
  }
}

/** A broker may apply a commit before any controller does, because the quorum leader waits for its own fsync. */
export function newestImage({ image, nodes }: WholeCluster): MetadataImage {
  let newest = image;
  for (const { store } of nodes) {
    if (store !== null && store.image.position.offset > newest.position.offset) newest = store.image;
  }
  return newest;
}

/**
 * A replica that copied a compacted log does not know an epoch whose records are all gone. As leader it makes a lagging
 * follower truncate those records, which later ones have replaced.
 */
function isCompactedAway(nodes: readonly Machine[], { highWatermark, index, topic }: Partition, upTo: number): boolean {
  return nodes.some(({ store }) => {
    const peer = store?.partitions.openedAt(topic, index);
    if (
      peer == null ||
      peer.highWatermark <= upTo ||
      !peer.log.isOpen ||
      !peer.log.config.cleanupPolicy.includes("compact")
    )
      return false;
    return readSeen(peer.log).every(({ offset }) => offset < highWatermark || offset >= upTo);
  });
}

function mayBeElected({ id }: Machine, { index, topicId }: Partition, image: MetadataImage): boolean {
  const state = image.topicById(topicId)?.partitions[index];
  return state !== undefined && (state.isr.includes(id) || state.eligibleLeaderReplicas.includes(id));
}
