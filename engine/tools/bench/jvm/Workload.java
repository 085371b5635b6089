package jvm;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Runs Kafka's clients for java_load.ts. A request is "start" with settings, or another verb of `main`. */
public class Workload {
  private static final long WAIT_MS_MAX = 90_000;
  /** Compressed loads take their values from this, because one repeated value would compress to nearly nothing. */
  private static final byte[] EVENTS = jsonEvents(4 << 20);

  private static Workload load;

  private final Request request;
  private final Map<String, String> settings;
  private final Map<String, Object> properties;
  private final List<Thread> threads = new ArrayList<>();
  private final Latencies acks = new Latencies();
  private final Latencies lightAcks = new Latencies();
  private final Latencies arrivals = new Latencies();
  private final AtomicInteger errors = new AtomicInteger();
  private final CountDownLatch firstAck = new CountDownLatch(1);
  private final AtomicInteger acknowledged = new AtomicInteger();
  private final CountDownLatch begun = new CountDownLatch(1);
  private CountDownLatch connected;
  private volatile boolean paused;
  private volatile boolean running = true;
  private volatile boolean measuring;
  private long beganAt;

  public static void main(String[] arguments) throws Exception {
    Request.serve(request -> {
      String reply = "ok";
      switch (request.verb()) {
        case "acknowledged" -> reply = load.acknowledged.toString();
        case "pause" -> load.paused = true;
        case "begin" -> load.begin();
        case "end" -> reply = load.end();
        default -> {
          load = new Workload(request);
          load.start();
        }
      }
      return reply;
    });
  }

  private Workload(Request request) {
    this.request = request;
    settings = request.settings();
    properties = request.properties();
  }

  private int number(String name, int fallback) {
    return request.number(name, fallback);
  }

  /** A light producer has the first half of the partitions to itself, and the latency is its own. */
  private boolean hasLight() {
    return settings.containsKey("light");
  }

  private void start() throws Exception {
    for (int count = 0; count < number("consumers", 0); count++) {
      int index = count;
      threads.add(new Thread(() -> consume(index)));
    }
    for (int count = 0; count < number("producers", 1); count++) {
      int index = count;
      threads.add(new Thread(() -> produce(index)));
    }
    if (hasLight()) threads.add(new Thread(this::produceLightly));
    connected = new CountDownLatch(threads.size());
    threads.forEach(Thread::start);
    if (!connected.await(WAIT_MS_MAX, TimeUnit.MILLISECONDS)) throw new TimeoutException("connecting");
    if (!firstAck.await(WAIT_MS_MAX, TimeUnit.MILLISECONDS)) throw new TimeoutException("the first ack");
  }

  private void begin() {
    beganAt = System.nanoTime();
    measuring = true;
    paused = false;
    begun.countDown();
  }

  private String end() throws Exception {
    measuring = false;
    running = false;
    double seconds = (System.nanoTime() - beganAt) / 1e9;
    for (Thread thread : threads) {
      thread.join(WAIT_MS_MAX);
      if (thread.isAlive()) throw new TimeoutException("closing a client");
    }
    return "{\"recordsPerSecond\":" + acks.count() / seconds + ",\"errors\":" + errors
        + (number("consumers", 0) > 0 ? ",\"consumedPerSecond\":" + arrivals.count() / seconds : "")
        + (hasLight() ? lightAcks : acks).jsonFields("ack") + arrivals.jsonFields("endToEnd") + "}";
  }

  private void consume(int index) {
    var consumer = new KafkaConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    var own = new ArrayList<TopicPartition>();
    for (int partition = index; partition < number("partitions", 1); partition += number("consumers", 1)) {
      own.add(new TopicPartition(settings.get("topic"), partition));
    }
    consumer.assign(own);
    own.forEach(consumer::position);
    connected.countDown();
    while (running) {
      for (var record : consumer.poll(Duration.ofMillis(100))) {
        if (measuring) arrivals.addSince(ByteBuffer.wrap(record.value()).getLong());
      }
    }
    consumer.close();
  }

  private void produce(int index) {
    var config = new HashMap<>(properties);
    int perTransaction = number("transaction", 0);
    if (perTransaction > 0) config.put("transactional.id", "load-" + index);
    var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    producer.partitionsFor(settings.get("topic"));
    if (perTransaction > 0) producer.initTransactions();
    connected.countDown();
    var source = new Source(producer);
    while (running) {
      source.shiftSchedule(awaitEndOfPause());
      if (perTransaction == 0) {
        source.send();
      } else {
        producer.beginTransaction();
        for (int sent = 0; sent < perTransaction; sent++) source.send();
        producer.commitTransaction();
      }
    }
    // Draining a full buffer would take seconds.
    producer.close(Duration.ofMillis(100));
  }

  private void produceLightly() {
    var config = new HashMap<>(properties);
    config.put("linger.ms", "0");
    config.put("batch.size", "16384");
    var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    producer.partitionsFor(settings.get("topic"));
    connected.countDown();
    long beganAt = System.nanoTime();
    for (int count = 0; running; count++) {
      beganAt += awaitEndOfPause();
      long dueAt = beganAt + count * 1_000_000_000L / number("light", 0);
      while (dueAt > System.nanoTime()) LockSupport.parkNanos(dueAt - System.nanoTime());
      int partition = count % (number("partitions", 1) / 2);
      producer.send(
          new ProducerRecord<>(settings.get("topic"), partition, null, new byte[100]),
          (metadata, error) -> acknowledged(lightAcks, dueAt, error));
    }
    producer.close(Duration.ofMillis(100));
  }

  /** Returns how long it waited. */
  private long awaitEndOfPause() {
    if (!paused) return 0;
    long pausedAt = System.nanoTime();
    try {
      begun.await();
    } catch (InterruptedException error) {
      throw new IllegalStateException(error);
    }
    return System.nanoTime() - pausedAt;
  }

  private void acknowledged(Latencies latencies, long sentAt, Exception error) {
    if (!running) return;
    if (error == null) acknowledged.incrementAndGet();
    if (error != null) errors.incrementAndGet();
    else if (measuring) latencies.addSince(sentAt);
    else firstAck.countDown();
  }

  private static byte[] jsonEvents(int bytes) {
    var random = new Random(1);
    var text = new StringBuilder();
    String[] actions = {"view", "click", "search", "purchase"};
    while (text.length() < bytes) {
      text.append("{\"user\":").append(random.nextInt(1_000_000))
          .append(",\"action\":\"").append(actions[random.nextInt(actions.length)])
          .append("\",\"page\":\"/products/").append(random.nextInt(10_000))
          .append("\",\"durationMs\":").append(random.nextInt(5_000)).append("}");
    }
    return text.toString().getBytes(StandardCharsets.US_ASCII);
  }

  /** One producer's records. With a rate, latency counts from the scheduled time, to avoid coordinated omission. */
  private class Source {
    private final KafkaProducer<byte[], byte[]> producer;
    private final Random random = new Random();
    private final String topic = settings.get("topic");
    private final boolean keyed = settings.containsKey("keys");
    private final byte[] value = new byte[number("size", 1024)];
    private final boolean compressed = properties.containsKey("compression.type");
    private final int firstPartition = hasLight() ? number("partitions", 1) / 2 : 0;
    private final long gapNanos;
    private long dueAt;

    Source(KafkaProducer<byte[], byte[]> producer) {
      this.producer = producer;
      int rate = number("rate", 0);
      gapNanos = rate == 0 ? 0 : 1_000_000_000L * number("producers", 1) / rate;
      dueAt = System.nanoTime() + (long) (random.nextDouble() * gapNanos);
      random.nextBytes(value);
    }

    void send() {
      long sentAt = gapNanos == 0 ? System.nanoTime() : awaitTurn();
      if (compressed) System.arraycopy(EVENTS, random.nextInt(EVENTS.length - value.length), value, 0, value.length);
      ByteBuffer.wrap(value).putLong(sentAt);
      byte[] key = keyed ? ByteBuffer.allocate(Long.BYTES).putLong(random.nextLong()).array() : null;
      Integer partition = firstPartition == 0 ? null : firstPartition + random.nextInt(firstPartition);
      producer.send(
          new ProducerRecord<>(topic, partition, key, value), (metadata, error) -> acknowledged(acks, sentAt, error));
    }

    void shiftSchedule(long nanos) {
      dueAt += nanos;
    }

    private long awaitTurn() {
      dueAt += gapNanos;
      while (dueAt > System.nanoTime()) LockSupport.parkNanos(dueAt - System.nanoTime());
      return dueAt;
    }
  }
}
