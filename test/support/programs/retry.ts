/** The only retries that tests allow themselves: of a download, and of the start of a third-party program. */

export interface RetryPolicy {
  readonly attempts: number;
  /** Grows by this much with each attempt. */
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
