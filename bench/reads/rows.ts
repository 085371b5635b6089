/** The rows of the suite `reads`. A slice takes up to about five seconds on two cores. */

/** Reads.java's settings. A key with a dot is a property of the consumers. */
export type Settings = Readonly<Record<string, string | number>>;

export interface Topic {
  readonly name: string;
  readonly partitions: number;
  readonly recordBytes: number;
  readonly configs?: Readonly<Record<string, string>>;
}

interface Common {
  readonly name: string;
  readonly title: string;
  readonly topic: Topic;
  /** Each of the `groups` reads every record. Only a share group has several `members`. */
  readonly consumers: Settings & { readonly kind: "assign" | "group" | "share"; readonly groups: number };
}

/** The consumers stay for the whole row. In each slice a producer sends `burst` records at each of `ticks`. */
export interface TailRow extends Common {
  readonly steady: { readonly rate: number; readonly burst: number; readonly ticks: number };
}

/** The topic is written once, and new consumers read all of it in each slice. */
export interface BacklogRow extends Common {
  readonly backlog: Settings;
  /** The topic is on a cloud volume and not in the page cache, and a light producer runs with the consumers. */
  readonly isCold?: true;
}

export type Row = TailRow | BacklogRow;

export const COLD_MIB = 384;
const SEGMENT_MS = 600_000;
const COLD = {
  topic: { name: "cold", partitions: 1, recordBytes: 1_024 },
  // With the default of 16 KiB, a slice of Kafka's share group takes 40 s.
  backlog: { records: COLD_MIB * 1_024, batch: 256 * 1_024 },
  isCold: true,
} as const;

export const ROWS: readonly Row[] = [
  {
    name: "tail",
    title: "1,000 consumers tail one partition",
    topic: { name: "tail", partitions: 1, recordBytes: 1_024 },
    consumers: { kind: "assign", groups: 1_000 },
    // So few that each record gets its own fetch from every consumer, on a slow broker too.
    steady: { rate: 5, burst: 1, ticks: 20 },
  },
  {
    name: "groups",
    title: "100 groups tail 1,000 partitions",
    topic: { name: "groups", partitions: 1_000, recordBytes: 100 },
    consumers: { kind: "group", groups: 100 },
    steady: { rate: 1, burst: 100, ticks: 4 },
  },
  {
    name: "aborted",
    title: "`read_committed` past 20,000 aborted transactions",
    topic: { name: "aborted", partitions: 1, recordBytes: 100 },
    consumers: { kind: "assign", groups: 5, "isolation.level": "read_committed" },
    backlog: { transactions: 25_000 },
  },
  {
    name: "compacted",
    title: "a compacted topic",
    topic: {
      name: "compacted",
      partitions: 1,
      recordBytes: 1_024,
      configs: { "cleanup.policy": "compact", "segment.ms": String(SEGMENT_MS) },
    },
    consumers: { kind: "assign", groups: 80 },
    backlog: { records: 150_000, keys: 45_000, roll: 2 * SEGMENT_MS },
  },
  {
    name: "share-tail",
    title: "a share group without a backlog",
    topic: { name: "share-tail", partitions: 4, recordBytes: 1_024 },
    consumers: { kind: "share", groups: 1, members: 8 },
    steady: { rate: 1_000, burst: 1, ticks: 4_000 },
  },
  {
    name: "share-backlog",
    title: "share groups with a backlog",
    topic: { name: "share-backlog", partitions: 4, recordBytes: 1_024 },
    consumers: { kind: "share", groups: 1, members: 4 },
    backlog: { records: 300_000 },
  },
  { ...COLD, name: "cold", title: "a consumer reads from a cloud volume", consumers: { kind: "assign", groups: 1 } },
  {
    ...COLD,
    name: "cold-share",
    title: "a share group reads from a cloud volume",
    consumers: { kind: "share", groups: 1, members: 4 },
  },
];

export function isCold(row: Row): boolean {
  return "isCold" in row;
}
