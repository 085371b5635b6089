import type { StateRecord } from "../../runtime/state_machine.ts";
import { isSameData } from "../../../../core/base/same_data.ts";
import { SparseMap } from "../../../../core/base/sparse_map.ts";
import { weightOf } from "../../../../core/base/weight.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { hasPartition } from "../consumer/partitions.ts";
import type { Group, OffsetCommitClaim, PartitionJudge } from "../group.ts";
import type { GroupRecordValue } from "../group_records.ts";
import { HeartbeatGroup } from "../heartbeat_group.ts";
import { isReconciled, newStreamsMember } from "./streams_member.ts";
import type { StreamsMember } from "./streams_member.ts";
import { groupTombstones } from "./streams_records.ts";
import type { DescriptionEpochs } from "./streams_records.ts";
import { NO_TASKS, TASK_KINDS } from "./tasks.ts";
import type { OwnedTasks, TaskKind, TasksByKind } from "./tasks.ts";
import { inputsOf } from "./topology.ts";
import type { Topology } from "./topology.ts";

const NOT_VALIDATED = -1;
const NO_DESCRIPTION: DescriptionEpochs = { storedDescriptionTopologyEpoch: -1, failedDescriptionTopologyEpoch: -1 };
/** Members have epochs, so they must use an OffsetCommit version that supports STALE_MEMBER_EPOCH. */
const COMMIT_VERSION_MIN = 9;

/** Most groups have the broker's assignment configs, and share this map. */
let lastConfigs: ReadonlyMap<string, string> = new Map();

/**
 * StreamsGroup: the members of one Kafka Streams application (KIP-1071). It changes only through record replay;
 * planning a request never mutates it.
 *
 *   epoch                    increases when members, topics or assignment configs change
 *   validatedTopologyEpoch   the topology epoch whose internal topics all existed at validation
 *   targetEpoch              the epoch of the current target assignment      <= epoch
 *   member.epoch             the epoch whose target the member is moving to  <= targetEpoch
 *
 *   Empty        no members
 *   NotReady     topics of the topology are missing or incorrectly partitioned
 *   Assigning    epoch > targetEpoch
 *   Reconciling  some member is not STABLE at targetEpoch
 *   Stable       otherwise
 *
 * Owner: a StreamsGroups. Errors: none; records that refer to missing state are ignored.
 */
export class StreamsGroup extends HeartbeatGroup<StreamsMember, TasksByKind> implements Group {
  readonly type = "streams";
  readonly protocolType = "streams";
  protected readonly emptyTarget: TasksByKind = NO_TASKS;
  /** The ids of the members that own each task in any role, by subtopology and partition. */
  readonly #owners = new SparseMap<string, Map<number, Set<string>>>();
  /** Member ids by instance id. */
  readonly #staticMembers = new SparseMap<string, string>();
  #descriptionEpochs = NO_DESCRIPTION;
  #validatedTopologyEpoch = NOT_VALIDATED;
  #assignmentConfigs: ReadonlyMap<string, string> = new Map();
  /** JSON while no member needs it, which takes half the memory. */
  #topology: Topology | string | null = null;
  /** Null while nobody needs it. */
  #cachedReaders: ReadonlyMap<string, string> | null = null;

  /** Maps each topic to the subtopology that reads it. */
  get #readers(): ReadonlyMap<string, string> {
    return (this.#cachedReaders ??= new Map(
      (this.topology?.subtopologies ?? []).flatMap((subtopology) =>
        inputsOf(subtopology).map((topic): [string, string] => [topic, subtopology.subtopologyId]),
      ),
    ));
  }

  get validatedTopologyEpoch(): number {
    return this.#validatedTopologyEpoch;
  }

  get assignmentConfigs(): ReadonlyMap<string, string> {
    return this.#assignmentConfigs;
  }

  get descriptionEpochs(): DescriptionEpochs {
    return this.#descriptionEpochs;
  }

  get topology(): Topology | null {
    if (typeof this.#topology !== "string") return this.#topology;
    const topology = JSON.parse(this.#topology) as Topology;
    if (!this.isEmpty) this.#topology = topology;
    return topology;
  }

  /** Estimates its memory. */
  get topologyBytes(): number {
    return weightOf(this.#topology);
  }

  get stateName(): string {
    if (this.isEmpty) return "Empty";
    if (this.topology?.epoch !== this.#validatedTopologyEpoch) return "NotReady";
    if (this.epoch > this.targetEpoch) return "Assigning";
    for (const member of this.members.values()) {
      if (!isReconciled(member, this.targetEpoch)) return "Reconciling";
    }
    return "Stable";
  }

  staticMember(instanceId: string | null): StreamsMember | null {
    const memberId = instanceId === null ? undefined : this.#staticMembers.get(instanceId);
    return memberId === undefined ? null : this.member(memberId);
  }

  /**
   * Whether the member may take the task. An active task must have no other active owner. No other thread of the
   * member's process may own the task in any role, because both would use the same state directory.
   */
  isFree(member: StreamsMember, kind: TaskKind, subtopologyId: string, partition: number): boolean {
    for (const ownerId of this.#owners.get(subtopologyId)?.get(partition) ?? []) {
      if (ownerId === member.memberId) continue;
      const owner = this.members.get(ownerId)!;
      // A static member that returns under a new id is about to replace this owner.
      if (owner.instanceId !== null && owner.instanceId === member.instanceId) continue;
      if (owner.processId === member.processId) return false;
      const isActive = [owner.assigned, owner.revoking].some(({ active }) =>
        hasPartition(active, subtopologyId, partition),
      );
      if (kind === "active" && isActive) return false;
    }
    return true;
  }

  isSubscribedTo(topic: string): boolean {
    return !this.isEmpty && this.#readers.has(topic);
  }

  /**
   *   committer                                       result
   *   a  no member epoch, and the group is empty      NONE
   *   b  a transaction without member information     NONE
   *   c  an unknown member                            UNKNOWN_MEMBER_ID
   *   d  a member using too old an API version        UNSUPPORTED_VERSION
   *   e  a member at its epoch                        NONE
   *   f  a member at a later epoch than it has        STALE_MEMBER_EPOCH
   *   g  a member at an older epoch                   NONE for partitions whose task it was assigned by that epoch
   */
  judgeOffsetCommit(claim: OffsetCommitClaim): ErrorCode | PartitionJudge {
    const { apiVersion, epoch, groupInstanceId, isTransactional, memberId } = claim;
    if (epoch < 0 && this.isEmpty) return ErrorCode.NONE; // a
    const namesNobody = epoch === -1 && memberId === "" && groupInstanceId === null;
    if (isTransactional && namesNobody) return ErrorCode.NONE; // b
    const member = this.member(memberId);
    if (member === null) return ErrorCode.UNKNOWN_MEMBER_ID; // c
    if (!isTransactional && apiVersion < COMMIT_VERSION_MIN) return ErrorCode.UNSUPPORTED_VERSION; // d
    if (epoch === member.epoch) return ErrorCode.NONE; // e
    if (epoch > member.epoch) return ErrorCode.STALE_MEMBER_EPOCH; // f
    return (_, partition, topic) => {
      // g
      const reader = this.#readers.get(topic);
      const since = [member.assigned, member.revoking]
        .map(({ active }) => (reader === undefined ? undefined : active.get(reader)?.get(partition)))
        .find((one) => one !== undefined);
      return since !== undefined && since <= epoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH;
    };
  }

  judgeOffsetFetch(memberId: string | null, memberEpoch: number): ErrorCode {
    if (memberId === null && memberEpoch < 0) return ErrorCode.NONE;
    const member = memberId === null ? null : this.member(memberId);
    if (member === null) return ErrorCode.UNKNOWN_MEMBER_ID;
    return memberEpoch === member.epoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH;
  }

  judgeOffsetDelete(): ErrorCode {
    return ErrorCode.NONE;
  }

  offsetExpiryStartMs(commitTimestampMs: number): number {
    return commitTimestampMs;
  }

  tombstones(): StateRecord[] {
    return groupTombstones(this.groupId, this.members.keys());
  }

  // Only record replay may call the methods below.

  setMetadata(value: GroupRecordValue<"streamsGroup">): void {
    this.setEpoch(value.epoch, value.metadataHash);
    this.#validatedTopologyEpoch = value.validatedTopologyEpoch;
    const { failedDescriptionTopologyEpoch, storedDescriptionTopologyEpoch } = value;
    const epochs = { storedDescriptionTopologyEpoch, failedDescriptionTopologyEpoch };
    this.#descriptionEpochs = isSameData(epochs, NO_DESCRIPTION) ? NO_DESCRIPTION : epochs;
    const configs = value.lastAssignmentConfigs ?? [];
    const given = new Map(configs.map(({ key, value: text }) => [key, text]));
    if (!isSameData([...given], [...lastConfigs])) lastConfigs = given;
    this.#assignmentConfigs = lastConfigs;
  }

  setTopology(topology: Topology | null): void {
    this.#topology = topology !== null && this.isEmpty ? JSON.stringify(topology) : topology;
    this.#cachedReaders = null;
  }

  override removeMember(memberId: string): void {
    super.removeMember(memberId);
    if (this.isEmpty) this.setTopology(this.topology);
  }

  protected unassigned(memberId: string): Partial<StreamsMember> {
    const { assigned, revoking, state } = newStreamsMember(memberId);
    return { assigned, revoking, state };
  }

  protected index({ assigned, instanceId, memberId, revoking }: StreamsMember): void {
    if (instanceId !== null) this.#staticMembers.set(instanceId, memberId);
    for (const [subtopologyId, partition] of tasksIn(assigned, revoking)) {
      let owners = this.#owners.get(subtopologyId);
      if (owners === undefined) this.#owners.set(subtopologyId, (owners = new Map()));
      const present = owners.get(partition);
      if (present === undefined) owners.set(partition, new Set([memberId]));
      else present.add(memberId);
    }
  }

  protected unindex({ assigned, instanceId, memberId, revoking }: StreamsMember): void {
    if (instanceId !== null && this.#staticMembers.get(instanceId) === memberId) this.#staticMembers.delete(instanceId);
    for (const [subtopologyId, partition] of tasksIn(assigned, revoking)) {
      const owners = this.#owners.get(subtopologyId);
      const present = owners?.get(partition);
      present?.delete(memberId);
      if (present?.size === 0) owners!.delete(partition);
      if (owners?.size === 0) this.#owners.delete(subtopologyId);
    }
  }
}

function* tasksIn(...parts: readonly OwnedTasks[]): Iterable<[subtopologyId: string, partition: number]> {
  for (const owned of parts) {
    for (const kind of TASK_KINDS) {
      for (const [subtopologyId, epochs] of owned[kind]) {
        for (const partition of epochs.keys()) yield [subtopologyId, partition];
      }
    }
  }
}
