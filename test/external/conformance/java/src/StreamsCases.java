import java.io.File;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.Produced;

/** Kafka Streams: a word count that is exact although the application is restarted in the middle. */
final class StreamsCases {
  private static final int PARTITIONS = 2;
  private static final int LINES = 300;
  private static final List<String> WORDS = List.of("log", "segment", "offset", "epoch", "fence");

  private StreamsCases() {}

  static void add(Suite suite) {
    suite.quick("streams/word-count-exactly-once-with-restart", 180, context -> wordCount(context, "exactly_once_v2", false));
    suite.full("streams/word-count-exactly-once-lost-state", 180, context -> wordCount(context, "exactly_once_v2", true));
    suite.full("streams/word-count-at-least-once", 180, context -> wordCount(context, "at_least_once", false));
  }

  private static void wordCount(Context context, String guarantee, boolean losesState) throws Exception {
    String input = context.topic("-in", PARTITIONS, Map.of());
    String output = context.topic("-out", PARTITIONS, Map.of("cleanup.policy", "compact"));
    TreeMap<String, Long> expected = new TreeMap<>();
    send(context, input, 0, LINES, expected);
    File first = new File(context.scratch, context.id + "-state");
    KafkaStreams before = start(context, input, output, guarantee, first);
    Context.until("a third of the work", 60, () -> total(counts(context, output)) > LINES / 3);
    before.close(Duration.ofSeconds(20));
    send(context, input, LINES, 2 * LINES, expected);
    File second = losesState ? new File(context.scratch, context.id + "-state-2") : first;
    KafkaStreams after = start(context, input, output, guarantee, second);
    send(context, input, 2 * LINES, 3 * LINES, expected);
    try {
      Context.until("all counts", 90, () -> counts(context, output).equals(expected));
    } catch (AssertionError late) {
      throw new AssertionError("counts: expected " + expected + ", found " + counts(context, output), late);
    }
    after.close(Duration.ofSeconds(20));
    Context.equal(expected, counts(context, output), "counts at the end");
    if (guarantee.equals("exactly_once_v2")) eachCountOnce(context, output);
  }

  private static void send(Context context, String topic, int from, int to, Map<String, Long> expected) throws Exception {
    try (var producer = context.producer("linger.ms", 5)) {
      for (int at = from; at < to; at++) {
        String line = WORDS.get(at % 5) + " " + WORDS.get(at % 3) + " " + WORDS.get(at % 2);
        for (String word : line.split(" ")) expected.merge(word, 1L, Long::sum);
        producer.send(new org.apache.kafka.clients.producer.ProducerRecord<>(topic, at % PARTITIONS, null, line));
      }
    }
  }

  private static KafkaStreams start(Context context, String input, String output, String guarantee, File state)
      throws Exception {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(input)
        .flatMapValues(line -> List.of(line.split(" ")))
        .groupBy((key, word) -> word, Grouped.as("by-word"))
        .count(Named.as("counting"), Materialized.as("counts"))
        .toStream()
        .mapValues(String::valueOf)
        .to(output, Produced.with(Serdes.String(), Serdes.String()));
    Topology topology = builder.build();
    Properties settings = new Properties();
    settings.putAll(Context.map(
        StreamsConfig.APPLICATION_ID_CONFIG, context.id, StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, context.bootstrap,
        StreamsConfig.PROCESSING_GUARANTEE_CONFIG, guarantee, StreamsConfig.STATE_DIR_CONFIG, state.getPath(),
        StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 100, StreamsConfig.NUM_STREAM_THREADS_CONFIG, 2,
        StreamsConfig.REPLICATION_FACTOR_CONFIG, 1, StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0,
        StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
        StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
        StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest",
        StreamsConfig.consumerPrefix("heartbeat.interval.ms"), 300,
        StreamsConfig.consumerPrefix("session.timeout.ms"), 10_000));
    KafkaStreams streams = context.closing(new KafkaStreams(topology, settings));
    CompletableFuture<Throwable> failure = new CompletableFuture<>();
    streams.setUncaughtExceptionHandler(error -> {
      failure.complete(error);
      return StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse.REPLACE_THREAD;
    });
    streams.start();
    Context.until("streams run", 60, () -> {
      if (failure.isDone()) throw new AssertionError("a thread died: " + failure.get(), failure.get());
      return streams.state() == KafkaStreams.State.RUNNING;
    });
    return streams;
  }

  /** The last committed count of each word. */
  private static TreeMap<String, Long> counts(Context context, String output) throws Exception {
    TreeMap<String, Long> counts = new TreeMap<>();
    for (ConsumerRecord<String, String> each : all(context, output)) counts.put(each.key(), Long.valueOf(each.value()));
    return counts;
  }

  /** What is committed so far: it does not wait for what is open. */
  private static List<ConsumerRecord<String, String>> all(Context context, String output) throws Exception {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    try (KafkaConsumer<String, String> consumer = context.consumer("isolation.level", "read_committed")) {
      List<TopicPartition> partitions = new ArrayList<>();
      for (int at = 0; at < PARTITIONS; at++) partitions.add(new TopicPartition(output, at));
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      Map<TopicPartition, Long> ends = new HashMap<>(consumer.endOffsets(partitions));
      long deadline = System.nanoTime() + 20_000_000_000L;
      while (partitions.stream().anyMatch(each -> consumer.position(each) < ends.get(each))) {
        Context.check(System.nanoTime() < deadline, "the output can be read to its end");
        consumer.poll(Duration.ofMillis(50)).forEach(records::add);
      }
    }
    return records;
  }

  private static long total(Map<String, Long> counts) {
    return counts.values().stream().mapToLong(Long::longValue).sum();
  }

  /** Without a cache every count is sent on: 1, 2, 3 ... of each word, none of them twice, none left out. */
  private static void eachCountOnce(Context context, String output) throws Exception {
    Map<String, Long> last = new HashMap<>();
    for (ConsumerRecord<String, String> each : all(context, output)) {
      long count = Long.parseLong(each.value());
      Context.equal(last.getOrDefault(each.key(), 0L) + 1, count, "next count of " + each.key());
      last.put(each.key(), count);
    }
  }
}
