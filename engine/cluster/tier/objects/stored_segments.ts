/** Which segments a store has, by its keys and manifests alone. Promises reject with KafkaError. */
import type { Uuid } from "../../../core/base/uuid.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { ListedObject } from "../../../io/object_store.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { nullIfMissing } from "../ownership/store_notes.ts";
import type { StoreNotes } from "../ownership/store_notes.ts";
import { parseJsonObject } from "../../../core/base/json_object.ts";

/** The objects of one attempt to copy a segment. */
export interface StoredCopy {
  readonly partition: PartitionId;
  readonly id: Uuid;
  readonly baseOffset: Offset;
  /** By suffix. */
  readonly objects: Partial<Record<string, ListedObject>>;
}

interface ManifestFacts {
  readonly compression?: boolean;
  readonly chunkIndex?: { readonly originalFileSize?: number };
  readonly segmentIndexes?: { readonly transaction?: unknown };
  readonly remoteLogSegmentMetadata?: {
    readonly endOffset: number;
    readonly maxTimestampMs: TimestampMs;
    readonly brokerId: number;
    readonly eventTimestampMs: number;
    readonly segmentLeaderEpochs?: Readonly<Record<string, Offset>>;
  };
}

const SEGMENT_KEY = /^([\w.-]+)-([\w-]{22})\/(\d+)\/(\d{20})-([\w-]{22})\.(log|indexes|rsm-manifest)$/;
const REQUESTS_AT_ONCE = 10;

/** Of one partition, one topic or the whole store, by base offset. Ignores any other object. */
export async function listCopies(
  { objects, prefix }: StoreNotes,
  of?: Omit<PartitionId, "index"> & { readonly index?: number },
): Promise<StoredCopy[]> {
  const path = of === undefined ? prefix : `${prefix}${of.topic}-${of.topicId}/${of.index ?? ""}`;
  const folder = of?.index === undefined ? path.slice(0, path.lastIndexOf("/") + 1) : `${path}/`;
  const copies = new Map<string, StoredCopy>();
  for (const object of await objects.list(folder)) {
    const parts = object.key.startsWith(prefix) ? SEGMENT_KEY.exec(object.key.slice(prefix.length)) : null;
    if (parts === null) continue;
    const [, topic, topicId, index, base, id, suffix] = parts;
    const copy = copies.get(id!) ?? {
      partition: { topic: topic!, topicId: topicId as Uuid, index: Number(index) },
      id: id as Uuid,
      baseOffset: Number(base) as Offset,
      objects: {},
    };
    copy.objects[suffix!] = object;
    copies.set(id!, copy);
  }
  return [...copies.values()].sort((one, other) => one.baseOffset - other.baseOffset);
}

/** The manifest is written last and deleted first. */
export function isComplete({ objects }: StoredCopy): boolean {
  return Object.keys(objects).length === 3;
}

/** Leaves out copies that are incomplete, were deleted meanwhile, or whose manifest cannot be read. */
export async function describeCopies({ objects }: StoreNotes, copies: readonly StoredCopy[]): Promise<RemoteSegment[]> {
  const described = await inGroups(copies.filter(isComplete), async (copy) => {
    const bytes = await objects.get(copy.objects["rsm-manifest"]!.key).catch(nullIfMissing);
    return bytes && segmentOf(copy, parseJsonObject(bytes) ?? {});
  });
  return described.filter((segment) => segment !== null);
}

function segmentOf({ baseOffset, id, objects }: StoredCopy, manifest: ManifestFacts): RemoteSegment | null {
  const { chunkIndex, remoteLogSegmentMetadata: facts, segmentIndexes } = manifest;
  if (facts?.segmentLeaderEpochs == null) return null;
  const { brokerId, endOffset, eventTimestampMs, maxTimestampMs, segmentLeaderEpochs } = facts;
  const epochs = Object.entries(segmentLeaderEpochs)
    .map(([epoch, startOffset]) => ({ epoch: Number(epoch) as LeaderEpoch, startOffset }))
    .sort((one, other) => one.epoch - other.epoch);
  const sizeBytes = chunkIndex?.originalFileSize ?? NaN;
  const numbers = [brokerId, endOffset, eventTimestampMs, maxTimestampMs, sizeBytes];
  numbers.push(...epochs.flatMap(({ epoch, startOffset }) => [epoch, startOffset]));
  if (!numbers.every(Number.isSafeInteger) || endOffset < baseOffset) return null;
  if (manifest.compression !== true && objects["log"]!.sizeBytes !== sizeBytes) return null;
  return {
    id,
    baseOffset,
    nextOffset: (endOffset + 1) as Offset,
    maxTimestamp: maxTimestampMs,
    sizeBytes,
    brokerId,
    copiedAtMs: eventTimestampMs,
    hasAborted: segmentIndexes?.transaction != null,
    epochs,
  };
}

export async function removeCopies(notes: StoreNotes, copies: readonly StoredCopy[]): Promise<void> {
  await inGroups(copies, async ({ objects }) => {
    for (const object of [objects["rsm-manifest"], objects["indexes"], objects["log"]]) {
      if (object !== undefined) await notes.objects.remove(object.key);
    }
  });
}

/** A few requests at a time. */
export async function inGroups<Item, Result>(
  items: readonly Item[],
  request: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const group of groupsOf(items, REQUESTS_AT_ONCE)) results.push(...(await Promise.all(group.map(request))));
  return results;
}

export function* groupsOf<Item>(items: readonly Item[], size: number): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
