/** Which topics can be recovered from a store alone. Promises reject with KafkaError. */
import type { Uuid } from "../../../core/base/uuid.ts";
import type { TopicRequest } from "../../metadata/plans/plan_topics.ts";
import { recoveriesOf } from "../../metadata/configs/tiered_topics.ts";
import { lastEpochOf } from "../catalog/remote_segment.ts";
import type { RemoteSegment } from "../catalog/remote_segment.ts";
import type { StoreNotes, TopicNote } from "../ownership/store_notes.ts";
import { lastSegment } from "./stored_end.ts";
import { describeCopies, inGroups, isComplete, listCopies } from "./stored_segments.ts";
import type { StoredCopy } from "./stored_segments.ts";

export interface StoredTopic {
  readonly topicId: Uuid;
  /** Inferred from the segments if `isGuessed`. */
  readonly note: TopicNote;
  /** Kafka's plugin and earlier releases leave no note. */
  readonly isGuessed: boolean;
  readonly copies: readonly StoredCopy[];
  readonly bytes: number;
}

const KEEP_ALL = { "retention.ms": "-1", "retention.bytes": "-1" };

/** Sorted by name. Omits topics that were deleted or are no longer tiered. */
export async function storedTopics(notes: StoreNotes): Promise<StoredTopic[]> {
  const copies = Map.groupBy((await listCopies(notes)).filter(isComplete), ({ partition }) => partition.topicId);
  const ids = [...new Set([...(await notes.topicIds()), ...copies.keys()])];
  const topics = await inGroups(ids, async (topicId): Promise<StoredTopic[]> => {
    const own = copies.get(topicId) ?? [];
    const found = await notes.topic(topicId).read();
    const note = found ?? (own.length === 0 ? null : await guessNote(notes, own));
    if (note === null || note.isDeleted === true) return [];
    if (note.configs["remote.storage.enable"]?.trim().toLowerCase() !== "true") return [];
    const partitions = own.reduce((count, { partition }) => Math.max(count, partition.index + 1), note.partitions);
    const bytes = own.reduce((sum, { objects }) => sum + objects["log"]!.sizeBytes, 0);
    return [{ topicId, note: { ...note, partitions }, isGuessed: found === null, copies: own, bytes }];
  });
  return topics.flat().sort((one, other) => (one.note.name < other.note.name ? -1 : 1));
}

async function guessNote(notes: StoreNotes, copies: readonly StoredCopy[]): Promise<TopicNote> {
  const lastOfEach = new Map(copies.map((copy) => [copy.partition.index, copy]));
  const segments = await describeCopies(notes, [...lastOfEach.values()]);
  return {
    name: copies[0]!.partition.topic,
    storeId: null,
    partitions: 1,
    replicationFactor: -1,
    configs: { "remote.storage.enable": "true" },
    retention: KEEP_ALL,
    recoveries: recoveriesOf(segments.map((segment) => ({ leaderEpoch: lastEpochOf(segment) }))),
  };
}

export function recoveryRequest(
  { note, topicId }: StoredTopic,
  replicationFactor = note.replicationFactor,
): TopicRequest {
  const configs = { ...note.retention, ...note.configs, "remote.storage.enable": "true" };
  return {
    name: note.name,
    numPartitions: note.partitions,
    replicationFactor,
    assignments: [],
    configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
    recoveredId: topicId,
    recoveries: note.recoveries + 1,
  };
}

/** For each partition with segments, the one after which a recovery continues. */
export async function lastSegments(notes: StoreNotes, { copies }: StoredTopic): Promise<Map<number, RemoteSegment>> {
  const byIndex = [...Map.groupBy(copies, ({ partition }) => partition.index)];
  const found = await inGroups(byIndex, async ([index, own]) => {
    const last = lastSegment(await describeCopies(notes, own), await notes.partition(own[0]!.partition).read());
    return last === undefined ? [] : [[index, last] as const];
  });
  return new Map(found.flat());
}
