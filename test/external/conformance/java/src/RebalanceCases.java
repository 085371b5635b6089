import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.RoundRobinAssignor;
import org.apache.kafka.clients.consumer.StickyAssignor;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;

/** Members join, leave and vanish while messages flow: every message is processed, commits go on. */
final class RebalanceCases {
  private static final int PARTITIONS = 6;

  private RebalanceCases() {}

  static void add(Suite suite) {
    Map<String, Class<? extends ConsumerPartitionAssignor>> assignors = Map.of("range", RangeAssignor.class,
        "roundrobin", RoundRobinAssignor.class, "sticky", StickyAssignor.class,
        "cooperative-sticky", CooperativeStickyAssignor.class);
    for (String name : List.of("range", "roundrobin", "sticky", "cooperative-sticky")) {
      Object[] settings = {"group.protocol", "classic", "heartbeat.interval.ms", 300,
        "partition.assignment.strategy", assignors.get(name).getName()};
      Suite.Body body = context -> underLoad(context, settings);
      if (name.equals("range") || name.equals("cooperative-sticky")) suite.quick("rebalance/classic-" + name, 120, body);
      else suite.full("rebalance/classic-" + name, 120, body);
    }
    suite.quick("rebalance/consumer-uniform", 120, context -> underLoad(context, "group.protocol", "consumer"));
    suite.full("rebalance/consumer-range", 120, context ->
        underLoad(context, "group.protocol", "consumer", "group.remote.assignor", "range"));
    suite.full("rebalance/static-members", 120, context ->
        underLoad(context, "group.protocol", "classic", "heartbeat.interval.ms", 300,
            // A static member keeps its partitions for so long after it went.
            "session.timeout.ms", 6_000, "static", true));
    for (String protocol : ConsumerCases.PROTOCOLS) {
      suite.full("rebalance/" + protocol + "-two-topics-even-spread", 90, context -> evenSpread(context, protocol));
      suite.quick("rebalance/" + protocol + "-member-stops-polling", 120, context -> stopsPolling(context, protocol));
    }
    suite.quick("rebalance/migrate-classic-to-consumer-and-back", 120, RebalanceCases::migrate);
  }

  /** One member on a thread of its own: polls, processes, commits what it processed. */
  private static final class Member implements AutoCloseable {
    private final KafkaConsumer<String, String> consumer;
    private final Map<String, AtomicInteger> processed;
    private final AtomicBoolean stopping = new AtomicBoolean();
    private final Future<?> running;
    private final Map<TopicPartition, OffsetAndMetadata> done = new HashMap<>();

    Member(ExecutorService threads, Context context, String topic, Map<String, AtomicInteger> processed, Object[] settings) {
      this.processed = processed;
      this.consumer = context.consumer(settings);
      this.running = threads.submit(() -> run(topic));
    }

    private Object run(String topic) {
      consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
          if (!done.isEmpty()) consumer.commitSync(new HashMap<>(done));
          done.clear();
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

        @Override
        public void onPartitionsLost(Collection<TopicPartition> partitions) {
          done.clear();
        }
      });
      while (!stopping.get()) {
        ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(100));
        for (ConsumerRecord<String, String> each : records) {
          processed.computeIfAbsent(each.value(), value -> new AtomicInteger()).incrementAndGet();
          done.put(new TopicPartition(each.topic(), each.partition()), new OffsetAndMetadata(each.offset() + 1));
        }
        if (records.isEmpty()) continue;
        try {
          consumer.commitSync(new HashMap<>(done));
          done.clear();
        } catch (RebalanceInProgressException again) {
          continue; // committed when the partitions are taken away, or with the next records
        }
      }
      consumer.close();
      return null;
    }

    void leave() throws Exception {
      stopping.set(true);
      running.get();
    }

    @Override
    public void close() {
      stopping.set(true);
    }
  }

  private static void underLoad(Context context, Object... settings) throws Exception {
    String topic = context.topic(PARTITIONS);
    Map<String, Object> chosen = Context.map(settings);
    boolean fixed = chosen.remove("static") != null;
    Map<String, AtomicInteger> processed = new ConcurrentHashMap<>();
    ExecutorService threads = Executors.newCachedThreadPool();
    AtomicBoolean producing = new AtomicBoolean(true);
    Future<Integer> sent = threads.submit(() -> produce(context, topic, producing));
    AtomicInteger names = new AtomicInteger();
    java.util.function.Supplier<Member> join = () -> {
      Map<String, Object> all = new HashMap<>(chosen);
      all.put("group.id", context.id);
      all.put("max.poll.records", 50);
      if (fixed) all.put("group.instance.id", "instance-" + names.getAndIncrement() % 3);
      List<Object> pairs = new ArrayList<>();
      all.forEach((key, value) -> pairs.addAll(List.of(key, value)));
      return context.closing(new Member(threads, context, topic, processed, pairs.toArray()));
    };
    List<Member> members = new ArrayList<>();
    members.add(join.get());
    members.add(join.get());
    for (int round = 0; round < 3; round++) {
      awaitProgress(processed, 150);
      members.add(join.get());
      awaitProgress(processed, 150);
      members.remove(0).leave();
    }
    awaitProgress(processed, 150);
    producing.set(false);
    int count = sent.get();
    Context.until("all " + count + " messages processed", 40, () -> processed.size() == count);
    for (Member each : members) each.leave();
    threads.shutdown();
    Set<String> expected = new TreeSet<>();
    for (int at = 0; at < count; at++) expected.add("m" + at);
    Context.equal(expected, new TreeSet<>(processed.keySet()), "processed messages");
    var committed = Context.get(context.admin().listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata());
    for (int partition = 0; partition < PARTITIONS; partition++) {
      Context.equal(context.endOffset(topic, partition),
          committed.get(new TopicPartition(topic, partition)).offset(), "committed offset of " + partition);
    }
  }

  private static int produce(Context context, String topic, AtomicBoolean producing) throws Exception {
    int sent = 0;
    try (KafkaProducer<String, String> producer = context.producer("linger.ms", 0)) {
      while (producing.get()) {
        for (int at = 0; at < 10; at++, sent++) {
          producer.send(new ProducerRecord<>(topic, sent % PARTITIONS, null, "m" + sent));
        }
        Thread.sleep(20);
      }
    }
    return sent;
  }

  private static void awaitProgress(Map<String, AtomicInteger> processed, int more) throws Exception {
    int goal = processed.size() + more;
    Context.until("progress to " + goal + " messages", 40, () -> processed.size() >= goal);
  }

  private static void evenSpread(Context context, String protocol) throws Exception {
    String one = context.topic("-1", 4, Map.of());
    String two = context.topic("-2", 4, Map.of());
    List<KafkaConsumer<String, String>> consumers = new ArrayList<>();
    for (int at = 0; at < 4; at++) {
      KafkaConsumer<String, String> each = ConsumerCases.inGroup(context, protocol);
      each.subscribe(List.of(one, two));
      consumers.add(each);
    }
    Context.until("two partitions each", 60, () -> {
      for (var each : consumers) each.poll(Duration.ofMillis(30));
      return consumers.stream().allMatch(each -> each.assignment().size() == 2);
    });
    Set<TopicPartition> all = new java.util.HashSet<>();
    for (var each : consumers) all.addAll(each.assignment());
    Context.equal(8, all.size(), "partitions in all");
  }

  /** A member that no longer polls is put out; its partitions go on from what it committed. */
  private static void stopsPolling(Context context, String protocol) throws Exception {
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 50);
    context.fill(topic, 1, 0, 50);
    List<Object> settings = new ArrayList<>(List.of("max.poll.interval.ms", 3_000));
    if (protocol.equals("classic")) settings.addAll(List.of("session.timeout.ms", 6_000, "heartbeat.interval.ms", 300));
    KafkaConsumer<String, String> lazy = ConsumerCases.inGroup(context, protocol, settings.toArray());
    lazy.subscribe(List.of(topic));
    Context.equal(100, Context.read(lazy, 100, 20).size(), "records of the first");
    lazy.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(30)));
    KafkaConsumer<String, String> heir = ConsumerCases.inGroup(context, protocol, settings.toArray());
    heir.subscribe(List.of(topic));
    Set<String> seen = new TreeSet<>();
    Context.until("both partitions go to the other", 60, () -> {
      heir.poll(Duration.ofMillis(100)).forEach(each -> seen.add(each.value()));
      return heir.assignment().size() == 2 && seen.size() == 70;
    });
    Context.check(!seen.contains("0-29") && seen.contains("0-30") && seen.contains("1-0"), "goes on from the commit");
  }

  private static void migrate(Context context) throws Exception {
    String topic = context.topic(4);
    for (int partition = 0; partition < 4; partition++) context.fill(topic, partition, 0, 25);
    KafkaConsumer<String, String> old = ConsumerCases.inGroup(context, "classic", "heartbeat.interval.ms", 300,
        "partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
    old.subscribe(List.of(topic));
    Set<String> seen = new TreeSet<>();
    Context.until("the classic member has all", 20, () -> {
      old.poll(Duration.ofMillis(50)).forEach(each -> seen.add(each.value()));
      return seen.size() == 100;
    });
    old.commitSync();
    KafkaConsumer<String, String> fresh = ConsumerCases.inGroup(context, "consumer");
    fresh.subscribe(List.of(topic));
    Context.until("two partitions each", 40, () -> {
      old.poll(Duration.ofMillis(50));
      fresh.poll(Duration.ofMillis(50));
      return old.assignment().size() == 2 && fresh.assignment().size() == 2;
    });
    old.close();
    Context.until("the new member has all", 40, () -> {
      fresh.poll(Duration.ofMillis(50));
      return fresh.assignment().size() == 4;
    });
    KafkaConsumer<String, String> back = ConsumerCases.inGroup(context, "classic", "heartbeat.interval.ms", 300,
        "partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
    back.subscribe(List.of(topic));
    Context.until("two partitions each again", 40, () -> {
      back.poll(Duration.ofMillis(50));
      fresh.poll(Duration.ofMillis(50));
      return back.assignment().size() == 2 && fresh.assignment().size() == 2;
    });
    fresh.close();
    for (int partition = 0; partition < 4; partition++) context.fill(topic, partition, 25, 30);
    Set<String> after = new TreeSet<>();
    Context.until("the classic member goes on where the group stood", 40, () -> {
      back.poll(Duration.ofMillis(50)).forEach(each -> after.add(each.value()));
      return back.assignment().size() == 4 && after.size() == 20;
    });
  }
}
