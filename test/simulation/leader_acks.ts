/** Records that were acknowledged with acks=1. Only a failure of their partition's leader may lose them, and no handover. */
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

export class LeaderAcks {
  readonly acknowledged: LeaderAck[] = [];
  readonly #failures: Failure[] = [];

  /** The broker's process has ended, its disk has failed, or its session has expired. What it has handed over is safe. */
  failed(cluster: WholeCluster, brokerId: number): void {
    const image = newestImage(cluster);
    for (const [partition, { lastKnownElr, leader, leaderEpoch }] of image.topic(TOPIC)?.partitions.entries() ?? []) {
      const hasHandedOver = leader >= 0 || image.brokers.get(brokerId)?.inControlledShutdown === true;
      if (leader !== brokerId && (hasHandedOver || !lastKnownElr.includes(brokerId))) continue;
      const replicas = cluster.nodes.flatMap(({ store }) => store?.partitions.openedAt(TOPIC, partition) ?? []);
      const committed = Math.max(0, ...replicas.map(({ highWatermark }) => highWatermark));
      this.#failures.push({ partition, epoch: leaderEpoch, committed });
    }
  }

  /** `logs` holds the final records, by partition. */
  judge(logs: readonly (readonly Seen[])[]): void {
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
