/** Retries downloads and starts of third-party programs. Tests may retry nothing else. */

export interface RetryPolicy {
  readonly attempts: number;
  /** The backoff grows by this much with each attempt. */
  readonly backoffMs: number;
  readonly isTransient?: (error: unknown) => boolean;
}

export const DOWNLOAD: RetryPolicy = { attempts: 4, backoffMs: 5_000 };
export const PEER_START: RetryPolicy = { attempts: 2, backoffMs: 1_000 };

/** `attempt` must leave nothing running when it fails. `.ci/run` lists the "retried:" lines in its summary. */
export async function retry<Result>(
  what: string,
  policy: RetryPolicy,
  attempt: () => Promise<Result>,
): Promise<Result> {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (count === policy.attempts || policy.isTransient?.(error) === false) throw error;
      console.error(`retried: ${what}, after attempt ${count} of ${policy.attempts}: ${String(error)}`);
      await Bun.sleep(count * policy.backoffMs);
    }
  }
}
