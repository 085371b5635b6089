import { planElections, planReassignments } from "../controller/plan_reassignments.ts";
import type { Reassignment, WantedElection } from "../controller/plan_reassignments.ts";
import { planUnregisterBroker } from "../controller/plan_unregistration.ts";
import type { Outcome } from "../metadata/plans/plan.ts";
import type { MetadataAccess } from "./metadata_changes.ts";

/** Admin operations on partitions and brokers. The outcomes are in request order. */

export function reassignPartitions(
  store: MetadataAccess,
  requests: readonly Reassignment[],
  allowsOtherFactor: boolean,
): Promise<readonly Outcome[]> {
  return store.change((context) => planReassignments(context, requests, allowsOtherFactor));
}

export function electLeaders(
  store: MetadataAccess,
  requests: readonly WantedElection[],
  kind: "preferred" | "unclean",
): Promise<readonly Outcome[]> {
  return store.change((context) => planElections(context, requests, kind));
}

/** The broker's replicas stay in the assignments but leave every ISR. */
export async function unregisterBroker(store: MetadataAccess, brokerId: number): Promise<Outcome> {
  const [outcome] = await store.change((context) => planUnregisterBroker(context, brokerId));
  return outcome!;
}
