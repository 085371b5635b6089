import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Consume, transform, produce with transactions, over three input and three output partitions, while somebody
 * else kills the broker: two workers of one group, each with a transactional id. What a worker makes of an
 * input is the place of that input, so that the output tells of each whether it is there once.
 *
 *   java ExactlyOnce HOST:PORT GROUP_PROTOCOL SEED
 *
 * Says "running", then once a second "progress INPUTS COMMITS RECOVERIES". The line "finish" on standard input
 * ends the inputs; once all of them are processed it reads the output as a read_committed reader and says
 * "verdict INPUTS OUTPUTS PROBLEMS [the first problem]".
 */
public final class ExactlyOnce {
  private static final String INPUT = "exactly-once-input";
  private static final String OUTPUT = "exactly-once-output";
  private static final String GROUP = "exactly-once";
  private static final int PARTITIONS = 3;
  private static final int WORKERS = 2;
  /** Share of transactions that a worker gives up for no reason, and of those in which it starts anew. */
  private static final double ABORTS = 0.05;
  private static final double RESTARTS = 0.02;

  private static final AtomicLong inputs = new AtomicLong();
  private static final AtomicLong commits = new AtomicLong();
  private static final AtomicLong recoveries = new AtomicLong();
  private static final AtomicBoolean sending = new AtomicBoolean(true);
  private static final AtomicBoolean working = new AtomicBoolean(true);

  private ExactlyOnce() {}

  public static void main(String[] args) throws Exception {
    String bootstrap = args[0];
    String protocol = args[1];
    long seed = Long.parseLong(args[2]);
    try (Admin admin = Admin.create(settings(bootstrap))) {
      admin.createTopics(List.of(new NewTopic(INPUT, PARTITIONS, (short) 1), new NewTopic(OUTPUT, PARTITIONS, (short) 1)))
          .all().get();
    }
    List<Thread> workers = new ArrayList<>();
    Thread generator = start("generator", () -> generate(bootstrap));
    for (int at = 0; at < WORKERS; at++) {
      int number = at;
      workers.add(start("worker-" + at, () -> work(bootstrap, protocol, number, new Random(seed + number))));
    }
    Thread teller = start("teller", ExactlyOnce::tell);
    System.out.println("running");
    BufferedReader orders = new BufferedReader(new InputStreamReader(System.in));
    while (!"finish".equals(orders.readLine())) {
      if (!generator.isAlive()) break;
    }
    sending.set(false);
    generator.join();
    awaitEnd(bootstrap);
    working.set(false);
    for (Thread each : workers) each.join();
    teller.interrupt();
    verify(bootstrap);
    System.exit(0);
  }

  private interface Body {
    void run() throws Exception;
  }

  private static Thread start(String name, Body body) {
    Thread thread = new Thread(() -> {
      try {
        body.run();
      } catch (InterruptedException | InterruptException stopped) {
        // The end.
      } catch (Throwable broken) {
        System.out.println("broken " + name + ": " + broken);
        broken.printStackTrace(System.out);
        System.exit(1);
      }
    }, name);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  /** Clients that come back soon after the broker does. */
  private static Map<String, Object> settings(String bootstrap, Object... more) {
    Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "reconnect.backoff.ms", 20,
        "reconnect.backoff.max.ms", 100, "retry.backoff.ms", 20, "retry.backoff.max.ms", 100,
        "request.timeout.ms", 5_000));
    for (int at = 0; at < more.length; at += 2) all.put((String) more[at], more[at + 1]);
    return all;
  }

  private static KafkaProducer<String, String> producer(String bootstrap, Object... more) {
    return new KafkaProducer<>(settings(bootstrap, more), new StringSerializer(), new StringSerializer());
  }

  private static void generate(String bootstrap) throws InterruptedException {
    KafkaProducer<String, String> producer = producer(bootstrap, "delivery.timeout.ms", 120_000, "max.block.ms", 60_000);
    while (sending.get()) {
      for (int at = 0; at < 5; at++) {
        long number = inputs.getAndIncrement();
        producer.send(new ProducerRecord<>(INPUT, (int) (number % PARTITIONS), null, "input " + number));
      }
      Thread.sleep(5);
    }
    producer.close();
  }

  private static void work(String bootstrap, String protocol, int number, Random random) throws Exception {
    while (working.get()) {
      Map<String, Object> settings = settings(bootstrap,
          "group.id", GROUP, "group.protocol", protocol, "isolation.level", "read_committed", "max.poll.records", 40,
          "enable.auto.commit", false, "auto.offset.reset", "earliest", "fetch.max.wait.ms", 50);
      // A member whose farewell was lost with a broker keeps its partitions for so long. With the other
      // protocol the broker decides that.
      if (protocol.equals("classic")) settings.putAll(Map.of("session.timeout.ms", 6_000, "heartbeat.interval.ms", 500));
      try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings,
          new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of(INPUT));
        boolean again = true;
        while (again) again = transform(bootstrap, consumer, number, random);
      } catch (InterruptException stopped) {
        throw stopped;
      } catch (RuntimeException failed) {
        recoveries.incrementAndGet();
        report("worker " + number + " starts anew", failed);
      }
    }
  }

  /** One life of a producer. False: a new consumer is wanted as well, or the work is done. */
  private static boolean transform(String bootstrap, KafkaConsumer<String, String> consumer, int number, Random random) {
    KafkaProducer<String, String> producer = producer(bootstrap, "transactional.id", GROUP + "-" + number,
        "transaction.timeout.ms", 10_000, "max.block.ms", 30_000, "delivery.timeout.ms", 30_000, "linger.ms", 0);
    try {
      // Ends what a predecessor left open: after it the committed offsets are those to go on from.
      producer.initTransactions();
      rewind(consumer);
      while (working.get()) {
        ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(100));
        if (records.isEmpty()) continue;
        producer.beginTransaction();
        Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();
        for (ConsumerRecord<String, String> each : records) {
          producer.send(new ProducerRecord<>(OUTPUT, each.partition(), null, each.partition() + ":" + each.offset()));
          next.put(new TopicPartition(each.topic(), each.partition()), new OffsetAndMetadata(each.offset() + 1));
        }
        producer.sendOffsetsToTransaction(next, consumer.groupMetadata());
        double chance = random.nextDouble();
        if (chance < RESTARTS) return random.nextBoolean();
        if (chance < RESTARTS + ABORTS) {
          producer.abortTransaction();
          rewind(consumer);
        } else {
          producer.commitTransaction();
          commits.incrementAndGet();
        }
      }
      return false;
    } catch (InterruptException stopped) {
      throw stopped;
    } catch (RuntimeException failed) {
      recoveries.incrementAndGet();
      report("worker " + number + " recovers", failed);
      return true;
    } finally {
      producer.close(Duration.ZERO);
    }
  }

  /** Back to what is committed: what was read behind it belonged to a transaction that came to nothing. */
  private static void rewind(KafkaConsumer<String, String> consumer) {
    Map<TopicPartition, OffsetAndMetadata> committed = consumer.committed(consumer.assignment());
    for (TopicPartition each : consumer.assignment()) {
      OffsetAndMetadata offset = committed.get(each);
      if (offset == null) consumer.seekToBeginning(List.of(each));
      else consumer.seek(each, offset);
    }
  }

  private static void report(String what, Throwable error) {
    System.out.println("-- " + what + ": " + error.toString().replaceAll("\\s+", " "));
  }

  private static void tell() throws InterruptedException {
    while (true) {
      Thread.sleep(1_000);
      System.out.println("progress " + inputs + " " + commits + " " + recoveries);
    }
  }

  private static List<TopicPartition> partitionsOf(String topic) {
    List<TopicPartition> all = new ArrayList<>();
    for (int at = 0; at < PARTITIONS; at++) all.add(new TopicPartition(topic, at));
    return all;
  }

  private static KafkaConsumer<String, String> reader(String bootstrap, String isolation) {
    return new KafkaConsumer<>(settings(bootstrap, "group.id", GROUP, "isolation.level", isolation,
        "enable.auto.commit", false), new StringDeserializer(), new StringDeserializer());
  }

  private static void awaitEnd(String bootstrap) throws Exception {
    try (KafkaConsumer<String, String> reader = reader(bootstrap, "read_committed")) {
      Map<TopicPartition, Long> ends = reader.endOffsets(partitionsOf(INPUT));
      while (true) {
        Map<TopicPartition, OffsetAndMetadata> committed;
        try {
          committed = reader.committed(ends.keySet());
        } catch (TimeoutException pending) {
          report("offsets of an open transaction", pending);
          continue;
        }
        boolean done = ends.entrySet().stream().allMatch(each -> {
          OffsetAndMetadata offset = committed.get(each.getKey());
          return (offset == null ? 0 : offset.offset()) == each.getValue();
        });
        if (done) return;
        Thread.sleep(200);
      }
    }
  }

  /** In each partition the output must be the places of the input, 0, 1, 2 ... to its end. */
  private static void verify(String bootstrap) throws Exception {
    long expected = 0;
    long found = 0;
    long problems = 0;
    String first = "";
    Map<TopicPartition, Long> outputEnds;
    // To the high watermark: the last markers may not be written yet, and a reader of what is committed waits.
    try (KafkaConsumer<String, String> everything = reader(bootstrap, "read_uncommitted")) {
      outputEnds = everything.endOffsets(partitionsOf(OUTPUT));
    }
    try (KafkaConsumer<String, String> reader = reader(bootstrap, "read_committed")) {
      Map<TopicPartition, Long> ends = reader.endOffsets(partitionsOf(INPUT));
      for (TopicPartition input : ends.keySet()) {
        TopicPartition output = new TopicPartition(OUTPUT, input.partition());
        List<String> places = readAll(reader, output, outputEnds.get(output));
        found += places.size();
        expected += ends.get(input);
        for (int at = 0; at < Math.max(places.size(), ends.get(input)); at++) {
          String wanted = at < ends.get(input) ? input.partition() + ":" + at : "nothing";
          String have = at < places.size() ? places.get(at) : "nothing";
          if (wanted.equals(have)) continue;
          if (problems++ == 0) first = "expected " + wanted + ", found " + have;
        }
      }
    }
    System.out.println("verdict " + expected + " " + found + " " + problems + " " + first);
  }

  private static List<String> readAll(KafkaConsumer<String, String> reader, TopicPartition at, long end) {
    List<String> values = new ArrayList<>();
    reader.assign(List.of(at));
    reader.seekToBeginning(List.of(at));
    long deadline = System.nanoTime() + 60_000_000_000L;
    while (reader.position(at) < end) {
      if (System.nanoTime() > deadline) throw new AssertionError("stuck at " + reader.position(at) + " of " + end);
      reader.poll(Duration.ofMillis(100)).forEach(each -> values.add(each.value()));
    }
    return values;
  }
}
