/**
 * What can be wrong with a node that runs, by names that stay. `error`: somebody is refused, or misses data;
 * `warn`: everything is served, but not as it should be.
 */
export const PROBLEM_LEVELS = {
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
  compaction_stopped: "warn",
  remote_copy_failed: "warn",
  remote_read_only: "warn",
  remote_data_unused: "warn",
  upkeep_failed: "warn",
  checkpoint_not_written: "warn",
  folder_not_used: "warn",
  config_not_in_force: "warn",
  connections_wait: "warn",
} as const;

export type ProblemKind = keyof typeof PROBLEM_LEVELS;

/** Something that is wrong now. The log told of it when it began. */
export interface Problem {
  readonly kind: ProblemKind;
  /** For people. */
  readonly reason: string;
  readonly topic?: string;
  readonly partition?: number;
  /** A file or folder. */
  readonly path?: string;
}

/** A problem as machines read it: every one has every field. */
export interface ToldProblem {
  readonly kind: ProblemKind;
  readonly level: "error" | "warn";
  readonly reason: string;
  readonly topic: string | null;
  readonly partition: number | null;
  readonly path: string | null;
}

export type ProblemSource = () => Iterable<Problem>;

/**
 * Problems: what is wrong with one node, asked of those who know whenever somebody wants to hear it. So
 * nothing is told that is over, and nobody has to take anything back.
 *
 * Owner: the Store. Errors: none.
 */
export class Problems {
  readonly #sources = new Set<ProblemSource>();

  /** Until the function that it returns is called. */
  add(source: ProblemSource): () => void {
    this.#sources.add(source);
    return () => void this.#sources.delete(source);
  }

  /** Errors first; of many as many as `max`, and how many there are. */
  list(max: number): { readonly count: number; readonly problems: readonly ToldProblem[] } {
    const all: ToldProblem[] = [];
    for (const source of this.#sources) {
      for (const { kind, partition = null, path = null, reason, topic = null } of source()) {
        all.push({ kind, level: PROBLEM_LEVELS[kind], reason, topic, partition, path });
      }
    }
    const isError = ({ level }: ToldProblem) => level === "error";
    const sorted = [...all.filter(isError), ...all.filter((problem) => !isError(problem))];
    return { count: all.length, problems: sorted.slice(0, max) };
  }
}
