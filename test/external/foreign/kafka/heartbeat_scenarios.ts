/**
 * Requests for consumer and streams groups, and the API versions of Kafka 4.4, whose responses must be the same from
 * both brokers. The topic "t" has two partitions.
 */
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { topologyOf } from "../../../support/group/streams/topologies.ts";
import { numberedId } from "../../../support/images.ts";
import type { Json, Teller } from "./group_stories.ts";

/** No assignment is delayed, so that responses do not depend on timing. */
export const HEARTBEAT_PROPERTIES = {
  "group.consumer.assignment.interval.ms": "0",
  "group.consumer.max.size": "2",
  "group.streams.assignment.interval.ms": "0",
  "group.streams.initial.rebalance.delay.ms": "0",
  "group.streams.max.size": "2",
  "group.streams.num.standby.replicas": "1",
  "group.streams.rack.aware.assignment.tags": "zone",
  "transaction.state.log.num.partitions": "1",
};

const GROUP_RESOURCE = 32;
const listIn = (response: Json, name: string): Json[] => response[name] as Json[];
const NO_TASKS = { activeTasks: [], standbyTasks: [], warmupTasks: [] };

/** Sends a heartbeat and records the response, except for the texts of statuses. */
async function streamsBeat(
  teller: Teller,
  groupId: string,
  memberId: string,
  fields: Json,
  version = 1,
): Promise<Json> {
  const request = { groupId, memberId, endpointInformationEpoch: 0, ...fields };
  const response = await teller.start("app", "StreamsGroupHeartbeat", version, request);
  const status = response["errorCode"] === 0 ? listIn(response, "status").map((one) => one["statusCode"]) : null;
  teller.tell(`${memberId} at ${String(fields["memberEpoch"])}`, { ...response, status });
  return response;
}

function streamsJoin(fields: Json): Json {
  const topology = topologyOf({ reads: ["t"] });
  return { memberEpoch: 0, rebalanceTimeoutMs: 60_000, processId: "p", topology, ...NO_TASKS, ...fields };
}

function describeStreams(teller: Teller, groupId: string, version = 1): Promise<Json> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false, includeTopologyDescription: version >= 1 };
  return teller.ask("admin", "StreamsGroupDescribe", version, request);
}

async function staticStreamsMember(teller: Teller): Promise<void> {
  const beat = (memberId: string, fields: Json, version = 1) =>
    streamsBeat(teller, "static", memberId, { instanceId: "one", ...fields }, version);
  const taskOffsets = [1, 0].map((partition) => ({ subtopologyId: "0", partition, offset: 5 }));
  await beat("m1", streamsJoin({ taskOffsets }));
  await beat("m1", { memberEpoch: 2, taskEndOffsets: taskOffsets }, 0);
  await beat("m1", { memberEpoch: 2, taskOffsets: [...taskOffsets, ...taskOffsets] });
  for (const version of [0, 1]) await describeStreams(teller, "static", version);
  await beat("m2", streamsJoin({}));
  await beat("m2", { memberEpoch: 2 });
  await beat("m1", { memberEpoch: -2, instanceId: null });
  await beat("m1", { memberEpoch: -2, instanceId: "two" });
  await beat("m1", { memberEpoch: -2 });
  await describeStreams(teller, "static");
  await beat("m2", streamsJoin({ rebalanceTimeoutMs: 50_000 }));
  await beat("m1", { memberEpoch: 2 });
  await beat("m2", { memberEpoch: -2 });
  await beat("m3", streamsJoin({ clientTags: [{ key: "zone", value: "a" }] }));
  await describeStreams(teller, "static");
  const topologyDescription = { subtopologies: [], globalStores: [] };
  const update = { groupId: "static", memberId: "m3", topologyEpoch: 0, topologyDescription };
  await teller.ask("app", "StreamsGroupTopologyDescriptionUpdate", 0, update);
  await teller.ask("admin", "DeleteGroups", 3, { groupsNames: ["static", "absent"] });
  await beat("m3", { memberEpoch: -1 });
  await describeStreams(teller, "static");
  await teller.ask("admin", "DeleteGroups", 3, { groupsNames: ["static"] });
}

/** The second member comes, keeps a standby of the only task, and takes that task over. */
async function standbyPromotion(teller: Teller): Promise<void> {
  const topics = ["single", "single-state"].map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }));
  const creation = { topics: topics.map((topic) => ({ ...topic, assignments: [], configs: [] })), timeoutMs: 120_000 };
  await teller.start("admin", "CreateTopics", 7, creation);
  const topology = topologyOf({ reads: ["single"], keeps: ["single-state"] });
  const hasTasks = (response: Json): boolean => listIn(response, "activeTasks").length > 0;
  const probe = { groupId: "probe", memberId: "m", endpointInformationEpoch: 0, ...streamsJoin({ topology }) };
  await teller.until("app", "StreamsGroupHeartbeat", 1, probe, hasTasks);
  const beat = (memberId: string, fields: Json) => streamsBeat(teller, "roles", memberId, fields);
  await beat("m1", streamsJoin({ topology, processId: "p1" }));
  const { activeTasks, memberEpoch, standbyTasks } = await beat("m2", streamsJoin({ topology, processId: "p2" }));
  await beat("m3", streamsJoin({ topology, processId: "p3" }));
  await beat("m1", { memberEpoch: -1 });
  await beat("m2", { memberEpoch, activeTasks, standbyTasks, warmupTasks: [] });
  await describeStreams(teller, "roles");
}

async function staticConsumers(teller: Teller): Promise<void> {
  const groupId = "consumers";
  const beat = async (memberId: string, instanceId: string, fields: Json): Promise<void> => {
    const request = { groupId, memberId, instanceId, ...fields };
    const { errorCode, memberEpoch } = await teller.start("app", "ConsumerGroupHeartbeat", 1, request);
    const described = { groupIds: [groupId], includeAuthorizedOperations: false };
    const [group] = listIn(await teller.start("admin", "ConsumerGroupDescribe", 1, described), "groups");
    teller.tell(memberId, { errorCode, memberEpoch, ...group, members: listIn(group!, "members").length });
  };
  const joining = { memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames: ["t"], topicPartitions: [] };
  await beat("m1", "one", joining);
  await beat("m2", "two", joining);
  await beat("m3", "one", joining);
  await beat("m1", "one", { memberEpoch: -2 });
  await beat("m3", "three", joining);
  await beat("m3", "one", { ...joining, serverAssignor: "range" });
  await beat("m3", "one", { memberEpoch: -1 });
  await beat("m2", "two", { memberEpoch: -1 });
}

async function transactionalOffsets(teller: Teller): Promise<void> {
  const isDone = (response: Json): boolean => response["errorCode"] === ErrorCode.NONE;
  const transactionalId = "offsets";
  await teller.until("app", "FindCoordinator", 3, { key: transactionalId, keyType: 1 }, isDone);
  const init = { transactionalId, transactionTimeoutMs: 60_000 };
  const { producerEpoch, producerId } = await teller.until("app", "InitProducerId", 2, init, isDone);
  const [topic] = listIn(await teller.start("app", "Metadata", 12, { topics: [{ name: "t" }] }), "topics");
  const joining = { memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames: ["t"], topicPartitions: [] };
  await teller.start("app", "ConsumerGroupHeartbeat", 1, { groupId: "members", memberId: "m1", ...joining });
  const commit = async (version: number, fields: Json, topicId = topic!["topicId"], partitionIndex = 0) => {
    const partitions = [{ partitionIndex, committedOffset: 1, committedMetadata: "" }];
    const request = { transactionalId, producerId, producerEpoch, groupId: "members", memberId: "m1", ...fields };
    const topics = [{ name: "t", topicId, partitions }];
    const response = await teller.start("app", "TxnOffsetCommit", version, { ...request, topics });
    const [result] = listIn(response, "topics");
    teller.tell(`version ${version}`, { ...result, topicId: result!["topicId"] === topicId });
  };
  for (const version of [5, 6]) {
    for (const epoch of [2, 1, 3]) await commit(version, { generationIdOrMemberEpoch: epoch });
    await commit(version, { generationIdOrMemberEpoch: 2, groupId: "absent" });
    await commit(version, { generationIdOrMemberEpoch: 2 }, topic!["topicId"], 9);
  }
  await commit(6, { generationIdOrMemberEpoch: 2 }, numberedId(7));
}

async function misroutedClient(teller: Teller): Promise<void> {
  const { clusterId, controllerId: nodeId } = await teller.start("app", "Metadata", 12, { topics: [] });
  const cases = [
    {},
    { clusterId, nodeId },
    { clusterId },
    { nodeId },
    { clusterId, nodeId: 99 },
    { clusterId: "x", nodeId },
  ];
  for (const ids of cases) {
    const request = { clientSoftwareName: "check", clientSoftwareVersion: "1", ...ids };
    const response = await teller.start("app", "ApiVersions", 5, request);
    teller.tell("ApiVersions", { errorCode: response["errorCode"], hasKeys: listIn(response, "apiKeys").length > 0 });
  }
}

async function groupConfigs(teller: Teller): Promise<void> {
  const resource = { resourceType: GROUP_RESOURCE, resourceName: "configured" };
  for (const [name, value] of [
    ["streams.assignor.name", "sticky"],
    ["streams.assignor.name", "other"],
    ["streams.rack.aware.assignment.tags", "a,b"],
    ["streams.rack.aware.assignment.tags", "a,a"],
    ["streams.num.warmup.replicas", "20"],
    ["streams.num.warmup.replicas", "21"],
    ["streams.task.offset.interval.ms", "14999"],
    ["streams.acceptable.recovery.lag", "0"],
    ["share.assignor.offload.enable", "false"],
  ]) {
    const resources = [{ ...resource, configs: [{ name, value, configOperation: 0 }] }];
    await teller.ask("admin", "IncrementalAlterConfigs", 1, { resources, validateOnly: true });
  }
  const request = { resources: [{ ...resource, configurationKeys: null }], includeSynonyms: true };
  await teller.ask("admin", "DescribeConfigs", 4, request);
}

export const HEARTBEAT_SCENARIOS: Readonly<Record<string, (teller: Teller) => Promise<void>>> = {
  "a static member of a streams group": staticStreamsMember,
  "a standby that becomes active": standbyPromotion,
  "static members of a full consumer group": staticConsumers,
  "transactional offsets by topic name and ID": transactionalOffsets,
  "a client that names the node it expects": misroutedClient,
  "group configs": groupConfigs,
};
