/** Recognizes connections from other brokers. This affects only admission and grants no permissions. */
import type { Store } from "../../cluster/store/store.ts";
import { readInt16 } from "../../core/base/int64.ts";
import { parseJaas } from "../../core/config/jaas.ts";
import { quorumPlace } from "../../core/config/member_config.ts";
import type { ConfigTexts } from "../../core/config/member_config.ts";
import { USER } from "../../core/model/principal.ts";
import type { Peers, Standing } from "../net/reserve.ts";
import { ACT_IN_CLUSTER } from "../security/needs.ts";
import type { Access, Caller } from "./call.ts";

/** The client id follows the frame length, API key, version and correlation id. */
const CLIENT_ID_AT = 12;
const CLIENT_ID_BYTES_MAX = 64;
/** The client ids of Millrace's and Apache Kafka's brokers. */
const PEER_CLIENT_ID = /^broker-\d+(-fetcher-\d+|-txn-marker-sender)?$|^AddPartitionsManager-client-\d+$/;
/** In addition to its fetchers, a broker connects for transactions, share groups and repairs. */
const OTHER_CONNECTIONS = 8;

export function peersOf(store: Store): Peers | undefined {
  if (store.peers === null) return undefined;
  const fetchers = (): number => Number(store.config.effectiveText("num.replica.fetchers"));
  return {
    listener: quorumPlace(store.config).interBrokerListener,
    connectionsMax: () => store.image.brokers.size * (fetchers() + OTHER_CONNECTIONS),
    claimsToBePeer,
  };
}

export function claimsToBePeer(start: Uint8Array): boolean | null {
  const textAt = CLIENT_ID_AT + 2;
  if (start.length < textAt) return null;
  const length = readInt16(start, CLIENT_ID_AT);
  if (length < 0 || length > CLIENT_ID_BYTES_MAX) return false;
  if (start.length < textAt + length) return null;
  return PEER_CLIENT_ID.test(String.fromCharCode(...start.subarray(textAt, textAt + length)));
}

/**
 * Classifies a caller by its principal. Without an authorizer any principal may be a broker's, because each broker can
 * have its own.
 */
export function standingOf(caller: Caller, access: Access | null, config: ConfigTexts): Standing {
  if (access !== null) return access.permissionsOf({ caller }).has(ACT_IN_CLUSTER) ? "peer" : "client";
  const user = ownUser(config, caller.endpoint.listenerName);
  const { name, type } = caller.principal;
  return user === undefined || (type === USER && name === user) ? "peer" : "unknown";
}

/** The user name with which this broker authenticates to others, if it uses one. */
function ownUser(config: ConfigTexts, listener: string): string | undefined {
  const mechanism = config.effectiveText("sasl.mechanism.inter.broker.protocol");
  const key = `listener.name.${listener}.${mechanism}.sasl.jaas.config`.toLowerCase();
  const entry = parseJaas(config.effectiveText(key) ?? "");
  return typeof entry === "string" ? undefined : entry.options.get("username");
}
