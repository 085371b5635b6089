import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.AbortTransactionSpec;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.ProducerState;
import org.apache.kafka.clients.admin.TransactionDescription;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TransactionalIdNotFoundException;

/** Transactions: commit, abort, fencing, timeouts, offsets in transactions, what readers see. */
final class TransactionCases {
  private TransactionCases() {}

  static void add(Suite suite) {
    suite.quick("transaction/commit", 40, TransactionCases::commit);
    suite.quick("transaction/abort", 40, TransactionCases::abort);
    suite.quick("transaction/many-in-a-row", 90, TransactionCases::manyInARow);
    suite.quick("transaction/empty", 40, TransactionCases::empty);
    suite.quick("transaction/read-committed-waits-for-the-end", 60, TransactionCases::lastStableOffset);
    suite.quick("transaction/interleaved-producers", 60, TransactionCases::interleaved);
    suite.quick("transaction/fenced-by-second-producer", 60, TransactionCases::fencing);
    suite.quick("transaction/second-producer-aborts-what-is-open", 60, TransactionCases::takeover);
    suite.quick("transaction/timeout-aborts", 90, TransactionCases::timeout);
    suite.full("transaction/timeout-too-long", 30, context -> {
      KafkaProducer<String, String> producer = context.producer("transactional.id", context.id,
          "transaction.timeout.ms", 10_000_000);
      Context.fails(KafkaException.class, () -> {
        producer.initTransactions();
        return "initialized";
      });
    });
    for (String protocol : ConsumerCases.PROTOCOLS) {
      suite.quick("transaction/" + protocol + "-offsets-commit", 60, context -> offsets(context, protocol, true));
      suite.quick("transaction/" + protocol + "-offsets-abort", 60, context -> offsets(context, protocol, false));
      suite.full("transaction/" + protocol + "-offsets-of-old-generation", 60, context -> oldGeneration(context, protocol));
      suite.full("transaction/" + protocol + "-pending-offsets-are-unstable", 60, context -> unstable(context, protocol));
    }
    suite.quick("transaction/consume-transform-produce", 90, TransactionCases::consumeTransformProduce);
    suite.full("transaction/many-partitions", 60, TransactionCases::manyPartitions);
    for (String codec : ProducerCases.CODECS) {
      suite.full("transaction/codec-" + codec, 40, context -> codec(context, codec));
    }
    suite.quick("transaction/admin-describe-and-list", 60, TransactionCases::describe);
    suite.quick("transaction/admin-abort-hanging", 60, TransactionCases::abortByAdmin);
    suite.quick("transaction/admin-fence-producers", 60, TransactionCases::fenceByAdmin);
    suite.full("transaction/admin-force-terminate", 60, TransactionCases::terminateByAdmin);
    suite.full("transaction/describe-unknown-id", 30, context -> Context.fails(TransactionalIdNotFoundException.class,
        () -> Context.get(context.admin().describeTransactions(List.of(context.id)).all())));
  }

  private static KafkaProducer<String, String> transactional(Context context, Object... settings) {
    List<Object> all = new ArrayList<>(List.of("transactional.id", context.id));
    all.addAll(List.of(settings));
    return context.producer(all.toArray());
  }

  private static void send(KafkaProducer<String, String> producer, String topic, int partition, String... values) {
    for (String value : values) producer.send(new ProducerRecord<>(topic, partition, null, value));
  }

  /**
   * The client's sender thread checks for unsent batches before it takes the lock of its request queue. If a whole
   * transaction fits into that gap, EndTxn overtakes Produce, and Apache Kafka too responds with INVALID_TXN_STATE.
   */
  private static KafkaProducer<String, String> flushed(KafkaProducer<String, String> producer) {
    producer.flush();
    return producer;
  }

  private static void expectRead(Context context, String topic, int partition, String isolation, String... values)
      throws Exception {
    Context.equal(List.of(values), Context.values(context.readPartition(topic, partition, isolation)),
        "what " + isolation + " sees");
  }

  private static void commit(Context context) throws Exception {
    String topic = context.topic(2);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    send(producer, topic, 0, "a", "b");
    send(producer, topic, 1, "c");
    flushed(producer).commitTransaction();
    expectRead(context, topic, 0, "read_committed", "a", "b");
    expectRead(context, topic, 1, "read_committed", "c");
    Context.equal(3L, context.endOffset(topic, 0), "end offset with the marker");
  }

  private static void abort(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    send(producer, topic, 0, "lost1", "lost2");
    producer.flush();
    producer.abortTransaction();
    producer.beginTransaction();
    send(producer, topic, 0, "kept");
    flushed(producer).commitTransaction();
    expectRead(context, topic, 0, "read_committed", "kept");
    expectRead(context, topic, 0, "read_uncommitted", "lost1", "lost2", "kept");
  }

  private static void manyInARow(Context context) throws Exception {
    String topic = context.topic(3);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    List<List<String>> expected = List.of(new ArrayList<>(), new ArrayList<>(), new ArrayList<>());
    for (int round = 0; round < 100; round++) {
      producer.beginTransaction();
      for (int partition = 0; partition < 3; partition++) {
        if ((round + partition) % 4 == 0) continue;
        send(producer, topic, partition, "r" + round);
        if (round % 3 != 0) expected.get(partition).add("r" + round);
      }
      if (round % 3 == 0) flushed(producer).abortTransaction();
      else flushed(producer).commitTransaction();
    }
    for (int partition = 0; partition < 3; partition++) {
      Context.equal(expected.get(partition),
          Context.values(context.readPartition(topic, partition, "read_committed")), "partition " + partition);
    }
  }

  private static void empty(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    for (int round = 0; round < 3; round++) {
      producer.beginTransaction();
      producer.commitTransaction();
      producer.beginTransaction();
      producer.abortTransaction();
    }
    producer.beginTransaction();
    send(producer, topic, 0, "v");
    flushed(producer).commitTransaction();
    expectRead(context, topic, 0, "read_committed", "v");
  }

  private static void lastStableOffset(Context context) throws Exception {
    String topic = context.topic(1);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaProducer<String, String> plain = context.producer();
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    plain.send(new ProducerRecord<>(topic, 0, null, "before")).get();
    producer.beginTransaction();
    send(producer, topic, 0, "inside");
    producer.flush();
    plain.send(new ProducerRecord<>(topic, 0, null, "after")).get();
    KafkaConsumer<String, String> committed = context.consumer("isolation.level", "read_committed");
    committed.assign(List.of(at));
    Context.equal(List.of("before"), Context.values(Context.read(committed, 2, 2)), "until the end of the transaction");
    Context.equal(Map.of(at, 1L), committed.endOffsets(List.of(at)), "last stable offset");
    KafkaConsumer<String, String> uncommitted = context.consumer();
    uncommitted.assign(List.of(at));
    Context.equal(3, Context.read(uncommitted, 3, 10).size(), "records for a reader that takes all");
    producer.commitTransaction();
    Context.equal(List.of("inside", "after"), Context.values(Context.read(committed, 2, 10)), "then the rest");
    Context.equal(Map.of(at, 4L), committed.endOffsets(List.of(at)), "last stable offset at the end");
  }

  private static void interleaved(Context context) throws Exception {
    String topic = context.topic(1);
    List<KafkaProducer<String, String>> producers = new ArrayList<>();
    for (int at = 0; at < 4; at++) {
      producers.add(context.producer("transactional.id", context.id + "-" + at));
      producers.get(at).initTransactions();
      producers.get(at).beginTransaction();
    }
    List<String> expected = new ArrayList<>();
    for (int round = 0; round < 20; round++) {
      for (int at = 0; at < 4; at++) {
        producers.get(at).send(new ProducerRecord<>(topic, 0, null, at + "-" + round)).get();
        if (at % 2 == 0) expected.add(at + "-" + round);
      }
    }
    for (int at = 3; at >= 0; at--) {
      if (at % 2 == 0) producers.get(at).commitTransaction();
      else producers.get(at).abortTransaction();
    }
    Context.equal(expected, Context.values(context.readPartition(topic, 0, "read_committed")), "committed records");
    Context.equal(80, context.readPartition(topic, 0, "read_uncommitted").size(), "all records");
  }

  private static void fencing(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> first = transactional(context);
    first.initTransactions();
    first.beginTransaction();
    send(first, topic, 0, "first");
    flushed(first).commitTransaction();
    KafkaProducer<String, String> second = transactional(context);
    second.initTransactions();
    first.beginTransaction();
    KafkaException refused = Context.fails(KafkaException.class, () -> {
      first.send(new ProducerRecord<>(topic, 0, null, "zombie")).get();
      first.commitTransaction();
      return "committed";
    });
    boolean fenced = false;
    for (Throwable at = refused; at != null; at = at.getCause()) {
      fenced |= at instanceof ProducerFencedException || at instanceof InvalidProducerEpochException;
    }
    Context.check(fenced, "fenced, not " + refused);
    second.beginTransaction();
    send(second, topic, 0, "second");
    flushed(second).commitTransaction();
    expectRead(context, topic, 0, "read_committed", "first", "second");
  }

  private static void takeover(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> first = transactional(context);
    first.initTransactions();
    first.beginTransaction();
    send(first, topic, 0, "open");
    first.flush();
    KafkaProducer<String, String> second = transactional(context);
    second.initTransactions();
    second.beginTransaction();
    send(second, topic, 0, "second");
    flushed(second).commitTransaction();
    expectRead(context, topic, 0, "read_committed", "second");
    Context.fails(ProducerFencedException.class, () -> {
      first.commitTransaction();
      return "committed";
    });
  }

  private static void timeout(Context context) throws Exception {
    String topic = context.topic(1);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaProducer<String, String> slow = transactional(context, "transaction.timeout.ms", 1_000);
    slow.initTransactions();
    slow.beginTransaction();
    send(slow, topic, 0, "slow");
    slow.flush();
    context.producer().send(new ProducerRecord<>(topic, 0, null, "plain")).get();
    KafkaConsumer<String, String> reader = context.consumer("isolation.level", "read_committed");
    reader.assign(List.of(at));
    Context.equal(List.of("plain"), Context.values(Context.read(reader, 1, 40)), "after the timeout");
    Context.fails(KafkaException.class, () -> {
      slow.commitTransaction();
      return "committed";
    });
    KafkaProducer<String, String> next = transactional(context);
    next.initTransactions();
    next.beginTransaction();
    send(next, topic, 0, "next");
    flushed(next).commitTransaction();
    expectRead(context, topic, 0, "read_committed", "plain", "next");
  }

  private static KafkaConsumer<String, String> member(Context context, String protocol, String topic) throws Exception {
    KafkaConsumer<String, String> consumer = ConsumerCases.inGroup(context, protocol,
        "isolation.level", "read_committed");
    consumer.subscribe(List.of(topic));
    return consumer;
  }

  private static void offsets(Context context, String protocol, boolean commits) throws Exception {
    String input = context.topic("-in", 1, Map.of());
    String output = context.topic("-out", 1, Map.of());
    context.fill(input, 0, 0, 10);
    TopicPartition at = new TopicPartition(input, 0);
    KafkaConsumer<String, String> consumer = member(context, protocol, input);
    Context.equal(10, Context.read(consumer, 10, 20).size(), "inputs");
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    send(producer, output, 0, "result");
    producer.sendOffsetsToTransaction(Map.of(at, new OffsetAndMetadata(10, "of a transaction")), consumer.groupMetadata());
    if (commits) producer.commitTransaction();
    else producer.abortTransaction();
    OffsetAndMetadata committed = consumer.committed(Set.of(at)).get(at);
    if (commits) {
      Context.equal(10L, committed.offset(), "committed offset");
      Context.equal("of a transaction", committed.metadata(), "metadata");
      expectRead(context, output, 0, "read_committed", "result");
    } else {
      Context.equal(null, committed, "committed offset");
      expectRead(context, output, 0, "read_committed");
    }
  }

  /** Offsets of a member that is no longer in the group are refused, and the transaction can be aborted. */
  private static void oldGeneration(Context context, String protocol) throws Exception {
    String input = context.topic(1);
    context.fill(input, 0, 0, 10);
    KafkaConsumer<String, String> consumer = member(context, protocol, input);
    Context.equal(10, Context.read(consumer, 10, 20).size(), "inputs");
    ConsumerGroupMetadata old = consumer.groupMetadata();
    consumer.close();
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    Context.fails(KafkaException.class, () -> {
      producer.sendOffsetsToTransaction(Map.of(new TopicPartition(input, 0), new OffsetAndMetadata(10)), old);
      producer.commitTransaction();
      return "committed";
    });
    producer.abortTransaction();
    var committed = Context.get(context.admin().listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata());
    Context.equal(Map.of(), committed, "committed offsets");
  }

  private static void unstable(Context context, String protocol) throws Exception {
    String input = context.topic(1);
    context.fill(input, 0, 0, 10);
    TopicPartition at = new TopicPartition(input, 0);
    KafkaConsumer<String, String> consumer = member(context, protocol, input);
    Context.equal(10, Context.read(consumer, 10, 20).size(), "inputs");
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    producer.sendOffsetsToTransaction(Map.of(at, new OffsetAndMetadata(7)), consumer.groupMetadata());
    Context.fails(org.apache.kafka.common.errors.TimeoutException.class, () ->
        consumer.committed(Set.of(at), Duration.ofMillis(1_500)));
    producer.commitTransaction();
    Context.equal(7L, consumer.committed(Set.of(at)).get(at).offset(), "committed at the end");
  }

  private static void consumeTransformProduce(Context context) throws Exception {
    String input = context.topic("-in", 3, Map.of());
    String output = context.topic("-out", 3, Map.of());
    for (int partition = 0; partition < 3; partition++) context.fill(input, partition, 0, 200);
    KafkaConsumer<String, String> consumer = ConsumerCases.inGroup(context, "consumer",
        "isolation.level", "read_committed", "max.poll.records", 20);
    consumer.subscribe(List.of(input));
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    int round = 0;
    int done = 0;
    long deadline = System.nanoTime() + 60_000_000_000L;
    while (done < 600 && System.nanoTime() < deadline) {
      var records = consumer.poll(Duration.ofMillis(200));
      if (records.isEmpty()) continue;
      producer.beginTransaction();
      Map<TopicPartition, OffsetAndMetadata> next = new java.util.HashMap<>();
      Map<TopicPartition, Long> first = new java.util.HashMap<>();
      for (ConsumerRecord<String, String> each : records) {
        TopicPartition at = new TopicPartition(each.topic(), each.partition());
        first.putIfAbsent(at, each.offset());
        next.put(at, new OffsetAndMetadata(each.offset() + 1));
        producer.send(new ProducerRecord<>(output, each.partition(), null, "out " + each.value()));
      }
      producer.sendOffsetsToTransaction(next, consumer.groupMetadata());
      if (round++ % 4 == 3) {
        producer.abortTransaction();
        first.forEach(consumer::seek);
      } else {
        producer.commitTransaction();
        done += records.count();
      }
    }
    for (int partition = 0; partition < 3; partition++) {
      List<String> expected = new ArrayList<>();
      for (int at = 0; at < 200; at++) expected.add("out " + partition + "-" + at);
      Context.equal(expected, Context.values(context.readPartition(output, partition, "read_committed")), "output");
    }
  }

  private static void manyPartitions(Context context) throws Exception {
    String topic = context.topic(40);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    for (int round = 0; round < 5; round++) {
      producer.beginTransaction();
      for (int partition = 0; partition < 40; partition++) send(producer, topic, partition, "r" + round);
      flushed(producer).commitTransaction();
    }
    for (int partition = 0; partition < 40; partition += 13) {
      expectRead(context, topic, partition, "read_committed", "r0", "r1", "r2", "r3", "r4");
    }
  }

  private static void codec(Context context, String codec) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = transactional(context, "compression.type", codec, "linger.ms", 5);
    producer.initTransactions();
    for (int round = 0; round < 4; round++) {
      producer.beginTransaction();
      for (int at = 0; at < 50; at++) send(producer, topic, 0, round + "-" + at);
      if (round % 2 == 0) flushed(producer).commitTransaction();
      else flushed(producer).abortTransaction();
    }
    Context.equal(100, context.readPartition(topic, 0, "read_committed").size(), "committed records");
  }

  private static void describe(Context context) throws Exception {
    String topic = context.topic(2);
    KafkaProducer<String, String> producer = transactional(context, "transaction.timeout.ms", 45_000);
    producer.initTransactions();
    producer.beginTransaction();
    send(producer, topic, 1, "v");
    producer.flush();
    TransactionDescription open = Context.get(context.admin().describeTransactions(List.of(context.id)).description(context.id));
    Context.equal(TransactionState.ONGOING, open.state(), "state");
    Context.equal(45_000L, open.transactionTimeoutMs(), "timeout");
    Context.equal(Set.of(new TopicPartition(topic, 1)), open.topicPartitions(), "partitions");
    Context.check(open.transactionStartTimeMs().isPresent(), "start time");
    var ongoing = Context.get(context.admin().listTransactions(new ListTransactionsOptions()
        .filterStates(Set.of(TransactionState.ONGOING)).filterOnTransactionalIdPattern(context.id + ".*")).all());
    Context.equal(1, ongoing.size(), "open transactions of that name");
    Context.equal(0, Context.get(context.admin().listTransactions(new ListTransactionsOptions()
        .filterOnDuration(3_600_000).filterOnTransactionalIdPattern(context.id)).all()).size(), "older than an hour");
    TopicPartition at = new TopicPartition(topic, 1);
    ProducerState state = Context.get(context.admin().describeProducers(List.of(at)).partitionResult(at)).activeProducers().get(0);
    Context.equal(open.producerId(), state.producerId(), "producer id");
    Context.equal(0L, state.currentTransactionStartOffset().orElse(-1), "start of the transaction");
    producer.commitTransaction();
    Context.until("it is complete", 10, () -> Context.get(context.admin().describeTransactions(List.of(context.id))
        .description(context.id)).state() == TransactionState.COMPLETE_COMMIT);
  }

  private static void abortByAdmin(Context context) throws Exception {
    String topic = context.topic(1);
    TopicPartition at = new TopicPartition(topic, 0);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    send(producer, topic, 0, "hanging");
    producer.flush();
    ProducerState state = Context.get(context.admin().describeProducers(List.of(at)).partitionResult(at)).activeProducers().get(0);
    Context.get(context.admin().abortTransaction(new AbortTransactionSpec(at, state.producerId(),
        (short) state.producerEpoch(), state.coordinatorEpoch().orElse(0))).all());
    context.producer().send(new ProducerRecord<>(topic, 0, null, "plain")).get();
    expectRead(context, topic, 0, "read_committed", "plain");
  }

  private static void fenceByAdmin(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    send(producer, topic, 0, "open");
    producer.flush();
    var result = context.admin().fenceProducers(List.of(context.id));
    Context.get(result.all());
    Context.check(Context.get(result.producerId(context.id)) >= 0, "producer id");
    Context.fails(ProducerFencedException.class, () -> {
      producer.commitTransaction();
      return "committed";
    });
    Context.until("the transaction is gone", 15, () -> endOffset(context, topic) == 2);
    expectRead(context, topic, 0, "read_committed");
  }

  private static long endOffset(Context context, String topic) throws Exception {
    TopicPartition at = new TopicPartition(topic, 0);
    return Context.get(context.admin().listOffsets(Map.of(at, org.apache.kafka.clients.admin.OffsetSpec.latest()),
        new org.apache.kafka.clients.admin.ListOffsetsOptions(IsolationLevel.READ_COMMITTED)).partitionResult(at)).offset();
  }

  private static void terminateByAdmin(Context context) throws Exception {
    String topic = context.topic(1);
    KafkaProducer<String, String> producer = transactional(context);
    producer.initTransactions();
    producer.beginTransaction();
    send(producer, topic, 0, "open");
    producer.flush();
    Context.get(context.admin().forceTerminateTransaction(context.id).result());
    Context.until("the transaction is gone", 15, () -> endOffset(context, topic) == 2);
    expectRead(context, topic, 0, "read_committed");
  }
}
