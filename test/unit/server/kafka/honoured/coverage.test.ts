/**
 * Every config in the config tables needs evidence that it is honoured: an effect that a client sees (`effects.ts`),
 * a changed setting of a lower layer (whose own tests cover the behaviour), or a test elsewhere that changes it.
 * A config without such evidence must be declared as having no effect.
 */
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  OFFSETS_TOPIC,
  SHARE_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../../engine/server/coordinators/runtime/internal_topic.ts";
import { rulesOf } from "../../../../../engine/server/coordinators/group/consumer/rules.ts";
import { groupConfig, groupConfigProblems } from "../../../../../engine/cluster/metadata/configs/group_configs.ts";
import { parseBrokerConfig } from "../../../../../engine/core/config/broker_config.ts";
import type { BrokerConfig } from "../../../../../engine/core/config/broker_config.ts";
import { BROKER_CONFIGS } from "../../../../../engine/core/config/broker_config_table.ts";
import { CLIENT_METRICS_CONFIGS } from "../../../../../engine/core/config/client_metrics_config.ts";
import { parseConfigValue } from "../../../../../engine/core/config/config_definition.ts";
import type { ConfigDefinition } from "../../../../../engine/core/config/config_definition.ts";
import { ALL_GROUP_CONFIGS } from "../../../../../engine/core/config/group_config.ts";
import type { GroupNumberName } from "../../../../../engine/core/config/group_config.ts";
import { TOPIC_CONFIGS } from "../../../../../engine/core/config/topic_config.ts";
import { isWithoutEffect } from "../../../../../engine/core/config/without_effect.ts";
import { directorySettings, metadataLogSettings } from "../../../../../engine/cluster/store/store_settings.ts";
import { bootstrapped } from "../../../../support/images.ts";
import { EFFECTS, TIMERS } from "../../../../support/broker/honoured/effects.ts";

/** For each config, a test that changes it or the corresponding log setting, and observes the effect. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  "add.partitions.to.txn.retry.backoff.max.ms": "integration/server/kafka/error_codes/cases_transactions.ts",
  "allow.everyone.if.no.acl.found": "integration/server/security/access.test.ts",
  authorizer: "integration/server/security/access.test.ts",
  "log.retention.confirmed.timestamp": "unit/cluster/store/retention_hold.test.ts",
  "authorizer.class.name": "integration/server/security/access_matrix.test.ts",
  "auto.replica.rebalance.delay.ms": "simulation/replication/auto_rebalance.test.ts",
  "auto.replica.rebalance.enable": "simulation/replication/auto_rebalance.test.ts",
  "auto.replica.rebalance.throttle": "simulation/replication/auto_rebalance.test.ts",
  "connections.max.idle.ms": "system/clients/idle.test.ts",
  "controller.listener.enable": "system/node/standalone.test.ts",
  "controller.quorum.auto.grow.enable": "system/node/standalone.test.ts",
  "controller.quota.window.num": "integration/server/security/quotas.test.ts",
  "controller.quota.window.size.seconds": "integration/server/security/quotas.test.ts",
  "errors.deadletterqueue.auto.create.topics.enable": "simulation/dead_letters.test.ts",
  "machine.brokers": "system/node/machine/serve_brokers.test.ts",
  "machine.first.node.id": "system/node/machine/same_node.test.ts",
  "machine.name": "system/node/machine_names.test.ts",
  "machine.port.step": "system/node/machine/serve_brokers.test.ts",
  "machine.slot": "system/node/machine/serve_brokers.test.ts",
  "fast.failover.enable": "external/foreign/disasters.check.ts",
  "sick.broker.avoidance.enable": "simulation/liveness/sick_brokers.test.ts",
  "replica.stream.enable": "simulation/replication/replication_stream.test.ts",
  "errors.deadletterqueue.copy.record.enable": "simulation/dead_letters.test.ts",
  "errors.deadletterqueue.topic.name": "simulation/dead_letters.test.ts",
  "errors.deadletterqueue.topic.name.prefix": "simulation/dead_letters.test.ts",
  "fetch.max.bytes": "integration/server/kafka/fetch.test.ts",
  "group.coordinator.rebalance.protocols": "integration/server/kafka/error_codes/cases_consumers.ts",
  "group.initial.rebalance.delay.ms": "integration/server/kafka/honoured/effects.test.ts",
  "group.share.max.share.sessions": "integration/server/kafka/error_codes/cases_shares.ts",
  "group.share.max.size": "integration/server/kafka/error_codes/cases_shares.ts",
  "group.streams.assignors": "unit/core/config/group_configs.test.ts",
  "group.streams.rack.aware.assignment.tags": "unit/server/coordinators/group/streams/scenarios.test.ts",
  "group.streams.topology.description.plugin.class": "unit/core/config/group_configs.test.ts",
  "group.streams.max.size": "integration/server/kafka/error_codes/cases_streams.ts",
  "listener.security.protocol.map": "unit/core/config/chosen_listener.test.ts",
  listeners: "system/server/serve.test.ts",
  "max.broker.partitions": "unit/cluster/metadata/partition_limits.test.ts",
  "max.partitions": "unit/cluster/metadata/partition_limits.test.ts",
  "state.memory.bytes": "unit/server/state_memory.test.ts",
  "max.connection.creation.rate": "integration/server/net/admission.test.ts",
  "max.connections": "integration/server/net/admission.test.ts",
  "max.connections.per.ip": "integration/server/net/admission.test.ts",
  "max.connections.per.ip.overrides": "integration/server/net/admission.test.ts",
  "offsets.retention.minutes": "unit/server/coordinators/group/upkeep.test.ts",
  "process.roles": "unit/core/config/config.test.ts",
  "metadata.log.dir": "unit/server/kafka/honoured/coverage.test.ts",
  "producer.id.expiration.ms": "integration/cluster/store/store_settings.test.ts",
  "quota.window.num": "integration/server/security/quotas.test.ts",
  "quota.window.size.seconds": "integration/server/security/quotas.test.ts",
  "share.coordinator.snapshot.update.records.per.snapshot": "unit/server/coordinators/share/share_state.test.ts",
  "num.io.threads": "system/io/slow_disk.test.ts",
  "num.network.threads": "integration/server/net/busy.test.ts",
  "socket.listen.backlog.size": "integration/server/kafka/honoured/effects.test.ts",
  "socket.receive.buffer.bytes": "integration/server/kafka/honoured/effects.test.ts",
  "socket.send.buffer.bytes": "integration/server/kafka/honoured/effects.test.ts",
  "super.users": "integration/server/security/access.test.ts",
  "transactional.id.expiration.ms": "unit/server/coordinators/transaction/coordinator.test.ts",
  // Topic configs.
  "cleanup.policy": "integration/server/kafka/compaction.test.ts",
  "compressed.batch.check": "unit/storage/log/append_plan.test.ts",
  "compression.gzip.level": "integration/server/kafka/honoured/topics.test.ts",
  "compression.type": "integration/server/kafka/produce.test.ts",
  "compression.zstd.level": "integration/server/kafka/honoured/topics.test.ts",
  "delete.retention.ms": "unit/storage/cleaner/clean_batches.test.ts",
  "errors.deadletterqueue.group.enable": "simulation/dead_letters.test.ts",
  "file.delete.delay.ms": "integration/server/kafka/deleted_while_sent.test.ts",
  "confluent.key.schema.validation": "integration/registry/validation.test.ts",
  "confluent.key.subject.name.strategy": "integration/registry/validation.test.ts",
  "confluent.value.schema.validation": "integration/registry/validation.test.ts",
  "confluent.value.subject.name.strategy": "integration/registry/validation.test.ts",
  "schema.registry.managed": "integration/registry/takeover.test.ts",
  "flush.messages": "unit/storage/log/log_durability.test.ts",
  "flush.mode": "unit/storage/log/log_durability.test.ts",
  "flush.ms": "unit/storage/log/log_durability.test.ts",
  "index.interval.bytes": "unit/storage/log/log_lookup.test.ts",
  "internal.segment.bytes": "integration/cluster/store/store_settings.test.ts",
  "local.retention.bytes": "simulation/tier/tiered_lifecycle.test.ts",
  "local.retention.ms": "simulation/tier/tiered_lifecycle.test.ts",
  "max.compaction.lag.ms": "unit/storage/cleaner/clean_rules.test.ts",
  "max.decompressed.message.bytes": "integration/server/kafka/decompressed_size.test.ts",
  "max.message.bytes": "integration/server/kafka/produce.test.ts",
  "message.timestamp.after.max.ms": "integration/server/kafka/honoured/topics.test.ts",
  "message.timestamp.before.max.ms": "unit/storage/log/append_plan.test.ts",
  "message.timestamp.type": "integration/server/kafka/produce.test.ts",
  "min.cleanable.dirty.ratio": "unit/storage/cleaner/clean_rules.test.ts",
  "min.compaction.lag.ms": "unit/storage/cleaner/clean_rules.test.ts",
  preallocate: "unit/storage/segment/zeros_ahead.test.ts",
  "remote.copy.lag.bytes": "simulation/tier/delayed_uploads.test.ts",
  "remote.copy.lag.ms": "simulation/tier/delayed_uploads.test.ts",
  "remote.log.copy.disable": "simulation/tier/tiered_lifecycle.test.ts",
  "remote.log.delete.on.disable": "simulation/tier/tiered_lifecycle.test.ts",
  "remote.storage.enable": "simulation/tier/tiered_lifecycle.test.ts",
  "retention.bytes": "integration/embed/read.test.ts",
  "retention.ms": "integration/storage/log/log_segments.test.ts",
  "segment.bytes": "integration/storage/log/log_segments.test.ts",
  "segment.index.bytes": "integration/storage/log/log_segments.test.ts",
  "segment.jitter.ms": "integration/storage/log/log_segments.test.ts",
  "segment.ms": "integration/storage/log/log_segments.test.ts",
  // Group configs.
  "consumer.assignment.interval.ms": "integration/server/coordinators/group/consumer/served.test.ts",
  "consumer.heartbeat.interval.ms": "integration/server/coordinators/group/consumer/served.test.ts",
  "consumer.session.timeout.ms": "unit/cluster/store/stored_configs.test.ts",
  "share.assignment.interval.ms": "integration/server/coordinators/share/killed.test.ts",
  "share.auto.offset.reset": "integration/server/coordinators/share/served.test.ts",
  "share.delivery.count.limit": "integration/server/coordinators/share/group_configs.test.ts",
  "share.heartbeat.interval.ms": "integration/server/coordinators/share/group_configs.test.ts",
  "share.partition.max.record.locks": "integration/server/coordinators/share/group_configs.test.ts",
  "share.record.lock.duration.ms": "integration/server/coordinators/share/group_configs.test.ts",
  "share.renew.acknowledge.enable": "integration/server/coordinators/share/group_configs.test.ts",
  "share.session.timeout.ms": "integration/server/coordinators/share/group_configs.test.ts",
  "share.isolation.level": "integration/server/coordinators/share/served.test.ts",
  "streams.acceptable.recovery.lag": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.assignor.name": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.rack.aware.assignment.tags": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.task.offset.interval.ms": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.assignment.interval.ms": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.heartbeat.interval.ms": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.initial.rebalance.delay.ms": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.num.standby.replicas": "integration/server/coordinators/group/streams/served.test.ts",
  "streams.session.timeout.ms": "integration/server/coordinators/group/streams/served.test.ts",
  // Client metrics configs.
  "interval.ms": "unit/cluster/metadata/config_kinds.test.ts",
  match: "unit/cluster/metadata/config_kinds.test.ts",
  metrics: "unit/cluster/metadata/config_kinds.test.ts",
};

const { image } = bootstrapped();

/** Serializes all settings that the broker passes to lower layers. */
function settingsOf(config: BrokerConfig): string {
  const { assignors, ...rules } = rulesOf(config, image, "g");
  const numbers = [...ALL_GROUP_CONFIGS.values()]
    .filter(({ type }) => type === "int" || type === "long")
    .map(({ name }) => name);
  const topics = [OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC];
  return JSON.stringify([
    config.dataDirectory,
    directorySettings(config),
    metadataLogSettings(config),
    config.logConfig(new Map()),
    topics.map((topic) => [
      topic.partitionCount(config),
      topic.configs(config, true),
      topic.codec(config),
      topic.writeTimeoutMs(config),
    ]),
    numbers.map((name) => groupConfig(image, config, "g").number(name as GroupNumberName)),
    [rules, [...assignors.keys()]],
    // This records which of the default bounds are still valid values for a group.
    BOUNDS.map(([name, value]) => groupConfigProblems(config, new Map([[name, value]])).length),
  ]);
}

const BOUNDS = [...ALL_GROUP_CONFIGS.values()].flatMap(({ maximum, minimum, name }) =>
  [minimum, maximum]
    .filter((bound) => bound !== null)
    .map((bound) => [name, BROKER_CONFIGS.get(bound)!.fallback!] as const),
);

/** Returns candidate values to try in place of a config's default. */
function otherValues({ fallback, type }: ConfigDefinition): string[] {
  if (type === "boolean") return [String(fallback !== "true")];
  const number = Number(fallback ?? 0);
  if (["double", "int", "long", "short"].includes(type)) {
    return [number + 1, number - 1, number * 2, Math.floor(number / 2), 5, 3_000_000, 0.3].map(String);
  }
  return ["compact", "zstd", "os", "LogAppendTime", "range", "DISABLED", "/elsewhere"];
}

const reachesAFloor = (definition: ConfigDefinition): boolean =>
  otherValues(definition)
    .filter((text) => parseConfigValue(definition, text).ok)
    .map((text) => parseBrokerConfig(new Map([[definition.name, text]])).config)
    .some((config) => config !== null && settingsOf(config) !== USUAL);

const USUAL = settingsOf(parseBrokerConfig(new Map()).config!);
const SEEN = new Set([...TIMERS, ...EFFECTS.map(({ properties }) => Object.keys(properties)[0]!)]);

/** Maps a config name to its log config field: "max.message.bytes" becomes `maxMessageBytes`. */
const asField = (name: string): string => name.replace(/\.(\w)/g, (_, letter: string) => letter.toUpperCase());

function isChangedElsewhere(name: string): boolean {
  const file = ELSEWHERE[name];
  if (file === undefined) return false;
  const text = readFileSync(join(import.meta.dir, "../../../..", file), "utf8");
  return text.includes(name) || text.includes(asField(name));
}

const unproven = (definitions: Iterable<ConfigDefinition>): string[] =>
  [...definitions]
    .filter((definition) => !isWithoutEffect(definition.name) && !SEEN.has(definition.name))
    .filter((definition) => !isChangedElsewhere(definition.name))
    .map(({ name }) => name);

describe("every config that is honoured has a proof:", () => {
  test("of brokers", () => {
    const left = new Set(unproven(BROKER_CONFIGS.values()));
    const dead = [...BROKER_CONFIGS.values()].filter((one) => left.has(one.name) && !reachesAFloor(one));
    expect(dead.map(({ name }) => name)).toEqual([]);
  });

  test("of topics", () => expect(unproven(TOPIC_CONFIGS.values())).toEqual([]));
  test("of groups", () => expect(unproven(ALL_GROUP_CONFIGS.values())).toEqual([]));
  test("of subscriptions to metrics", () => expect(unproven(CLIENT_METRICS_CONFIGS.values())).toEqual([]));
});

test("metadata.log.dir is the first directory, in log.dirs or apart from them", () => {
  const parse = (dir: string) =>
    parseBrokerConfig(
      new Map([
        ["log.dirs", "/a,/b"],
        ["metadata.log.dir", dir],
      ]),
    );
  expect(parse("/a").config!.dataDirectories).toEqual(["/a", "/b"]);
  expect(parse("/b").config!.dataDirectories).toEqual(["/b", "/a"]);
  expect(parse("").config!.dataDirectory).toBe("/a");
  expect(parse("/b/").config).toMatchObject({ dataDirectories: ["/b", "/a"], isMetadataApart: false });
  expect(parse("/c").config).toMatchObject({ dataDirectories: ["/c", "/a", "/b"], isMetadataApart: true });
  expect(parseBrokerConfig(new Map([["metadata.log.dir", "/c"]])).problems[0]).toContain(
    "name a directory for partitions",
  );
});
