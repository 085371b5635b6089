import type { Cluster } from "../../../cluster/client/cluster.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { missingPartitionsText } from "../topics/missing_partitions.ts";
import type { Assignment } from "./reassignment_file.ts";
import { nameOf, readReassignment } from "./reassignment_file.ts";
import { currentReassignments, replicasOf } from "./reassignments.ts";
import type { ReplicaDirectories, WantedDirectory } from "./replica_directories.ts";
import { findDirectories, replicaKey, wantedDirectories } from "./replica_directories.ts";
import { clearBrokerThrottles, clearTopicThrottles } from "./replication_throttles.ts";

export async function listReassignments(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const current = await currentReassignments(cluster);
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(current)}\n`);
  } else if (current.length === 0) {
    terminal.out("No partition reassignments found.\n");
  } else {
    const some = (name: string, ids: readonly number[]) => (ids.length === 0 ? "" : ` ${name}: ${ids.join(",")}.`);
    const lines = current.map(
      (each) =>
        `${nameOf(each)}: replicas: ${each.replicas.join(",")}.` +
        `${some("adding", each.addingReplicas)}${some("removing", each.removingReplicas)}\n`,
    );
    terminal.out(`Current partition reassignments:\n${lines.join("")}`);
  }
  return 0;
}

export async function verifyReassignment(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const path = flags.required("reassignment-json-file", "name the file that was executed");
  const wanted = readReassignment(path);
  const underWay = await currentReassignments(cluster);
  const moving = new Set(underWay.map(nameOf));
  const current = await replicasOf(
    cluster,
    wanted.map(({ topic }) => topic),
  );
  const partitions = wanted.map(({ partition, replicas, topic }) => {
    const now = current.get(topic)?.[partition] ?? [];
    const isDone = !moving.has(nameOf({ topic, partition }));
    return { topic, partition, replicas: now, wanted: replicas, isDone };
  });
  const brokers = (await allBrokers(cluster)).map(({ id }) => id);
  const directories = wantedDirectories(wanted);
  const found = await findDirectories(cluster, directories, brokers);
  const moves = directories.map((move) => ({ ...move, ...found.get(replicaKey(move, move.broker)) }));
  const isJson = flags.switch("json");
  if (isJson) {
    terminal.out(`${JSON.stringify({ partitions, logDirs: moves })}\n`);
  } else {
    terminal.out(`Status of partition reassignment:\n${partitions.map(partitionText).join("")}`);
    terminal.out(moves.map(moveText).join("") || (flags.script === null ? "" : "\n"));
  }
  await requirePartitions(cluster, wanted, current);
  const isAllDone = underWay.length === 0 && moves.every(({ future }) => (future ?? null) === null);
  if (isAllDone && !flags.switch("preserve-throttles")) {
    await clearThrottles(cluster, wanted, (text) => {
      if (!isJson) terminal.out(text);
    });
  }
  return 0;
}

/** Must run before throttles are cleared, because a misspelled name may refer to a partition that is still moving. */
export async function requirePartitions(
  cluster: Cluster,
  named: readonly Assignment[],
  current: ReadonlyMap<string, readonly unknown[]>,
): Promise<void> {
  const missing = await missingPartitionsText(cluster, named, current);
  if (missing === null) return;
  const advice = "correct the file; if the topic was deleted, name an existing partition in its place";
  throw new UsageError(`${missing}: throttles stay as they are: ${advice}`);
}

interface PartitionState extends Pick<Assignment, "topic" | "partition" | "replicas"> {
  readonly wanted: readonly number[];
  readonly isDone: boolean;
}

function partitionText({ isDone, partition, replicas, topic, wanted }: PartitionState): string {
  const name = nameOf({ topic, partition });
  if (replicas.length === 0) return `Partition ${name} does not exist.\n`;
  if (!isDone) return `Reassignment of partition ${name} is still in progress.\n`;
  if (replicas.join() === wanted.join()) return `Reassignment of partition ${name} is completed.\n`;
  return (
    `There is no active reassignment of partition ${name}, but replica set is ${replicas.join()} ` +
    `rather than ${wanted.join()}.\n`
  );
}

function moveText(move: WantedDirectory & Partial<ReplicaDirectories>): string {
  const { broker, current = null, future = null, path } = move;
  const replica = `Partition ${nameOf(move)} on broker ${broker}`;
  if (current === null) return `${replica} is in no log directory that can be read.\n`;
  if (future === path) return `Reassignment of replica ${replicaKey(move, broker)} is still in progress.\n`;
  if (future !== null) return `${replica} is being moved to log dir ${future} instead of ${path}.\n`;
  return current === path
    ? `Reassignment of replica ${replicaKey(move, broker)} completed successfully.\n`
    : `${replica} is not being moved from log dir ${current} to ${path}.\n`;
}

/** Clears throttles on every broker, because the source brokers of a finished reassignment are no longer known. */
export async function clearThrottles(
  cluster: Cluster,
  wanted: readonly Assignment[],
  say: (text: string) => void,
  movingDirectories: readonly number[] = [],
): Promise<void> {
  const plural = (list: readonly unknown[]) => (list.length === 1 ? "" : "s");
  const brokers = (await allBrokers(cluster)).map(({ id }) => id);
  say(`Clearing broker-level throttles on broker${plural(brokers)} ${brokers.join(",")}\n`);
  await clearBrokerThrottles(cluster, brokers, movingDirectories);
  const away = new Set(wanted.flatMap(({ replicas }) => replicas).filter((id) => !brokers.includes(id)));
  if (away.size > 0) {
    say(`Broker ${[...away].join(", ")} is not in service: run --verify again when it is back\n`);
  }
  const topics = [
    ...(
      await replicasOf(
        cluster,
        wanted.map(({ topic }) => topic),
      )
    ).keys(),
  ];
  if (topics.length === 0) return;
  say(`Clearing topic-level throttles on topic${plural(topics)} ${topics.join(",")}\n`);
  await clearTopicThrottles(cluster, topics);
}
