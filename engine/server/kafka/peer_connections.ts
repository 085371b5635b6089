/** Recognizes connections from other brokers. This affects only admission and grants no permissions. */
import type { Store } from "../../cluster/store/store.ts";
import { readInt16 } from "../../core/base/int64.ts";
import type { Peers } from "../net/admission.ts";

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
  return { connectionsMax: () => store.image.brokers.size * (fetchers() + OTHER_CONNECTIONS), isPeer };
}

export function isPeer(start: Uint8Array): boolean | null {
  const textAt = CLIENT_ID_AT + 2;
  if (start.length < textAt) return null;
  const length = readInt16(start, CLIENT_ID_AT);
  if (length < 0 || length > CLIENT_ID_BYTES_MAX) return false;
  if (start.length < textAt + length) return null;
  return PEER_CLIENT_ID.test(String.fromCharCode(...start.subarray(textAt, textAt + length)));
}
