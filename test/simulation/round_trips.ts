/** Reassigns replicas away from a broker and back, so that a log is recreated under the same name and topic ID. */
import type { PartitionImage } from "../../engine/cluster/metadata/image.ts";
import { TOPIC } from "./actors/actors.ts";
import { reassign } from "./actors/admin.ts";
import type { Caller } from "./actors/caller.ts";
import type { Machine } from "./machine.ts";
import type { Weapons } from "./sieges.ts";
import type { WholeCluster } from "./whole_cluster.ts";

const PAUSE_MS_MAX = 300;

/** Resolves to the broker that was asked to return, or to null if the partition can spare no replica. */
export async function roundTrip(cluster: WholeCluster, caller: Caller, weapons: Weapons): Promise<Machine | null> {
  const { chance, part, tell } = weapons;
  const partitions: readonly PartitionImage[] = cluster.image.topic(TOPIC)!.partitions;
  const index = chance.below(partitions.length);
  const { leader, replicas } = partitions[index]!;
  const leaving = cluster.nodes[(chance.is(0.8) ? leader : chance.one(replicas)) - 1];
  if (replicas.length < 3 || leaving === undefined) return null;
  const staying = replicas.filter((id) => id !== leaving.id);
  tell(`${TOPIC}-${index} leaves ${leaving.name} and returns`);
  // A busy leader always has records that its followers lack. Under this light load, that takes a delay.
  if (chance.is(0.8)) for (const id of staying) part(leaving.name, cluster.nodes[id - 1]!.name, PAUSE_MS_MAX);
  for (const assignment of [staying, replicas]) {
    await caller.pause(chance.below(PAUSE_MS_MAX));
    await reassign(caller, TOPIC, index, assignment);
  }
  return leaving;
}
