/** Changes the thread counts of a running Apache Kafka, so that several settings share one warm-up. */
import { describeConfigsRequest, describeConfigsResponse } from "../../engine/core/wire/api/32_describe_configs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { ask, eventually } from "../../test/support/node/nodes.ts";
import type { TrioNode } from "../nodes/trio.ts";

/** By property. */
export type ThreadCounts = Readonly<Record<string, number>>;

export const DEFAULT_THREADS: ThreadCounts = {
  "num.network.threads": 3,
  "num.io.threads": 8,
  "num.replica.fetchers": 1,
};
const BROKER_RESOURCE = 4;
const SET = 0;

/** Of a side `kafka` or `kafka:NETWORK:IO:FETCHERS`. Null for any other. */
export function threadCountsOf(side: string): ThreadCounts | null {
  if (side === "kafka") return DEFAULT_THREADS;
  if (!/^kafka(:[1-9]\d?){3}$/.test(side)) return null;
  const counts = side.split(":").slice(1);
  return Object.fromEntries(Object.keys(DEFAULT_THREADS).map((name, at) => [name, Number(counts[at])]));
}

/** Kafka lets one change at most double or halve a pool. */
export function stepsBetween(from: ThreadCounts, to: ThreadCounts): ThreadCounts[] {
  const entries = Object.entries(from);
  if (entries.every(([name, count]) => count === to[name])) return [];
  const next = Object.fromEntries(
    entries.map(([name, count]) => [name, Math.min(2 * count, Math.max(Math.ceil(count / 2), to[name]!))]),
  );
  return [next, ...stepsBetween(next, to)];
}

export async function changeThreads(nodes: readonly TrioNode[], from: ThreadCounts, to: ThreadCounts): Promise<void> {
  for (const step of stepsBetween(from, to)) await Promise.all(nodes.map((node) => setThreads(node, step)));
}

/** Both requests are repeated, because a network thread that stops closes its connections. */
async function setThreads({ id, port }: TrioNode, counts: ThreadCounts): Promise<void> {
  const broker = { resourceType: BROKER_RESOURCE, resourceName: String(id) };
  const configs = Object.entries(counts).map(([name, count]) => ({ name, configOperation: SET, value: `${count}` }));
  const change = { resources: [{ ...broker, configs }], validateOnly: false };
  await eventually(
    () => ask(port, incrementalAlterConfigsRequest, incrementalAlterConfigsResponse, change),
    ({ responses }) => responses[0]!.errorCode === 0,
  );
  const question = { resources: [{ ...broker, configurationKeys: Object.keys(counts) }] };
  await eventually(
    () => ask(port, describeConfigsRequest, describeConfigsResponse, question),
    ({ results }) =>
      results[0]!.configs.filter(({ name, value }) => Number(value) === counts[name]).length === configs.length,
  );
}
