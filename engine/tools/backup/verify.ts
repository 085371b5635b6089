import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { brokersOf, bytesOf, chunksOf } from "./manifest.ts";
import type { Chunk } from "./manifest.ts";
import { boundsOfChunks, requireRisingOffsets } from "./saved_batches.ts";
import type { OffsetBounds } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";

/** Reads every chunk once. Returns an error message for each corrupt or unreadable chunk, keyed by hash. */
export async function damagedChunks({ onProgress, repository }: Tools): Promise<Map<string, string>> {
  const chunks = new Map<string, Chunk>();
  const allBounds = new Map<string, OffsetBounds>();
  for (const id of await repository.ids()) {
    const manifest = await repository.soundManifest(id);
    for (const chunk of manifest === null ? [] : chunksOf(manifest)) chunks.set(chunk.hash, chunk);
    for (const log of manifest === null ? [] : brokersOf(manifest).flatMap(({ logs }) => logs)) {
      for (const [hash, { from, upTo }] of boundsOfChunks(log)) {
        // Backups share chunks, and each may give one other neighbours.
        const known = allBounds.get(hash) ?? { from, upTo };
        allBounds.set(hash, { from: Math.max(from, known.from), upTo: Math.min(upTo, known.upTo) });
      }
    }
  }
  const total = bytesOf([...chunks.values()]);
  const damaged = new Map<string, string>();
  let done = 0;
  for (const chunk of chunks.values()) {
    try {
      const bytes = await repository.read(chunk);
      const bounds = allBounds.get(chunk.hash);
      if (bounds !== undefined) requireRisingOffsets(bytes, bounds);
    } catch (error) {
      if (!(error instanceof DataDirectoryError || error instanceof DiskFault)) throw error;
      damaged.set(chunk.hash, error.message);
    }
    onProgress("verifying", (done += chunk.bytes), total);
  }
  return damaged;
}
