/** Calls of Kafka's scripts, in order, and the broker and files that they work on. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN, Millrace, millrace } from "../programs/millrace.ts";
import { Program } from "../programs/process.ts";

/** The script without "kafka-", then its arguments. @B names the broker, @A is its address and @D the folder. */
export type Case = readonly [line: string, input?: string];

export interface Result {
  readonly line: string;
  readonly code: number;
  readonly out: string;
}

export const GOLDEN_FILE = join(import.meta.dir, "kafka-4.4.0.json");

const CONSUME = "console-consumer @B --from-beginning";
const CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qk";

export const CASES: readonly Case[] = [
  ["topics @B --list"],
  ["topics @B --create --if-not-exists --topic a --partitions 1 --replication-factor 1"],
  ["topics @B --create --if-not-exists --topic a"],
  ["topics @B --create --topic a"],
  ["topics --bootstrap-server=PLAINTEXT://@A --create --topic b.c --partitions 2 --config retention.ms=777777"],
  ["topics --bootstrap-server INTERNAL://@A -create --topic k --command-config @D/empty.properties"],
  ["topics @B --list stray"],
  ["topics @B --describe --topic b.c"],
  ["topics @B --describe --topic a,k"],
  ["topics @B --describe --topic missing"],
  ["topics @B --describe --under-replicated-partitions"],
  ["topics @B --alter --topic b.c --partitions 3"],
  ["topics @B --delete --topic missing"],
  ["topics @B --delete --topic missing --if-exists"],
  ["console-producer @B --topic a", "one\r\ntwo\n\nfour"],
  [
    "console-producer @B --topic k --property parse.key=true --property key.separator=: --producer-property acks=1",
    "x:1\ny:2:3\n",
  ],
  [
    "console-producer @B --topic k --reader-config @D/reader.properties --compression-codec --sync",
    "h:1,i:NIL\tz\tNIL\nNIL\tNIL\tv\n",
  ],
  ["console-producer @B --topic k --property parse.key=true", "no separator\n"],
  [`${CONSUME} --topic a --max-messages 2 --group g`],
  ["console-consumer @B --topic a --max-messages 1 --consumer-property group.id=g"],
  ["get-offsets @B --topic a --time -1"],
  ["get-offsets @B --topic b.c --time -2"],
  ["get-offsets @B --topic a --time 4000000000000"],
  ["get-offsets @B --topic missing"],
  ["consumer-groups @B --describe --group g"],
  ["consumer-groups @B --describe --group g --members"],
  ["consumer-groups @B --describe --group missing"],
  ["consumer-groups @B --reset-offsets --group g --topic a --to-earliest --execute"],
  ["consumer-groups @B --reset-offsets --group g --topic a --shift-by 2 --dry-run --export"],
  ["consumer-groups @B --reset-offsets --group simple --topic a --to-latest --execute"],
  ["consumer-groups @B --describe --group simple --state"],
  ["consumer-groups @B --list"],
  ["consumer-groups @B --list --state"],
  ["consumer-groups @B --delete-offsets --group g --topic a"],
  ["consumer-groups @B --delete --group g"],
  ["consumer-groups @B --delete --group missing"],
  ["groups @B --list"],
  // Kafka's consumer makes up a group for each of these, so they come after the lists of groups.
  [`${CONSUME} --topic a --max-messages 4`],
  [`${CONSUME} --topic a --timeout-ms 1500`],
  [`${CONSUME} --topic k --max-messages 4 --property print.key=true --property key.separator=-`],
  [`${CONSUME} --topic k --max-messages 4 --formatter-config @D/formatter.properties`],
  [`${CONSUME} --include k|nothing --max-messages 2`],
  ["console-consumer @B --topic a --partition 0 --offset 1 --max-messages 1"],
  ["console-consumer @B --topic created --timeout-ms 700"],
  ["topics @B --list --exclude-internal"],
  ["configs @B --alter --entity-type topics --entity-name a --add-config retention.ms=5000000"],
  ["configs @B --describe --entity-type topics --entity-name a"],
  ["configs @B --describe --topic missing"],
  ["configs @B --alter --topic a --add-config nonsense=1"],
  ["configs @B --alter --entity-type brokers --entity-default --add-config message.max.bytes=2000000"],
  ["configs @B --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-512=[password=secret]"],
  ["configs @B --alter --user alice --add-config producer_byte_rate=1048576"],
  ["configs @B --alter --client-defaults --add-config consumer_byte_rate=20000000"],
  ["configs @B --describe --user alice"],
  ["configs @B --describe --entity-type clients"],
  ["acls @B --add --allow-principal User:alice --operation Read --topic a"],
  ["acls @B --add --allow-principal User:alice --operation Read --topic a"],
  ["acls @B --list"],
  ["acls @B --list --principal User:alice"],
  ["acls @B --remove --force --topic a"],
  ["delete-records @B --offset-json-file @D/offsets.json"],
  ["leader-election @B --election-type preferred --all-topic-partitions"],
  ["leader-election @B --election-type PREFERRED --topic a --partition 0"],
  ["reassign-partitions @B --list"],
  ["reassign-partitions @B --execute --reassignment-json-file @D/moves.json"],
  ["reassign-partitions @B --verify --reassignment-json-file @D/moves.json"],
  ["log-dirs @B --describe --topic-list created"],
  ["cluster cluster-id @B"],
  ["cluster list-endpoints @B"],
  ["features @B describe"],
  ["features @B upgrade --feature metadata.version=30 --dry-run"],
  ["features @B upgrade --feature share.version=2 --dry-run"],
  ["metadata-quorum @B describe --status"],
  ["transactions @B list"],
  ["transactions @B describe-producers --topic created --partition 0"],
  ["broker-api-versions @B"],
  ["cluster api-versions @B"],
  ["storage info -c @D/server.properties"],
  [`storage format --standalone -r 4.4 -t ${CLUSTER_ID} -c @D/server.properties`],
  [`storage format --standalone -r 4.4 -t ${CLUSTER_ID} -c @D/server.properties`],
  [`storage format --standalone --ignore-formatted --cluster-id=${CLUSTER_ID} --config @D/server.properties`],
  ["storage info -c @D/server.properties"],
];

/** These follow CASES, after `Stage.startMember`. */
export const MEMBER_CASES: readonly Case[] = [
  ["consumer-groups @B --describe --group live"],
  ["consumer-groups @B --describe --group live --verbose"],
  ["consumer-groups @B --describe --group live --members"],
  ["consumer-groups @B --describe --group live --members --verbose"],
  ["consumer-groups @B --describe --group live --state --verbose"],
  ["consumer-groups @B --list --type consumer --state stable"],
  ["consumer-groups @B --delete --group live"],
  ["consumer-groups @B --delete-offsets --group live --topic k"],
  ["metadata-quorum @B describe --replication"],
];

const FILES: Readonly<Record<string, string>> = {
  "empty.properties": "# nothing\n",
  "reader.properties": "parse.key=true\nparse.headers=true\nnull.marker=NIL\n",
  "formatter.properties": ["timestamp", "partition", "offset", "headers", "key"]
    .map((field) => `print.${field}=true\n`)
    .join(""),
  "offsets.json": '{"partitions":[{"topic":"a","partition":0,"offset":1}],"version":1}',
  "moves.json": '{"version":1,"partitions":[{"topic":"a","partition":0,"replicas":[1]}]}',
  "server.properties": [
    "process.roles=broker,controller",
    "node.id=1",
    "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    "controller.listener.names=CONTROLLER",
    "controller.quorum.bootstrap.servers=127.0.0.1:9093",
    "log.dirs=@D/formatted",
  ].join("\n"),
};

const PROPERTIES = [
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:ANONYMOUS",
  "group.initial.rebalance.delay.ms=0",
  "offsets.topic.num.partitions=1",
];

export interface Stage {
  readonly root: string;
  readonly address: string;
  /** The script's name, then its arguments. */
  argumentsOf(line: string): string[];
  /** Replaces what differs from run to run. */
  normalized(out: string): string;
  /** Resolves when group "live" has committed all of topic k, and has a member that owns it. */
  startMember(): Promise<void>;
  close(): Promise<void>;
}

export async function startStage(): Promise<Stage> {
  const root = mkdtempSync(join(tmpdir(), "millrace-scripts-"));
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(root, name), text.replaceAll("@D", root));
  const args = PROPERTIES.flatMap((property) => ["--set", property]);
  const broker = await Millrace.start({ dataDir: join(root, "data"), args });
  const { address } = broker;
  let member: Program | undefined;
  return {
    root,
    address,
    argumentsOf: (line) =>
      `kafka-${line}`
        .replace("@B", "--bootstrap-server @A")
        .split(" ")
        .map((word) => word.replace("@A", address).replace("@D", root)),
    normalized: (out) =>
      out
        .replaceAll(root, "@D")
        // The Java tool quotes the broker here, and ours uses the words of a Kafka broker.
        .replace("is not a consumer group, or not found", "not found")
        .replaceAll(String(broker.port), "@PORT")
        .replace(/(TopicId: |Cluster ?I[Dd]: +|directory\.id=|"directoryId": "|live +)[\w-]{22}/g, "$1@ID")
        .replace(/[\w-]{22}(?= \/127)/g, "@ID")
        .replace(/^1 +\t[\w-]{22}\t.*/gm, (row) => row.replace(/[\w-]{22}|\d+ */g, "@N"))
        .replace(/(CreateTime:|HighWatermark: +| {2}Epoch: |"(?:total|usable)Bytes":)\d+/g, "$1@N"),
    async startMember() {
      const consume = ["consume", "-b", address, "-t", "k", "-g", "live", "--from-beginning"];
      await millrace([...consume, "--exit-at-end"]);
      member = Program.start([process.execPath, MAIN, ...consume]);
      const describe = ["groups", "-b", address, "--describe", "--group", "live"];
      const deadline = Date.now() + 60_000;
      while (!(await millrace(describe)).stdout.includes("millrace-cli")) {
        if (Date.now() > deadline) throw new Error(`no member joined: ${member.output}`);
      }
    },
    async close() {
      await member?.kill();
      await broker.stop();
      rmSync(root, { recursive: true, force: true });
    },
  };
}
