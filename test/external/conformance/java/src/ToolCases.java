import java.io.File;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Kafka's command line tools but those about groups. */
final class ToolCases {
  private static final String TOOLS = "org.apache.kafka.tools.";

  private ToolCases() {}

  static void add(Suite suite) {
    suite.tool("tool/topics", true, 60, ToolCases::topics);
    suite.tool("tool/configs", true, 60, ToolCases::configs);
    suite.tool("tool/configs-describe-all", false, 60, ToolCases::configsAll);
    suite.tool("tool/console-producer-and-consumer", true, 60, ToolCases::console);
    suite.tool("tool/console-consumer-group-and-formatting", true, 60, ToolCases::consoleGroup);
    for (String codec : ProducerCases.CODECS) {
      suite.tool("tool/producer-and-consumer-perf-test-" + codec, codec.equals("lz4"), 90, context -> perf(context, codec));
    }
    suite.tool("tool/producer-perf-test-transactions", false, 90, ToolCases::perfTransactions);
    suite.tool("tool/end-to-end-latency", true, 60, ToolCases::latency);
    suite.tool("tool/verifiable-producer", true, 60, ToolCases::verifiableProducer);
    suite.tool("tool/get-offsets", true, 60, ToolCases::getOffsets);
    suite.tool("tool/delete-records", true, 60, ToolCases::deleteRecords);
    suite.tool("tool/log-dirs", true, 60, ToolCases::logDirs);
    suite.tool("tool/broker-api-versions", true, 60, ToolCases::apiVersions);
    suite.tool("tool/metadata-quorum", true, 60, ToolCases::quorum);
    suite.tool("tool/features", true, 60, ToolCases::features);
    suite.tool("tool/acls-say-security-disabled", true, 60, ToolCases::acls);
    suite.tool("tool/cluster-id", true, 60, context ->
        Tool.run(TOOLS + "ClusterTool", "cluster-id", "--bootstrap-server", context.bootstrap)
            .succeeds().mustMatch("Cluster ID: [A-Za-z0-9_-]{22}"));
    suite.tool("tool/cluster-list-endpoints", false, 60, context ->
        Tool.run(TOOLS + "ClusterTool", "list-endpoints", "--bootstrap-server", context.bootstrap)
            .succeeds().mustSay("127.0.0.1", context.bootstrap.split("[:,]")[1]));
    suite.tool("tool/transactions", true, 90, ToolCases::transactions);
    suite.tool("tool/leader-election", false, 60, ToolCases::election);
    suite.tool("tool/reassign-partitions", false, 60, ToolCases::reassign);
    suite.tool("tool/client-metrics", false, 60, ToolCases::clientMetrics);
    suite.tool("tool/delegation-tokens-refused", false, 60, ToolCases::noTokens);
  }

  private static Tool.Result topicsTool(Context context, String... args) throws Exception {
    return Tool.run(TOOLS + "TopicCommand", Tool.with(context, args));
  }

  private static void topics(Context context) throws Exception {
    String topic = context.id;
    topicsTool(context, "--create", "--topic", topic, "--partitions", "2", "--config", "retention.ms=777777")
        .succeeds().mustSay("Created topic " + topic);
    topicsTool(context, "--create", "--topic", topic, "--if-not-exists").succeeds();
    Context.check(topicsTool(context, "--create", "--topic", topic).code() != 0, "a second creation fails");
    topicsTool(context, "--list").succeeds().mustSay(topic);
    topicsTool(context, "--alter", "--topic", topic, "--partitions", "4").succeeds();
    Context.until("four partitions", 10, () ->
        topicsTool(context, "--describe", "--topic", topic).succeeds().output().contains("PartitionCount: 4"));
    topicsTool(context, "--describe", "--topic", topic).mustSay("ReplicationFactor: " + context.brokers, "retention.ms=777777", "Leader: ");
    topicsTool(context, "--describe", "--unavailable-partitions").succeeds().mustNotSay(topic);
    topicsTool(context, "--describe", "--under-replicated-partitions").succeeds().mustNotSay(topic);
    topicsTool(context, "--describe", "--topics-with-overrides").succeeds().mustSay(topic);
    topicsTool(context, "--delete", "--topic", topic).succeeds();
    Context.until("it is gone", 10, () -> !topicsTool(context, "--list").output().contains(topic));
  }

  private static Tool.Result configsTool(Context context, String... args) throws Exception {
    return Tool.run("org.apache.kafka.tools.ConfigCommand", Tool.with(context, args)).succeeds();
  }

  private static void configs(Context context) throws Exception {
    String topic = context.topic(1);
    configsTool(context, "--entity-type", "topics", "--entity-name", topic, "--alter", "--add-config",
        "retention.ms=5000000,cleanup.policy=[compact,delete]");
    Context.until("both are told", 10, () -> {
      String told = configsTool(context, "--entity-type", "topics", "--entity-name", topic, "--describe").output();
      return told.contains("retention.ms=5000000") && told.contains("cleanup.policy=compact,delete");
    });
    configsTool(context, "--entity-type", "topics", "--entity-name", topic, "--alter", "--delete-config", "retention.ms");
    Context.until("one is gone", 10, () -> !configsTool(context, "--entity-type", "topics", "--entity-name", topic,
        "--describe").output().contains("retention.ms=5000000"));
    configsTool(context, "--entity-type", "clients", "--entity-name", context.id, "--alter", "--add-config",
        "producer_byte_rate=1000000000");
    Context.until("the quota", 10, () -> configsTool(context, "--entity-type", "clients", "--entity-name", context.id,
        "--describe").output().contains("producer_byte_rate=1.0E9"));
    configsTool(context, "--entity-type", "clients", "--entity-name", context.id, "--alter", "--delete-config",
        "producer_byte_rate");
    configsTool(context, "--entity-type", "groups", "--entity-name", context.id, "--alter", "--add-config",
        "consumer.session.timeout.ms=50000");
    Context.until("the group's config", 10, () -> configsTool(context, "--entity-type", "groups", "--entity-name",
        context.id, "--describe").output().contains("consumer.session.timeout.ms=50000"));
    configsTool(context, "--entity-type", "groups", "--entity-name", context.id, "--alter", "--delete-config",
        "consumer.session.timeout.ms");
    configsTool(context, "--entity-type", "brokers", "--entity-default", "--alter", "--add-config",
        "log.cleaner.threads=2");
    Context.until("the brokers' config", 10, () -> configsTool(context, "--entity-type", "brokers", "--entity-default",
        "--describe").output().contains("log.cleaner.threads=2"));
    configsTool(context, "--entity-type", "brokers", "--entity-default", "--alter", "--delete-config",
        "log.cleaner.threads");
  }

  private static void configsAll(Context context) throws Exception {
    String broker = String.valueOf(AdminCases.brokerId(context));
    configsTool(context, "--entity-type", "brokers", "--entity-name", broker, "--describe", "--all")
        .mustSay("node.id=" + broker, "STATIC_BROKER_CONFIG", "log.retention.hours=168");
    configsTool(context, "--entity-type", "topics", "--entity-name", context.topic(1), "--describe", "--all")
        .mustSay("min.insync.replicas=1", "synonyms={");
    configsTool(context, "--entity-type", "topics", "--describe");
    configsTool(context, "--entity-type", "users", "--describe");
  }

  private static void console(Context context) throws Exception {
    String topic = context.topic(1);
    String lines = IntStream.range(0, 200).mapToObj(at -> "line " + at + " ä").collect(Collectors.joining("\n"));
    for (String codec : List.of("none", "zstd")) {
      Tool.runWithInput(lines + "\n", TOOLS + "ConsoleProducer",
          Tool.with(context, "--topic", topic, "--compression-codec", codec)).succeeds();
    }
    Tool.Result read = Tool.run(TOOLS + "consumer.ConsoleConsumer", Tool.with(context, "--topic", topic,
        "--from-beginning", "--max-messages", "400", "--timeout-ms", "20000")).succeeds();
    read.mustSay(lines + "\n" + lines);
    Tool.run(TOOLS + "consumer.ConsoleConsumer", Tool.with(context, "--topic", topic, "--partition", "0",
        "--offset", "390", "--max-messages", "1", "--timeout-ms", "20000")).succeeds().mustSay("line 190 ä");
  }

  private static void consoleGroup(Context context) throws Exception {
    String topic = context.topic(1);
    Tool.runWithInput("h:1\tk1\tv1\nh:2\tk2\tv2\n", TOOLS + "ConsoleProducer", Tool.with(context, "--topic", topic,
        "--reader-property", "parse.key=true", "--reader-property", "parse.headers=true")).succeeds();
    for (String protocol : ConsumerCases.PROTOCOLS) {
      Tool.run(TOOLS + "consumer.ConsoleConsumer", Tool.with(context, "--topic", topic, "--group", context.id + protocol,
          "--from-beginning", "--max-messages", "2", "--timeout-ms", "20000",
          "--command-property", "group.protocol=" + protocol, "--formatter-property", "print.key=true",
          "--formatter-property", "print.headers=true", "--formatter-property", "print.offset=true",
          "--isolation-level", "read_committed"))
          .succeeds().mustSay("Offset:0\th:1\tk1\tv1", "Offset:1\th:2\tk2\tv2", "Processed a total of 2 messages");
      var offsets = Context.get(context.admin().listConsumerGroupOffsets(context.id + protocol)
          .partitionsToOffsetAndMetadata());
      Context.equal(2L, offsets.values().iterator().next().offset(), "committed at the end");
    }
  }

  private static void perf(Context context, String codec) throws Exception {
    String topic = context.topic(3);
    Tool.run(TOOLS + "ProducerPerformance", Tool.with(context, "--topic", topic, "--num-records", "30000",
        "--record-size", "300", "--throughput", "-1", "--command-property", "compression.type=" + codec))
        .succeeds().mustSay("30000 records sent");
    long total = 0;
    for (int partition = 0; partition < 3; partition++) total += context.endOffset(topic, partition);
    Context.equal(30_000L, total, "records stored");
    Tool.Result read = Tool.run(TOOLS + "ConsumerPerformance", Tool.with(context, "--topic", topic, "--num-records",
        "30000", "--timeout", "20000", "--group", context.id)).succeeds();
    read.mustMatch(", 30000, ");
  }

  private static void perfTransactions(Context context) throws Exception {
    String topic = context.topic(2);
    Tool.run(TOOLS + "ProducerPerformance", Tool.with(context, "--topic", topic, "--num-records", "5000",
        "--record-size", "200", "--throughput", "5000", "--transactional-id", context.id,
        "--transaction-duration-ms", "100")).succeeds().mustSay("5000 records sent");
    int read = 0;
    for (int partition = 0; partition < 2; partition++) read += context.readPartition(topic, partition, "read_committed").size();
    Context.equal(5_000, read, "committed records");
  }

  private static void latency(Context context) throws Exception {
    String topic = context.topic(1);
    Tool.run(TOOLS + "EndToEndLatency", Tool.with(context, "--topic", topic, "--num-records", "500",
        "--producer-acks", "1", "--record-size", "100")).succeeds().mustSay("Avg latency:", "Percentiles: 50th =");
  }

  private static void verifiableProducer(Context context) throws Exception {
    String topic = context.topic(2);
    Tool.Result result = Tool.runApart(TOOLS + "VerifiableProducer", Tool.with(context, "--topic", topic,
        "--max-messages", "500", "--acks", "-1", "--value-prefix", "7", "--repeating-keys", "5")).succeeds();
    result.mustSay("\"sent\":500,\"acked\":500");
    Context.equal(500L, context.endOffset(topic, 0) + context.endOffset(topic, 1), "records stored");
  }

  private static void getOffsets(Context context) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 7);
    String tool = TOOLS + "GetOffsetShell";
    Tool.run(tool, Tool.with(context, "--topic", topic)).succeeds().mustSay(topic + ":0:7", topic + ":1:0");
    Tool.run(tool, Tool.with(context, "--topic", topic, "--time", "earliest")).succeeds().mustSay(topic + ":0:0");
    Tool.run(tool, Tool.with(context, "--topic", topic, "--time", "max-timestamp")).succeeds().mustMatch(topic + ":0:\\d");
    Tool.run(tool, Tool.with(context, "--topic-partitions", topic + ":0")).succeeds().mustNotSay(topic + ":1");
    Tool.run(tool, Tool.with(context, "--topic", topic, "--time", "earliest-local")).succeeds().mustSay(topic + ":0:0");
    Tool.run(tool, Tool.with(context, "--topic", topic, "--time", "1")).succeeds().mustSay(topic + ":0:0");
  }

  private static File json(Context context, String text) throws Exception {
    File file = File.createTempFile(context.id, ".json", context.scratch);
    Files.writeString(file.toPath(), text);
    return file;
  }

  private static void deleteRecords(Context context) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 50);
    File file = json(context, "{\"version\":1,\"partitions\":[{\"topic\":\"" + topic + "\",\"partition\":0,\"offset\":20}]}");
    Tool.run(TOOLS + "DeleteRecordsCommand", Tool.with(context, "--offset-json-file", file.getPath()))
        .succeeds().mustSay("low_watermark: 20");
  }

  private static void logDirs(Context context) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 50);
    Tool.run(TOOLS + "LogDirsCommand", Tool.with(context, "--describe", "--topic-list", topic))
        .succeeds().mustSay("\"logDir\"", topic + "-0", "\"offsetLag\":0", "\"error\":null");
  }

  private static void apiVersions(Context context) throws Exception {
    Tool.run(TOOLS + "BrokerApiVersionsCommand", Tool.with(context))
        .succeeds().mustSay("Produce(0): ", "ApiVersions(18): ", "ConsumerGroupHeartbeat(68): 0 to 1", "EndTxn(26): 0 to 5");
  }

  private static void quorum(Context context) throws Exception {
    Tool.run(TOOLS + "MetadataQuorumCommand", Tool.with(context, "describe", "--status"))
        .succeeds().mustSay("LeaderId:", "LeaderEpoch:", "HighWatermark:", "CurrentVoters:");
    Tool.run(TOOLS + "MetadataQuorumCommand", Tool.with(context, "describe", "--replication"))
        .succeeds().mustSay("LogEndOffset", "Leader");
  }

  private static void features(Context context) throws Exception {
    Tool.run(TOOLS + "FeatureCommand", Tool.with(context, "describe")).succeeds()
        .mustSay("Feature: transaction.version", "FinalizedVersionLevel: 2", "Feature: metadata.version", "Feature: group.version");
  }

  private static void acls(Context context) throws Exception {
    Tool.Result result = Tool.run(TOOLS + "AclCommand", Tool.with(context, "--list"));
    Context.check(result.code() != 0, "it fails");
    result.mustSay("SecurityDisabledException");
  }

  private static void transactions(Context context) throws Exception {
    String tool = TOOLS + "TransactionsCommand";
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = context.producer("transactional.id", context.id);
    producer.initTransactions();
    producer.beginTransaction();
    producer.send(new ProducerRecord<>(topic, 0, null, "v")).get();
    Tool.run(tool, Tool.with(context, "list")).succeeds().mustMatch(context.id + "\\s+\\d+\\s+\\d+\\s+Ongoing");
    Tool.run(tool, Tool.with(context, "describe", "--transactional-id", context.id)).succeeds().mustSay("Ongoing", topic + "-0");
    Tool.run(tool, Tool.with(context, "describe-producers", "--topic", topic, "--partition", "0")).succeeds()
        .mustSay("ProducerId", "CurrentTransactionStartOffset");
    // Without --topic the tool lists all topics and then describes them, which fails if another case deletes one.
    Tool.run(tool, Tool.with(context, "find-hanging", "--topic", topic))
        .succeeds().mustNotSay(topic);
    Tool.run(tool, Tool.with(context, "abort", "--topic", topic, "--partition", "0", "--start-offset", "0")).succeeds();
    Context.equal(2L, context.endOffset(topic, 0), "end offset with the marker");
    Tool.run(tool, Tool.with(context, "forceTerminateTransaction", "--transactionalId", context.id)).succeeds();
  }

  private static void election(Context context) throws Exception {
    String topic = context.topic(1);
    Tool.run(TOOLS + "LeaderElectionCommand", Tool.with(context, "--election-type", "preferred", "--topic", topic,
        "--partition", "0")).succeeds().mustSay("Valid replica already elected");
  }

  private static void reassign(Context context) throws Exception {
    String topic = context.topic(1);
    String tool = TOOLS + "reassign.ReassignPartitionsCommand";
    File file = json(context, "{\"version\":1,\"partitions\":[{\"topic\":\"" + topic
        + "\",\"partition\":0,\"replicas\":" + AdminCases.replicaIds(context, topic) + "}]}");
    Tool.run(tool, Tool.with(context, "--reassignment-json-file", file.getPath(), "--execute")).succeeds()
        .mustSay("Successfully started partition reassignment");
    Tool.run(tool, Tool.with(context, "--reassignment-json-file", file.getPath(), "--verify")).succeeds()
        .mustSay("is completed");
    Tool.run(tool, Tool.with(context, "--list")).succeeds().mustSay("No partition reassignments found");
  }

  private static void clientMetrics(Context context) throws Exception {
    String tool = TOOLS + "ClientMetricsCommand";
    Tool.run(tool, Tool.with(context, "--alter", "--name", context.id, "--metrics", "org.apache.kafka.consumer.",
        "--interval", "30000")).succeeds();
    Tool.run(tool, Tool.with(context, "--list")).succeeds().mustSay(context.id);
    Tool.run(tool, Tool.with(context, "--describe", "--name", context.id)).succeeds().mustSay("interval.ms=30000");
    Tool.run(tool, Tool.with(context, "--delete", "--name", context.id)).succeeds();
  }

  private static void noTokens(Context context) throws Exception {
    Tool.Result result = Tool.run(TOOLS + "DelegationTokenCommand", Tool.with(context, "--describe", "--command-config",
        json(context, "").getPath()));
    Context.check(result.code() != 0 || result.output().contains("Delegation"), "delegation tokens are refused");
  }
}
