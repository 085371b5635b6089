import type { StateRecord } from "../../runtime/state_machine.ts";
import type { Cancel } from "../../../../io/clock.ts";
import type { MetadataImage } from "../../../../cluster/metadata/image.ts";
import type { ImageDelta } from "../../../../cluster/metadata/image_delta.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { ClassicGroup } from "../classic/classic_group.ts";
import { JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH } from "../consumer/member.ts";
import { refuse } from "../consumer/plan.ts";
import type { TimerKind } from "../consumer/plan.ts";
import { Upkeep } from "../consumer/upkeep.ts";
import type { GroupContext } from "../group.ts";
import { GroupHost } from "../group_host.ts";
import type { TransientState } from "../group_host.ts";
import type { StreamsGroupRecord } from "../group_records.ts";
import { Status, configuredTopology } from "./configure.ts";
import type { ConfiguredTopology, HeartbeatStatus } from "./configure.ts";
import { endpointPartitions } from "./endpoints.ts";
import type { EndpointPartitions } from "./endpoints.ts";
import { InternalTopics } from "./internal_topics.ts";
import type { CreateTopics } from "./internal_topics.ts";
import { planStaticLeave } from "./static_members.ts";
import { describeStreamsGroup } from "./streams_describe.ts";
import type { StreamsDescription } from "./streams_describe.ts";
import { StreamsGroup } from "./streams_group.ts";
import { checkStreamsHeartbeat, knownSender, planStreamsHeartbeat, planStreamsRemoval } from "./streams_heartbeat.ts";
import type { PlannedHeartbeat, StreamsHeartbeatRequest } from "./streams_heartbeat.ts";
import { MemberState } from "./streams_member.ts";
import type { StreamsMember } from "./streams_member.ts";
import { applyStreamsRecord } from "./streams_replay.ts";
import { streamsRulesOf } from "./streams_rules.ts";
import type { StreamsRules } from "./streams_rules.ts";
import { planStreamsTarget } from "./streams_target.ts";
import { NO_TASK_OFFSETS, updatedTaskOffsets } from "./task_offsets.ts";
import type { TaskOffsets } from "./task_offsets.ts";
import type { OwnedTasks } from "./tasks.ts";
import { topicsOf } from "./topology.ts";
import { topicChangesOf } from "../topic_changes.ts";

export interface StreamsHeartbeatResult {
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  readonly taskOffsetIntervalMs: number;
  readonly acceptableRecoveryLag: number;
  readonly statuses: readonly HeartbeatStatus[];
  /** Null if the assignment is unchanged since the last response. */
  readonly tasks: OwnedTasks | null;
  readonly endpointEpoch: number;
  /** Null if the member already has the current endpoints. */
  readonly endpoints: readonly EndpointPartitions[] | null;
}

/** Group state that is not persisted. */
class StreamsTransient implements TransientState {
  readonly upkeep: Upkeep;
  /** The cached result, reset to null when topics may have changed. */
  configured: ConfiguredTopology | null = null;
  /** Runs while the group waits for more members before its first assignment. */
  cancelDelay: Cancel | null = null;
  /** The member that requested application shutdown. */
  shutDownBy: string | null = null;
  endpointEpoch = 0;
  /** By member id. */
  readonly taskOffsets = new Map<string, TaskOffsets>();

  constructor(upkeep: Upkeep) {
    this.upkeep = upkeep;
  }

  get timerCount(): number {
    return this.upkeep.timerCount + (this.cancelDelay === null ? 0 : 1);
  }

  stopTimersOf(memberId: string): void {
    this.upkeep.stopTimersOf(memberId);
  }

  stop(): void {
    this.upkeep.stop();
    this.cancelDelay?.();
  }
}

/** Failed topic creation is retried after this many heartbeat intervals. */
const HEARTBEATS_BEFORE_RETRY = 2;

/**
 * StreamsGroups: coordinates the Kafka Streams groups of one shard (KIP-1071).
 *
 *   heartbeat -> plan -> records -> replay -> (durable) -> response
 *             `-> internal topics that are missing are created
 *
 * Owner: a GroupShard. Errors: requests reject with a KafkaError that says why.
 */
export class StreamsGroups {
  readonly #context: GroupContext;
  readonly #internalTopics: InternalTopics;
  readonly #host: GroupHost<StreamsGroup, StreamsTransient>;

  constructor(context: GroupContext, createTopics: CreateTopics) {
    this.#context = context;
    this.#internalTopics = new InternalTopics(createTopics, context.clock, context.logger);
    const newTransient = (groupId: string) => this.#newTransient(groupId);
    this.#host = new GroupHost(context, {
      name: "Streams",
      groupClass: StreamsGroup,
      topicsOf: ({ isEmpty, topology }) => (isEmpty || topology === null ? [] : topicsOf(topology)),
      newTransient,
    });
  }

  /** The number of running timers across all groups. */
  get timerCount(): number {
    return this.#host.timerCount;
  }

  find(groupId: string): StreamsGroup | null {
    return this.#host.find(groupId);
  }

  /** Throws GROUP_ID_NOT_FOUND, also for a group of another protocol. */
  get(groupId: string): StreamsGroup {
    return this.#host.get(groupId);
  }

  describe(groupId: string): StreamsDescription {
    return describeStreamsGroup(this.get(groupId), this.#context.image(), (id) => this.#offsetsOf(groupId, id));
  }

  // Members

  /** Handles StreamsGroupHeartbeat, with which a member joins, renews its session, reports changes or leaves. */
  async heartbeat(request: StreamsHeartbeatRequest): Promise<StreamsHeartbeatResult> {
    checkStreamsHeartbeat(request);
    const { groupId, memberEpoch, memberId } = request;
    if (memberEpoch === LEAVE_EPOCH || memberEpoch === STATIC_LEAVE_EPOCH) return this.#leave(request);
    const { group, records } = this.#groupFor(groupId, memberEpoch === JOIN_EPOCH);
    const rules = this.#rulesOf(groupId);
    const transient = this.#host.transients.get(groupId);
    const begins = group.isEmpty && rules.initialDelayMs > 0;
    const offsets = updatedTaskOffsets(this.#offsetsOf(groupId, memberId), request);
    const plan = planStreamsHeartbeat(group, request, {
      nowMs: this.#context.clock.wallMs(),
      topics: this.#context.image(),
      rules,
      offsetsOf: (id) => (id === memberId ? offsets : this.#offsetsOf(groupId, id)),
      configured: transient?.configured ?? null,
      isDelayed: begins || (transient !== undefined && transient.cancelDelay !== null),
    });
    const written = this.#host.write([...records, ...plan.records]);
    if (!this.#host.hosts(groupId)) {
      await written;
      return refuse(ErrorCode.NOT_COORDINATOR, "The groups of this partition have moved elsewhere.");
    }
    const { taskOffsets, upkeep } = this.#host.transientOf(groupId);
    // A refused write leaves no member whose tombstone would remove the entry.
    if (this.get(groupId).member(memberId) !== null) taskOffsets.set(memberId, offsets);
    upkeep.startSession(memberId, rules.sessionTimeoutMs);
    for (const timer of plan.timers) upkeep.apply(timer);
    if (begins) this.#delay(groupId, rules.initialDelayMs);
    const response = this.#buildResponse(groupId, request, plan.answer, rules);
    await written;
    return response;
  }

  /** Builds the response from the plan, updates transient state and starts creating missing internal topics. */
  #buildResponse(
    groupId: string,
    request: StreamsHeartbeatRequest,
    { configured, isEndpointChanged, member, statuses, tasks }: PlannedHeartbeat,
    { acceptableRecoveryLag, heartbeatIntervalMs, taskOffsetIntervalMs }: StreamsRules,
  ): StreamsHeartbeatResult {
    const transient = this.#host.transientOf(groupId);
    transient.configured = configured;
    if (request.shutsDown) this.#shutDown(groupId, member.memberId);
    if (isEndpointChanged || (tasks !== null && member.userEndpoint !== null)) transient.endpointEpoch++;
    const knowsEndpoints = request.endpointEpoch === transient.endpointEpoch;
    const { members } = this.get(groupId);
    const endpoints = knowsEndpoints ? null : endpointPartitions(members.values(), configured, this.#context.image());
    const reportedStatuses = this.#withFailures(statuses, configured, heartbeatIntervalMs, request);
    return {
      memberId: member.memberId,
      memberEpoch: member.epoch,
      heartbeatIntervalMs,
      taskOffsetIntervalMs,
      acceptableRecoveryLag,
      statuses: [...reportedStatuses, ...shutdownStatus(transient)],
      tasks,
      endpointEpoch: transient.endpointEpoch,
      endpoints,
    };
  }

  #withFailures(
    statuses: readonly HeartbeatStatus[],
    { missing }: ConfiguredTopology,
    heartbeatIntervalMs: number,
    { createTopics, mayCreate }: StreamsHeartbeatRequest,
  ): readonly HeartbeatStatus[] {
    if (missing.length === 0) return statuses;
    const denied = mayCreate === undefined ? [] : missing.filter(({ name }) => !mayCreate(name));
    const failures =
      denied.length === 0
        ? this.#internalTopics.ensure(missing, HEARTBEATS_BEFORE_RETRY * heartbeatIntervalMs, createTopics)
        : `not authorized to CREATE ${denied.map(({ name }) => name).join(", ")}`;
    if (failures === null) return statuses;
    return statuses.map(({ statusCode, statusDetail }) => ({
      statusCode,
      statusDetail:
        statusCode === Status.MISSING_INTERNAL_TOPICS ? `${statusDetail}; creation failed: ${failures}` : statusDetail,
    }));
  }

  async #leave(request: StreamsHeartbeatRequest): Promise<StreamsHeartbeatResult> {
    const { groupId, instanceId, memberEpoch, memberId, shutsDown } = request;
    const group = this.get(groupId);
    const member = knownSender(group, instanceId, memberId);
    if (shutsDown) this.#shutDown(groupId, memberId);
    if (memberEpoch === STATIC_LEAVE_EPOCH) await this.#host.write(planStaticLeave(group, member));
    else await this.#remove(group, [member]);
    return {
      memberId,
      memberEpoch,
      heartbeatIntervalMs: 0,
      taskOffsetIntervalMs: 0,
      acceptableRecoveryLag: -1,
      statuses: [],
      tasks: null,
      endpointEpoch: 0,
      endpoints: null,
    };
  }

  #remove(group: StreamsGroup, members: readonly StreamsMember[]): Promise<void> {
    return this.#host.write(planStreamsRemoval(group, members, this.#context.image()));
  }

  /** Heartbeat responses carry SHUTDOWN_APPLICATION from now until the group is empty. */
  #shutDown(groupId: string, memberId: string): void {
    const transient = this.#host.transientOf(groupId);
    if (transient.shutDownBy !== null) return;
    transient.shutDownBy = memberId;
    const fields = { group: groupId, member: memberId };
    this.#context.logger.info("a member requested application shutdown", fields);
  }

  /** Returns the group and any records needed to convert it to a streams group. Throws GROUP_ID_NOT_FOUND. */
  #groupFor(groupId: string, joins: boolean): { group: StreamsGroup; records: readonly StateRecord[] } {
    const present = this.#context.groups.get(groupId);
    if (joins && present === undefined) return { group: new StreamsGroup(groupId), records: [] };
    // An empty classic group is replaced. Its committed offsets belong to the group id and are kept.
    if (joins && present instanceof ClassicGroup && present.isEmpty) {
      return { group: new StreamsGroup(groupId), records: present.tombstones() };
    }
    return { group: this.get(groupId), records: [] };
  }

  // The first assignment

  #delay(groupId: string, delayMs: number): void {
    const transient = this.#host.transientOf(groupId);
    transient.cancelDelay ??= this.#context.clock.after(delayMs, () => {
      transient.cancelDelay = null;
      const group = this.find(groupId);
      if (group === null || group.isEmpty || group.topology === null) return;
      const records: StateRecord[] = [];
      const configured = configuredTopology(group.topology, this.#context.image());
      const offsetsOf = (memberId: string): TaskOffsets => this.#offsetsOf(groupId, memberId);
      const context = { nowMs: this.#context.clock.wallMs(), rules: this.#rulesOf(groupId), offsetsOf };
      planStreamsTarget(group, group.members, group.epoch, configured, context, records);
      this.#host.inBackground(groupId, this.#host.write(records));
    });
  }

  // Storage

  replay(record: StreamsGroupRecord): void {
    const member = record.kind === "streamsMember" ? record.key : null;
    const group = this.#host.prepareReplay(record, record.kind === "streamsGroup" ? "group" : member);
    if (group === null) return;
    applyStreamsRecord(group, record);
    const transient = this.#host.transients.get(group.groupId);
    if (transient !== undefined && group.isEmpty) transient.shutDownBy = null;
    if (member !== null && record.value === null) transient?.taskOffsets.delete(member.memberId);
  }

  loaded(): void {
    this.#context.onImage((image, delta) => this.#onImage(image, delta));
    for (const group of this.#host.all()) {
      if (group.isEmpty) continue;
      const { sessionTimeoutMs } = this.#rulesOf(group.groupId);
      const { upkeep } = this.#host.transientOf(group.groupId);
      for (const { epoch, memberId, rebalanceTimeoutMs, state } of group.members.values()) {
        upkeep.startSession(memberId, sessionTimeoutMs);
        if (state !== MemberState.UNREVOKED_TASKS) continue;
        upkeep.apply({ kind: "start", timer: "rebalance", memberId, delayMs: rebalanceTimeoutMs, epoch });
      }
    }
  }

  unloaded(): void {
    this.#host.unload();
  }

  // Timers and metadata changes

  #newTransient(groupId: string): StreamsTransient {
    return new StreamsTransient(
      new Upkeep(
        this.#context.clock,
        (memberIds) => this.#removeAll(groupId, "session", memberIds, "their sessions expired"),
        (timer, memberId, epoch) => this.#onTimeout(groupId, timer, memberId, epoch),
      ),
    );
  }

  /** Removes a member that has not revoked its tasks within the rebalance timeout and is still at the same epoch. */
  #onTimeout(groupId: string, timer: TimerKind, memberId: string, epoch: number | null): void {
    if (timer !== "rebalance" || this.find(groupId)?.member(memberId)?.epoch !== epoch) return;
    this.#removeAll(groupId, timer, [memberId], "they did not give up their tasks in time");
  }

  #removeAll(groupId: string, timer: TimerKind, memberIds: readonly string[], reason: string): void {
    const group = this.find(groupId);
    const members = memberIds.map((memberId) => group?.member(memberId) ?? null).filter((member) => member !== null);
    if (group === null || members.length === 0) return;
    const fields = { group: groupId, members: members.map(({ memberId }) => memberId).join(), reason };
    this.#context.logger.info("members are removed from their streams group", fields);
    this.#host.transientOf(groupId).upkeep.retryUnlessRemoved(timer, members);
    this.#host.inBackground(groupId, this.#remove(group, members));
  }

  #onImage(image: MetadataImage, delta: ImageDelta): void {
    for (const groupId of this.#host.subscribersOf(topicChangesOf(image, delta).affected)) {
      const transient = this.#host.transients.get(groupId);
      if (transient !== undefined) transient.configured = null;
    }
  }

  #offsetsOf(groupId: string, memberId: string): TaskOffsets {
    return this.#host.transients.get(groupId)?.taskOffsets.get(memberId) ?? NO_TASK_OFFSETS;
  }

  #rulesOf(groupId: string): StreamsRules {
    return streamsRulesOf(this.#context.config(), this.#context.image(), groupId);
  }
}

function shutdownStatus({ shutDownBy }: StreamsTransient): HeartbeatStatus[] {
  if (shutDownBy === null) return [];
  const statusDetail = `Member ${shutDownBy} met a fatal error and asked the whole application to end.`;
  return [{ statusCode: Status.SHUTDOWN_APPLICATION, statusDetail }];
}
