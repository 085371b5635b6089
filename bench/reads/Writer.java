package reads;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import jvm.Latencies;
import jvm.Request;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** A producer for one topic. A value begins with the record's ID and the time at which it was due. */
class Writer implements AutoCloseable {
  static final int ID_AT = 0;
  static final int DUE_AT = 8;

  private final KafkaProducer<byte[], byte[]> producer;
  private final String topic;
  private final int partitions;
  private final byte[] value;

  Writer(Request request, String topic, Map<String, Object> more) {
    var config = new HashMap<String, Object>(more);
    config.put("bootstrap.servers", request.properties().get("bootstrap.servers"));
    producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    this.topic = topic;
    partitions = producer.partitionsFor(topic).size();
    value = new byte[request.number("size", 100)];
    new Random(1).nextBytes(value);
  }

  void send(long id, byte[] key, Long timestamp) {
    send(id, key, timestamp, System.nanoTime(), null);
  }

  /** Sends `burst` records `rate` times a second. Latency counts from the due time, against coordinated omission. */
  Tally sendSteadily(int rate, int burst, int ticks, BooleanSupplier isOver, Latencies acks) {
    var sent = new Tally();
    long beganAt = System.nanoTime();
    for (int tick = 0; tick < ticks && !isOver.getAsBoolean(); tick++) {
      long dueAt = beganAt + tick * 1_000_000_000L / rate;
      while (dueAt > System.nanoTime()) LockSupport.parkNanos(dueAt - System.nanoTime());
      for (int count = 0; count < burst; count++) {
        long id = sent.records();
        send(id, null, null, dueAt, acks);
        sent.add(1, id);
      }
    }
    flush();
    return sent;
  }

  /** delivery.timeout.ms bounds this wait. */
  void flush() {
    producer.flush();
  }

  private void send(long id, byte[] key, Long timestamp, long dueAt, Latencies acks) {
    byte[] own = ByteBuffer.wrap(value.clone()).putLong(ID_AT, id).putLong(DUE_AT, dueAt).array();
    Callback done = (metadata, error) -> {
      // The producer would swallow an exception from its callback.
      if (error != null) Thread.getDefaultUncaughtExceptionHandler().uncaughtException(Thread.currentThread(), error);
      if (acks != null) acks.addSince(dueAt);
    };
    producer.send(new ProducerRecord<>(topic, (int) (id % partitions), timestamp, key, own), done);
  }

  @Override
  public void close() {
    producer.close(Duration.ofMillis(Reads.WAIT_MS_MAX));
  }
}
