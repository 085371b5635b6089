import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Steady SERVERS FOLDER: the Java clients of clients.ts. Input lines are "start" and "stop". */
public class Steady {
  private static final int PARTITIONS = 6;
  private static final int RECORDS_PER_SECOND = 120;
  private static final int CONSUMERS = 2;
  private static final long DRAIN_MS_MAX = 90_000;
  private static final long ORIGIN_NANOS = System.nanoTime();
  private static final long ORIGIN_MS = System.currentTimeMillis();

  private final String servers;
  private final String groupId = UUID.randomUUID().toString();
  private final Map<String, Queue<String>> lines = new ConcurrentHashMap<>();
  /** The partition of each record that the group has yet to read, by the time when it was due. */
  private final Map<Long, Integer> unread = new ConcurrentHashMap<>();
  private final List<Thread> producers = new ArrayList<>();
  private final List<Thread> consumers = new ArrayList<>();
  private final CountDownLatch assigned = new CountDownLatch(CONSUMERS);
  private volatile boolean producing = true;
  private volatile boolean consuming = true;

  public static void main(String[] arguments) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    var input = new BufferedReader(new InputStreamReader(System.in));
    Steady load = null;
    int replies = 0;
    for (String line; (line = input.readLine()) != null; ) {
      if (line.equals("start")) (load = new Steady(arguments[0])).start();
      else load.stop(Path.of(arguments[1]));
      System.out.println("done " + replies++);
    }
    System.exit(0);
  }

  private Steady(String servers) {
    this.servers = servers;
  }

  private void start() throws Exception {
    for (int count = 0; count < CONSUMERS; count++) consumers.add(new Thread(this::consume));
    consumers.forEach(Thread::start);
    assigned.await();
    producers.add(new Thread(() -> produce("java", Map.of())));
    producers.add(new Thread(() -> produce("java-2s", Map.of("request.timeout.ms", "2000"))));
    producers.forEach(Thread::start);
  }

  private void stop(Path folder) throws Exception {
    producing = false;
    for (Thread thread : producers) thread.join();
    long endMs = System.currentTimeMillis() + DRAIN_MS_MAX;
    while (!unread.isEmpty() && System.currentTimeMillis() < endMs) Thread.sleep(10);
    consuming = false;
    for (Thread thread : consumers) thread.join();
    unread.forEach((dueAt, partition) -> note("group", partition, dueAt, false));
    for (var entry : lines.entrySet()) Files.write(folder.resolve(entry.getKey()), entry.getValue());
  }

  /** Latency counts from the scheduled time, to avoid coordinated omission. */
  private void note(String client, int partition, long dueAt, boolean succeeded) {
    double latencyMs = succeeded ? (System.nanoTime() - dueAt) / 1e6 : -1;
    lines.computeIfAbsent(client, name -> new ConcurrentLinkedQueue<>())
        .add(partition + " " + (ORIGIN_MS + (dueAt - ORIGIN_NANOS) / 1_000_000) + " " + latencyMs);
  }

  private void produce(String topic, Map<String, Object> settings) {
    var config = new HashMap<>(settings);
    config.put("bootstrap.servers", servers);
    try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
      long beganAt = System.nanoTime();
      for (long count = 0; producing; count++) {
        long dueAt = beganAt + count * 1_000_000_000L / RECORDS_PER_SECOND;
        int partition = (int) (count % PARTITIONS);
        while (dueAt > System.nanoTime()) LockSupport.parkNanos(dueAt - System.nanoTime());
        if (topic.equals("java")) unread.put(dueAt, partition);
        byte[] value = ByteBuffer.allocate(1024).putLong(dueAt).array();
        producer.send(
            new ProducerRecord<>(topic, partition, null, value),
            (metadata, error) -> note(topic, partition, dueAt, error == null));
      }
    }
  }

  private void consume() {
    Map<String, Object> config = Map.of("bootstrap.servers", servers, "group.id", groupId);
    try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.subscribe(List.of("java"));
      while (consumer.assignment().size() != PARTITIONS / CONSUMERS) consumer.poll(Duration.ofMillis(100));
      consumer.assignment().forEach(consumer::position);
      assigned.countDown();
      while (consuming) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          long dueAt = ByteBuffer.wrap(record.value()).getLong();
          if (unread.remove(dueAt) != null) note("group", record.partition(), dueAt, true);
        }
      }
    }
  }
}
