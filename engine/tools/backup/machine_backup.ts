/** Joins the copies of a machine's brokers into one backup, and chooses the one to restore of each partition. */
import type { MetadataImage, PartitionImage } from "../../cluster/metadata/image.ts";
import { firstBrokersOf } from "../../cluster/metadata/plans/machines.ts";
import type { BackedUpNode } from "./lineage.ts";
import type { LiveMachine } from "./live_machine.ts";
import { endOfLog, nameOf } from "./manifest.ts";
import type { SavedLog } from "./manifest.ts";
import { isKnown } from "./saved_metadata.ts";

interface Replica {
  readonly nodeId: number;
  readonly log: SavedLog;
}

/** A broker that is down has an old copy of the metadata. */
export function newestImage(all: readonly { readonly image: MetadataImage }[]): MetadataImage {
  const images = all.map(({ image }) => image);
  return images.reduce((newest, image) => (image.position.offset > newest.position.offset ? image : newest));
}

/**
 * `before` is the metadata between the backup time and the last pass, so its in-sync replicas had all that the backup
 * promises. Returns null if all of a partition's left before the pass reached them.
 */
export function machineBackup(
  machine: LiveMachine,
  nodes: readonly BackedUpNode[],
  before: MetadataImage,
): BackedUpNode | null {
  const image = newestImage(nodes);
  const { nodeIds } = machine;
  const replicas = nodes.flatMap(({ manifest: { logs, nodeId } }) => logs.map((log) => ({ nodeId, log })));
  const byName = Map.groupBy(
    replicas.filter(({ log }) => isKnown(image, log)),
    ({ log }) => nameOf(log),
  );
  const chosen = new Set<SavedLog>();
  for (const { id, name: topic, partitions } of image.topics()) {
    for (const [partition, now] of partitions.entries()) {
      const then = before.topicById(id)?.partitions[partition] ?? now;
      const found = byName.get(nameOf({ topic, partition })) ?? [];
      const wasHere = then.isr.some((each) => nodeIds.includes(each));
      const isCopied = found.some(({ nodeId }) => then.isr.includes(nodeId));
      if (wasHere && !isCopied && now.partitionEpoch !== then.partitionEpoch) return null;
      if (found.length > 0) chosen.add(best(found, then).log);
    }
  }
  const [first, ...others] = nodes.map(({ manifest }) => ({
    ...manifest,
    logs: manifest.logs.map((log): SavedLog => (chosen.has(log) ? { ...log, isChosen: true } : log)),
  }));
  const further = others.map((manifest, at) => ({ slot: machine.brokers[at + 1]!.slot, ...manifest }));
  const saved = { isWholeCluster: isWholeCluster(image, nodeIds), further };
  return { ...nodes[0]!, image, manifest: { ...first!, isMember: true, machine: saved } };
}

/** In the order of an election, because a longer log of a replica that is out of sync may have diverged. */
function best(found: readonly Replica[], partition: PartitionImage): Replica {
  const { eligibleLeaderReplicas, isr, lastKnownElr, leader, replicas } = partition;
  const classes = [[leader], isr, eligibleLeaderReplicas, lastKnownElr, replicas];
  const rank = ({ nodeId }: Replica): number => [...classes, [nodeId]].findIndex((ids) => ids.includes(nodeId));
  return found.toSorted((one, other) => rank(one) - rank(other) || endOfLog(other.log) - endOfLog(one.log))[0]!;
}

function isWholeCluster({ brokers, controllers }: MetadataImage, nodeIds: readonly number[]): boolean {
  const firsts = firstBrokersOf(brokers);
  return [...brokers.keys(), ...controllers.keys()].every(
    (id) => nodeIds.includes(id) || firsts.get(id) === nodeIds[0],
  );
}
