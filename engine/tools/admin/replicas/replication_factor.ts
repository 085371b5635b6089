import type { Cluster } from "../../../cluster/client/cluster.ts";
import { planFactor } from "../../../cluster/metadata/plans/replication_factor.ts";
import type { PlacedPartition } from "../../../cluster/metadata/plans/replication_factor.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { allBrokers } from "../../client/brokers.ts";
import { storedOrNothing } from "../cluster/stored_replicas.ts";
import { reassign } from "./reassignments.ts";

/** `topics --alter --replication-factor`. Returns the number of reassignments started. */
export async function changeFactor(
  cluster: Cluster,
  partitions: readonly PlacedPartition[],
  topics: readonly string[],
  factor: number,
): Promise<number> {
  const inService = (await allBrokers(cluster)).filter(({ isFenced }) => !isFenced);
  const stored = await Promise.all(inService.map(({ id }) => storedOrNothing(cluster, id, [])));
  const brokers = inService.filter((_, at) => !stored[at]!.isCordoned);
  if (factor > brokers.length) {
    const count = brokers.length === 1 ? "1 broker is" : `${brokers.length} brokers are`;
    const state = brokers.length < inService.length ? "in service and not drained" : "in service";
    throw new UsageError(`--replication-factor ${factor}: only ${count} ${state}`);
  }
  const chosen = new Set(topics);
  const moved = planFactor(partitions, ({ topic }) => chosen.has(topic), brokers, factor);
  if (moved.length > 0) await reassign(cluster, moved, true);
  return moved.length;
}
