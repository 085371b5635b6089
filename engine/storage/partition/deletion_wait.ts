import type { Clock } from "../../io/clock.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Partition } from "./partition.ts";

/** "late": a live replica still has the records. "gone": this node is no longer the leader. */
export type Deletion = "done" | "late" | "gone";

/** Waits until no live replica has records below `offset`, leadership is lost, or the timeout expires. */
export function whenDeleted(clock: Clock, partition: Partition, offset: Offset, waitMsMax: number): Promise<Deletion> {
  const outcome = (): Deletion => (!partition.isLed ? "gone" : partition.lowWatermark >= offset ? "done" : "late");
  const now = outcome();
  if (now !== "late" || waitMsMax <= 0) return Promise.resolve(now);
  return new Promise((resolve) => {
    const finish = (found: Deletion) => {
      cancelWait();
      cancelTimer();
      resolve(found);
    };
    const cancelWait = partition.wait({
      onProgress: () => {
        const found = outcome();
        if (found !== "late") finish(found);
      },
    });
    const cancelTimer = clock.after(waitMsMax, () => finish(outcome()));
  });
}
