import { didYouMean } from "../../../core/base/spelling.ts";
import { keyOf } from "../../../cluster/balance/layout.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { SystemClock } from "../../../io/clock.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { interBrokerAddress } from "../../client/broker_configs.ts";
import { risksOf } from "../../client/cluster_risks.ts";
import type { PartitionState, Risk } from "../../client/cluster_risks.ts";
import { clusterStateOf } from "../../client/cluster_state.ts";
import { summaryOf } from "../../client/cluster_summary.ts";
import type { State } from "../../client/cluster_summary.ts";
import { storedOrNothing } from "./stored_replicas.ts";
import { compareReplicas } from "./cluster_compare.ts";
import { removeNodes } from "./cluster_remove.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { warningLine } from "../../shell/error_line.ts";
import { tableText } from "../../shell/table.ts";
import { currentReassignments } from "../replicas/reassignments.ts";
import { configsOf } from "../topics/topic_description.ts";

/** `millrace cluster`: shows leaders, in-sync replicas, risks and suggested fixes on one screen. */
export const clusterCommand: Command = {
  name: "cluster",
  summary: "Show cluster health, risks and suggested fixes; compare replicas; remove nodes.",
  positionals: "[compare | remove ID...]",
  flags: {
    ...CONNECTION_FLAGS,
    json: { kind: "switch", help: "print JSON" },
    topic: { kind: "list", value: "NAME", help: "compare: only this topic; can be repeated" },
    partition: { kind: "text", value: "N", help: "compare: only this partition" },
    "fewer-replicas": { kind: "switch", help: "remove: proceed even if too few brokers remain" },
    "lose-records": { kind: "switch", help: "remove: proceed even if records would be lost" },
  },
  notes: `
Exits with code 1 if a partition is offline or rejects acks=all.

compare checks that the replicas of each partition hold the same records, by digests that the brokers compute.
It exits with code 2 if replicas differ, and otherwise with code 1 if one could not be compared.

remove permanently decommissions nodes, running or not: it reassigns their replicas, removes them from the
controller quorum and shuts down running brokers. After Ctrl-C, run the same command again to resume.
An ID can be a range, such as 3..4 or 3.. (3 and above).`,
  run(flags, [action, ...ids], terminal) {
    if (action === "compare") return compareReplicas(flags, ids, terminal);
    if (flags.has("topic") || flags.has("partition")) {
      throw new UsageError("--topic and --partition are only for `millrace cluster compare`");
    }
    if (action === "remove") return removeNodes(flags, ids, terminal);
    if (action !== undefined) {
      const hint = didYouMean(action, ["compare", "remove"]);
      throw new UsageError(`${action}: write \`millrace cluster [compare | remove ID]\`${hint}`);
    }
    return printStatus(flags, terminal);
  },
};

function printStatus(flags: Flags, terminal: Terminal): Promise<number> {
  return withCluster(flags, async (cluster) => {
    const state = await stateOf(cluster);
    const risks = risksOf(state);
    const joinAddressOf = (id: number): Promise<string | null> => interBrokerAddress(cluster, id);
    if (state.isQuorumHidden === true) {
      terminal.error(warningLine("this user may not describe the cluster: the controllers are not checked"));
    }
    const { hasHiddenTopics = false } = state;
    if (hasHiddenTopics)
      terminal.error(warningLine("this user may not describe all topics: the others are not checked"));
    terminal.out(
      flags.switch("json")
        ? `${JSON.stringify({ ...summaryOf(state), risks, ...(hasHiddenTopics && { hasHiddenTopics }) }, null, 2)}\n`
        : `${stateText(state)}\n${risksText(risks, state)}${await lossText(state, joinAddressOf)}`,
    );
    return risks.some(({ kind }) => kind === "down") ? 1 : 0;
  });
}

async function stateOf(cluster: Cluster): Promise<State> {
  const metadata = await cluster.any(
    { request: metadataRequest, response: metadataResponse },
    { topics: null, allowAutoTopicCreation: false },
  );
  const topics = metadata.topics.map((topic) => ({ ...topic, name: topic.name! }));
  const configs = await configsOf(
    cluster,
    topics.map(({ name }) => name),
  );
  const partitionsOf = async (hasController: boolean): Promise<PartitionState[]> => {
    // Only the controller knows them, and this command must work without one.
    const running = hasController ? await currentReassignments(cluster).catch(() => []) : [];
    const adding = new Map(running.map((each) => [keyOf(each), each.addingReplicas]));
    return topics.flatMap(({ name: topic, partitions }) =>
      partitions.map((each) => ({
        topic,
        partition: each.partitionIndex,
        leader: each.leaderId,
        replicas: each.replicaNodes,
        addingReplicas: adding.get(keyOf({ topic, partition: each.partitionIndex })) ?? [],
        isr: each.isrNodes,
        minInSync: configs.get(topic)!.minInSync,
      })),
    );
  };
  const isDrained = async (id: number): Promise<boolean> => (await storedOrNothing(cluster, id, [])).isCordoned;
  return clusterStateOf({ cluster, controllers: cluster, clock: new SystemClock(), partitionsOf, isDrained });
}

function stateText(state: State): string {
  const { clusterId, nodes } = summaryOf(state);
  const hasMachines = nodes.some(({ machine }) => machine !== undefined);
  const rows = nodes.map(({ address, controller, id, inSync, leads, machine, replicas, status }) => [
    String(id),
    address ?? "-",
    ...(hasMachines ? [machine ?? "-"] : []),
    status ?? "-",
    controller ?? "-",
    String(leads),
    `${inSync} of ${replicas}`,
  ]);
  return (
    `cluster ${clusterId ?? "-"}\n\n` +
    tableText(
      ["node", "address", ...(hasMachines ? ["machine"] : []), "broker", "controller", "leads", "replicas in sync"],
      rows,
    )
  );
}

function risksText(risks: readonly Risk[], state: State): string {
  const isPartial = state.hasHiddenTopics === true || state.isQuorumHidden === true;
  if (risks.length === 0) return isPartial ? "No risk was found in what this user may see.\n" : "Nothing is at risk.\n";
  return risks.map(({ advice, kind, what }) => `${kind}: ${what}\n  -> ${advice}\n`).join("");
}

/** Returns recovery advice for a node that cannot simply be restarted. */
export async function lossText(
  state: State,
  joinAddressOf: (brokerId: number) => Promise<string | null>,
): Promise<string> {
  // Both --replace and remove need an active controller.
  if (state.quorum === null && state.isQuorumHidden !== true) {
    return "\nIf a majority of the controllers is permanently lost: see `millrace quorum rescue`\n";
  }
  const downNode = summaryOf(state)
    .nodes.filter(({ id }) => !state.brokers.some((broker) => broker.id === id && broker.isRunning === true))
    .find((node) => node.isInService === false || node.controller === "silent");
  const runningBroker = state.brokers.find(({ address, isRunning }) => address !== null && isRunning === true);
  if (downNode === undefined || runningBroker === undefined) return "";
  const address = (await joinAddressOf(runningBroker.id)) ?? runningBroker.address;
  return (
    `\nIf node ${downNode.id} has lost its disk, add --join ${address} --replace ${downNode.id}\n` +
    `If it is permanently lost: millrace cluster remove ${downNode.id}\n`
  );
}
