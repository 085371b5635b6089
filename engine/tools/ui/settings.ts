import { refuseError } from "../../cluster/client/coordinators.ts";
import { FIXED } from "../../cluster/metadata/broker_changes.ts";
import { configsOfBroker } from "../../cluster/metadata/configs/broker_configs.ts";
import { ConfigResourceType } from "../../cluster/metadata/image.ts";
import { findBrokerConfig } from "../../core/config/broker_config_table.ts";
import { ConfigSource } from "../../core/config/config_definition.ts";
import { plainNumber } from "../../core/config/typed_quantity.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../core/wire/api/32_describe_configs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../core/wire/api/44_incremental_alter_configs.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { within } from "../../io/async/wait.ts";
import { sha256 } from "../../io/crypto/sha256.ts";
import { ALTER_CLUSTER_CONFIGS, ALTER_TOPIC_CONFIGS } from "../../server/security/needs.ts";
import { DESCRIBE_CLUSTER_CONFIGS, DESCRIBE_TOPIC_CONFIGS } from "../../server/security/needs.ts";
import type { Client } from "../../cluster/client/client.ts";
import { unlessSilent } from "../client/broker_probe.ts";
import { refuseLockout } from "../client/connection_lockout.ts";
import type { ApiRequest } from "./browser/api.ts";
import type { Resource, Setting, SettingChange, SettingPlan } from "./browser/settings_api.ts";
import { brokersOf } from "./nodes.ts";
import { Refusal, asBadRequest } from "./refusal.ts";
import { requirePermission } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { risksOfChange } from "./setting_risks.ts";

/** Indexed by Kafka's config source id. */
const SOURCES = ["unknown", "topic", "broker", "cluster", "at start", "default"];
const SET = 0;
const DELETE = 1;
/** A broker holds a change back until it reaches a controller. */
const VALIDATION_MS_MAX = 10_000;
/** Brokers take these only as a default for all. */
const CLUSTER_ONLY: ReadonlySet<string> = new Set(["max.partitions", "min.insync.replicas"]);

type Overrides = ReadonlyMap<string, Setting["overrides"]>;
type Described = ValueOf<typeof describeConfigsResponse>["results"][number]["configs"][number];

export async function listSettings(context: RequestContext, resource: Resource): Promise<Setting[]> {
  if (resource.kind === "topic") requirePermission(context, DESCRIBE_TOPIC_CONFIGS, resource.name);
  else requirePermission(context, DESCRIBE_CLUSTER_CONFIGS);
  // Kafka describes only what is set for the cluster, so its other values are taken from this node.
  const described = wireResourceOf(
    resource.kind === "cluster" ? { kind: "broker", name: String(context.broker.store.nodeId) } : resource,
  );
  const { results } = await atOwner(context, resource, "", (client) =>
    client.call(
      { request: describeConfigsRequest, response: describeConfigsResponse },
      { resources: [{ ...described, configurationKeys: null }], includeDocumentation: true, includeSynonyms: true },
    ),
  );
  refuseError(results[0].errorCode, resource.name, results[0].errorMessage);
  const overrides: Overrides = resource.kind === "cluster" ? overridesOf(context) : new Map();
  return results[0].configs
    .map((config) => settingOf(resource, config, overrides.get(config.name) ?? []))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}

function settingOf({ kind }: Resource, config: Described, ofBrokers: Setting["overrides"]): Setting {
  const { documentation: help, isSensitive, name, synonyms } = config;
  const isOverridden = kind === "cluster" && config.configSource === ConfigSource.DYNAMIC_BROKER;
  const shared = synonyms.find((each) => each.name === name && each.source > ConfigSource.DYNAMIC_BROKER);
  const value = isOverridden ? (shared?.value ?? null) : config.value;
  const source = isOverridden ? (shared?.source ?? ConfigSource.DEFAULT) : config.configSource;
  const overrides = ofBrokers.map((own) => ({ node: own.node, value: isSensitive ? null : own.value }));
  const scope = kind === "topic" ? kind : scopeOf(kind, config);
  return { name, value, source: SOURCES[source] ?? "unknown", scope, overrides, isSensitive, help };
}

function scopeOf(kind: "broker" | "cluster", { name, readOnly }: Described): Setting["scope"] {
  if (readOnly || FIXED.has(name)) return "start";
  if (CLUSTER_ONLY.has(name)) return "cluster";
  return findBrokerConfig(name)?.update === "per-broker" ? "broker" : kind;
}

/** By the name of a setting: the brokers on which it differs from the cluster's. */
function overridesOf({ broker, image }: RequestContext): Overrides {
  const all = brokersOf(broker.store).flatMap(({ id }) =>
    Array.from(configsOfBroker(image, id), ([name, value]) => ({ name, node: id, value })),
  );
  return Map.groupBy(all, ({ name }) => name);
}

/** Rejects what the broker would reject, and what could not be taken back. */
export async function planSetting(context: RequestContext, typed: SettingChange): Promise<SettingPlan> {
  const { kind, name, setting } = typed;
  if (kind === "topic") requirePermission(context, ALTER_TOPIC_CONFIGS, name);
  else requirePermission(context, ALTER_CLUSTER_CONFIGS);
  const value = typed.value === null ? null : String(plainNumber(setting, typed.value) ?? typed.value);
  const change = { ...typed, value };
  await within(context.clock, VALIDATION_MS_MAX, alter(context, change, true), () => {
    throw new Refusal("away", "no controller responds, so nothing can be changed now: see the Cluster view");
  });
  if (kind !== "topic") await requireWayBack(context, change);
  const keepers = kind === "cluster" ? (overridesOf(context).get(setting) ?? []).map(({ node }) => node) : [];
  const before = (await listSettings(context, change)).find((each) => each.name === setting)?.value ?? null;
  const risks = await risksOfChange(context, change);
  // The counts are left out, because they grow with every message that expires.
  const harms = risks.map((risk) => (risk.kind === "other" ? risk.text : risk.kind));
  const topicId = kind === "topic" ? context.image.topic(name)?.id : null;
  return { before, value, keepers, risks, stamp: sha256(JSON.stringify([topicId, before, keepers, harms])) };
}

async function requireWayBack(context: RequestContext, change: SettingChange): Promise<void> {
  const values = new Map([[change.setting, change.value]]);
  const ofBroker = { nodeId: ownerOf(context, change), isForAll: change.kind === "cluster", values };
  const address = ofBroker.nodeId === context.broker.store.nodeId ? context.link.ownAddress : null;
  await atOwner(context, change, "", (client) => refuseLockout(client, ofBroker, address)).catch(asBadRequest);
}

export async function changeSetting(context: RequestContext, change: ApiRequest<"set">): Promise<void> {
  const { risks, stamp, value } = await planSetting(context, change);
  if ((change.stamp ?? stamp) !== stamp) {
    throw new Refusal("conflict", "nothing was saved: the setting or its effect has changed since this preview");
  }
  if (risks.length > 0 && change.acceptsRisks !== true) {
    throw new Refusal("conflict", "this change can delete messages or lock clients out: check it again, and accept it");
  }
  await alter(context, { ...change, value }, false);
}

async function alter(context: RequestContext, change: SettingChange, validateOnly: boolean): Promise<void> {
  const { setting: name, value } = change;
  const configs = [{ name, configOperation: value === null ? DELETE : SET, value }];
  const { responses } = await atOwner(context, change, "changes", (client) =>
    client.call(
      { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
      { resources: [{ ...wireResourceOf(change), configs }], validateOnly },
    ),
  );
  refuseError(responses[0].errorCode, name, responses[0].errorMessage);
}

function wireResourceOf({ kind, name }: Resource): { resourceType: number; resourceName: string } {
  const resourceType = kind === "topic" ? ConfigResourceType.TOPIC : ConfigResourceType.BROKER;
  return { resourceType, resourceName: kind === "cluster" ? "" : name };
}

/** A broker's settings must be requested from that broker. */
function ownerOf({ broker }: RequestContext, { kind, name }: Resource): number {
  if (kind !== "broker") return broker.store.nodeId;
  if (brokersOf(broker.store).some(({ id }) => String(id) === name)) return Number(name);
  throw new Refusal("missing", `there is no node ${name}`);
}

/** Changes use a connection of their own, because one that is held back delays all that follows it. */
function atOwner<Result>(
  context: RequestContext,
  resource: Resource,
  connection: "" | "changes",
  work: (client: Client) => Promise<Result>,
): Promise<Result> {
  const { clock, cluster } = context;
  const id = ownerOf(context, resource);
  return unlessSilent(cluster, clock, id, () => cluster.broker(id, connection).then(work));
}
