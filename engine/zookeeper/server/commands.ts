/** The four-letter words. Tools parse these texts, so their lines and order are ZooKeeper's. */
import { releaseVersion } from "../../io/system/version.ts";
import type { Followers } from "../quorum/znode_voter.ts";
import type { Tree } from "../tree/tree.ts";
import type { Traffic } from "./traffic.ts";

export interface ServerStatus {
  /** Null if the server has no leader. */
  readonly mode: "standalone" | "leader" | "follower" | "observer" | null;
  readonly tree: Tree;
  readonly zxid: number;
  readonly traffic: Traffic;
  readonly sessionCount: number;
  readonly watchCount: number;
  readonly outstanding: number;
  readonly uptimeMs: number;
  readonly voterCount: number;
  /** Null unless this server leads. */
  readonly followers: Followers | null;
  readonly clients: readonly { readonly address: string; readonly inFlight: number }[];
  readonly settings: readonly (readonly [string, string | number])[];
}

/** Clients choose features by the number, and go-zookeeper needs the date in this form. */
const VERSION = `3.9.0-millrace-${releaseVersion().replaceAll(".", "-")}, built on 01/01/2026 00:00 GMT`;
const NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n";

const COMMANDS: Readonly<Record<string, (status: ServerStatus) => string>> = {
  ruok: () => "imok",
  isro: ({ mode }) => (mode === null ? "null" : "rw"),
  envi: () => lines(["Environment:", `zookeeper.version=${VERSION}`, `millrace.version=${releaseVersion()}`]),
  conf: whenServing(({ settings }) => settings.map(([name, value]) => `${name}=${value}`)),
  srvr: whenServing((status) => [`Zookeeper version: ${VERSION}`, ...summary(status)]),
  stat: whenServing((status) => [
    `Zookeeper version: ${VERSION}`,
    "Clients:",
    ...status.clients.map(({ address, inFlight }) => ` /${address}[1](queued=${inFlight})`),
    "",
    ...summary(status),
  ]),
  mntr: whenServing((status) => Object.entries(measures(status)).map(([name, value]) => `zk_${name}\t${value}`)),
};

const OTHERS: readonly string[] = [
  "cons",
  "crst",
  "dirs",
  "dump",
  "gtmk",
  "hash",
  "srst",
  "stmk",
  "wchc",
  "wchp",
  "wchs",
];

/** `allowed`: 4lw.commands.whitelist. Returns null if the word is not a command. */
export function runCommand(word: string, allowed: readonly string[], status: () => ServerStatus): string | null {
  if (OTHERS.includes(word)) return `${word} is not supported: there are ${Object.keys(COMMANDS).join(", ")}.\n`;
  if (!Object.hasOwn(COMMANDS, word)) return null;
  const isAllowed = word === "srvr" || allowed.includes(word) || allowed.includes("*");
  return isAllowed ? COMMANDS[word]!(status()) : `${word} is not executed because it is not in the whitelist.\n`;
}

function whenServing(linesOf: (status: ServerStatus) => readonly string[]): (status: ServerStatus) => string {
  return (status) => (status.mode === null ? NOT_SERVING : lines(linesOf(status)));
}

function lines(texts: readonly string[]): string {
  return `${texts.join("\n")}\n`;
}

/** ZooKeeper counts the root twice. */
function nodeCount(tree: Tree): number {
  return tree.size + 1;
}

function summary({ clients, mode, outstanding, traffic, tree, zxid }: ServerStatus): string[] {
  const { average, max, min } = traffic.latency;
  return [
    `Latency min/avg/max: ${min}/${average}/${max}`,
    `Received: ${traffic.received}`,
    `Sent: ${traffic.sent}`,
    `Connections: ${clients.length}`,
    `Outstanding: ${outstanding}`,
    `Zxid: 0x${zxid.toString(16)}`,
    `Mode: ${mode}`,
    `Node count: ${nodeCount(tree)}`,
  ];
}

/** Uses ZooKeeper's metric names, for both `mntr` and Prometheus. */
export function measures(status: ServerStatus): Record<string, string | number | null> {
  const { followers, traffic, tree } = status;
  const { average, max, min } = traffic.latency;
  return {
    version: VERSION,
    server_state: status.mode,
    avg_latency: average,
    max_latency: max,
    min_latency: min,
    packets_received: traffic.received,
    packets_sent: traffic.sent,
    num_alive_connections: status.clients.length,
    outstanding_requests: status.outstanding,
    znode_count: nodeCount(tree),
    watch_count: status.watchCount,
    ephemerals_count: tree.ephemeralCount,
    approximate_data_size: tree.dataBytes,
    global_sessions: status.sessionCount,
    quorum_size: status.voterCount,
    uptime: Math.round(status.uptimeMs),
    ...(followers !== null && {
      learners: followers.connected,
      followers: followers.connected, // its name before ZooKeeper 3.6
      synced_followers: followers.syncedVoters,
      synced_non_voting_followers: 0,
      synced_observers: followers.syncedObservers,
      pending_syncs: 0, // a sync is an ordinary entry
    }),
  };
}
