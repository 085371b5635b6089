/** The command line of the suite zones. */
import { parseArgs } from "node:util";
import { UsageError } from "../../engine/core/model/errors.ts";
import { WORKLOADS, parseRows, workloadCount } from "./rows.ts";
import type { Row } from "./rows.ts";
import { isKafka, parseSides } from "./sides.ts";
import type { Timing } from "./slice.ts";

const USAGE = `bun bench/run.ts zones [WORKLOAD@RTT_MS[:VARIANT...]...] [options]
  without rows       every workload at 2 ms
  workloads          ${[...WORKLOADS.keys()].join(" ")}
  @0                 plain loopback
  :tls               the clients use TLS
  :packets           delay packets below TCP, where socket buffers count, instead of bytes in a proxy
  :limited           each broker thread gets only a share of a core; needs root and cgroup v1
  :capped            as :limited, and each machine gets only --machine-cores such shares
  :one               one node instead of three
  :leader            node 1 leads every partition
  :idleN             the load pauses for N seconds, and the first second after that is measured
  :gp3 :small :fast  each node has a simulated cloud volume with ext4; needs root and /dev/fuse
  :weak              as :gp3, but node 3's volume drops to 30 MiB/s after the lead
  :xfs               XFS on those volumes
  :1/N               those volumes have only that share of their bytes and requests per second
  --sides A,B,...    millrace, os, two-brokers, four-brokers, kafka, kafka-tuned, or the path of a checkout
                     (default millrace,kafka,kafka-tuned); ratios are the first side divided by each other side
                     kafka:NETWORK:IO:FETCHERS is the cluster of the side kafka with these thread counts
  --rounds N         slices of each side in a row (default 3)
  --seconds N        measured time of a slice (default 5), after --lead N unmeasured seconds (default 1.5)
  --transition N     unmeasured seconds after a volume has turned weak (default 10)
  --warm-kafka N     most seconds of warm-up for each Kafka side (default 600)
  --warm-millrace N  the same for each other side (default 60; on volumes without a Kafka side, 6 per workload)
  --tls              TLS in every row, for clients and for replication
  --threads          Millrace uses its network and I/O threads, as it does under load with spare cores
  --fetching         Millrace's followers fetch, as they do while they catch up, instead of streaming
  --thread-share N   the share in :limited and :capped rows, from 0.01 to 1 (default 0.07)
  --machine-cores N  the shares of a machine in :capped rows (default 8)
  --idle N           instead of rows, measure the memory of each process after N idle seconds
  --json             every sample as one JSON document; the tables go to stderr`;

export interface Options extends Timing {
  readonly rows: readonly Row[];
  readonly sides: readonly string[];
  readonly rounds: number;
  readonly warmKafkaSeconds: number;
  readonly warmMillraceSeconds: number;
  readonly isAllTls: boolean;
  readonly hasThreads: boolean;
  readonly isFetching: boolean;
  /** Null: the rows are measured. */
  readonly idleSeconds: number | null;
  readonly isJson: boolean;
}

/** Exits after --help or a mistake. */
export function readOptions(): Options {
  try {
    return parseOptions();
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    return process.exit(2);
  }
}

function parseOptions(): Options {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: {
      sides: { type: "string", default: "millrace,kafka,kafka-tuned" },
      rounds: { type: "string", default: "3" },
      seconds: { type: "string", default: "5" },
      lead: { type: "string", default: "1.5" },
      transition: { type: "string", default: "10" },
      "warm-kafka": { type: "string", default: "600" },
      "warm-millrace": { type: "string" },
      tls: { type: "boolean", default: false },
      threads: { type: "boolean", default: false },
      fetching: { type: "boolean", default: false },
      "thread-share": { type: "string", default: "0.07" },
      "machine-cores": { type: "string", default: "8" },
      idle: { type: "string" },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    console.log(USAGE);
    process.exit(0);
  }
  const number = (name: keyof typeof values, min: number): number => {
    const value = Number(values[name]);
    if (Number.isFinite(value) && value >= min) return value;
    throw new UsageError(`--${name} ${values[name]}: give a number of at least ${min}`);
  };
  if (values.idle !== undefined && positionals.length > 0) throw new UsageError("--idle takes no rows");
  const rows = values.idle === undefined ? parseRows(positionals, values.tls) : [];
  const sides = parseSides(values.sides);
  // Where the volume is the bound, the last optimizations of the JIT change little.
  const isBrief = rows.every(({ volume }) => volume !== null) && !sides.some(isKafka);
  values["warm-millrace"] ??= String(isBrief ? 6 * workloadCount(rows) : 60);
  return {
    rows,
    sides,
    rounds: Math.ceil(number("rounds", 1)),
    seconds: number("seconds", 0.5),
    leadSeconds: number("lead", 0),
    transitionSeconds: number("transition", 0),
    warmKafkaSeconds: number("warm-kafka", 0),
    warmMillraceSeconds: number("warm-millrace", 0),
    isAllTls: values.tls,
    hasThreads: values.threads,
    isFetching: values.fetching,
    threadShare: number("thread-share", 0.01),
    machineCores: number("machine-cores", 1),
    idleSeconds: values.idle === undefined ? null : number("idle", 0),
    isJson: values.json,
  };
}
