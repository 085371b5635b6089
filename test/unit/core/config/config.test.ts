/**
 * Configs: the tables hold every name of Kafka 4.3, texts are read as Kafka reads them, and what
 * cannot be served is refused in a line that says why.
 */
import { describe, expect, test } from "bun:test";
import { INT64_MAX } from "../../../../engine/core/base/int64.ts";
import { BrokerConfig, parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { BROKER_CONFIGS, REFUSED_BROKER_CONFIGS, knownBrokerConfigs } from "../../../../engine/core/config/broker_config_table.ts";
import { clusterRole, quorumPlace } from "../../../../engine/core/config/member_config.ts";
import { isInertBrokerConfig } from "../../../../engine/core/config/broker_config_inert.ts";
import { ConfigSource, formatConfigValue, parseConfigValue } from "../../../../engine/core/config/config_definition.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import { TOPIC_CONFIGS, topicConfigsInvalidReason } from "../../../../engine/core/config/topic_config.ts";

const parse = (properties: Record<string, string>, overrides: Record<string, string> = {}) =>
  parseBrokerConfig(new Map(Object.entries(properties)), new Map(Object.entries(overrides)));

const config = (properties: Record<string, string>): BrokerConfig => {
  const parsed = parse(properties);
  expect(parsed.problems).toEqual([]);
  return parsed.config!;
};

describe("values", () => {
  const cases: readonly [string, string, unknown][] = [
    ["retention.ms", " 10 ", 10],
    ["retention.ms", "+7", 7],
    ["retention.ms", "9223372036854775807", INT64_MAX],
    ["retention.ms", "9223372036854775808", null],
    ["retention.ms", "-2", null],
    ["retention.ms", "1.5", null],
    ["retention.ms", "", null],
    ["retention.bytes", "-5", -5],
    ["max.message.bytes", "2147483648", null],
    ["segment.bytes", "1048575", null],
    ["segment.bytes", "1048576", 1_048_576],
    ["preallocate", "TRUE", true],
    ["preallocate", "yes", null],
    ["min.cleanable.dirty.ratio", "1e-1", 0.1],
    ["min.cleanable.dirty.ratio", "1.1", null],
    ["cleanup.policy", "compact , delete", ["compact", "delete"]],
    ["cleanup.policy", "", []],
    ["cleanup.policy", "delete,delete", null],
    ["cleanup.policy", "compact,", null],
    ["compression.gzip.level", "0", null],
    ["compression.gzip.level", "-1", -1],
    ["message.timestamp.type", "createtime", null],
    ["leader.replication.throttled.replicas", "0:1,1:1", ["0:1", "1:1"]],
    ["leader.replication.throttled.replicas", "0-1", null],
  ];
  test.each(cases)("%s=%s", (name, text, expected) => {
    const parsed = parseConfigValue(TOPIC_CONFIGS.get(name)!, text);
    expect(parsed.ok ? parsed.value : null).toEqual(expected as never);
    if (!parsed.ok) expect(parsed.reason).toStartWith(`Invalid value ${text} for configuration ${name}: `);
  });

  test("are shown as Kafka shows them", () => {
    expect(formatConfigValue(INT64_MAX)).toBe("9223372036854775807");
    expect(formatConfigValue(["compact", "delete"])).toBe("compact,delete");
  });
});

describe("topic configs", () => {
  test("are Kafka 4.4's 38, two of ours, and five of the schema registry", () => {
    expect(TOPIC_CONFIGS.size).toBe(45);
    expect([...TOPIC_CONFIGS.keys()]).toEqual([...TOPIC_CONFIGS.keys()].sort());
  });

  test("have defaults that are valid, and brokers to inherit from", () => {
    for (const definition of TOPIC_CONFIGS.values()) {
      if (definition.fallback !== null) {
        expect(parseConfigValue(definition, definition.fallback).ok, definition.name).toBe(true);
      }
      for (const synonym of definition.synonyms) {
        expect(BROKER_CONFIGS.has(synonym.name), synonym.name).toBe(true);
      }
      expect(definition.honoured, definition.name).not.toBe("");
    }
  });

  test("refuse unknown names and contradictions in Kafka's words", () => {
    expect(topicConfigsInvalidReason(new Map([["a.b", "1"]]), [])).toBe("Unknown topic config name: a.b");
    const lags = new Map([["min.compaction.lag.ms", "9"], ["max.compaction.lag.ms", "8"]]);
    expect(topicConfigsInvalidReason(lags, [])).toBe(
      "conflict topic config setting min.compaction.lag.ms (9) > max.compaction.lag.ms (8)",
    );
  });
});

describe("broker configs", () => {
  test("know every name of Kafka 4.4 exactly once", () => {
    for (const name of BROKER_CONFIGS.keys()) {
      expect(isInertBrokerConfig(name) || REFUSED_BROKER_CONFIGS.has(name), name).toBe(false);
    }
    for (const name of ["background.threads", "ssl.keystore.location", "group.coordinator.threads", "listener.name.x.ssl.key"]) {
      expect(isInertBrokerConfig(name), name).toBe(true);
    }
    expect([...BROKER_CONFIGS.keys()]).toEqual([...BROKER_CONFIGS.keys()].sort());
    // Kafka's 379 without the internal group.share.dlq.manager.class.name, three rates that exist only while
    // running, two of its authorizer, and ours.
    expect(knownBrokerConfigs().size).toBe(379 + 3 + 2 + 27);
    expect([...knownBrokerConfigs().values()].filter(({ documentation }) => documentation === "")).toEqual([]);
  });

  test("have defaults that are valid", () => {
    for (const definition of knownBrokerConfigs().values()) {
      if (definition.fallback === null) continue;
      expect(parseConfigValue(definition, definition.fallback).ok, definition.name).toBe(true);
    }
    expect(BrokerConfig.defaults().logConfig(new Map())).toEqual(LOG_CONFIG_DEFAULTS);
  });

  test("report each bad value in a line, what is unknown, and what has no effect", () => {
    const parsed = parse({
      "log.retention.hours": "x",
      "node.id": "-1",
      "log.dirs": "/a, /b, /a",
      "zookeeper.connect": "localhost:2181",
      "background.threads": "3",
      "client.quota.callback.class": "com.example.Quotas",
    });
    expect(parsed.config).toBeNull();
    expect(parsed.problems).toEqual([
      "Invalid value x for configuration log.retention.hours: Not a number of type INT",
      "Invalid value -1 for configuration node.id: Value must be at least 0",
      "Invalid value /a, /b, /a for configuration log.dirs: Values must not be duplicated",
      "client.quota.callback.class=com.example.Quotas: Java classes cannot be loaded",
    ]);
    expect(parsed.unknown).toEqual(["zookeeper.connect"]);
    expect(parsed.withoutEffect).toEqual(["background.threads"]);
  });

  test("take Kafka's own example of a combined node", () => {
    const parsed = parse({
      "process.roles": "broker,controller",
      "node.id": "1",
      "controller.quorum.bootstrap.servers": "localhost:9093",
      "controller.quorum.voters": "1@localhost:9093",
      "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
      "inter.broker.listener.name": "PLAINTEXT",
      "advertised.listeners": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
      "controller.listener.names": "CONTROLLER",
      "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
      "log.dirs": "/tmp/kraft-combined-logs",
      "offsets.topic.replication.factor": "1",
      "log.retention.hours": "168",
    });
    expect(parsed.problems).toEqual([]);
    expect(parsed.unknown).toEqual([]);
    expect(parsed.config!.listeners.listeners).toEqual([{ name: "PLAINTEXT", host: "", port: 9092 }]);
    expect(parsed.config!.listeners.controllers).toHaveLength(1);
    expect(parsed.config!.listeners.advertised.get("PLAINTEXT")!.host).toBe("localhost");
    expect(parsed.config!.dataDirectory).toBe("/tmp/kraft-combined-logs");
  });

  test("read listeners with IPv6, and refuse the unclear ones", () => {
    const listeners = (text: string, more = {}) => parse({ listeners: text, ...more }).problems;
    expect(config({ listeners: "PLAINTEXT://[::1]:0" }).listeners.listeners[0])
      .toEqual({ name: "PLAINTEXT", host: "::1", port: 0 });
    expect(listeners("PLAINTEXT://::1:9092")[0]).toContain("is not NAME://host:port");
    expect(listeners("PLAINTEXT://h:99999")[0]).toContain("is not NAME://host:port");
    expect(listeners("SASL_SSL://h:9092")[0]).toContain("asks for SASL_SSL");
    expect(listeners("INSIDE://h:9092")[0]).toContain("no protocol for INSIDE");
    expect(listeners("PLAINTEXT://a:1,PLAINTEXT://b:2")[0]).toContain("occurs twice");
    const map = { "listener.security.protocol.map": "A:PLAINTEXT,B:PLAINTEXT" };
    expect(listeners("A://:1,B://h:1", map)[0]).toContain("share the port 1");
    expect(listeners("A://127.0.0.1:1,B://[::1]:1", map)).toEqual([]);
    expect(parse({ "advertised.listeners": "PLAINTEXT://0.0.0.0:9092" }).problems[0]).toContain("no address");
    expect(parse({ "advertised.listeners": "OTHER://h:9092" }).problems[0]).toContain("not among");
  });

  test("refuse what a single node is not", () => {
    expect(parse({ "controller.quorum.voters": "2@a:1" }).problems[0]).toContain("must be this node, 1");
    expect(parse({ "node.id": "1", "broker.id": "2" }).problems[0]).toContain("differ");
    expect(parse({ "log.retention.ms": "0" }).problems[0]).toContain("log.retention.ms must be");
    expect(parse({ "log.cleaner.threads": "2", "log.cleaner.dedupe.buffer.size": "2097152" }).problems[0])
      .toContain("must be more than 1048576 for each of 2 threads");
    expect(parse({ "log.cleaner.io.max.bytes.per.second": "0" }).problems[0]).toContain("above 0");
    expect(config({ "broker.id": "7" }).nodeId).toBe(7);
  });

  test("take a controller of a cluster, and say what it lacks", () => {
    const controller = {
      "process.roles": "controller", "node.id": "2", "controller.quorum.voters": "1@a:9093,2@b:9093",
      "controller.listener.names": "CONTROLLER", "listeners": "CONTROLLER://b:9093",
    };
    const both = {
      ...controller, "process.roles": "broker,controller", "listeners": "CONTROLLER://b:9093,PLAINTEXT://b:9092",
    };
    expect(parse(controller)).toMatchObject({ problems: [], withoutEffect: [] });
    expect(parse(both)).toMatchObject({ problems: [], withoutEffect: [] });
    expect([controller, both].map((texts) => clusterRole(config(texts)))).toEqual(["controller", "both"]);
    const problems = (more: Record<string, string>) => parse({ ...controller, ...more }).problems.join();
    expect(problems({ "node.id": "4" })).toContain("this node, 4, is not there: add 4@HOST:PORT");
    expect(problems({ "controller.quorum.voters": "" })).toContain("name all controllers");
    expect(problems({ "controller.quorum.voters": "2@a:1,2@b:1" })).toContain("2 is there twice");
    expect(problems({ "listeners": "PLAINTEXT://b:9092" })).toContain("add it, as in CONTROLLER://HOST:9093");
    expect(problems({ "listeners": "CONTROLLER://b:0" })).toContain("port 0");
    expect(parse({ ...both, "listeners": "CONTROLLER://b:9093" }).problems[0]).toContain("clients need one");
  });

  test("take a broker of a cluster, and say what it lacks", () => {
    const member = {
      "process.roles": "broker", "node.id": "2", "controller.quorum.bootstrap.servers": "a:9093,[::1]:9093",
      "controller.listener.names": "CONTROLLER", "listeners": "PLAINTEXT://b:9092",
    };
    expect(parse(member)).toMatchObject({ problems: [], withoutEffect: [] });
    const place = quorumPlace(config({ ...member, "controller.quorum.voters": "7@c:1" }));
    expect(place.servers).toEqual([{ host: "a", port: 9093 }, { host: "::1", port: 9093 }, { host: "c", port: 1 }]);
    expect(place.voters).toEqual(new Map([[7, { host: "c", port: 1 }]]));
    expect(place.interBrokerListener).toBe("PLAINTEXT");
    const without = (name: string) =>
      parse(Object.fromEntries(Object.entries(member).filter(([key]) => key !== name))).problems.join();
    expect(without("node.id")).toContain("set node.id");
    expect(without("controller.quorum.bootstrap.servers")).toContain("name the controllers");
    expect(without("controller.listener.names")).toContain("set controller.listener.names");
    const problems = (more: Record<string, string>) => parse({ ...member, ...more }).problems.join();
    expect(problems({ "controller.quorum.voters": "2@a:1" })).toContain("the id of this node");
    expect(problems({ "controller.quorum.voters": "a:1" })).toContain("ID@HOST:PORT");
    expect(problems({ "controller.quorum.bootstrap.servers": "a" })).toContain("write it as HOST:PORT");
    expect(problems({ "listeners": "PLAINTEXT://b:0" })).toContain("port 0");
    expect(problems({ "listeners": "PLAINTEXT://0.0.0.0:1" })).toContain("advertised.listeners");
    expect(problems({ "listeners": "PLAINTEXT://b:1,CONTROLLER://b:2",
      "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT" })).toContain("leave it out");
    expect(problems({ "inter.broker.listener.name": "INSIDE" })).toContain("not among the listeners");
    expect(problems({ "replica.selector.class": "org.example.Mine" })).toContain("RackAwareReplicaSelector is available");
    expect(problems({ "replica.lag.time.max.ms": "soon" })).toContain("Not a number");
    expect(parse({ "replica.lag.time.max.ms": "soon" }).problems).toEqual([]); // as it ever was, alone
  });

  test("give topics their defaults, milliseconds before minutes before hours", () => {
    const retention = (properties: Record<string, string>) =>
      config(properties).logConfig(new Map()).retentionMs;
    expect(retention({ "log.retention.hours": "2" })).toBe(7_200_000);
    expect(retention({ "log.retention.hours": "2", "log.retention.minutes": "3" })).toBe(180_000);
    expect(retention({ "log.retention.minutes": "3", "log.retention.ms": "4" })).toBe(4);
    expect(retention({ "log.retention.hours": "-1" })).toBe(-1);
    expect(config({ "log.flush.scheduler.interval.ms": "50" }).logConfig(new Map()).flushMs).toBe(50);
    expect(config({}).logConfig(new Map([["retention.ms", "9"]])).retentionMs).toBe(9);
  });

  test("let dynamic values win, this node's before everybody's, and leave out what may not change", () => {
    const fixed = config({ "log.retention.ms": "1000", "node.id": "3", "message.max.bytes": "5" });
    const changed = fixed.withDynamic(
      new Map([["log.retention.ms", "2000"], ["node.id", "9"], ["message.max.bytes", "wrong"]]),
      new Map([["log.retention.ms", "3000"]]),
    );
    expect(changed.logConfig(new Map()).retentionMs).toBe(3000);
    expect(changed.nodeId).toBe(3);
    expect(changed.number("message.max.bytes")).toBe(5);
    expect(changed.synonyms(["log.retention.ms", "log.retention.hours"])).toEqual([
      { name: "log.retention.ms", value: "3000", source: ConfigSource.DYNAMIC_BROKER },
      { name: "log.retention.ms", value: "2000", source: ConfigSource.DYNAMIC_DEFAULT_BROKER },
      { name: "log.retention.ms", value: "1000", source: ConfigSource.STATIC_BROKER },
      { name: "log.retention.hours", value: "168", source: ConfigSource.DEFAULT },
    ]);
  });

  test("take overrides before the file", () => {
    expect(parse({ "num.partitions": "2" }, { "num.partitions": "5" }).config!.number("num.partitions")).toBe(5);
  });
});
