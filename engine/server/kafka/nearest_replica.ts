import { RACK_AWARE_SELECTOR } from "../../core/config/member_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Call } from "./call.ts";
import { nodesInService } from "./cluster_view.ts";

/**
 * The broker that a consumer in this rack is to read from, instead of the leader here (KIP-392). Null: stay;
 * the leader is in the rack itself, or nobody there has what is at `from`.
 */
export function replicaInRack(call: Call, partition: Partition, from: Offset, rack: string): number | null {
  const { leadership } = partition;
  const { config } = call.services.store;
  if (leadership === null || config.text("broker.rack") === rack) return null;
  if (config.effectiveText("replica.selector.class") !== RACK_AWARE_SELECTOR) return null;
  const nodes = nodesInService(call).filter((node) => node.rack === rack).map(({ nodeId }) => nodeId);
  return leadership.followersWith(from).find((id) => nodes.includes(id)) ?? null;
}
