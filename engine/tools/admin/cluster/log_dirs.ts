import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { describeLogDirsRequest, describeLogDirsResponse } from "../../../core/wire/api/35_describe_log_dirs.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, existingTopic, withCluster } from "../../shell/connection_flags.ts";

/** `millrace log-dirs`: the flags and the JSON of kafka-log-dirs. */
export const logDirsCommand: Command = {
  name: "log-dirs",
  summary: "Describe log directories: partition sizes and free disk space.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    describe: { kind: "switch", help: "describe the log directories" },
    "broker-list": { kind: "text", value: "ID,ID", help: "only these brokers" },
    "topic-list": { kind: "text", value: "NAME,NAME", help: "only these topics" },
    json: { kind: "switch", help: "print only the JSON, without the status lines" },
  },
  run(flags, _positionals, terminal) {
    if (!flags.switch("describe")) throw new UsageError("give --describe");
    return withCluster(flags, (cluster) => describeLogDirs(cluster, flags, terminal));
  },
};

async function describeLogDirs(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const known = (await allBrokers(cluster)).map(({ id }) => id);
  const named = flags.text("broker-list")?.split(",") ?? known.map(String);
  const unknown = named.filter((id) => !known.includes(Number(id)));
  if (unknown.length > 0) {
    throw new UsageError(
      `--broker-list: there is no broker ${unknown.join(", ")}, only ${known.join(", ")}`,
    );
  }
  const wanted = named.map(Number);
  const names =
    flags
      .text("topic-list")
      ?.split(",")
      .filter((name) => name !== "") ?? [];
  const topics = [];
  for (const name of names) {
    const { leaders } = await existingTopic(cluster, name);
    topics.push({ topic: name, partitions: [...leaders.keys()] });
  }
  const brokers = [];
  for (const broker of wanted) {
    const client = await cluster.broker(broker);
    const answer = await client.call(
      { request: describeLogDirsRequest, response: describeLogDirsResponse },
      { topics: topics.length === 0 ? null : topics },
    );
    refuseError(answer.errorCode, `broker ${broker}`);
    brokers.push({ broker, logDirs: answer.results.map(logDirView) });
  }
  if (!flags.switch("json")) {
    terminal.out("Querying brokers for log directories information\n");
    terminal.out(`Received log directory information from brokers ${wanted.join(",")}\n`);
  }
  // Scripts cut this line up with grep and sed, so the order of the keys matters.
  const asInKafka = brokers.map(({ broker, logDirs }) => ({
    broker,
    logDirs: logDirs.map(({ error, logDir, partitions }) => ({ partitions, error, logDir })),
  }));
  const report = flags.script === null ? { version: 1, brokers } : { brokers: asInKafka, version: 1 };
  terminal.out(`${JSON.stringify(report)}\n`);
  return 0;
}

function logDirView(result: LogDirResult) {
  return {
    logDir: result.logDir,
    error: result.errorCode === ErrorCode.NONE ? null : errorName(result.errorCode),
    totalBytes: result.totalBytes,
    usableBytes: result.usableBytes,
    partitions: result.topics.flatMap(({ name, partitions }) =>
      partitions.map((each) => ({
        partition: `${name}-${each.partitionIndex}`,
        size: each.partitionSize,
        offsetLag: each.offsetLag,
        isFuture: each.isFutureKey,
      })),
    ),
  };
}

interface LogDirResult {
  readonly logDir: string;
  readonly errorCode: number;
  readonly totalBytes: number;
  readonly usableBytes: number;
  readonly topics: readonly {
    readonly name: string;
    readonly partitions: readonly {
      readonly partitionIndex: number;
      readonly partitionSize: number;
      readonly offsetLag: number;
      readonly isFutureKey: boolean;
    }[];
  }[];
}
