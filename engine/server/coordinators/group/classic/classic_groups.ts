import { assert } from "../../../../core/base/assert.ts";
import { uuidToBytes, UUID_BYTES } from "../../../../core/base/uuid.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import type { Cancel } from "../../../../io/clock.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import { STRING_BYTES_MAX } from "../../../../core/wire/wire_limits.ts";
import type { Group, GroupContext } from "../group.ts";
import type { GroupRecordKey } from "../group_records.ts";
import { ClassicGroup } from "./classic_group.ts";
import { releaseGroups } from "../release_groups.ts";
import { Deadlines } from "./deadlines.ts";
import { failedJoin, failedSync } from "./draft.ts";
import { sessionTimer } from "./event.ts";
import type {
  ClassicAction,
  ClassicEvent,
  HeartbeatRequest,
  JoinAnswer,
  JoinRequest,
  LeaveAnswer,
  LeaveRequest,
  SyncAnswer,
  SyncRequest,
  TimerKey,
} from "./event.ts";
import { ownProtocols } from "./protocols.ts";
import { classicRecord, stateFrom, valueOf } from "./record.ts";
import { emptyState, NO_ASSIGNMENT, NO_MEMBER_ID } from "./state.ts";
import type { ClassicRules, ClassicValue, Ticket } from "./state.ts";
import { step } from "./step.ts";

/** A dash, and a uuid in the usual notation. */
const ID_SUFFIX_BYTES = 37;

type Write = Extract<ClassicAction, { kind: "write" }>;
/** What is passed to whoever waits for a ticket. */
type Answer = JoinAnswer | SyncAnswer | LeaveAnswer | ErrorCode;

/** A group's passing things: its timers, and whether it is still the one that is served. */
interface Living {
  readonly group: ClassicGroup;
  readonly deadlines: Deadlines<TimerKey>;
  /** Members whose session ended in this turn. After a restart all may, so they share one step. */
  readonly silent: Set<string>;
  cancelSilent: Cancel | null;
}

/**
 * ClassicGroups: the classic groups of one shard at work. Events go through `step`, one at a time; what it
 * asks for is carried out here, with a clock, parked answers and records.
 *
 *   request, timer, "written" -> step(state) -> state
 *                                            -> answers, timers
 *                                            -> record -> (durable) -> "written" -> step(state) ...
 *
 * Invariants:
 *  K1  every ticket is answered exactly once, at the latest when the shard is unloaded
 *  K2  a timer runs only for a group that is in `groups`
 *  K3  a record that this object writes describes the state that it holds already: its replay changes nothing
 *
 * Owner: a GroupShard. Concurrency: every method changes what it changes before it returns.
 * Errors: requests are answered with a code; after the unloading they reject with NOT_COORDINATOR.
 */
export class ClassicGroups {
  readonly #context: GroupContext;
  readonly #living = new Map<string, Living>();
  readonly #waiting = new Map<Ticket, { readonly groupId: string; readonly resolve: (answer: Answer) => void }>();
  #nextTicket: Ticket = 1;
  #isWriting = false;
  #isLoaded = false;
  #isUnloaded = false;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Requests whose answer is not there yet. */
  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Timers that run, of all groups. */
  get timerCount(): number {
    let count = 0;
    for (const { deadlines } of this.#living.values()) count += deadlines.size;
    return count;
  }

  /**
   * For every group but one of another protocol that has members. Makes the group where there is none;
   * an empty one of another protocol becomes a classic one, unless its members share partitions.
   */
  async join(request: JoinRequest): Promise<JoinAnswer> {
    this.#checkLoaded();
    const { groupId, memberId } = request;
    if (!isStorable(request)) return failedJoin(ErrorCode.INVALID_REQUEST, memberId);
    const present = this.#context.groups.get(groupId);
    const isOther = present !== undefined && !(present instanceof ClassicGroup);
    if (isOther && (!present.isEmpty || present.type === "share")) {
      return failedJoin(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, NO_MEMBER_ID);
    }
    const isNew = !(present instanceof ClassicGroup);
    if (isNew && memberId !== NO_MEMBER_ID) return failedJoin(ErrorCode.UNKNOWN_MEMBER_ID, memberId);
    const group = isNew ? this.#create(groupId, present) : present;
    this.#checkLoaded(); // the log may have refused it, and unloaded everything
    const own = { ...request, protocols: ownProtocols(request.protocols) };
    const freshId = this.#freshId(request.groupInstanceId ?? request.clientId);
    return this.#ask<JoinAnswer>(group, (ticket) => ({ kind: "join", request: own, ticket, freshId })).answer;
  }

  async sync(request: SyncRequest): Promise<SyncAnswer> {
    this.#checkLoaded();
    const group = this.find(request.groupId);
    if (group === null) return failedSync(ErrorCode.UNKNOWN_MEMBER_ID);
    const assignments = request.assignments.map(({ memberId, assignment }) => ({
      memberId,
      assignment: assignment.slice(),
    }));
    const own = { ...request, assignments };
    return this.#ask<SyncAnswer>(group, (ticket) => ({ kind: "sync", request: own, ticket })).answer;
  }

  async heartbeat(request: HeartbeatRequest): Promise<ErrorCode> {
    this.#checkLoaded();
    const group = this.find(request.groupId);
    if (group === null) return ErrorCode.UNKNOWN_MEMBER_ID;
    return this.#ask<ErrorCode>(group, (ticket) => ({ kind: "heartbeat", request, ticket })).answer;
  }

  async leave(request: LeaveRequest): Promise<LeaveAnswer> {
    this.#checkLoaded();
    const group = this.find(request.groupId);
    if (group === null) {
      const errorCode = ErrorCode.UNKNOWN_MEMBER_ID;
      const members = request.members.map(({ memberId, groupInstanceId }) => ({
        memberId,
        groupInstanceId,
        errorCode,
      }));
      return { errorCode: ErrorCode.NONE, members };
    }
    const asked = this.#ask<LeaveAnswer>(group, (ticket) => ({ kind: "leave", request, ticket }));
    const errorCode = await asked.written;
    return errorCode === ErrorCode.NONE ? asked.answer : { errorCode, members: [] };
  }

  /** The classic group of that id. */
  find(groupId: string): ClassicGroup | null {
    const group = this.#context.groups.get(groupId);
    return group instanceof ClassicGroup ? group : null;
  }

  /** The group, made where there is none: it holds offsets only until somebody joins it. Not stored. */
  ensureSimple(groupId: string): Group {
    const present = this.#context.groups.get(groupId);
    if (present !== undefined) return present;
    const group = new ClassicGroup(emptyState(groupId, this.#nowMs));
    this.#context.groups.set(groupId, group);
    this.#context.changed(groupId);
    return group;
  }

  /** Bytes of `value` are not kept. A group that is deleted while members wait tells them to join again. */
  replay(key: GroupRecordKey<"classicGroup">, value: ClassicValue | null): void {
    if (this.#isWriting) return; // K3
    const { group: groupId } = key;
    this.#end(groupId, ErrorCode.REBALANCE_IN_PROGRESS);
    if (value === null) {
      if (this.find(groupId) !== null) this.#context.groups.delete(groupId);
      return;
    }
    const group = new ClassicGroup(stateFrom(groupId, value));
    this.#context.groups.set(groupId, group);
    if (this.#isLoaded) this.#run(group, { kind: "loaded" });
  }

  loaded(): void {
    this.#isLoaded = true;
    for (const group of this.#context.groups.values()) {
      if (group instanceof ClassicGroup && !group.isEmpty) void this.#run(group, { kind: "loaded" });
    }
  }

  unloaded(): void {
    this.#isUnloaded = true;
    const end = (groupId: string): void => this.#end(groupId, ErrorCode.NOT_COORDINATOR);
    for (const { groupId } of [...this.#waiting.values()]) end(groupId);
    releaseGroups(this.#context.clock, [...this.#living.keys()], end);
    assert(this.#waiting.size === 0, "a request without an answer", this.#waiting.size);
  }

  /** For a group that has just become classic, by records: its members are to join anew. */
  rebalance(groupId: string, reason: string): void {
    const group = this.find(groupId);
    if (group !== null) this.#run(group, { kind: "rebalance", reason });
  }

  /** A new group, stored as empty; the tombstones of the one whose place it takes go first. */
  #create(groupId: string, former: Group | undefined): ClassicGroup {
    const group = new ClassicGroup(emptyState(groupId, this.#nowMs));
    const value = valueOf(group.state, () => NO_ASSIGNMENT);
    // Committed offsets stay: they belong to the group id. Nobody waits for this write: should it fail, all
    // that the group will be told is undone by the unloading.
    void this.#write([...(former?.tombstones() ?? []), classicRecord(groupId, value)]);
    this.#context.groups.set(groupId, group);
    return group;
  }

  /** Whoever asks again finds the shard that takes the place of this one. */
  #checkLoaded(): void {
    if (!this.#isUnloaded) return;
    throw new KafkaError(ErrorCode.NOT_COORDINATOR, "the groups of this partition have moved elsewhere");
  }

  /** Runs a request; `written` resolves when the records of its step are durable, at once without any. */
  #ask<A extends Answer>(
    group: ClassicGroup,
    make: (ticket: Ticket) => ClassicEvent,
  ): { answer: Promise<A>; written: Promise<ErrorCode> } {
    const ticket = this.#nextTicket++;
    const answer = new Promise<A>((resolve) => {
      this.#waiting.set(ticket, { groupId: group.groupId, resolve: resolve as (answer: Answer) => void });
    });
    return { answer, written: this.#run(group, make(ticket)) };
  }

  #run(group: ClassicGroup, event: ClassicEvent): Promise<ErrorCode> {
    const { state, actions } = step(group.state, event, this.#rules, this.#nowMs);
    group.replaceState(state);
    const writes: Write[] = [];
    for (const action of actions) {
      if (action.kind === "write") writes.push(action);
      else this.#carryOut(group, action);
    }
    if (event.kind !== "heartbeat") this.#noteChange(group);
    // Last, because a write that fails at once unloads everything.
    let written = Promise.resolve<ErrorCode>(ErrorCode.NONE);
    for (const write of writes) written = this.#record(group, write);
    return written;
  }

  #noteChange(group: ClassicGroup): void {
    this.#context.changed(group.groupId);
    const living = group.isEmpty ? this.#living.get(group.groupId) : undefined;
    const isOver = living?.group === group && living.deadlines.size === 0 && living.cancelSilent === null;
    if (isOver) this.#living.delete(group.groupId);
  }

  #carryOut(group: ClassicGroup, action: Exclude<ClassicAction, Write>): void {
    switch (action.kind) {
      case "answerJoin":
      case "answerSync":
      case "answerLeave":
        return this.#answer(action.ticket, action.answer);
      case "answerHeartbeat":
        return this.#answer(action.ticket, action.errorCode);
      case "startTimer":
        return this.#live(group).deadlines.start(action.timer, action.delayMs);
      case "stopTimer":
        return this.#living.get(group.groupId)?.deadlines.stop(action.timer);
      case "note":
        return this.#context.logger[action.level](`group ${group.groupId}: ${action.text}`);
    }
  }

  #answer(ticket: Ticket, answer: Answer): void {
    const resolve = this.#waiting.get(ticket)?.resolve;
    assert(resolve !== undefined, "a ticket answered twice", ticket);
    this.#waiting.delete(ticket);
    resolve(answer);
  }

  async #record(group: ClassicGroup, { value, purpose }: Write): Promise<ErrorCode> {
    const errorCode = await this.#write([classicRecord(group.groupId, value)]);
    // After a failure that unloads, everybody has been answered.
    if (!this.#isUnloaded) this.#run(group, { kind: "written", purpose, errorCode });
    return errorCode;
  }

  /** The code that members are told; never rejects. */
  #write(records: readonly StateRecord[]): Promise<ErrorCode> {
    this.#isWriting = true;
    try {
      return this.#context.write(records).then(
        () => ErrorCode.NONE,
        (error: unknown) => {
          if (!(error instanceof KafkaError)) throw error;
          return codeForMembers(error.errorCode);
        },
      );
    } finally {
      this.#isWriting = false;
    }
  }

  #live(group: ClassicGroup): Living {
    const present = this.#living.get(group.groupId);
    if (present !== undefined) return present;
    assert(this.#context.groups.get(group.groupId) === group, "a timer of a group that is gone"); // K2
    const deadlines = new Deadlines<TimerKey>(this.#context.clock, (key) => this.#passed(group, key));
    const living: Living = { group, deadlines, silent: new Set(), cancelSilent: null };
    this.#living.set(group.groupId, living);
    return living;
  }

  #passed(group: ClassicGroup, key: TimerKey): void {
    if (key === "join") this.#run(group, { kind: "joinTimeUp" });
    else if (key === "sync") this.#run(group, { kind: "syncTimeUp" });
    else this.#fellSilent(this.#live(group), key.slice("session:".length));
  }

  #fellSilent(living: Living, silentId: string): void {
    living.silent.add(silentId);
    living.cancelSilent ??= this.#context.clock.after(0, () => {
      living.cancelSilent = null;
      // One may have been heard of since.
      const isSilent = (memberId: string) => !living.deadlines.has(sessionTimer(memberId));
      const memberIds = [...living.silent].filter(isSilent);
      living.silent.clear();
      this.#run(living.group, { kind: "sessionsEnded", memberIds });
    });
  }

  /** The group is no longer served: it makes way for another, or goes. */
  #end(groupId: string, errorCode: ErrorCode): void {
    const living = this.#living.get(groupId);
    if (living === undefined) return;
    this.#run(living.group, { kind: "ended", errorCode });
    living.deadlines.stopAll();
    living.cancelSilent?.();
    this.#living.delete(groupId);
  }

  get #rules(): ClassicRules {
    const config = this.#context.config();
    return {
      initialDelayMs: config.number("group.initial.rebalance.delay.ms"),
      membersMax: config.number("group.max.size"),
    };
  }

  get #nowMs(): number {
    return this.#context.clock.wallMs();
  }

  /** As Kafka makes them: a name for people, then 128 random bits in the usual notation. */
  #freshId(name: string): string {
    const bytes = new Uint8Array(UUID_BYTES);
    uuidToBytes(this.#context.random.uuid(), bytes);
    const hex = Buffer.from(bytes).toString("hex");
    const parts = [[0, 8], [8, 12], [12, 16], [16, 20], [20, 32]].map(([from, to]) => hex.slice(from, to));
    return `${name}-${parts.join("-")}`;
  }
}

/**
 * Records hold texts of STRING_BYTES_MAX; a member's id is one of these and a uuid. Bytes that are no UTF-8
 * have become three each.
 */
function isStorable({ clientId, groupInstanceId, protocolType, protocols }: JoinRequest): boolean {
  const texts = [clientId, groupInstanceId ?? "", protocolType, ...protocols.map(({ name }) => name)];
  return texts.every((text) => Buffer.byteLength(text) <= STRING_BYTES_MAX - ID_SUFFIX_BYTES);
}

/** What a failed append means to a member: try another time, look for the coordinator again, or give up. */
function codeForMembers(errorCode: ErrorCode): ErrorCode {
  switch (errorCode) {
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.NOT_ENOUGH_REPLICAS:
    case ErrorCode.REQUEST_TIMED_OUT:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return ErrorCode.NOT_COORDINATOR;
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
      return ErrorCode.UNKNOWN_SERVER_ERROR;
    default:
      return errorCode;
  }
}
