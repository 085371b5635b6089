import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../core/wire/api/43_elect_leaders.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { JsonFile, isWhole } from "../../shell/json_file.ts";

const TIMEOUT_MS = 30_000;
/** The election type codes of the Kafka protocol. */
const ELECTION_TYPES: ReadonlyMap<string, number> = new Map([
  ["preferred", 0],
  ["unclean", 1],
]);
const FILE_EXAMPLE = '{"partitions": [{"topic": "events", "partition": 0}]}';

/** `millrace elect-leaders`: the flags of kafka-leader-election. */
export const electLeadersCommand: Command = {
  name: "elect-leaders",
  summary: "Trigger a preferred or unclean leader election.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    "election-type": {
      kind: "text",
      value: "TYPE",
      help: "preferred: elect the first replica if in sync; unclean: any replica (see below)",
    },
    "all-topic-partitions": { kind: "switch", help: "all partitions that need this election" },
    topic: { kind: "text", value: "NAME", help: "only this topic; use with --partition" },
    partition: { kind: "text", value: "N", help: "the partition of --topic" },
    "path-to-json-file": { kind: "text", value: "FILE", help: "JSON file of partitions (see below)" },
    json: { kind: "switch", help: "print the result of each partition as JSON" },
  },
  notes: `
An unclean election applies only to partitions without a leader. It can lose records that exist only on
offline replicas.
File format: ${FILE_EXAMPLE}

Example:
  millrace elect-leaders --election-type preferred --all-topic-partitions`,
  run(flags, _positionals, terminal) {
    const type = flags.required("election-type", "give preferred or unclean").toLowerCase();
    const code = ELECTION_TYPES.get(type);
    if (code === undefined) throw new UsageError(`--election-type ${type}: give preferred or unclean`);
    const partitions = wantedPartitions(flags);
    return withCluster(flags, (cluster) => elect(cluster, { type, code }, partitions, flags, terminal));
  },
};

type Partitions = ReadonlyMap<string, ReadonlySet<number>>;

/** Returns the selected partitions by topic, or null for all partitions. */
function wantedPartitions(flags: Flags): Partitions | null {
  const ways = ["all-topic-partitions", "topic", "path-to-json-file"];
  if (ways.filter((name) => flags.has(name)).length !== 1) {
    throw new UsageError(`give exactly one of --${ways.join(", --")}`);
  }
  const partition = flags.number("partition");
  const topic = flags.text("topic");
  if (topic !== undefined) {
    if (partition === undefined) throw new UsageError("--partition is missing: which one of --topic?");
    return new Map([[topic, new Set([partition])]]);
  }
  if (partition !== undefined) throw new UsageError("--partition goes with --topic only");
  const path = flags.text("path-to-json-file");
  return path === undefined ? null : partitionsOfFile(new JsonFile("path-to-json-file", path));
}

function partitionsOfFile(file: JsonFile): Partitions {
  const byTopic = new Map<string, Set<number>>();
  for (const item of file.items("partitions", FILE_EXAMPLE)) {
    const { partition, topic } = item;
    if (typeof topic !== "string" || !isWhole(partition)) {
      throw file.error(`${JSON.stringify(item)} needs "topic" and "partition"`);
    }
    const partitions = byTopic.get(topic) ?? new Set();
    if (partitions.has(partition)) throw file.error(`${topic}-${partition} is named twice`);
    byTopic.set(topic, partitions.add(partition));
  }
  return byTopic;
}

async function elect(
  cluster: Cluster,
  election: { readonly type: string; readonly code: number },
  wanted: Partitions | null,
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  const response = await cluster.any(
    { request: electLeadersRequest, response: electLeadersResponse },
    {
      electionType: election.code,
      topicPartitions:
        wanted === null ? null : [...wanted].map(([topic, partitions]) => ({ topic, partitions: [...partitions] })),
      timeoutMs: TIMEOUT_MS,
    },
  );
  refuseError(response.errorCode, "the election");
  const results = response.replicaElectionResults.flatMap(({ partitionResult, topic }) =>
    partitionResult.map(({ errorCode, errorMessage, partitionId }) => ({
      topic,
      partition: partitionId,
      elected: errorCode === ErrorCode.NONE,
      error: isFailure(errorCode) ? errorMessage || findErrorMessage(errorCode) : null,
    })),
  );
  const failed = results.filter(({ error }) => error !== null);
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(results)}\n`);
    return failed.length === 0 ? 0 : 1;
  }
  const kind = election.type.toUpperCase();
  const names = (some: typeof results) => some.map(({ partition, topic }) => `${topic}-${partition}`).join(", ");
  const elected = results.filter((result) => result.elected);
  const unneeded = results.filter((result) => !result.elected && result.error === null);
  if (elected.length > 0) {
    terminal.out(`Successfully completed leader election (${kind}) for partitions ${names(elected)}\n`);
  }
  if (unneeded.length > 0) {
    terminal.out(`Valid replica already elected for partitions ${names(unneeded)}\n`);
  }
  if (results.length === 0 && flags.script === null) terminal.out("No partition needs this election.\n");
  for (const result of failed) {
    terminal.out(`Error completing leader election (${kind}) for partition: ${names([result])}: ${result.error}\n`);
  }
  return failed.length === 0 ? 0 : 1;
}

function isFailure(errorCode: number): boolean {
  return errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.ELECTION_NOT_NEEDED;
}
