/** Opens a tiered store for CLI commands. */
import type { StoreLocation } from "../../cluster/tier/ownership/owner_file.ts";
import { StoreNotes } from "../../cluster/tier/ownership/store_notes.ts";
import { DirectTransfers } from "../../cluster/tier/transfer/transfers.ts";
import { defaultBucket, parseRemoteFlag } from "../../core/config/remote_settings.ts";
import { SystemClock } from "../../io/clock.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";
import { openObjects, storeSetup } from "../../io/objects/open_objects.ts";
import { SystemRandom } from "../../io/random.ts";

/** `text` has the syntax of `serve --remote`. Throws UsageError. */
export function parseLocation(text: string): StoreLocation {
  const url = parseRemoteFlag(text);
  if (url !== null) return { address: defaultBucket(url.bucket), keyPrefix: url.prefix };
  return { address: { kind: "folder", root: text }, keyPrefix: "" };
}

export async function withStore<Result>(
  { address, keyPrefix }: StoreLocation,
  work: (notes: StoreNotes) => Promise<Result>,
): Promise<Result> {
  const clock = new SystemClock();
  const transfers = new DirectTransfers(openObjects(storeSetup(address), clock, new SystemRandom()), clock);
  const mayEnd = keepProcessAlive();
  try {
    return await work(new StoreNotes(transfers, keyPrefix));
  } finally {
    await transfers.close();
    mayEnd();
  }
}
