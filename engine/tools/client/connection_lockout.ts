/** Refuses connection limits under which the commands and the web UI could not connect to take them back. */
import type { Client } from "../../cluster/client/client.ts";
import { ADDRESS_AND_COUNT } from "../../core/config/broker_config_validation.ts";
import { ConfigSource } from "../../core/config/config_definition.ts";
import { canonicalHost, parseListener } from "../../core/config/listener.ts";
import { UsageError } from "../../core/model/errors.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../core/wire/api/32_describe_configs.ts";

/** A user of the web UI holds about a dozen connections to a broker, and a command up to seven. */
const CONNECTIONS_MIN = 20;
const TOTAL = "max.connections";
const PER_ADDRESS = "max.connections.per.ip";
const OVERRIDES = "max.connections.per.ip.overrides";
const BROKER_RESOURCE = 4;

export interface BrokerChange {
  /** The broker that the client is connected to. */
  readonly nodeId: number;
  /** The change is to the default of all brokers. */
  readonly isForAll: boolean;
  /** Null deletes a config. */
  readonly values: ReadonlyMap<string, string | null>;
}

type Values = (name: string) => string | null;

/** `address` is the one that the broker sees the operator connect from, if that is known. Throws UsageError. */
export async function refuseLockout(client: Client, change: BrokerChange, address: string | null): Promise<void> {
  if (!change.values.keys().some((name) => name.includes(TOTAL))) return;
  const { results } = await client.call(
    { request: describeConfigsRequest, response: describeConfigsResponse },
    {
      resources: [{ resourceType: BROKER_RESOURCE, resourceName: String(change.nodeId), configurationKeys: null }],
      includeSynonyms: true,
    },
  );
  const configs = new Map(results[0]!.configs.map((config) => [config.name, config]));
  const layer = change.isForAll ? ConfigSource.DYNAMIC_DEFAULT_BROKER : ConfigSource.DYNAMIC_BROKER;
  // This broker's own values would hide what a default does to the others.
  const layersOf = (name: string) =>
    (configs.get(name)?.synonyms ?? []).filter((each) => each.name === name && each.source >= layer);
  const before: Values = (name) => layersOf(name)[0]?.value ?? null;
  const after: Values = (name) =>
    change.values.has(name)
      ? (change.values.get(name) ?? layersOf(name).find(({ source }) => source > layer)?.value ?? null)
      : before(name);
  const limit = connectionsLeft(after, address);
  if (limit.count >= Math.min(CONNECTIONS_MIN, connectionsLeft(before, address).count)) return;
  const harm = "would lock out the commands and the web UI, which could then not take it back";
  const exception = limit.name === PER_ADDRESS ? `, or allow your address as many in ${OVERRIDES}` : "";
  throw new UsageError(`${limit.name}: a limit of ${limit.count} ${harm}: set at least ${CONNECTIONS_MIN}${exception}`);
}

interface Limit {
  readonly name: string;
  readonly count: number;
}

/** Returns the tightest limit on the operator. A value that is no number is left for the broker to reject. */
function connectionsLeft(valueOf: Values, address: string | null): Limit {
  const limitOf = (name: string): Limit => {
    const text = valueOf(name)?.trim() ?? "";
    return { name, count: /^\d+$/.test(text) ? Number(text) : Infinity };
  };
  const ofListeners = listenersOf(valueOf).map((name) => limitOf(`listener.name.${name.toLowerCase()}.${TOTAL}`));
  const overrides = (valueOf(OVERRIDES) ?? "").split(",").flatMap((entry) => {
    const match = ADDRESS_AND_COUNT.exec(entry);
    return match === null ? [] : { name: OVERRIDES, host: match[1] ?? match[2]!, count: Number(match[3]) };
  });
  const ofAddress =
    address === null
      ? widest([limitOf(PER_ADDRESS), ...overrides])
      : (overrides.findLast(({ host }) => canonicalHost(host) === canonicalHost(address)) ?? limitOf(PER_ADDRESS));
  const limits = [limitOf(TOTAL), ofAddress, ...(ofListeners.length > 0 ? [widest(ofListeners)] : [])];
  return limits.reduce((one, other) => (other.count < one.count ? other : one));
}

function widest(limits: readonly Limit[]): Limit {
  return limits.reduce((one, other) => (other.count > one.count ? other : one));
}

/** Returns the names of the listeners that clients can use. */
function listenersOf(valueOf: Values): string[] {
  const listOf = (name: string): string[] => (valueOf(name) ?? "").split(",").map((part) => part.trim());
  const ofControllers = listOf("controller.listener.names");
  return listOf("listeners")
    .flatMap((text) => parseListener(text)?.name ?? [])
    .filter((name) => !ofControllers.includes(name));
}
