/** With three replicas on three brokers, a write reaches every replica and survives the loss of its leader. */
import { expect, test } from "bun:test";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { planCreateTopics } from "../../../engine/cluster/metadata/plans/plan_topics.ts";
import { makeBatch, readValues } from "../../support/log_harness.ts";
import { SteadyCluster } from "../steady_cluster.ts";
import { World } from "../world.ts";

test("what acks=all acknowledged is on every replica, and stays when the leader dies", () => {
  const world = new World(7);
  const cluster = new SteadyCluster(world, { brokers: 3 });
  cluster.startAll();
  const wanted = {
    name: "t",
    numPartitions: -1,
    replicationFactor: -1,
    configs: [{ name: "min.insync.replicas", value: "2" }],
    assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }],
  };
  const { results } = world.wait(cluster.controller.change((context) => planCreateTopics(context, [wanted])));
  expect(results[0]!.errorCode).toBe(0);
  world.time.advance(1_000);
  const produce = (to: string, value: string) => {
    const client = world.connect(to);
    const partitionData = [{ index: 0, records: [makeBatch([value])] }];
    const topicData = [{ name: "t", partitionData }];
    const response = world.wait(
      client.call({ request: produceRequest, response: produceResponse }, { acks: -1, timeoutMs: 5000, topicData }, 9),
    );
    client.close();
    return response.responses[0]!.partitionResponses[0]!;
  };
  expect(produce("n1", "one")).toMatchObject({ errorCode: 0, baseOffset: 0 });
  const valuesAt = (id: number) => readValues(cluster.nodes[id - 1]!.store!.partitions.find("t", 0)!.log);
  for (const id of [1, 2, 3]) expect(valuesAt(id)).toEqual(["one"]);
  expect(produce("n2", "lost").errorCode).toBe(6);
  cluster.nodes[0]!.kill();
  world.time.advance(4_000);
  expect(cluster.image.topic("t")!.partitions[0]).toMatchObject({ leader: 2, isr: [2, 3] });
  expect(produce("n2", "two")).toMatchObject({ errorCode: 0, baseOffset: 1 });
  world.wait(cluster.nodes[0]!.start());
  world.time.advance(2_000);
  expect(cluster.image.topic("t")!.partitions[0]!.isr.toSorted()).toEqual([1, 2, 3]);
  expect(valuesAt(1)).toEqual(["one", "two"]);
});
