package reads;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** What the three kinds of consumer have in common. */
record Reader(
    Function<Duration, ConsumerRecords<byte[], byte[]>> poll,
    Runnable commit,
    Supplier<Map<MetricName, ? extends Metric>> metrics,
    Runnable close) {

  /** `kind` is "assign" for partition 0 without a group, "group" or "share". */
  static Reader open(String kind, String topic, String group, Map<String, Object> properties) {
    var config = new HashMap<>(properties);
    var bytes = new ByteArrayDeserializer();
    // Registering the metrics of 1,000 consumers with JMX takes seconds.
    config.put("metric.reporters", "");
    if (!kind.equals("assign")) config.put("group.id", group);
    if (kind.equals("share")) {
      var consumer = new KafkaShareConsumer<>(config, bytes, bytes);
      consumer.subscribe(List.of(topic));
      Runnable commit = () -> consumer.commitSync().values().forEach(error -> error.ifPresent(Reader::fail));
      return new Reader(consumer::poll, commit, consumer::metrics, consumer::close);
    }
    config.put("auto.offset.reset", "earliest");
    // A timer would put one commit into some slices and two into others.
    config.put("enable.auto.commit", "false");
    var consumer = new KafkaConsumer<>(config, bytes, bytes);
    if (kind.equals("group")) consumer.subscribe(List.of(topic));
    else consumer.assign(List.of(new TopicPartition(topic, 0)));
    Runnable commit = kind.equals("group") ? consumer::commitSync : () -> {};
    return new Reader(consumer::poll, commit, consumer::metrics, consumer::close);
  }

  /** A metric of the whole client, not of a node or a topic. */
  double total(String name) {
    for (var metric : metrics.get().values()) {
      var id = metric.metricName();
      if (id.name().equals(name) && id.tags().size() == 1) return (double) metric.metricValue();
    }
    throw new IllegalStateException("the consumer has no metric " + name);
  }

  private static void fail(RuntimeException error) {
    throw error;
  }
}
