import { refuseError } from "../../cluster/client/coordinators.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import { UsageError } from "../../core/model/errors.ts";
import { describeCluster } from "../../cluster/client/described_quorum.ts";
import { unregisterBrokerRequest, unregisterBrokerResponse } from "../../core/wire/api/64_unregister_broker.ts";
import { printApiVersions } from "../../tools/admin/cluster/broker_api_versions.ts";
import { allBrokers } from "../../tools/client/brokers.ts";
import { unregisterController } from "../../tools/admin/cluster/unregister_controller.ts";
import type { Command, Flags } from "../../tools/shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../tools/shell/connection_flags.ts";
import { paddedTable } from "../../tools/shell/kafka_style.ts";

/** Each returns its output. */
const ACTIONS: ReadonlyMap<string, (cluster: Cluster, flags: Flags) => Promise<string>> = new Map([
  ["cluster-id", clusterId],
  ["list-endpoints", listEndpoints],
  ["unregister", unregister],
  ["unregister-controller", forgetController],
]);

export const clusterTool: Command = {
  name: "cluster",
  summary: "Print the cluster's ID, brokers or API versions; unregister a broker or controller.",
  positionals: ["api-versions", ...ACTIONS.keys()].join(" | "),
  flags: {
    ...CONNECTION_FLAGS,
    id: { kind: "number", short: "i", value: "ID", help: "the broker or controller to unregister" },
    "include-fenced-brokers": { kind: "switch", help: "list-endpoints: also brokers that are down" },
  },
  async run(flags, words, terminal) {
    if (words.join(" ") === "api-versions") {
      if (flags.has("bootstrap-controller")) throw new UsageError("api-versions asks brokers: give --bootstrap-server");
      return withCluster(flags, (cluster) => printApiVersions(cluster, flags, terminal));
    }
    const action = ACTIONS.get(words.join(" "));
    if (action === undefined) throw new UsageError(`give one of api-versions, ${[...ACTIONS.keys()].join(", ")}`);
    terminal.out(await withCluster(flags, (cluster) => action(cluster, flags)));
    return 0;
  },
};

async function clusterId(cluster: Cluster, flags: Flags): Promise<string> {
  return `Cluster ID: ${(await describeCluster(cluster, flags.has("bootstrap-controller"))).clusterId}\n`;
}

async function listEndpoints(cluster: Cluster, flags: Flags): Promise<string> {
  if (flags.has("bootstrap-controller")) {
    throw new UsageError(
      "list-endpoints lists brokers only: for controllers, use kafka-metadata-quorum describe --status",
    );
  }
  const brokers = await allBrokers(cluster, flags.switch("include-fenced-brokers"));
  const racks = brokers.flatMap(({ rack }) => rack?.length ?? []);
  const rows = brokers.map(({ host, id, isFenced, port, rack }) =>
    [id, host, port, rack, isFenced ? "fenced" : "unfenced", "broker"].map(String),
  );
  const widths = [
    10,
    Math.max(...brokers.map(({ host }) => host.length)),
    10,
    racks.length === 0 ? 10 : Math.max(...racks),
    10,
    15,
  ];
  return paddedTable(widths, [["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"], ...rows]);
}

async function unregister(cluster: Cluster, flags: Flags): Promise<string> {
  const brokerId = flags.number("id");
  if (brokerId === undefined) throw new UsageError("--id is missing: name the broker to unregister");
  const call = { request: unregisterBrokerRequest, response: unregisterBrokerResponse };
  const { errorCode, errorMessage } = await cluster.any(call, { brokerId });
  refuseError(errorCode, `broker ${brokerId}`, errorMessage);
  return `Broker ${brokerId} is no longer registered.\n`;
}

async function forgetController(cluster: Cluster, flags: Flags): Promise<string> {
  const id = flags.number("id");
  if (id === undefined) throw new UsageError("--id is missing: name the controller to unregister");
  await unregisterController(cluster, id);
  return `Controller ${id} is no longer registered.\n`;
}
