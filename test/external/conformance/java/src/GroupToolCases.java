import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

/** kafka-consumer-groups, kafka-groups and the verifiable consumer. */
final class GroupToolCases {
  private static final String GROUPS = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand";

  private GroupToolCases() {}

  static void add(Suite suite) {
    for (String protocol : ConsumerCases.PROTOCOLS) {
      suite.tool("tool/consumer-groups-describe-" + protocol, true, 60, context -> describe(context, protocol));
      suite.tool("tool/verifiable-consumer-" + protocol, true, 60, context -> verifiable(context, protocol));
    }
    suite.tool("tool/verifiable-consumer-static-member", false, 60, context ->
        verifiable(context, "classic", "--group-instance-id", "instance"));
    for (String assignor : List.of("RoundRobinAssignor", "CooperativeStickyAssignor")) {
      suite.tool("tool/verifiable-consumer-" + assignor, false, 60, context ->
          verifiable(context, "classic", "--assignment-strategy", "org.apache.kafka.clients.consumer." + assignor));
    }
    suite.tool("tool/consumer-groups-reset-offsets", true, 90, GroupToolCases::reset);
    suite.tool("tool/consumer-groups-delete-and-delete-offsets", true, 60, GroupToolCases::delete);
    suite.tool("tool/groups-list", true, 60, GroupToolCases::list);
  }

  private static Tool.Result groups(Context context, String... args) throws Exception {
    return Tool.run(GROUPS, Tool.with(context, args));
  }

  /** The tool lists the groups and then describes them, so it fails if another case deletes its own in between. */
  private static Tool.Result describeAll(Context context) throws Exception {
    for (int attempt = 1; ; attempt++) {
      Tool.Result result = groups(context, "--describe", "--all-groups");
      String output = result.output();
      boolean lostAnother = output.contains("GroupIdNotFoundException") && !output.contains("Group " + context.id);
      if (!lostAnother || attempt == 5) return result;
    }
  }

  private static void describe(Context context, String protocol) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 10);
    KafkaConsumer<String, String> consumer = ConsumerCases.inGroup(context, protocol, "client.id", "the-client");
    consumer.subscribe(List.of(topic));
    Context.equal(10, Context.read(consumer, 10, 20).size(), "records");
    consumer.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(4),
        new TopicPartition(topic, 1), new OffsetAndMetadata(0)));
    groups(context, "--list").succeeds().mustSay(context.id);
    groups(context, "--list", "--state", "stable").succeeds().mustMatch(context.id + "\\s+Stable");
    groups(context, "--list", "--type", protocol).succeeds().mustSay(context.id);
    groups(context, "--describe", "--group", context.id).succeeds()
        .mustMatch(context.id + "\\s+" + topic + "\\s+0\\s+4\\s+10\\s+6\\s+\\S+\\s+/127.0.0.1\\s+the-client");
    groups(context, "--describe", "--group", context.id, "--members", "--verbose").succeeds()
        .mustSay("the-client", topic + ":0,1");
    groups(context, "--describe", "--group", context.id, "--state", "--verbose").succeeds()
        .mustMatch((protocol.equals("classic") ? "range" : "uniform") + "\\s+Stable");
    groups(context, "--describe", "--group", context.id, "--offsets", "--verbose").succeeds().mustSay(topic);
    describeAll(context).succeeds().mustSay(context.id);
    groups(context, "--validate-regex", "a.*b").succeeds();
    consumer.close();
    groups(context, "--describe", "--group", context.id).succeeds().mustSay("has no active members")
        .mustMatch(topic + "\\s+0\\s+4\\s+10\\s+6\\s+-");
  }

  private static void reset(Context context) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 100);
    TopicPartition at = new TopicPartition(topic, 0);
    Context.get(context.admin().alterConsumerGroupOffsets(context.id,
        Map.of(at, new OffsetAndMetadata(50), new TopicPartition(topic, 1), new OffsetAndMetadata(0))).all());
    Map<List<String>, Long> expected = new java.util.LinkedHashMap<>();
    expected.put(List.of("--to-earliest"), 0L);
    expected.put(List.of("--to-latest"), 100L);
    expected.put(List.of("--to-offset", "42"), 42L);
    expected.put(List.of("--shift-by", "-10"), 32L);
    expected.put(List.of("--by-duration", "P1D"), 0L);
    expected.put(List.of("--to-datetime", "2020-01-01T00:00:00.000"), 0L);
    expected.put(List.of("--to-current"), 0L);
    for (var each : expected.entrySet()) {
      List<String> args = new ArrayList<>(List.of("--group", context.id, "--topic", topic + ":0", "--reset-offsets"));
      args.addAll(each.getKey());
      List<String> dry = new ArrayList<>(args);
      dry.add("--dry-run");
      groups(context, dry.toArray(String[]::new)).succeeds().mustMatch(topic + "\\s+0\\s+" + each.getValue());
      args.add("--execute");
      groups(context, args.toArray(String[]::new)).succeeds();
      Context.equal(each.getValue(), Context.get(context.admin().listConsumerGroupOffsets(context.id)
          .partitionsToOffsetAndMetadata()).get(at).offset(), "offset after " + each.getKey());
    }
    groups(context, "--group", context.id, "--all-topics", "--reset-offsets", "--to-latest", "--export", "--dry-run")
        .succeeds().mustSay("\"" + topic + "\",0,100");
    KafkaConsumer<String, String> member = ConsumerCases.inGroup(context, "classic");
    member.subscribe(List.of(topic));
    Context.until("membership", 20, () -> {
      member.poll(Duration.ofMillis(50));
      return !member.assignment().isEmpty();
    });
    groups(context, "--group", context.id, "--topic", topic, "--reset-offsets", "--to-earliest", "--execute")
        .mustSay("can only be reset if the group");
  }

  private static void delete(Context context) throws Exception {
    String topic = context.topic(1);
    Context.get(context.admin().alterConsumerGroupOffsets(context.id,
        Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(1))).all());
    groups(context, "--delete-offsets", "--group", context.id, "--topic", topic).succeeds().mustSay("Successful");
    Context.get(context.admin().alterConsumerGroupOffsets(context.id,
        Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(1))).all());
    groups(context, "--delete", "--group", context.id).succeeds().mustSay("was successful");
    groups(context, "--list").succeeds().mustNotSay(context.id);
    groups(context, "--describe", "--group", context.id).mustSay("not found");
  }

  private static void list(Context context) throws Exception {
    String topic = context.topic(1);
    String tool = "org.apache.kafka.tools.GroupsCommand";
    Context.get(context.admin().alterConsumerGroupOffsets(context.id,
        Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(1))).all());
    Tool.run(tool, Tool.with(context, "--list")).succeeds().mustMatch(context.id + "\\s+Classic");
    Tool.run(tool, Tool.with(context, "--list", "--group-type", "classic")).succeeds().mustSay(context.id);
    Tool.run(tool, Tool.with(context, "--list", "--group-type", "consumer")).succeeds().mustNotSay(context.id);
    Tool.run(tool, Tool.with(context, "--list", "--consumer")).succeeds().mustSay(context.id);
  }

  private static void verifiable(Context context, String protocol, String... more) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 200);
    context.fill(topic, 1, 0, 100);
    List<String> args = new ArrayList<>(List.of("--topic", topic, "--group-id", context.id, "--group-protocol", protocol,
        "--max-messages", "300", "--reset-policy", "earliest"));
    args.addAll(List.of(more));
    Tool.Result result = Tool.run("org.apache.kafka.tools.VerifiableConsumer",
        Tool.with(context, args.toArray(String[]::new))).succeeds();
    result.mustSay("partitions_assigned", "offsets_committed", "shutdown_complete");
    Context.check(result.output().lines().filter(line -> line.contains("offsets_committed"))
        .allMatch(line -> line.contains("\"success\":true")), "every commit succeeds");
    var offsets = Context.get(context.admin().listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata());
    Context.equal(Set.of(new TopicPartition(topic, 0), new TopicPartition(topic, 1)), offsets.keySet(), "commits");
    Context.equal(200L, offsets.get(new TopicPartition(topic, 0)).offset(), "committed offset");
  }
}
