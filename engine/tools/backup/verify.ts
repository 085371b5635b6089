import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { bytesOf, chunksOf } from "./manifest.ts";
import type { Chunk } from "./manifest.ts";
import type { Tools } from "./tools.ts";

/** Reads every chunk once. Returns an error message for each corrupt or unreadable chunk, keyed by hash. */
export async function damagedChunks({ onProgress, repository }: Tools): Promise<Map<string, string>> {
  const chunks = new Map<string, Chunk>();
  for (const id of await repository.ids()) {
    const manifest = await repository.soundManifest(id);
    for (const chunk of manifest === null ? [] : chunksOf(manifest)) chunks.set(chunk.hash, chunk);
  }
  const total = bytesOf([...chunks.values()]);
  const damaged = new Map<string, string>();
  let done = 0;
  for (const chunk of chunks.values()) {
    try {
      await repository.read(chunk);
    } catch (error) {
      if (!(error instanceof DataDirectoryError || error instanceof DiskFault)) throw error;
      damaged.set(chunk.hash, error.message);
    }
    onProgress("verifying", (done += chunk.bytes), total);
  }
  return damaged;
}
