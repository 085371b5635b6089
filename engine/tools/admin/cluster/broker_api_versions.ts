import { printable } from "../../../core/base/printable.ts";
import type { Client } from "../../../cluster/client/client.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../core/wire/api/18_api_versions.ts";
import { APIS, findApi } from "../../../core/wire/apis.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";

/** `millrace broker-api-versions`: what kafka-broker-api-versions prints. */
export const brokerApiVersionsCommand: Command = {
  name: "broker-api-versions",
  summary: "List the APIs and versions that each broker supports.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
"usable" is the highest version that this tool and the broker both support.`,
  run: (flags, _positionals, terminal) =>
    withCluster(flags, (cluster) => printApiVersions(cluster, flags, terminal)),
};

interface ServedVersions {
  readonly key: number;
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** Null: there is none. */
  readonly usable: number | null;
}

export async function printApiVersions(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const all = [];
  for (const broker of await allBrokers(cluster)) {
    const apis = await servedVersions(await cluster.broker(broker.id));
    all.push({ ...broker, apis });
    if (flags.switch("json")) continue;
    const { host, id, isFenced, port, rack } = broker;
    const served = new Set(apis.map(({ key }) => key));
    const lines = apis.map(servedText);
    for (const { key, listeners, name } of APIS) {
      if (listeners.includes("broker") && !served.has(key)) lines.push(`\t${name}(${key}): UNSUPPORTED`);
    }
    if (flags.script !== null) lines.sort((one, other) => keyIn(one) - keyIn(other));
    const head = printable(`${host}:${port} (id: ${id} rack: ${rack} isFenced: ${isFenced})`);
    terminal.out(`${head} -> (\n${lines.join(",\n")}\n)\n`);
  }
  if (flags.switch("json")) terminal.out(`${JSON.stringify(all)}\n`);
  return 0;
}

async function servedVersions(client: Client): Promise<ServedVersions[]> {
  const answer = await client.call(
    { request: apiVersionsRequest, response: apiVersionsResponse },
    { clientSoftwareName: "millrace", clientSoftwareVersion: "0" },
  );
  refuseError(answer.errorCode, "ApiVersions");
  return answer.apiKeys
    .map(({ apiKey: key, minVersion: min, maxVersion: max }) => {
      const api = findApi(key);
      const highest = api === undefined ? -1 : Math.min(max, api.versions.last);
      const isUsable = api !== undefined && highest >= Math.max(min, api.versions.first);
      return { key, name: api?.name ?? "UNKNOWN", min, max, usable: isUsable ? highest : null };
    })
    .sort((one, other) => one.key - other.key);
}

function keyIn(line: string): number {
  return Number.parseInt(line.slice(line.indexOf("(") + 1));
}

function servedText({ key, max, min, name, usable }: ServedVersions): string {
  const range = min === max ? `${min}` : `${min} to ${max}`;
  return `\t${name}(${key}): ${range} [usable: ${usable ?? "NONE"}]`;
}
