import { assert } from "../../core/base/assert.ts";
import { finishNow } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { collisionKey } from "../../core/model/topic_name.ts";
import type { LogPosition } from "../raft/position.ts";
import type { BrokerImage, ControllerImage, PartitionImage, TopicImage } from "./image.ts";
import { ConfigResourceType, METADATA_VERSION_FEATURE, MetadataImage, configKey } from "./image.ts";
import { PartitionTally } from "./partition_tally.ts";
import { configBytes, preservedBytes } from "./setting_bytes.ts";
import { preservedChange } from "./preserved.ts";
import type { MetadataRecord, ValueOfRecord } from "./records.ts";
import { isSameList, sharedBrokers, sharedDirectories } from "./shared_lists.ts";

/** PartitionChangeRecord.leader when the leader stays as it is. */
export const NO_LEADER_CHANGE = -2;
/** PartitionChangeRecord.leaderRecoveryState when it stays as it is. */
const NO_RECOVERY_CHANGE = -1;
const KRAFT_VERSION_FEATURE = "kraft.version";
const UNFENCE = -1;
const FENCE = 1;

interface TopicEdit {
  readonly name: string;
  readonly id: Uuid;
  readonly partitions: (PartitionImage | undefined)[];
}

/**
 * ImageDelta: records on their way into the next image.
 *
 * `replay` takes them in the order of the log; `apply` makes the next image, once. What changed can be
 * asked afterwards, so that a listener need not compare images.
 *
 * Owner: one caller at a time. Errors: DataDirectoryError DAMAGED for a record that contradicts the
 * image, such as a partition of a topic that does not exist.
 */
export class ImageDelta {
  readonly base: MetadataImage;
  /** Topics that exist and are new or changed. */
  readonly changedTopics = new Set<Uuid>();
  /** Topics of the base image that are gone. */
  readonly deletedTopics = new Map<Uuid, TopicImage>();
  /** Keys as `configKey` makes them. */
  readonly changedConfigs = new Set<string>();

  readonly #topics = new Map<Uuid, TopicEdit>();
  readonly #idsByName = new Map<string, Uuid | null>();
  readonly #configs = new Map<string, { type: number; name: string; values: Map<string, string> }>();
  readonly #features: Map<string, number>;
  /** Null until one changes: a large change is thousands of deltas, and a cluster may have hundreds of brokers. */
  #editedBrokers: Map<number, BrokerImage> | null = null;
  readonly #controllers: Map<number, ControllerImage>;
  readonly #preserved = new Map<string, Uint8Array | null>();
  #nextProducerId: number;
  #producerIdsOwner: { brokerId: number; brokerEpoch: number } | null;
  #applied = false;

  constructor(base: MetadataImage) {
    this.base = base;
    this.#features = new Map(base.features);
    this.#controllers = new Map(base.controllers);
    this.#nextProducerId = base.nextProducerId;
    this.#producerIdsOwner = base.parts.producerIdsOwner;
  }

  /** Transaction records are the caller's business: they decide whether others are replayed at all. */
  replay(record: MetadataRecord): void {
    assert(!this.#applied, "a delta that was applied takes no more records");
    switch (record.kind) {
      case "topic": return this.#createTopic(record.value);
      case "partition": return this.#setPartition(record.value);
      case "partitionChange": return this.#changePartition(record.value);
      case "removeTopic": return this.#removeTopic(record.value.topicId);
      case "clearElr": return this.#clearElr(record.value.topicName);
      case "config": return this.#setConfig(record.value);
      case "featureLevel": return this.#setFeature(record.value);
      case "producerIds": return this.#setProducerIds(record.value);
      case "registerBroker": return this.#registerBroker(record.value);
      case "unregisterBroker": return void this.#brokers.delete(record.value.brokerId);
      case "brokerRegistrationChange": return this.#changeBroker(record.value);
      case "fenceBroker": return this.#editBroker(record.value.id, { fenced: true });
      case "unfenceBroker": return this.#editBroker(record.value.id, { fenced: false });
      case "registerController": return this.#registerController(record.value);
      case "unregisterController": return void this.#controllers.delete(record.value.controllerId);
      case "noOp":
      case "beginTransaction":
      case "endTransaction":
      case "abortTransaction":
        return;
      default: {
        const { key, frame } = preservedChange(record);
        this.#preserved.set(key, frame);
      }
    }
  }

  /** The topics, configs and so on as the records left them. */
  apply(position: LogPosition): MetadataImage {
    return finishNow(this.applySteps(position));
  }

  *applySteps(position: LogPosition): Stepwise<MetadataImage> {
    assert(!this.#applied, "a delta is applied once");
    this.#applied = true;
    const { base } = this;
    const preserved = base.parts.preserved.edit();
    let { settingBytes } = base.parts;
    for (const [key, now] of this.#configs) settingBytes += configBytes(now) - configBytes(base.parts.configs.get(key));
    for (const [key, frame] of this.#preserved) {
      settingBytes += preservedBytes(frame) - preservedBytes(preserved.get(key));
      if (frame === null) preserved.delete(key);
      else preserved.set(key, frame);
    }
    return new MetadataImage({
      position,
      ...yield* this.#applyTopics(),
      configs: this.#applyConfigs(),
      features: this.#features,
      brokers: this.#editedBrokers ?? base.brokers,
      controllers: this.#controllers,
      nextProducerId: this.#nextProducerId,
      producerIdsOwner: this.#producerIdsOwner,
      preserved: preserved.finish(),
      settingBytes,
    });
  }

  /** The topic as it is after the records so far. */
  topicId(name: string): Uuid | undefined {
    const changed = this.#idsByName.get(name);
    return changed === undefined ? this.base.topic(name)?.id : changed ?? undefined;
  }

  get #brokers(): Map<number, BrokerImage> {
    return (this.#editedBrokers ??= new Map(this.base.brokers));
  }

  #createTopic({ name, topicId }: ValueOfRecord<"topic">): void {
    if (this.topicId(name) !== undefined) throw contradiction(`topic ${name} is created twice`);
    this.#topics.set(topicId, { name, id: topicId, partitions: [] });
    this.#idsByName.set(name, topicId);
    this.changedTopics.add(topicId);
  }

  #setPartition(value: ValueOfRecord<"partition">): void {
    if (value.partitionId < 0) throw contradiction(`partition ${value.partitionId}`);
    const replicas = sharedBrokers(value.replicas);
    this.#edit(value.topicId).partitions[value.partitionId] = {
      replicas,
      directories: sharedDirectories(directoriesOrMigrating(value.directories, replicas.length), replicas),
      isr: sharedBrokers(value.isr),
      removingReplicas: sharedBrokers(value.removingReplicas),
      addingReplicas: sharedBrokers(value.addingReplicas),
      leader: value.leader,
      leaderRecoveryState: value.leaderRecoveryState,
      leaderEpoch: value.leaderEpoch as LeaderEpoch,
      partitionEpoch: value.partitionEpoch,
      eligibleLeaderReplicas: sharedBrokers(value.eligibleLeaderReplicas),
      lastKnownElr: sharedBrokers(value.lastKnownElr),
    };
  }

  #changePartition(value: ValueOfRecord<"partitionChange">): void {
    const { partitions, name } = this.#edit(value.topicId);
    const before = partitions[value.partitionId];
    if (before === undefined) throw contradiction(`${name}-${value.partitionId} changes but is not there`);
    partitions[value.partitionId] = changedPartition(before, value);
  }

  #removeTopic(id: Uuid): void {
    const topic = this.#topics.get(id) ?? this.base.topicById(id);
    if (topic === undefined) throw contradiction(`topic ${id} is removed but is not there`);
    const before = this.base.topicById(id);
    if (before !== undefined) this.deletedTopics.set(id, before);
    this.#topics.delete(id);
    this.changedTopics.delete(id);
    this.#idsByName.set(topic.name, null);
    // Configs go with their topic: no records say so one by one.
    const configs = this.#editConfigs(ConfigResourceType.TOPIC, topic.name);
    if (configs.size > 0) this.changedConfigs.add(configKey(ConfigResourceType.TOPIC, topic.name));
    configs.clear();
  }

  /** "" stands for every topic. */
  #clearElr(topicName: string): void {
    const names = topicName === "" ? this.#namesWithElr() : [topicName];
    for (const name of names) {
      const id = this.topicId(name);
      if (id === undefined) throw contradiction(`topic ${name} has no ELR: it is not there`);
      const topic = this.#topics.get(id) ?? this.base.topicById(id)!;
      topic.partitions.forEach((partition, index) => {
        if (partition === undefined) return;
        if (partition.eligibleLeaderReplicas.length + partition.lastKnownElr.length === 0) return;
        this.#edit(id).partitions[index] = {
          ...partition,
          eligibleLeaderReplicas: [],
          lastKnownElr: [],
          partitionEpoch: partition.partitionEpoch + 1,
        };
      });
    }
  }

  #setConfig({ resourceType, resourceName, name, value }: ValueOfRecord<"config">): void {
    const values = this.#editConfigs(resourceType, resourceName);
    if (value === null) values.delete(name);
    else values.set(name, value);
    this.changedConfigs.add(configKey(resourceType, resourceName));
  }

  /** Level 0 is the same as absent, except for metadata.version, which never falls to it. */
  #setFeature({ name, featureLevel }: ValueOfRecord<"featureLevel">): void {
    if (name === KRAFT_VERSION_FEATURE) return; // only control records set it (KAFKA-18979)
    if (featureLevel === 0 && name !== METADATA_VERSION_FEATURE) this.#features.delete(name);
    else this.#features.set(name, featureLevel);
  }

  #setProducerIds({ brokerId, brokerEpoch, nextProducerId }: ValueOfRecord<"producerIds">): void {
    if (nextProducerId < this.#nextProducerId) {
      throw contradiction(`producer ids go back from ${this.#nextProducerId} to ${nextProducerId}`);
    }
    this.#nextProducerId = nextProducerId;
    this.#producerIdsOwner = { brokerId, brokerEpoch };
  }

  #registerBroker(value: ValueOfRecord<"registerBroker">): void {
    this.#brokers.set(value.brokerId, {
      id: value.brokerId,
      incarnationId: value.incarnationId,
      epoch: value.brokerEpoch,
      endpoints: value.endPoints,
      features: value.features,
      rack: value.rack,
      fenced: value.fenced,
      inControlledShutdown: value.inControlledShutdown,
      logDirs: value.logDirs,
      cordonedLogDirs: value.cordonedLogDirs,
      ...(value.isMigratingZkBroker && { isMigratingZkBroker: true }),
    });
  }

  #changeBroker(value: ValueOfRecord<"brokerRegistrationChange">): void {
    const change: Partial<BrokerImage> = {
      ...(value.fenced === FENCE && { fenced: true }),
      ...(value.fenced === UNFENCE && { fenced: false }),
      ...(value.inControlledShutdown === 1 && { inControlledShutdown: true }),
      ...(value.logDirs.length > 0 && { logDirs: value.logDirs }),
      ...(value.cordonedLogDirs !== null && { cordonedLogDirs: value.cordonedLogDirs }),
    };
    this.#editBroker(value.brokerId, change);
  }

  #editBroker(id: number, change: Partial<BrokerImage>): void {
    const before = this.#brokers.get(id);
    if (before === undefined) throw contradiction(`broker ${id} changes but is not registered`);
    this.#brokers.set(id, { ...before, ...change });
  }

  #registerController(value: ValueOfRecord<"registerController">): void {
    this.#controllers.set(value.controllerId, {
      id: value.controllerId,
      incarnationId: value.incarnationId,
      zkMigrationReady: value.zkMigrationReady,
      endpoints: value.endPoints,
      features: value.features,
    });
  }

  #edit(id: Uuid): TopicEdit {
    const edited = this.#topics.get(id);
    if (edited !== undefined) return edited;
    const before = this.deletedTopics.has(id) ? undefined : this.base.topicById(id);
    if (before === undefined) throw contradiction(`a partition of topic ${id}, which is not there`);
    const edit = { name: before.name, id, partitions: [...before.partitions] };
    this.#topics.set(id, edit);
    this.changedTopics.add(id);
    return edit;
  }

  #editConfigs(type: number, name: string): Map<string, string> {
    const key = configKey(type, name);
    const edited = this.#configs.get(key);
    if (edited !== undefined) return edited.values;
    const values = new Map(this.base.parts.configs.get(key)?.values);
    this.#configs.set(key, { type, name, values });
    return values;
  }

  /** And perhaps others. */
  #namesWithElr(): string[] {
    const names: string[] = [];
    for (const { name, partitions } of this.base.tally.withElr === 0 ? [] : this.base.topics()) {
      const hasElr = partitions.some((each) => each.eligibleLeaderReplicas.length + each.lastKnownElr.length > 0);
      if (hasElr) names.push(name);
    }
    const added = [...this.#topics.values()].map((topic) => topic.name);
    return [...new Set([...names, ...added])].filter((name) => this.topicId(name) !== undefined);
  }

  *#applyTopics() {
    const { parts } = this.base;
    const [byName, byId] = [parts.topicsByName.edit(), parts.topicsById.edit()];
    const collisions = parts.collisions.edit();
    let { partitionCount } = parts;
    const tally = this.#topics.size + this.deletedTopics.size === 0 ? parts.tally : new PartitionTally(parts.tally);
    const forget = (topic: TopicImage) => {
      tally.replace(topic.partitions, []);
      byName.delete(topic.name);
      byId.delete(topic.id);
      partitionCount -= topic.partitions.length;
      const names = (collisions.get(collisionKey(topic.name)) ?? []).filter((name) => name !== topic.name);
      if (names.length === 0) collisions.delete(collisionKey(topic.name));
      else collisions.set(collisionKey(topic.name), names);
    };
    for (const topic of this.deletedTopics.values()) forget(topic);
    for (const edit of this.#topics.values()) {
      const before = byId.get(edit.id);
      const isKept = before?.name === edit.name;
      if (before !== undefined && !isKept) forget(before);
      const replaced = isKept ? before.partitions : [];
      const topic = finishTopic(edit);
      byName.set(topic.name, topic);
      byId.set(topic.id, topic);
      partitionCount += topic.partitions.length - replaced.length;
      tally.replace(replaced, topic.partitions);
      if (!isKept && /[._]/.test(topic.name)) {
        const key = collisionKey(topic.name);
        collisions.set(key, [...(collisions.get(key) ?? []), topic.name]);
      }
      yield;
    }
    return {
      topicsByName: byName.finish(),
      topicsById: byId.finish(),
      collisions: collisions.finish(),
      partitionCount,
      tally,
    };
  }

  #applyConfigs() {
    const configs = this.base.parts.configs.edit();
    for (const [key, resource] of this.#configs) {
      if (resource.values.size === 0) configs.delete(key);
      else configs.set(key, resource);
    }
    return configs.finish();
  }
}

/** Directory ids of a registration that was written before directories were recorded (KIP-858). */
const MIGRATING = "AAAAAAAAAAAAAAAAAAAAAA" as Uuid;

function directoriesOrMigrating(directories: readonly Uuid[], count: number): readonly Uuid[] {
  // Below metadata.version 3.7-IV2 a record changes the replicas without their directories.
  return directories.length === count ? directories : new Array<Uuid>(count).fill(MIGRATING);
}

/** The partition after a change record: a named leader raises the leader epoch, even the same leader. */
export function changedPartition(
  before: PartitionImage,
  change: ValueOfRecord<"partitionChange">,
): PartitionImage {
  const newLeader = change.leader !== NO_LEADER_CHANGE;
  const replicas = listAfter(before.replicas, change.replicas);
  return {
    replicas,
    directories: directoriesOrMigrating(change.directories ?? before.directories, replicas.length),
    isr: change.isr !== null && isSameList(change.isr, replicas) ? replicas : listAfter(before.isr, change.isr),
    removingReplicas: listAfter(before.removingReplicas, change.removingReplicas),
    addingReplicas: listAfter(before.addingReplicas, change.addingReplicas),
    leader: newLeader ? change.leader : before.leader,
    leaderRecoveryState: change.leaderRecoveryState === NO_RECOVERY_CHANGE
      ? before.leaderRecoveryState
      : change.leaderRecoveryState,
    leaderEpoch: (before.leaderEpoch + (newLeader ? 1 : 0)) as LeaderEpoch,
    partitionEpoch: before.partitionEpoch + 1,
    eligibleLeaderReplicas: listAfter(before.eligibleLeaderReplicas, change.eligibleLeaderReplicas),
    lastKnownElr: listAfter(before.lastKnownElr, change.lastKnownElr),
  };
}

function listAfter(before: readonly number[], changed: readonly number[] | null): readonly number[] {
  // Most changed lists are short-lived, and finding an equal one costs two cache misses.
  return changed?.length === 0 ? sharedBrokers(null) : changed ?? before;
}

function finishTopic({ id, name, partitions }: TopicEdit): TopicImage {
  for (let index = 0; index < partitions.length; index++) {
    if (partitions[index] === undefined) throw contradiction(`${name} has no partition ${index}`);
  }
  return { name, id, partitions: partitions as PartitionImage[] };
}

function contradiction(what: string): DataDirectoryError {
  return new DataDirectoryError("DAMAGED", `the metadata log contradicts itself: ${what}`);
}
