/** Compares the replicas of one partition: by pages of batches, and record by record where the pages differ. */
import type { Clock } from "../../../io/clock.ts";
import { Differences, rowsOf } from "./differences.ts";
import type { Difference } from "./differences.ts";
import type { DigestClient } from "./digest_client.ts";
import { ReplicaSet } from "./replica_set.ts";
import type { NotCompared, ReplicatedPartition, Step } from "./replica_set.ts";

export interface PartitionComparison {
  readonly topic: string;
  readonly partition: number;
  readonly replicas: readonly number[];
  readonly verdict: "equal" | "different" | "incomplete" | "unreplicated";
  /** The offsets [from, to) that were compared on at least two replicas, or null if there were none. */
  readonly compared: { readonly from: number; readonly to: number } | null;
  readonly differences: readonly Difference[];
  readonly notCompared: readonly NotCompared[];
}

/** Receives the share of the partition that is done, from 0 to 1. */
type OnProgress = (share: number) => void;

export async function comparePartition(
  target: ReplicatedPartition,
  client: DigestClient,
  clock: Clock,
  onProgress: OnProgress,
): Promise<PartitionComparison> {
  const name = { topic: target.topic, partition: target.partition, replicas: target.replicas };
  if (target.replicas.length < 2)
    return { ...name, verdict: "unreplicated", compared: null, differences: [], notCompared: [] };
  const replicas = new ReplicaSet(target, client, clock);
  const found = new Differences();
  const end = await replicas.committedEnd();
  const compared = await compareUpTo(end, replicas, found, onProgress);
  if (found.hasSuspects) await clearSuperseded(end, replicas, found);
  // Only an in-sync replica is sure to have every record that could explain a gap.
  const canConfirm = replicas.brokers.some((broker) => target.isr.includes(broker));
  if (canConfirm) await confirmSuspects(end, replicas, found);

  const unchecked = (canConfirm ? undefined : found.suspectOffsets[0]) ?? found.uncheckedFrom;
  const reason = `gaps from offset ${unchecked} on could not be told from compaction`;
  const notCompared = [
    ...replicas.notCompared,
    ...(unchecked === null ? [] : replicas.brokers.map((broker) => ({ broker, reason }))),
  ];
  const differences = found.all;
  const verdict = differences.length > 0 ? "different" : notCompared.length > 0 ? "incomplete" : "equal";
  return { ...name, verdict, compared, differences, notCompared };
}

async function compareUpTo(
  end: number,
  replicas: ReplicaSet,
  found: Differences,
  onProgress: OnProgress,
): Promise<PartitionComparison["compared"]> {
  let from = end;
  let to = 0;
  let perRecordBelow = 0;
  for (let offset = 0; offset < end;) {
    const perRecord = offset < perRecordBelow || found.hasSuspects;
    const step = await replicas.read(offset, end, perRecord);
    if (!perRecord && !hasEqualPages(step)) {
      perRecordBelow = step.end;
      continue;
    }
    for (const row of rowsOf(step.pages, step.end)) found.compare(row, replicas.isCompacted);
    if (step.pages.length > 0) {
      [from, to] = [Math.min(from, offset), step.end];
      onProgress((to - from) / (end - from));
    }
    offset = step.end;
  }
  return from < to ? { from, to } : null;
}

function hasEqualPages({ pages }: Step): boolean {
  return pages.every(({ digest }) => digest === pages[0]!.digest);
}

/** Compaction may have acted on records that were produced during the comparison. */
async function clearSuperseded(from: number, replicas: ReplicaSet, found: Differences): Promise<void> {
  const end = await replicas.committedEnd();
  for (let offset = from; offset < end && found.hasSuspects;) {
    const step = await replicas.read(offset, end, true);
    for (const row of rowsOf(step.pages, step.end)) found.supersede(row);
    offset = step.end;
  }
}

async function confirmSuspects(end: number, replicas: ReplicaSet, found: Differences): Promise<void> {
  let confirmedBelow = 0;
  for (const offset of found.suspectOffsets) {
    if (offset < confirmedBelow) continue;
    const step = await replicas.read(offset, end, true);
    for (const row of rowsOf(step.pages, step.end)) found.confirm(row);
    confirmedBelow = step.end;
  }
}
