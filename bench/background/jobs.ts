/** The background jobs of suites/background.ts. Each works on the topic `history`, which is not in the page cache. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import { ask } from "../../test/support/node/nodes.ts";
import { scrape } from "../../test/support/scrape.ts";
import { MIB, until } from "../tiered/tools.ts";
import { HISTORY } from "./site.ts";
import type { Layout, Site } from "./site.ts";

export interface Job extends Layout {
  /** `start` has a volume without limits, to get past a first phase. */
  readonly skipsAhead?: boolean;
  start(site: Site): Promise<unknown>;
  /** How many bytes of the history it has done. */
  progress(site: Site): Promise<number> | number;
}

export const JOBS: Readonly<Record<string, Job>> = {
  alone: { historyOn: null, start: () => Promise.resolve(), progress: () => 0 },
  compaction: {
    historyOn: "volume",
    properties: { "log.cleaner.backoff.ms": "100" },
    skipsAhead: true,
    // It reads the keys first. The slice begins when it writes.
    async start(site) {
      await site.configure(HISTORY, { "cleanup.policy": "compact", "segment.bytes": String(2 ** 30) });
      await until(() => Promise.resolve(cleanedBytes(site) > 0), 10);
    },
    progress: cleanedBytes,
  },
  scrub: {
    historyOn: "volume",
    start: (site) => site.configure(null, { "log.scrub.interval.ms": "1000" }),
    progress: async ({ metricsPort }) =>
      [...(await scrape(metricsPort))].find(([name]) => name.startsWith("millrace_scrub_read_bytes_total"))![1],
  },
  "move-out": {
    historyOn: "volume",
    has: "directory",
    start: (site) => site.move(HISTORY, site.otherDir),
    progress: (site) => historyBytes(site.otherDir),
  },
  "move-in": {
    historyOn: "other",
    has: "directory",
    start: (site) => site.move(HISTORY, site.dir),
    progress: (site) => historyBytes(site.dir),
  },
  "replica-out": {
    historyOn: "volume",
    has: "node",
    start: (site) => replicate(site, site.nodeIds),
    progress: (site) => historyBytes(site.otherDir),
  },
  "replica-in": {
    historyOn: "other",
    has: "node",
    start: (site) => replicate(site, site.nodeIds.toReversed()),
    progress: (site) => historyBytes(site.dir),
  },
  upload: {
    historyOn: "volume",
    has: "remote",
    properties: { "remote.log.manager.task.interval.ms": "100" },
    skipsAhead: true,
    async start(site) {
      await site.configure(HISTORY, { "remote.storage.enable": "true" });
      await until(() => Promise.resolve(bytesBelow(site.otherDir) > MIB), 10);
    },
    // The store grows by a segment at a time.
    progress: (site) => site.readBytes,
  },
  backup: {
    historyOn: "volume",
    start: (site) => Promise.resolve(site.startBackup()),
    progress: (site) => bytesBelow(site.otherDir),
  },
};

function cleanedBytes({ dir }: Site): number {
  return bytesBelow(join(dir, `${HISTORY}-0`), ".log.cleaned");
}

function replicate({ port }: Site, replicas: readonly number[]): Promise<unknown> {
  const topics = [{ name: HISTORY, partitions: [{ partitionIndex: 0, replicas }] }];
  return ask(port, alterPartitionReassignmentsRequest, alterPartitionReassignmentsResponse, { topics });
}

function historyBytes(dir: string): number {
  const folders = readdirSync(dir).filter((name) => name.startsWith(HISTORY));
  return folders.reduce((sum, name) => sum + bytesBelow(join(dir, name)), 0);
}

function bytesBelow(dir: string, suffix = ""): number {
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(suffix));
  return names.reduce((sum, name) => sum + (statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}
