/** The brokers that the clients run against, each as a user starts it. */
import { Trio } from "../nodes/trio.ts";
import { kafkaKind, millraceKind } from "../nodes/kinds.ts";
import type { Kind } from "../nodes/trio.ts";
import { createTopic, deleteTopic } from "../load/admin.ts";
import { bundledEntry, newDir } from "../load/targets.ts";
import { SIDE_NAMES } from "./table.ts";
import { KEYS, startSecured } from "../security/sides.ts";
import type { SecuredTarget } from "../security/sides.ts";

export const PARTITIONS = 6;

export interface Side {
  readonly name: string;
  /** The baseline side for this side's ratios, or null if this side is a baseline. */
  readonly peer: string | null;
  readonly servers: string;
  readonly tlsServers: string;
  readonly pids: readonly number[];
  createTopic(name: string): Promise<void>;
  deleteTopic(name: string): Promise<void>;
  kill(): Promise<void>;
}

export interface SidesOptions {
  readonly nodes: number;
  readonly properties: Readonly<Record<string, string>>;
  /** The entry point of another checkout, which then replaces Kafka as the baseline. */
  readonly otherEntry: string | undefined;
}

type Brokers = Omit<Side, "name" | "peer">;

/** Deleted topics leave the disk at once, on both sides. */
const COMMON = { "log.segment.delete.delay.ms": "100" };

export async function startSides({ nodes, otherEntry, properties }: SidesOptions): Promise<Side[]> {
  const millrace = async (entry: string, flush: "commit" | "os", own: SidesOptions["properties"]) =>
    nodes === 1
      ? single(await startSecured({ entry, flush }, "millrace", "SSL", { ...COMMON, ...own }))
      : trio(millraceKind(entry, { "flush.mode": flush, ...own }));
  const entry = process.env["MILLRACE_ENTRY"] ?? bundledEntry(newDir(null, "bundle"));
  const sides: Side[] = [];
  for (const flush of ["commit", "os"] as const) {
    const peer = otherEntry === undefined ? SIDE_NAMES.kafka : `other checkout, ${flush}`;
    sides.push({ name: SIDE_NAMES[flush], peer, ...(await millrace(entry, flush, properties)) });
    if (otherEntry !== undefined) sides.push({ name: peer, peer: null, ...(await millrace(otherEntry, flush, {})) });
  }
  if (otherEntry !== undefined) return sides;
  const kafka =
    nodes === 1 ? single(await startSecured({ entry }, "kafka", "SSL", COMMON)) : await trio(await kafkaKind());
  return [...sides, { name: SIDE_NAMES.kafka, peer: null, ...kafka }];
}

function single(target: SecuredTarget): Brokers {
  const { pid, port } = target;
  return {
    servers: `127.0.0.1:${port}`,
    tlsServers: `127.0.0.1:${target.securedPort}`,
    pids: [pid],
    createTopic: (name) => createTopic(port, { name, partitions: PARTITIONS, configs: {} }),
    deleteTopic: (name) => deleteTopic(port, name),
    kill: () => target.kill(),
  };
}

async function trio(kind: Kind): Promise<Brokers> {
  const cluster = await Trio.format({ ...kind, properties: { ...KEYS, ...kind.properties } });
  await cluster.makeWhole();
  return {
    servers: cluster.nodes.map(({ port }) => `127.0.0.1:${port}`).join(),
    tlsServers: cluster.tlsPorts.map((port) => `127.0.0.1:${port}`).join(),
    pids: cluster.nodes.map(({ pid }) => pid),
    createTopic: (name) => cluster.spread(name, PARTITIONS).then(() => cluster.makeWhole()),
    deleteTopic: (name) => deleteTopic(cluster.leader.port, name),
    kill: async () => void (await Promise.all(cluster.nodes.map((node) => node.kill()))),
  };
}
