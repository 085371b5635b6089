import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** For queue_clients.check.ts: ADDRESS TOPIC take|reject COUNT, or ADDRESS TOPIC add VALUE... */
public final class QueueClient {
  public static void main(String[] args) throws Exception {
    if (args[2].equals("add")) add(args[0], args[1], List.of(args).subList(3, args.length));
    else take(args[0], args[1], Integer.parseInt(args[3]), args[2].equals("reject"));
  }

  private static void take(String address, String topic, int count, boolean rejects) {
    String mode = rejects ? "explicit" : "implicit";
    Map<String, Object> config =
        Map.of("bootstrap.servers", address, "group.id", topic, "share.acknowledgement.mode", mode);
    try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      for (int taken = 0; taken < count; ) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          var id = record.headers().lastHeader("millrace.job.id");
          IO.println(record.value() + " " + (id == null ? "-" : new String(id.value(), StandardCharsets.UTF_8)));
          if (rejects) consumer.acknowledge(record, AcknowledgeType.REJECT);
          taken++;
        }
        consumer.commitSync();
      }
    }
  }

  private static void add(String address, String topic, List<String> values) throws Exception {
    Map<String, Object> config = Map.of("bootstrap.servers", address, "compression.type", "gzip");
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      for (String value : values) {
        var record = new ProducerRecord<>(topic, "key", value);
        record.headers().add("trace", "t".getBytes(StandardCharsets.UTF_8));
        producer.send(record).get();
      }
    }
  }
}
