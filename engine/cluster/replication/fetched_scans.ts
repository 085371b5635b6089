/** Has a thread verify the checksums of a large fetch response, as FrameQueue does for a stream. */
import { probe } from "../../core/base/probes.ts";
import type { Disk } from "../../io/disk.ts";
import type { ScannedBatch } from "../../io/batch_scanner.ts";
import { totalBytes } from "../../storage/segment/pieces.ts";
import { copiedSpans } from "./batch_order.ts";

/** By a partition's records: the result for each of their `copiedSpans`. The append verifies what is missing. */
export type FetchedScans = ReadonlyMap<Uint8Array, readonly ScannedBatch[]>;

export const NO_SCANS: FetchedScans = new Map();

/** The loop describes each batch to the thread, which saves nothing for a response of many small ones. */
const MEAN_BATCH_BYTES_MIN = 4096;
const FEW_BATCHES = 16;

/** `fetched` has the records of each partition. Null: the response is not worth a thread. */
export function scanFetched(disk: Disk, fetched: readonly Uint8Array[]): Promise<FetchedScans> | null {
  const bytes = totalBytes(fetched);
  const { scanner } = disk;
  if (scanner?.scans(bytes) !== true) return null;
  const batchesMax = Math.max(FEW_BATCHES, bytes / MEAN_BATCH_BYTES_MIN);
  const batches: Uint8Array[][] = [];
  const firsts = [0];
  for (const records of fetched) {
    for (const { end, start } of copiedSpans(records)) {
      if (batches.push([records.subarray(start, end)]) > batchesMax) return null;
    }
    firsts.push(batches.length);
  }
  if (batches.length === 0) return null;
  probe("fetch response is verified on a thread");
  return scanner.scan(batches, "replicated").then((scanned) => {
    if (scanned === null) return NO_SCANS;
    return new Map(fetched.map((records, at) => [records, scanned.slice(firsts[at], firsts[at + 1])]));
  });
}
