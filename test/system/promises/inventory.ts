/** Lists the contents of a data directory, as reported by a broker and by the embedded log API. */
import type { Client } from "../../../engine/cluster/client/client.ts";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import * as batch from "../../../engine/core/model/record_batch.ts";
import { ask, must } from "./asking.ts";
import type { Value } from "./asking.ts";

/** The public API of any release. */
export type Api = typeof import("../../../engine/embed/index.ts");

export interface Inventory {
  /** The state that a broker reports, as plain JSON, without the fields that vary between starts. */
  readonly told: Value;
  /** All records and the offsets visible under read_committed, keyed by partition, such as `orders-0`. */
  readonly records: Record<string, PartitionRecords>;
}

export interface PartitionRecords {
  readonly all: readonly string[];
  readonly committed: readonly number[];
}

export interface TopicPlace {
  readonly name: string;
  readonly topicId: string;
  readonly partitions: number;
}

interface Metadata {
  readonly clusterId: string;
  readonly topics: readonly { name: string; topicId: string; isInternal: boolean; partitions: readonly unknown[] }[];
}

export async function topicsOf(client: Client): Promise<TopicPlace[]> {
  const { topics } = await must<Metadata>(client, "Metadata", { topics: null });
  return topics
    .filter(({ isInternal }) => !isInternal)
    .map(({ name, partitions, topicId }) => ({ name, topicId, partitions: partitions.length }))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}

export async function tellAll(client: Client): Promise<Value> {
  const { clusterId } = await must<Metadata>(client, "Metadata", { topics: [] });
  const topics = await topicsOf(client);
  const told = {
    clusterId,
    topics,
    offsets: await offsetsOf(client, topics),
    batches: await batchesOf(client, topics),
    configs: await configsOf(client),
    quotas: (await must(client, "DescribeClientQuotas", { components: [], strict: false }))["entries"],
    users: (await must(client, "DescribeUserScramCredentials", { users: null }))["results"],
    transactions: await transactionsOf(client),
    ...(await groupsOf(client, topics)),
  };
  return plain(told) as Value;
}

/** Returns each partition's start offset, end offset and last stable offset. */
async function offsetsOf(client: Client, topics: readonly TopicPlace[]): Promise<Value> {
  const found: Record<string, number[]> = {};
  for (const [timestamp, isolationLevel] of [
    [-2, 0],
    [-1, 0],
    [-1, 1],
  ] as const) {
    const asked = topics.map(({ name, partitions }) => ({
      name,
      partitions: Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, timestamp })),
    }));
    const response = await must<{
      topics: { name: string; partitions: { partitionIndex: number; offset: number }[] }[];
    }>(client, "ListOffsets", { replicaId: -1, isolationLevel, topics: asked, timeoutMs: 60_000 });
    for (const { name, partitions } of response.topics) {
      for (const { partitionIndex, offset } of partitions) (found[`${name}-${partitionIndex}`] ??= []).push(offset);
    }
  }
  return found;
}

/** Describes each fetched batch by its offsets, attributes and CRC, which covers the producer's data. */
async function batchesOf(client: Client, topics: readonly TopicPlace[]): Promise<Value> {
  const found: Record<string, string[]> = {};
  for (const { name, partitions, topicId } of topics) {
    const starts = await offsetsOf(client, [{ name, partitions, topicId }]);
    for (let partition = 0; partition < partitions; partition++) {
      const [fetchOffset] = starts[`${name}-${partition}`] as number[];
      const asked = [{ topicId, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 << 26 }] }];
      const response = await must<{ responses: { partitions: { records: Uint8Array }[] }[] }>(client, "Fetch", {
        maxWaitMs: 0,
        minBytes: 0,
        topics: asked,
      });
      const bytes = response.responses[0]?.partitions[0]?.records ?? new Uint8Array();
      found[`${name}-${partition}`] = [...batchesIn(bytes, 0, bytes.length)].map(({ start }) => {
        const offsets = `${batch.baseOffsetOf(bytes, start)}-${batch.lastOffsetOf(bytes, start)}`;
        return `${offsets} ${batch.attributesOf(bytes, start)} ${(batch.crcOf(bytes, start) >>> 0).toString(16)}`;
      });
    }
  }
  return found;
}

/** The ConfigSource values for server.properties and for defaults. A data directory stores neither. */
const NOT_STORED = [4, 5];

interface Described {
  readonly results: readonly {
    readonly resourceType: number;
    readonly resourceName: string;
    readonly configs: readonly { name: string; value: string | null; configSource: number }[];
  }[];
}

/** Returns the stored configs of every resource. */
async function configsOf(client: Client): Promise<Value> {
  const types = [2, 4, 16, 32];
  const { configResources } = await must<{ configResources: { resourceName: string; resourceType: number }[] }>(
    client,
    "ListConfigResources",
    { resourceTypes: types },
  );
  const resources = [...configResources, { resourceType: 4, resourceName: "" }].map(
    ({ resourceName, resourceType }) => ({ resourceType, resourceName, configurationKeys: null }),
  );
  const { results } = await must<Described>(client, "DescribeConfigs", { resources });
  return Object.fromEntries(
    results
      .map(({ configs, resourceName, resourceType }) => {
        const set = configs.filter(({ configSource }) => !NOT_STORED.includes(configSource));
        const values = Object.fromEntries(set.map(({ name, value }) => [name, value]));
        return [`${resourceType} ${resourceName}`, values] as const;
      })
      .sort(([one], [other]) => (one < other ? -1 : 1)),
  );
}

async function transactionsOf(client: Client): Promise<unknown> {
  const { transactionStates } = await must<{ transactionStates: { transactionalId: string }[] }>(
    client,
    "ListTransactions",
    { stateFilters: [], producerIdFilters: [] },
  );
  const transactionalIds = transactionStates.map(({ transactionalId }) => transactionalId).sort();
  return (await must(client, "DescribeTransactions", { transactionalIds }))["transactionStates"];
}

async function groupsOf(client: Client, topics: readonly TopicPlace[]): Promise<Value> {
  const { groups } = await must<{ groups: { groupId: string; groupType: string }[] }>(client, "ListGroups", {
    statesFilter: [],
    typesFilter: [],
  });
  groups.sort((one, other) => (one.groupId < other.groupId ? -1 : 1));
  const ids = (type: string): string[] =>
    groups.filter(({ groupType }) => groupType === type).map(({ groupId }) => groupId);
  const describe = async (apiName: string, request: Value) =>
    (await must(client, apiName, { ...request, includeAuthorizedOperations: false }))["groups"];
  const committed = [...ids("classic"), ...ids("consumer")].map((groupId) => ({ groupId, topics: null }));
  const shares = ids("share").map((groupId) => ({ groupId, topics: null }));
  return {
    groups,
    classic: await describe("DescribeGroups", { groups: ids("classic") }),
    consumer: await describe("ConsumerGroupDescribe", { groupIds: ids("consumer") }),
    share: await describe("ShareGroupDescribe", { groupIds: ids("share") }),
    committed: (await must(client, "OffsetFetch", { groups: committed, requireStable: false }))["groups"],
    shareOffsets: (await must(client, "DescribeShareGroupOffsets", { groups: shares }))["groups"],
    shareStates: await shareStatesOf(client, ids("share"), topics),
  };
}

/** Returns which records of each share group are acknowledged, released or in flight. */
async function shareStatesOf(
  client: Client,
  groupIds: readonly string[],
  topics: readonly TopicPlace[],
): Promise<unknown> {
  const asked = topics
    .filter(({ name }) => name === "for-sharing")
    .map(({ topicId }) => ({ topicId, partitions: [{ partition: 0, leaderEpoch: -1 }] }));
  return Promise.all(
    groupIds.map(async (groupId) => {
      return (await ask(client, "ReadShareGroupState", { groupId, topics: asked }))["results"];
    }),
  );
}

/** Leader epochs increase after an unclean shutdown, and host names depend on the machine. */
const OF_THIS_START = ["leaderEpoch", "clientHost", "throttleTimeMs"];

/** Decodes bytes as text, and drops the fields that vary between starts. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return text(value);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).filter(([name]) => !OF_THIS_START.includes(name));
  return Object.fromEntries(fields.map(([name, inner]) => [name, plain(inner)]));
}

function text(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : new TextDecoder().decode(bytes);
}

/** Reads all records with the given release's `openLog`. Nothing else may have the directory open. */
export async function readAll(
  { openLog }: Pick<Api, "openLog">,
  dir: string,
  topics: readonly TopicPlace[],
  properties: Readonly<Record<string, string>>,
): Promise<Inventory["records"]> {
  const found: Record<string, PartitionRecords> = {};
  await using _open = await openLog({ dir, topic: topics[0]!.name, properties });
  for (const { name, partitions } of topics) {
    for (let partition = 0; partition < partitions; partition++) {
      await using log = await openLog({ dir, topic: name, partition, properties });
      const all: string[] = [];
      const committed: number[] = [];
      for await (const { headers, key, offset, timestamp, value } of log.read({ isolation: "uncommitted" })) {
        const named = headers.map((header) => [header.key, text(header.value)]);
        all.push(JSON.stringify([offset, timestamp, text(key), text(value), ...named]));
      }
      for await (const { offset } of log.read({ isolation: "committed" })) committed.push(offset);
      found[`${name}-${partition}`] = { all, committed };
    }
  }
  return found;
}
