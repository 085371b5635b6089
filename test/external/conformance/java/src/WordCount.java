import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.Produced;

/**
 * A word count of Kafka Streams' own group protocol, exactly once, whose instances are processes: somebody else
 * starts and kills them. Words pass a repartition topic, counts are kept in a changelog topic.
 *
 *   java WordCount instance HOST:PORT STATE_DIR   says "running", and works until it is told anything
 *       INSTANCE_ID   as a further argument makes it a static member, which stays in the group when it ends
 *   java WordCount feeder HOST:PORT               makes the topics, says "ready", then does as it is told:
 *       send LINES    "sent WORDS", in all
 *       tool WORDS    kafka-streams-groups with these arguments: "said CODE", a space, its lines with "|" between
 *       finish        waits for all counts, then "verdict WORDS OUTPUTS PROBLEMS [the first problem]"
 */
public final class WordCount {
  static final String APPLICATION = "word-count";
  private static final String INPUT = "lines";
  private static final String OUTPUT = "counts";
  private static final int PARTITIONS = 4;
  private static final List<String> WORDS = List.of("log", "segment", "offset", "epoch", "fence", "index", "batch");
  private static final long FINISH_MS = 240_000;

  private WordCount() {}

  public static void main(String[] args) throws Exception {
    if (args[0].equals("instance")) work(args[1], args[2], args.length > 3 ? args[3] : null);
    else feed(args[1]);
    System.exit(0);
  }

  private static void work(String bootstrap, String stateDir, String instanceId) throws Exception {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(INPUT)
        .flatMapValues(line -> List.of(line.split(" ")))
        .groupBy((key, word) -> word, Grouped.as("by-word"))
        .count(Named.as("counting"), Materialized.as("counts"))
        .toStream()
        .mapValues(String::valueOf)
        .to(OUTPUT, Produced.with(Serdes.String(), Serdes.String()));
    Properties settings = new Properties();
    settings.putAll(Map.of(
        StreamsConfig.APPLICATION_ID_CONFIG, APPLICATION, StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrap,
        StreamsConfig.GROUP_PROTOCOL_CONFIG, "streams", StreamsConfig.PROCESSING_GUARANTEE_CONFIG, "exactly_once_v2",
        StreamsConfig.STATE_DIR_CONFIG, stateDir, StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 100,
        StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0,
        StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
        StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
        StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest"));
    // What a killed instance left open holds the readers of the output for so long.
    settings.put(StreamsConfig.producerPrefix("transaction.timeout.ms"), 10_000);
    if (instanceId != null) settings.put(StreamsConfig.mainConsumerPrefix("group.instance.id"), instanceId);
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setStateListener((now, before) -> System.out.println("state " + now));
    streams.setUncaughtExceptionHandler(error -> {
      System.out.println("broken " + error);
      error.printStackTrace(System.out);
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
    while (streams.state() != KafkaStreams.State.RUNNING) Thread.sleep(20);
    System.out.println("running");
    System.in.read();
    var membership = instanceId == null
        ? CloseOptions.GroupMembershipOperation.LEAVE_GROUP
        : CloseOptions.GroupMembershipOperation.REMAIN_IN_GROUP;
    streams.close(CloseOptions.groupMembershipOperation(membership).withTimeout(Duration.ofSeconds(30)));
  }

  private static void feed(String bootstrap) throws Exception {
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
      admin.createTopics(List.of(new NewTopic(INPUT, PARTITIONS, (short) 1), new NewTopic(OUTPUT, 1, (short) 1))).all().get();
    }
    System.out.println("ready");
    TreeMap<String, Long> expected = new TreeMap<>();
    int sent = 0;
    BufferedReader orders = new BufferedReader(new InputStreamReader(System.in));
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap),
        new StringSerializer(), new StringSerializer())) {
      for (String order = orders.readLine(); order != null && !order.equals("finish"); order = orders.readLine()) {
        if (order.startsWith("tool ")) {
          String[] words = (order.substring(5) + " --bootstrap-server " + bootstrap).split(" ");
          Tool.Result result = Tool.run("org.apache.kafka.tools.streams.StreamsGroupCommand", words);
          System.out.println("said " + result.code() + " " + String.join("|", result.output().strip().split("\\s*\n\\s*")));
          continue;
        }
        int lines = Integer.parseInt(order.split(" ")[1]);
        for (int end = sent + lines; sent < end; sent++) {
          String line = WORDS.get(sent % 7) + " " + WORDS.get(sent % 5) + " " + WORDS.get(sent % 2);
          for (String word : line.split(" ")) expected.merge(word, 1L, Long::sum);
          producer.send(new ProducerRecord<>(INPUT, sent % PARTITIONS, null, line));
        }
        producer.flush();
        System.out.println("sent " + total(expected));
      }
    }
    verify(bootstrap, expected);
  }

  private static long total(Map<String, Long> counts) {
    return counts.values().stream().mapToLong(Long::longValue).sum();
  }

  /** Without a cache every count is sent on: of each word 1, 2, 3 ... to its end, none twice, none left out. */
  private static void verify(String bootstrap, Map<String, Long> expected) {
    Map<String, Long> last = new HashMap<>();
    List<String> problems = new ArrayList<>();
    long outputs = 0;
    long deadline = System.currentTimeMillis() + FINISH_MS;
    try (KafkaConsumer<String, String> reader = new KafkaConsumer<>(
        Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "enable.auto.commit", false),
        new StringDeserializer(), new StringDeserializer())) {
      List<TopicPartition> partitions = List.of(new TopicPartition(OUTPUT, 0));
      reader.assign(partitions);
      reader.seekToBeginning(partitions);
      while (!last.equals(expected) && System.currentTimeMillis() < deadline) {
        for (ConsumerRecord<String, String> each : reader.poll(Duration.ofMillis(100))) {
          outputs++;
          long next = last.getOrDefault(each.key(), 0L) + 1;
          long found = Long.parseLong(each.value());
          if (found != next) problems.add("expected " + next + " of " + each.key() + ", found " + found);
          last.put(each.key(), found);
        }
      }
    }
    if (!last.equals(expected)) problems.add("expected " + expected + ", found " + new TreeMap<>(last));
    System.out.println("verdict " + total(expected) + " " + outputs + " " + problems.size() + " "
        + (problems.isEmpty() ? "" : problems.get(0)));
  }
}
