import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.NoOffsetForPartitionException;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.OffsetAndTimestamp;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.FencedInstanceIdException;
import org.apache.kafka.common.errors.InvalidRegularExpression;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;

/** Consuming alone and in a group of one, with both group protocols. */
final class ConsumerCases {
  static final List<String> PROTOCOLS = List.of("classic", "consumer");

  private ConsumerCases() {}

  static void add(Suite suite) {
    suite.quick("consumer/assign-and-seek", 30, ConsumerCases::assignAndSeek);
    suite.quick("consumer/offsets-for-times", 30, ConsumerCases::offsetsForTimes);
    suite.quick("consumer/offset-out-of-range", 30, ConsumerCases::outOfRange);
    suite.quick("consumer/pause-and-resume", 30, ConsumerCases::pauseAndResume);
    suite.quick("consumer/max-poll-records-and-small-fetches", 30, ConsumerCases::smallFetches);
    suite.quick("consumer/list-topics-and-partitions", 30, ConsumerCases::listTopics);
    suite.full("consumer/check-crcs-and-lag", 30, ConsumerCases::lag);
    for (String protocol : PROTOCOLS) {
      String start = "consumer-" + protocol + "/";
      suite.quick(start + "subscribe-and-commit", 40, context -> subscribeAndCommit(context, protocol));
      suite.quick(start + "commit-async-and-metadata", 40, context -> commitAsync(context, protocol));
      suite.quick(start + "auto-commit", 40, context -> autoCommit(context, protocol));
      suite.quick(start + "pattern", 60, context -> pattern(context, protocol));
      suite.quick(start + "static-member-comes-back", 60, context -> staticMember(context, protocol));
      suite.full(start + "static-member-fenced-or-refused", 60, context -> staticTwice(context, protocol));
      suite.full(start + "no-reset-policy", 30, context -> noReset(context, protocol));
      suite.full(start + "auto-offset-reset-by-duration", 30, context -> resetByDuration(context, protocol));
      suite.full(start + "seek-in-group", 40, context -> seekInGroup(context, protocol));
      suite.full(start + "group-metadata", 40, context -> groupMetadata(context, protocol));
      suite.full(start + "unsubscribe-and-other-topic", 60, context -> otherTopic(context, protocol));
      suite.full(start + "topic-grows", 60, context -> grows(context, protocol));
      suite.full(start + "subscribed-topic-made-later", 60, context -> madeLater(context, protocol));
      suite.full(start + "commit-of-standalone-consumer", 30, context -> standaloneCommit(context, protocol));
    }
    suite.quick("consumer-consumer/re2-pattern", 60, ConsumerCases::re2);
    suite.quick("consumer-consumer/re2-pattern-invalid", 30, ConsumerCases::re2Invalid);
    for (String assignor : List.of("uniform", "range")) {
      suite.full("consumer-consumer/server-assignor-" + assignor, 60, context -> {
        String topic = context.topic(4);
        context.fill(topic, 0, 0, 10);
        KafkaConsumer<String, String> consumer = inGroup(context, "consumer", "group.remote.assignor", assignor);
        consumer.subscribe(List.of(topic));
        Context.equal(10, Context.read(consumer, 10, 20).size(), "records");
        Context.equal(4, consumer.assignment().size(), "assigned partitions");
      });
    }
  }

  static KafkaConsumer<String, String> inGroup(Context context, String protocol, Object... settings) {
    List<Object> all = new ArrayList<>(List.of("group.id", context.id, "group.protocol", protocol));
    all.addAll(List.of(settings));
    return context.consumer(all.toArray());
  }

  private static void assignAndSeek(Context context) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 100);
    context.fill(topic, 1, 0, 50);
    TopicPartition first = new TopicPartition(topic, 0);
    TopicPartition second = new TopicPartition(topic, 1);
    KafkaConsumer<String, String> consumer = context.consumer();
    consumer.assign(List.of(first, second));
    Context.equal(150, Context.read(consumer, 150, 10).size(), "records of both");
    consumer.seek(first, 90);
    Context.equal("0-90", Context.read(consumer, 1, 10).get(0).value(), "first after a seek");
    consumer.seekToEnd(List.of(first, second));
    Context.equal(100L, consumer.position(first), "end of the first");
    Context.equal(50L, consumer.position(second), "end of the second");
    consumer.seekToBeginning(List.of(second));
    Context.equal(0L, consumer.position(second), "beginning");
    Context.equal(Map.of(first, 0L, second, 0L), consumer.beginningOffsets(List.of(first, second)), "beginnings");
    Context.equal(Map.of(first, 100L, second, 50L), consumer.endOffsets(List.of(first, second)), "ends");
  }

  private static void offsetsForTimes(Context context) throws Exception {
    String topic = context.topic(1);
    TopicPartition at = new TopicPartition(topic, 0);
    long base = System.currentTimeMillis() - 100_000;
    try (KafkaProducer<String, String> producer = context.producer("linger.ms", 20)) {
      for (int i = 0; i < 100; i++) producer.send(new ProducerRecord<>(topic, 0, base + i * 100, "k", "v" + i));
    }
    KafkaConsumer<String, String> consumer = context.consumer();
    for (int i = 0; i < 100; i += 7) {
      OffsetAndTimestamp found = consumer.offsetsForTimes(Map.of(at, base + i * 100 - 50)).get(at);
      Context.equal((long) i, found.offset(), "offset for time " + i);
      Context.equal(base + i * 100, found.timestamp(), "its timestamp");
    }
    Context.equal(null, consumer.offsetsForTimes(Map.of(at, base + 50_000)).get(at), "a time to come");
  }

  private static void outOfRange(Context context) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 10);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaConsumer<String, String> strict = context.consumer("auto.offset.reset", "none");
    strict.assign(List.of(at));
    strict.seek(at, 500);
    Context.fails(OffsetOutOfRangeException.class, () -> Context.read(strict, 1, 5));
    KafkaConsumer<String, String> lenient = context.consumer();
    lenient.assign(List.of(at));
    lenient.seek(at, 500);
    Context.equal(10, Context.read(lenient, 10, 10).size(), "records from the beginning");
  }

  private static void pauseAndResume(Context context) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 20);
    context.fill(topic, 1, 0, 20);
    TopicPartition first = new TopicPartition(topic, 0);
    TopicPartition second = new TopicPartition(topic, 1);
    KafkaConsumer<String, String> consumer = context.consumer();
    consumer.assign(List.of(first, second));
    consumer.pause(List.of(first));
    var read = Context.read(consumer, 21, 2);
    Context.check(read.size() == 20 && read.stream().allMatch(each -> each.partition() == 1), "only the second");
    consumer.resume(List.of(first));
    Context.equal(20, Context.read(consumer, 20, 10).size(), "records of the first");
  }

  private static void smallFetches(Context context) throws Exception {
    String topic = context.topic(3);
    for (int partition = 0; partition < 3; partition++) context.fill(topic, partition, 0, 300);
    KafkaConsumer<String, String> consumer = context.consumer("max.poll.records", 7, "fetch.max.bytes", 500,
        "max.partition.fetch.bytes", 100, "fetch.min.bytes", 1);
    consumer.assign(List.of(new TopicPartition(topic, 0), new TopicPartition(topic, 1), new TopicPartition(topic, 2)));
    Set<String> seen = new HashSet<>(Context.values(Context.read(consumer, 900, 20)));
    Context.equal(900, seen.size(), "distinct records");
  }

  private static void listTopics(Context context) throws Exception {
    String topic = context.topic(3);
    KafkaConsumer<String, String> consumer = context.consumer();
    Context.equal(3, consumer.partitionsFor(topic).size(), "partitions");
    Context.equal(3, consumer.listTopics().get(topic).size(), "partitions in the list");
  }

  private static void lag(Context context) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 30);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaConsumer<String, String> consumer = context.consumer("max.poll.records", 10, "check.crcs", true);
    consumer.assign(List.of(at));
    Context.equal(10, Context.read(consumer, 1, 10).size(), "first poll");
    Context.equal(OptionalLong.of(20), consumer.currentLag(at), "lag");
  }

  private static void subscribeAndCommit(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 100);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "max.poll.records", 40);
    consumer.subscribe(List.of(topic));
    Context.equal(40, Context.read(consumer, 1, 20).size(), "first poll");
    consumer.commitSync();
    Context.equal(40L, consumer.committed(Set.of(at)).get(at).offset(), "committed");
    consumer.close();
    KafkaConsumer<String, String> next = inGroup(context, protocol);
    next.subscribe(List.of(topic));
    var read = Context.read(next, 60, 20);
    Context.equal("0-40", read.get(0).value(), "the next member goes on");
    Context.equal(60, read.size(), "the rest");
    next.commitSync(Map.of(at, new OffsetAndMetadata(77, "note")));
    OffsetAndMetadata committed = next.committed(Set.of(at)).get(at);
    Context.equal(77L, committed.offset(), "committed by hand");
    Context.equal("note", committed.metadata(), "metadata");
  }

  private static void commitAsync(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 50);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol);
    consumer.subscribe(List.of(topic));
    Context.read(consumer, 50, 20);
    AtomicReference<String> outcome = new AtomicReference<>();
    consumer.commitAsync(Map.of(at, new OffsetAndMetadata(33, "größe")), (offsets, error) ->
        outcome.set(error == null ? "done" : error.toString()));
    Context.until("the callback", 10, () -> {
      consumer.poll(Duration.ofMillis(50));
      return outcome.get() != null;
    });
    Context.equal("done", outcome.get(), "outcome");
    Context.equal("größe", consumer.committed(Set.of(at)).get(at).metadata(), "metadata");
  }

  private static void autoCommit(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 50);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "enable.auto.commit", true,
        "auto.commit.interval.ms", 100);
    consumer.subscribe(List.of(topic));
    Context.equal(50, Context.read(consumer, 50, 20).size(), "records");
    TopicPartition at = new TopicPartition(topic, 0);
    Context.until("the commit on the way", 10, () -> {
      consumer.poll(Duration.ofMillis(50));
      var offsets = Context.get(context.admin().listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata());
      return offsets.containsKey(at) && offsets.get(at).offset() == 50;
    });
    context.fill(topic, 0, 50, 60);
    Context.equal(10, Context.read(consumer, 10, 20).size(), "more records");
    consumer.close();
    var offsets = Context.get(context.admin().listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata());
    Context.equal(60L, offsets.get(at).offset(), "the commit of the close");
  }

  private static void pattern(Context context, String protocol) throws Exception {
    String one = context.topic("-x-1", 1, Map.of());
    context.topic("-y", 1, Map.of());
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "metadata.max.age.ms", 500);
    consumer.subscribe(Pattern.compile(context.id + "-x-.*"));
    Context.until("the first topic", 20, () -> {
      consumer.poll(Duration.ofMillis(100));
      return consumer.assignment().equals(Set.of(new TopicPartition(one, 0)));
    });
    String two = context.topic("-x-2", 1, Map.of());
    Context.until("the topic made later", 30, () -> {
      consumer.poll(Duration.ofMillis(100));
      return consumer.assignment().equals(Set.of(new TopicPartition(one, 0), new TopicPartition(two, 0)));
    });
  }

  private static void re2(Context context) throws Exception {
    String one = context.topic("-a-1", 1, Map.of());
    context.topic("-b", 1, Map.of());
    context.fill(one, 0, 0, 10);
    KafkaConsumer<String, String> consumer = inGroup(context, "consumer");
    consumer.subscribe(new SubscriptionPattern(context.id + "-(a|c)-[0-9]+"));
    Context.equal(10, Context.read(consumer, 10, 30).size(), "records of the topic that matches");
    Context.equal(Set.of(new TopicPartition(one, 0)), consumer.assignment(), "assignment");
  }

  private static void re2Invalid(Context context) {
    KafkaConsumer<String, String> consumer = inGroup(context, "consumer");
    consumer.subscribe(new SubscriptionPattern("(unclosed"));
    Context.fails(InvalidRegularExpression.class, () -> Context.read(consumer, 1, 10));
  }

  private static void staticMember(Context context, String protocol) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 10);
    KafkaConsumer<String, String> other = inGroup(context, protocol, "group.instance.id", "other");
    KafkaConsumer<String, String> first = inGroup(context, protocol, "group.instance.id", "first");
    List<String> events = new ArrayList<>();
    other.subscribe(List.of(topic), listener(events));
    first.subscribe(List.of(topic));
    Context.until("one partition each", 40, () -> {
      other.poll(Duration.ofMillis(50));
      first.poll(Duration.ofMillis(50));
      return other.assignment().size() == 1 && first.assignment().size() == 1;
    });
    Set<TopicPartition> before = first.assignment();
    events.clear();
    first.close();
    KafkaConsumer<String, String> again = inGroup(context, protocol, "group.instance.id", "first");
    again.subscribe(List.of(topic));
    Context.until("its partition again", 30, () -> {
      again.poll(Duration.ofMillis(50));
      other.poll(Duration.ofMillis(50));
      return again.assignment().equals(before);
    });
    Context.check(events.stream().noneMatch(each -> each.startsWith("revoked") || each.startsWith("lost")),
        "no rebalance for the other: " + events);
  }

  static ConsumerRebalanceListener listener(List<String> events) {
    return new ConsumerRebalanceListener() {
      @Override
      public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        if (!partitions.isEmpty()) events.add("revoked " + partitions);
      }

      @Override
      public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        if (!partitions.isEmpty()) events.add("assigned " + partitions);
      }

      @Override
      public void onPartitionsLost(Collection<TopicPartition> partitions) {
        events.add("lost " + partitions);
      }
    };
  }

  /** The classic protocol fences the member that was there, the new one refuses the one that comes. */
  private static void staticTwice(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    KafkaConsumer<String, String> one = inGroup(context, protocol, "group.instance.id", "same");
    KafkaConsumer<String, String> two = inGroup(context, protocol, "group.instance.id", "same");
    one.subscribe(List.of(topic));
    two.subscribe(List.of(topic));
    Context.until("the first is in", 30, () -> {
      one.poll(Duration.ofMillis(50));
      return !one.assignment().isEmpty();
    });
    if (protocol.equals("consumer")) {
      Context.fails(UnreleasedInstanceIdException.class, () -> Context.read(two, 1, 10));
      return;
    }
    Context.fails(FencedInstanceIdException.class, () -> {
      long deadline = System.nanoTime() + 20_000_000_000L;
      while (System.nanoTime() < deadline) {
        two.poll(Duration.ofMillis(50));
        one.poll(Duration.ofMillis(50));
      }
      return "nobody was fenced";
    });
  }

  private static void noReset(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "auto.offset.reset", "none");
    consumer.subscribe(List.of(topic));
    Context.fails(NoOffsetForPartitionException.class, () -> Context.read(consumer, 1, 20));
  }

  private static void resetByDuration(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    long now = System.currentTimeMillis();
    try (KafkaProducer<String, String> producer = context.producer()) {
      producer.send(new ProducerRecord<>(topic, 0, now - 7_200_000, "k", "old"));
      producer.send(new ProducerRecord<>(topic, 0, now - 60_000, "k", "new"));
    }
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "auto.offset.reset", "by_duration:PT1H");
    consumer.subscribe(List.of(topic));
    Context.equal(List.of("new"), Context.values(Context.read(consumer, 1, 20)), "records of the last hour");
  }

  private static void seekInGroup(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 100);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol);
    consumer.subscribe(List.of(topic));
    Context.equal(100, Context.read(consumer, 100, 20).size(), "records");
    consumer.seek(at, 95);
    Context.equal(List.of("0-95", "0-96", "0-97", "0-98", "0-99"), Context.values(Context.read(consumer, 5, 10)), "tail");
    consumer.commitSync();
    Context.equal(100L, consumer.committed(Set.of(at)).get(at).offset(), "committed");
  }

  private static void groupMetadata(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "group.instance.id", "instance");
    consumer.subscribe(List.of(topic));
    Context.until("membership", 20, () -> {
      consumer.poll(Duration.ofMillis(50));
      return !consumer.assignment().isEmpty();
    });
    Context.equal(context.id, consumer.groupMetadata().groupId(), "group id");
    Context.check(consumer.groupMetadata().generationId() >= 1, "generation");
    Context.check(!consumer.groupMetadata().memberId().isEmpty(), "member id");
    Context.equal("instance", consumer.groupMetadata().groupInstanceId().orElse(null), "instance id");
  }

  private static void otherTopic(Context context, String protocol) throws Exception {
    String one = context.topic("-1", 1, Map.of());
    String two = context.topic("-2", 2, Map.of());
    context.fill(one, 0, 0, 5);
    context.fill(two, 1, 0, 5);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol);
    consumer.subscribe(List.of(one));
    Context.equal(5, Context.read(consumer, 5, 20).size(), "records of the first");
    consumer.subscribe(List.of(two));
    Context.equal(5, Context.read(consumer, 5, 20).size(), "records of the second");
    Context.equal(2, consumer.assignment().size(), "assignment");
    consumer.unsubscribe();
    Context.equal(Set.of(), consumer.assignment(), "nothing assigned");
    consumer.subscribe(List.of(one, two));
    Context.until("three partitions", 20, () -> {
      consumer.poll(Duration.ofMillis(50));
      return consumer.assignment().size() == 3;
    });
  }

  private static void grows(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "metadata.max.age.ms", 500);
    consumer.subscribe(List.of(topic));
    Context.until("one partition", 20, () -> {
      consumer.poll(Duration.ofMillis(50));
      return consumer.assignment().size() == 1;
    });
    Context.get(context.admin().createPartitions(
        Map.of(topic, org.apache.kafka.clients.admin.NewPartitions.increaseTo(3))).all());
    Context.until("three partitions", 30, () -> {
      consumer.poll(Duration.ofMillis(50));
      return consumer.assignment().size() == 3;
    });
  }

  private static void madeLater(Context context, String protocol) throws Exception {
    KafkaConsumer<String, String> consumer = inGroup(context, protocol, "metadata.max.age.ms", 500,
        "allow.auto.create.topics", false);
    consumer.subscribe(List.of(context.id));
    consumer.poll(Duration.ofMillis(1_000));
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 5);
    Context.equal(5, Context.read(consumer, 5, 30).size(), "records");
  }

  private static void standaloneCommit(Context context, String protocol) throws Exception {
    String topic = context.topic(1);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaConsumer<String, String> consumer = inGroup(context, protocol);
    consumer.assign(List.of(at));
    Context.equal(null, consumer.committed(Set.of(at)).get(at), "nothing committed yet");
    consumer.commitSync(Map.of(at, new OffsetAndMetadata(12)));
    Context.equal(12L, consumer.committed(Set.of(at)).get(at).offset(), "committed");
  }
}
