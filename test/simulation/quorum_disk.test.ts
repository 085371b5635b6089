/** A controller's disk rejects a write without failing permanently. */
import { expect, test } from "bun:test";
import { QUORUM_STATE_FILE } from "../../engine/cluster/raft/election/quorum_state.ts";
import { WholeHarness } from "./whole_harness.ts";

test("a vote that could not be stored is not told, though its epoch was known before", () => {
  const harness = new WholeHarness({ isApart: true, gaveUp() {} });
  const [voter, candidate] = harness.cluster.controllers.filter((node) => node !== harness.cluster.active);
  const { directoryId, disk, id, quorum } = voter!;
  const replicaEpoch = quorum!.epoch + 1;
  const ask = (lastOffsetEpoch: number) => {
    const partitions = [
      {
        partitionIndex: 0,
        replicaEpoch,
        replicaId: candidate!.id,
        replicaDirectoryId: candidate!.directoryId,
        voterDirectoryId: directoryId,
        lastOffsetEpoch,
        lastOffset: 1_000,
        preVote: false,
      },
    ];
    const request = {
      clusterId: null,
      history: null,
      voterId: id,
      topics: [{ topicName: "__cluster_metadata", partitions }],
    };
    return harness.world.wait(Promise.resolve(quorum!.requests.vote(request, 2))).topics[0]?.partitions[0]?.voteGranted;
  };
  expect(ask(0)).toBe(false);
  disk.plan = ({ kind, path }) => (kind === "write" && path.includes(QUORUM_STATE_FILE) ? "ENOSPC" : "go");
  expect(ask(replicaEpoch - 1)).toBeUndefined();
}, 60_000);
