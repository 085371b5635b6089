import { ShareCoordinator } from "./share_coordinator.ts";
import type { ShareCoordinatorOptions } from "./share_coordinator.ts";
import { SharePartitions } from "./share_partitions.ts";
import { ShareSessions } from "./share_sessions.ts";
import type { ConnectionKey, ShareSession } from "./share_sessions.ts";
import { ShareStates } from "./share_states.ts";

/**
 * Shares: everything of share groups but their membership: what is stored, what is in flight, and the
 * sessions of members.
 *
 * Owner: the brokers that serve one store.
 */
export class Shares {
  readonly coordinator: ShareCoordinator;
  readonly states: ShareStates;
  readonly partitions: SharePartitions;
  readonly sessions: ShareSessions;

  constructor(options: ShareCoordinatorOptions) {
    const { clock, store } = options;
    this.coordinator = new ShareCoordinator(options);
    this.states = new ShareStates(store, this.coordinator, clock);
    const { coordinator, states } = this;
    this.partitions = new SharePartitions({ ...options, coordinator, states });
    this.sessions = new ShareSessions(() => store.config.number("group.share.max.share.sessions"));
  }

  start(): void {
    this.coordinator.start();
  }

  stop(): void {
    this.partitions.stop();
    this.states.stop();
    this.coordinator.stop();
  }

  /**
   * The session ends, and what its member holds is free. Once that is stored, and nobody of the group has a
   * session any more, what is in flight is forgotten: it is as stored.
   */
  async releaseSession(session: ShareSession): Promise<void> {
    const { groupId, memberId } = session;
    if (this.sessions.find(groupId, memberId) === session) this.sessions.remove(groupId, memberId);
    await Promise.all([...session.partitions].map(({ partition, topicId }) =>
      this.partitions.find({ groupId, topicId, partition })?.release(memberId)
    ));
    if (!this.sessions.hasMembers(groupId)) this.partitions.forgetGroup(groupId);
  }

  /** A connection is gone, and the sessions on it. */
  endConnection(connection: ConnectionKey): void {
    for (const session of this.sessions.endedWith(connection)) void this.releaseSession(session);
  }
}
