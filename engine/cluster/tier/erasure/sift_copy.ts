/** Downloads a copy piece by piece, and writes it to a file without its erased records. */
import type { ByteRange } from "../../../io/object_store.ts";
import { CleaningBudget, CleaningPace } from "../../../storage/cleaner/clean_pace.ts";
import type { StoredBatches } from "../../../storage/cleaner/clean_reader.ts";
import { PurgingCopy } from "../../../storage/cleaner/purging_copy.ts";
import type { Erasures } from "../../../storage/erasure/erasures.ts";
import { TailedFile } from "../../../storage/segment/segment_file.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { framesFor, parseFrameTable } from "../objects/compressed_layout.ts";
import { keysOf, parseManifest } from "../objects/object_layout.ts";
import { outlineOf } from "../objects/segment_outline.ts";
import type { CacheFolder } from "../reads/cache_folder.ts";
import type { Downloads } from "../reads/downloads.ts";
import type { TierContext } from "../tier_context.ts";
import type { NewCopy } from "../transfer/store_copy.ts";
import { ScratchSegment } from "./scratch_segment.ts";

/** An outline has several slices for each chunk size. */
const SLICES_PER_PIECE = 8;

export interface Sifting {
  readonly partition: PartitionId;
  readonly segment: RemoteSegment;
  readonly erasures: Erasures;
  readonly deletedBelow: number;
  readonly indexIntervalBytes: number;
  /** Throws KafkaError if the work must end. */
  readonly guard: () => void;
}

/** Calls `use` and resolves to true, unless the copy has nothing to remove. Rejects with KafkaError. */
export async function withSiftedCopy(
  context: TierContext,
  downloads: Downloads,
  sifting: Sifting,
  use: (copy: NewCopy) => Promise<unknown>,
): Promise<boolean> {
  const { segment } = sifting;
  const { host, settings } = context;
  const folder = await downloads.cache.scratchFolder(segment.sizeBytes + 2 * settings.chunkBytes);
  const output = new ScratchSegment(folder.newFile(), segment.baseOffset, sifting.indexIntervalBytes);
  try {
    await output.file.createSoon();
    const indexes = await sift(context, downloads, sifting, { folder, output });
    if (indexes === null) return false;
    const { baseOffset: from, epochs, nextOffset: upTo } = segment;
    const { sizeBytes } = output;
    const { disk } = folder;
    const file = { path: output.file.path, sizeBytes, from, upTo, epochs };
    // It keeps the time of the copy, which decides between overlapping ones.
    const sifted = { ...segment, id: host.environment.random.uuid(), brokerId: host.nodeId, sizeBytes };
    await use({ segment: sifted, indexes, file, disk, verify: () => context.transfers.verifySegment(file, { disk }) });
    return true;
  } finally {
    folder.removeFile(output.file);
  }
}

async function sift(
  context: TierContext,
  downloads: Downloads,
  sifting: Sifting,
  { folder, output }: { readonly folder: CacheFolder; readonly output: ScratchSegment },
): Promise<NewCopy["indexes"] | null> {
  const { guard, partition, segment } = sifting;
  const { clock, counts, host, settings, transfers } = context;
  const keys = keysOf(settings.keyPrefix, partition, segment);
  const manifest = await downloads.get(keys.manifest);
  const stored = await downloads.get(keys.indexes);
  const places = parseManifest(keys.manifest, manifest);
  const frames = parseFrameTable(keys.manifest, manifest, segment.sizeBytes);
  const { slices } = outlineOf({ segment, keys, places, frames }, stored, settings.chunkBytes);
  const pace = new CleaningPace(clock, new CleaningBudget(clock, Infinity));
  const task = { ...sifting, environment: host.environment, pace, joinsEmptyBatches: false };
  const copy = new PurgingCopy<StoredBatches>(task);
  for (let at = 0; at < slices.count; at += SLICES_PER_PIECE) {
    const place = slices.place(at, Math.min(slices.count, at + SLICES_PER_PIECE));
    await context.pace("download", place.length);
    guard();
    const file = folder.newFile();
    try {
      const order = { key: keys.log, place, epochs: segment.epochs, path: file.path };
      const framed = { ...order, frames: frames === null ? undefined : framesFor(frames, place) };
      counts.downloadedBytes += (await transfers.getChunk(framed, { disk: folder.disk })).downloadedBytes;
      const bounds = { baseOffset: place.from, nextOffset: place.upTo, readableBytes: place.length };
      await copy.add({ ...bounds, file: new TailedFile(file) }, output);
    } finally {
      folder.removeFile(file);
    }
  }
  copy.end(segment.nextOffset, output);
  if (!copy.isChanged) return null;
  const part = ({ length, position }: ByteRange): Uint8Array => stored.subarray(position, position + length);
  return {
    ...(await output.seal()),
    producerSnapshot: part(places.producerSnapshot),
    leaderEpoch: part(places.leaderEpoch),
    transaction: part(places.transaction),
  };
}
