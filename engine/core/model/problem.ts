/**
 * Stable names for the problems of a running node. `error` means that clients are refused or miss data; `warn` means
 * that the node serves everything but is degraded.
 */
export const PROBLEM_LEVELS = {
  quorum_missing: "error",
  broker_down: "error",
  disk_failed: "error",
  disk_stalled: "error",
  disk_nearly_full: "error",
  segment_not_written: "error",
  partition_unreadable: "error",
  log_damaged: "error",
  topic_not_supported: "error",
  coordinator_not_loaded: "error",
  remote_read_failed: "error",
  certificate_expired: "error",
  certificate_expires_soon: "warn",
  certificate_unfit_for_peers: "warn",
  compaction_stopped: "warn",
  erasure_delayed: "warn",
  dead_letters_wait: "warn",
  remote_copy_failed: "warn",
  remote_read_only: "warn",
  remote_data_unused: "warn",
  broker_count_pending: "warn",
  broker_sick: "warn",
  broker_unreachable: "warn",
  leader_unconfirmed: "warn",
  clock_jumped: "warn",
  clock_differs: "warn",
  clock_unconfirmed: "warn",
  retention_held: "warn",
  upkeep_failed: "warn",
  checkpoint_not_written: "warn",
  folder_not_used: "warn",
  config_not_in_force: "warn",
  metadata_stalled: "warn",
  connections_wait: "warn",
  state_memory_full: "warn",
  replica_fetch_failed: "warn",
  replica_not_advancing: "warn",
} as const;

export type ProblemKind = keyof typeof PROBLEM_LEVELS;

/** A current problem. It was logged when it began. */
export interface Problem {
  readonly kind: ProblemKind;
  /** Human-readable text. */
  readonly reason: string;
  readonly topic?: string;
  readonly partition?: number;
  /** A file or folder. */
  readonly path?: string;
}

export const QUORUM_MISSING: Problem = {
  kind: "quorum_missing",
  reason: "no active controller responds: start a majority of the controllers, or repair the network to them",
};

/** The machine-readable form of a problem, with every field present. */
export interface ReportedProblem {
  readonly kind: ProblemKind;
  readonly level: "error" | "warn";
  readonly reason: string;
  readonly topic: string | null;
  readonly partition: number | null;
  readonly path: string | null;
}

export type ProblemSource = () => Iterable<Problem>;

/**
 * Collects a node's problems by polling their sources on demand, so a resolved problem never needs clearing.
 *
 * Owner: the Store. Errors: none.
 */
export class Problems {
  readonly #sources = new Set<ProblemSource>();

  /** Registers a source and returns a function that unregisters it. */
  add(source: ProblemSource): () => void {
    this.#sources.add(source);
    return () => void this.#sources.delete(source);
  }

  /** Returns up to `max` problems, errors first, and the total count. */
  list(max: number): { readonly count: number; readonly problems: readonly ReportedProblem[] } {
    const all: ReportedProblem[] = [];
    for (const source of this.#sources) {
      for (const { kind, partition = null, path = null, reason, topic = null } of source()) {
        all.push({ kind, level: PROBLEM_LEVELS[kind], reason, topic, partition, path });
      }
    }
    const isError = ({ level }: ReportedProblem) => level === "error";
    const sorted = [...all.filter(isError), ...all.filter((problem) => !isError(problem))];
    return { count: all.length, problems: sorted.slice(0, max) };
  }
}
