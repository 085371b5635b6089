import { pause } from "../../io/clock.ts";
import type { Soon } from "../../io/disk.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";

/** The files are inconsistent. Either the node is changing them or, if the error persists, they are corrupt. */
export class Unsteady extends Error {
  override readonly name = "Unsteady";
}

/** The node changed the files while they were read. That says nothing about their health, however often it happens. */
export class Overtaken extends Error {
  override readonly name = "Overtaken";
}

/** The backoff grows by 1 ms per attempt, for a total of 1.2 s. */
const ATTEMPTS_MAX = 50;

/** Retries `read` until the files are consistent. Rejects with DataDirectoryError after the last attempt. */
export async function retryUntilConsistent<Result>(read: (isRetry: boolean) => Soon<Result>): Promise<Result> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await read(attempt > 0);
    } catch (error) {
      const isGone = error instanceof DiskFault && error.systemCode === "ENOENT";
      if (!isGone && !(error instanceof Unsteady || error instanceof Overtaken)) throw error;
      if (attempt === ATTEMPTS_MAX) {
        const advice = "After a crash start the broker first; else see `millrace check`";
        throw new DataDirectoryError("DAMAGED", `${error.message}. No backup was made. ${advice}`, error);
      }
    }
    await pause(attempt);
  }
}
