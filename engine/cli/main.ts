import { runProcess } from "./process.ts";
import type { Commands } from "./process.ts";

/** Each with what it needs, loaded when it is asked for: a broker starts without the other commands. */
const COMMANDS: Commands = {
  serve: async () => (await import("./serve.ts")).serveCommand,
  format: async () => (await import("./format.ts")).formatCommand,
  secure: async () => (await import("./secure.ts")).secureCommand,
  topics: async () => (await import("./topics.ts")).topicsCommand,
  produce: async () => (await import("./produce.ts")).produceCommand,
  consume: async () => (await import("./consume.ts")).consumeCommand,
  groups: async () => (await import("./groups.ts")).groupsCommand,
  configs: async () => (await import("./configs.ts")).configsCommand,
  acls: async () => (await import("./acls.ts")).aclsCommand,
  "delegation-tokens": async () => (await import("./delegation_tokens.ts")).delegationTokensCommand,
  "get-offsets": async () => (await import("./get_offsets.ts")).getOffsetsCommand,
  "delete-records": async () => (await import("./delete_records.ts")).deleteRecordsCommand,
  transactions: async () => (await import("./transactions.ts")).transactionsCommand,
  "log-dirs": async () => (await import("./log_dirs.ts")).logDirsCommand,
  reassign: async () => (await import("./reassign.ts")).reassignCommand,
  "elect-leaders": async () => (await import("./elect_leaders.ts")).electLeadersCommand,
  cluster: async () => (await import("./cluster.ts")).clusterCommand,
  features: async () => (await import("./features.ts")).featuresCommand,
  quorum: async () => (await import("./quorum.ts")).quorumCommand,
  "broker-api-versions": async () => (await import("./broker_api_versions.ts")).brokerApiVersionsCommand,
  dump: async () => (await import("./dump.ts")).dumpCommand,
  check: async () => (await import("./check.ts")).checkCommand,
  recover: async () => (await import("./recover.ts")).recoverCommand,
  backup: async () => (await import("./backup.ts")).backupCommand,
  restore: async () => (await import("./restore.ts")).restoreCommand,
  "test-broker": async () => (await import("./test_broker.ts")).testBrokerCommand,
  bench: async () => (await import("./bench.ts")).benchCommand,
};

// No await at the top: a bundle with bytecode, which starts faster, cannot have one.
void runProcess(COMMANDS);
