/** What stays the same through one script. */
export interface Setting {
  /** A follower reads what is written, and is not in the ISR. */
  readonly reader: "consumer" | "follower";
  /** What makes an append readable for a consumer: the fsync of the only replica, or the fetch of another one. */
  readonly commit: "fsync" | "replica";
  readonly hasSession: boolean;
  /** With it, the client names topics by id and states leader epochs. Without, it sees a new leader's records. */
  readonly isRecent: boolean;
  /** `minBytes` is just enough to need this many batches. */
  readonly minBatches: number;
  readonly maxWaitMs: number;
  /** A large batch is verified off the loop and sent from its file. A small one is copied into the response. */
  readonly batches: "small" | "large";
  /** The last partition is not open, and the script decides when it is. */
  readonly hasClosedLog: boolean;
}

export const PLAIN: Setting = {
  reader: "consumer",
  commit: "replica",
  hasSession: false,
  isRecent: false,
  minBatches: 1,
  maxWaitMs: 100,
  batches: "small",
  hasClosedLog: false,
};

/** With three, one that has moved is few enough to be counted again alone. */
export const PARTITIONS = [0, 1, 2] as const;
