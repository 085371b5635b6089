import { DEDUPE_BYTES_PER_THREAD_MIN } from "./broker_config_cleaner.ts";
import type { ListConfigName, NumberConfigName, TextConfigName } from "./broker_config_table.ts";
import { ALL_GROUP_CONFIGS, GROUP_KINDS } from "./group_config.ts";
import { isLoopback } from "./listener.ts";
import type { ListenerSettings } from "./listener.ts";
import type { LogConfig } from "./log_config.ts";
import { isMember, memberProblems } from "./member_config.ts";
import { copyLagRefusal } from "./tiering_config.ts";

/** The effective config values that validation reads. */
export interface ConfigToValidate {
  readonly nodeId: number;
  readonly dataDirectory: string | null;
  readonly dataDirectories: readonly string[];
  readonly isMetadataApart: boolean;
  readonly listeners: ListenerSettings;
  /** The names of all explicitly set configs. */
  readonly setNames: ReadonlySet<string>;
  number(name: NumberConfigName): number;
  text(name: TextConfigName): string | null;
  list(name: ListConfigName): readonly string[];
  effectiveText(name: string): string | null;
  logConfig(topicConfigs: ReadonlyMap<string, string>): LogConfig;
}

/** Config values that are valid individually but conflict, or that lock out all clients. */
export interface Contradiction {
  readonly names: readonly string[];
  /** One line that says what to set. */
  readonly text: string;
  /** If false, this broker can start, though Kafka may not: it warns at startup and rejects only a dynamic change. */
  readonly isHarmful: boolean;
}

/**
 * Validates the effective configuration as a whole, at startup and before every dynamic change. `parseConfigValue`
 * validates individual values.
 */
export function contradictionsOf(config: ConfigToValidate): Contradiction[] {
  // The defaults are consistent, so a typical startup can skip parsing the group configs.
  const isAboutGroups = [...config.setNames].some((name) => name.startsWith("group."));
  return [
    ...directoryOf(config),
    ...nodeOf(config),
    ...timesOf(config),
    ...cleanerOf(config),
    ...connectionsOf(config),
    ...(isAboutGroups ? [...groupTimesOf(config), ...groupBoundsOf(config)] : []),
  ];
}

/** Returns the first conflict that a change introduces, or null. */
export function newContradiction(
  before: readonly Contradiction[],
  after: readonly Contradiction[],
): Contradiction | null {
  const known = new Set(before.map(({ text }) => text));
  return after.find(({ text }) => !known.has(text)) ?? null;
}

function harmful(names: readonly string[], text: string): Contradiction {
  return { names, text, isHarmful: true };
}

function* directoryOf(config: ConfigToValidate): Iterable<Contradiction> {
  const names = ["log.dirs", "log.dir"];
  if (config.dataDirectory === null && names.some((name) => config.setNames.has(name))) {
    yield harmful(names, "log.dirs is empty: name the data directory, as with --dir");
  }
  const isControllerOnly = config.effectiveText("process.roles")?.trim() === "controller";
  if (config.isMetadataApart && config.dataDirectories.length === 1 && !isControllerOnly) {
    const text = "metadata.log.dir holds only the metadata log: name a directory for partitions in log.dirs";
    yield harmful(["metadata.log.dir"], text);
  }
}

/** Validates the node ID and the quorum settings, for a single node or a cluster member. */
function* nodeOf(config: ConfigToValidate): Iterable<Contradiction> {
  const nodeId = config.effectiveText("node.id");
  const brokerId = config.effectiveText("broker.id");
  if (brokerId !== null && config.nodeId !== Number(brokerId)) {
    const text = `node.id=${nodeId} and broker.id=${brokerId} differ; set node.id alone`;
    yield harmful(["node.id", "broker.id"], text);
  }
  if (isMember(config)) {
    for (const [names, text] of memberProblems(config)) yield harmful(names, text);
    return;
  }
  const [voter] = config.list("controller.quorum.voters");
  const id = /^(\d+)@.+:\d+$/.exec(voter ?? "")?.[1];
  const names = ["controller.quorum.voters"];
  if (voter !== undefined && id === undefined) {
    yield harmful(names, `controller.quorum.voters=${voter} is not of the form id@host:port`);
  } else if (voter !== undefined && Number(id) !== config.nodeId) {
    const text = `the only voter must be this node, ${config.nodeId}`;
    yield harmful(names, `controller.quorum.voters=${voter}: ${text}`);
  }
}

const RETENTION = ["log.retention.ms", "log.retention.minutes", "log.retention.hours"];
const ROLL = ["log.roll.ms", "log.roll.hours"];
const JITTER = ["log.roll.jitter.ms", "log.roll.jitter.hours"];
const LAGS = ["log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"] as const;

function* timesOf(config: ConfigToValidate): Iterable<Contradiction> {
  const effective = config.logConfig(new Map());
  if (effective.retentionMs !== -1 && effective.retentionMs < 1) {
    yield harmful(RETENTION, "log.retention.ms must be unlimited (-1) or, greater than or equal to 1");
  }
  if (effective.segmentMs < 1) yield harmful(ROLL, "log.roll.ms must be greater than or equal to 1");
  if (effective.segmentJitterMs < 0) {
    yield harmful(JITTER, "log.roll.jitter.ms must be greater than or equal to 0");
  }
  const least = effective.minCompactionLagMs;
  const most = effective.maxCompactionLagMs;
  if (least > most) {
    const advice = "lower the one or raise the other";
    yield harmful(LAGS, `${LAGS[0]}=${least} must be at most ${LAGS[1]}=${most}: ${advice}`);
  }
  for (const unit of ["ms", "bytes"] as const) {
    const text = copyLagRefusal(effective, unit, "log.");
    if (text !== null) yield outside([`log.remote.copy.lag.${unit}`, `log.local.retention.${unit}`], text);
  }
}

function* cleanerOf(config: ConfigToValidate): Iterable<Contradiction> {
  const names = ["log.cleaner.dedupe.buffer.size", "log.cleaner.threads"] as const;
  const bytes = config.number(names[0]);
  const threads = config.number(names[1]);
  const least = DEDUPE_BYTES_PER_THREAD_MIN;
  if (threads === 0 || bytes / threads > least) return;
  yield harmful(names, `${names[0]}=${bytes}: must be more than ${least} for each of ${threads} threads`);
}

/** Also matches the per-listener forms. */
const NEVER_ZERO = /^(listener\.name\.[^.]+\.)?(max\.connections|max\.connection\.creation\.rate)$/;

/** Brackets around an IPv6 address are optional. */
export const ADDRESS_AND_COUNT = /^\s*(?:\[([\w%.:]+)\]|([\w%.:-]+))\s*:\s*(\d{1,10})\s*$/;

/** Rejects limits that block all connections, because reverting them would require a connection. */
function* connectionsOf(config: ConfigToValidate): Iterable<Contradiction> {
  for (const name of config.setNames) {
    if (!NEVER_ZERO.test(name) || Number(config.effectiveText(name)) >= 1) continue;
    const text = "no client could connect, not even to change it back: set at least 1";
    yield harmful([name], `${name}=${config.effectiveText(name)}: ${text}`);
  }
  yield* addressesOf(config);
}

function* addressesOf(config: ConfigToValidate): Iterable<Contradiction> {
  const names = ["max.connections.per.ip", "max.connections.per.ip.overrides"] as const;
  const [perAddress, overrides] = names;
  const counts = new Map<string, number>();
  const entries = config.setNames.has(overrides) ? config.effectiveText(overrides)!.split(",") : [];
  for (const entry of entries.map((text) => text.trim()).filter((text) => text !== "")) {
    const match = ADDRESS_AND_COUNT.exec(entry);
    if (match !== null) counts.set(match[1] ?? match[2]!, Number(match[3]));
    else yield harmful([overrides], `${overrides}: "${entry}" is not ADDRESS:COUNT, as in 10.0.0.1:5`);
  }
  const general = config.number(perAddress);
  if (general === 0 && ![...counts.values()].some((count) => count > 0)) {
    const text = `no client could connect: set at least 1, or list the allowed addresses in ${overrides}, as in 10.0.0.1:5`;
    yield harmful(names, `${perAddress}=0: ${text}`);
    return;
  }
  const hosts = config.listeners.listeners.map(({ host }) => host);
  const otherName = (host: string) => (host === "localhost" ? "127.0.0.1" : "localhost");
  const isBlocked = (host: string) => (counts.get(host) ?? counts.get(otherName(host)) ?? general) === 0;
  if (hosts.length === 0 || !hosts.every((host) => isLoopback(host) && isBlocked(host))) return;
  const text = `only this machine can connect, and would be shut out: allow ${hosts[0]} at least 1`;
  yield harmful(names, `${overrides}: ${text}`);
}

/** Rejects timeouts that would evict members that heartbeat on time, or prevent any member from joining. */
function* groupTimesOf(config: ConfigToValidate): Iterable<Contradiction> {
  for (const kind of GROUP_KINDS) {
    const names = [`group.${kind}.heartbeat.interval.ms`, `group.${kind}.session.timeout.ms`] as const;
    const heartbeat = config.number(names[0]);
    const session = config.number(names[1]);
    if (heartbeat < session) continue;
    const text = "members would be removed before their next heartbeat is due: set a shorter interval";
    yield harmful(names, `${names[0]}=${heartbeat} must be less than ${names[1]}=${session}: ${text}`);
  }
  const names = ["group.min.session.timeout.ms", "group.max.session.timeout.ms"] as const;
  const least = config.number(names[0]);
  const most = config.number(names[1]);
  if (least > most) {
    const text = "no member could join a classic group: lower the one or raise the other";
    yield harmful(names, `${names[0]}=${least} must be at most ${names[1]}=${most}: ${text}`);
  }
}

/** The bounds on per-group configs also apply to the broker's defaults. */
function* groupBoundsOf(config: ConfigToValidate): Iterable<Contradiction> {
  for (const { brokerDefault, maximum, minimum } of ALL_GROUP_CONFIGS.values()) {
    if (minimum === null && maximum === null) continue;
    const name = brokerDefault as NumberConfigName;
    const value = config.number(name);
    const least = minimum === null ? null : config.number(minimum);
    const most = maximum === null ? null : config.number(maximum);
    if (least !== null && most !== null && least > most) {
      const text = "no group could have a value of its own: lower the one or raise the other";
      yield harmful([minimum!, maximum!], `${minimum}=${least} must be at most ${maximum}=${most}: ${text}`);
    } else if (least !== null && value < least) {
      yield outside([name, minimum!], `${name}=${value} must be at least ${minimum}=${least}: set both`);
    } else if (most !== null && value > most) {
      yield outside([name, maximum!], `${name}=${value} must be at most ${maximum}=${most}: set both`);
    }
  }
  const names = ["group.share.max.share.sessions", "group.share.max.size"] as const;
  const sessions = config.number(names[0]);
  const size = config.number(names[1]);
  if (sessions >= size) return;
  yield outside(names, `${names[0]}=${sessions} must be at least ${names[1]}=${size}: set both`);
}

function outside(names: readonly string[], text: string): Contradiction {
  return { names, text, isHarmful: false };
}
