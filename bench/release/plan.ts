/** What a release measures, and where the manual shows it. */
import type { ClientRow } from "../clients/table.ts";
import { readsTable } from "../reads/table.ts";
import { markdownTable } from "../table.ts";
import type { Table } from "../table.ts";
import { clientsSummary } from "./client_tables.ts";
import { failuresTable } from "./failure_table.ts";
import type { SingleNode } from "./rows.ts";
import { largeClusterTable, operationsTable } from "./scale_tables.ts";
import { embeddedTable, singleNodeText } from "./single_node_tables.ts";
import { VOLUME_ROWS, volumesTable } from "./volume_table.ts";
import { ZONE_ROWS, zonesTable } from "./zone_tables.ts";

export interface Section {
  /** Of the marks between which it stands. */
  readonly name: string;
  readonly page: string;
  /** `results` is the path from the page to the raw data and the charts, with a final slash. */
  readonly text: (data: never, results: string) => string;
}

export interface PlannedMeasurement {
  readonly name: string;
  /** What follows `bun bench/run.ts`. */
  readonly command: readonly string[];
  /** On two cores. */
  readonly minutes: number;
  readonly sections: readonly Section[];
}

const KAFKA = "docs/performance/kafka.md";
const FEATURES = "docs/performance/features.md";
const EMBEDDED = "docs/performance/embedded.md";
const STREAMS = "docs/performance/streams.md";
const DETAILS = "docs/reference/benchmark-results.md";
const COSTS = "docs/internals/costs.md";

const ownTable = ({ table }: { table: Table }): string => markdownTable(table.header, table.rows);
const clientsText = ({ rows }: { rows: ClientRow[] }): string => clientsSummary(rows);

function plan(
  name: string,
  minutes: number,
  command: string,
  page: string,
  text: Section["text"] = ownTable,
): PlannedMeasurement {
  return { name, minutes, command: command.split(" "), sections: [{ name, page, text }] };
}

const ZONES =
  `zones ${Object.keys(ZONE_ROWS).join(" ")} --sides millrace,os,kafka,kafka-tuned ` +
  "--seconds 4 --warm-kafka 420 --warm-millrace 80";
const VOLUMES =
  `zones ${Object.keys(VOLUME_ROWS).join(" ")} --sides millrace,kafka ` +
  "--lead 2 --seconds 6 --warm-kafka 150 --warm-millrace 50";
const LIMITED =
  "zones keyed@2:limited keyed-consumed@2:limited bulk@2:limited keyed@2:capped " +
  "--sides four-brokers,millrace,kafka,kafka:6:8:2 --threads --thread-share 0.025 --lead 8 --seconds 10 " +
  "--warm-millrace 150 --warm-kafka 300";

export const SINGLE_NODE: PlannedMeasurement = {
  name: "single-node",
  minutes: 45,
  command: ["single-node", "--minutes", "29"],
  sections: [
    { name: "single-node", page: DETAILS, text: singleNodeText },
    { name: "embedded-log", page: EMBEDDED, text: (data: SingleNode) => embeddedTable(data) },
  ],
};

/**
 * It ends once Kafka is warm and enough pairs are quiet, so the higher limit only gives a slow CPU the time to get there.
 * It has no section of its own, because the README's summary draws on several measurements.
 */
export const HEADLINE: PlannedMeasurement = {
  name: "headline",
  minutes: 15,
  command: ["headline", "--minutes", "25"],
  sections: [],
};

export const PLAN: readonly PlannedMeasurement[] = [
  HEADLINE,
  plan("zones", 26, ZONES, KAFKA, zonesTable),
  plan("volumes", 39, VOLUMES, DETAILS, volumesTable),
  plan("clients", 55, "clients --nodes 1 --seconds 10 --rounds 6", KAFKA, clientsText),
  plan("reads", 13, "reads --vs kafka --pairs 3 --warm-seconds 60", KAFKA, readsTable),
  SINGLE_NODE,
  plan("failures", 22, "sick --vs kafka", "docs/performance/failures.md", failuresTable),
  plan("brokers", 25, LIMITED, DETAILS, zonesTable),
  plan("threads", 3, "threads", DETAILS),
  plan("nodes", 3, "nodes restart catch-up partitions --vs kafka", DETAILS),
  plan("overload", 2, "overload --vs kafka --steady 4,40 --seconds 10", DETAILS),
  plan("generator", 1, "generator", DETAILS),
  plan("scaling", 2, "scaling", COSTS, operationsTable),
  plan(
    "large-cluster",
    12,
    "scaling lost-brokers lost-brokers-of-quorum rolling-restart idle",
    COSTS,
    largeClusterTable,
  ),
  plan("start", 2, "scaling start --sides millrace,kafka", COSTS, largeClusterTable),
  plan("database", 18, "database --rounds 3", EMBEDDED),
  plan("connect", 8, "connect", "docs/performance/connections.md"),
  plan("queue", 7, "queue", "docs/performance/queues.md"),
  plan("streams", 7, "streams", STREAMS),
  plan("erasure", 3, "erasure", STREAMS),
  plan("runtimes", 6, "runtimes", EMBEDDED),
  plan("registry", 3, "registry", "docs/performance/schema-registry.md"),
  plan("zookeeper", 3, "zookeeper", "docs/performance/zookeeper.md"),
  plan("tiered", 10, "tiered", "docs/performance/tiered-storage.md"),
  plan("security", 9, "security --vs-kafka --rounds 6", "docs/performance/security.md"),
  plan("scrub", 3, "scrub", FEATURES),
  plan("metrics", 1, "metrics page", FEATURES),
  plan("backup", 1, "backup", FEATURES),
  plan("page", 1, "page view", FEATURES),
  plan("container", 2, "container", FEATURES),
];
