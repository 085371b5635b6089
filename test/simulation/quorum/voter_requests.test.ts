/** How a voter handles unusual requests and disk errors. */
import { describe, expect, test } from "bun:test";
import { METADATA_TOPIC_ID, ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { QuorumRequests } from "../../../engine/cluster/raft/quorum_requests.ts";
import { numberedId } from "../../support/images.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { CLUSTER_ID, Quorum, setting } from "./voters.ts";

const quorum = new Quorum().start();
const leader = quorum.leader();
const follower = quorum.nodes.find((node) => node !== leader)!;
const { epoch } = leader;
const wait = <Value>(response: Value | Promise<Value>) => quorum.world.wait(Promise.resolve(response), 5000);

const ballot = {
  partitionIndex: 0,
  replicaEpoch: epoch,
  replicaId: follower.id,
  replicaDirectoryId: follower.directoryId,
  voterDirectoryId: ZERO_UUID,
  lastOffsetEpoch: 0,
  lastOffset: 0,
  preVote: false,
};

function vote(
  change: Partial<typeof ballot>,
  clusterId: string | null = CLUSTER_ID,
  topicName = "__cluster_metadata",
): object {
  const topics = [{ topicName, partitions: [{ ...ballot, ...change }] }];
  const response = wait(leader.voter!.requests.vote({ clusterId, history: null, voterId: leader.id, topics }, 2));
  const part = response.topics[0]?.partitions[0];
  return { whole: response.errorCode, part: part?.errorCode ?? null, isGranted: part?.voteGranted ?? null };
}

describe("a request to vote", () => {
  test("of another cluster or another log is refused as a whole", () => {
    expect(vote({}, "another")).toEqual({ whole: ErrorCode.INCONSISTENT_CLUSTER_ID, part: null, isGranted: null });
    expect(vote({}, CLUSTER_ID, "orders")).toEqual({ whole: ErrorCode.INVALID_REQUEST, part: null, isGranted: null });
  });

  test.each([
    ["of the past", { replicaEpoch: epoch - 1, preVote: true }, ErrorCode.FENCED_LEADER_EPOCH],
    ["with a log of the future", { lastOffsetEpoch: epoch }, ErrorCode.INVALID_REQUEST],
    ["with half a place", { lastOffset: -1 }, ErrorCode.INVALID_REQUEST],
    ["of nobody", { replicaId: -1 }, ErrorCode.INVALID_REQUEST],
    ["meant for another disk", { voterDirectoryId: numberedId(1) }, ErrorCode.INVALID_VOTER_KEY],
    ["beside the leader", {}, ErrorCode.NONE],
  ])("%s gets no vote", (_, change, errorCode) => {
    expect(vote(change)).toEqual({ whole: ErrorCode.NONE, part: errorCode, isGranted: false });
  });
});

describe("a fetch", () => {
  const place = { partition: 0, currentLeaderEpoch: epoch, fetchOffset: 0, lastFetchedEpoch: 0, partitionMaxBytes: 0 };
  const fetch = (node: typeof leader, change: Partial<typeof place>, maxWaitMs = 0) => {
    const request = {
      clusterId: CLUSTER_ID,
      replicaId: -1,
      replicaState: { replicaId: 9, replicaEpoch: -1 },
      maxWaitMs,
      minBytes: 0,
      maxBytes: 1 << 20,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      forgottenTopicsData: [],
      history: null,
      askedId: -1,
      rackId: "",
      topics: [
        {
          topic: "",
          topicId: METADATA_TOPIC_ID,
          partitions: [
            { ...place, ...change, logStartOffset: -1, replicaDirectoryId: numberedId(9), highWatermark: 0 },
          ],
        },
      ],
    };
    const response = wait(node.voter!.requests.fetch(request as Parameters<QuorumRequests["fetch"]>[0], 18));
    return { ...response.responses[0]!.partitions[0]!, nodeEndpoints: response.nodeEndpoints };
  };

  test("is answered by the leader alone; the others name it", () => {
    expect(fetch(leader, {}).errorCode).toBe(ErrorCode.NONE);
    expect(fetch(leader, {}).records!.length).toBeGreaterThan(0);
    expect(fetch(follower, {})).toMatchObject({
      errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
      currentLeader: { leaderId: leader.id, leaderEpoch: epoch },
      nodeEndpoints: [{ nodeId: leader.id, host: leader.name, port: 9093 }],
    });
  });

  const LOG = `${DATA_DIR}/__cluster_metadata-0/${"0".repeat(20)}.log`;

  test("of committed records that left the page cache waits for them off the event loop, up to its timeout", () => {
    const { records } = fetch(leader, {});
    const loaded = Promise.withResolvers<void>();
    leader.disk.whileReadingCold = () => loaded.promise;
    leader.disk.chill(LOG);
    const late = fetch(leader, {}, 100);
    loaded.resolve();
    leader.disk.whileReadingCold = null;
    expect([late.errorCode, late.records!.length]).toEqual([ErrorCode.NONE, 0]);
    leader.disk.chill(LOG);
    expect([fetch(leader, {}).records, leader.disk.coldReads]).toEqual([records, 0]);
  });

  test("gets no committed batch that is damaged", () => {
    leader.disk.flip(LOG, 70, 1);
    using _ = { [Symbol.dispose]: () => leader.disk.flip(LOG, 70, 1) };
    expect(() => fetch(leader, {})).toThrow("its CRC does not match");
  });

  test("of another epoch is told the right one", () => {
    expect(fetch(leader, { currentLeaderEpoch: epoch - 1 }).errorCode).toBe(ErrorCode.FENCED_LEADER_EPOCH);
    expect(fetch(leader, { currentLeaderEpoch: epoch + 1 }).errorCode).toBe(ErrorCode.UNKNOWN_LEADER_EPOCH);
    expect(fetch(leader, { lastFetchedEpoch: epoch + 1 }).errorCode).toBe(ErrorCode.INVALID_REQUEST);
  });

  test("behind another log is told where it parts", () => {
    expect(fetch(leader, { fetchOffset: 1000, lastFetchedEpoch: epoch }).divergingEpoch).toMatchObject({ epoch });
  });
});

test("a voter whose disk refuses says so and votes no more; the others go on", () => {
  const three = new Quorum({ seed: 5 }).start();
  const first = three.leader();
  first.disk.plan = ({ kind }) => (kind === "sync" ? "EIO" : "go");
  const written = first.led!.append([setting("1")]);
  expect(() => three.world.wait(written, 5000)).toThrow("no longer the active controller");
  expect(() => three.world.wait(first.voter!.failed, 1000)).toThrow("EIO");
  three.until(() => three.nodes.some((node) => node !== first && node.led !== null), "another one leads");
  const second = three.nodes.find((node) => node.led !== null)!;
  three.world.wait(second.led!.append([setting("2")]));
  expect(second.value()).toBe("2");
});
