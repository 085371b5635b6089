/** Voters are added and removed while the quorum runs (KIP-853). */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { CLUSTER_ID, Quorum, setting } from "./voters.ts";
import type { VoterNode } from "./voters.ts";

function grown(size: number, joining: number): Quorum {
  const quorum = new Quorum({ size, joining }).start();
  quorum.leader();
  quorum.world.time.advance(5000); // all have followed it
  quorum.world.wait(quorum.leader().voter!.makeVotersChangeable());
  return quorum;
}

const votersOf = (node: VoterNode) => {
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  const response = node.world.wait(Promise.resolve(node.voter!.requests.describeQuorum({ topics }, 2)));
  return response.topics[0]!.partitions[0]!.currentVoters.map(({ replicaId }) => replicaId).toSorted();
};

describe("a quorum whose voters can change", () => {
  test("keeps those that its properties named", () => {
    const quorum = grown(3, 0);
    const leader = quorum.leader();
    expect([leader.voter!.kraftVersion, votersOf(leader)]).toEqual([1, [1, 2, 3]]);
    leader.kill();
    const next = quorum.leader();
    quorum.world.wait(next.led!.append([setting("1")]));
    leader.start();
    quorum.until(
      () => quorum.nodes.every((node) => node.value() === "1" && node.voter!.kraftVersion === 1),
      "all know",
    );
  });

  test("grows from one node to three, any of which may die then", () => {
    const quorum = grown(1, 2);
    const [first] = quorum.nodes;
    quorum.until(() => votersOf(first!).length === 3, "both have joined", 60_000);
    quorum.world.wait(first!.led!.append([setting("1")]));
    first!.kill();
    const next = quorum.leader();
    expect(next.value()).toBe("1");
    quorum.world.wait(next.led!.append([setting("2")]));
    first!.start();
    quorum.until(() => first!.value() === "2", "the first follows");
  });

  test("lets a voter go, the leader itself, too", () => {
    const quorum = grown(3, 0);
    const leader = quorum.leader();
    const remove = (node: VoterNode) =>
      quorum.world.wait(
        Promise.resolve(
          quorum
            .leader()
            .voter!.requests.removeRaftVoter(
              { clusterId: CLUSTER_ID, voterId: node.id, voterDirectoryId: node.directoryId },
              0,
            ),
        ),
      );
    expect(remove(leader).errorCode).toBe(ErrorCode.NONE);
    quorum.until(() => leader.led === null, "it gives up the lead");
    const next = quorum.leader();
    expect(next).not.toBe(leader);
    expect(votersOf(next)).toEqual(quorum.nodes.filter((node) => node !== leader).map(({ id }) => id));
    expect(remove(leader).errorCode).toBe(ErrorCode.VOTER_NOT_FOUND);
    quorum.world.wait(next.led!.append([setting("1")]));
    quorum.until(() => leader.value() === "1", "it follows without a vote");
  });
});

test("fixed voters stay as they are, and the answer says what to do", () => {
  const quorum = new Quorum().start();
  const leader = quorum.leader();
  const response = quorum.world.wait(
    Promise.resolve(
      leader.voter!.requests.removeRaftVoter(
        { clusterId: CLUSTER_ID, voterId: 2, voterDirectoryId: leader.directoryId },
        0,
      ),
    ),
  );
  expect(response).toMatchObject({
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    errorMessage: expect.stringContaining("kraft.version"),
  });
});

test("who is alone with the news that it has lost its vote leads once more, to pass them on", () => {
  const quorum = grown(2, 0);
  const leader = quorum.leader();
  const other = quorum.nodes.find((node) => node !== leader)!;
  quorum.world.network.cut(leader.name, other.name);
  const request = { clusterId: CLUSTER_ID, voterId: leader.id, voterDirectoryId: leader.directoryId };
  void leader.voter!.requests.removeRaftVoter(request, 0);
  quorum.world.time.advance(100);
  leader.kill();
  quorum.world.network.mendAll();
  leader.start();
  quorum.until(() => other.led !== null, "the other one leads in the end");
  expect(leader.ledEpochs).toHaveLength(2);
  expect(votersOf(other)).toEqual([other.id]);
});
