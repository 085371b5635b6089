import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Takes a folder with a client.properties for each way, and their names. See clients.ts. */
public class Logins {
  static String roundTrip(String name, Properties settings) throws Exception {
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      producer.send(new ProducerRecord<>(name, name)).get();
    }
    settings.put("auto.offset.reset", "earliest");
    settings.put("fetch.max.wait.ms", "10");
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(List.of(new TopicPartition(name, 0)));
      return consumer.poll(Duration.ofMinutes(1)).iterator().next().value();
    }
  }

  public static void main(String[] args) throws Exception {
    for (String name : List.of(args).subList(1, args.length)) {
      Properties settings = new Properties();
      settings.load(new FileReader(args[0] + "/" + name));
      String url = settings.getProperty("sasl.oauthbearer.token.endpoint.url", "");
      System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
      try {
        System.out.println(name + " " + roundTrip(name, settings));
      } catch (Exception error) {
        System.out.println(name + " " + error);
      }
    }
  }
}
