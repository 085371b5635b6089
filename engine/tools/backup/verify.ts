import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { batchChunksOf, bytesOf, chunksOf } from "./manifest.ts";
import type { Chunk } from "./manifest.ts";
import { requireRisingOffsets } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";

/** Reads every chunk once. Returns an error message for each corrupt or unreadable chunk, keyed by hash. */
export async function damagedChunks({ onProgress, repository }: Tools): Promise<Map<string, string>> {
  const chunks = new Map<string, Chunk>();
  const withBatches = new Set<string>();
  for (const id of await repository.ids()) {
    const manifest = await repository.soundManifest(id);
    for (const chunk of manifest === null ? [] : chunksOf(manifest)) chunks.set(chunk.hash, chunk);
    for (const { hash } of manifest?.logs.flatMap(batchChunksOf) ?? []) withBatches.add(hash);
  }
  const total = bytesOf([...chunks.values()]);
  const damaged = new Map<string, string>();
  let done = 0;
  for (const chunk of chunks.values()) {
    try {
      const bytes = await repository.read(chunk);
      if (withBatches.has(chunk.hash)) requireRisingOffsets(bytes);
    } catch (error) {
      if (!(error instanceof DataDirectoryError || error instanceof DiskFault)) throw error;
      damaged.set(chunk.hash, error.message);
    }
    onProgress("verifying", (done += chunk.bytes), total);
  }
  return damaged;
}
