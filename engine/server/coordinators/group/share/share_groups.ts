import type { Uuid } from "../../../../core/base/uuid.ts";
import { endOfTick } from "../../../../io/async/turn.ts";
import type { Turn } from "../../../../io/async/turn.ts";
import { groupConfig } from "../../../../cluster/metadata/configs/group_configs.ts";
import type { MetadataImage } from "../../../../cluster/metadata/image.ts";
import type { ImageDelta } from "../../../../cluster/metadata/image_delta.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import type { Offset } from "../../../../core/model/offsets.ts";
import { JOIN_EPOCH, LEAVE_EPOCH } from "../consumer/member.ts";
import { refuse } from "../consumer/plan.ts";
import { Upkeep } from "../consumer/upkeep.ts";
import type { GroupContext } from "../group.ts";
import { GroupHost } from "../group_host.ts";
import type { ShareGroupRecord } from "../group_records.ts";
import { ShareGroup } from "./share_group.ts";
import { checkShareHeartbeat, planShareHeartbeat, planShareLeave, unknownMember } from "./share_heartbeat.ts";
import type { ShareHeartbeatAnswer, ShareHeartbeatRequest, ShareRules } from "./share_heartbeat.ts";
import type { ShareMember } from "./share_member.ts";
import type { NamedPartitions, PartitionStates } from "./share_records.ts";
import { statesRecord } from "./share_records.ts";
import { applyShareRecord } from "./share_replay.ts";
import { difference, keysOf, mentions, namesIn, union, withoutTopics } from "./share_states.ts";
import type { NamedTopics, ShareStates, StateKey, StateRefusal } from "./share_states.ts";
import { topicChangesOf } from "../topic_changes.ts";

/** "Where the first reader begins is for the group's configs to say." */
const NO_START = -1 as Offset;

/**
 * A member whose assignment cannot be complete yet is to come again so soon: states of partitions are being
 * begun, or the last assignment is too recent. Kafka lets it wait for a heartbeat's interval. Not at once, so
 * that members which start together have joined by then, and share from the beginning.
 */
const UNFINISHED_INTERVAL_MS = 1000;
/** States that are taken up in one turn: some tens of microseconds each. */
const STATES_PER_TURN = 64;
const NOT_BEGUN: StateRefusal = {
  errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
  message: "The group does not want it any more.",
};

/**
 * ShareGroups: the share groups of one shard at work.
 *
 *   heartbeat -> plan -> records -> replay -> (durable) -> answer
 *             `-> states of partitions that have none are begun -> stored that they are
 *
 * A partition is assigned once its state is stored, with a later heartbeat: whoever reads it finds one.
 *
 * Owner: a GroupShard. Errors: requests reject with a KafkaError that says why.
 */
export class ShareGroups {
  readonly #context: GroupContext;
  readonly #states: ShareStates | null;
  readonly #turn: Turn;
  readonly #host: GroupHost<ShareGroup, Upkeep>;
  /** Groups whose topics or states may have changed since their epoch was decided on. */
  readonly #stale = new Set<string>();
  /** Groups with states that are being begun. */
  readonly #beginning = new Set<string>();

  /** `states` null: share groups are not served. */
  constructor(context: GroupContext, states: ShareStates | null, turn: Turn) {
    this.#turn = turn;
    this.#context = context;
    this.#states = states;
    const newTransient = (groupId: string) =>
      new Upkeep(context.clock, (memberIds) => memberIds.forEach((id) => this.#passed(groupId, id)));
    this.#host = new GroupHost(context, {
      name: "Share",
      groupClass: ShareGroup,
      topicsOf: ({ nameCounts, states }) => new Set([...nameCounts.keys(), ...namesIn(states)]),
      newTransient,
    });
  }

  get timerCount(): number {
    return this.#host.timerCount;
  }

  find(groupId: string): ShareGroup | null {
    return this.#host.find(groupId);
  }

  /** GROUP_ID_NOT_FOUND, also for a group of another protocol. */
  get(groupId: string): ShareGroup {
    return this.#host.get(groupId);
  }

  // Members

  /** ShareGroupHeartbeat: a member joins, is alive, changes, leaves. */
  async heartbeat(request: ShareHeartbeatRequest): Promise<ShareHeartbeatAnswer> {
    checkShareHeartbeat(request);
    const { groupId, memberEpoch, memberId } = request;
    if (memberEpoch === LEAVE_EPOCH) return this.#leave(groupId, memberId);
    const group = this.#groupFor(request);
    const rules = this.#rulesOf(groupId);
    const mayHaveChanged = this.#stale.has(groupId);
    const { initialized } = group.states;
    const { answer, records } = planShareHeartbeat(group, request, {
      nowMs: this.#context.clock.wallMs(),
      topics: this.#context.image(),
      rules,
      mayHaveChanged,
    });
    if (records.length === 0) this.#stale.delete(groupId); // a write may be refused
    const written = this.#host.write(records);
    if (this.#host.hosts(groupId)) {
      this.#host.transientOf(groupId).startSession(memberId, rules.sessionTimeoutMs);
    }
    await written;
    const now = this.find(groupId);
    if (now === null || this.#host.isUnloaded) return answer;
    // What was begun since the answer was planned is not in it yet.
    const known = now.states.initialized;
    const isOutdated = known !== initialized && difference(known, initialized).size > 0;
    const isUnfinished = this.#begin(now, mayHaveChanged) || isOutdated || now.epoch > now.targetEpoch;
    const heartbeatIntervalMs = isUnfinished
      ? Math.min(answer.heartbeatIntervalMs, UNFINISHED_INTERVAL_MS)
      : answer.heartbeatIntervalMs;
    return { ...answer, heartbeatIntervalMs };
  }

  async #leave(groupId: string, memberId: string): Promise<ShareHeartbeatAnswer> {
    const group = this.get(groupId);
    const member = group.member(memberId) ?? unknownMember(group, memberId);
    await this.#remove(group, member);
    return { memberId, memberEpoch: LEAVE_EPOCH, heartbeatIntervalMs: 0, assignment: null };
  }

  #remove(group: ShareGroup, member: ShareMember): Promise<void> {
    return this.#host.write(planShareLeave(group, member, this.#context.image()));
  }

  #groupFor({ groupId, memberEpoch }: ShareHeartbeatRequest): ShareGroup {
    const isNew = memberEpoch === JOIN_EPOCH && !this.#context.groups.has(groupId);
    return isNew ? new ShareGroup(groupId) : this.get(groupId);
  }

  // States of partitions

  /** Begins the states of partitions that the group is to read and that have none. True: there are such. */
  #begin(group: ShareGroup, mayHaveChanged: boolean): boolean {
    const { groupId } = group;
    const isBeginning = this.#beginning.has(groupId);
    if (!isBeginning && !mayHaveChanged && !this.#stale.has(groupId)) return false;
    const missing = difference(this.#partitionsOf([...group.nameCounts.keys()]), group.states.initialized);
    if (missing.size === 0) return false;
    if (isBeginning) {
      // Some of them may be newer than what is being begun: the next heartbeat looks again.
      this.#stale.add(groupId);
      return true;
    }
    this.#beginning.add(groupId);
    const begun = this.#initialize(group, missing).finally(() => this.#beginning.delete(groupId));
    this.#host.inBackground(groupId, begun);
    return true;
  }

  async #initialize(group: ShareGroup, missing: NamedTopics): Promise<void> {
    // A partition that is added to a topic of the group has no records from before the group's start (KIP-932).
    const startOf = ({ topicId }: StateKey): Offset => group.states.initialized.has(topicId) ? 0 as Offset : NO_START;
    const starts = keysOf(group.groupId, missing).map((key) => ({ key, startOffset: startOf(key) }));
    const refusals = await this.initialize(group, missing, starts);
    const refused = refusals.find((refusal) => refusal !== null);
    if (refused === undefined || refused === null) return;
    this.#context.logger.error("states of share partitions could not be initialized; retrying", {
      group: group.groupId,
      reason: refused.message ?? String(refused.errorCode),
    });
  }

  /**
   * Stores what is to be begun, begins it, stores that it was. What was refused, in the order of `starts`.
   * The group is there afterwards.
   */
  async initialize(
    { epoch, groupId, states }: ShareGroup,
    topics: NamedTopics,
    starts: readonly { readonly key: StateKey; readonly startOffset: Offset }[],
  ): Promise<readonly (StateRefusal | null)[]> {
    const deleting = withoutTopics(states.deleting, topics);
    const initializing = union(states.initializing, topics);
    await this.#host.write([statesRecord(groupId, { ...states, deleting, initializing })]);
    const refusals = await this.#inAll(starts, async ({ key, startOffset }, to) => {
      // The topic, or the group, may have gone meanwhile: nobody would delete what begins now.
      const isWanted = this.find(groupId)?.states.initializing.has(key.topicId) === true;
      return isWanted ? to.initialize(key, epoch, startOffset) : NOT_BEGUN;
    });
    // A new topic begins as a whole, or its other partitions would be taken for added ones.
    const refused = starts.filter(({ startOffset }, index) => startOffset === NO_START && refusals[index] !== null);
    const unfinished = new Set(refused.map(({ key }) => key.topicId));
    const begun = starts
      .filter(({ key }, index) => refusals[index] === null && !unfinished.has(key.topicId))
      .map(({ key }) => key);
    const now = this.get(groupId).states;
    await this.#host.write([statesRecord(groupId, {
      ...now,
      initializing: difference(now.initializing, topics),
      initialized: union(now.initialized, namedTopics(begun, topics)),
    })]);
    return refusals;
  }

  /**
   * Deletes states, after it was stored that they go. The topics of which all went are forgotten; what was
   * refused, by topic id.
   */
  async deleteStates(group: ShareGroup, topics: NamedTopics): Promise<ReadonlyMap<Uuid, StateRefusal>> {
    const { groupId, states } = group;
    const names = new Map([...topics].map(([topicId, { name }]) => [topicId, name]));
    await this.#host.write([statesRecord(groupId, {
      initializing: withoutTopics(states.initializing, topics),
      initialized: withoutTopics(states.initialized, topics),
      deleting: new Map([...states.deleting, ...names]),
    })]);
    const keys = keysOf(groupId, topics);
    const refusals = await this.#inAll(keys, (key, from) => from.delete(key));
    const refused = new Map<Uuid, StateRefusal>();
    keys.forEach(({ topicId }, index) => {
      const refusal = refusals[index]!;
      const isDone = refusal === null || refusal.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
      if (!isDone) refused.set(topicId, refusal);
    });
    const now = this.find(groupId)?.states;
    if (now === undefined) return refused;
    const gone = new Set([...topics.keys()].filter((topicId) => !refused.has(topicId)));
    await this.#host.write([statesRecord(groupId, { ...now, deleting: withoutTopics(now.deleting, gone) })]);
    return refused;
  }

  /** Everything of the group that is stored, whatever became of it: what a deletion has to delete. */
  topicsWithStates({ states }: ShareGroup): NamedTopics {
    const again = [...states.deleting.values()];
    return union(union(states.initializing, states.initialized), this.#partitionsOf(again));
  }

  async #inAll<Item>(
    items: readonly Item[],
    work: (item: Item, states: ShareStates) => Promise<StateRefusal | null>,
  ): Promise<readonly (StateRefusal | null)[]> {
    const states = this.#states;
    if (states === null) return refuse(ErrorCode.COORDINATOR_NOT_AVAILABLE, "Share groups are not served.");
    try {
      await states.ensureTopic();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return items.map(() => ({ errorCode: error.errorCode, message: error.message }));
    }
    const refusals: Promise<StateRefusal | null>[] = [];
    for (const item of items) {
      refusals.push(work(item, states));
      if (refusals.length % STATES_PER_TURN !== 0) continue;
      await endOfTick(this.#context.clock);
    }
    return Promise.all(refusals);
  }

  /** All partitions of those topics that exist. */
  #partitionsOf(names: readonly string[]): NamedTopics {
    const found = new Map<Uuid, NamedPartitions>();
    for (const name of names) {
      const topic = this.#context.image().topic(name);
      if (topic !== undefined) found.set(topic.id, { name, partitions: new Set(topic.partitions.keys()) });
    }
    return found;
  }

  // Storage

  replay(record: ShareGroupRecord): void {
    const member = record.kind === "shareMember" ? record.key : null;
    const group = this.#host.prepareReplay(record, record.kind === "shareGroup" ? "group" : member);
    if (group === null) return void this.#stale.delete(record.key.groupId);
    applyShareRecord(group, record);
    this.#stale.add(group.groupId);
  }

  loaded(): void {
    this.#context.onImage((image, delta) => this.#onImage(image, delta));
    const isGone = { has: (topicId: Uuid) => this.#context.image().topicById(topicId) === undefined };
    for (const group of this.#host.all()) {
      const { sessionTimeoutMs } = this.#rulesOf(group.groupId);
      for (const memberId of group.members.keys()) {
        this.#host.transientOf(group.groupId).startSession(memberId, sessionTimeoutMs);
      }
      this.#forgetTopics(group, isGone);
    }
  }

  unloaded(): void {
    this.#host.unload();
  }

  // What happens by itself

  #passed(groupId: string, memberId: string): void {
    const group = this.find(groupId);
    const member = group?.member(memberId) ?? null;
    if (group === null || member === null) return;
    const fields = { group: groupId, member: memberId };
    this.#context.logger.info("a member is removed from its share group: its session expired", fields);
    this.#host.transientOf(groupId).retryUnlessRemoved("session", [member]);
    this.#host.inBackground(groupId, this.#remove(group, member));
  }

  #onImage(image: MetadataImage, delta: ImageDelta): void {
    const { affected, deleted } = topicChangesOf(image, delta);
    for (const groupId of this.#host.subscribersOf(affected)) this.#stale.add(groupId);
    void this.#forgetInTurns(this.#host.subscribersOf([...deleted.keys()]), delta.deletedTopics);
  }

  async #forgetInTurns(groupIds: Iterable<string>, gone: ReadonlyMap<Uuid, unknown>): Promise<void> {
    for (const groupId of groupIds) {
      if (this.#turn.isOver) await this.#turn.next();
      if (this.#host.isUnloaded) return;
      const group = this.find(groupId);
      if (group !== null) this.#forgetTopics(group, gone);
    }
  }

  /** Topics that were deleted: the share coordinator deletes their states. */
  #forgetTopics({ groupId, states }: ShareGroup, gone: { has(topicId: Uuid): boolean }): void {
    if (!mentions(states, gone)) return;
    const left: PartitionStates = {
      initializing: withoutTopics(states.initializing, gone),
      initialized: withoutTopics(states.initialized, gone),
      deleting: withoutTopics(states.deleting, gone),
    };
    this.#host.inBackground(groupId, this.#host.write([statesRecord(groupId, left)]));
  }

  #rulesOf(groupId: string): ShareRules {
    const config = this.#context.config();
    const own = groupConfig(this.#context.image(), config, groupId);
    return {
      membersMax: config.number("group.share.max.size"),
      sessionTimeoutMs: own.number("share.session.timeout.ms"),
      heartbeatIntervalMs: own.number("share.heartbeat.interval.ms"),
      assignmentIntervalMs: own.number("share.assignment.interval.ms"),
    };
  }
}

function namedTopics(keys: readonly StateKey[], names: NamedTopics): NamedTopics {
  const topics = new Map<Uuid, { name: string; partitions: Set<number> }>();
  for (const { partition, topicId } of keys) {
    const topic = topics.get(topicId) ?? { name: names.get(topicId)!.name, partitions: new Set<number>() };
    topic.partitions.add(partition);
    topics.set(topicId, topic);
  }
  return topics;
}
