import { assert } from "../base/assert.ts";
import type {
  FlagConfigName,
  ListConfigName,
  NumberConfigName,
  TextConfigName,
} from "./broker_config_table.ts";
import { BROKER_CONFIGS, REFUSED_BROKER_CONFIGS, findBrokerConfig, findServedConfig } from "./broker_config_table.ts";
import { ignoredConsumerAssignors } from "./assignor_names.ts";
import { isInertBrokerConfig } from "./broker_config_inert.ts";
import { isSecurityConfig } from "./broker_config_security.ts";
import { contradictionsOf } from "./broker_config_validation.ts";
import type { Contradiction } from "./broker_config_validation.ts";
import { cordonsBroker } from "./rebalance_config.ts";
import type { ConfigValue } from "./config_definition.ts";
import { ConfigSource, parseConfigValue } from "./config_definition.ts";
import { listOf, providersNamedIn } from "./config_providers.ts";
import { ineffectiveSecurity } from "./ineffective_security.ts";
import type { ListenerSettings } from "./listener.ts";
import { parseListeners } from "./listener.ts";
import type { LogConfig } from "./log_config.ts";
import { clusterRole, isMemberConfig } from "./member_config.ts";
import { unusableSecurity } from "./stored_security.ts";
import type { UnusableSettings } from "./stored_security.ts";
import type * as RemoteSettingsFile from "./remote_settings.ts";
import type { Findings, RemoteSettings } from "./remote_settings.ts";
import { TIERING_CONFIG, TIERING_CONFIGS, isPluginConfig } from "./tiering_config.ts";
import type { TopicConfigDefinition } from "./topic_config.ts";
import { DELETES_NOTHING, toLogConfig } from "./topic_config.ts";
import { isWithoutEffect } from "./without_effect.ts";
import { withMetadataDirectory } from "./metadata_directory.ts";

type Texts = ReadonlyMap<string, string>;
const NOTHING: Texts = new Map();

/** One value of one config, and where it stands. */
export interface ConfigSynonym {
  readonly name: string;
  readonly value: string;
  readonly source: ConfigSource;
}

export interface ParsedBrokerConfig {
  /** Null exactly when there are problems. */
  readonly config: BrokerConfig | null;
  /** One line each, fit for people. */
  readonly problems: readonly string[];
  /** Names that neither Kafka nor this broker knows: typing errors, most likely. */
  readonly unknown: readonly string[];
  /** Names that Kafka knows and that change nothing here. */
  readonly withoutEffect: readonly string[];
}

/**
 * Reads a server.properties: `overrides` (from the command line) win over `properties`. Every bad
 * value is reported in a line of its own.
 */
export function parseBrokerConfig(properties: Texts, overrides: Texts = NOTHING): ParsedBrokerConfig {
  const problems: string[] = [];
  const unknown: string[] = [];
  const withoutEffect: string[] = [];
  const misspelt: string[] = [];
  const strays: string[] = [];
  const kept = new Map<string, string>();
  const all = new Map([...properties, ...overrides]);
  const role = clusterRole({ effectiveText: (name) => all.get(name) ?? null });
  const isTiering = isTrue(all.get(TIERING_CONFIG));
  for (const [name, text] of all) {
    const definition = findServedConfig(name);
    const refused = REFUSED_BROKER_CONFIGS.get(name);
    if (definition !== undefined) {
      const parsed = parseConfigValue(definition, text);
      if (parsed.ok) kept.set(name, text.trim());
      else problems.push(parsed.reason);
      if (isWithoutEffect(name)) withoutEffect.push(name);
    } else if (refused !== undefined) {
      if (!refused.allowed.test(text.trim())) problems.push(`${name}=${text}: ${refused.reason}`);
    } else if (isPluginConfig(name)) {
      if (!isTiering) withoutEffect.push(name);
    } else if (name === TIERING_CONFIG || (isTiering && TIERING_CONFIGS.some((each) => each === name))) {
      const parsed = parseConfigValue(findBrokerConfig(name)!, text.trim() || "false");
      if (parsed.ok) kept.set(name, text.trim() || "false");
      else problems.push(parsed.reason);
    } else if (isSecurityConfig(name)) {
      const parsed = parseConfigValue(findBrokerConfig(name)!, text);
      if (parsed.ok) kept.set(name, text.trim());
      else misspelt.push(parsed.reason);
    } else if (isInertBrokerConfig(name)) {
      // Not judged, but described to clients.
      const inert = findBrokerConfig(name);
      const parsed = inert === undefined ? undefined : parseConfigValue(inert, text);
      if (parsed?.ok === true) kept.set(name, text.trim());
      if (name === "config.providers") continue; // its values were looked up before
      if (inert === undefined) strays.push(name);
      else if (role === "alone" || !isMemberConfig(name)) withoutEffect.push(name);
      else if (parsed?.ok === false) problems.push(parsed.reason);
    } else unknown.push(name);
  }
  const ofControllers = role === "controller" || role === "both";
  const opened = { ofClients: role !== "controller", ofControllers };
  const listeners = parseListeners(listenerTexts(kept), problems, opened);
  // Where all is in the clear, keys and users are of no use, and may be anything.
  if (listeners.security.size > 0) problems.push(...misspelt);
  else withoutEffect.push(...[...all.keys()].filter(isSecurityConfig));
  const plugin = new Map([...all].filter(([name]) => isPluginConfig(name)));
  const remote = isTiering ? remoteOf(all, role === "controller", { problems, unknown, withoutEffect }) : null;
  const config = new BrokerConfig({ ...NO_DYNAMIC, fixed: kept, listeners, plugin, remote, strays });
  problems.push(...config.contradictions().filter(({ isHarmful }) => isHarmful).map(({ text }) => text));
  return { config: problems.length === 0 ? config : null, problems, unknown, withoutEffect };
}

function isTrue(text: string | undefined): boolean {
  return text?.trim().toLowerCase() === "true";
}

/** A controller only has to know that brokers have a store. */
function remoteOf(all: Texts, isOnlyController: boolean, findings: Findings): RemoteSettings | null {
  const { BUCKET_NAME, FOLDER_ROOT, readRemoteSettings } = require("./remote_settings.ts") as typeof RemoteSettingsFile;
  const remote = readRemoteSettings(all, findings);
  if (remote === null && !isOnlyController) {
    findings.problems.push(`${TIERING_CONFIG}=true needs a store: set ${BUCKET_NAME} or ${FOLDER_ROOT}`);
  }
  return remote;
}

interface Layers {
  readonly plugin: Texts;
  readonly remote: RemoteSettings | null;
  readonly fixed: Texts;
  readonly dynamicDefault: Texts;
  readonly dynamicNode: Texts;
  readonly listeners: ListenerSettings;
  readonly leftOut: readonly string[];
  /** The names whose dynamic value would be in force if it had not been left out. */
  readonly skipped?: ReadonlySet<string>;
  /** Names behind listener.name.NAME. that nobody knows. */
  readonly strays: readonly string[];
}

const NO_DYNAMIC = { dynamicDefault: NOTHING, dynamicNode: NOTHING, leftOut: [] };

/**
 * BrokerConfig: what this node is configured to be. Immutable; a change made through the admin APIs
 * gives another one (`withDynamic`).
 *
 *   order   this node's dynamic values, then those of all nodes, then server.properties, then defaults
 *
 * Invariants:
 *  C1  every value of a known config parses: a dynamic one that does not is left out
 *  C2  only configs whose update mode allows it are taken from the dynamic layers, and names that nobody
 *      knows, which are described and nothing else
 *  C3  no dynamic value contradicts what else is in force: one that does is left out
 *
 * Owner: the Store. Errors: none; what is wrong was reported by `parseBrokerConfig`.
 */
export class BrokerConfig {
  readonly listeners: ListenerSettings;
  readonly #layers: Layers;
  readonly #parsed = new Map<string, ConfigValue | null>();
  /** What `withDynamic` gave last: a controller asks with the same values at each heartbeat. */
  #latest: { readonly ofAll: Texts; readonly ofNode: Texts; readonly config: BrokerConfig } | null = null;
  /** Of topics' own configs, which are replaced and never changed. */
  readonly #logConfigs = new WeakMap<Texts, LogConfig>();

  constructor(layers: Layers) {
    this.#layers = layers;
    this.listeners = layers.listeners;
  }

  /** Every config at its default. */
  static defaults(): BrokerConfig {
    const { config } = parseBrokerConfig(NOTHING);
    assert(config !== null, "the defaults must be valid");
    return config;
  }

  get nodeId(): number {
    const layers = this.#layers.fixed;
    return Number(layers.get("node.id") ?? layers.get("broker.id") ?? this.number("node.id"));
  }

  /** Null: this node has no tiered storage. */
  get remote(): RemoteSettings | null {
    return this.#layers.remote;
  }

  /** What `remote` was read from, with its secrets. They are none of `setNames`. */
  get pluginProperties(): Texts {
    return this.#layers.plugin;
  }

  /** Whether topics may be tiered. */
  get isTiering(): boolean {
    return isTrue(this.#layers.fixed.get(TIERING_CONFIG));
  }

  /** Whether server.properties or the command line says it, rather than the defaults. */
  isSet(name: string): boolean {
    return this.#layers.fixed.has(name);
  }

  /** The same, with what the admin APIs have set. */
  isSetAnywhere(name: string): boolean {
    const { dynamicDefault, dynamicNode, fixed } = this.#layers;
    return fixed.has(name) || dynamicNode.has(name) || dynamicDefault.has(name);
  }

  /** The same with one static value more. */
  withStatic(name: string, text: string): BrokerConfig {
    const fixed = new Map(this.#layers.fixed).set(name, text);
    return new BrokerConfig({ ...this.#layers, fixed });
  }

  /** The directory with the metadata log as written, or null when no data directory is configured. */
  get dataDirectory(): string | null {
    return this.dataDirectories[0] ?? null;
  }

  /** All data directories as written, that with the metadata log first. */
  get dataDirectories(): readonly string[] {
    return withMetadataDirectory(this.#logDirectories, this.text("metadata.log.dir"));
  }

  /** metadata.log.dir is none of log.dirs: the first of `dataDirectories` holds no partitions. */
  get isMetadataApart(): boolean {
    return this.dataDirectories.length > this.#logDirectories.length;
  }

  get #logDirectories(): readonly string[] {
    return (this.#value("log.dirs") ?? this.#value("log.dir") ?? []) as readonly string[];
  }

  number(name: NumberConfigName): number {
    return this.#required(name) as number;
  }

  /** What one listener has of its own, or null. */
  listenerNumber(listener: string, name: NumberConfigName): number | null {
    const text = this.effectiveText(`listener.name.${listener.toLowerCase()}.${name}`);
    return text === null ? null : Number(text);
  }

  flag(name: FlagConfigName): boolean {
    return this.#required(name) as boolean;
  }

  text(name: TextConfigName): string | null {
    return this.#value(name) as string | null;
  }

  list(name: ListConfigName): readonly string[] {
    return (this.#value(name) ?? []) as readonly string[];
  }

  /** The same static values under other dynamic ones, which may hold anything (C1, C2, C3). */
  withDynamic(dynamicDefault: Texts, dynamicNode: Texts): BrokerConfig {
    const latest = this.#latest;
    if (latest?.ofAll === dynamicDefault && latest.ofNode === dynamicNode) return latest.config;
    const config = this.#withDynamic(dynamicDefault, dynamicNode);
    this.#latest = { ofAll: dynamicDefault, ofNode: dynamicNode, config };
    return config;
  }

  #withDynamic(dynamicDefault: Texts, dynamicNode: Texts): BrokerConfig {
    const leftOut: string[] = [];
    const forAll = keepUsable(dynamicDefault, leftOut);
    const own = keepUsable(dynamicNode, leftOut);
    for (const { names, reason } of this.#unusable(new Map([...forAll, ...own]))) {
      leftOut.push(reason);
      for (const name of names) if (!own.delete(name)) forAll.delete(name);
    }
    for (;;) {
      const layers = { ...this.#layers, dynamicDefault: new Map(forAll), dynamicNode: new Map(own), leftOut };
      const isApplied = (name: string) => own.has(name) || (forAll.has(name) && !dynamicNode.has(name));
      const skipped = new Set([...dynamicDefault.keys(), ...dynamicNode.keys()].filter((name) => !isApplied(name)));
      const config = new BrokerConfig({ ...layers, skipped });
      const isDynamic = (name: string) => own.has(name) || forAll.has(name);
      const wrong = config.contradictions().find(({ names }) => names.some(isDynamic));
      if (wrong === undefined) return config;
      leftOut.push(wrong.text);
      for (const name of wrong.names) if (!own.delete(name)) forAll.delete(name);
    }
  }

  /** Of these stored values, the security settings that would break a listener or weaken it. */
  #unusable(stored: Texts): UnusableSettings[] {
    const { fixed, listeners } = this.#layers;
    if (listeners.security.size === 0) return [];
    const providers = listOf(fixed.get("config.providers"));
    const all = [...stored.keys()].filter(isSecurityConfig);
    // Taken as it stands, a placeholder would be a password that anybody can guess.
    const indirect = all.filter((name) =>
      providersNamedIn(stored.get(name)!).some((provider) => providers.includes(provider)));
    const textsWith = (applied: readonly string[]) => (name: string) =>
      (applied.includes(name) ? stored : fixed).get(name) ?? findBrokerConfig(name)?.fallback ?? null;
    const advice = "config providers are read only for the properties of the start: set the value itself";
    return [
      ...indirect.map((name) => ({ names: [name], reason: `${name}: ${advice}` })),
      ...unusableSecurity(listeners, all.filter((name) => !indirect.includes(name)), textsWith),
    ];
  }

  /** Settings that were taken and do not do what they seem to, a line for each. */
  get ineffective(): readonly string[] {
    const names = [...this.setNames, ...this.#layers.strays];
    const literal = [...this.setNames].filter((name) => providersNamedIn(this.effectiveText(name)!).length > 0)
      .map((name) => `${name} holds a \${...} placeholder as text: name its provider in config.providers`);
    const general = [...literal, ...ignoredConsumerAssignors(this.list("group.consumer.assignors"))];
    // Most starts set none of these, and need not load the table of all configs.
    if (!names.some((name) => /^(ssl|sasl|security|principal|listener\.name)\./.test(name))) return general;
    return [...general, ...ineffectiveSecurity(this, names)];
  }

  /** Why dynamic values are not in force although they were set, a line for each. */
  get leftOut(): readonly string[] {
    return this.#layers.leftOut;
  }

  /** What does not go together in this configuration. */
  contradictions(): Contradiction[] {
    return contradictionsOf(this);
  }

  /** What would not go together under these dynamic values if all of them were in force. */
  contradictionsUnder(dynamicDefault: Texts, dynamicNode: Texts): Contradiction[] {
    const layers = { dynamicDefault: keepUsable(dynamicDefault, []), dynamicNode: keepUsable(dynamicNode, []) };
    return new BrokerConfig({ ...this.#layers, ...layers }).contradictions();
  }

  /** The log's view of a topic that has these configs of its own. */
  logConfig(topicConfigs: Texts): LogConfig {
    const known = this.#logConfigs.get(topicConfigs);
    if (known !== undefined) return known;
    const config = toLogConfig({
      effective: (definition) => topicConfigs.get(definition.name) ?? this.topicDefault(definition),
    });
    this.#logConfigs.set(topicConfigs, config);
    return config;
  }

  /** The default of a topic config as the broker's configs give it, in the topic config's unit. */
  topicDefault(definition: TopicConfigDefinition): string | null {
    const safe = DELETES_NOTHING.get(definition.name);
    if (safe !== undefined && this.#layers.skipped?.has(definition.synonyms[0]!.name) === true) return safe;
    for (const layer of [this.#layers.dynamicNode, this.#layers.dynamicDefault, this.#layers.fixed]) {
      for (const synonym of definition.synonyms) {
        const text = layer.get(synonym.name);
        if (text !== undefined) return inTopicUnit(text, synonym.unitMs);
      }
    }
    return definition.fallback;
  }

  /** The values of these configs, the one in force first: by layer, and within it in the order given. */
  synonyms(names: readonly string[]): ConfigSynonym[] {
    const layers: readonly (readonly [Texts, ConfigSource])[] = [
      [this.#layers.dynamicNode, ConfigSource.DYNAMIC_BROKER],
      [this.#layers.dynamicDefault, ConfigSource.DYNAMIC_DEFAULT_BROKER],
      [this.#layers.fixed, ConfigSource.STATIC_BROKER],
    ];
    const found: ConfigSynonym[] = [];
    for (const [layer, source] of layers) {
      for (const name of names) {
        const value = layer.get(name);
        if (value !== undefined) found.push({ name, value, source });
      }
    }
    for (const name of names) {
      const value = findBrokerConfig(name)?.fallback ?? null;
      if (value !== null) found.push({ name, value, source: ConfigSource.DEFAULT });
    }
    return found;
  }

  /** The values set for all nodes while running. */
  get dynamicDefaults(): Texts {
    return this.#layers.dynamicDefault;
  }

  /** The names of all values that somebody set, in any layer. */
  get setNames(): ReadonlySet<string> {
    const { fixed, dynamicDefault, dynamicNode } = this.#layers;
    return new Set([...fixed.keys(), ...dynamicDefault.keys(), ...dynamicNode.keys()]);
  }

  /** The text in force, or null. */
  effectiveText(name: string): string | null {
    const { dynamicDefault, dynamicNode, fixed } = this.#layers;
    const set = dynamicNode.get(name) ?? dynamicDefault.get(name) ?? fixed.get(name);
    return set ?? findBrokerConfig(name)?.fallback ?? null;
  }

  #value(name: string): ConfigValue | null {
    const known = this.#parsed.get(name);
    if (known !== undefined) return known;
    const definition = BROKER_CONFIGS.get(name);
    assert(definition !== undefined, "no such broker config", name);
    const text = this.effectiveText(name);
    const parsed = text === null ? null : parseConfigValue(definition, text);
    const value = parsed?.ok === true ? parsed.value : null;
    this.#parsed.set(name, value);
    return value;
  }

  #required(name: string): ConfigValue {
    const value = this.#value(name);
    assert(value !== null, "a broker config without value", name);
    return value;
  }
}

/** C1 and C2. */
function keepUsable(dynamic: Texts, leftOut: string[]): Map<string, string> {
  const kept = new Map<string, string>();
  for (const [name, text] of dynamic) {
    const definition = findBrokerConfig(name);
    const parsed = definition === undefined ? null : parseConfigValue(definition, text);
    const refused = cordonsBroker(name, text) ? undefined : REFUSED_BROKER_CONFIGS.get(name);
    if (definition?.update === "read-only") leftOut.push(`${name}: set it in the properties of the start`);
    else if (parsed?.ok === false) leftOut.push(parsed.reason);
    else if (refused?.allowed.test(text.trim()) === false) leftOut.push(`${name}=${text}: ${refused.reason}`);
    else kept.set(name, text);
  }
  return kept;
}

/** Negative durations mean "for ever" in any unit. */
function inTopicUnit(text: string, unitMs: number): string {
  if (unitMs === 1) return text;
  const value = Number(text);
  return value < 0 ? "-1" : String(value * unitMs);
}

function listenerTexts(kept: Texts) {
  const text = (name: string) => kept.get(name) ?? BROKER_CONFIGS.get(name)!.fallback ?? "";
  const list = (name: string) =>
    text(name).split(",").map((part) => part.trim()).filter((part) => part !== "");
  return {
    listeners: list("listeners"),
    advertised: list("advertised.listeners"),
    controllerNames: list("controller.listener.names"),
    protocolMap: text("listener.security.protocol.map"),
    textOf: (name: string) => kept.get(name) ?? findBrokerConfig(name)?.fallback ?? null,
  };
}
