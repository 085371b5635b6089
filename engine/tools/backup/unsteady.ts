import { pause } from "../../io/clock.ts";
import type { Soon } from "../../io/disk.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";

/** Files do not fit together. Their owner is in the middle of a change; if it stays so, they are damaged. */
export class Unsteady extends Error {
  override readonly name = "Unsteady";
}

/** With pauses that grow by a millisecond: 1.2 s in all. */
const ATTEMPTS_MAX = 50;

/** Reads until the files fit together. Rejects with DataDirectoryError when they never do. */
export async function steadily<Result>(read: (isAgain: boolean) => Soon<Result>): Promise<Result> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await read(attempt > 0);
    } catch (error) {
      const isGone = error instanceof DiskFault && error.systemCode === "ENOENT";
      if (!isGone && !(error instanceof Unsteady)) throw error;
      if (attempt === ATTEMPTS_MAX) {
        const advice = "After a crash start the broker first; else see `millrace check`";
        throw new DataDirectoryError("DAMAGED", `${error.message}. No backup was made. ${advice}`, error);
      }
    }
    await pause(attempt);
  }
}
