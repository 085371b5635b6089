/** Three combined nodes at their default settings, one on each machine. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Client } from "../../engine/cluster/client/client.ts";
import { formatProperties } from "../../engine/core/config/properties.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { electLeadersRequest, electLeadersResponse } from "../../engine/core/wire/api/43_elect_leaders.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../engine/core/wire/api/55_describe_quorum.ts";
import type { Fields, InputOfFields, Message, ValueOfFields } from "../../engine/core/wire/schema.ts";
import { mustRun } from "../../test/support/programs/process.ts";
import type { Kind } from "../nodes/trio.ts";
import { hostOf } from "./machine.ts";
import type { Machine } from "./machine.ts";

export const NODE_IDS = [1, 2, 3];
const PORT = 9092;
const CONTROLLER_PORT = 9093;
export const SERVERS = NODE_IDS.map((id) => `${hostOf(id)}:${PORT}`).join();
/** Each node leads two partitions, with its followers in either order. */
const REPLICAS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
  [1, 3, 2],
  [2, 1, 3],
  [3, 2, 1],
];
/** Covers a sick broker's longest probation. */
const HEAL_MS_MAX = 660_000;
const POLL_MS = 250;
/** Polls are closer together while a quick move of the leaders is expected. */
const MOVE_WATCH_MS = 3_000;
const MOVE_POLL_MS = 50;

type Partitions = ValueOfFields<typeof metadataResponse.fields>["topics"][number]["partitions"];

export function preferredLeaderOf(partition: number): number {
  return REPLICAS[partition]![0]!;
}

export async function startNodes(kind: Kind, dir: string, machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) {
    const file = join(dir, `${kind.name}${machine.id}.properties`);
    const host = hostOf(machine.id);
    const properties = {
      "process.roles": "broker,controller",
      "node.id": String(machine.id),
      "controller.quorum.voters": NODE_IDS.map((id) => `${id}@${hostOf(id)}:${CONTROLLER_PORT}`).join(),
      "controller.listener.names": "CONTROLLER",
      listeners: `PLAINTEXT://${host}:${PORT},CONTROLLER://${host}:${CONTROLLER_PORT}`,
      "log.dirs": join(machine.disk, kind.name),
      "min.insync.replicas": "2",
      "offsets.topic.replication.factor": "3",
      ...kind.properties,
    };
    writeFileSync(file, formatProperties(Object.entries(properties)));
    await mustRun(machine.inside(kind.format(file)));
    machine.startNode(kind.serve(file));
  }
}

export async function createTopics(names: readonly string[]): Promise<void> {
  const assignments = REPLICAS.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
  const topics = names.map((name) => ({ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }));
  await until("the topics exist", async () => {
    await ask(1, createTopicsRequest, createTopicsResponse, { topics, timeoutMs: 30_000 });
    return (await partitionsOn(1)).length >= names.length * REPLICAS.length;
  });
}

/** Waits for full ISRs and preferred leaders. Returns the ID of the active controller. */
export async function makeWhole(): Promise<number> {
  for (const id of NODE_IDS) {
    await until("the cluster is whole", async () => {
      const partitions = await partitionsOn(id);
      if (partitions.some(({ isrNodes }) => isrNodes.length < NODE_IDS.length)) return false;
      if (partitions.every(({ leaderId, replicaNodes }) => leaderId === replicaNodes[0])) return true;
      await ask(id, electLeadersRequest, electLeadersResponse, { electionType: 0, topicPartitions: null });
      return false;
    });
  }
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  return (await ask(1, describeQuorumRequest, describeQuorumResponse, { topics })).topics[0]!.partitions[0]!.leaderId;
}

export interface Changes {
  /** How often a replica was seen to leave an ISR. */
  removals: number;
  leaderChanges: number;
  /** When the sick node was first seen to lead nothing; null: never. */
  movedMs: number | null;
}

/** Polls a node's metadata for `seconds`. */
export async function watchChanges(nodeId: number, sickId: number, seconds: number): Promise<Changes> {
  const changes: Changes = { removals: 0, leaderChanges: 0, movedMs: null };
  const beganMs = performance.now();
  const elapsedMs = (): number => Math.round(performance.now() - beganMs);
  for (let before = await partitionsOn(nodeId); elapsedMs() < seconds * 1_000;) {
    await Bun.sleep(changes.movedMs === null && elapsedMs() < MOVE_WATCH_MS ? MOVE_POLL_MS : POLL_MS);
    const now = await partitionsOn(nodeId);
    if (now.every(({ leaderId }) => leaderId !== sickId)) changes.movedMs ??= elapsedMs();
    for (const [at, { isrNodes, leaderId }] of before.entries()) {
      changes.removals += isrNodes.filter((id) => !now[at]!.isrNodes.includes(id)).length;
      changes.leaderChanges += Number(leaderId !== now[at]!.leaderId);
    }
    before = now;
  }
  return changes;
}

/** In the order of their topics' names and their indexes. */
async function partitionsOn(nodeId: number): Promise<Partitions> {
  const { topics } = await ask(nodeId, metadataRequest, metadataResponse, { topics: null });
  return topics
    .toSorted((one, other) => one.name!.localeCompare(other.name!))
    .flatMap(({ partitions }) => partitions.toSorted((one, other) => one.partitionIndex - other.partitionIndex));
}

async function ask<Q extends Fields, S extends Fields>(
  nodeId: number,
  request: Message<Q>,
  response: Message<S>,
  value: InputOfFields<Q>,
): Promise<ValueOfFields<S>> {
  const client = await Client.connect({ host: hostOf(nodeId), port: PORT, clientId: "sick" });
  return client.call({ request, response }, value).finally(() => client.close());
}

/** A node that is starting or recovering refuses connections, so errors are retried too. */
async function until(what: string, isTrue: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + HEAL_MS_MAX;
  for (;;) {
    const outcome = await isTrue().catch((error: Error) => error);
    if (outcome === true) return;
    if (performance.now() > endMs) throw new Error(`gave up waiting until ${what}`, { cause: outcome });
    await Bun.sleep(POLL_MS);
  }
}
