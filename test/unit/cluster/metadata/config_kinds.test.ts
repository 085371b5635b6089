/** Configs beside those of topics: what brokers, groups and metrics subscriptions may be set to, and how it shows. */
import { describe, expect, test } from "bun:test";
import { describeResource } from "../../../../engine/cluster/metadata/configs/describe_configs.ts";
import { groupConfig } from "../../../../engine/cluster/metadata/configs/group_configs.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { metricsSubscription } from "../../../../engine/cluster/metadata/configs/client_metrics_configs.ts";
import { BrokerConfig, parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { bootstrapped, planContext, replayed } from "../../../support/images.ts";
import { planAlterConfigs, planIncrementalAlterConfigs } from "../../../support/whole_plans.ts";

const { BROKER, CLIENT_METRICS, GROUP } = ConfigResourceType;
const EMPTY = bootstrapped().image;
const OPERATIONS = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const;

function alter(
  image: MetadataImage,
  resourceType: number,
  resourceName: string,
  values: Readonly<Record<string, string | null>>,
  operation: keyof typeof OPERATIONS = "SET",
) {
  const configs = Object.entries(values).map(([name, value]) =>
    ({ name, value, configOperation: value === null ? OPERATIONS.DELETE : OPERATIONS[operation] }));
  const plan = planIncrementalAlterConfigs(planContext(image), [{ resourceType, resourceName, configs }]);
  return { result: plan.results[0]!, records: plan.records, image: replayed(image, plan.records) };
}

function described(image: MetadataImage, resourceType: number, resourceName: string, names: string[] | null = null) {
  const layer = (name: string) => image.configs(BROKER, name);
  const config = BrokerConfig.defaults().withDynamic(layer(""), layer("1"));
  return describeResource(image, config, { resourceType, resourceName, configurationKeys: names });
}

describe("broker configs without effect here", () => {
  test("are stored where Kafka allows it, and shown", () => {
    const { image, result } = alter(EMPTY, BROKER, "1", { "num.io.threads": "12" });
    expect(result.errorCode).toBe(ErrorCode.NONE);
    expect(described(image, BROKER, "1", ["num.io.threads"]).configs).toMatchObject([{
      ...{ name: "num.io.threads", value: "12", configSource: 2, readOnly: false, isSensitive: false, configType: 3 },
      synonyms: [{ value: "12", source: 2 }, { value: "8", source: 5 }],
    }]);
  });

  test("of unknown names are taken, and shown as if they were secret", () => {
    const { image } = alter(EMPTY, BROKER, "", { "foo.bar": "x" });
    const unknown = { name: "foo.bar", value: null, isSensitive: true, readOnly: true, configType: 0 };
    expect(described(image, BROKER, "").configs.find(({ name }) => name === "foo.bar")).toMatchObject(unknown);
    expect(described(image, BROKER, "1", ["foo.bar"]).configs).toMatchObject([{ ...unknown, configSource: 3 }]);
  });

  test("of one listener are like those of all, passwords secret", () => {
    const password = "listener.name.x.ssl.keystore.password";
    const { image } = alter(EMPTY, BROKER, "1", { [password]: "secret", "listener.name.x.ssl.keystore.location": "/k" });
    expect(described(image, BROKER, "1", [password]).configs)
      .toMatchObject([{ value: null, isSensitive: true, configType: 9, synonyms: [{ value: null, source: 2 }] }]);
    expect(described(image, BROKER, "1", ["listener.name.x.ssl.keystore.location"]).configs)
      .toMatchObject([{ value: "/k", isSensitive: false, configType: 2 }]);
  });

  test("show synonyms behind their own first value only", () => {
    const synonyms = (values: Record<string, string>, name: string) => {
      const { config } = parseBrokerConfig(new Map(Object.entries(values)));
      const request = { resourceType: BROKER, resourceName: "1", configurationKeys: [name] };
      const [described] = describeResource(EMPTY, config!, request).configs;
      return [described!.value, described!.configSource, ...described!.synonyms.map((one) => `${one.name}=${one.value}`)];
    };
    expect(synonyms({}, "log.retention.ms")).toEqual([null, 5]);
    expect(synonyms({ "log.retention.hours": "5" }, "log.retention.ms")).toEqual([null, 5]);
    expect(synonyms({ "log.retention.ms": "7", "log.retention.hours": "5" }, "log.retention.ms"))
      .toEqual(["7", 4, "log.retention.ms=7", "log.retention.hours=5", "log.retention.hours=168"]);
    expect(synonyms({ "log.retention.ms": "7" }, "log.retention.hours")).toEqual(["168", 5, "log.retention.hours=168"]);
  });

  test("that are static show where they come from", () => {
    const { config } = parseBrokerConfig(new Map([["num.network.threads", "5"], ["socket.receive.buffer.bytes", "7"]]));
    const names = ["num.network.threads", "queued.max.requests"];
    const { configs } = describeResource(EMPTY, config!, { resourceType: BROKER, resourceName: "1", configurationKeys: names });
    expect(configs.map(({ name, value, configSource }) => [name, value, configSource]))
      .toEqual([["num.network.threads", "5", 4], ["queued.max.requests", "500", 5]]);
  });

  const refusals: readonly [string, Record<string, string>, number][] = [
    ["1", { "node.id": "3" }, ErrorCode.INVALID_REQUEST],
    ["1", { "group.coordinator.threads": "7" }, ErrorCode.INVALID_REQUEST],
    ["1", { "num.io.threads": "x" }, ErrorCode.INVALID_REQUEST],
    ["1", { "num.io.threads": "100" }, ErrorCode.INVALID_REQUEST],
    ["1", { "num.io.threads": "3" }, ErrorCode.INVALID_REQUEST],
    ["1", { "ssl.keystore.location": "/k" }, ErrorCode.INVALID_REQUEST],
    ["", { "listener.name.x.ssl.keystore.location": "/k" }, ErrorCode.INVALID_REQUEST],
    ["", { "sasl.enabled.mechanisms": "PLAIN" }, ErrorCode.INVALID_REQUEST],
    ["", { "metric.reporters": "a.B" }, ErrorCode.INVALID_REQUEST],
    ["1", { "cordoned.log.dirs": "/x" }, ErrorCode.INVALID_REQUEST],
    ["1", { "listeners": "PLAINTEXT://:1" }, ErrorCode.INVALID_REQUEST],
    ["", { "leader.replication.throttled.rate": "-5" }, ErrorCode.INVALID_REQUEST],
    ["", { "remote.log.storage.system.enable": "true" }, ErrorCode.INVALID_REQUEST],
    ["", { "flush.mode.topic.AAAAAAAAAAAAAAAAAAAAAA": "os" }, ErrorCode.INVALID_REQUEST],
  ];
  test.each(refusals)("are refused for broker %p: %p", (resourceName, values, errorCode) => {
    const { records, result } = alter(EMPTY, BROKER, resourceName, values);
    expect(result.errorCode).toBe(errorCode as ErrorCode);
    expect(records).toEqual([]);
  });

  test("are not appended to when nobody knows them, or when they are no list", () => {
    expect(alter(EMPTY, BROKER, "", { "foo.list": "a" }, "APPEND").result.errorCode).toBe(ErrorCode.INVALID_CONFIG);
    expect(alter(EMPTY, BROKER, "", { "num.io.threads": "9" }, "APPEND").result.errorCode)
      .toBe(ErrorCode.INVALID_CONFIG);
  });
});

describe("group configs", () => {
  test("are stored, shown above the broker's, and in force within its bounds", () => {
    const { image, result } = alter(EMPTY, GROUP, "g", { "consumer.session.timeout.ms": "50000", "share.isolation.level": "read_committed" });
    expect(result.errorCode).toBe(ErrorCode.NONE);
    const config = BrokerConfig.defaults();
    expect(groupConfig(image, config, "g").number("consumer.session.timeout.ms")).toBe(50_000);
    expect(groupConfig(image, config, "g").text("share.isolation.level")).toBe("read_committed");
    expect(groupConfig(image, config, "other").number("consumer.session.timeout.ms")).toBe(45_000);
    const { config: narrower } = parseBrokerConfig(new Map([["group.consumer.max.session.timeout.ms", "46000"]]));
    expect(groupConfig(image, narrower!, "g").number("consumer.session.timeout.ms")).toBe(46_000);
    const names = ["consumer.session.timeout.ms", "share.isolation.level", "streams.num.standby.replicas"];
    expect(described(image, GROUP, "g", names).configs.map(({ value, configSource, synonyms }) =>
      [value, configSource, synonyms.map(({ name, source }) => `${name} ${source}`)])).toEqual([
      ["50000", 8, ["consumer.session.timeout.ms 8", "group.consumer.session.timeout.ms 5"]],
      ["read_committed", 8, ["share.isolation.level 8", "share.isolation.level 5"]],
      ["0", 5, ["group.streams.num.standby.replicas 5"]],
    ]);
    expect(described(image, GROUP, "nobody").configs).toHaveLength(21);
  });

  const refusals: readonly [string, Record<string, string>, number][] = [
    ["", { "consumer.session.timeout.ms": "50000" }, ErrorCode.INVALID_REQUEST],
    ["g", { "session.timeout.ms": "50000" }, ErrorCode.INVALID_CONFIG],
    ["g", { "consumer.session.timeout.ms": "x" }, ErrorCode.INVALID_CONFIG],
    ["g", { "consumer.session.timeout.ms": "1000" }, ErrorCode.INVALID_CONFIG],
    ["g", { "consumer.session.timeout.ms": "90000" }, ErrorCode.INVALID_CONFIG],
    ["g", { "share.auto.offset.reset": "sometimes" }, ErrorCode.INVALID_CONFIG],
    ["g", { "share.auto.offset.reset": "by_duration:-PT1H" }, ErrorCode.INVALID_CONFIG],
    ["g", { "streams.num.standby.replicas": "3" }, ErrorCode.INVALID_CONFIG],
    ["g", { "streams.assignor.name": "custom" }, ErrorCode.INVALID_CONFIG],
    ["g", { "streams.rack.aware.assignment.tags": "zone,zone" }, ErrorCode.INVALID_CONFIG],
    ["g", { "streams.num.warmup.replicas": "21" }, ErrorCode.INVALID_CONFIG],
    ["g", { "streams.task.offset.interval.ms": "1000" }, ErrorCode.INVALID_CONFIG],
  ];
  test.each(refusals)("are refused for group %p: %p", (group, values, errorCode) => {
    expect(alter(EMPTY, GROUP, group, values).result.errorCode).toBe(errorCode as ErrorCode);
  });

  test("keep heartbeats shorter than sessions", () => {
    const { config } = parseBrokerConfig(new Map([["group.consumer.min.session.timeout.ms", "5000"]]));
    const request = { resourceType: GROUP, resourceName: "g", configs: [{ name: "consumer.session.timeout.ms", value: "5000" }] };
    const plan = planAlterConfigs({ ...planContext(EMPTY), config: config! }, [request]);
    expect(plan.results[0]).toMatchObject({ errorCode: ErrorCode.INVALID_CONFIG });
  });
});

describe("client metrics subscriptions", () => {
  test("are stored and shown", () => {
    const values = { "interval.ms": "1000", "metrics": "*", "match": "client_id=a.*,client_software_name=x" };
    const { image, result } = alter(EMPTY, CLIENT_METRICS, "s", values);
    expect(result.errorCode).toBe(ErrorCode.NONE);
    expect(described(image, CLIENT_METRICS, "s").configs).toMatchObject([
      { name: "interval.ms", value: "1000", configSource: 7 },
      { name: "match", value: values.match, configSource: 7 },
      { name: "metrics", value: "*", configSource: 7 },
    ]);
    const gone = alter(image, CLIENT_METRICS, "s", { "interval.ms": null, "metrics": null, "match": null }).image;
    expect([...gone.configResources()]).toEqual([...EMPTY.configResources()]);
  });

  const refusals: readonly [string, Record<string, string>, number][] = [
    ["", { "interval.ms": "1000" }, ErrorCode.INVALID_REQUEST],
    ["s", { "interval": "1000" }, ErrorCode.INVALID_REQUEST],
    ["s", { "interval.ms": "x" }, ErrorCode.INVALID_CONFIG],
    ["s", { "interval.ms": "99" }, ErrorCode.INVALID_REQUEST],
    ["s", { "match": "client_id" }, ErrorCode.INVALID_CONFIG],
    ["s", { "match": "who=x" }, ErrorCode.INVALID_CONFIG],
    ["s", { "match": "client_id=(" }, ErrorCode.INVALID_CONFIG],
  ];
  test.each(refusals)("are refused for %p: %p", (name, values, errorCode) => {
    expect(alter(EMPTY, CLIENT_METRICS, name, values).result.errorCode).toBe(errorCode as ErrorCode);
  });

  test("mean clients by the last condition about each thing", () => {
    const { image } = alter(EMPTY, CLIENT_METRICS, "s", { metrics: "m", match: "client_id=a,client_id=b" });
    const metricsOf = (id: string) => metricsSubscription(image, { client_id: id }).metrics;
    expect([metricsOf("a"), metricsOf("b")]).toEqual([[], ["m"]]);
  });

  test("have a name when they are described", () => {
    expect(described(EMPTY, CLIENT_METRICS, "").errorCode).toBe(ErrorCode.INVALID_REQUEST);
  });
});

test("configs that clusters or tiered storage honour are not described as having no effect", () => {
  const names = ["replica.lag.time.max.ms", "remote.log.reader.threads", "remote.log.storage.system.enable"];
  const { configs } = described(EMPTY, BROKER, "1", names);
  expect(configs.map(({ documentation }) => documentation!.includes("no effect in"))).toEqual([false, false, false]);
});
