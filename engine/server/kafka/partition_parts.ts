import type { Outcome } from "../../cluster/metadata/plans/plan.ts";
import type { NodeCall } from "./call.ts";
import { mapInTurns } from "./turns.ts";

/** A chunk of this size takes a few milliseconds to plan. */
const PART_PARTITIONS_MAX = 1_000;

/** A topic entry in a per-partition request. */
interface RequestedTopic<Requested> {
  readonly name: string;
  readonly partitions: readonly Requested[];
}

/**
 * Changes partitions in chunks, one commit per chunk, and yields to the event loop between them. Resolves to the
 * outcomes of each topic, in request order.
 */
export async function changePartitions<Requested>(
  call: NodeCall,
  topics: readonly RequestedTopic<Requested>[],
  change: (part: readonly (Requested & { readonly topic: string })[]) => Promise<readonly Outcome[]>,
): Promise<(readonly Outcome[])[]> {
  const changes = topics.flatMap(({ name, partitions }) =>
    partitions.map((requested) => ({ ...requested, topic: name })),
  );
  const parts = Array.from({ length: Math.ceil(changes.length / PART_PARTITIONS_MAX) }, (_, index) =>
    changes.slice(index * PART_PARTITIONS_MAX, (index + 1) * PART_PARTITIONS_MAX),
  );
  const outcomes = (await mapInTurns(call.services.clock, parts, change)).flat();
  let at = 0;
  return topics.map(({ partitions }) => outcomes.slice(at, (at += partitions.length)));
}
