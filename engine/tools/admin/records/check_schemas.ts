import { crc32c } from "../../../../native/crc32c.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { SCHEMAS_TOPIC } from "../../../core/model/topic_name.ts";
import { NativeCodecs } from "../../../io/codecs/compression.ts";
import { ParsedSchemas } from "../../../registry/state/parsed_schemas.ts";
import type { PlanContext } from "../../../registry/state/plan_context.ts";
import { RegistryState } from "../../../registry/state/registry_state.ts";
import { lastingFindings, lineOf, takeoverFindings } from "../../../registry/state/takeover_warnings.ts";
import { FetchLoop } from "../../client/fetch_loop.ts";
import { counted } from "../../shell/units.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, existingTopic, withCluster } from "../../shell/connection_flags.ts";
import { readPropertiesFile } from "../../shell/properties_file.ts";
import { offsetRange } from "./consume_range.ts";

export const checkSchemasCommand: Command = {
  name: "check-schemas",
  summary: "Report what would change if Millrace took over a schema registry.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    "registry-config": { kind: "text", value: "FILE", help: "properties file of Confluent's registry" },
    json: { kind: "switch", help: "print all findings as JSON" },
  },
  notes: `
Reads the topic _schemas from Millrace or Kafka, and changes nothing. The exit code is 1 if there are findings.`,
  run: (flags, _positionals, terminal) => withCluster(flags, (cluster) => checkSchemas(cluster, flags, terminal)),
};

async function checkSchemas(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const path = flags.text("registry-config");
  const properties = path === undefined ? null : readPropertiesFile("registry-config", path).properties;
  if (properties !== null && ![...properties.keys()].some((name) => name.startsWith("kafkastore."))) {
    throw new UsageError(`${path} has no kafkastore property: give the properties file of Confluent's registry`);
  }
  const topic = properties?.get("kafkastore.topic")?.trim() ?? SCHEMAS_TOPIC;
  if (topic !== SCHEMAS_TOPIC)
    throw new UsageError(
      `that registry uses the topic ${topic}, and only ${SCHEMAS_TOPIC} can be taken over: import its schemas`,
    );
  const state = await readState(cluster, terminal);
  const versions = [...state.allVersions()].length;
  if (!flags.switch("json")) terminal.error(`checking ${counted(versions, "version")}\n`);
  const context: PlanContext = { state, schemas: new ParsedSchemas(state), paced: async (step) => step() };
  const findings = [...(await takeoverFindings(context, properties)), ...(await lastingFindings(context))];
  if (flags.switch("json")) terminal.out(`${JSON.stringify({ versions, findings })}\n`);
  else terminal.out(findings.map((finding) => `- ${lineOf(finding)}\n`).join("") || "no findings\n");
  return findings.length === 0 ? 0 : 1;
}

async function readState(cluster: Cluster, terminal: Terminal): Promise<RegistryState> {
  const topic = await existingTopic(cluster, SCHEMAS_TOPIC);
  if (topic.leaders.length > 1)
    throw new UsageError(`${SCHEMAS_TOPIC} has several partitions: import its schemas instead`);
  const source = { cluster, topic, isNew: false, partitions: [0] };
  const { ends, starts } = await offsetRange(source, { start: { kind: "earliest" }, stop: null }, terminal);
  const options = { codecs: new NativeCodecs(), crc32c, committedOnly: false, idleMs: Infinity, ends };
  const state = new RegistryState();
  for await (const { records } of new FetchLoop(cluster, topic, starts, options).records()) {
    for (const { key, offset, value } of records) if (key !== null) state.replay({ key, value }, { offset });
  }
  return state;
}
