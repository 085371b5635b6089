/** Tests the responses that clients get while leaders and coordinators move. */
import { expect, spyOn, test } from "bun:test";
import { LISTED_MS } from "../../engine/cluster/replication/lost_leaders.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../engine/core/wire/api/02_list_offsets.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../engine/core/wire/api/10_find_coordinator.ts";
import { joinGroupRequest, joinGroupResponse } from "../../engine/core/wire/api/11_join_group.ts";
import { heartbeatRequest, heartbeatResponse } from "../../engine/core/wire/api/12_heartbeat.ts";
import { syncGroupRequest, syncGroupResponse } from "../../engine/core/wire/api/14_sync_group.ts";
import { describeClusterRequest, describeClusterResponse } from "../../engine/core/wire/api/60_describe_cluster.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import { makeBatch } from "../support/log_harness.ts";
import { ClusterHarness } from "./cluster_harness.ts";
import { PORT } from "./world.ts";

const OFFSETS = "__consumer_offsets";
const FIND = { request: findCoordinatorRequest, response: findCoordinatorResponse };
const JOIN = { request: joinGroupRequest, response: joinGroupResponse };
/** The last JoinGroup version that admits a member on its first request. */
const JOIN_AT_ONCE = 3;

function withRecord(): ClusterHarness {
  const harness = new ClusterHarness(71, 3, {
    "offsets.topic.num.partitions": "1",
    "group.initial.rebalance.delay.ms": "0",
  });
  harness.createTopic("t", [[1, 2, 3]]);
  expect(harness.produce("t", "one").errorCode).toBe(0);
  return harness;
}

function killLeader(harness: ClusterHarness): void {
  harness.node(1).kill();
  harness.until(() => [2, 3].every((id) => harness.node(id).store!.image.topic("t")!.partitions[0]!.leader === 2));
}

test("a broker that does not lead names the new leader, and the dead one is listed no more", () => {
  const harness = withRecord();
  killLeader(harness);
  const topicId = harness.cluster.image.topic("t")!.id;
  const currentLeader = { leaderId: 2, leaderEpoch: harness.partition("t").leaderEpoch };
  const nodeEndpoints = [{ nodeId: 2, host: "n2", port: PORT }];
  const topicData = [{ topicId, partitionData: [{ index: 0, records: [makeBatch(["two"])] }] }];
  expect(
    harness.call(3, { request: produceRequest, response: produceResponse }, { acks: -1, timeoutMs: 1_000, topicData }),
  ).toMatchObject({
    nodeEndpoints,
    responses: [{ partitionResponses: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, currentLeader }] }],
  });
  const topics = [
    { topicId, partitions: [{ partition: 0, currentLeaderEpoch: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] },
  ];
  expect(
    harness.call(3, { request: fetchRequest, response: fetchResponse }, { maxWaitMs: 0, minBytes: 0, topics }),
  ).toMatchObject({
    nodeEndpoints,
    responses: [{ partitions: [{ errorCode: ErrorCode.FENCED_LEADER_EPOCH, currentLeader }] }],
  });
  harness.world.time.advance(LISTED_MS);
  const metadata = harness.call(
    3,
    { request: metadataRequest, response: metadataResponse },
    { topics: [{ name: "t" }] },
  );
  expect(metadata.topics[0]!.partitions).toMatchObject([{ ...currentLeader, isrNodes: [2, 3], offlineReplicas: [1] }]);
  const described = harness.call(
    3,
    { request: describeClusterRequest, response: describeClusterResponse },
    { includeClusterAuthorizedOperations: false },
  );
  for (const { brokers } of [metadata, described]) expect(brokers.map(({ host }) => host).sort()).toEqual(["n2", "n3"]);
});

test("a new leader tells no latest offset until it knows what is committed", () => {
  const harness = withRecord();
  for (const other of ["n1", "n2"]) harness.world.network.cut("n3", other);
  harness.produce("t", "two", 0, 1);
  harness.until(() => harness.valuesAt(2, "t")!.length === 2);
  killLeader(harness);
  const latest = (version?: number) => {
    const body = { replicaId: -1, topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }] };
    return harness.call(2, { request: listOffsetsRequest, response: listOffsetsResponse }, body, version).topics[0]!
      .partitions[0]!;
  };
  expect([latest().errorCode, latest(4).errorCode]).toEqual([
    ErrorCode.OFFSET_NOT_AVAILABLE,
    ErrorCode.LEADER_NOT_AVAILABLE,
  ]);
  harness.world.network.mendAll();
  harness.until(() => harness.node(2).store!.partitions.find("t", 0)!.highWatermark === 2);
  expect(latest()).toMatchObject({ errorCode: 0, offset: 2 });
});

/** Retries while the coordinator loads. */
function loaded<Response extends { errorCode: number }>(harness: ClusterHarness, ask: () => Response): Response {
  let response = ask();
  for (let tries = 0; response.errorCode !== 0 && tries < 30; tries++) {
    harness.world.time.advance(100);
    response = ask();
  }
  expect(response.errorCode).toBe(0);
  return response;
}

/** Each function joins a group at broker `at`, and returns a function that sends the member's heartbeat. */
const MEMBERS: Record<string, (harness: ClusterHarness, at: number) => (id: number) => { errorCode: number }> = {
  classic: (harness, at) => {
    const protocols = [{ name: "range", metadata: new Uint8Array() }];
    const asked = {
      groupId: "g",
      memberId: "",
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      protocolType: "other",
      protocols,
    };
    const { generationId, memberId } = loaded(harness, () => harness.call(at, JOIN, asked, JOIN_AT_ONCE));
    const member = { groupId: "g", generationId, memberId };
    const assignments = [{ memberId, assignment: Uint8Array.of(1) }];
    harness.call(at, { request: syncGroupRequest, response: syncGroupResponse }, { ...member, assignments }, 3);
    return (id) => harness.call(id, { request: heartbeatRequest, response: heartbeatResponse }, member);
  },
  consumer: (harness, at) => {
    const beat = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
    const member = { groupId: "g", memberId: "m" };
    const first = {
      ...member,
      memberEpoch: 0,
      rebalanceTimeoutMs: 30_000,
      subscribedTopicNames: ["t"],
      topicPartitions: [],
    };
    const { memberEpoch } = loaded(harness, () => harness.call(at, beat, first));
    return (id) => harness.call(id, beat, { ...member, memberEpoch });
  },
};

test.each(Object.keys(MEMBERS))(
  "a member of a %s group is sent away by the old coordinator, and known to the new one",
  (protocol) => {
    const harness = withRecord();
    const find = (at: number) =>
      loaded(harness, () => harness.call(at, FIND, { keyType: 0, coordinatorKeys: ["g"] }).coordinators[0]!).nodeId;
    const old = harness.node(find(1));
    const beat = MEMBERS[protocol]!(harness, old.id);
    const { controller } = harness.cluster;
    const heartbeat = controller.heartbeat.bind(controller);
    // The old coordinator is fenced, and still follows the metadata.
    using _ = spyOn(controller, "heartbeat").mockImplementation((one) =>
      one.brokerId === old.id ? new Promise(() => {}) : heartbeat(one),
    );
    harness.until(() => old.store!.image.topic(OFFSETS)!.partitions[0]!.leader !== old.id);
    expect(beat(old.id).errorCode).toBe(ErrorCode.NOT_COORDINATOR);
    const next = find(old.id);
    expect(next).toBe(harness.partition(OFFSETS).leader);
    loaded(harness, () => beat(next));
  },
);
