import { printable } from "../../../core/base/printable.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../../core/wire/api/32_describe_configs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../core/wire/api/44_incremental_alter_configs.ts";
import {
  listConfigResourcesRequest,
  listConfigResourcesResponse,
} from "../../../core/wire/api/74_list_config_resources.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { allBrokers } from "../../client/brokers.ts";
import { refuseLockout } from "../../client/connection_lockout.ts";
import { isLoopback } from "../../../core/config/listener.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { changesOf } from "./config_changes.ts";
import { CONFIG_RESOURCES, ENTITY_FLAGS, QUOTA_ENTITIES, entitiesOf } from "./config_entities.ts";
import type { Entity } from "./config_entities.ts";
import { configHint, unknownConfigs, withConfigHint } from "./config_names.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { warningLine } from "../../shell/error_line.ts";
import { alterQuotas, describeQuotas } from "../security/quotas.ts";
import { allTopics } from "../topics/topic_names.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";

const SET = 0;
const DELETE = 1;
const BROKERS = "brokers";
/** Kafka's names for where a value comes from, by number. */
const SOURCES = [
  "UNKNOWN",
  "DYNAMIC_TOPIC_CONFIG",
  "DYNAMIC_BROKER_CONFIG",
  "DYNAMIC_DEFAULT_BROKER_CONFIG",
  "STATIC_BROKER_CONFIG",
  "DEFAULT_CONFIG",
  "DYNAMIC_BROKER_LOGGER_CONFIG",
  "CLIENT_METRICS_CONFIG",
  "GROUP_CONFIG",
];
const DYNAMIC_SOURCES: ReadonlySet<number> = new Set([1, 2, 3, 6, 7, 8]);

/** `millrace configs`: the flags of kafka-configs. */
export const configsCommand: Command = {
  name: "configs",
  summary: "Describe and alter topic, broker and group configs, and user and client quotas.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    describe: { kind: "switch", help: "print configs that are set (with --all, defaults too)" },
    alter: { kind: "switch", help: "change configs: --add-config and --delete-config" },
    ...ENTITY_FLAGS,
    "add-config": {
      kind: "list",
      value: "K=V,K=[V,V]",
      help: "configs to set; put values that contain commas in brackets",
    },
    "add-config-file": { kind: "text", value: "FILE", help: "configs to set, as a properties file" },
    "delete-config": { kind: "list", value: "K,K", help: "configs to remove" },
    all: { kind: "switch", help: "with --describe: include default values" },
    json: { kind: "switch", help: "with --describe: print JSON" },
  },
  notes: `
Examples:
  millrace configs --describe --topic events --all
  millrace configs --alter --topic events --add-config retention.ms=86400000
  millrace configs --alter --entity-type brokers --entity-default --add-config message.max.bytes=2000000
  millrace configs --alter --user alice --add-config producer_byte_rate=1048576
  millrace configs --alter --user alice --add-config 'SCRAM-SHA-512=[password=SECRET]'`,
  run(flags, _positionals, terminal) {
    if (flags.switch("describe") === flags.switch("alter")) {
      throw new UsageError("give exactly one of --describe and --alter");
    }
    return withCluster(flags, (cluster) => {
      const entities = entitiesOf(flags);
      const isQuota = QUOTA_ENTITIES.has(entities[0]!.type);
      if (flags.switch("describe")) {
        return isQuota
          ? describeQuotas(cluster, entities, flags, terminal)
          : describeConfigs(cluster, entities[0]!, flags, terminal);
      }
      return isQuota
        ? alterQuotas(cluster, entities, flags, terminal)
        : alterConfigs(cluster, entities[0]!, flags, terminal);
    });
  },
};

async function alterConfigs(
  cluster: Cluster,
  entity: Entity,
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  const { type } = entity;
  if (entity.name === undefined) throw new UsageError("--alter needs --entity-name or --entity-default");
  if (entity.name === null && type !== BROKERS)
    throw new UsageError(`there are no default configs of ${type}`);
  const changes = changesOf(flags, terminal);
  const name = entity.name ?? "";
  const client = await responsible(cluster, type, name);
  // kafka-configs keeps Kafka's behaviour.
  if (type === BROKERS && flags.script === null) {
    const values = new Map([...changes.set, ...changes.remove.map((key) => [key, null] as const)]);
    const nodeId = name === "" ? (await allBrokers(cluster))[0]!.id : Number(name);
    const address = isLoopback(client.host) ? client.host : null;
    await refuseLockout(client, { nodeId, isForAll: name === "", values }, address);
  }
  const answer = await client.call(
    { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
    {
      resources: [
        {
          resourceType: CONFIG_RESOURCES.get(type)!,
          resourceName: name,
          configs: [
            ...[...changes.set].map(([key, value]) => ({ name: key, configOperation: SET, value })),
            ...changes.remove.map((key) => ({ name: key, configOperation: DELETE, value: null })),
          ],
        },
      ],
      validateOnly: false,
    },
  );
  const result = answer.responses[0]!;
  const refusal = withConfigHint(result.errorMessage, type, [...changes.set.keys(), ...changes.remove]);
  refuseError(result.errorCode, describeEntity(type, name), refusal);
  for (const key of unknownConfigs(type, changes.remove)) {
    terminal.error(warningLine(`--delete-config ${key}: no such config is known${configHint(type, key)}`));
  }
  const where = entity.name === null && flags.script !== null ? " in the cluster" : "";
  terminal.out(
    `Completed updating ${entity.name === null ? "default " : ""}config for ${describeEntity(type, name)}${where}.\n`,
  );
  return 0;
}

type DescribedConfig = ValueOf<typeof describeConfigsResponse>["results"][number]["configs"][number];

async function describeConfigs(
  cluster: Cluster,
  entity: Entity,
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  const all = flags.switch("all");
  const described = [];
  for (const name of await namesOf(cluster, entity)) {
    const client = await responsible(cluster, entity.type, name);
    const answer = await client.call(
      { request: describeConfigsRequest, response: describeConfigsResponse },
      {
        resources: [
          {
            resourceType: CONFIG_RESOURCES.get(entity.type)!,
            resourceName: name,
            configurationKeys: null,
          },
        ],
        includeSynonyms: true,
      },
    );
    const result = answer.results[0]!;
    if (flags.script !== null && result.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
      terminal.out(`The topic '${printable(name)}' doesn't exist and doesn't have dynamic config.\n`);
      continue;
    }
    refuseError(result.errorCode, describeEntity(entity.type, name), result.errorMessage);
    // kafka-configs leaves out what a topic inherits from the brokers' dynamic configs.
    const isInherited = ({ configSource }: DescribedConfig): boolean =>
      flags.script !== null && entity.type === "topics" && SOURCES[configSource] !== "DYNAMIC_TOPIC_CONFIG";
    const configs = result.configs.filter((one) => all || (isSetHere(one, entity.type, name) && !isInherited(one)));
    described.push({ type: entity.type, name, configs });
  }
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(described)}\n`);
    return 0;
  }
  for (const { configs, name } of described) {
    const isDefault = entity.type === BROKERS && name === "";
    const what = isDefault ? "Default" : all ? "All" : "Dynamic";
    const of = isDefault ? "brokers in the cluster" : describeEntity(entity.type, name);
    terminal.out(`${what} configs for ${of} are:\n${configs.map(configText).join("")}`);
  }
  return 0;
}

/** A broker's own value and that of all brokers are told apart; elsewhere everything dynamic counts. */
function isSetHere(config: DescribedConfig, type: string, name: string): boolean {
  if (type !== BROKERS) return DYNAMIC_SOURCES.has(config.configSource);
  const wanted =
    name === ""
      ? SOURCES.indexOf("DYNAMIC_DEFAULT_BROKER_CONFIG")
      : SOURCES.indexOf("DYNAMIC_BROKER_CONFIG");
  return config.configSource === wanted || config.synonyms.some(({ source }) => source === wanted);
}

function configText({ isSensitive, name, synonyms, value }: DescribedConfig): string {
  const list = synonyms.map(
    (each) => `${SOURCES[each.source] ?? each.source}:${each.name}=${each.value}`,
  );
  return `  ${printable(`${name}=${value} sensitive=${isSensitive} synonyms={${list.join(", ")}}`)}\n`;
}

async function namesOf(cluster: Cluster, { name, type }: Entity): Promise<string[]> {
  if (name === null) return [""];
  if (name !== undefined) return [name];
  if (type === "topics") return (await allTopics(cluster)).map((topic) => topic.name);
  if (type === BROKERS) return [...(await brokerIds(cluster)), ""];
  if (type === "broker-loggers") return brokerIds(cluster);
  const answer = await cluster.any(
    { request: listConfigResourcesRequest, response: listConfigResourcesResponse },
    { resourceTypes: [CONFIG_RESOURCES.get(type)!] },
  );
  refuseError(answer.errorCode, `the configs of ${type}`);
  return answer.configResources.map(({ resourceName }) => resourceName);
}

async function brokerIds(cluster: Cluster): Promise<string[]> {
  return (await allBrokers(cluster)).map(({ id }) => String(id));
}

/** What belongs to one broker is asked of that broker. */
async function responsible(cluster: Cluster, type: string, name: string) {
  const brokers = await allBrokers(cluster);
  const isOfOne = (type === BROKERS || type === "broker-loggers") && name !== "";
  if (isOfOne && !brokers.some(({ id }) => String(id) === name)) {
    throw new UsageError(
      `there is no broker ${name}: there are ${brokers.map(({ id }) => id).join(", ")}`,
    );
  }
  return cluster.broker(isOfOne ? Number(name) : brokers[0]!.id);
}

function describeEntity(type: string, name: string): string {
  return name === "" ? type : `${type.replace(/s$/, "")} ${printable(name)}`;
}
