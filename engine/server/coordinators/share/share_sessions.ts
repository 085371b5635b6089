import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";

/** Epochs of requests (KIP-932). */
export const INITIAL_EPOCH = 0;
export const FINAL_EPOCH = -1;
const EPOCH_MAX = 2 ** 31 - 1;

export function epochAfter(epoch: number): number {
  return epoch >= EPOCH_MAX ? 1 : epoch + 1;
}

export interface ShareTopicPartition {
  readonly topicId: Uuid;
  readonly partition: number;
}

/** One partition of a session. */
export interface SessionPartition extends ShareTopicPartition {
  /** It was added, or told with an error: the next answer names it whatever there is. */
  isToBeTold: boolean;
}

/**
 * ShareSession: the partitions that one member of a share group reads, remembered so that it names only
 * changes. Ends with its connection.
 */
export class ShareSession {
  readonly groupId: string;
  readonly memberId: string;
  /** What the next request carries; after 2^31 - 1 comes 1. */
  epoch = 1;
  readonly #partitions = new Map<string, SessionPartition>();

  constructor(groupId: string, memberId: string) {
    this.groupId = groupId;
    this.memberId = memberId;
  }

  get partitions(): Iterable<SessionPartition> {
    return this.#partitions.values();
  }

  get size(): number {
    return this.#partitions.size;
  }

  add({ partition, topicId }: ShareTopicPartition, isToBeTold: boolean): void {
    const key = `${topicId}:${partition}`;
    if (!this.#partitions.has(key)) this.#partitions.set(key, { topicId, partition, isToBeTold });
  }

  forget({ partition, topicId }: ShareTopicPartition): void {
    this.#partitions.delete(`${topicId}:${partition}`);
  }

  nextEpoch(): void {
    this.epoch = epochAfter(this.epoch);
  }
}

/** What stands for a connection. */
export type ConnectionKey = object;

/**
 * All share sessions of a broker, by group and member. A full table takes no new ones: a member that cannot
 * be remembered cannot be told whose records it holds.
 *
 * Owner: the broker.
 */
export class ShareSessions {
  readonly #sessionsMax: () => number;
  readonly #sessions = new Map<string, ShareSession>();
  readonly #memberCounts = new Map<string, number>();
  readonly #byConnection = new Map<ConnectionKey, Set<ShareSession>>();
  readonly #connections = new Map<ShareSession, ConnectionKey>();

  constructor(sessionsMax: () => number) {
    this.#sessionsMax = sessionsMax;
  }

  get size(): number {
    return this.#sessions.size;
  }

  find(groupId: string, memberId: string): ShareSession | null {
    return this.#sessions.get(keyOf(groupId, memberId)) ?? null;
  }

  /** In place of one that is there. Null: there are too many. */
  create(groupId: string, memberId: string, connection: ConnectionKey): ShareSession | null {
    this.remove(groupId, memberId);
    if (this.#sessions.size >= this.#sessionsMax()) return null;
    const session = new ShareSession(groupId, memberId);
    this.#sessions.set(keyOf(groupId, memberId), session);
    this.#memberCounts.set(groupId, (this.#memberCounts.get(groupId) ?? 0) + 1);
    const held = this.#byConnection.get(connection) ?? new Set<ShareSession>();
    this.#byConnection.set(connection, held.add(session));
    this.#connections.set(session, connection);
    return session;
  }

  /** The session that a later request speaks of; its epoch goes on. Or why there is none. */
  goOn(groupId: string, memberId: string, epoch: number): ShareSession | ErrorCode {
    const session = this.find(groupId, memberId);
    if (session === null) return ErrorCode.SHARE_SESSION_NOT_FOUND;
    if (epoch === FINAL_EPOCH) return session;
    if (session.epoch !== epoch) return ErrorCode.INVALID_SHARE_SESSION_EPOCH;
    session.nextEpoch();
    return session;
  }

  remove(groupId: string, memberId: string): ShareSession | null {
    const session = this.find(groupId, memberId);
    if (session === null) return null;
    this.#sessions.delete(keyOf(groupId, memberId));
    const connection = this.#connections.get(session)!;
    this.#connections.delete(session);
    const held = this.#byConnection.get(connection)!;
    held.delete(session);
    if (held.size === 0) this.#byConnection.delete(connection);
    const left = this.#memberCounts.get(groupId)! - 1;
    if (left > 0) this.#memberCounts.set(groupId, left);
    else this.#memberCounts.delete(groupId);
    return session;
  }

  hasMembers(groupId: string): boolean {
    return this.#memberCounts.has(groupId);
  }

  /** Sessions that end with this connection; they are still there. */
  endedWith(connection: ConnectionKey): ShareSession[] {
    return [...this.#byConnection.get(connection) ?? []];
  }
}

/** Group ids may hold anything: the length keeps keys apart. */
function keyOf(groupId: string, memberId: string): string {
  return `${groupId.length}:${groupId}${memberId}`;
}
