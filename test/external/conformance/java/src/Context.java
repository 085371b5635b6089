import java.io.File;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** What one case works with: names of its own, clients that are closed at its end, and assertions. */
final class Context implements AutoCloseable {
  final String bootstrap;
  /** Of the cluster, and so replicas of each topic. */
  final short brokers;
  final File scratch;
  /** Of a topic, group or transactional id: nothing is shared between cases. */
  final String id;
  private final Deque<AutoCloseable> open = new ArrayDeque<>();
  private Admin admin;

  Context(Suite.Cluster cluster, String scratch, String name) {
    this.bootstrap = cluster.bootstrap();
    this.brokers = (short) cluster.brokers();
    this.scratch = new File(scratch);
    this.id = name.replaceAll("[^A-Za-z0-9]+", "-") + "-" + Long.toString(System.nanoTime() & 0xffffff, 36);
  }

  static Map<String, Object> map(Object... pairs) {
    Map<String, Object> result = new HashMap<>();
    for (int at = 0; at < pairs.length; at += 2) result.put((String) pairs[at], pairs[at + 1]);
    return result;
  }

  synchronized <T extends AutoCloseable> T closing(T resource) {
    open.push(resource);
    return resource;
  }

  synchronized Admin admin() {
    if (admin == null) {
      admin = closing(Admin.create(map("bootstrap.servers", bootstrap, "default.api.timeout.ms", 20_000,
          "request.timeout.ms", 10_000)));
    }
    return admin;
  }

  KafkaProducer<String, String> producer(Object... settings) {
    Map<String, Object> all = map("bootstrap.servers", bootstrap, "max.block.ms", 20_000);
    all.putAll(map(settings));
    return closing(new KafkaProducer<>(all, new StringSerializer(), new StringSerializer()));
  }

  KafkaConsumer<String, String> consumer(Object... settings) {
    Map<String, Object> all = map("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest",
        "enable.auto.commit", false, "default.api.timeout.ms", 20_000, "fetch.max.wait.ms", 100);
    all.putAll(map(settings));
    return closing(new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer()));
  }

  String topic(int partitions) throws Exception {
    return topic("", partitions, Map.of());
  }

  String topic(String suffix, int partitions, Map<String, String> configs) throws Exception {
    String name = id + suffix;
    get(admin().createTopics(List.of(new NewTopic(name, partitions, brokers).configs(configs))).all());
    // Kafka tells of a topic before its partitions can be written to; an idempotent producer whose first
    // batches meet that may wait for ever. Offsets are listed when the partitions are there.
    Map<TopicPartition, OffsetSpec> all = new HashMap<>();
    for (int partition = 0; partition < partitions; partition++) {
      all.put(new TopicPartition(name, partition), OffsetSpec.latest());
    }
    until("the topic is served", 15, () -> {
      try {
        get(admin().describeTopics(List.of(name)).allTopicNames());
        get(admin().listOffsets(all).all());
        return true;
      } catch (UnknownTopicOrPartitionException notYet) {
        return false;
      }
    });
    return name;
  }

  void fill(String topic, int partition, int from, int to) throws Exception {
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(
        map("bootstrap.servers", bootstrap, "linger.ms", 5), new StringSerializer(), new StringSerializer())) {
      for (int at = from; at < to; at++) {
        producer.send(new ProducerRecord<>(topic, partition, "k" + at, partition + "-" + at));
      }
    }
  }

  /** Polls until `count` records came or the time is over. */
  static List<ConsumerRecord<String, String>> read(KafkaConsumer<String, String> consumer, int count, int seconds) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    long deadline = System.nanoTime() + seconds * 1_000_000_000L;
    while (records.size() < count && System.nanoTime() < deadline) {
      consumer.poll(Duration.ofMillis(100)).forEach(records::add);
    }
    return records;
  }

  static List<String> values(Collection<ConsumerRecord<String, String>> records) {
    return records.stream().map(ConsumerRecord::value).toList();
  }

  /**
   * Everything in a partition, by a reader without a group. It reads to the high watermark: a transaction's
   * end is answered before its markers are written, so a reader of what is committed may have to wait.
   */
  List<ConsumerRecord<String, String>> readPartition(String topic, int partition, String isolation) throws Exception {
    try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(
        map("bootstrap.servers", bootstrap, "isolation.level", isolation, "fetch.max.wait.ms", 50),
        new StringDeserializer(), new StringDeserializer())) {
      TopicPartition at = new TopicPartition(topic, partition);
      consumer.assign(List.of(at));
      consumer.seekToBeginning(List.of(at));
      long end = endOffset(topic, partition);
      List<ConsumerRecord<String, String>> records = new ArrayList<>();
      long deadline = System.nanoTime() + 30_000_000_000L;
      while (consumer.position(at) < end) {
        if (System.nanoTime() > deadline) throw new AssertionError("stuck at " + consumer.position(at) + " of " + end);
        consumer.poll(Duration.ofMillis(50)).forEach(records::add);
      }
      return records;
    }
  }

  long endOffset(String topic, int partition) throws Exception {
    TopicPartition at = new TopicPartition(topic, partition);
    return get(admin().listOffsets(Map.of(at, OffsetSpec.latest())).partitionResult(at)).offset();
  }

  /** The value, or the cause itself instead of its wrapping. */
  static <T> T get(KafkaFuture<T> future) throws Exception {
    try {
      return future.get();
    } catch (ExecutionException failed) {
      if (failed.getCause() instanceof Exception cause) throw cause;
      throw failed;
    }
  }

  /** For APIs that a broker may leave out: then the case is skipped. */
  static <T> T getIfServed(KafkaFuture<T> future) throws Exception {
    try {
      return get(future);
    } catch (UnsupportedVersionException absent) {
      throw new Suite.Skipped("the broker does not serve it: " + absent.getMessage());
    }
  }

  static void check(boolean holds, String what) {
    if (!holds) throw new AssertionError(what);
  }

  static void equal(Object expected, Object actual, String what) {
    if (!Objects.equals(expected, actual)) {
      throw new AssertionError(what + ": expected " + shorten(expected) + ", found " + shorten(actual));
    }
  }

  private static String shorten(Object value) {
    String text = String.valueOf(value);
    return text.length() > 150 ? text.substring(0, 150) + "... (" + text.length() + " characters)" : text;
  }

  /** Runs what must fail with an error of this class, maybe wrapped; gives the error. */
  static <E extends Throwable> E fails(Class<E> type, Callable<?> body) {
    Throwable met;
    try {
      Object result = body.call();
      throw new AssertionError("expected " + type.getSimpleName() + ", found success: " + shorten(result));
    } catch (AssertionError error) {
      throw error;
    } catch (Throwable error) {
      met = error;
    }
    for (Throwable at = met; at != null; at = at.getCause()) {
      if (type.isInstance(at)) return type.cast(at);
    }
    throw new AssertionError("expected " + type.getSimpleName() + ", found " + met, met);
  }

  /** Repeats until it holds: a broker may show a change a little later. */
  static void until(String what, int seconds, Callable<Boolean> holds) throws Exception {
    long deadline = System.nanoTime() + seconds * 1_000_000_000L;
    while (!holds.call()) {
      if (System.nanoTime() > deadline) throw new AssertionError("not in " + seconds + " s: " + what);
      Thread.sleep(20);
    }
  }

  static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  @Override
  public void close() {
    while (true) {
      AutoCloseable next;
      synchronized (this) {
        next = open.poll();
      }
      if (next == null) return;
      try {
        if (next instanceof KafkaProducer<?, ?> producer) producer.close(Duration.ofSeconds(2));
        else next.close();
      } catch (Exception alreadyClosedOrFenced) {
        System.err.println("-- closing: " + alreadyClosedOrFenced);
      }
    }
  }
}
