/** `Topic.purge` on a server. Each replica has its own files, and any broker may have had one, so all are asked. */
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { Upkeep } from "../../../core/wire/api/1006_maintain_partition.ts";
import type { PurgeOutcome } from "../../../database/erasure/purge.ts";
import type { PurgeResult } from "../api.ts";
import type { BackendTopic } from "../backend.ts";
import { purgeResultOf } from "../streams/purge_result.ts";
import type { PartitionOutcome } from "../streams/purge_result.ts";
import { Unsupported } from "./link.ts";
import type { Link } from "./link.ts";
import { sendUpkeep } from "./partition_requests.ts";
import type { RemoteTarget } from "./remote_target.ts";

/** A broker holds each request for up to a second, so they have a connection of their own. */
const CHANNEL = "purges";
/** A replica that has failed so often is reported. */
const ATTEMPTS_MAX = 3;

type NodeOutcome = PurgeOutcome & { readonly fencedBrokers?: readonly number[] };

interface Places {
  readonly brokers: readonly number[];
  readonly replicas: ReadonlyMap<number, readonly number[]>;
}

export async function purgeReplicas(
  link: Link,
  topic: BackendTopic,
  onProgress: (partitionsDone: number) => void,
): Promise<PurgeResult> {
  const { brokers, replicas } = await placesOf(link, topic);
  const outcomes: PartitionOutcome[] = [];
  /** A node that does not respond is not waited for again in each partition. */
  const silent = new Map<number, NodeOutcome>();
  for (const target of topic.all as readonly RemoteTarget[]) {
    const { highWatermark } = await target.bounds();
    const nodeIds = target.hasErasures ? (replicas.get(target.index) ?? [target.route.nodeId]) : [];
    const purgeOn = async (nodeId: number): Promise<PartitionOutcome> => {
      const outcome = silent.get(nodeId) ?? (await ask(link, target, nodeId, Upkeep.PURGE, highWatermark, silent));
      return { ...outcome, partition: target.index, nodeId };
    };
    // A follower of a tiered log can only purge after its leader.
    const leaderId = target.route.nodeId;
    for (const isLeader of [true, false]) {
      outcomes.push(...(await Promise.all(nodeIds.filter((id) => (id === leaderId) === isLeader).map(purgeOn))));
    }
    onProgress(target.index + 1);
  }
  const first = topic.all[0] as RemoteTarget;
  const askFormer = async (nodeId: number): Promise<PartitionOutcome & NodeOutcome> => ({
    ...(await ask(link, first, nodeId, Upkeep.PURGE_FORMER, 0, silent)),
    partition: null,
    nodeId,
  });
  const former = await Promise.all(brokers.filter((id) => first.hasErasures && !silent.has(id)).map(askFormer));
  outcomes.push(...former);
  for (const nodeId of new Set(former.flatMap(({ fencedBrokers }) => fencedBrokers ?? []))) {
    if (outcomes.some((each) => each.nodeId === nodeId)) continue;
    const reason = `node ${nodeId} is down, and may have a former replica: start it, or remove it and wipe its disks`;
    outcomes.push({ left: [reason], rewrittenBytes: 0, partition: null, nodeId });
  }
  return purgeResultOf(outcomes);
}

function placesOf({ operations }: Link, { id, name }: BackendTopic): Promise<Places> {
  return operations.run((operation) =>
    operation.callAny(async (client) => {
      const request = { topics: [{ name, topicId: id }], allowAutoTopicCreation: false };
      const { brokers, topics } = await client.call({ request: metadataRequest, response: metadataResponse }, request);
      const { errorCode, partitions } = topics[0]!;
      refuseError(errorCode, `topic ${name}`);
      return {
        brokers: brokers.map(({ nodeId }) => nodeId),
        replicas: new Map(partitions.map(({ partitionIndex, replicaNodes }) => [partitionIndex, replicaNodes])),
      };
    }),
  );
}

function ask(
  { cluster, operations }: Link,
  { route }: RemoteTarget,
  nodeId: number,
  upkeep: number,
  offset: number,
  silent: Map<number, NodeOutcome>,
): Promise<NodeOutcome> {
  return operations.run(async (operation) => {
    const untilDone = async (): Promise<NodeOutcome> => {
      for (; ; operation.progressed()) {
        const client = await operation.during(cluster.broker(nodeId, CHANNEL));
        const response = await operation.during(sendUpkeep(client, route, "purge", upkeep, offset));
        if (!response.isRunning) return response;
      }
    };
    for (let attempt = 1; ; attempt++) {
      try {
        return await untilDone();
      } catch (error) {
        const errorCode = error instanceof KafkaError ? error.errorCode : null;
        if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) throw error;
        if (error instanceof Unsupported && !cluster.hasSeveralBrokers) throw error;
        // It rejects if the connection was closed.
        await operation.pause(error as Error);
        if (attempt < ATTEMPTS_MAX) continue;
        const reason = `node ${nodeId} could not purge now, and does so when it is back in service`;
        const outcome = { left: [`${reason} (${(error as Error).message})`], rewrittenBytes: 0 };
        if (errorCode === null || errorCode === ErrorCode.NETWORK_EXCEPTION) silent.set(nodeId, outcome);
        return outcome;
      }
    }
  });
}
