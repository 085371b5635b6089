/** max.partitions and max.broker.partitions. */
import { expect, test } from "bun:test";
import { brokerChangesRefusal } from "../../../../engine/cluster/metadata/broker_changes.ts";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import type { Outcome } from "../../../../engine/cluster/metadata/plans/plan.ts";
import { ConfigWarnings } from "../../../../engine/cluster/store/config_warnings.ts";
import { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { broker, clusterImage, partition } from "../../../support/clusters.ts";
import { planContext, replayed } from "../../../support/images.ts";
import { RecordingLogger } from "../../../support/store_harness.ts";
import { planCreatePartitions, planCreateTopics, planReassignments } from "../../../support/whole_plans.ts";

const { NONE, POLICY_VIOLATION } = ErrorCode;
/** Broker 1 has three replicas, broker 2 has one. */
const image = clusterImage({
  brokers: [broker(1), broker(2)],
  partitions: [partition([1]), partition([1]), partition([1]), partition([2])],
});

function limited(name: string, value: number) {
  return {
    ...planContext(image),
    config: BrokerConfig.defaults().withDynamic(new Map([[name, `${value}`]]), new Map()),
  };
}

function topic(name: string, numPartitions: number, replicationFactor = 1) {
  return { name, numPartitions, replicationFactor, assignments: [], configs: [] };
}

const codes = ({ results }: { results: readonly Outcome[] }) => results.map(({ errorCode }) => errorCode);

test("the topics of a request count together, and one that is refused takes nothing", () => {
  const topics = [topic("a", 1), topic("b", 2), topic("c", 1), topic("d", 1)];
  const plan = planCreateTopics(limited("max.partitions", 6), topics);
  expect(codes(plan)).toEqual([NONE, POLICY_VIOLATION, NONE, POLICY_VIOLATION]);
  expect(plan.results[1]!.errorMessage).toContain("would have 7 partitions, and max.partitions is 6");
  expect(replayed(image, plan.records).partitionCount).toBe(6);
});

test("a topic cannot grow beyond either limit", () => {
  const grow = (name: string, value: number) =>
    codes(planCreatePartitions(limited(name, value), [{ name: "t", count: 6, assignments: null }]));
  expect([grow("max.partitions", 6), grow("max.partitions", 5)]).toEqual([[NONE], [POLICY_VIOLATION]]);
  expect([grow("max.broker.partitions", 3), grow("max.broker.partitions", 2)]).toEqual([[NONE], [POLICY_VIOLATION]]);
});

test("a full broker gets no new partitions while others have room", () => {
  const context = limited("max.broker.partitions", 3);
  const { tally } = replayed(image, planCreateTopics(context, [topic("a", 2)]).records);
  expect([tally.replicasOn(1), tally.replicasOn(2)]).toEqual([3, 3]);
  const [refused] = planCreateTopics(context, [topic("a", 1, 2)]).results;
  expect(refused!.errorMessage).toContain("Broker 1 would have 4 replicas, and max.broker.partitions is 3");
});

test("a broker that fills up during a creation gets no more, while others have room", () => {
  const context = limited("max.broker.partitions", 10);
  const { tally } = replayed(image, planCreateTopics(context, [topic("a", 16)]).records);
  expect([tally.replicasOn(1), tally.replicasOn(2)]).toEqual([10, 10]);
  const grown = planCreatePartitions(context, [{ name: "t", count: 20, assignments: null }]);
  expect([codes(grown), codes(planCreateTopics(context, [topic("a", 17)]))]).toEqual([[NONE], [POLICY_VIOLATION]]);
});

test("a full rack does not put all replicas of a partition into another", () => {
  const brokers = [broker(1, { rack: "a" }), broker(2, { rack: "b" }), broker(3, { rack: "b" })];
  const racks = clusterImage({ brokers, partitions: [partition([1])] });
  const context = { ...limited("max.broker.partitions", 1), image: racks };
  expect(codes(planCreateTopics(context, [topic("a", 1, 2), topic("b", 2, 1)]))).toEqual([POLICY_VIOLATION, NONE]);
});

test("a broker's own limit holds for it alone, also if it is the controller", () => {
  const own = new Map([["max.broker.partitions", "3"]]);
  const context = {
    ...planContext(replayed(image, [configRecord(4, "1", "max.broker.partitions", "3")])),
    config: BrokerConfig.defaults().withDynamic(new Map(), own),
  };
  const { tally } = replayed(image, planCreateTopics(context, [topic("a", 10)]).records);
  expect([tally.replicasOn(1), tally.replicasOn(2)]).toEqual([3, 11]);
  expect(codes(planCreateTopics(context, [topic("a", 1, 2)]))).toEqual([POLICY_VIOLATION]);
});

test("max.partitions cannot be set for one broker", () => {
  const refusalFor = (name: string) =>
    brokerChangesRefusal(BrokerConfig.defaults(), name, new Map([["max.partitions", "5"]]))?.errorMessage;
  expect([refusalFor(""), refusalFor("1")]).toEqual([undefined, "Set max.partitions for all brokers, not for one"]);
});

test.each([
  ["broker", 1],
  ["broker,controller", 0],
])("a limit in the properties of a %s gives %d warnings", (roles, count) => {
  const logger = new RecordingLogger();
  const config = BrokerConfig.defaults().withStatic("process.roles", roles).withStatic("max.partitions", "5");
  new ConfigWarnings(logger).tellBroker(config);
  expect(logger.lines.filter((line) => line.includes("set max.partitions on the controllers"))).toHaveLength(count);
});

test("replicas can leave a broker that is beyond the limit, but not move to it", () => {
  const move = (partitionIndex: number, to: number) => ({ topic: "t", partitionIndex, replicas: [to] });
  const moves = [move(3, 1), move(0, 2), move(1, 2), move(2, 1)];
  const plan = planReassignments(limited("max.broker.partitions", 2), moves, true);
  expect(codes(plan)).toEqual([POLICY_VIOLATION, NONE, POLICY_VIOLATION, NONE]);
});

test.each(["max.partitions", "max.broker.partitions"])("%s does not keep groups from working", (name) => {
  expect(codes(planCreateTopics(limited(name, 1), [topic("__consumer_offsets", 50)]))).toEqual([NONE]);
});

test.each([
  ["a broker", {}, POLICY_VIOLATION],
  ["a broker with a limit of its own", { "max.broker.partitions": "250000" }, NONE],
  ["a controller that is no broker", { "process.roles": "controller" }, NONE],
])("the default limits follow the memory: 200 partitions on %s with 1 MiB", (_, more, code) => {
  const properties = Object.entries({ "state.memory.bytes": `${1 << 20}`, ...more });
  const config = properties.reduce((sum, [name, text]) => sum.withStatic(name, text), BrokerConfig.defaults());
  const plan = planCreateTopics({ ...planContext(image), config }, [topic("a", 200), topic("b", 1100)]);
  expect(codes(plan)).toEqual([code, POLICY_VIOLATION]);
});
