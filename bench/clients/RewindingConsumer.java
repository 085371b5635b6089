import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.tools.ConsumerPerformance;

/**
 * Runs kafka-consumer-perf-test with a consumer that starts each partition again at its end, as rewind.h does for
 * librdkafka. A topic that lasts ten seconds would take over 10 GB, and a minute to write, for each run.
 */
public class RewindingConsumer extends KafkaConsumer<byte[], byte[]> {
  private final Map<TopicPartition, Long> ends = new HashMap<>();

  public static void main(String[] arguments) throws Exception {
    var run = ConsumerPerformance.class.getDeclaredMethod("run", String[].class, Function.class);
    run.setAccessible(true);
    Function<Properties, RewindingConsumer> create = RewindingConsumer::new;
    run.invoke(null, arguments, create);
  }

  private RewindingConsumer(Properties properties) {
    super(properties);
  }

  @Override
  public ConsumerRecords<byte[], byte[]> poll(Duration timeout) {
    var records = super.poll(timeout);
    for (var partition : records.partitions()) {
      long next = records.records(partition).getLast().offset() + 1;
      // The lag comes from the last fetch response, so this sends no request.
      if (!ends.containsKey(partition)) currentLag(partition).ifPresent(lag -> ends.put(partition, next + lag));
      if (next >= ends.getOrDefault(partition, Long.MAX_VALUE)) seek(partition, 0);
    }
    return records;
  }
}
