/** What the jobs of queue_kills.check.ts do. A seed and a job's number decide it. */
import { Chance } from "../../../support/chance.ts";

export const QUEUE = "jobs";
export const PARTITIONS = 3;
/** Each commit appends the job's number to both. */
export const RESULT_TOPICS = ["results", "audit"];
export const ATTEMPTS = 3;
export const BACKOFF_MS = 200;
export const PLANNED_FAILURE = "a planned failure";

export interface JobValue {
  /** Positive. A successor has the negated number of the job whose commit has added it. */
  readonly number: number;
  readonly dueMs: number;
}

export interface JobPlan {
  readonly delayMs: number;
  readonly workMs: number;
  /** So many attempts throw. */
  readonly failures: number;
  readonly ending: "return" | "commit" | "commit and linger" | "commit and throw" | "commit with a successor";
}

export function planOf(seed: number, number: number): JobPlan {
  const { below, is, one } = new Chance(seed + Math.imul(number, 0x9e3779b1));
  const unusual = ["return", "commit and linger", "commit and throw", "commit with a successor"] as const;
  return {
    delayMs: is(0.3) ? 1 + below(3_000) : 0,
    workMs: below(is(0.02) ? 1_000 : 50),
    failures: is(0.15) ? 1 + below(ATTEMPTS) : 0,
    ending: number > 0 && is(0.4) ? one(unusual) : "commit",
  };
}
