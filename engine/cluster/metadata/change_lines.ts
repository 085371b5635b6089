import type { LogFields, LogLevel, Logger } from "../../io/logger.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../core/model/acl.ts";
import { findBrokerConfig } from "../../core/config/broker_config_table.ts";
import { isSensitive } from "../../core/config/config_definition.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { isLeaseResource } from "./ack_leases.ts";
import { changedPartitions, isUncleanElection, missingIn } from "./changed_partitions.ts";
import type { ChangedPartition } from "./changed_partitions.ts";
import { changedNames } from "./configs/changed_names.ts";
import { ConfigResourceType } from "./image.ts";
import type { MetadataImage } from "./image.ts";
import type { ImageDelta } from "./image_delta.ts";
import { decodeMetadataRecord } from "./records.ts";

/** How many partitions one log line lists by name. */
const NAMED_MAX = 5;
/** Among hundreds of brokers few changes are identical. Beyond this many lines, those of one message share a line. */
const LINES_MAX = 20;

type Line = readonly [level: LogLevel, message: string, fields: LogFields];
type Note = (changed: ChangedPartition, ...line: Line) => void;

/**
 * Logs what a metadata change means. Records carry no reasons, so these are inferred from the image. That works on
 * every node and with any controller implementation.
 */
export function logChanges(logger: Logger, image: MetadataImage, delta: ImageDelta): void {
  for (const linesOf of [ofFeatures, ofBrokers, ofTopics, ofConfigs, ofPartitions, ofAccess]) {
    for (const [level, message, fields] of linesOf(image, delta)) logger[level](message, fields);
  }
}

function* ofFeatures(image: MetadataImage, { base }: ImageDelta): Generator<Line> {
  if (base.features.size === 0) return; // a new cluster
  for (const name of new Set([...base.features.keys(), ...image.features.keys()])) {
    const from = base.features.get(name) ?? 0;
    const to = image.features.get(name) ?? 0;
    if (from !== to) yield ["info", "feature changed", { name, from, to }];
  }
}

function* ofBrokers(image: MetadataImage, { base }: ImageDelta): Generator<Line> {
  if (image.brokers === base.brokers) return;
  if (image.brokers.size === 1 && base.brokers.size === 1) return; // it logs its own start and shutdown
  for (const [brokerId, now] of image.brokers) {
    const before = base.brokers.get(brokerId);
    if (before?.incarnationId !== now.incarnationId) {
      const addresses = now.endpoints.map(({ host, port }) => formatHostAndPort(host, port)).join();
      yield ["info", "broker registered", { brokerId, addresses, rack: now.rack ?? undefined }];
    } else if (now.fenced && !before.fenced) {
      yield ["info", "broker is out of service", { brokerId }];
    } else if (now.inControlledShutdown && !before.inControlledShutdown) {
      yield ["info", "broker is in controlled shutdown", { brokerId }];
    }
    if (!now.fenced && before?.fenced !== false) yield ["info", "broker is in service", { brokerId }];
  }
  for (const brokerId of base.brokers.keys()) {
    if (!image.brokers.has(brokerId)) yield ["info", "broker unregistered", { brokerId }];
  }
}

function* ofTopics(image: MetadataImage, delta: ImageDelta): Generator<Line> {
  for (const { id, name } of delta.deletedTopics.values()) {
    yield ["info", "topic deleted", { topic: name, id }];
  }
  for (const id of delta.changedTopics) {
    const { name: topic, partitions: all } = image.topicById(id)!;
    const from = delta.base.topicById(id)?.partitions.length;
    const to = all.length;
    if (from === to) continue;
    const replicas = all[0]?.replicas.length;
    const own = image.configs(ConfigResourceType.TOPIC, topic);
    const configs = Array.from(own, (pair) => pair.join("=")).join(" ") || undefined;
    if (from === undefined) yield ["info", "topic created", { topic, id, partitions: to, replicas, configs }];
    else yield ["info", "partitions added", { topic, from, to }];
  }
}

function* ofConfigs(image: MetadataImage, { base, changedConfigs }: ImageDelta): Generator<Line> {
  for (const key of changedConfigs) {
    const before = base.parts.configs.get(key);
    const now = image.parts.configs.get(key);
    const resource = now ?? before;
    if (resource === undefined || isLeaseResource(resource)) continue;
    const comesOrGoes = image.topic(resource.name)?.id !== base.topic(resource.name)?.id;
    if (resource.type === ConfigResourceType.TOPIC && comesOrGoes) continue;
    const of = { [nameIn(ConfigResourceType, resource.type).toLowerCase()]: resource.name || "(all)" };
    for (const name of changedNames(before?.values, now?.values)) {
      const from = before?.values.get(name);
      const to = now?.values.get(name);
      const isSecret = resource.type === ConfigResourceType.BROKER && isSensitive(findBrokerConfig(name));
      // A key may have been pasted into any setting.
      const shown = (value?: string) =>
        value === undefined ? "(default)" : isSecret || value.includes("PRIVATE KEY") ? "(hidden)" : value;
      yield ["info", "config changed", { ...of, name, from: shown(from), to: shown(to) }];
    }
  }
}

/** A broker failure changes thousands of partitions, so identical changes share one line. */
function* ofPartitions(image: MetadataImage, delta: ImageDelta): Generator<Line> {
  const ways = new Map<string, { line: Line; count: number; names: string[] }>();
  const note: Note = ({ index, topic }, level, message, fields) => {
    const isExact = ways.size < LINES_MAX;
    const key = isExact ? JSON.stringify([level, message, fields]) : message;
    let way = ways.get(key);
    if (way === undefined)
      ways.set(key, (way = { line: [level, message, isExact ? fields : {}], count: 0, names: [] }));
    if (level === "warn" && way.line[0] === "info") way.line = [level, message, way.line[2]];
    if (way.count++ < NAMED_MAX) way.names.push(`${topic}-${index}`);
  };
  for (const changed of changedPartitions(image, delta)) {
    noteLeader(image, changed, note);
    noteReplicas(image, changed, note);
  }
  for (const {
    count,
    line: [level, message, fields],
    names,
  } of ways.values()) {
    yield [level, message, { ...fields, count, partitions: `${names}${count > NAMED_MAX ? ",..." : ""}` }];
  }
}

function noteLeader(image: MetadataImage, changed: ChangedPartition, note: Note): void {
  const from = changed.before.leader;
  const to = changed.now.leader;
  if (from === to) return;
  const isOnlyReplica = changed.now.replicas.every((id) => (id === to) !== changed.before.addingReplicas.includes(id));
  if (isUncleanElection(changed) && isOnlyReplica) {
    note(changed, "warn", "the only replica leads again after an unclean shutdown, with what its disk has", {
      brokerId: to,
    });
  } else if (isUncleanElection(changed)) {
    note(changed, "error", "unclean leader election: records may be lost", { brokerId: to });
  } else if (from < 0) {
    note(changed, "info", "partitions have a leader again", { brokerId: to });
  } else if (to < 0) {
    const reason = unavailableReason(image, changed, from);
    note(changed, "warn", "partitions are offline: no other replica is in sync", { from, reason });
  } else {
    const isPreferred = to === changed.now.replicas[0] && changed.now.isr.includes(from);
    const reason = isPreferred ? "the preferred replica takes over" : unavailableReason(image, changed, from);
    note(changed, "info", "leader moved", { from, to, reason });
  }
}

function noteReplicas(image: MetadataImage, changed: ChangedPartition, note: Note): void {
  const { before, now } = changed;
  if (before.replicas !== now.replicas) {
    const added = missingIn(before.replicas, now.replicas).sort().join() || undefined;
    const removed = missingIn(now.replicas, before.replicas).sort().join() || undefined;
    if ((added ?? removed) !== undefined) note(changed, "info", "replicas reassigned", { added, removed });
  }
  for (const brokerId of before.isr) {
    if (now.isr.includes(brokerId) || !now.replicas.includes(brokerId)) continue;
    const reason = unavailableReason(image, changed, brokerId) ?? "it fell behind, seems dead, or its disk failed";
    const level = image.brokers.get(brokerId)?.inControlledShutdown === true ? "info" : "warn";
    note(changed, level, "replicas are out of sync", { brokerId, reason });
  }
  for (const brokerId of now.isr) {
    if (!before.isr.includes(brokerId)) note(changed, "info", "replicas are in sync", { brokerId });
  }
}

function unavailableReason(image: MetadataImage, { now }: ChangedPartition, brokerId: number): string | undefined {
  const broker = image.brokers.get(brokerId);
  if (!now.replicas.includes(brokerId)) return "the partition was reassigned";
  if (broker?.inControlledShutdown === true) return `broker ${brokerId} stops`;
  return broker?.fenced === false ? undefined : `broker ${brokerId} is out of service`;
}

/** Describes changes to credentials, quotas and ACLs, without secrets. */
function* ofAccess(image: MetadataImage, { base }: ImageDelta): Generator<Line> {
  for (const { before, now } of image.parts.preserved.differencesFrom(base.parts.preserved)) {
    const { kind, value } = decodeMetadataRecord((now ?? before)!);
    const done = now === undefined ? "removed" : "set";
    if (kind === "userScramCredential") yield ["info", `password ${done}`, { user: value.name }];
    if (kind === "delegationToken") yield ["info", `delegation token ${done}`, { owner: value.owner }];
    if (kind === "clientQuota") {
      const of = value.entity.map((part) => `${part.entityType}:${part.entityName ?? "(default)"}`).join();
      yield ["info", `quota ${done}`, { of, name: value.key, value: value.value }];
    }
    if (kind === "accessControlEntry") {
      const { host, operation, patternType, permissionType, principal, resourceName, resourceType } = value;
      const rule = `${nameIn(Permission, permissionType)}:${nameIn(Operation, operation)}`;
      const on = `${nameIn(ResourceType, resourceType)}:${nameIn(PatternType, patternType)}:${resourceName}`;
      yield ["info", `ACL ${done}`, { principal, host, rule, on }];
    }
  }
}

function nameIn(names: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(names).find((name) => names[name] === code) ?? String(code);
}
