import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.record.TimestampType;

/** Producing: codecs, acks, idempotence, order, errors. */
final class ProducerCases {
  static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
  private static final int RECORDS = 2_000;

  private ProducerCases() {}

  static void add(Suite suite) {
    for (String codec : CODECS) {
      suite.quick("producer/codec-" + codec, 60, context -> sendAndRead(context, "all",
          "compression.type", codec, "linger.ms", 5));
      suite.full("producer/topic-codec-" + codec, 60, context -> {
        String topic = context.topic("", 1, Map.of("compression.type", codec.equals("none") ? "uncompressed" : codec));
        sendTo(context, topic, "linger.ms", 5, "compression.type", codec.equals("gzip") ? "zstd" : "gzip");
      });
    }
    for (String acks : List.of("0", "1", "all")) {
      suite.quick("producer/acks-" + acks, 60, context -> sendAndRead(context, acks,
          "enable.idempotence", false, "linger.ms", 1));
    }
    suite.quick("producer/idempotent-order-with-five-in-flight", 60, context -> sendAndRead(context, "all",
        "enable.idempotence", true, "batch.size", 200, "linger.ms", 0, "max.in.flight.requests.per.connection", 5));
    suite.quick("producer/idempotent-many-partitions", 60, ProducerCases::manyPartitions);
    suite.quick("producer/headers-nulls-and-timestamps", 30, ProducerCases::headersAndTimestamps);
    suite.quick("producer/log-append-time", 30, ProducerCases::logAppendTime);
    suite.quick("producer/creates-topic-on-first-use", 30, ProducerCases::autoCreate);
    suite.quick("producer/record-too-large-for-topic", 30, ProducerCases::tooLarge);
    suite.quick("producer/invalid-topic-name", 30, context -> Context.fails(InvalidTopicException.class, () ->
        context.producer().send(new ProducerRecord<>("not/a topic", "v")).get()));
    suite.full("producer/unknown-partition-times-out", 30, context -> {
      String topic = context.topic(1);
      KafkaProducer<String, String> producer = context.producer("max.block.ms", 1_000);
      Context.fails(TimeoutException.class, () -> producer.send(new ProducerRecord<>(topic, 7, "k", "v")).get());
    });
    suite.full("producer/partitions-for", 30, context -> {
      String topic = context.topic(5);
      Context.equal(5, context.producer().partitionsFor(topic).size(), "partitions");
    });
    suite.full("producer/large-batches", 60, ProducerCases::largeBatches);
    suite.full("producer/topic-deleted-and-made-again", 60, ProducerCases::recreated);
  }

  private static void sendAndRead(Context context, String acks, Object... settings) throws Exception {
    List<Object> all = new ArrayList<>(List.of(settings));
    all.addAll(List.of("acks", acks));
    sendTo(context, context.topic(1), all.toArray());
  }

  /** Sends in order and reads the same records, offsets and sizes back. */
  private static void sendTo(Context context, String topic, Object... settings) throws Exception {
    boolean acknowledged = !Context.map(settings).getOrDefault("acks", "all").equals("0");
    KafkaProducer<String, String> producer = context.producer(settings);
    List<Future<RecordMetadata>> answers = new ArrayList<>();
    List<String> expected = new ArrayList<>();
    for (int at = 0; at < RECORDS; at++) {
      String value = at + " value ".repeat(at % 20);
      expected.add(value);
      answers.add(producer.send(new ProducerRecord<>(topic, 0, at % 7 == 0 ? null : "k" + at, value)));
    }
    producer.flush();
    for (int at = 0; at < RECORDS && acknowledged; at++) {
      Context.equal((long) at, answers.get(at).get().offset(), "offset of record " + at);
    }
    Context.until("all records stored", 15, () -> context.endOffset(topic, 0) == RECORDS);
    List<ConsumerRecord<String, String>> read = context.readPartition(topic, 0, "read_uncommitted");
    Context.equal(expected, Context.values(read), "values");
    for (int at = 0; at < RECORDS; at++) {
      Context.equal(at % 7 == 0 ? null : "k" + at, read.get(at).key(), "key of record " + at);
    }
  }

  private static void manyPartitions(Context context) throws Exception {
    String topic = context.topic(12);
    KafkaProducer<String, String> producer = context.producer("linger.ms", 2);
    for (int at = 0; at < 6_000; at++) {
      producer.send(new ProducerRecord<>(topic, at % 12, null, String.valueOf(at)));
    }
    producer.close();
    for (int partition = 0; partition < 12; partition++) {
      List<ConsumerRecord<String, String>> read = context.readPartition(topic, partition, "read_committed");
      Context.equal(500, read.size(), "records in partition " + partition);
      for (int at = 0; at < 500; at++) {
        Context.equal(String.valueOf(at * 12 + partition), read.get(at).value(), "value");
      }
    }
  }

  private static void headersAndTimestamps(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = context.producer();
    var record = new ProducerRecord<>(topic, 0, 1_700_000_000_123L, "key", (String) null,
        List.of(new RecordHeader("a", Context.bytes("grüße")), new RecordHeader("a", new byte[0]),
            new RecordHeader("null", (byte[]) null)));
    RecordMetadata answer = producer.send(record).get();
    Context.equal(1_700_000_000_123L, answer.timestamp(), "timestamp of the answer");
    ConsumerRecord<String, String> read = context.readPartition(topic, 0, "read_uncommitted").get(0);
    Context.equal(null, read.value(), "value");
    Context.equal(1_700_000_000_123L, read.timestamp(), "timestamp");
    Context.equal(TimestampType.CREATE_TIME, read.timestampType(), "timestamp type");
    var headers = read.headers().toArray();
    Context.equal(3, headers.length, "headers");
    Context.equal("grüße", new String(headers[0].value(), UTF_8), "first header");
    Context.equal(0, headers[1].value().length, "empty header");
    Context.equal(null, headers[2].value(), "null header");
  }

  private static void logAppendTime(Context context) throws Exception {
    String topic = context.topic("", 1, Map.of("message.timestamp.type", "LogAppendTime"));
    long before = System.currentTimeMillis();
    RecordMetadata answer = context.producer().send(new ProducerRecord<>(topic, 0, 5L, "k", "v")).get();
    Context.check(answer.timestamp() >= before - 1_000, "the answer carries the broker's time: " + answer.timestamp());
    ConsumerRecord<String, String> read = context.readPartition(topic, 0, "read_uncommitted").get(0);
    Context.equal(TimestampType.LOG_APPEND_TIME, read.timestampType(), "timestamp type");
    Context.equal(answer.timestamp(), read.timestamp(), "timestamp");
  }

  private static void autoCreate(Context context) throws Exception {
    RecordMetadata answer = context.producer().send(new ProducerRecord<>(context.id, "k", "v")).get();
    Context.equal(0L, answer.offset(), "offset");
    Context.check(Context.get(context.admin().listTopics().names()).contains(context.id), "the topic is listed");
  }

  private static void tooLarge(Context context) throws Exception {
    String topic = context.topic("", 1, Map.of("max.message.bytes", "1000"));
    KafkaProducer<String, String> producer = context.producer();
    Context.fails(RecordTooLargeException.class, () ->
        producer.send(new ProducerRecord<>(topic, "v".repeat(5_000))).get());
    Context.equal(0L, producer.send(new ProducerRecord<>(topic, "small")).get().offset(), "offset after the refusal");
  }

  private static void largeBatches(Context context) throws Exception {
    String topic = context.topic("", 1, Map.of("max.message.bytes", "12000000"));
    KafkaProducer<String, String> producer = context.producer("max.request.size", 12_000_000,
        "batch.size", 5_000_000, "linger.ms", 50, "buffer.memory", 64_000_000L);
    String value = "0123456789".repeat(100_000);
    for (int at = 0; at < 10; at++) producer.send(new ProducerRecord<>(topic, 0, null, at + value));
    producer.close(Duration.ofSeconds(30));
    List<ConsumerRecord<String, String>> read = context.readPartition(topic, 0, "read_uncommitted");
    Context.equal(10, read.size(), "records");
    for (int at = 0; at < 10; at++) Context.equal(at + value, read.get(at).value(), "value " + at);
  }

  private static void recreated(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = context.producer("metadata.max.age.ms", 1_000);
    producer.send(new ProducerRecord<>(topic, "before")).get();
    Context.get(context.admin().deleteTopics(List.of(topic)).all());
    Context.until("it is gone", 10, () -> !Context.get(context.admin().listTopics().names()).contains(topic));
    context.topic(1);
    Context.until("a send succeeds", 20, () -> {
      producer.send(new ProducerRecord<>(topic, "after")).get();
      return true;
    });
    TopicPartition at = new TopicPartition(topic, 0);
    long end = Context.get(context.admin().listOffsets(Map.of(at, OffsetSpec.latest())).partitionResult(at)).offset();
    Context.check(end >= 1, "end offset " + end);
  }
}
