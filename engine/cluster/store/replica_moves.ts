import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import { MoveEnded, PartitionMove } from "../../storage/directory/partition_move.ts";
import { DataDirectoryError, KafkaError } from "../../core/model/errors.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { PartitionTable } from "../../storage/partition/partition_table.ts";
import { refuseSharedMove } from "./letter_case.ts";

export interface ReplicaMovesOptions {
  readonly directories: LogDirectories;
  readonly partitions: PartitionTable;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Called after a move, so that the metadata can record the new directory. */
  readonly moved: (partition: Partition, directoryId: Uuid) => void;
}

/** A requested move of a replica to another directory. */
export interface WantedMove {
  readonly partition: Partition;
  /** The path of the directory. */
  readonly dir: string;
  readonly bytesCopied: number;
}

interface Waiting {
  readonly partition: Partition;
  readonly dir: string;
  move: PartitionMove | null;
}

/**
 * ReplicaMoves: moves this node's replicas between directories (AlterReplicaLogDirs), one after another.
 *
 * A move that a shutdown or crash interrupts restarts at the next start, if copying had begun. A failed move is logged
 * and must be requested again.
 *
 * Owner: the Store. Errors: none.
 */
export class ReplicaMoves {
  readonly #options: ReplicaMovesOptions;
  /** In the order of the requests; the first is under way. */
  readonly #waiting = new Map<Partition, Waiting>();
  readonly #failures = new Map<Partition, Problem>();
  #working: Promise<void> | null = null;
  #isStopped = false;

  constructor(options: ReplicaMovesOptions) {
    this.#options = options;
  }

  /** Restarts the moves that the last run left unfinished. */
  async resume(): Promise<void> {
    const { directories, logger, partitions } = this.#options;
    for (const { dir, partition: index, topic } of await directories.clearArrivals()) {
      const partition = this.#isStopped ? undefined : partitions.find(topic, index);
      if (partition === undefined) continue;
      logger.info("the move of a replica restarts", { topic, partition: index, dir });
      this.request(partition, dir);
    }
  }

  /** `dir` must be a data directory. Requesting the replica's current directory cancels a pending move. */
  request(partition: Partition, dir: string): void {
    const before = this.#waiting.get(partition);
    if (before?.dir === dir) return;
    before?.move?.cancel();
    this.#waiting.delete(partition);
    this.#failures.delete(partition);
    if (dir === directoryOf(partition) && before?.move == null) return;
    this.#waiting.set(partition, { partition, dir, move: null });
    this.#working ??= this.#work().finally(() => {
      this.#working = null;
    });
  }

  /** Chooses the directory for a replica that is not on this node yet. */
  prefer(topic: string, partition: number, dir: string): void {
    this.#options.directories.prefer(topic, partition, dir);
  }

  *wanted(): Generator<WantedMove, void, undefined> {
    for (const { dir, move, partition } of this.#waiting.values()) {
      if (dir !== directoryOf(partition)) yield { partition, dir, bytesCopied: move?.bytesCopied ?? 0 };
    }
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const [partition, problem] of this.#failures) if (!partition.isRetired) yield problem;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const { move } of this.#waiting.values()) move?.cancel();
    await this.#working;
  }

  async #work(): Promise<void> {
    await Promise.resolve(); // lets the response go first
    for (;;) {
      const next = this.#waiting.values().next().value;
      if (next === undefined || this.#isStopped) return;
      await this.#carryOut(next);
      if (this.#waiting.get(next.partition) === next) this.#waiting.delete(next.partition);
    }
  }

  async #carryOut(wanted: Waiting): Promise<void> {
    const { clock, directories, logger, moved, random } = this.#options;
    const { dir, partition } = wanted;
    const { index, log, topic } = partition;
    const from = directories.memberAt(directoryOf(partition));
    const to = directories.memberAt(dir);
    if (from === null || to === null || from === to || partition.isRetired) return;
    const fields = { topic, partition: index, from: from.directory.dir, to: dir };
    wanted.move = new PartitionMove({
      log,
      from,
      to,
      clock,
      random,
      highWatermark: () => partition.highWatermark,
      requireName: () => refuseSharedMove(to, topic, index),
      replace: (next) => partition.replaceLog(next),
    });
    try {
      await wanted.move.run();
      logger.info("replica moved", { ...fields, bytes: wanted.move.bytesCopied });
      moved(partition, directories.idAt(dir));
      await from.directory.removal.persistDeletions();
    } catch (error) {
      if (error instanceof MoveEnded) {
        logger.info("the move of a replica ended", { ...fields, reason: error.message });
        return;
      }
      // This is usually a DiskFault.
      if (!(error instanceof KafkaError || error instanceof DataDirectoryError)) throw error;
      logger.error("a replica could not be moved", { ...fields, reason: error.message });
      const reason = `it could not be moved to ${dir}: ${error.message}`;
      this.#failures.set(partition, { kind: "upkeep_failed", reason, topic, partition: index });
    }
  }
}

/** The data directory that contains the partition. */
export function directoryOf({ log }: Partition): string {
  return log.dir.slice(0, log.dir.lastIndexOf("/"));
}
