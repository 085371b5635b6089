/** Kafka's scripts by name. Each loads its command only when it runs. */
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import type { Flag } from "../../tools/shell/command.ts";
import { javaException } from "../../tools/shell/kafka_style.ts";
import { CONSOLE_CONSUMER, CONSOLE_PRODUCER } from "./console_scripts.ts";
import { textFlag } from "./script.ts";
import type { Script } from "./script.ts";

const BOOTSTRAP_CONTROLLER: Record<string, Flag> = {
  "bootstrap-controller": textFlag("HOST:PORT", "a controller to connect to, instead of a broker"),
};

const NO_JAVA = "Java classes cannot be loaded; leave it out";
const USE_CHECK = "run `millrace check DIR`";

const groups = async () => (await import("../../tools/admin/groups/groups.ts")).groupsCommand;

const TOPICS: Script = {
  command: async () => (await import("../../tools/admin/topics/topics.ts")).topicsCommand,
  refused: {
    "topic-id": "name the topic with --topic",
    "delete-config": "use kafka-configs --alter --topic NAME --delete-config KEY",
    "partition-size-limit-per-response": "leave it out; all partitions are printed",
    "disable-rack-aware": "leave it out, or place the replicas with --replica-assignment",
    force: "leave it out; nothing prompts",
  },
  translate(values) {
    if (values["alter"] === true && values["config"] !== undefined) {
      throw new UsageError("--alter does not take --config: use kafka-configs --alter --topic NAME --add-config K=V");
    }
    const { topic } = values;
    // Kafka reads a comma in the pattern as "or", and drops spaces and surrounding quotes.
    if (typeof topic !== "string" || values["create"] === true) return values;
    return { ...values, topic: topic.replaceAll(",", "|").replace(/ |^["']+|["']+$/g, "") };
  },
  failed(error, terminal) {
    const reason = typeof error.cause === "string" ? error.cause : error.message;
    terminal.out(`Error while executing topic command : ${reason}\n`);
    return 1;
  },
};

const CONSUMER_GROUPS: Script = {
  command: groups,
  refused: { "validate-regex": "subscribe with the pattern; the broker rejects an invalid one" },
  translate: (values) => ({ ...values, consumer: true }),
  connectMs: (flags) => flags.number("timeout") ?? 30_000,
  // Kafka's tool exits with 0 after an error from the broker, and `set -e` scripts depend on that.
  failed(error, terminal) {
    if (!(error instanceof KafkaError)) return 1;
    terminal.out(`\nError: Executing consumer group command failed due to ${javaException(error)}\n`);
    return 0;
  },
};

const SERVER_START: Script = {
  command: async () => (await import("../serve/serve.ts")).serveCommand,
  takesWords: true,
  aliases: { override: "set" },
  refused: { daemon: "leave it out, and end the command with & to run it in the background" },
};

const STORAGE: Script = {
  command: async () => (await import("./storage.ts")).storageTool,
  takesWords: true,
  refused: { feature: "leave it out, and run kafka-features once the cluster is up" },
};

const DUMP_LOG: Script = {
  command: async () => (await import("../data/dump.ts")).dumpCommand,
  refused: {
    "verify-index-only": USE_CHECK,
    "index-sanity-check": USE_CHECK,
    "max-message-size": "leave it out; batches of any size are read",
    "max-bytes": "pipe the output to head",
    "key-decoder-class": NO_JAVA,
    "value-decoder-class": NO_JAVA,
    "remote-log-metadata-decoder": "use --print-data-log",
  },
};

export const SCRIPTS: ReadonlyMap<string, Script> = new Map(
  Object.entries<Script>({
    "kafka-acls": {
      command: async () => (await import("../../tools/admin/security/acls.ts")).aclsCommand,
      refused: {
        authorizer: "name a broker with --bootstrap-server HOST:9092 instead",
        "authorizer-properties": "name a broker with --bootstrap-server HOST:9092 instead",
      },
    },
    "kafka-broker-api-versions": {
      command: async () => (await import("../../tools/admin/cluster/broker_api_versions.ts")).brokerApiVersionsCommand,
      // Kafka's tool tries each address once.
      connectMs: () => 0,
    },
    "kafka-cluster": {
      command: async () => (await import("./cluster_tool.ts")).clusterTool,
      takesWords: true,
      flags: BOOTSTRAP_CONTROLLER,
      aliases: { config: "command-config", c: "command-config", C: "bootstrap-controller" },
    },
    "kafka-configs": { command: async () => (await import("../../tools/admin/configs/configs.ts")).configsCommand },
    "kafka-console-consumer": CONSOLE_CONSUMER,
    "kafka-console-producer": CONSOLE_PRODUCER,
    "kafka-consumer-groups": CONSUMER_GROUPS,
    "kafka-delegation-tokens": {
      command: async () => (await import("../../tools/admin/security/delegation_tokens.ts")).delegationTokensCommand,
    },
    "kafka-delete-records": {
      command: async () => (await import("../../tools/admin/records/delete_records.ts")).deleteRecordsCommand,
    },
    "kafka-dump-log": DUMP_LOG,
    "kafka-features": {
      command: async () => (await import("../../tools/admin/cluster/features.ts")).featuresCommand,
      takesWords: true,
      flags: BOOTSTRAP_CONTROLLER,
      refused: {
        metadata: "write --feature metadata.version=VERSION",
        unsafe: "leave it out; a downgrade that could lose metadata is never made",
        "node-id": "give that node's address as --bootstrap-server",
      },
    },
    "kafka-get-offsets": {
      command: async () => (await import("../../tools/admin/records/get_offsets.ts")).getOffsetsCommand,
      aliases: { "broker-list": "bootstrap-server" },
    },
    "kafka-groups": {
      command: groups,
      flags: { streams: { kind: "switch", help: "with --list: only Streams groups" } },
      translate: (values) => (values["streams"] === true ? { ...values, "group-type": "streams" } : values),
    },
    "kafka-leader-election": {
      command: async () => (await import("../../tools/admin/replicas/elect_leaders.ts")).electLeadersCommand,
      aliases: { "admin.config": "command-config" },
    },
    "kafka-log-dirs": { command: async () => (await import("../../tools/admin/cluster/log_dirs.ts")).logDirsCommand },
    "kafka-metadata-quorum": {
      command: async () => (await import("../../tools/admin/cluster/quorum.ts")).quorumCommand,
      takesWords: true,
      flags: BOOTSTRAP_CONTROLLER,
      refused: { "dry-run": "leave it out to make the change; `describe --status` lists the voters" },
      // Kafka's add-controller reads the controller's own properties from --command-config.
      translate: (values) => ({ config: values["command-config"], ...values }),
    },
    "kafka-reassign-partitions": {
      command: async () => (await import("../../tools/admin/replicas/reassign.ts")).reassignCommand,
    },
    "kafka-server-start": SERVER_START,
    "kafka-storage": STORAGE,
    "kafka-topics": TOPICS,
    "kafka-transactions": {
      command: async () => (await import("../../tools/admin/transactions.ts")).transactionsCommand,
      takesWords: true,
    },
  }),
);
