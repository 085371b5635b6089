import { runProcess } from "../tools/shell/process.ts";
import type { Commands, HelpGroups, HiddenCommands } from "../tools/shell/process.ts";

/** Each with what it needs, loaded when it is asked for: a broker starts without the other commands. */
const COMMANDS: Commands = {
  serve: async () => (await import("./serve/serve.ts")).serveCommand,
  zookeeper: async () => (await import("./serve/zookeeper.ts")).zookeeperCommand,
  format: async () => (await import("./data/format.ts")).formatCommand,
  secure: async () => (await import("./serve/secure.ts")).secureCommand,
  topics: async () => (await import("../tools/admin/topics/topics.ts")).topicsCommand,
  produce: async () => (await import("../tools/admin/records/produce.ts")).produceCommand,
  consume: async () => (await import("../tools/admin/records/consume.ts")).consumeCommand,
  groups: async () => (await import("../tools/admin/groups/groups.ts")).groupsCommand,
  queues: async () => (await import("../tools/admin/queues/queues.ts")).queuesCommand,
  configs: async () => (await import("../tools/admin/configs/configs.ts")).configsCommand,
  acls: async () => (await import("../tools/admin/security/acls.ts")).aclsCommand,
  "delegation-tokens": async () =>
    (await import("../tools/admin/security/delegation_tokens.ts")).delegationTokensCommand,
  "get-offsets": async () => (await import("../tools/admin/records/get_offsets.ts")).getOffsetsCommand,
  "delete-records": async () => (await import("../tools/admin/records/delete_records.ts")).deleteRecordsCommand,
  erase: async () => (await import("../tools/admin/records/erase.ts")).eraseCommand,
  transactions: async () => (await import("../tools/admin/transactions.ts")).transactionsCommand,
  "log-dirs": async () => (await import("../tools/admin/cluster/log_dirs.ts")).logDirsCommand,
  reassign: async () => (await import("../tools/admin/replicas/reassign.ts")).reassignCommand,
  rebalance: async () => (await import("../tools/admin/replicas/rebalance.ts")).rebalanceCommand,
  "elect-leaders": async () => (await import("../tools/admin/replicas/elect_leaders.ts")).electLeadersCommand,
  cluster: async () => (await import("../tools/admin/cluster/cluster.ts")).clusterCommand,
  features: async () => (await import("../tools/admin/cluster/features.ts")).featuresCommand,
  quorum: async () => (await import("../tools/admin/cluster/quorum.ts")).quorumCommand,
  "broker-api-versions": async () =>
    (await import("../tools/admin/cluster/broker_api_versions.ts")).brokerApiVersionsCommand,
  dump: async () => (await import("./data/dump.ts")).dumpCommand,
  check: async () => (await import("./data/check.ts")).checkCommand,
  "check-schemas": async () => (await import("../tools/admin/records/check_schemas.ts")).checkSchemasCommand,
  recover: async () => (await import("./data/recover.ts")).recoverCommand,
  backup: async () => (await import("./backup/backup_command.ts")).backupCommand,
  restore: async () => (await import("./backup/restore_command.ts")).restoreCommand,
  "recover-topics": async () => (await import("./backup/recover_topics.ts")).recoverTopicsCommand,
  "test-broker": async () => (await import("./serve/test_broker.ts")).testBrokerCommand,
  bench: async () => (await import("../tools/bench/bench.ts")).benchCommand,
};

const HELP_GROUPS: HelpGroups = {
  Servers: ["serve", "format", "zookeeper"],
  Messaging: [
    "topics",
    "produce",
    "consume",
    "groups",
    "queues",
    "get-offsets",
    "delete-records",
    "erase",
    "transactions",
  ],
  Cluster: [
    "cluster",
    "configs",
    "rebalance",
    "reassign",
    "elect-leaders",
    "quorum",
    "features",
    "log-dirs",
    "broker-api-versions",
    "check-schemas",
  ],
  Security: ["secure", "acls", "delegation-tokens"],
  "Data files and backups": ["dump", "check", "recover", "backup", "restore", "recover-topics"],
  Testing: ["test-broker", "bench"],
};

const HIDDEN_COMMANDS: HiddenCommands = new Map([
  ["kafka-script", async (...call) => (await import("./kafka_scripts/kafka_script.ts")).runKafkaScript(...call)],
]);

// No await at the top: a bundle with bytecode, which starts faster, cannot have one.
void runProcess(COMMANDS, HELP_GROUPS, HIDDEN_COMMANDS);
