/**
 * Groups of the consumer protocol on a stage: time and topics that a test moves, a log of records, and members
 * that say what they want in one line.
 */
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import type { StateRecord } from "../../../../engine/server/coordinators/runtime/state_machine.ts";
import { ClassicGroups } from "../../../../engine/server/coordinators/group/classic/classic_groups.ts";
import type { JoinRequest } from "../../../../engine/server/coordinators/group/classic/event.ts";
import type { ConsumerGroup } from "../../../../engine/server/coordinators/group/consumer/consumer_group.ts";
import { ConsumerGroups } from "../../../../engine/server/coordinators/group/consumer/consumer_groups.ts";
import type { HeartbeatAnswer, HeartbeatRequest } from "../../../../engine/server/coordinators/group/consumer/heartbeat.ts";
import type { TopicPartitions } from "../../../../engine/server/coordinators/group/consumer/partitions.ts";
import type { Group, GroupContext } from "../../../../engine/server/coordinators/group/group.ts";
import { isShareRecord, isStreamsRecord, parseGroupRecord } from "../../../../engine/server/coordinators/group/group_records.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import type { MetadataImage, TopicImage } from "../../../../engine/cluster/metadata/image.ts";
import type { ImageDelta } from "../../../../engine/cluster/metadata/image_delta.ts";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { ErrorCode, errorName } from "../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { encode } from "../../../../engine/core/wire/codec.ts";
import { consumerProtocolSubscription } from "../../../../engine/core/wire/records/consumer_protocol.ts";
import { ManualClock } from "../../manual_clock.ts";
import { CountingRandom } from "../../store_harness.ts";
import { numberedId } from "../../images.ts";

export const GROUP = "orders";
export const SESSION_MS = 45_000;
export const REBALANCE_MS = 60_000;
/** No assignment is held back, unless a test is about that. */
const AT_ONCE = { "group.consumer.assignment.interval.ms": "0" };

type ImageListener = (image: MetadataImage, delta: ImageDelta) => void;

/** Topics that a test makes, lets grow and deletes. */
export class StageTopics {
  readonly #topics = new Map<string, TopicImage>();
  readonly #listeners = new Set<ImageListener>();
  #nextId = 1;
  #version = 0;
  /** How often a topic was looked up by its name. */
  lookups = 0;
  /** How many topics were in the lists of all topics that were asked for. */
  listed = 0;

  get image(): MetadataImage {
    const topics = new Map(this.#topics);
    const byId = new Map([...topics.values()].map((topic) => [topic.id, topic]));
    return {
      topic: (name: string) => (this.lookups++, topics.get(name)),
      topicById: (id: Uuid) => byId.get(id),
      topics: () => ((this.listed += topics.size), topics.values()),
      configs: () => new Map(),
      brokers: new Map(),
      features: new Map(),
      position: { offset: this.#version },
    } as unknown as MetadataImage;
  }

  listen(listener: ImageListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  names(): string[] {
    return [...this.#topics.keys()];
  }

  partitionCount(name: string): number {
    return this.#topics.get(name)?.partitions.length ?? 0;
  }

  idOf(name: string): Uuid {
    return this.#topics.get(name)!.id;
  }

  /** New, or grown. */
  set(name: string, partitionCount: number): void {
    const base = this.image;
    const former = this.#topics.get(name);
    const id = former?.id ?? numberedId(this.#nextId++);
    const partitions = Array.from({ length: partitionCount }, () => ({ replicas: [1] }));
    this.#topics.set(name, { id, name, partitions } as unknown as TopicImage);
    this.#tell(base, new Set([id]), new Map());
  }

  /** In one image, each with one partition. */
  createAll(names: readonly string[]): void {
    const base = this.image;
    for (const name of names) {
      const topic = { id: numberedId(this.#nextId++), name, partitions: [{ replicas: [1] }] };
      this.#topics.set(name, topic as unknown as TopicImage);
    }
    this.#tell(base, new Set(names.map((name) => this.idOf(name))), new Map());
  }

  /** Gives its partitions another leader. */
  elect(name: string): void {
    const [base, topic] = [this.image, this.#topics.get(name)!];
    this.#topics.set(name, { ...topic, partitions: topic.partitions.map((each) => ({ ...each, leader: 2 })) });
    this.#tell(base, new Set([topic.id]), new Map());
  }

  delete(name: string): void {
    const base = this.image;
    const topic = this.#topics.get(name)!;
    this.#topics.delete(name);
    this.#tell(base, new Set(), new Map([[topic.id, topic]]));
  }

  #tell(base: MetadataImage, changedTopics: Set<Uuid>, deletedTopics: Map<Uuid, TopicImage>): void {
    this.#version++;
    const delta = { base, changedTopics, deletedTopics } as unknown as ImageDelta;
    for (const listener of this.#listeners) listener(this.image, delta);
  }
}

export class Stage {
  readonly clock: ManualClock;
  readonly topics: StageTopics;
  readonly groups = new Map<string, Group>();
  readonly log: StateRecord[] = [];
  readonly classic: ClassicGroups;
  readonly consumer: ConsumerGroups;
  readonly #settings: Record<string, string>;
  /** A batch of more records is too large. */
  recordsMax = Infinity;
  /** Called after the replay of each batch. */
  onBatch: () => void = () => {};

  constructor(
    settings: Record<string, string> = {},
    log: readonly StateRecord[] = [],
    clock = new ManualClock(),
    topics = new StageTopics(),
  ) {
    this.clock = clock;
    this.#settings = settings;
    this.topics = topics;
    const { config } = parseBrokerConfig(new Map(Object.entries({ ...AT_ONCE, ...settings })));
    const context: GroupContext = {
      clock,
      random: new CountingRandom(1 + log.length * 1000),
      logger: SILENT_LOGGER,
      groups: this.groups,
      config: () => config!,
      image: () => topics.image,
      changed: () => {},
      write: (records) => this.#write(records),
      onImage: (listener) => topics.listen(listener),
    };
    this.classic = new ClassicGroups(context);
    this.consumer = new ConsumerGroups(context, this.classic);
    for (const record of log) {
      this.log.push(record);
      this.#replay(record);
    }
    this.classic.loaded();
    this.consumer.loaded();
  }

  /** What is there after a restart; `compacted`: the last record of each key alone, and no tombstones. */
  restarted(compacted = false): Stage {
    return new Stage(this.#settings, compacted ? lastOfEach(this.log) : this.log, this.clock, this.topics);
  }

  get group(): ConsumerGroup {
    const group = this.consumer.find(GROUP);
    if (group === null) throw new Error("no consumer group there");
    return group;
  }

  async advance(ms: number): Promise<void> {
    this.clock.advance(ms);
    await settle();
  }

  /** What a heartbeat is answered; a refusal rejects. */
  heartbeat(request: Partial<HeartbeatRequest>): Promise<HeartbeatAnswer> {
    return this.consumer.heartbeat(heartbeatRequest(request));
  }

  /** The name of the code that refuses it; "" where nothing does. */
  async refusal(request: Partial<HeartbeatRequest>): Promise<string> {
    try {
      await this.heartbeat(request);
      return "";
    } catch (error) {
      if (error instanceof KafkaError) return errorName(error.errorCode);
      throw error;
    }
  }

  join(memberId: string, topicNames: readonly string[], more: Partial<HeartbeatRequest> = {}) {
    return this.heartbeat({
      memberId,
      memberEpoch: 0,
      topicNames,
      rebalanceTimeoutMs: REBALANCE_MS,
      owned: [],
      ...more,
    });
  }

  /** `{ topic: [0, 1] }` for what was assigned. */
  named(assignment: readonly TopicPartitions[] | null): Record<string, number[]> | null {
    if (assignment === null) return null;
    const names = new Map(this.topics.names().map((name) => [this.topics.idOf(name), name]));
    return Object.fromEntries(
      assignment.map(({ partitions, topicId }) => [names.get(topicId) ?? topicId, [...partitions]]).sort(),
    );
  }

  listed(partitions: Record<string, readonly number[]>): TopicPartitions[] {
    return Object.entries(partitions).map(([name, numbers]) => ({ topicId: this.topics.idOf(name), partitions: numbers }));
  }

  #write(records: readonly StateRecord[]): Promise<void> {
    if (records.length > this.recordsMax) {
      return Promise.reject(new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, `${records.length} records`));
    }
    for (const record of records) {
      this.log.push(record);
      this.#replay(record);
    }
    this.onBatch();
    return Promise.resolve();
  }

  #replay(record: StateRecord): void {
    const parsed = parseGroupRecord(record);
    if (parsed === null) throw new Error("a record of an unknown kind");
    if (parsed.kind === "classicGroup") this.classic.replay(parsed.key, parsed.value);
    else if (isShareRecord(parsed) || isStreamsRecord(parsed)) throw new Error(`a record of kind ${parsed.kind}`);
    else if (parsed.kind !== "offset" && parsed.kind !== "legacyOffset") this.consumer.replay(parsed);
  }
}

export function heartbeatRequest(request: Partial<HeartbeatRequest>): HeartbeatRequest {
  return {
    groupId: GROUP,
    memberId: "",
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: -1,
    topicNames: null,
    topicRegex: null,
    assignor: null,
    owned: null,
    clientId: "client",
    clientHost: "/127.0.0.1",
    apiVersion: 1,
    ...request,
  };
}

export function classicJoin(request: Partial<JoinRequest>, topics: readonly string[], owned: Record<string, number[]> = {}): JoinRequest {
  return {
    groupId: GROUP,
    memberId: "",
    groupInstanceId: null,
    clientId: "client",
    clientHost: "/127.0.0.1",
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: REBALANCE_MS,
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: subscription(topics, owned) }],
    reason: null,
    apiVersion: 9,
    ...request,
  };
}

export function subscription(topics: readonly string[], owned: Record<string, number[]> = {}): Uint8Array {
  const ownedPartitions = Object.entries(owned).map(([topic, partitions]) => ({ topic, partitions }));
  const body = encode(consumerProtocolSubscription, 1, { topics: [...topics], ownedPartitions });
  return Buffer.concat([Uint8Array.of(0, 1), body]);
}

export function lastOfEach(log: readonly StateRecord[]): StateRecord[] {
  const last = new Map<string, StateRecord>();
  for (const record of log) {
    const key = Buffer.from(record.key).toString("latin1");
    last.delete(key);
    last.set(key, record);
  }
  return [...last.values()].filter(({ value }) => value !== null);
}

/** Everything a group says, for comparison. */
export function contentOf(group: ConsumerGroup) {
  const byKey = <V>(map: ReadonlyMap<string, V>) => [...map].sort(([one], [other]) => (one < other ? -1 : 1));
  return {
    epoch: group.epoch,
    hash: group.metadataHash,
    targetEpoch: group.targetEpoch,
    state: group.stateName,
    members: byKey(group.members),
    targets: byKey(group.targets),
    resolved: byKey(group.resolved),
    names: byKey(group.nameCounts),
    regexes: byKey(group.regexCounts),
    classic: group.classicMemberCount,
  };
}

/** Lets promises that have their values run on. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await Promise.resolve();
}
