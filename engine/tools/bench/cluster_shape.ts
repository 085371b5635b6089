/** The clusters that `bench compare --nodes` asks for: their flags, and their description in the report. */
import { UsageError } from "../../core/model/errors.ts";
import type { Flag, Flags } from "../shell/command.ts";
import type { LoadPlan } from "./plan.ts";

export interface ClusterShape {
  /** Also the replication factor. */
  readonly nodes: number;
  readonly minInSyncReplicas: number;
  /** 0 means plain loopback, without a proxy. */
  readonly rttMs: number;
}

export const CLUSTER_FLAGS: Record<string, Flag> = {
  nodes: { kind: "text", value: "1|3", help: "compare: nodes of each broker; 3 replicates with acks=all (default 1)" },
  "rtt-ms": { kind: "text", value: "N", help: "compare: with --nodes 3, the round trip to each node (default 0)" },
};

/** Above this, the few round trips of a new topic's first write outlast a slice's warm-up. */
const RTT_MS_MAX = 200;

/** Returns null for single brokers. Throws UsageError for flags that cannot be honoured. */
export function clusterShapeOf(flags: Flags, names: readonly string[], plan: LoadPlan): ClusterShape | null {
  const nodes = flags.number("nodes", 1) ?? 1;
  const rttMs = flags.number("rtt-ms") ?? 0;
  if (nodes !== 1 && nodes !== 3) throw new UsageError(`--nodes ${nodes}: give 1 or 3`);
  if (nodes === 1) {
    if (rttMs > 0) throw new UsageError("--rtt-ms needs --nodes 3");
    return null;
  }
  if (rttMs > RTT_MS_MAX) throw new UsageError(`--rtt-ms ${rttMs}: give at most ${RTT_MS_MAX}`);
  const other = names.find((name) => name !== "millrace" && name !== "kafka");
  if (other !== undefined) {
    const reason = other.includes(":") ? "is not started by this command" : "does not replicate";
    throw new UsageError(`--nodes 3 works only with millrace and kafka: ${other} ${reason}`);
  }
  if (flags.has("acks") && plan.acks !== -1) {
    throw new UsageError("--nodes 3 measures replicated writes: give --acks all, or leave it out");
  }
  return { nodes, minInSyncReplicas: 2, rttMs };
}

export function clusterLines(shape: ClusterShape | undefined): string[] {
  if (shape === undefined) return [];
  const { minInSyncReplicas, nodes, rttMs } = shape;
  return [
    `${nodes} nodes of each broker on this machine, replication factor ${nodes}, ` +
      `min.insync.replicas=${minInSyncReplicas}. CPU time and memory are sums over the nodes.`,
    rttMs === 0
      ? "Plain loopback, with no added round trip."
      : `A proxy adds a round trip of ${rttMs} ms for clients and replication. TCP's windows do not see it.`,
  ];
}
