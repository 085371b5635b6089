/** The workloads, and the syntax that selects them. */
import { UsageError } from "../../engine/core/model/errors.ts";

export interface Workload {
  readonly client: "java" | "librdkafka";
  readonly partitions: number;
  readonly recordBytes: number;
  /** NAME=VALUE words. Names with a dot are producer properties; Workload.java reads the others. */
  readonly settings: string;
}

const USUAL = { client: "java", partitions: 6, recordBytes: 1024, settings: "" } as const;
const BULK = { ...USUAL, recordBytes: 10_240, settings: "batch.size=1000000 linger.ms=10" };
const KEYED = { ...USUAL, partitions: 100, settings: "keys=1 producers=4 linger.ms=1" };

export const WORKLOADS: ReadonlyMap<string, Workload> = new Map<string, Workload>([
  ["defaults", USUAL],
  ["bulk", BULK],
  ["one-partition", { ...BULK, partitions: 1 }],
  ["bulk-consumed", { ...BULK, settings: `${BULK.settings} consumers=2` }],
  ["bulk-light", { ...BULK, settings: `${BULK.settings} light=200` }],
  ["keyed", KEYED],
  ["keyed-light", { ...KEYED, settings: `${KEYED.settings} light=200` }],
  ["keyed-consumed", { ...KEYED, settings: `${KEYED.settings} consumers=2` }],
  ["keyed-lz4", { ...KEYED, settings: `${KEYED.settings} compression.type=lz4` }],
  ["keyed-zstd", { ...KEYED, settings: `${KEYED.settings} compression.type=zstd` }],
  ["steady", { ...USUAL, settings: "rate=200 producers=2 consumers=1 linger.ms=0" }],
  ["steady-keyed", { ...USUAL, partitions: 100, settings: "keys=1 rate=4000 producers=4 consumers=2 linger.ms=1" }],
  ["transactions", { ...USUAL, settings: "transaction=10 keys=1 linger.ms=0" }],
  // The tool sets linger.ms to 1000; 5 is the library's default.
  ["rdkafka", { ...USUAL, client: "librdkafka", settings: "linger.ms=5" }],
]);

/** In the order in which rows run: a follower's open connection cannot be moved into the proxy. */
const PATHS = ["proxy", "packets", "direct"] as const;
export type Path = (typeof PATHS)[number];

export interface Row {
  readonly title: string;
  readonly name: string;
  readonly workload: Workload;
  readonly rttMs: number;
  readonly path: Path;
  readonly isTls: boolean;
  /** Each broker thread gets only a share of a core. */
  readonly isLimited: boolean;
  /** Each machine also has only a few such cores. */
  readonly isCapped: boolean;
}

/** Returns the rows in the order in which they must run. */
export function parseRows(texts: readonly string[], isAllTls: boolean): Row[] {
  return (texts.length > 0 ? texts : [...WORKLOADS.keys()].map((name) => `${name}@2`))
    .map((text) => parseRow(text, isAllTls))
    .toSorted((one, other) => PATHS.indexOf(one.path) - PATHS.indexOf(other.path));
}

function parseRow(title: string, isAllTls: boolean): Row {
  const [, name = "", rtt, suffixes = ""] =
    /^([a-z\d-]+)@(\d{1,3}(?:\.\d+)?)((?::tls|:packets|:limited|:capped)*)$/.exec(title) ?? [];
  const workload = WORKLOADS.get(name);
  if (workload === undefined) throw new UsageError(`${title}: write WORKLOAD@RTT_MS[:tls][:packets][:limited|:capped]`);
  const rttMs = Number(rtt);
  const usualPath = rttMs === 0 ? "direct" : "proxy";
  const path = suffixes.includes(":packets") ? "packets" : usualPath;
  const isTls = isAllTls || suffixes.includes(":tls");
  const isCapped = suffixes.includes(":capped");
  return { title, name, workload, rttMs, path, isTls, isLimited: isCapped || suffixes.includes(":limited"), isCapped };
}
