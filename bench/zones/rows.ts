/** The workloads, and the syntax that selects them. */
import { UsageError } from "../../engine/core/model/errors.ts";
import { VOLUME_KINDS } from "./volume_kinds.ts";
import type { VolumeChoice } from "./volume_kinds.ts";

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
const STEADY_BULK = { ...USUAL, partitions: 30, recordBytes: 10_240 };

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
  ["many", { ...USUAL, partitions: 30, settings: "keys=1 producers=16" }],
  ["steady-2", { ...USUAL, partitions: 30, settings: "keys=1 rate=2000 producers=4 linger.ms=0" }],
  ["steady-30", { ...STEADY_BULK, settings: "keys=1 rate=3000 producers=4 consumers=1" }],
  ["steady-100", { ...STEADY_BULK, settings: "keys=1 rate=10000 producers=4 consumers=1" }],
  ["bulk-100", { ...STEADY_BULK, settings: `${BULK.settings} keys=1 rate=10000` }],
  ["transactions", { ...USUAL, settings: "transaction=10 keys=1 linger.ms=0" }],
  // The tool sets linger.ms to 1000; 5 is the library's default.
  ["rdkafka", { ...USUAL, client: "librdkafka", settings: "linger.ms=5" }],
]);

/** In records per second. Infinity if the producers send as fast as they can. */
export function offeredRate({ settings }: Workload): number {
  return Number(/\brate=(\d+)/.exec(settings)?.[1] ?? Infinity);
}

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
  readonly nodes: 1 | 3;
  /** Null: the machine's own disk. */
  readonly volume: VolumeChoice | null;
  /** Node 1 leads every partition, and the others only follow. */
  readonly hasOneLeader: boolean;
  /** If not 0, the load pauses this long, and the burst after the pause is measured. */
  readonly idleSeconds: number;
}

/** Returns the rows in the order in which they must run. */
export function parseRows(texts: readonly string[], isAllTls: boolean): Row[] {
  return (texts.length > 0 ? texts : [...WORKLOADS.keys()].map((name) => `${name}@2`))
    .map((text) => parseRow(text, isAllTls))
    .toSorted((one, other) => PATHS.indexOf(one.path) - PATHS.indexOf(other.path));
}

export function workloadCount(rows: readonly Row[]): number {
  return new Set(rows.map(({ name }) => name)).size;
}

/** Groups the rows that the same brokers can serve: those with equal node counts and file systems. */
export function setupsOf(rows: readonly Row[]): Row[][] {
  return [...Map.groupBy(rows, ({ nodes, volume }) => `${nodes} ${volume?.fileSystem}`).values()];
}

const KINDS = Object.keys(VOLUME_KINDS) as VolumeChoice["kind"][];
const SUFFIX = String.raw`tls|packets|limited|capped|one|leader|idle[1-9]\d*|${KINDS.join("|")}|xfs|1/[1-9]\d?`;
const ROW = new RegExp(String.raw`^([a-z\d-]+)@(\d{1,3}(?:\.\d+)?)((?::(?:${SUFFIX}))*)$`);

function parseRow(title: string, isAllTls: boolean): Row {
  const [, name = "", rtt, suffixText = ""] = ROW.exec(title) ?? [];
  const workload = WORKLOADS.get(name);
  if (workload === undefined) throw new UsageError(`${title}: write WORKLOAD@RTT_MS[:VARIANT...]`);
  const suffixes = suffixText.split(":");
  const rttMs = Number(rtt);
  const usualPath = rttMs === 0 ? "direct" : "proxy";
  const isCapped = suffixes.includes("capped");
  const row: Row = {
    title,
    name,
    workload,
    rttMs,
    path: suffixes.includes("packets") ? "packets" : usualPath,
    isTls: isAllTls || suffixes.includes("tls"),
    isLimited: isCapped || suffixes.includes("limited"),
    isCapped,
    nodes: suffixes.includes("one") ? 1 : 3,
    volume: parseVolume(title, suffixes),
    hasOneLeader: suffixes.includes("leader"),
    idleSeconds: numberAfter("idle", suffixes) ?? 0,
  };
  if (row.volume?.kind === "weak" && (row.nodes === 1 || row.idleSeconds > 0)) {
    throw new UsageError(`${title}: a weak volume is one of three under load, so leave out :one and :idle`);
  }
  if (workload.client !== "java" && row.idleSeconds > 0) {
    throw new UsageError(`${title}: only the Java workloads can pause for :idle`);
  }
  return row;
}

function parseVolume(title: string, suffixes: readonly string[]): VolumeChoice | null {
  const kinds = KINDS.filter((kind) => suffixes.includes(kind));
  const isXfs = suffixes.includes("xfs");
  const divisor = numberAfter("1/", suffixes);
  if (kinds.length === 1) return { kind: kinds[0]!, fileSystem: isXfs ? "xfs" : "ext4", divisor: divisor ?? 1 };
  if (kinds.length === 0 && !isXfs && divisor === null) return null;
  throw new UsageError(`${title}: name one volume of :${KINDS.join(", :")}`);
}

function numberAfter(prefix: string, suffixes: readonly string[]): number | null {
  const suffix = suffixes.find((one) => one.startsWith(prefix));
  return suffix === undefined ? null : Number(suffix.slice(prefix.length));
}
