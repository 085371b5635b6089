import type { Cluster } from "../../../cluster/client/cluster.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { PARTITIONS_PER_REQUEST_MAX } from "../../../core/model/limits.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../core/wire/api/20_delete_topics.ts";
import {
  createPartitionsRequest, createPartitionsResponse,
} from "../../../core/wire/api/37_create_partitions.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { counted } from "../../shell/units.ts";
import { parseReplicaAssignment } from "../replicas/replica_assignment.ts";
import { changeFactor } from "../replicas/replication_factor.ts";
import { DESCRIPTION_FLAGS, describeTopics } from "./topic_description.ts";
import type { DescribedTopic } from "./topic_description.ts";
import { namesOrPattern } from "./topic_names.ts";

const REQUEST_TIMEOUT_MS = 30_000;

const COLLISION_WARNING =
  "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. " +
  "To avoid issues it is best to use either, but not both.\n";

/** `millrace topics`: the flags of kafka-topics. */
export const topicsCommand: Command = {
  name: "topics",
  summary: "Create, list, describe, alter and delete topics.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    create: { kind: "switch", help: "create the topic named by --topic" },
    list: { kind: "switch", help: "list the names of all topics" },
    describe: { kind: "switch", help: "describe topics: partitions, leaders, configs" },
    alter: { kind: "switch", help: "change the partition count or replication factor of --topic" },
    delete: { kind: "switch", help: "delete the topics that --topic matches" },
    topic: {
      kind: "text",
      value: "NAME",
      help: "topic name; except with --create, also a regex for the whole name, such as 'logs-.*'",
    },
    partitions: { kind: "text", value: "N", help: "number of partitions (default: the broker's)" },
    "replication-factor": {
      kind: "text",
      value: "N",
      help: "replicas per partition (default: the broker's); --alter adds or removes replicas",
    },
    "replica-assignment": {
      kind: "text",
      value: "1:2,2:3",
      help: "brokers for each partition, preferred leader first; with --alter, list all partitions",
    },
    config: { kind: "list", value: "KEY=VALUE", help: "topic config; repeatable" },
    "if-not-exists": { kind: "switch", help: "with --create: succeed if the topic already exists" },
    "if-exists": { kind: "switch", help: "with --alter, --describe, --delete: ignore a missing topic" },
    ...DESCRIPTION_FLAGS,
    "exclude-internal": { kind: "switch", help: "exclude internal topics" },
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
Examples:
  millrace topics --create --topic events --partitions 4 --config retention.ms=86400000
  millrace topics --describe --topic events`,
  async run(flags, _positionals, terminal) {
    const actions = ["create", "list", "describe", "alter", "delete"].filter((name) => flags.switch(name));
    if (actions.length !== 1) {
      throw new UsageError("give exactly one of --create, --list, --describe, --alter, --delete");
    }
    const action = actions[0]!;
    return withCluster(flags, (cluster) => ACTIONS[action]!(cluster, flags, terminal));
  },
};

type Action = (cluster: Cluster, flags: Flags, terminal: Terminal) => Promise<number>;
const ACTIONS: Record<string, Action> = {
  create: createTopic,
  list: listTopics,
  describe: describeMatching,
  alter: alterTopic,
  delete: deleteTopics,
};

async function createTopic(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const name = flags.required("topic", "name the topic to create");
  if (flags.script !== null && /[._]/.test(name)) terminal.out(COLLISION_WARNING);
  const assignment = parseReplicaAssignment(flags);
  const counts = ["partitions", "replication-factor"].filter((flag) => flags.has(flag));
  if (assignment !== null && counts.length > 0) {
    throw new UsageError(`--replica-assignment says it all: leave out --${counts.join(" and --")}`);
  }
  const answer = await cluster.any(
    { request: createTopicsRequest, response: createTopicsResponse },
    {
      topics: [{
        name,
        numPartitions: flags.number("partitions", 1) ?? -1,
        replicationFactor: flags.number("replication-factor", 1) ?? -1,
        assignments: (assignment ?? []).map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
        configs: [...flags.pairs("config")].map(([key, value]) => ({ name: key, value })),
      }],
      timeoutMs: REQUEST_TIMEOUT_MS,
    },
  );
  const topic = answer.topics[0]!;
  if (topic.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS && flags.switch("if-not-exists")) return 0;
  refuse(topic.errorCode, `topic ${name}`, topic.errorMessage);
  terminal.out(flags.switch("json")
    ? `${JSON.stringify({ name, topicId: topic.topicId, partitions: topic.numPartitions })}\n`
    : `Created topic ${name}.\n`);
  return 0;
}

async function allTopics(cluster: Cluster): Promise<DescribedTopic[]> {
  const answer = await cluster.any(
    { request: metadataRequest, response: metadataResponse },
    { topics: cluster.versionOf(metadataRequest) === 0 ? [] : null, allowAutoTopicCreation: false },
  );
  return answer.topics.flatMap((topic) => (topic.name === null ? [] : [{ ...topic, name: topic.name }]))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}

async function matchingTopics(cluster: Cluster, flags: Flags): Promise<DescribedTopic[]> {
  const pattern = topicPattern(flags);
  return (await allTopics(cluster)).filter(({ isInternal, name }) =>
    pattern.test(name) && !(isInternal && flags.switch("exclude-internal")));
}

function topicPattern(flags: Flags): RegExp {
  return namesOrPattern("--topic", flags.text("topic") ?? ".*");
}

async function listTopics(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const names = (await matchingTopics(cluster, flags)).map((topic) => topic.name);
  const lines = names.map((name) => `${name}\n`).join("");
  const text = lines === "" && flags.script !== null ? "\n" : lines;
  terminal.out(flags.switch("json") ? `${JSON.stringify(names)}\n` : text);
  return 0;
}

async function describeMatching(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const topics = await matchingTopics(cluster, flags);
  requireSome(topics, flags);
  return describeTopics(cluster, topics, flags, terminal);
}

async function alterTopic(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  flags.required("topic", "name the topic to alter");
  const factor = flags.number("replication-factor", 1);
  if (factor !== undefined) return alterFactor(cluster, flags, factor, terminal);
  const count = flags.number("partitions", 1);
  if (count === undefined) {
    const text = "--alter changes the number of partitions, or with --replication-factor that of replicas";
    throw new UsageError(`--partitions is missing: ${text}`);
  }
  const assignment = parseReplicaAssignment(flags);
  if (assignment !== null && assignment.length !== count) {
    const what = `--replica-assignment names the brokers of ${assignment.length} partitions`;
    throw new UsageError(`${what}: name those of all ${count}, in their order`);
  }
  const topics = await matchingTopics(cluster, flags);
  requireSome(topics, flags);
  const results = [];
  for (const some of growthBatches(topics, count)) {
    const answer = await cluster.any(
      { request: createPartitionsRequest, response: createPartitionsResponse },
      {
        topics: some.map(({ name, partitions }) => ({
          name,
          count,
          assignments: assignment?.slice(partitions.length).map((brokerIds) => ({ brokerIds })) ?? null,
        })),
        timeoutMs: REQUEST_TIMEOUT_MS,
        validateOnly: false,
      },
    );
    results.push(...answer.results);
  }
  for (const result of results) refuse(result.errorCode, `topic ${result.name}`, result.errorMessage);
  return 0;
}

/** Each batch adds no more partitions than one request may, unless a single topic does. */
function* growthBatches(topics: readonly DescribedTopic[], count: number): Generator<DescribedTopic[]> {
  let [batch, added]: [DescribedTopic[], number] = [[], 0];
  for (const topic of topics) {
    const growth = Math.max(1, count - topic.partitions.length);
    if (batch.length > 0 && added + growth > PARTITIONS_PER_REQUEST_MAX) {
      yield batch;
      [batch, added] = [[], 0];
    }
    batch.push(topic);
    added += growth;
  }
  if (batch.length > 0) yield batch;
}

async function alterFactor(
  cluster: Cluster,
  flags: Flags,
  factor: number,
  terminal: Terminal,
): Promise<number> {
  const others = ["partitions", "replica-assignment"].filter((flag) => flags.has(flag));
  if (others.length > 0) throw new UsageError(`--replication-factor: change --${others[0]} by itself`);
  const all = await allTopics(cluster);
  const pattern = topicPattern(flags);
  const topics = all.filter(({ name }) => pattern.test(name));
  requireSome(topics, flags);
  const partitions = all.flatMap(({ name: topic, partitions: some }) => some.map((each) =>
    ({ topic, partition: each.partitionIndex, replicas: each.replicaNodes, isr: each.isrNodes })));
  const count = await changeFactor(cluster, partitions, topics.map(({ name }) => name), factor);
  if (flags.switch("json")) terminal.out(`${JSON.stringify({ partitions: count })}\n`);
  else if (count === 0) terminal.out(`Every partition has ${factor} already.\n`);
  else terminal.out(`Changing ${counted(count, "partition")}: \`millrace cluster\` shows when all are in sync.\n`);
  return 0;
}

async function deleteTopics(cluster: Cluster, flags: Flags, _terminal: Terminal): Promise<number> {
  flags.required("topic", "name the topic to delete");
  const topics = await matchingTopics(cluster, flags);
  requireSome(topics, flags);
  if (topics.length === 0) return 0;
  const names = topics.map((topic) => topic.name);
  const byName = cluster.versionOf(deleteTopicsRequest) < 6;
  const answer = await cluster.any(
    { request: deleteTopicsRequest, response: deleteTopicsResponse },
    byName
      ? { topicNames: names, timeoutMs: REQUEST_TIMEOUT_MS }
      : { topics: names.map((name) => ({ name, topicId: ZERO_UUID })), timeoutMs: REQUEST_TIMEOUT_MS },
  );
  for (const result of answer.responses) {
    refuse(result.errorCode, `topic ${result.name}`, result.errorMessage);
  }
  return 0;
}

function requireSome(topics: readonly DescribedTopic[], flags: Flags): void {
  const pattern = flags.text("topic");
  if (topics.length > 0 || pattern === undefined || flags.switch("if-exists")) return;
  throw new UsageError(`no topic matches ${pattern}: \`millrace topics --list\` names those that exist`, {
    cause: `Topic '${pattern}' does not exist as expected`, // kafka-topics prints this
  });
}

/** Turns an error code of an answer into the one line that ends the command. */
export function refuse(errorCode: number, what: string, message: string | null): void {
  if (errorCode === ErrorCode.NONE) return;
  const reason = message ?? findErrorMessage(errorCode);
  throw new UsageError(`${what}: ${reason}`, { cause: reason });
}
