/** Admin requests in an order in which each can be seen to work. */

export type Json = string | number | boolean | null | Uint8Array | Json[] | { [name: string]: Json };

/** One of the two brokers. */
export interface Side {
  readonly port: number;
  readonly dir: string;
  ask(key: number, version: number, request: Json): Promise<Json>;
}

export interface AdminStep {
  readonly what: string;
  readonly key: number;
  readonly version: number;
  readonly request: (side: Side) => Json;
  /** Fields whose values are each broker's own affair. */
  readonly ignored?: readonly string[];
  /** Looks at a part of the answer only. */
  readonly select?: (answer: Json) => Json;
  /** Why the answers are not the same. */
  readonly differs?: string;
}

const ID = "Xb8rnzIaWXG2u4SZHGPRDw";
const bytes = (length: number) => new Uint8Array(length).fill(7);
type More = Partial<Pick<AdminStep, "ignored" | "select" | "differs">>;

function step(key: number, version: number, what: string, request: Json | ((side: Side) => Json), more: More = {}): AdminStep {
  return { key, version, what, request: typeof request === "function" ? request : () => request, ...more };
}

const TOPIC = 2, BROKER = 4, LOGGER = 8, METRICS = 16, GROUP = 32;
const SET = 0, DELETE = 1, APPEND = 2, SUBTRACT = 3;
type Change = readonly [string, string | null, number?];

function alter(what: string, resourceType: number, resourceName: string, changes: readonly Change[], more: More = {}): AdminStep {
  const configs = changes.map(([name, value, configOperation = SET]) => ({ name, value, configOperation }));
  return step(44, 1, what, { resources: [{ resourceType, resourceName, configs }], validateOnly: false }, more);
}

function replace(what: string, resourceType: number, resourceName: string, changes: readonly Change[], more: More = {}): AdminStep {
  const configs = changes.map(([name, value]) => ({ name, value }));
  return step(33, 2, what, { resources: [{ resourceType, resourceName, configs }], validateOnly: false }, more);
}

function described(what: string, resourceType: number, resourceName: string, configurationKeys: string[] | null, more: More = {}): AdminStep {
  const resources = [{ resourceType, resourceName, configurationKeys }];
  return step(32, 4, what, { resources, includeSynonyms: true, includeDocumentation: true }, more);
}

const CREATE: readonly AdminStep[] = [
  step(19, 7, "a topic", { topics: [{ name: "a", numPartitions: 2, replicationFactor: 1, assignments: [], configs: [{ name: "retention.ms", value: "777" }] }], timeoutMs: 10_000, validateOnly: false }, { ignored: ["topicId", "configs"] }),
  step(19, 7, "a second topic", { topics: [{ name: "b.c", numPartitions: 3, replicationFactor: 1, assignments: [], configs: [] }], timeoutMs: 10_000, validateOnly: false }, { ignored: ["topicId", "configs"] }),
];

const CONFIGS: readonly AdminStep[] = [
  described("a topic", TOPIC, "a", null, { select: withoutConfigs("compressed.batch.check", "flush.mode") }),
  described("one config of a topic", TOPIC, "a", ["retention.ms"]),
  described("no names, which means all", TOPIC, "a", [], { select: withoutConfigs("compressed.batch.check", "flush.mode") }),
  described("unknown names", TOPIC, "a", ["no.such"]),
  described("a topic that is not there", TOPIC, "absent", null),
  described("a bad topic name", TOPIC, "a b", null),
  described("this broker", BROKER, "1", null, { ignored: ["documentation"], select: withoutConfigs(...OWN_BROKER_CONFIGS()) }),
  described("all brokers", BROKER, "", null),
  described("another broker", BROKER, "2", null),
  described("a broker without number", BROKER, "x", null),
  described("a group", GROUP, "g", null),
  described("a group without name", GROUP, "", null),
  described("a subscription", METRICS, "s", null),
  described("a subscription without name", METRICS, "", null),
  described("loggers without broker", LOGGER, "", null),
  described("loggers of another broker", LOGGER, "2", null),
  described("the root logger", LOGGER, "1", ["root"], { ignored: ["value"] }),
  described("an unknown type", 3, "1", null),
  alter("setting a topic's config", TOPIC, "a", [["segment.bytes", "2000000"], ["cleanup.policy", "compact", APPEND]]),
  described("what was set", TOPIC, "a", ["segment.bytes", "cleanup.policy", "retention.ms"]),
  alter("taking from a list", TOPIC, "a", [["cleanup.policy", "compact", SUBTRACT], ["segment.bytes", null, DELETE]]),
  described("what was taken back", TOPIC, "a", ["segment.bytes", "cleanup.policy"]),
  alter("an unknown topic config", TOPIC, "a", [["no.such", "1"]]),
  alter("a bad value", TOPIC, "a", [["segment.bytes", "x"]]),
  alter("a value out of range", TOPIC, "a", [["segment.bytes", "1"]]),
  alter("a null value", TOPIC, "a", [["segment.bytes", null]]),
  alter("appending to a number", TOPIC, "a", [["segment.bytes", "1", APPEND]]),
  alter("a topic that is not there", TOPIC, "absent", [["segment.bytes", "2000000"]]),
  alter("all topics", TOPIC, "", [["segment.bytes", "2000000"]]),
  alter("a bad topic name", TOPIC, "a b", [["segment.bytes", "2000000"]]),
  alter("a name twice", TOPIC, "a", [["segment.bytes", "2000000"], ["segment.bytes", "3000000"]]),
  alter("an unknown type", 3, "a", [["segment.bytes", "2000000"]]),
  replace("the older call", TOPIC, "a", [["retention.ms", "888"]]),
  described("what the older call left", TOPIC, "a", ["retention.ms", "segment.bytes"]),
  replace("the older call for loggers", LOGGER, "1", [["root", "INFO"]]),
  alter("a broker config without effect", BROKER, "1", [["num.io.threads", "12"]]),
  alter("far too many threads", BROKER, "1", [["num.io.threads", "100"]]),
  alter("a bad number", BROKER, "1", [["num.io.threads", "x"]]),
  alter("a read-only config", BROKER, "1", [["node.id", "3"]]),
  alter("a coordinator's read-only config", BROKER, "1", [["group.coordinator.threads", "7"]]),
  alter("a name that nobody knows", BROKER, "", [["foo.bar", "x"]]),
  alter("appending to a name that nobody knows", BROKER, "", [["foo.bar", "x", APPEND]]),
  alter("appending to a number of a broker", BROKER, "1", [["num.io.threads", "3", APPEND]]),
  alter("keys without listener", BROKER, "1", [["ssl.keystore.location", "/k"]]),
  alter("keys of a listener for all", BROKER, "", [["listener.name.x.ssl.keystore.location", "/k"]]),
  alter("keys of a listener", BROKER, "1", [["listener.name.x.ssl.keystore.location", "/k"], ["listener.name.x.ssl.keystore.password", "p"]]),
  alter("a replication rate", BROKER, "1", [["leader.replication.throttled.rate", "1000"]]),
  alter("a replication rate below zero", BROKER, "1", [["leader.replication.throttled.rate", "-1"]]),
  alter("mechanisms for all", BROKER, "", [["sasl.enabled.mechanisms", "PLAIN"]]),
  alter("mechanisms", BROKER, "1", [["sasl.enabled.mechanisms", "PLAIN"]]),
  alter("cordoned directories", BROKER, "1", [["cordoned.log.dirs", "/elsewhere"]]),
  alter("a reporter", BROKER, "", [["metric.reporters", "a.b.C"]]),
  alter("other listeners", BROKER, "1", [["listeners", "PLAINTEXT://:1"]]),
  alter("tiered storage", BROKER, "", [["remote.log.storage.system.enable", "true"]]),
  alter("retention of 0", BROKER, "", [["log.retention.ms", "0"]]),
  alter("retention", BROKER, "", [["log.retention.ms", "600000"]]),
  alter("another broker", BROKER, "2", [["log.retention.ms", "600000"]]),
  alter("a broker without number", BROKER, "x", [["log.retention.ms", "600000"]]),
  alter("an unknown operation", BROKER, "1", [["log.retention.ms", "600000", 9]]),
  described("what brokers were set to", BROKER, "1", ["num.io.threads", "foo.bar", "listener.name.x.ssl.keystore.location", "listener.name.x.ssl.keystore.password", "leader.replication.throttled.rate", "log.retention.ms", "sasl.jaas.config", "sasl.enabled.mechanisms"], { ignored: ["documentation"] }),
  described("what all brokers were set to", BROKER, "", ["log.retention.ms", "foo.bar"]),
  alter("a group", GROUP, "g", [["consumer.session.timeout.ms", "50000"], ["share.auto.offset.reset", "earliest"]]),
  described("what the group was set to", GROUP, "g", null),
  alter("a group without name", GROUP, "", [["consumer.session.timeout.ms", "50000"]]),
  alter("an unknown group config", GROUP, "g", [["no.such", "1"]]),
  alter("a session below the broker's minimum", GROUP, "g", [["consumer.session.timeout.ms", "1000"]]),
  alter("a session above the broker's maximum", GROUP, "g", [["consumer.session.timeout.ms", "90000"]]),
  alter("a bad number of a group", GROUP, "g", [["consumer.session.timeout.ms", "x"]]),
  alter("a bad offset reset", GROUP, "g", [["share.auto.offset.reset", "sometimes"]]),
  alter("a good offset reset", GROUP, "g", [["share.auto.offset.reset", "by_duration:PT1H"]]),
  alter("a negative offset reset", GROUP, "g", [["share.auto.offset.reset", "by_duration:-PT1H"]]),
  alter("appending to a group config", GROUP, "g", [["share.isolation.level", "x", APPEND]]),
  replace("the older call for a group", GROUP, "g", [["consumer.heartbeat.interval.ms", "6000"]]),
  described("what the older call left of the group", GROUP, "g", ["consumer.heartbeat.interval.ms", "consumer.session.timeout.ms"]),
  alter("a subscription", METRICS, "s", [["interval.ms", "1000"], ["metrics", "*"], ["match", "client_id=a.*"]]),
  described("what the subscription was set to", METRICS, "s", null),
  alter("a subscription without name", METRICS, "", [["interval.ms", "1000"]]),
  alter("an unknown config of a subscription", METRICS, "s", [["no.such", "1"]]),
  alter("an interval that is too short", METRICS, "s", [["interval.ms", "99"]]),
  alter("an interval that is no number", METRICS, "s", [["interval.ms", "x"]]),
  alter("a condition on nothing", METRICS, "s", [["match", "who=x"]]),
  alter("a condition that is no pattern", METRICS, "s", [["match", "client_id=("]]),
  alter("appending to a subscription", METRICS, "s", [["metrics", "x", APPEND]]),
  alter("the root logger", LOGGER, "1", [["root", "WARN"]]),
  alter("a level that is none", LOGGER, "1", [["root", "LOUD"]]),
  alter("a logger that is none", LOGGER, "1", [["no.such.logger", "INFO"]]),
  alter("removing the root logger", LOGGER, "1", [["root", null, DELETE]]),
  alter("appending to a logger", LOGGER, "1", [["root", "INFO", APPEND]]),
  alter("loggers of another broker", LOGGER, "2", [["root", "INFO"]]),
  step(74, 1, "every type", { resourceTypes: [] }),
  step(74, 1, "groups", { resourceTypes: [GROUP] }),
  step(74, 1, "an unknown type", { resourceTypes: [3] }),
  step(74, 0, "subscriptions", {}),
];

const user = (entityName: string | null) => ({ entityType: "user", entityName });
const quotas = (what: string, entity: Json, key: string, value: number, more: More = {}) =>
  step(49, 1, what, { entries: [{ entity, ops: [{ key, value, remove: false }] }], validateOnly: false }, more);
const filter = (what: string, components: Json[], strict = false) => step(48, 1, what, { components, strict });
const component = (entityType: string, matchType: number, match: string | null) => ({ entityType, matchType, match });

const QUOTAS: readonly AdminStep[] = [
  quotas("a user", [user("u")], "producer_byte_rate", 1000.5 - 0.5),
  quotas("a fraction", [user("u")], "producer_byte_rate", 1.5),
  quotas("a percentage", [user("u")], "request_percentage", 1.5),
  quotas("nothing", [user("u")], "producer_byte_rate", 0),
  quotas("a quota that is none", [user("u")], "no_such", 1),
  quotas("a client of a user", [user(null), { entityType: "client-id", entityName: "c" }], "consumer_byte_rate", 7),
  quotas("an address", [{ entityType: "ip", entityName: "127.0.0.1" }], "connection_creation_rate", 7),
  quotas("too much for an address", [{ entityType: "ip", entityName: "127.0.0.1" }], "connection_creation_rate", 2 ** 31),
  quotas("an address with a client's quota", [{ entityType: "ip", entityName: "127.0.0.1" }], "producer_byte_rate", 7),
  quotas("an address of a user", [user("u"), { entityType: "ip", entityName: "127.0.0.1" }], "connection_creation_rate", 7),
  quotas("an address that is none", [{ entityType: "ip", entityName: "not an address" }], "connection_creation_rate", 7),
  quotas("nobody", [], "producer_byte_rate", 7),
  quotas("an empty name", [user("")], "producer_byte_rate", 7),
  quotas("an unknown entity", [{ entityType: "group", entityName: "g" }], "producer_byte_rate", 7),
  step(49, 1, "an entity twice", { entries: [1, 2].map((value) => ({ entity: [user("twice")], ops: [{ key: "producer_byte_rate", value, remove: false }] })), validateOnly: false }),
  step(49, 1, "a quota twice", { entries: [{ entity: [user("twin")], ops: [1, 2].map((value) => ({ key: "producer_byte_rate", value, remove: false })) }], validateOnly: false }),
  step(49, 1, "no more than a look", { entries: [{ entity: [user("seen")], ops: [{ key: "producer_byte_rate", value: 5, remove: false }] }], validateOnly: true }),
  filter("everything", []),
  filter("a user by name", [component("user", 0, "u")]),
  filter("a user by name and nothing else", [component("user", 0, "u")], true),
  filter("users by default", [component("user", 1, null)]),
  filter("users by default and nothing else", [component("user", 1, null)], true),
  filter("any client id", [component("client-id", 2, null)]),
  filter("no type", [component("", 2, null)]),
  filter("an unknown type", [component("group", 2, null)]),
  filter("a type twice", [component("user", 2, null), component("user", 2, null)]),
  filter("an address and a user", [component("user", 2, null), component("ip", 2, null)]),
  filter("no name for an exact match", [component("user", 0, null)]),
  filter("a name for a default", [component("user", 1, "u")]),
  filter("an unknown way to match", [component("user", 5, null)]),
  step(49, 1, "taking a quota back", { entries: [{ entity: [user("u")], ops: [{ key: "producer_byte_rate", value: 0, remove: true }, { key: "consumer_byte_rate", value: 0, remove: true }] }], validateOnly: false }),
  filter("what is left of the user", [component("user", 0, "u")]),
];

const upsert = (name: string, mechanism = 1, iterations = 4096) => ({ name, mechanism, iterations, salt: bytes(16), saltedPassword: bytes(32) });
const scram = (what: string, deletions: Json[], upsertions: Json[]) => step(51, 0, what, { deletions, upsertions });

const CREDENTIALS: readonly AdminStep[] = [
  scram("a user", [], [upsert("u"), upsert("v", 2, 8192)]),
  scram("another mechanism", [], [upsert("u", 2)]),
  scram("too few and too many iterations", [], [upsert("few", 1, 4095), upsert("many", 1, 16_385)]),
  scram("no name and no mechanism", [], [upsert(""), upsert("x", 9), upsert("y", 0)]),
  scram("a user twice", [], [upsert("w"), upsert("w", 2)]),
  scram("a user deleted and set", [{ name: "u", mechanism: 1 }], [upsert("u")]),
  scram("a user deleted twice", [{ name: "u", mechanism: 1 }, { name: "u", mechanism: 2 }], []),
  scram("nobody to delete", [{ name: "nobody", mechanism: 1 }, { name: "v", mechanism: 1 }], []),
  step(50, 0, "everybody", { users: null }),
  step(50, 0, "nobody named, which means everybody", { users: [] }),
  step(50, 0, "some", { users: [{ name: "u" }, { name: "nobody" }, { name: "v" }, { name: "v" }] }),
  scram("deleting", [{ name: "v", mechanism: 2 }], []),
  step(50, 0, "who is left", { users: null }),
];

const elect = (version: number, what: string, electionType: number, topicPartitions: Json) =>
  step(43, version, what, { ...(version > 0 && { electionType }), topicPartitions, timeoutMs: 1000 });
const reassign = (what: string, replicas: number[] | null, allowReplicationFactorChange = true, partitionIndex = 0, name = "a") =>
  step(45, 1, what, { timeoutMs: 1000, allowReplicationFactorChange, topics: [{ name, partitions: [{ partitionIndex, replicas }] }] });
const features = (what: string, feature: string, maxVersionLevel: number, upgradeType = 1, more: More = {}) =>
  step(57, 2, what, { timeoutMs: 1000, featureUpdates: [{ feature, maxVersionLevel, upgradeType }], validateOnly: true }, more);
const VOTER = { clusterId: null, timeoutMs: 1000, voterId: 3, voterDirectoryId: ID, listeners: [{ name: "CONTROLLER", host: "h", port: 1 }] };

const CLUSTER: readonly AdminStep[] = [
  elect(2, "preferred leaders", 0, [{ topic: "a", partitions: [0, 1, 9] }, { topic: "absent", partitions: [0] }]),
  elect(2, "unclean leaders", 1, [{ topic: "a", partitions: [0] }]),
  elect(0, "the first version", 0, [{ topic: "a", partitions: [0] }]),
  elect(2, "every partition", 0, null),
  elect(2, "an unknown kind of election", 5, [{ topic: "a", partitions: [0] }]),
  reassign("what is there", [1]),
  reassign("nothing to give up", null),
  reassign("an unknown broker", [2]),
  reassign("two replicas", [1, 2]),
  reassign("a replica twice", [1, 1]),
  reassign("no replicas", []),
  reassign("no replicas and the same number", [], false),
  reassign("an unknown partition", [1], true, 9),
  reassign("an unknown topic", [1], true, 0, "absent"),
  step(46, 0, "all reassignments", { timeoutMs: 1000, topics: null }),
  step(46, 0, "some reassignments", { timeoutMs: 1000, topics: [{ name: "a", partitionIndexes: [0, 9] }, { name: "absent", partitionIndexes: [0] }] }),
  step(34, 2, "where it is", ({ dir }) => ({ dirs: [{ path: dir, topics: [{ name: "a", partitions: [0] }] }] })),
  step(34, 2, "elsewhere", { dirs: [{ path: "/elsewhere", topics: [{ name: "a", partitions: [0] }] }] }),
  step(34, 2, "what is not there", ({ dir }) => ({ dirs: [{ path: dir, topics: [{ name: "a", partitions: [9] }, { name: "absent", partitions: [0] }] }] })),
  step(34, 2, "a name that is too long", ({ dir }) => ({ dirs: [{ path: dir, topics: [{ name: "x".repeat(240), partitions: [0] }] }] })),
  step(35, 5, "all of it", { topics: null }, { ignored: ["totalBytes", "usableBytes"] }),
  step(35, 5, "some of it", { topics: [{ topic: "a", partitions: [0, 9] }, { topic: "absent", partitions: [0] }] }, { ignored: ["totalBytes", "usableBytes"] }),
  step(35, 1, "the first version", { topics: [{ topic: "b.c", partitions: [1] }] }),
  step(38, 3, "a token", { ownerPrincipalType: "User", ownerPrincipalName: "u", renewers: [], maxLifetimeMs: 1 }),
  step(38, 1, "a token of one's own", { renewers: [{ principalType: "User", principalName: "r" }], maxLifetimeMs: 1 }),
  step(39, 2, "a token", { hmac: bytes(4), renewPeriodMs: 1 }),
  step(40, 2, "a token", { hmac: bytes(4), expiryTimePeriodMs: 1 }),
  step(41, 3, "tokens", { owners: null }),
  step(41, 3, "nobody's tokens", { owners: [] }),
  step(55, 2, "the quorum", { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] }, { ignored: ["highWatermark", "logEndOffset", "lastFetchTimestamp", "lastCaughtUpTimestamp", "leaderEpoch", "listeners"] }),
  step(55, 0, "the quorum in the first version", { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] }, { ignored: ["highWatermark", "logEndOffset", "leaderEpoch"] }),
  step(55, 2, "another topic", { topics: [{ topicName: "a", partitions: [{ partitionIndex: 0 }, { partitionIndex: 1 }] }] }),
  step(55, 1, "another partition", { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 1 }] }] }),
  features("the same level", "metadata.version", 30),
  features("a lower level as an upgrade", "metadata.version", 29),
  features("a lower level", "metadata.version", 29, 2),
  features("a lower level at any price", "metadata.version", 29, 3),
  features("a level below all", "metadata.version", 2, 3),
  features("a level above all", "metadata.version", 34),
  features("a higher level as a downgrade", "metadata.version", 31, 2),
  features("an unknown way", "metadata.version", 30, 7),
  features("a negative level", "metadata.version", -1, 2),
  features("eligible leader replicas as they are", "eligible.leader.replicas.version", 1),
  features("no eligible leader replicas", "eligible.leader.replicas.version", 0, 2),
  alter("the least in-sync replicas of a broker", BROKER, "1", [["min.insync.replicas", "1"]]),
  alter("no least in-sync replicas", BROKER, "", [["min.insync.replicas", null, DELETE]]),
  features("an unknown feature", "no.such", 1),
  features("a higher level of transactions", "transaction.version", 9),
  features("a quorum that changes", "kraft.version", 1, 1, { differs: "the quorum is this node alone and stays so" }),
  step(57, 1, "results in version 1", { timeoutMs: 1000, featureUpdates: [{ feature: "metadata.version", maxVersionLevel: 30, upgradeType: 1 }], validateOnly: false }),
  step(57, 0, "results in version 0", { timeoutMs: 1000, featureUpdates: [{ feature: "metadata.version", maxVersionLevel: 30, allowDowngrade: false }] }),
  step(57, 2, "no features", { timeoutMs: 1000, featureUpdates: [], validateOnly: false }),
  step(94, 0, "a controller before the upgrade", { controllerId: 9 }),
  features("dead-letter queues", "share.version", 2),
  features("no dead-letter queues", "share.version", 1, 2),
  features("the first level of 4.4", "metadata.version", 31),
  features("back from a level without new records", "metadata.version", 30, 2),
  features("the last level of 4.4", "metadata.version", 33),
  features("back from a level with new records", "metadata.version", 32, 2),
  step(94, 0, "an unknown controller", { controllerId: 9 }),
  step(94, 0, "the active controller", { controllerId: 1 }),
  step(64, 0, "an unknown broker", { brokerId: 9 }),
  step(80, 1, "a voter", { ...VOTER, ackWhenCommitted: true }),
  step(80, 0, "another cluster", { ...VOTER, clusterId: "x" }),
  step(80, 0, "no number", { ...VOTER, voterId: -1 }),
  step(80, 0, "no directory", { ...VOTER, voterDirectoryId: "AAAAAAAAAAAAAAAAAAAAAA" }),
  step(80, 0, "no listener", { ...VOTER, listeners: [] }),
  step(81, 0, "a voter", { clusterId: null, voterId: 3, voterDirectoryId: ID }),
  step(81, 0, "another cluster", { clusterId: "x", voterId: 3, voterDirectoryId: ID }),
  step(81, 0, "no number", { clusterId: null, voterId: -1, voterDirectoryId: ID }),
  step(17, 1, "a mechanism", { mechanism: "PLAIN" }),
  step(36, 2, "a token", { authBytes: bytes(3) }),
  step(60, 2, "brokers", { includeClusterAuthorizedOperations: true, endpointType: 1, includeFencedBrokers: true }, { ignored: ["clusterId"] }),
  step(60, 1, "controllers", { includeClusterAuthorizedOperations: false, endpointType: 2 }),
  step(60, 1, "something else", { includeClusterAuthorizedOperations: false, endpointType: 3 }),
  step(75, 0, "all topics", { topics: [], responsePartitionLimit: 2000, cursor: null }, { ignored: ["topicId"] }),
  step(75, 0, "a page", { topics: [], responsePartitionLimit: 3, cursor: null }, { ignored: ["topicId"] }),
  step(75, 0, "the next page", { topics: [], responsePartitionLimit: 3, cursor: { topicName: "b.c", partitionIndex: 1 } }, { ignored: ["topicId"] }),
  step(75, 0, "some topics", { topics: [{ name: "b.c" }, { name: "a" }, { name: "absent" }, { name: "a b" }, { name: "a" }], responsePartitionLimit: 2000, cursor: null }, { ignored: ["topicId"] }),
  step(75, 0, "a page full of one topic", { topics: [{ name: "a" }, { name: "absent" }, { name: "b.c" }], responsePartitionLimit: 2, cursor: null }, { ignored: ["topicId"] }),
  step(75, 0, "a cursor beside the topics", { topics: [{ name: "a" }], responsePartitionLimit: 2, cursor: { topicName: "b", partitionIndex: 0 } }, { ignored: ["topicId"] }),
  step(75, 0, "a cursor without partition", { topics: [{ name: "a" }], responsePartitionLimit: 2, cursor: { topicName: "a", partitionIndex: -1 } }, { ignored: ["topicId"] }),
  step(75, 0, "a cursor behind all partitions", { topics: [{ name: "a" }], responsePartitionLimit: 2, cursor: { topicName: "a", partitionIndex: 9 } }, { ignored: ["topicId"] }),
  step(75, 0, "a cursor on a topic that is gone", { topics: [], responsePartitionLimit: 1, cursor: { topicName: "aa", partitionIndex: 2 } }, { ignored: ["topicId"] }),
  step(75, 0, "a page of nothing", { topics: [], responsePartitionLimit: 0, cursor: null }, { ignored: ["topicId"] }),
  step(29, 3, "nobody's rights", { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 }),
  step(21, 2, "records that are not there", { topics: [{ name: "a", partitions: [{ partitionIndex: 0, offset: 5 }, { partitionIndex: 9, offset: 0 }, { partitionIndex: 1, offset: -1 }] }], timeoutMs: 1000 }),
  step(71, 0, "what to measure", { clientInstanceId: ID }, { ignored: ["subscriptionId"] }),
  step(72, 0, "measures of nobody", { clientInstanceId: "AAAAAAAAAAAAAAAAAAAAAA", subscriptionId: 0, terminating: false, compressionType: 0, metrics: bytes(0) }),
  step(72, 0, "measures that nobody asked for", { clientInstanceId: ID, subscriptionId: 0, terminating: false, compressionType: 0, metrics: bytes(0) }),
];

/** What differs between the two by nature: addresses, places, and what only one of them has. */
function OWN_BROKER_CONFIGS(): string[] {
  return [
    "compressed.batch.check", "flush.mode", "broker.id", "listeners", "advertised.listeners", "controller.quorum.voters", "log.dir", "log.dirs",
    "controller.listener.names", "node.id", "process.roles", "listener.security.protocol.map",
    "auto.replica.rebalance.delay.ms", "auto.replica.rebalance.enable", "auto.replica.rebalance.throttle",
    "controller.listener.enable", "controller.quorum.auto.grow.enable", "fast.failover.enable",
    "log.retention.confirmed.timestamp",
    "log.flush.stall.timeout.ms", "log.scrub.interval.ms", "log.scrub.max.bytes.per.second",
    "machine.brokers", "machine.name", "machine.port.step", "max.broker.partitions", "max.partitions",
    "memory.budget.bytes", "replica.stream.enable", "sasl.scram.refused.password", "sick.broker.avoidance.enable",
    "state.memory.bytes",
    // Ours have room for a large answer, and for large requests.
    "socket.send.buffer.bytes", "socket.receive.buffer.bytes", "socket.listen.backlog.size",
  ];
}

function withoutConfigs(...names: string[]) {
  return (answer: Json): Json => {
    const { results } = answer as { results: { configs: { name: string }[] }[] };
    for (const result of results) result.configs = result.configs.filter(({ name }) => !names.includes(name));
    return answer;
  };
}

export const ADMIN_STEPS: readonly AdminStep[] = [...CREATE, ...CONFIGS, ...QUOTAS, ...CREDENTIALS, ...CLUSTER];

/** What is stored of all this, and told. */
export const STORED_STEPS: readonly AdminStep[] = [
  filter("quotas", []),
  step(50, 0, "SCRAM users", { users: null }),
  described("a group", GROUP, "g", null, { ignored: ["documentation"] }),
  described("a subscription", METRICS, "s", null, { ignored: ["documentation"] }),
  described("a topic", TOPIC, "a", ["retention.ms", "segment.bytes", "cleanup.policy"], { ignored: ["documentation"] }),
  described("this broker", BROKER, "1", ["num.io.threads", "foo.bar", "listener.name.x.ssl.keystore.location", "leader.replication.throttled.rate", "log.retention.ms", "sasl.enabled.mechanisms"], { ignored: ["documentation"] }),
  step(74, 1, "what has configs", { resourceTypes: [GROUP, METRICS, TOPIC] }),
];

export interface AdminTool {
  readonly what: string;
  readonly className: string;
  readonly args: (address: string) => readonly string[];
  /** What of its output counts. */
  readonly select?: (stdout: string) => string;
}

const CONFIGS_TOOL = "org.apache.kafka.tools.ConfigCommand";
const configTool = (what: string, ...args: string[]): AdminTool =>
  ({ what, className: CONFIGS_TOOL, args: (address) => ["--bootstrap-server", address, ...args] });
const toolOf = (name: string, what: string, args: AdminTool["args"], select?: AdminTool["select"]): AdminTool =>
  ({ what, className: `org.apache.kafka.tools.${name}`, args, ...(select === undefined ? {} : { select }) });
const linesOf = (pattern: RegExp) => (stdout: string) => stdout.split("\n").filter((line) => pattern.test(line)).join("\n");

export const ADMIN_TOOLS: readonly AdminTool[] = [
  configTool("kafka-configs of a topic", "--describe", "--entity-type", "topics", "--entity-name", "a"),
  configTool("kafka-configs that alters a group", "--alter", "--entity-type", "groups", "--entity-name", "g2", "--add-config", "consumer.session.timeout.ms=55000"),
  configTool("kafka-configs of groups", "--describe", "--entity-type", "groups"),
  configTool("kafka-configs that alters quotas", "--alter", "--entity-type", "users", "--entity-name", "tool", "--add-config", "producer_byte_rate=1024,consumer_byte_rate=2048"),
  // Mechanisms come in the order of a hash.
  { ...configTool("kafka-configs of users", "--describe", "--entity-type", "users"), select: (stdout) => stdout.replace(/ are |, /g, "\n") },
  configTool("kafka-configs that alters a broker", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "log.cleaner.threads=2"),
  configTool("kafka-configs of one broker", "--describe", "--entity-type", "brokers", "--entity-name", "1"),
  toolOf("FeatureCommand", "kafka-features of an unknown feature", (address) => ["--bootstrap-server", address, "upgrade", "--feature", "no.such=1"], (stdout) => stdout.slice(0, "Could not upgrade no.such to 1".length)),
  toolOf("MetadataQuorumCommand", "kafka-metadata-quorum", (address) => ["--bootstrap-server", address, "describe", "--status"], linesOf(/^(LeaderId|MaxFollowerLag|CurrentObservers)/)),
  toolOf("LogDirsCommand", "kafka-log-dirs", (address) => ["--bootstrap-server", address, "--describe", "--topic-list", "a,b.c"]),
  toolOf("reassign.ReassignPartitionsCommand", "kafka-reassign-partitions", (address) => ["--bootstrap-server", address, "--list"]),
  toolOf("LeaderElectionCommand", "kafka-leader-election", (address) => ["--bootstrap-server", address, "--election-type", "preferred", "--topic", "a", "--partition", "0"]),
  toolOf("ClientMetricsCommand", "kafka-client-metrics", (address) => ["--bootstrap-server", address, "--describe"]),
  toolOf("ClusterTool", "kafka-cluster list-endpoints", (address) => ["list-endpoints", "--bootstrap-server", address]),
];
