import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

/**
 * Clients of every kind at work on one cluster, while somebody else stops, kills and freezes its brokers:
 *
 *   writer    an idempotent producer: numbered lines, in order
 *   workers   two members of a consumer group: for each line its place, in transactions, some of them aborted
 *   reader    a classic group that reads the places, as far as they are committed
 *   counter   Kafka Streams, exactly once, in a group of its own protocol: how often each word came
 *   sharer    a share group that is given each line, and accepts it
 *
 *   java EveryClient HOST:PORT,HOST:PORT... STATE_DIR
 *
 * Says "running" when all have begun, and once in a while "progress WRITTEN READ COUNTED SHARED". The line "finish"
 * on standard input ends the writer; when the others have caught up it says
 * "verdict WRITTEN READ COUNTED SHARED PROBLEMS [the first problem]". A problem is any exception that a client throws
 * at its application, and whatever is lost, there twice, or out of order.
 */
public final class EveryClient {
  private static final String LINES = "lines";
  private static final String PLACES = "places";
  private static final String COUNTS = "counts";
  private static final int PARTITIONS = 4;
  private static final int WORKERS = 2;
  private static final double ABORTS = 0.05;
  private static final List<String> WORDS = List.of("log", "segment", "offset", "epoch", "fence", "index", "batch");
  /** Only against hanging. */
  private static final int PATIENCE_MS = 600_000;

  private final String bootstrap;
  private final AtomicBoolean writing = new AtomicBoolean(true);
  private final AtomicBoolean working = new AtomicBoolean(true);
  private final AtomicLong written = new AtomicLong();
  private final AtomicLong read = new AtomicLong();
  private final AtomicLong counted = new AtomicLong();
  private final AtomicLong shared = new AtomicLong();
  private final List<String> problems = new ArrayList<>();
  /** By partition: what was acknowledged, by offset. */
  private final List<TreeMap<Long, String>> acknowledged = new ArrayList<>();

  private EveryClient(String bootstrap) {
    this.bootstrap = bootstrap;
    for (int at = 0; at < PARTITIONS; at++) acknowledged.add(new TreeMap<>());
  }

  public static void main(String[] args) throws Exception {
    new EveryClient(args[0]).run(args[1]);
    System.exit(0);
  }

  private void run(String stateDir) throws Exception {
    makeTopics();
    Thread writer = start("writer", this::write);
    List<Thread> others = new ArrayList<>();
    for (int at = 0; at < WORKERS; at++) {
      int number = at;
      others.add(start("worker " + at, () -> transform(number)));
    }
    others.add(start("reader", this::readPlaces));
    others.add(start("reader of counts", this::readCounts));
    others.add(start("sharer", this::share));
    KafkaStreams streams = count(stateDir);
    while (least() == 0) Thread.sleep(50);
    System.out.println("running");
    Thread teller = start("teller", this::tell);
    BufferedReader orders = new BufferedReader(new InputStreamReader(System.in));
    while (!"finish".equals(orders.readLine())) continue;
    writing.set(false);
    writer.join();
    long deadline = System.currentTimeMillis() + PATIENCE_MS;
    long all = written.get();
    while (least() < all && System.currentTimeMillis() < deadline) Thread.sleep(50);
    working.set(false);
    for (Thread each : others) each.join();
    streams.close(Duration.ofSeconds(30));
    teller.interrupt();
    teller.join();
    readLines();
    System.out.println("verdict " + progress() + " " + problems.size() + " " + (problems.isEmpty() ? "" : problems.get(0)));
  }

  /** How far the last of those is who read. */
  private long least() {
    return Math.min(Math.min(read.get(), counted.get()), shared.get());
  }

  private String progress() {
    return written + " " + read + " " + counted + " " + shared;
  }

  private void tell() throws InterruptedException {
    while (working.get()) {
      System.out.println("progress " + progress());
      Thread.sleep(200);
    }
  }

  private interface Body {
    void run() throws Exception;
  }

  private Thread start(String name, Body body) {
    Thread thread = new Thread(() -> {
      try {
        body.run();
      } catch (InterruptedException stopped) {
        // The end.
      } catch (Throwable broken) {
        problem(name, broken);
      }
    }, name);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  private void problem(String who, Throwable error) {
    error.printStackTrace(System.out);
    problem(who + ": " + error.toString().replaceAll("\\s+", " "));
  }

  private synchronized void problem(String what) {
    problems.add(what);
    System.out.println("problem " + what);
  }

  /** A frozen broker says nothing: clients look for another one after five seconds. */
  private Map<String, Object> settings(Object... more) {
    Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "reconnect.backoff.max.ms", 200,
        "retry.backoff.max.ms", 200, "request.timeout.ms", 5_000, "default.api.timeout.ms", PATIENCE_MS));
    for (int at = 0; at < more.length; at += 2) all.put((String) more[at], more[at + 1]);
    return all;
  }

  /**
   * With one request in flight: a broker of Kafka's that has stopped knows but the last batch of each producer when it
   * is back, and lets those before it in twice.
   */
  private KafkaProducer<String, String> producer(Object... more) {
    Map<String, Object> settings = settings("delivery.timeout.ms", PATIENCE_MS, "max.block.ms", PATIENCE_MS,
        "max.in.flight.requests.per.connection", 1);
    settings.putAll(settings(more));
    return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  }

  private KafkaConsumer<String, String> consumer(Object... more) {
    Map<String, Object> settings = settings("isolation.level", "read_committed", "auto.offset.reset", "earliest");
    settings.putAll(settings(more));
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  private void makeTopics() throws Exception {
    try (Admin admin = Admin.create(settings())) {
      admin.createTopics(List.of(
          new NewTopic(LINES, Optional.of(PARTITIONS), Optional.empty()),
          new NewTopic(PLACES, Optional.of(PARTITIONS), Optional.empty()),
          new NewTopic(COUNTS, Optional.of(1), Optional.empty()))).all().get();
      ConfigResource group = new ConfigResource(ConfigResource.Type.GROUP, "sharers");
      admin.incrementalAlterConfigs(Map.of(group, List.of(new AlterConfigOp(
          new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET)))).all().get();
    }
  }

  private void write() throws InterruptedException {
    try (KafkaProducer<String, String> producer = producer()) {
      for (int number = 0; writing.get(); number++) {
        int partition = number % PARTITIONS;
        String line = WORDS.get(number % WORDS.size()) + " " + number;
        producer.send(new ProducerRecord<>(LINES, partition, null, line), (place, error) -> {
          if (error != null) problem("writer", error);
          else if (acknowledged.get(partition).put(place.offset(), line) != null) problem("one offset for two lines");
          else written.incrementAndGet();
        });
        // Slowly until everybody has begun: who comes late has to catch up first.
        if (number % WORDS.size() == 0) Thread.sleep(least() == 0 ? 1_000 : 100);
      }
    }
  }

  private void transform(int number) {
    Random random = new Random(number);
    try (KafkaConsumer<String, String> consumer = consumer("group.id", "workers", "group.protocol", "consumer",
            "enable.auto.commit", false);
        KafkaProducer<String, String> producer = producer("transactional.id", "worker-" + number,
            "transaction.timeout.ms", PATIENCE_MS)) {
      producer.initTransactions();
      consumer.subscribe(List.of(LINES));
      // What a member does while another one comes may be refused: that is no fault of a broker.
      while (consumer.assignment().size() != PARTITIONS / WORKERS) consumer.poll(Duration.ofMillis(50));
      rewind(consumer);
      while (working.get()) {
        ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(100));
        if (records.isEmpty()) continue;
        producer.beginTransaction();
        Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();
        for (ConsumerRecord<String, String> each : records) {
          producer.send(new ProducerRecord<>(PLACES, each.partition(), null, String.valueOf(each.offset())));
          next.put(new TopicPartition(LINES, each.partition()), new OffsetAndMetadata(each.offset() + 1));
        }
        producer.sendOffsetsToTransaction(next, consumer.groupMetadata());
        if (random.nextDouble() < ABORTS) {
          producer.abortTransaction();
          rewind(consumer);
        } else {
          producer.commitTransaction();
        }
      }
    }
  }

  private static void rewind(KafkaConsumer<String, String> consumer) {
    // The consumer's own OffsetFetch must be over first. The client (4.3.1) merges two equal requests, and never
    // completes the second if the response is a retriable error, such as STALE_MEMBER_EPOCH during a rebalance.
    consumer.assignment().forEach(consumer::position);
    Map<TopicPartition, OffsetAndMetadata> committed = consumer.committed(consumer.assignment());
    for (TopicPartition each : consumer.assignment()) {
      OffsetAndMetadata offset = committed.get(each);
      consumer.seek(each, offset == null ? 0 : offset.offset());
    }
  }

  /**
   * In each partition the places are 0, 1, 2...: a transaction that is there in part, or twice, breaks that. A member
   * that has to join anew goes on where it committed last, and reads some of them again.
   */
  private void readPlaces() {
    long[] next = new long[PARTITIONS];
    BitSet mayGoBack = new BitSet();
    try (KafkaConsumer<String, String> consumer = consumer("group.id", "readers", "session.timeout.ms", 60_000)) {
      consumer.subscribe(List.of(PLACES), new ConsumerRebalanceListener() {
        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
          for (TopicPartition each : partitions) mayGoBack.set(each.partition());
        }
      });
      while (working.get() || !isAtEnd(consumer)) {
        for (ConsumerRecord<String, String> each : consumer.poll(Duration.ofMillis(100))) {
          int partition = each.partition();
          long found = Long.parseLong(each.value());
          long wanted = next[partition];
          if (found > wanted || found < wanted && !mayGoBack.get(partition)) {
            problem("reader: place " + found + " of partition " + partition + ", not " + wanted);
          }
          mayGoBack.clear(partition);
          next[partition] = found + 1;
          read.set(Arrays.stream(next).sum());
        }
      }
    }
  }

  private static boolean isAtEnd(KafkaConsumer<String, String> consumer) {
    return consumer.endOffsets(consumer.assignment()).entrySet().stream()
        .allMatch(end -> consumer.position(end.getKey()) >= end.getValue());
  }

  private KafkaStreams count(String stateDir) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(LINES)
        .groupBy((key, line) -> line.substring(0, line.indexOf(' ')), Grouped.as("by-word"))
        .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
        .toStream()
        .mapValues(String::valueOf)
        .to(COUNTS, Produced.with(Serdes.String(), Serdes.String()));
    Properties settings = new Properties();
    settings.putAll(settings(
        StreamsConfig.APPLICATION_ID_CONFIG, "counter", StreamsConfig.GROUP_PROTOCOL_CONFIG, "streams",
        StreamsConfig.PROCESSING_GUARANTEE_CONFIG, "exactly_once_v2", StreamsConfig.STATE_DIR_CONFIG, stateDir,
        StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 500, StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0,
        StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
        StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
        StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest",
        StreamsConfig.producerPrefix("transaction.timeout.ms"), PATIENCE_MS,
        StreamsConfig.producerPrefix("delivery.timeout.ms"), PATIENCE_MS,
        StreamsConfig.producerPrefix("max.block.ms"), PATIENCE_MS,
        StreamsConfig.producerPrefix("max.in.flight.requests.per.connection"), 1));
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler(error -> {
      problem("counter", error);
      return StreamThreadExceptionResponse.REPLACE_THREAD;
    });
    streams.start();
    return streams;
  }

  /** Without a cache every count is sent on: of each word 1, 2, 3... */
  private void readCounts() {
    Map<String, Long> last = new HashMap<>();
    List<TopicPartition> partitions = List.of(new TopicPartition(COUNTS, 0));
    try (KafkaConsumer<String, String> consumer = consumer("enable.auto.commit", false)) {
      consumer.assign(partitions);
      while (working.get() || !isAtEnd(consumer)) {
        for (ConsumerRecord<String, String> each : consumer.poll(Duration.ofMillis(100))) {
          long found = Long.parseLong(each.value());
          long wanted = last.getOrDefault(each.key(), 0L) + 1;
          if (found != wanted) problem("counter: " + found + " times " + each.key() + ", not " + wanted);
          last.put(each.key(), found);
          counted.incrementAndGet();
        }
      }
    }
  }

  /**
   * Each line comes, and may come again until its acceptance is confirmed, but not once afterwards. An answer that
   * was lost with a broker leaves open whether it was accepted.
   */
  private void share() {
    List<BitSet> seen = new ArrayList<>();
    List<BitSet> accepted = new ArrayList<>();
    for (int at = 0; at < PARTITIONS; at++) {
      seen.add(new BitSet());
      accepted.add(new BitSet());
    }
    try (KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(
        settings("group.id", "sharers", "share.acknowledgement.mode", "explicit"),
        new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(LINES));
      while (working.get()) {
        List<ConsumerRecord<String, String>> given = new ArrayList<>();
        for (ConsumerRecord<String, String> each : consumer.poll(Duration.ofMillis(100))) {
          if (accepted.get(each.partition()).get((int) each.offset())) {
            problem("sharer: " + each.partition() + ":" + each.offset() + " comes again");
          }
          if (!seen.get(each.partition()).get((int) each.offset())) shared.incrementAndGet();
          seen.get(each.partition()).set((int) each.offset());
          consumer.acknowledge(each, AcknowledgeType.ACCEPT);
          given.add(each);
        }
        if (given.isEmpty()) continue;
        BitSet confirmed = new BitSet();
        for (Map.Entry<TopicIdPartition, Optional<KafkaException>> each : consumer.commitSync().entrySet()) {
          if (each.getValue().isEmpty()) confirmed.set(each.getKey().partition());
        }
        for (ConsumerRecord<String, String> each : given) {
          if (confirmed.get(each.partition())) accepted.get(each.partition()).set((int) each.offset());
        }
      }
    }
  }

  /** The lines as they lie there: each that was acknowledged at its place, once, in order, and nothing else. */
  private void readLines() {
    for (int partition = 0; partition < PARTITIONS; partition++) {
      TreeMap<Long, String> found = new TreeMap<>();
      List<TopicPartition> partitions = List.of(new TopicPartition(LINES, partition));
      try (KafkaConsumer<String, String> consumer = consumer("enable.auto.commit", false)) {
        consumer.assign(partitions);
        while (!isAtEnd(consumer)) {
          consumer.poll(Duration.ofMillis(100)).forEach(each -> found.put(each.offset(), each.value()));
        }
      }
      if (!found.equals(acknowledged.get(partition))) problem("partition " + partition + " is not what was acknowledged");
      long last = -1;
      for (String line : found.values()) {
        long number = Long.parseLong(line.substring(line.indexOf(' ') + 1));
        if (number <= last) problem("partition " + partition + ": " + number + " behind " + last);
        last = number;
      }
    }
  }
}
