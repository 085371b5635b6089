/** The configs of assignors and plugins, and Kafka's internal group configs. */
import { expect, test } from "bun:test";
import {
  describedGroupConfigs,
  groupConfigProblems,
} from "../../../../engine/cluster/metadata/configs/group_configs.ts";
import { BrokerConfig, parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { assignorsOf } from "../../../../engine/server/coordinators/group/consumer/rules.ts";

const PACKAGE = "org.apache.kafka.coordinator.group";
const parse = (properties: Record<string, string>) => parseBrokerConfig(new Map(Object.entries(properties)));

test.each(["sticky", `${PACKAGE}.streams.assignor.StickyTaskAssignor`])("the streams assignor may be %s", (name) => {
  expect(parse({ "group.streams.assignors": name }).problems).toEqual([]);
});

test.each([
  ["group.streams.assignors", "sticky,com.example.Assignor", "Java classes cannot be loaded"],
  ["group.streams.assignors", "sticky,sticky", "exactly once"],
  ["group.streams.assignors", "", "exactly once"],
  ["group.streams.topology.description.plugin.class", "com.example.Plugin", "Java classes cannot be loaded"],
  ["group.streams.rack.aware.assignment.tags", "zone,zone", "duplicated"],
])("%s=%s is refused", (name, value, reason) => {
  expect(parse({ [name]: value }).problems).toEqual([expect.stringContaining(reason)]);
});

test("Kafka's consumer assignors may be named by class, and a custom class is reported", () => {
  const { config } = parse({ "group.consumer.assignors": `com.example.Assignor,${PACKAGE}.assignor.RangeAssignor` });
  expect(assignorsOf(config!)).toEqual(["range"]);
  expect(config!.ineffective).toEqual([expect.stringContaining("com.example.Assignor")]);
});

test.each(["principal.builder.class", "ssl.engine.factory.class"])("%s is reported on a plaintext listener", (name) => {
  const { config } = parse({ [name]: "com.example.Plugin" });
  expect(config!.ineffective).toEqual([`${name} has no effect: Java classes cannot be loaded`]);
});

test("internal broker configs are accepted, and those without effect are named", () => {
  const inert = {
    "group.consumer.assignor.offload.enable": "false",
    "group.share.assignor.offload.enable": "false",
    "group.streams.assignor.offload.enable": "false",
    "group.streams.max.warmup.replicas": "30",
    "group.streams.num.warmup.replicas": "25",
  };
  const { problems, withoutEffect } = parse({
    ...inert,
    "group.streams.acceptable.recovery.lag": "5",
    "group.streams.min.task.offset.interval.ms": "100",
    "group.streams.task.offset.interval.ms": "100",
  });
  expect(problems).toEqual([]);
  expect(withoutEffect).toEqual(Object.keys(inert));
});

test("an internal group config is accepted, and described only where the group or the broker sets it", () => {
  const own = new Map([["streams.num.warmup.replicas", "3"]]);
  expect(groupConfigProblems(BrokerConfig.defaults(), own)).toEqual([]);
  const usual = describedGroupConfigs(BrokerConfig.defaults(), new Map());
  const { config } = parse({ "group.share.assignor.offload.enable": "false" });
  const more = describedGroupConfigs(config!, own).filter((definition) => !usual.includes(definition));
  expect(more.map(({ name }) => name)).toEqual(["share.assignor.offload.enable", "streams.num.warmup.replicas"]);
});
