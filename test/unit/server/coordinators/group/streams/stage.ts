/** A test harness for Streams groups, with a manual clock, editable topics and an in-memory record log. */
import type { StateRecord } from "../../../../../../engine/server/coordinators/runtime/state_machine.ts";
import type { Group, GroupContext } from "../../../../../../engine/server/coordinators/group/group.ts";
import { isStreamsRecord, parseGroupRecord } from "../../../../../../engine/server/coordinators/group/group_records.ts";
import type { StreamsGroup } from "../../../../../../engine/server/coordinators/group/streams/streams_group.ts";
import { StreamsGroups } from "../../../../../../engine/server/coordinators/group/streams/streams_groups.ts";
import type { StreamsHeartbeatResult } from "../../../../../../engine/server/coordinators/group/streams/streams_groups.ts";
import type { StreamsHeartbeatRequest } from "../../../../../../engine/server/coordinators/group/streams/streams_heartbeat.ts";
import { SILENT_LOGGER } from "../../../../../../engine/io/logger.ts";
import type { CreatedTopic, TopicRequest } from "../../../../../../engine/cluster/metadata/plans/plan_topics.ts";
import { parseBrokerConfig } from "../../../../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { ManualClock } from "../../../../../support/manual_clock.ts";
import { CountingRandom } from "../../../../../support/store_harness.ts";
import { StageTopics, lastOfEach, settle } from "../../../../../support/group/consumer/stage.ts";

export const GROUP = "application";

export class StreamsStage {
  readonly clock: ManualClock;
  readonly topics: StageTopics;
  readonly streams: StreamsGroups;
  readonly groups = new Map<string, Group>();
  readonly log: StateRecord[] = [];
  readonly #settings: Record<string, string>;
  /** Called after the replay of each batch. */
  onBatch: () => void = () => {};
  /** Whether internal topics can be created. */
  creates = true;

  constructor(
    settings: Record<string, string>,
    log: readonly StateRecord[] = [],
    clock = new ManualClock(),
    topics = new StageTopics(),
  ) {
    this.clock = clock;
    this.topics = topics;
    this.#settings = settings;
    const { config } = parseBrokerConfig(new Map(Object.entries(settings)));
    const context: GroupContext = {
      clock,
      random: new CountingRandom(1),
      logger: SILENT_LOGGER,
      groups: this.groups,
      config: () => config!,
      image: () => topics.image,
      changed: () => {},
      write: (records) => this.#write(records),
      onImage: (listener) => topics.listen(listener),
    };
    this.streams = new StreamsGroups(context, (requests) => Promise.resolve(requests.map((one) => this.#create(one))));
    for (const record of log) {
      this.log.push(record);
      this.#replay(record);
    }
    this.streams.loaded();
  }

  /** Simulates a restart. With `compacted`, the log keeps only the last record of each key, and no tombstones. */
  restarted(compacted: boolean): StreamsStage {
    const log = compacted ? lastOfEach(this.log) : this.log;
    return new StreamsStage(this.#settings, log, this.clock, this.topics);
  }

  get group(): StreamsGroup | null {
    return this.streams.find(GROUP);
  }

  async advance(ms: number): Promise<void> {
    this.clock.advance(ms);
    await settle();
  }

  heartbeat(request: Partial<StreamsHeartbeatRequest>): Promise<StreamsHeartbeatResult> {
    return this.streams.heartbeat({
      groupId: GROUP,
      memberId: "",
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      topology: null,
      reported: null,
      processId: null,
      userEndpoint: null,
      clientTags: null,
      taskOffsets: null,
      taskEndOffsets: null,
      shutsDown: false,
      endpointEpoch: 0,
      clientId: "client",
      clientHost: "/127.0.0.1",
      apiVersion: 1,
      ...request,
    });
  }

  #create({ name, numPartitions }: TopicRequest): CreatedTopic {
    if (this.creates) this.topics.set(name, numPartitions);
    const errorCode = this.creates ? ErrorCode.NONE : ErrorCode.POLICY_VIOLATION;
    return { name, numPartitions, errorCode, errorMessage: null } as unknown as CreatedTopic;
  }

  #write(records: readonly StateRecord[]): Promise<void> {
    for (const record of records) {
      this.log.push(record);
      this.#replay(record);
    }
    this.onBatch();
    return Promise.resolve();
  }

  #replay(record: StateRecord): void {
    const parsed = parseGroupRecord(record);
    if (parsed === null || !isStreamsRecord(parsed)) throw new Error("a record of another kind");
    this.streams.replay(parsed);
  }
}

/** Returns a group's state in a comparable form. */
export function contentOf(group: StreamsGroup) {
  const byKey = <V>(map: ReadonlyMap<string, V>) => [...map].sort(([one], [other]) => (one < other ? -1 : 1));
  return {
    epoch: group.epoch,
    hash: group.metadataHash,
    validated: group.validatedTopologyEpoch,
    configs: byKey(group.assignmentConfigs),
    targetEpoch: group.targetEpoch,
    state: group.stateName,
    topology: group.topology,
    members: byKey(group.members),
    targets: byKey(group.targets),
  };
}
