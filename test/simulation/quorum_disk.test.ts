/** A controller's disk rejects a write without failing permanently. */
import { describe, expect, test } from "bun:test";
import { QUORUM_STATE_FILE } from "../../engine/cluster/raft/election/quorum_state.ts";
import { planCreateTopics } from "../../engine/cluster/metadata/plans/plan_topics.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { SESSION_MS } from "./cluster.ts";
import { WholeHarness } from "./whole_harness.ts";

const METADATA = "__cluster_metadata";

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

describe.each(["on the loop", "on threads"])("the only voter on a full disk, with writes %s", (where) => {
  function withFullDisk() {
    const harness = new WholeHarness({ controllers: 1 });
    harness.createTopic("t", [2, 3]);
    const [voter, second] = harness.cluster.nodes;
    if (where === "on the loop") voter!.disk.leaveThreads();
    expect(voter!.disk.hasThreads).toBe(where === "on threads");
    const fill = (isFull: boolean) => {
      voter!.disk.plan = ({ kind, path }) => (isFull && kind === "write" && path.includes(METADATA) ? "ENOSPC" : "go");
    };
    fill(true);
    return { harness, fill, voter: voter!, second: second! };
  }

  test("refuses changes and stays, and no broker ever sees a refused one", () => {
    const { fill, harness, voter } = withFullDisk();
    const create = (name: string) => {
      const topic = { name, numPartitions: 3, replicationFactor: 1, configs: [], assignments: [] };
      return voter.controller!.role.require().request((context) => planCreateTopics(context, [topic]));
    };
    const refused = harness.world.wait(Promise.all(["a", "b", "c"].map(create)));
    expect(refused.map(({ failure }) => failure?.errorCode)).toEqual(Array(3).fill(ErrorCode.KAFKA_STORAGE_ERROR));
    fill(false);
    harness.createTopic("d", [1]);
    harness.until(() => harness.cluster.nodes.every(({ store }) => store!.image.topic("d") !== undefined));
    harness.world.wait(voter.stop());
    harness.world.wait(voter.start());
    for (const { store } of harness.cluster.nodes) {
      expect(Array.from(store!.image.topics(), ({ name }) => name).sort()).toEqual(["d", "t"]);
    }
  });

  test("fences a dead broker, and unfences one that is back, once there is space", () => {
    const { fill, harness, second } = withFullDisk();
    const isFenced = () => harness.cluster.image.brokers.get(2)!.fenced;
    const passSessions = () => harness.world.time.advance(3 * SESSION_MS);
    second.freeze(6 * SESSION_MS);
    passSessions();
    expect(isFenced()).toBe(false);
    fill(false);
    harness.until(isFenced, SESSION_MS);
    fill(true);
    passSessions();
    passSessions();
    expect(isFenced()).toBe(true);
    fill(false);
    harness.until(() => !isFenced() && harness.cluster.image.topic("t")!.partitions[0]!.isr.length === 2);
  });
});
