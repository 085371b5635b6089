/** The runner: `bun bench/run.ts SUITE [ARGUMENT...]`. Each suite is a program in suites/ that reads its own arguments. */
import { join } from "node:path";

const SUITES: Readonly<Record<string, string>> = {
  release: "everything that the manual shows: raw data, tables and charts",
  headline: "millrace bench headline, which gives the README its figure",
  zones: "clusters with a round trip or on cloud volumes, under Java and librdkafka clients, compared with Kafka",
  clients: "Kafka's perf tests and rdkafka_performance on loopback, compared with Kafka",
  reads:
    "broker CPU time for many consumers, transactions, compaction, share groups and cold reads, compared with Kafka",
  load: "one broker under the C load generator, compared with baselines, Kafka or another checkout",
  "single-node": "the published scenarios of load, with one warm Kafka for all",
  sick: "the wait for an ack when one machine of three is killed, off or slow",
  nodes: "three nodes: start, rolling restart, failover and catch-up",
  overload: "three nodes under up to 1,000 producers of 1 MiB batches",
  threads: "the event loop's share of a request, projected to more cores",
  scaling: "CPU time at two sizes, and the scenarios of a large cluster",
  "follower-memory": "memory of a broker that follows 10,000 partitions",
  database: "openDatabase compared with SQLite",
  connect: "connect compared with other JavaScript clients and Valkey, on Bun and Deno",
  queue: "db.queue compared with BullMQ on Valkey",
  streams: "streams over HTTP compared with Electric's Rust server",
  erasure: "one small stream erased from 10 GiB",
  runtimes: "the installed package on Node.js and Deno, compared with Bun",
  registry: "the schema registry compared with Karapace",
  zookeeper: "an ensemble compared with Apache ZooKeeper",
  tiered: "tiered storage against SeaweedFS",
  security: "the cost of TLS, ACLs and unauthenticated clients",
  background: "an ack's latency on a cloud volume during compaction, the scrub, moves, uploads and backups",
  scrub: "produce latency with and without the scrub",
  metrics: "a large scrape (page), and its effect on clients (cost)",
  backup: "backup, verify and restore, compared with cp and sync",
  page: "the cost of the web UI: view, search or start",
  container: "the image's size, start time and idle memory",
  generator: "the limits of the load generator of millrace bench",
};

const [name, ...words] = process.argv.slice(2);

if (name === undefined || !Object.hasOwn(SUITES, name)) {
  const isHelp = name === undefined || name === "--help" || name === "--list";
  const lines = Object.entries(SUITES).map(([suite, about]) => `  ${suite.padEnd(17)}${about}`);
  const usage = `bun bench/run.ts SUITE [ARGUMENT...]      bench/README.md has each suite's arguments\n${lines.join("\n")}`;
  if (isHelp) console.log(usage);
  else console.error(`there is no suite ${name}\n\n${usage}`);
  process.exit(isHelp ? 0 : 2);
}

// A suite that enters a network namespace starts itself again with this command line.
const program = join(import.meta.dir, "suites", `${name.replaceAll("-", "_")}.ts`);
process.argv.splice(1, Infinity, program, ...words);
await import(program);
