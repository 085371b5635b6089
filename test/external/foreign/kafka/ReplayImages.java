import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.StringJoiner;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.image.writer.ImageWriterOptions;
import org.apache.kafka.image.writer.RecordListWriter;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.server.common.ApiMessageAndVersion;

/** Each input line is a metadata log, each output line Apache Kafka's snapshot of it: records in hex, with spaces between. */
public class ReplayImages {
  static final MetadataRecordSerde SERDE = MetadataRecordSerde.INSTANCE;

  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null;) {
      MetadataImage image = MetadataImage.EMPTY;
      for (String hex : line.split(" ")) {
        byte[] bytes = HexFormat.of().parseHex(hex);
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        delta.replay(SERDE.read(new ByteBufferAccessor(ByteBuffer.wrap(bytes)), bytes.length).message());
        image = delta.apply(MetadataProvenance.EMPTY);
      }
      RecordListWriter writer = new RecordListWriter();
      image.write(writer, new ImageWriterOptions.Builder(image).build());
      StringJoiner snapshot = new StringJoiner(" ");
      for (ApiMessageAndVersion record : writer.records()) {
        ObjectSerializationCache cache = new ObjectSerializationCache();
        ByteBuffer buffer = ByteBuffer.allocate(SERDE.recordSize(record, cache));
        SERDE.write(record, cache, new ByteBufferAccessor(buffer));
        snapshot.add(HexFormat.of().formatHex(buffer.array()));
      }
      System.out.println(snapshot);
    }
  }
}
