/** What members of both group protocols have in common. */

/** Short enough to expire within a run. Also the rebalance timeout. */
export const SESSION_MS = 3_000;

export const GROUP_PROPERTIES: Readonly<Record<string, string>> = {
  "group.initial.rebalance.delay.ms": "0",
  "group.min.session.timeout.ms": String(SESSION_MS),
  "group.consumer.min.session.timeout.ms": String(SESSION_MS),
  "group.consumer.session.timeout.ms": String(SESSION_MS),
  "group.consumer.min.heartbeat.interval.ms": "500",
  "group.consumer.heartbeat.interval.ms": "500",
  "group.consumer.assignment.interval.ms": "200",
};

export interface Assignment {
  readonly memberId: string;
  /** The generation of a classic group, or the member epoch. */
  readonly epoch: number;
  readonly partitions: readonly number[];
}

export interface Member {
  /** Sends a heartbeat, or joins. Null: the member owns nothing, and joins at the next call. */
  poll(): Promise<Assignment | null>;
  /** The member is not used afterwards. */
  leave(): Promise<void>;
}
