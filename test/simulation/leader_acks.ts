/** Records that were acknowledged with acks=1. Only a failure of their partition's leader may lose them, and no handover. */
import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import { TOPIC } from "./actors/actors.ts";
import { Violation } from "./history.ts";
import type { Place, Seen } from "./history.ts";
import { newestImage } from "./invariants.ts";
import type { WholeCluster } from "./whole_cluster.ts";

export interface LeaderAck extends Place {
  readonly value: string;
  /** The leader's epoch at the time of the write, or an older one. */
  readonly epoch: number;
}

/** The partition at the moment when its leader failed. */
interface Failure {
  readonly partition: number;
  readonly epoch: number;
  readonly committed: number;
}

/** A session that has expired, and whose fence is not committed yet. */
interface Expiry {
  readonly brokerEpoch: number | undefined;
  /** The partitions at the moments when the broker stopped leading them. */
  readonly deposed: Failure[];
}

export class LeaderAcks {
  readonly acknowledged: LeaderAck[] = [];
  readonly #failures: Failure[] = [];
  /** By broker. */
  readonly #expiries = new Map<number, Expiry>();

  /** The broker's process has ended, its disk has failed, or its session has expired. What it has handed over is safe. */
  failed(cluster: WholeCluster, brokerId: number): void {
    const image = newestImage(cluster);
    for (const [partition, { lastKnownElr, leader, leaderEpoch }] of image.topic(TOPIC)?.partitions.entries() ?? []) {
      const hasHandedOver = leader >= 0 || image.brokers.get(brokerId)?.inControlledShutdown === true;
      if (leader !== brokerId && (hasHandedOver || !lastKnownElr.includes(brokerId))) continue;
      this.#failures.push(failureOf(cluster, partition, leaderEpoch));
    }
  }

  /** The fence waits behind other changes, which can begin further epochs under the same leader. */
  expired(cluster: WholeCluster, brokerId: number): void {
    this.failed(cluster, brokerId);
    this.#expiries.set(brokerId, { brokerEpoch: newestImage(cluster).brokers.get(brokerId)?.epoch, deposed: [] });
  }

  /** For each commit. The further epochs count only with the fence, which a heartbeat can still call off. */
  committed(cluster: WholeCluster, before: MetadataImage, image: MetadataImage): void {
    for (const [brokerId, { brokerEpoch, deposed }] of this.#expiries) {
      for (const [partition, { leader, leaderEpoch }] of before.topic(TOPIC)?.partitions.entries() ?? []) {
        if (leader !== brokerId || image.topic(TOPIC)?.partitions[partition]?.leader === brokerId) continue;
        deposed.push(failureOf(cluster, partition, leaderEpoch));
      }
      const broker = image.brokers.get(brokerId);
      const isCalledOff = broker === undefined || broker.epoch !== brokerEpoch || broker.inControlledShutdown;
      if (!isCalledOff && !broker.fenced) continue;
      if (!isCalledOff) this.#failures.push(...deposed);
      this.#expiries.delete(brokerId);
    }
  }

  /** A fence for another reason must not pass for that of an expiry that was called off. */
  fencedOtherwise(brokerId: number): void {
    this.#expiries.delete(brokerId);
  }

  /** `logs` holds the final records, by partition. */
  check(logs: readonly (readonly Seen[])[]): void {
    const values = logs.map((records) => new Map(records.map(({ offset, value }) => [offset, value])));
    for (const { epoch, offset, partition, value } of this.acknowledged) {
      if (values[partition]!.get(offset) === value) continue;
      const explains = (failure: Failure): boolean =>
        failure.partition === partition && failure.epoch >= epoch && failure.committed <= offset;
      if (this.#failures.some(explains)) continue;
      throw new Violation(
        `${value} was acknowledged with acks=1 at ${partition}:${offset} in epoch ${epoch}, and is lost although no leader has failed`,
      );
    }
  }
}

function failureOf({ nodes }: WholeCluster, partition: number, epoch: number): Failure {
  const replicas = nodes.flatMap(({ store }) => store?.partitions.openedAt(TOPIC, partition) ?? []);
  return { partition, epoch, committed: Math.max(0, ...replicas.map(({ highWatermark }) => highWatermark)) };
}
