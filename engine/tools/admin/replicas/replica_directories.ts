import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { sleep } from "../../../io/async/wait.ts";
import { SystemClock } from "../../../io/clock.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import {
  alterReplicaLogDirsRequest,
  alterReplicaLogDirsResponse,
} from "../../../core/wire/api/34_alter_replica_log_dirs.ts";
import { describeLogDirsRequest, describeLogDirsResponse } from "../../../core/wire/api/35_describe_log_dirs.ts";
import type { Assignment, PartitionName } from "./reassignment_file.ts";
import { nameOf } from "./reassignment_file.ts";

const RETRY_MS = 100;
const DESCRIBE_LOG_DIRS = { request: describeLogDirsRequest, response: describeLogDirsResponse };

/** A replica and its target log directory. */
export interface WantedDirectory extends PartitionName {
  readonly broker: number;
  readonly path: string;
}

/** Where a replica is, and where it is being moved. */
export interface ReplicaDirectories {
  readonly current: string | null;
  readonly future: string | null;
}

/** The replicas for which a file names a directory. */
export function wantedDirectories(assignments: readonly Assignment[]): WantedDirectory[] {
  return assignments.flatMap(({ logDirs, partition, replicas, topic }) =>
    replicas.flatMap((broker, index) => {
      const path = logDirs[index] ?? null;
      return path === null ? [] : [{ topic, partition, broker, path }];
    }),
  );
}

export function replicaKey(partition: PartitionName, broker: number): string {
  return `${nameOf(partition)}-${broker}`;
}

/** The result is keyed by `replicaKey`, and omits brokers that are not in `inService`. */
export async function findDirectories(
  cluster: Cluster,
  replicas: readonly (PartitionName & { readonly broker: number })[],
  inService: readonly number[],
): Promise<Map<string, ReplicaDirectories>> {
  const found = new Map<string, ReplicaDirectories>();
  for (const [broker, partitions] of Map.groupBy(replicas, (replica) => replica.broker)) {
    if (!inService.includes(broker)) continue;
    const client = await cluster.broker(broker);
    const topics = [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, some]) => ({
      topic,
      partitions: some.map(({ partition }) => partition),
    }));
    const response = await client.call(DESCRIBE_LOG_DIRS, { topics });
    refuseError(response.errorCode, `broker ${broker}`);
    for (const { errorCode, logDir, topics: described } of response.results) {
      if (errorCode !== ErrorCode.NONE) continue;
      for (const { name, partitions: sized } of described) {
        for (const { isFutureKey, partitionIndex } of sized) {
          const key = replicaKey({ topic: name, partition: partitionIndex }, broker);
          const before = found.get(key) ?? { current: null, future: null };
          found.set(key, { ...before, [isFutureKey ? "future" : "current"]: logDir });
        }
      }
    }
  }
  return found;
}

export async function brokersMovingDirectories(cluster: Cluster, brokers: readonly number[]): Promise<number[]> {
  const moving: number[] = [];
  for (const broker of brokers) {
    const client = await cluster.broker(broker);
    const { results } = await client.call(DESCRIBE_LOG_DIRS, { topics: null });
    const replicas = results.flatMap(({ topics }) => topics).flatMap(({ partitions }) => partitions);
    if (replicas.some(({ isFutureKey }) => isFutureKey)) moving.push(broker);
  }
  return moving;
}

/** Retries until the timeout, because a broker cannot move a newly assigned replica before it has created it. */
export async function moveToDirectories(
  cluster: Cluster,
  moves: readonly WantedDirectory[],
  timeoutMs: number,
  say: (text: string) => void,
): Promise<void> {
  const clock = new SystemClock();
  const deadline = clock.monotonicMs() + timeoutMs;
  for (let waiting = moves; ;) {
    const left: WantedDirectory[] = [];
    for (const [broker, ofBroker] of Map.groupBy(waiting, (move) => move.broker)) {
      left.push(...(await startMoves(cluster, broker, ofBroker, say)));
    }
    if (left.length === 0) return;
    if (clock.monotonicMs() >= deadline) {
      const names = left.map((move) => replicaKey(move, move.broker)).join(", ");
      throw new UsageError(
        `replicas that are not on their brokers yet could not be sent to their log directories: ${names}: ` +
          "run --execute again with --additional, or give a longer --timeout",
      );
    }
    waiting = left;
    await sleep(clock, RETRY_MS);
  }
}

/** Returns the moves whose replica does not exist on the broker yet. */
async function startMoves(
  cluster: Cluster,
  broker: number,
  moves: readonly WantedDirectory[],
  say: (text: string) => void,
): Promise<WantedDirectory[]> {
  const client = await cluster.broker(broker);
  const dirs = [...Map.groupBy(moves, ({ path }) => path)].map(([path, there]) => ({
    path,
    topics: [...Map.groupBy(there, ({ topic }) => topic)].map(([name, some]) => ({
      name,
      partitions: some.map(({ partition }) => partition),
    })),
  }));
  const response = await client.call(
    { request: alterReplicaLogDirsRequest, response: alterReplicaLogDirsResponse },
    { dirs },
  );
  const codes = new Map(
    response.results.flatMap(({ partitions, topicName }) =>
      partitions.map(
        ({ errorCode, partitionIndex }) =>
          [nameOf({ topic: topicName, partition: partitionIndex }), errorCode] as const,
      ),
    ),
  );
  return moves.filter((move) => {
    const name = nameOf(move);
    const code = codes.get(name) ?? ErrorCode.UNKNOWN_SERVER_ERROR;
    if (code === ErrorCode.REPLICA_NOT_AVAILABLE) return true;
    if (code !== ErrorCode.NONE) {
      throw new UsageError(`${name} on broker ${broker} to ${move.path}: ${findErrorMessage(code)}`);
    }
    say(`Successfully started moving log directory to ${move.path} for replica ${name} with broker ${broker}\n`);
    return false;
  });
}
