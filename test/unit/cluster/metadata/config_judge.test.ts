/** The same rules validate the whole configuration at startup and on every dynamic change. */
import { describe, expect, test } from "bun:test";
import { groupConfig } from "../../../../engine/cluster/metadata/configs/group_configs.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { AlterOperation } from "../../../../engine/cluster/metadata/plans/plan_configs.ts";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { bootstrapped, planContext, replayed } from "../../../support/images.ts";
import { planAlterConfigs, planCreateTopics, planIncrementalAlterConfigs } from "../../../support/whole_plans.ts";

const { BROKER, GROUP, TOPIC } = ConfigResourceType;
const { APPEND, DELETE, SET, SUBTRACT } = AlterOperation;
const EMPTY = bootstrapped().image;

type Values = Readonly<Record<string, string>>;

/** Returns the errors that startup reports for these properties. */
const problemsOf = (values: Values) => parseBrokerConfig(new Map(Object.entries(values))).problems.join("; ");
const warningsOf = (values: Values) =>
  parseBrokerConfig(new Map(Object.entries(values)))
    .config!.contradictions()
    .map(({ text }) => text)
    .join("; ");

/** Returns an image with unvalidated values, such as an earlier release may have accepted. */
const having = (type: number, resourceName: string, values: Values, image = EMPTY): MetadataImage =>
  replayed(
    image,
    Object.entries(values).map(([name, value]) => configRecord(type, resourceName, name, value)),
  );

interface Change {
  readonly type?: number;
  readonly name?: string;
  readonly operation?: number;
  readonly values: Values;
}

function alter(image: MetadataImage, changes: readonly Change[], properties: Values = {}) {
  const resources = changes.map(({ name = "", operation = SET, type = BROKER, values }) => ({
    resourceType: type,
    resourceName: name,
    configs: Object.entries(values).map(([key, value]) => ({
      name: key,
      configOperation: operation,
      value: operation === DELETE ? null : value,
    })),
  }));
  const { results } = planIncrementalAlterConfigs(planContext(image, properties), resources);
  return results.map(({ errorCode, errorMessage }) => [errorCode, errorMessage ?? ""] as const);
}

/** Broker configs that must be rejected both at startup and as dynamic changes, with the expected message. */
const HARMFUL: readonly (readonly [Values, string])[] = [
  [{ "max.connections": "0" }, "no client could connect, not even to change it back: set at least 1"],
  [{ "max.connection.creation.rate": "0" }, "set at least 1"],
  [
    { "max.connections.per.ip": "0" },
    "set at least 1, or list the allowed addresses in max.connections.per.ip.overrides",
  ],
  [{ "max.connections.per.ip": "0", "max.connections.per.ip.overrides": "10.0.0.1:0" }, "set at least 1"],
  [{ "max.connections.per.ip.overrides": "10.0.0.1:5, localhost" }, '"localhost" is not ADDRESS:COUNT'],
  [{ "max.connections.per.ip.overrides": "10.0.0.1:-5" }, "is not ADDRESS:COUNT"],
  [{ "max.connections.per.ip.overrides": "[::1:5" }, "is not ADDRESS:COUNT"],
  [{ "max.connections.per.ip.overrides": "10.0.0.1:5,127.0.0.1:0" }, "only this machine can connect"],
  [{ "max.connections.per.ip.overrides": "localhost:0" }, "only this machine can connect"],
  [
    { "max.connections.per.ip": "0", "max.connections.per.ip.overrides": "10.0.0.1:5" },
    "only this machine can connect",
  ],
  [{ "log.cleaner.dedupe.buffer.size": "1" }, "must be more than 1048576 for each of 1 threads"],
  [{ "log.cleaner.dedupe.buffer.size": "2000000", "log.cleaner.threads": "2" }, "for each of 2 threads"],
  [{ "log.retention.ms": "0" }, "log.retention.ms must be unlimited (-1) or"],
  [{ "log.cleaner.min.compaction.lag.ms": "5", "log.cleaner.max.compaction.lag.ms": "4" }, "lower the one"],
];

describe("a whole broker configuration", () => {
  test.each(HARMFUL)("%j is refused at the start and while running", (values, reason) => {
    expect(problemsOf(values)).toContain(reason);
    for (const name of ["", "1"]) {
      const [[errorCode, message]] = alter(EMPTY, [{ name, values }]) as [readonly [number, string]];
      expect([errorCode, message]).toEqual([ErrorCode.INVALID_REQUEST, expect.stringContaining(reason)]);
    }
    const configs = Object.entries(values).map(([name, value]) => ({ name, value }));
    const { results } = planAlterConfigs(planContext(EMPTY), [{ resourceType: BROKER, resourceName: "1", configs }]);
    expect(results[0]!.errorMessage).toContain(reason);
  });

  test("may limit and shut out single addresses, as long as the listeners can be reached from another", () => {
    const overrides = "max.connections.per.ip.overrides";
    const everywhere = { listeners: "PLAINTEXT://:9092" };
    const twoLocal = {
      listeners: "PLAINTEXT://127.0.0.1:9092,CONTROL://[::1]:9093",
      "listener.security.protocol.map": "CONTROL:PLAINTEXT",
    };
    for (const values of [
      { [overrides]: "10.0.0.1:50,[::1]:5,build-host:9,::1:5" },
      { [overrides]: "10.0.0.1:0, 127.0.0.1:1" },
      { [overrides]: "127.0.0.1:0", ...everywhere },
      { [overrides]: "127.0.0.1:0", ...twoLocal },
      { [overrides]: "10.0.0.1:5", "max.connections.per.ip": "0", ...everywhere },
      { [overrides]: "localhost:5", "max.connections.per.ip": "0" },
    ])
      expect(problemsOf(values)).toBe("");
    const named = { [overrides]: "127.0.0.1:0", listeners: "PLAINTEXT://localhost:9092" };
    for (const values of [{ [overrides]: "127.0.0.1:0,[::1]:0", ...twoLocal }, named]) {
      expect(problemsOf(values)).toContain("only this machine can connect");
    }
  });

  test("of one listener lets somebody in, too", () => {
    const [result] = alter(EMPTY, [{ name: "1", values: { "listener.name.plaintext.max.connections": "0" } }]);
    expect(result![1]).toContain("no client could connect");
  });

  test("with times at which members of groups are removed for ever is refused at the start", () => {
    for (const kind of ["consumer", "share", "streams"]) {
      const heartbeat = `group.${kind}.heartbeat.interval.ms`;
      const session = `group.${kind}.session.timeout.ms`;
      expect(problemsOf({ [heartbeat]: "45000" })).toContain(`${heartbeat}=45000 must be less than ${session}=45000`);
      expect(problemsOf({ [session]: "5000" })).toContain(`${heartbeat}=5000 must be less than ${session}=5000`);
      expect(problemsOf({ [`group.${kind}.min.session.timeout.ms`]: "70000" })).toContain("must be at most");
    }
    expect(problemsOf({ "group.min.session.timeout.ms": "9", "group.max.session.timeout.ms": "8" })).toContain(
      "no member could join a classic group",
    );
  });

  test("that works although Kafka would not start with it starts, and can be told", () => {
    expect(warningsOf({ "group.consumer.session.timeout.ms": "10000" })).toBe(
      "group.consumer.session.timeout.ms=10000 must be at least group.consumer.min.session.timeout.ms=45000: set both",
    );
    expect(warningsOf({ "group.share.max.share.sessions": "1" })).toContain("group.share.max.size=200");
    expect(warningsOf({})).toBe("");
  });

  test("keeps assignment intervals of groups within their bounds while running", () => {
    for (const kind of ["consumer", "share", "streams"]) {
      const name = `group.${kind}.assignment.interval.ms`;
      expect(alter(EMPTY, [{ values: { [name]: "15001" } }])[0]![1]).toContain(`${name}=15001 must be at most`);
      expect(alter(EMPTY, [{ values: { [name]: "15000" } }])[0]![0]).toBe(ErrorCode.NONE);
    }
  });

  test("is judged with everything that is in force: of the file, of all brokers, of this one", () => {
    const size = "log.cleaner.dedupe.buffer.size";
    const small = { values: { [size]: "1500000" } };
    const threads = { "log.cleaner.threads": "2" };
    const isRefused = (results: ReturnType<typeof alter>) => results.map(([errorCode]) => errorCode !== ErrorCode.NONE);
    expect(isRefused(alter(EMPTY, [small]))).toEqual([false]);
    expect(isRefused(alter(EMPTY, [small], threads))).toEqual([true]);
    expect(isRefused(alter(having(BROKER, "1", threads), [small]))).toEqual([true]);
    // The per-broker value overrides the cluster-wide one.
    const roomy = having(BROKER, "1", { ...threads, [size]: "3000000" });
    expect(isRefused(alter(roomy, [small]))).toEqual([false]);
    // Deleting the override exposes the cluster-wide value.
    const below = having(BROKER, "", { [size]: "1500000" }, roomy);
    expect(isRefused(alter(below, [{ name: "1", operation: DELETE, values: { [size]: "" } }]))).toEqual([true]);
    // Each of the request's two resources is valid on its own.
    expect(isRefused(alter(EMPTY, [small, { name: "1", values: threads }]))).toEqual([false, true]);
  });

  test("is judged after values were appended and taken away", () => {
    const lists = having(BROKER, "", { "log.cleanup.policy": "compact" });
    const policy = (operation: number, value: string) =>
      alter(lists, [{ operation, values: { "log.cleanup.policy": value } }])[0]![0];
    expect([policy(APPEND, "delete"), policy(SUBTRACT, "compact")]).toEqual([ErrorCode.NONE, ErrorCode.NONE]);
    expect(policy(APPEND, "shred")).toBe(ErrorCode.INVALID_REQUEST);
  });

  test("that was wrong before can be mended, in steps", () => {
    const wrong = having(BROKER, "", { "max.connections": "0", "log.cleaner.dedupe.buffer.size": "1" });
    const codes = [
      { values: { "message.max.bytes": "5000" } },
      { operation: DELETE, values: { "max.connections": "" } },
      { values: { "log.cleaner.dedupe.buffer.size": "5000000" } },
    ].map((change) => alter(wrong, [change])[0]![0]);
    expect(codes).toEqual([ErrorCode.NONE, ErrorCode.NONE, ErrorCode.NONE]);
    for (const bytes of ["1", "2"]) {
      const [result] = alter(wrong, [{ values: { "log.cleaner.dedupe.buffer.size": bytes } }]);
      expect(result![1]).toContain("must be more than");
    }
  });

  test("found in the metadata is in force without what contradicts it", () => {
    const config = parseBrokerConfig(new Map([["log.cleaner.threads", "2"]])).config!;
    const forAll = { "max.connections": "0", "log.cleaner.dedupe.buffer.size": "2000000", "num.partitions": "7" };
    const own = { "max.connections": "5", "group.consumer.assignment.interval.ms": "999999", "log.retention.ms": "x" };
    const dynamic = config.withDynamic(new Map(Object.entries(forAll)), new Map(Object.entries(own)));
    expect(dynamic.number("max.connections")).toBe(5);
    expect(dynamic.number("log.cleaner.dedupe.buffer.size")).toBe(134_217_728);
    expect(dynamic.number("group.consumer.assignment.interval.ms")).toBe(1000);
    expect(dynamic.leftOut.map((line) => /[a-z]+(\.[a-z]+)+/.exec(line)![0])).toEqual([
      "num.partitions",
      "log.retention.ms",
      "log.cleaner.dedupe.buffer.size",
      "group.consumer.assignment.interval.ms",
    ]);
    expect(config.withDynamic(new Map(Object.entries(forAll)), new Map()).number("max.connections")).toBe(
      2_147_483_647,
    );
  });
});

describe("configs of a group", () => {
  const wrong = having(GROUP, "g", {
    "consumer.session.timeout.ms": "46000",
    "consumer.heartbeat.interval.ms": "12000",
  });
  const bounds = {
    "group.consumer.max.session.timeout.ms": "11000",
    "group.consumer.min.session.timeout.ms": "6000",
    "group.consumer.session.timeout.ms": "10000",
  };

  test("go on with the broker's times when its bounds make heartbeats come too late", () => {
    const { config } = parseBrokerConfig(new Map(Object.entries(bounds)));
    const times = groupConfig(wrong, config!, "g");
    expect(times.number("consumer.session.timeout.ms")).toBe(10_000);
    expect(times.number("consumer.heartbeat.interval.ms")).toBe(5000);
  });

  test("can be changed although others are out of bounds by now, not to another such value", () => {
    const set = (values: Values) => alter(wrong, [{ type: GROUP, name: "g", values }], bounds)[0]!;
    expect(set({ "share.isolation.level": "read_committed" })[0]).toBe(ErrorCode.NONE);
    expect(set({ "consumer.session.timeout.ms": "47000" })[1]).toContain("must be at most");
  });
});

describe("configs of a topic", () => {
  const properties = { "log.cleaner.min.compaction.lag.ms": "1000" };
  const request = { name: "t", numPartitions: 1, replicationFactor: 1, assignments: [] };
  const lag = [{ name: "max.compaction.lag.ms", value: "500" }];

  test("are judged with what the topic has of the broker", () => {
    const { results } = planCreateTopics(planContext(EMPTY, properties), [{ ...request, configs: lag }]);
    expect(results[0]!.errorMessage).toBe(
      "conflict topic config setting min.compaction.lag.ms (1000) > max.compaction.lag.ms (500)",
    );
    const { records } = planCreateTopics(planContext(EMPTY), [{ ...request, configs: lag }]);
    const image = replayed(EMPTY, records);
    const set = (values: Values, operation: number = SET) =>
      alter(image, [{ type: TOPIC, name: "t", operation, values }], properties)[0]![0];
    expect(set({ "max.compaction.lag.ms": "600" })).toBe(ErrorCode.INVALID_CONFIG);
    expect(set({ "retention.ms": "600" })).toBe(ErrorCode.NONE);
    expect(set({ "max.compaction.lag.ms": "" }, DELETE)).toBe(ErrorCode.NONE);
  });
});

test("the defaults go together, also where they are looked at", () => {
  // Setting any group config triggers validation of all of them.
  expect(problemsOf({ "group.max.size": "5" })).toBe("");
  expect(warningsOf({ "group.max.size": "5" })).toBe("");
});
