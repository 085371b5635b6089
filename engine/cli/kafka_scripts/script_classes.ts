const TOOLS = "org.apache.kafka.tools";

/** The Java class that each of Kafka 4.4's scripts runs. */
export const SCRIPT_CLASSES: ReadonlyMap<string, string> = new Map([
  ["kafka-acls", `${TOOLS}.AclCommand`],
  ["kafka-broker-api-versions", `${TOOLS}.BrokerApiVersionsCommand`],
  ["kafka-cluster", `${TOOLS}.ClusterTool`],
  ["kafka-configs", `${TOOLS}.ConfigCommand`],
  ["kafka-console-consumer", `${TOOLS}.consumer.ConsoleConsumer`],
  ["kafka-console-producer", `${TOOLS}.ConsoleProducer`],
  ["kafka-consumer-groups", `${TOOLS}.consumer.group.ConsumerGroupCommand`],
  ["kafka-delegation-tokens", `${TOOLS}.DelegationTokenCommand`],
  ["kafka-delete-records", `${TOOLS}.DeleteRecordsCommand`],
  ["kafka-dump-log", `${TOOLS}.DumpLogSegments`],
  ["kafka-features", `${TOOLS}.FeatureCommand`],
  ["kafka-get-offsets", `${TOOLS}.GetOffsetShell`],
  ["kafka-groups", `${TOOLS}.GroupsCommand`],
  ["kafka-leader-election", `${TOOLS}.LeaderElectionCommand`],
  ["kafka-log-dirs", `${TOOLS}.LogDirsCommand`],
  ["kafka-metadata-quorum", `${TOOLS}.MetadataQuorumCommand`],
  ["kafka-reassign-partitions", `${TOOLS}.reassign.ReassignPartitionsCommand`],
  ["kafka-server-start", "kafka.Kafka"],
  ["kafka-storage", "kafka.tools.StorageTool"],
  ["kafka-topics", `${TOOLS}.TopicCommand`],
  ["kafka-transactions", `${TOOLS}.TransactionsCommand`],
]);

/** Compares only the simple name, because the tools moved between packages from release to release. */
export function scriptOfClass(className: string): string | undefined {
  const simple = className.slice(className.lastIndexOf(".") + 1);
  return [...SCRIPT_CLASSES].find(([, known]) => known.endsWith(`.${simple}`))?.[0];
}
