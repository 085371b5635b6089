/**
 * How a new node asks one that is alone to take others in: by AddRaftVoter, so that it needs the right to
 * change the voters. It names that node itself as the voter, and a listener of this name, which no other
 * sender of the request does.
 */
export const OPENING_LISTENER = "MILLRACE_JOIN";

export interface OpeningWish {
  /** The name by which the new node has reached this one, and the address that it came to. */
  readonly askedHost: string;
  readonly reachedHost: string;
  /** The new node wants it for itself, maybe on the same machine. */
  readonly sparedPort: number;
}

/** Resolves when the node is about to take others in. Rejects with UsageError, which says why it cannot. */
export type OpenToOthers = (wish: OpeningWish) => Promise<void>;
