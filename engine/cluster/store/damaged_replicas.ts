import { probe } from "../../core/base/probes.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Logger } from "../../io/logger.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { Log } from "../../storage/log/log.ts";
import { LogSalvaged } from "../../storage/log/verdict.ts";
import type { LogDamaged } from "../../storage/log/verdict.ts";
import type { PartitionImage, TopicImage } from "../metadata/image.ts";
import { OPEN_AGAIN_MS } from "./lazy_partitions.ts";

export interface DamagedReplicasOptions {
  readonly nodeId: number;
  readonly directory: LogDirectories;
  readonly lifetime: Lifetime;
  readonly logger: Logger;
  /** Tries again to open the replicas of the topic. */
  readonly reopen: (topicId: Uuid) => void;
}

/**
 * Repairs the replicas that recovery found damaged. Until another broker leads without counting on such a replica, it
 * stays closed and unchanged: even if it is elected, no follower is truncated to it.
 */
export class DamagedReplicas {
  readonly #options: DamagedReplicasOptions;
  readonly #underRepair = new Set<LogDamaged>();

  constructor(options: DamagedReplicasOptions) {
    this.#options = options;
  }

  /** Calls `open`, which succeeds for a salvaged replica only if it leads or has no peer. */
  open(topic: TopicImage, index: number, open: () => Log): Log {
    const { leader, replicas } = topic.partitions[index]!;
    try {
      return open();
    } catch (error) {
      if (!(error instanceof LogSalvaged) || (leader !== this.#options.nodeId && replicas.length > 1)) throw error;
      this.#options.directory.acceptSalvage(topic.name, index);
      return open();
    }
  }

  /** For a replica that could not be opened. */
  attend(topic: TopicImage, index: number): void {
    const { directory, lifetime, nodeId } = this.#options;
    const damage = directory.damageOf(topic.name, index);
    if (damage === null || this.#underRepair.has(damage) || lifetime.isStopped) return;
    if (isDispensable(topic.partitions[index]!, nodeId)) void this.#repair(topic, index, damage);
  }

  async #repair({ id, name }: TopicImage, partition: number, damage: LogDamaged): Promise<void> {
    const { directory, lifetime, logger, reopen } = this.#options;
    probe("damaged replica is fetched again");
    this.#underRepair.add(damage);
    try {
      await directory.setAsideDamage(name, partition);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      logger.warn("a damaged log cannot be repaired yet", { topic: name, partition, reason: error.message });
      await lifetime.sleep(OPEN_AGAIN_MS);
    }
    this.#underRepair.delete(damage);
    if (!lifetime.isStopped) reopen(id);
  }
}

function isDispensable({ eligibleLeaderReplicas, isr, leader, replicas }: PartitionImage, nodeId: number): boolean {
  return leader >= 0 && replicas.includes(nodeId) && !isr.includes(nodeId) && !eligibleLeaderReplicas.includes(nodeId);
}
