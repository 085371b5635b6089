/** Flips bits on the disks of running brokers, in any topic and any byte of a batch. The scrub must repair them. */
import { batchesIn } from "../../engine/core/model/batch_run.ts";
import { Impairment } from "../../engine/core/model/impairment.ts";
import { CRC_AT, baseOffsetOf, lastOffsetOf } from "../../engine/core/model/record_batch.ts";
import type { Partition } from "../../engine/storage/partition/partition.ts";
import type { Chance } from "../support/chance.ts";
import type { Machine } from "./machine.ts";
import type { WholeCluster } from "./whole_cluster.ts";

export interface Rot {
  readonly partition: Partition;
  /** The offsets of the batch. */
  readonly first: number;
  readonly last: number;
  readonly told: string;
  /** Whether a client detects the flip by the CRC. Otherwise it could accept a wrong offset. */
  readonly isChecksummed: boolean;
  /** Whether the bit is repaired or its records are deleted, and the log is no longer marked as damaged. */
  isOver(): boolean;
  /** Whether this flip may be the cause of a `millrace check` error, because deleted records are not repaired. */
  explains(error: string): boolean;
}

/** Corrupts one replica or all replicas of a replicated partition, but never the same records twice. */
export function rot({ image, nodes }: WholeCluster, chance: Chance): Rot[] {
  const shared = [...image.topics()].flatMap(({ name, partitions }) =>
    partitions.flatMap(({ replicas }, index) => (replicas.length > 1 ? [{ name, index, replicas }] : [])),
  );
  if (shared.length === 0) return [];
  const { index, name, replicas } = chance.one(shared);
  const hit: [first: number, last: number][] = [];
  return (chance.is(0.6) ? [chance.one(replicas)] : replicas).flatMap((id) =>
    flip(nodes[id - 1]!, name, index, hit, chance),
  );
}

function flip(node: Machine, topic: string, index: number, hit: [number, number][], chance: Chance): Rot[] {
  const partition = node.store!.partitions.find(topic, index)!;
  const { log } = partition;
  const all = log.segments.flatMap(({ logPath, sizeBytes }) => {
    const bytes = node.disk.readAll(logPath)!;
    return [...batchesIn(bytes, 0, sizeBytes)].map((span) => ({
      ...span,
      logPath,
      bytes,
      first: baseOffsetOf(bytes, span.start),
      last: lastOffsetOf(bytes, span.start),
    }));
  });
  // The range includes the offset gaps around a batch: once it is corrupt, nothing proves that compaction made them.
  const batches = all
    .map((each, at) => ({
      ...each,
      from: (all[at - 1]?.last ?? -1) + 1,
      to: (all[at + 1]?.first ?? log.logEndOffset) - 1,
    }))
    .filter(
      ({ from, last, to }) => last >= log.logStartOffset && hit.every((other) => to < other[0] || from > other[1]),
    );
  if (batches.length === 0) return [];
  const { bytes, end, first, from, last, logPath, start, to } = chance.one(batches);
  const at = start + chance.below(end - start);
  const mask = 1 << chance.below(8);
  const rotten = Buffer.from(bytes.subarray(0, end));
  rotten[at]! ^= mask;
  // An offset that shifts within a compaction gap preserves the order, so the corruption is undetectable.
  const shift = baseOffsetOf(rotten, start) - first;
  if (shift !== 0 && first + shift >= from && last + shift <= to) return [];
  hit.push([from, to]);
  node.disk.flip(logPath, at, mask);
  return [
    {
      partition,
      first,
      last,
      told: `a bit flips on ${node.name}, in ${logPath} at byte ${at - start} of offset ${first}`,
      isChecksummed: at - start >= CRC_AT,
      explains: (error) =>
        [`${log.dir}/`, `${log.dir}: ${logPath} `].some((place) => error.startsWith(`${node.name} ${place}`)) &&
        node.disk.exists(logPath) &&
        (node.store?.partitions.openedAt(topic, index)?.log.logStartOffset ?? 0) > last,
      isOver: () => {
        const now = node.store?.partitions.openedAt(topic, index)?.log;
        const isThere = rotten.equals(node.disk.readAll(logPath)?.subarray(0, end) ?? new Uint8Array());
        return (!isThere || (now?.logStartOffset ?? 0) > last) && now?.impairment !== Impairment.DAMAGED;
      },
    },
  ];
}
