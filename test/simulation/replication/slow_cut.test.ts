/** A follower resumes fetching after a truncation, however long the truncation takes on its disk. */
import { expect, test } from "bun:test";
import { planCreateTopics } from "../../../engine/cluster/metadata/plans/plan_topics.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { makeBatch, readValues } from "../../support/log_harness.ts";
import { SteadyCluster } from "../steady_cluster.ts";
import { World } from "../world.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;

test.each([
  ["is in sync again", false],
  ["follows the next leader, too", true],
])("a replica whose cut takes long %s", (_, leaderChanges) => {
  const world = new World(1);
  const cluster = new SteadyCluster(world, { brokers: 3, syncMsMax: 400 });
  cluster.startAll();
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
  const topic = {
    name: "t",
    numPartitions: -1,
    replicationFactor: -1,
    configs: [{ name: "min.insync.replicas", value: "2" }],
    assignments,
  };
  world.wait(cluster.controller.change((context) => planCreateTopics(context, [topic])));
  const state = () => cluster.image.topic("t")!.partitions[0]!;
  const until = (isSo: () => boolean) => {
    const endMs = world.time.nowMs + 60_000;
    while (!isSo() && world.time.nowMs < endMs) world.time.step();
    expect(isSo()).toBe(true);
  };
  const valuesAt = (id: number) => {
    const partition = cluster.nodes[id - 1]!.store?.partitions.openedAt("t", 0);
    return partition === undefined ? [] : readValues(partition.log);
  };
  const produce = (to: string, value: string, acks: number) => {
    const client = world.connect(to);
    const topicData = [{ name: "t", partitionData: [{ index: 0, records: [makeBatch([value])] }] }];
    const response = world.wait(client.call(PRODUCE, { acks, timeoutMs: 5_000, topicData }, 12));
    client.close();
    expect(response.responses[0]!.partitionResponses[0]!.errorCode).toBe(0);
  };
  until(() => cluster.nodes.every(({ store }) => store!.partitions.openedAt("t", 0) !== undefined));
  produce("n1", "everywhere", -1);
  // Only the leader has this record when it is killed.
  for (const other of ["n2", "n3"]) world.network.cut("n1", other);
  produce("n1", "nowhere else", 1);
  cluster.nodes[0]!.kill();
  until(() => state().leader === 2 && cluster.nodes[1]!.store!.partitions.openedAt("t", 0)!.isLed);
  world.network.mendAll();
  produce("n2", "of the next leader", -1);
  const started = cluster.nodes[0]!.start();
  until(() => cluster.nodes[0]!.store?.partitions.openedAt("t", 0)?.log.isOpen === false); // the cut has begun
  if (leaderChanges) {
    cluster.nodes[0]!.stallDisk(5_000);
    cluster.nodes[1]!.kill();
    until(() => state().leader === 3);
    world.wait(cluster.nodes[1]!.start());
  }
  world.wait(started);
  until(() => state().isr.length === 3);
  expect(valuesAt(1)).toEqual(["everywhere", "of the next leader"]);
});
