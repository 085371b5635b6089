/** A controller joins a quorum that started with a static voter list (KIP-853). */
import { afterAll, expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../engine/core/wire/api/55_describe_quorum.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../engine/core/wire/api/57_update_features.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../../engine/core/wire/api/81_remove_raft_voter.ts";
import { freePort } from "../../support/programs/process.ts";
import { CLUSTER_ID, WholeNode, Nodes, eventually } from "../../support/node/nodes.ts";

const nodes = new Nodes(["controller", "controller", "controller"]);
const port = freePort();
const newcomer = new WholeNode(
  nodes.root,
  { id: 4, role: "controller", port, controllerPort: port },
  {
    "controller.quorum.bootstrap.servers": nodes.all.map((node) => `127.0.0.1:${node.port}`).join(","),
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.auto.join.enable": "true",
    "controller.quorum.fetch.timeout.ms": "1000",
    "controller.quorum.election.timeout.ms": "300",
  },
);
afterAll(async () => {
  await newcomer.kill();
  await nodes.remove();
});

const QUORUM = { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] };

/** Tries each node, because only the leader can describe the quorum. */
async function quorum() {
  for (const node of [...nodes.all, newcomer]) {
    const response = await node.ask(describeQuorumRequest, describeQuorumResponse, QUORUM).catch(() => null);
    const partition = response?.topics[0]?.partitions[0];
    if (partition?.errorCode === ErrorCode.NONE) return { leader: node, voters: partition.currentVoters };
  }
  throw new Error("nobody leads");
}

test("a fourth controller gets a vote by itself, and gives it back", async () => {
  await nodes.startAll();
  const featureUpdates = [{ feature: "kraft.version", maxVersionLevel: 1, upgradeType: 1 }];
  await eventually(
    async () => {
      const { leader } = await quorum();
      return leader.ask(updateFeaturesRequest, updateFeaturesResponse, { featureUpdates, timeoutMs: 5_000 });
    },
    ({ errorCode }) => errorCode === ErrorCode.NONE,
  );
  await newcomer.start();
  const { voters } = await eventually(quorum, (now) => now.voters.length === 4);
  expect(voters.map(({ replicaId }) => replicaId).toSorted()).toEqual([1, 2, 3, 4]);

  const { leader } = await quorum();
  const gone = voters.find(({ replicaId }) => replicaId !== leader.id && replicaId !== 4)!;
  await nodes.node(gone.replicaId).stop();
  const voter = { clusterId: CLUSTER_ID, voterId: gone.replicaId, voterDirectoryId: gone.replicaDirectoryId };
  // The new voter is listed before its addition is committed, and until then another change is refused.
  const remove = () => leader.ask(removeRaftVoterRequest, removeRaftVoterResponse, voter);
  expect(await eventually(remove, ({ errorCode }) => errorCode !== ErrorCode.REQUEST_TIMED_OUT)).toMatchObject({
    errorCode: ErrorCode.NONE,
  });
  await leader.kill();
  const after = await eventually(quorum);
  expect(after.voters).toHaveLength(3);
}, 300_000);
