import type { Cluster } from "../../../cluster/client/cluster.ts";
import { SystemRandom } from "../../../io/random.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { ReplicaPlacer } from "../../../cluster/metadata/plans/replica_placer.ts";
import type { ListedBroker } from "../../client/brokers.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import type { Assignment } from "./reassignment_file.ts";
import {
  CURRENT_HEADING,
  PROPOSED_HEADING,
  brokerIds,
  readTopicsToMove,
  reassignmentText,
} from "./reassignment_file.ts";
import { replicasOf } from "./reassignments.ts";
import { findDirectories, replicaKey } from "./replica_directories.ts";

export async function generateReassignment(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const path = flags.required("topics-to-move-json-file", "name the topics to move");
  const wanted = brokerIds("broker-list", flags.required("broker-list", "name the brokers, as 1,2,3"));
  const topics = readTopicsToMove(path);
  const brokers = await allBrokers(cluster);
  const current = await replicasOf(cluster, topics);
  const missing = topics.filter((topic) => !current.has(topic));
  if (missing.length > 0) {
    const advice = "`millrace topics --list` names those that exist";
    throw new UsageError(`there is no topic ${missing.join(", ")}: ${advice}`);
  }
  const usable = usableBrokers(brokers, wanted, !flags.switch("disable-rack-aware"));
  const proposed = [...current].flatMap(([topic, partitions]) => place(topic, partitions, usable));
  if (!flags.switch("json")) {
    const before = [...current].flatMap(([topic, partitions]) =>
      partitions.map((replicas, partition) => ({ topic, partition, replicas })),
    );
    const text = reassignmentText(await withDirectories(cluster, before, brokers));
    terminal.out(`${CURRENT_HEADING}\n${text}\n\n`);
    terminal.out(`${PROPOSED_HEADING}\n`);
  }
  terminal.out(`${reassignmentText(proposed)}\n`);
  return 0;
}

/** Machines count as racks, so they are ignored together with those. */
export function usableBrokers(
  brokers: readonly ListedBroker[],
  wanted: readonly number[],
  byRack: boolean,
): ListedBroker[] {
  const usable = findBrokers(brokers, wanted);
  const withRack = usable.filter(({ rack }) => rack !== null).length;
  if (byRack && withRack > 0 && withRack < usable.length) {
    const without = usable
      .filter(({ rack }) => rack === null)
      .map(({ id }) => id)
      .join(", ");
    const advice = "give it one, or --disable-rack-aware";
    throw new UsageError(`broker ${without} has no rack, others have one: ${advice}`);
  }
  return byRack ? usable : usable.map((broker) => ({ ...broker, rack: null, machine: undefined }));
}

/** Throws UsageError for ids that no broker in service has. */
export function findBrokers(brokers: readonly ListedBroker[], ids: readonly number[]): ListedBroker[] {
  const unknown = ids.filter((id) => !brokers.some((broker) => broker.id === id));
  if (unknown.length > 0) {
    const known = brokers.map(({ id }) => id).join(", ");
    throw new UsageError(`there is no broker ${unknown.join(", ")} in service, only ${known}`);
  }
  return brokers.filter(({ id }) => ids.includes(id));
}

/** Uses the replication factor of the first partition for all partitions. */
function place(
  topic: string,
  partitions: readonly (readonly number[])[],
  brokers: readonly ListedBroker[],
): Assignment[] {
  const count = partitions[0]!.length;
  if (count > brokers.length) {
    throw new UsageError(`${topic} has ${count} replicas: name at least as many brokers in --broker-list`);
  }
  const random = new SystemRandom();
  const placer = new ReplicaPlacer(brokers, (bound) => random.below(bound));
  return partitions.map((_, partition) => {
    const replicas = placer.place(count);
    return { topic, partition, replicas, logDirs: replicas.map(() => null) };
  });
}

/** Adds each replica's current log directory, so that a rollback restores it too. */
export async function withDirectories(
  cluster: Cluster,
  partitions: readonly Omit<Assignment, "logDirs">[],
  brokers: readonly ListedBroker[],
): Promise<Assignment[]> {
  const replicas = partitions.flatMap((each) => each.replicas.map((broker) => ({ ...each, broker })));
  const found = await findDirectories(
    cluster,
    replicas,
    brokers.map(({ id }) => id),
  );
  return partitions.map((each) => ({
    ...each,
    logDirs: each.replicas.map((broker) => found.get(replicaKey(each, broker))?.current ?? null),
  }));
}
