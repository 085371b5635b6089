/**
 * A new node asks a single node to form a cluster with AddRaftVoter, so it needs permission to change the voters. The
 * request names the single node itself as the voter, with this listener name, which no other sender uses.
 */
export const OPENING_LISTENER = "MILLRACE_JOIN";

export interface OpeningRequest {
  /** The host name that the new node dialed, and the address that it reached. */
  readonly askedHost: string;
  readonly reachedHost: string;
  /** The port that the new node needs for itself, possibly on the same machine. */
  readonly sparedPort: number;
}

/** Resolves when the node is about to accept other nodes. Rejects with a UsageError that gives the reason. */
export type OpenToOthers = (wish: OpeningRequest) => Promise<void>;
