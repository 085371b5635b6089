import { RACK_AWARE_SELECTOR } from "../../core/config/member_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Call } from "./call.ts";
import { nodesInService } from "./cluster_view.ts";

/**
 * Returns the preferred read replica for a consumer in this rack (KIP-392). Null keeps the consumer on the leader, as
 * when the leader is in that rack or no follower there has offset `from`.
 */
export function replicaInRack(call: Call, partition: Partition, from: Offset, rack: string): number | null {
  const { leadership } = partition;
  const { config } = call.services.store;
  if (leadership === null || config.text("broker.rack") === rack) return null;
  if (config.effectiveText("replica.selector.class") !== RACK_AWARE_SELECTOR) return null;
  const nodes = nodesInService(call)
    .filter((node) => node.rack === rack)
    .map(({ nodeId }) => nodeId);
  return leadership.followersWith(from).find((id) => nodes.includes(id)) ?? null;
}
