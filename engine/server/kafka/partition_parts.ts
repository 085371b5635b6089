import type { Outcome } from "../../cluster/metadata/plans/plan.ts";
import type { NodeCall } from "./call.ts";
import { requestTurn } from "./turns.ts";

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
  const { clock } = call.services;
  const outcomes: Outcome[] = [];
  await requestTurn(clock).each(partsOf(topics), async (part) => outcomes.push(...(await change(part))));
  let at = 0;
  return requestTurn(clock).map(topics, ({ partitions }) => outcomes.slice(at, (at += partitions.length)));
}

function* partsOf<Requested>(
  topics: readonly RequestedTopic<Requested>[],
): Generator<(Requested & { readonly topic: string })[]> {
  let part: (Requested & { readonly topic: string })[] = [];
  for (const { name, partitions } of topics) {
    for (const requested of partitions) {
      if (part.push({ ...requested, topic: name }) < PART_PARTITIONS_MAX) continue;
      yield part;
      part = [];
    }
  }
  if (part.length > 0) yield part;
}
