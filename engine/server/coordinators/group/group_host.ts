import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import type { Group, GroupContext } from "./group.ts";
import { releaseGroups } from "./release_groups.ts";
import { SubscriberIndex } from "./subscriber_index.ts";

/** Group state that the coordinator does not persist, mainly member timers. */
export interface TransientState {
  readonly timerCount: number;
  stopTimersOf(memberId: string): void;
  stop(): void;
}

export interface GroupProtocol<G extends Group, T extends TransientState> {
  /** The protocol's name in error and log messages. */
  readonly name: "Consumer" | "Share" | "Streams";
  readonly groupClass: new (groupId: string) => G;
  readonly newTransient: (groupId: string) => T;
  /** The topics on which the group's assignment depends. */
  readonly topicsOf: (group: G) => Iterable<string>;
}

/** A record of `__consumer_offsets`; a null value is a tombstone. */
interface GroupRecord {
  readonly key: { readonly groupId: string };
  readonly value: unknown;
}

/** The entity that a record's tombstone deletes, or null if the host has nothing to clean up. */
export type RecordSubject = "group" | { readonly memberId: string } | null;

/**
 * GroupHost handles lookup, replay, writes and timers for the groups of one heartbeat protocol (consumer, share or
 * streams) in one shard. The protocol makes plans, and the host applies them.
 *
 * Invariants:
 *  K1  a group changes only through record replay
 *  K2  timers run only for members of groups in `context.groups`
 *  K3  a plan's records are replayed on the state that it was computed from: nothing awaits in between
 *
 * Owner: ConsumerGroups, ShareGroups or StreamsGroups. Errors: KafkaError.
 */
export class GroupHost<G extends Group, T extends TransientState> {
  readonly #context: GroupContext;
  readonly #protocol: GroupProtocol<G, T>;
  readonly #transients = new Map<string, T>();
  readonly #subscribers = new SubscriberIndex((groupId) => {
    const group = this.find(groupId);
    return group === null ? [] : this.#protocol.topicsOf(group);
  });
  /** The groups that have lost a member in the current write. */
  readonly #shrunk = new Set<string>();
  #isUnloaded = false;

  constructor(context: GroupContext, protocol: GroupProtocol<G, T>) {
    this.#context = context;
    this.#protocol = protocol;
  }

  get isUnloaded(): boolean {
    return this.#isUnloaded;
  }

  /** Keyed by group id. Not every group has transient state. */
  get transients(): ReadonlyMap<string, T> {
    return this.#transients;
  }

  get timerCount(): number {
    let count = 0;
    for (const { timerCount } of this.#transients.values()) count += timerCount;
    return count;
  }

  find(groupId: string): G | null {
    const group = this.#context.groups.get(groupId);
    return group instanceof this.#protocol.groupClass ? group : null;
  }

  /** Throws GROUP_ID_NOT_FOUND, also for a group of another protocol. */
  get(groupId: string): G {
    const group = this.find(groupId);
    if (group !== null) return group;
    const { name } = this.#protocol;
    const message = this.#context.groups.has(groupId)
      ? `Group ${groupId} is not a ${name.toLowerCase()} group.`
      : `${name} group ${groupId} not found.`;
    throw new KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, message);
  }

  all(): G[] {
    const { groupClass } = this.#protocol;
    return [...this.#context.groups.values()].filter((group): group is G => group instanceof groupClass);
  }

  /** The ids of the groups that depend on any of these topics. */
  subscribersOf(topics: readonly string[]): ReadonlySet<string> {
    return this.#subscribers.groupsOf(topics);
  }

  /** K2. A write may have deleted the group, or failed and unloaded the shard. */
  hosts(groupId: string): boolean {
    return !this.#isUnloaded && this.find(groupId) !== null;
  }

  transientOf(groupId: string): T {
    const present = this.#transients.get(groupId);
    if (present !== undefined) return present;
    const transient = this.#protocol.newTransient(groupId);
    this.#transients.set(groupId, transient);
    return transient;
  }

  /** K1. Returns the group to apply the record to, or null if the group does not exist or was just deleted. */
  prepareReplay({ key: { groupId }, value }: GroupRecord, subject: RecordSubject): G | null {
    const present = this.find(groupId);
    if (value !== null || present !== null) this.#subscribers.invalidate(groupId);
    if (value !== null) return present ?? this.#create(groupId);
    if (present === null || subject === null) return present;
    if (subject !== "group") {
      const transient = this.#transients.get(groupId);
      transient?.stopTimersOf(subject.memberId);
      if (transient !== undefined) this.#shrunk.add(groupId);
      return present;
    }
    this.#dropTransient(groupId);
    this.#subscribers.remove(groupId);
    this.#context.groups.delete(groupId);
    return null;
  }

  /** The records are replayed when this returns, and committed when it resolves. */
  async write(records: readonly StateRecord[]): Promise<void> {
    try {
      const written = this.#context.write(records);
      // An empty group may stay for a week.
      for (const groupId of this.#shrunk) if (this.find(groupId)?.isEmpty === true) this.#dropTransient(groupId);
      this.#shrunk.clear();
      await written;
    } catch (error) {
      if (!(error instanceof KafkaError) || error.errorCode !== ErrorCode.MESSAGE_TOO_LARGE) throw error;
      throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "The group is too large to be stored.", error);
    }
  }

  /** Logs the failure of a change that no request waits for. */
  inBackground(groupId: string, work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      if (this.#isUnloaded) return; // the shard has logged why
      const text = `a ${this.#protocol.name.toLowerCase()} group could not be changed`;
      this.#context.logger.error(text, { group: groupId, reason: error.message });
    });
  }

  unload(): void {
    this.#isUnloaded = true;
    releaseGroups(this.#context.clock, [...this.#transients.values()], (transient) => transient.stop());
    this.#transients.clear();
  }

  #dropTransient(groupId: string): void {
    this.#transients.get(groupId)?.stop();
    this.#transients.delete(groupId);
  }

  #create(groupId: string): G {
    const group = new this.#protocol.groupClass(groupId);
    this.#context.groups.set(groupId, group);
    return group;
  }
}
