import { assert } from "../../../../core/base/assert.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import { Turn } from "../../../../io/async/turn.ts";
import type { MetadataImage } from "../../../../cluster/metadata/image.ts";
import type { ImageDelta } from "../../../../cluster/metadata/image_delta.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import { ClassicGroup } from "../classic/classic_group.ts";
import type { ClassicGroups } from "../classic/classic_groups.ts";
import type {
  HeartbeatRequest as ClassicHeartbeatRequest,
  JoinAnswer,
  JoinRequest,
  LeaveAnswer,
  LeaveRequest,
  SyncAnswer,
  SyncRequest,
} from "../classic/event.ts";
import { ownProtocols } from "../classic/protocols.ts";
import type { GroupContext } from "../group.ts";
import { GroupHost } from "../group_host.ts";
import type { ConsumerRecord } from "../group_records.ts";
import { joinAnswer, planClassicHeartbeat, planJoin, planJoining, planSync } from "./classic_members.ts";
import { ConsumerGroup } from "./consumer_group.ts";
import { describeGroup } from "./describe.ts";
import type { ConsumerDescription } from "./describe.ts";
import { checkHeartbeat, holderOf, planHeartbeat, unknownMember } from "./heartbeat.ts";
import type { HeartbeatAnswer, HeartbeatRequest } from "./heartbeat.ts";
import { leaveAnswer, leavingMember, planRemoval, planStaticLeave } from "./leave.ts";
import { JOIN_EPOCH, LEAVE_EPOCH, MemberState, STATIC_LEAVE_EPOCH } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { isDowngrade, isDowngradeByReplacement, planDowngrade, planUpgrade } from "./migration.ts";
import { refuse } from "./plan.ts";
import type { Plan, PlanContext, TimerChange, TimerKind } from "./plan.ts";
import { planRefresh } from "./progress.ts";
import { RegexLookup } from "./regex.ts";
import { applyRecord } from "./replay.ts";
import { assignorsOf, rulesOf } from "./rules.ts";
import { Upkeep } from "./upkeep.ts";
import { topicChangesOf } from "../topic_changes.ts";
import { CreatedTopics } from "./created_topics.ts";

/**
 * ConsumerGroups: the groups of the KIP-848 protocol of one shard at work. A request is planned on its group,
 * which changes nothing; the plan's records change it.
 *
 *   request, timer, patterns matched -> plan -> records -> replay -> timers
 *                                                       -> (durable) -> answer
 *
 * Owner: a GroupShard. Errors: requests reject with a KafkaError that says why.
 */
export class ConsumerGroups {
  readonly #context: GroupContext;
  readonly #classic: ClassicGroups;
  readonly #host: GroupHost<ConsumerGroup, Upkeep>;
  #created = new CreatedTopics(0);

  constructor(context: GroupContext, classic: ClassicGroups) {
    this.#context = context;
    this.#classic = classic;
    const newTransient = (groupId: string) => this.#newUpkeep(groupId);
    this.#host = new GroupHost(context, {
      name: "Consumer",
      groupClass: ConsumerGroup,
      topicsOf: (group) => group.subscribedTopics(),
      newTransient,
    });
  }

  /** Timers that run, of all groups. */
  get timerCount(): number {
    return this.#host.timerCount;
  }

  find(groupId: string): ConsumerGroup | null {
    return this.#host.find(groupId);
  }

  /** ConsumerGroupHeartbeat: a member joins, is alive, changes, leaves. */
  async heartbeat(request: HeartbeatRequest): Promise<HeartbeatAnswer> {
    checkHeartbeat(request, assignorsOf(this.#context.config()));
    const { groupId, memberEpoch } = request;
    const leaves = memberEpoch === LEAVE_EPOCH || memberEpoch === STATIC_LEAVE_EPOCH;
    if (leaves) return this.#leaveByHeartbeat(request);
    const memberId = request.memberId === "" ? this.#context.random.uuid() : request.memberId;
    const { group, records } = this.#groupFor(groupId, memberEpoch === JOIN_EPOCH);
    const lookups: RegexLookup[] = [];
    const context = this.#planContext(groupId, lookups, request.isSeen);
    const plan = planHeartbeat(group, { ...request, memberId }, context, records);
    const timers = records.length === 0 ? plan.timers : [...sessionTimers(group), ...plan.timers];
    return this.#carryOut(groupId, { ...plan, timers }, lookups);
  }

  describe(group: ConsumerGroup): ConsumerDescription {
    const [defaultAssignor] = assignorsOf(this.#context.config());
    return describeGroup(group, defaultAssignor ?? "", this.#context.image());
  }

  // Members of the classic protocol in a group of this one: see classic_members.ts.

  async join(group: ConsumerGroup, request: JoinRequest): Promise<JoinAnswer> {
    const own = { ...request, protocols: ownProtocols(request.protocols) };
    const { groupId } = group;
    const lookups: RegexLookup[] = [];
    const context = this.#planContext(groupId, lookups);
    const replaced = group.staticMember(own.groupInstanceId);
    const records: StateRecord[] = [];
    const joining = planJoining(group, own, this.#context.random.uuid(), context, records);
    const { member, updated } = joining;
    if (member !== null && replaced !== null && isDowngradeByReplacement(group, replaced, context.rules)) {
      await this.#downgrade(group, [], updated, "a classic member took the last other one's place");
      return joinAnswer(ErrorCode.NONE, { ...updated, epoch: group.epoch }, own.protocols[0]!.name);
    }
    return this.#carryOut(groupId, planJoin(group, own, joining, context, records), lookups);
  }

  async sync(group: ConsumerGroup, request: SyncRequest): Promise<SyncAnswer> {
    return this.#carryOut(group.groupId, planSync(group, request, this.#context.image()));
  }

  async classicHeartbeat(group: ConsumerGroup, request: ClassicHeartbeatRequest): Promise<ErrorCode> {
    return this.#carryOut(group.groupId, planClassicHeartbeat(group, request));
  }

  /** LeaveGroup, of members of either protocol. */
  async leave(group: ConsumerGroup, request: LeaveRequest): Promise<LeaveAnswer> {
    const leaving = new Map<string, ConsumerMember>();
    const members = request.members.map(({ groupInstanceId, memberId }) => {
      const member = findLeaving(group, memberId, groupInstanceId);
      if (typeof member === "number") return { memberId, groupInstanceId, errorCode: member };
      leaving.set(member.memberId, member);
      return { memberId, groupInstanceId, errorCode: ErrorCode.NONE };
    });
    await this.#remove(group, [...leaving.values()], "members left");
    return { errorCode: ErrorCode.NONE, members };
  }

  // Storage

  replay(record: ConsumerRecord): void {
    const member = record.kind === "consumerMember" ? record.key : null;
    const group = this.#host.prepareReplay(record, record.kind === "consumerGroup" ? "group" : member);
    if (group !== null) applyRecord(group, record);
    if (record.kind !== "consumerRegex" || record.value !== null) return;
    this.#host.transients.get(record.key.groupId)?.regexMatches.delete(record.key.regularExpression);
  }

  loaded(): void {
    this.#created = new CreatedTopics(this.#context.image().position.offset);
    this.#context.onImage((image, delta) => this.#onImage(image, delta));
    for (const group of this.#host.all()) {
      this.#apply(group.groupId, timersAfterLoad(group, this.#sessionMs(group)));
    }
  }

  unloaded(): void {
    this.#host.unload();
  }

  // Groups and members that go

  async #leaveByHeartbeat(request: HeartbeatRequest): Promise<HeartbeatAnswer> {
    const { groupId, memberEpoch, memberId } = request;
    const { group } = this.#groupFor(groupId, false);
    const member = leavingMember(group, request);
    if (memberEpoch === STATIC_LEAVE_EPOCH && request.instanceId !== null) {
      return this.#carryOut(groupId, planStaticLeave(group, member));
    }
    await this.#remove(group, [member], "a member left");
    return leaveAnswer(memberId, memberEpoch);
  }

  async #remove(group: ConsumerGroup, members: readonly ConsumerMember[], reason: string): Promise<void> {
    const { groupId } = group;
    if (members.length === 0) return this.#host.write([]);
    if (isDowngrade(group, members, this.#planContext(groupId, []).rules)) {
      try {
        return await this.#downgrade(group, members, null, reason);
      } catch (error) {
        if (!(error instanceof KafkaError) || error.errorCode !== ErrorCode.UNKNOWN_SERVER_ERROR) throw error;
        // No batch holds all of it as a classic one: it stays what it is, and members go all the same.
        const fields = { group: groupId };
        this.#context.logger.warn("a consumer group is too large to become a classic one", fields);
      }
    }
    const still = members.filter(({ memberId }) => this.find(groupId)?.member(memberId) != null);
    const { topics } = this.#planContext(groupId, []);
    await this.#host.write(still.length === 0 ? [] : planRemoval(group, still, topics));
  }

  async #downgrade(
    group: ConsumerGroup,
    leaving: readonly ConsumerMember[],
    replacement: ConsumerMember | null,
    reason: string,
  ): Promise<void> {
    const { groupId } = group;
    const records = planDowngrade(group, leaving, replacement, this.#planContext(groupId, []));
    const written = this.#host.write(records);
    if (!this.#host.isUnloaded) this.#classic.rebalance(groupId, `the group's protocol changed: ${reason}`);
    await written;
    this.#context.logger.info("a consumer group became a classic one", { group: groupId, reason });
  }

  /** The group, and the records that make it one of this protocol where it is not. GROUP_ID_NOT_FOUND. */
  #groupFor(groupId: string, joins: boolean): { group: ConsumerGroup; records: readonly StateRecord[] } {
    const present = this.#context.groups.get(groupId);
    if (present instanceof ConsumerGroup) return { group: present, records: [] };
    if (!joins) refuse(ErrorCode.GROUP_ID_NOT_FOUND, `Consumer group ${groupId} not found.`);
    if (present === undefined) return { group: new ConsumerGroup(groupId), records: [] };
    if (!(present instanceof ClassicGroup)) {
      return refuse(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} is not a consumer group.`);
    }
    if (present.isEmpty) return { group: new ConsumerGroup(groupId), records: present.tombstones() };
    const upgrade = planUpgrade(present.state, this.#planContext(groupId, []));
    this.#context.logger.info("a classic group became a consumer group", { group: groupId });
    return upgrade;
  }

  // Plans

  #planContext(
    groupId: string,
    lookups: RegexLookup[],
    isSeen?: HeartbeatRequest["isSeen"],
  ): PlanContext {
    const upkeep = this.#host.transients.get(groupId);
    const { clock } = this.#context;
    const nowMs = clock.wallMs();
    const topics = this.#context.image();
    return {
      nowMs,
      topics,
      rules: rulesOf(this.#context.config(), topics, groupId),
      topicsMayHaveChanged: upkeep?.topicsMayHaveChanged ?? true,
      newTopicsVersion: this.#created.version,
      resolve: (regexes) => {
        if (upkeep?.isLookingUp === true) return null;
        const earlier = { matches: upkeep?.regexMatches ?? new Map(), created: this.#created };
        const lookup = new RegexLookup(regexes, topics, nowMs, isSeen, earlier);
        lookups.push(lookup);
        return lookup.advance(this.#untilSliceEnds()) ? lookup.result() : null;
      },
    };
  }

  /** Writes, then runs timers, then answers when all is durable. */
  async #carryOut<Answer>(
    groupId: string,
    plan: Plan<Answer>,
    lookups: readonly RegexLookup[] = [],
  ): Promise<Answer> {
    const written = this.#host.write(plan.records);
    if (this.#host.hosts(groupId)) {
      this.#apply(groupId, plan.timers);
      if (plan.knowsTopics === true) this.#host.transientOf(groupId).topicsMayHaveChanged = false;
      for (const lookup of lookups) this.#goOnWith(groupId, lookup);
    }
    try {
      await written;
    } catch (error) {
      // The refused records may have held the epoch for changed topics.
      if (this.#host.hosts(groupId)) this.#host.transientOf(groupId).topicsMayHaveChanged = true;
      throw error;
    }
    return plan.answer;
  }

  // Patterns

  #untilSliceEnds(): () => boolean {
    const turn = new Turn(this.#context.clock);
    return () => turn.isOver;
  }

  #goOnWith(groupId: string, lookup: RegexLookup): void {
    if (lookup.isOver) return this.#keepMatches(groupId, lookup);
    this.#host.transientOf(groupId).lookUp(lookup, () => {
      this.#keepMatches(groupId, lookup);
      const group = this.find(groupId);
      assert(group !== null, "patterns of a group that is gone", groupId);
      const context = this.#planContext(groupId, []);
      this.#host.inBackground(groupId, this.#host.write(planRefresh(group, lookup.result(), context)));
    });
  }

  /** Only of regexes that are in use, so that the group bounds their memory. */
  #keepMatches(groupId: string, lookup: RegexLookup): void {
    const { regexMatches } = this.#host.transientOf(groupId);
    for (const [regex, matches] of lookup.matches) {
      if (this.find(groupId)!.regexCounts.has(regex)) regexMatches.set(regex, matches);
    }
  }

  // Timers

  #newUpkeep(groupId: string): Upkeep {
    return new Upkeep(
      this.#context.clock,
      (memberIds) => this.#fellSilent(groupId, memberIds),
      (timer, memberId, epoch) => this.#passed(groupId, timer, memberId, epoch),
    );
  }

  #apply(groupId: string, changes: readonly TimerChange[]): void {
    for (const change of changes) this.#host.transientOf(groupId).apply(change);
  }

  /**
   *   rebalance   it did not give up what it should, and is still at the same epoch: it goes
   *   join, sync  it did not come as a member of the classic protocol must, and still is one: it goes
   */
  #passed(
    groupId: string,
    timer: Exclude<TimerKind, "session">,
    memberId: string,
    epoch: number | null,
  ): void {
    const group = this.find(groupId);
    const member = group?.member(memberId) ?? null;
    if (group === null || member === null) return;
    if (timer === "rebalance" && member.epoch !== epoch) return;
    if ((timer === "join" || timer === "sync") && member.classic === null) return;
    this.#context.logger.info("a member is removed from its group: a timeout expired", {
      group: groupId,
      member: memberId,
      timer,
    });
    this.#host.transientOf(groupId).retryUnlessRemoved(timer, [member]);
    this.#host.inBackground(groupId, this.#remove(group, [member], `the ${timer} time of a member was up`));
  }

  /** Their sessions ended: they go. */
  #fellSilent(groupId: string, memberIds: readonly string[]): void {
    const group = this.find(groupId);
    const members = memberIds.map((memberId) => group?.member(memberId) ?? null)
      .filter((member) => member !== null);
    if (group === null || members.length === 0) return;
    this.#context.logger.info("members are removed from their group: their sessions expired", {
      group: groupId,
      members: members.map(({ memberId }) => memberId).join(),
    });
    this.#host.transientOf(groupId).retryUnlessRemoved("session", members);
    this.#host.inBackground(groupId, this.#remove(group, members, "members were silent"));
  }

  #sessionMs(group: ConsumerGroup): number {
    return rulesOf(this.#context.config(), this.#context.image(), group.groupId).sessionTimeoutMs;
  }

  #onImage(image: MetadataImage, delta: ImageDelta): void {
    const { affected, created } = topicChangesOf(image, delta);
    this.#created.add(image.position.offset, created);
    for (const groupId of this.#host.subscribersOf(affected)) {
      const upkeep = this.#host.transients.get(groupId);
      if (upkeep !== undefined) upkeep.topicsMayHaveChanged = true;
    }
  }
}

/** Members of the classic protocol have the session that they asked for. */
function sessionTimers(group: ConsumerGroup): TimerChange[] {
  return [...group.members.values()].flatMap(({ classic, memberId }): TimerChange[] =>
    classic === null ? [] : [{ kind: "start", timer: "session", memberId, delayMs: classic.sessionTimeoutMs }]
  );
}

function timersAfterLoad(group: ConsumerGroup, sessionMs: number): TimerChange[] {
  return [...group.members.values()].flatMap((member): TimerChange[] => {
    const { classic, epoch, memberId, rebalanceTimeoutMs, state } = member;
    const delayMs = classic?.sessionTimeoutMs ?? sessionMs;
    const session: TimerChange = { kind: "start", timer: "session", memberId, delayMs };
    if (state !== MemberState.UNREVOKED_PARTITIONS || classic !== null) return [session];
    return [session, { kind: "start", timer: "rebalance", memberId, delayMs: rebalanceTimeoutMs, epoch }];
  });
}

/** The administrator may name a static member by its instance id alone. */
function findLeaving(
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null,
): ConsumerMember | ErrorCode {
  try {
    if (instanceId === null) return group.member(memberId) ?? unknownMember(group, memberId);
    const holderId = memberId === "" ? group.staticMember(instanceId)?.memberId : memberId;
    return holderOf(group, instanceId, holderId ?? "");
  } catch (error) {
    if (error instanceof KafkaError) return error.errorCode;
    throw error;
  }
}
