/** All workers of this process. A reload under `bun --hot` closes them, because they run the old code. */
export const RUNNING_WORKERS = new Set<{ close(): Promise<void> }>();
