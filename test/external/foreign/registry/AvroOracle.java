import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintWriter;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import org.apache.avro.LogicalTypes;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;
import org.apache.avro.util.RandomData;

/** Answers each line of the file args[0] with a line in the file args[1]. Tabs separate the fields. */
public class AvroOracle {
  public static void main(String[] args) throws Exception {
    try (var lines = Files.lines(Path.of(args[0])); var out = new PrintWriter(Files.newBufferedWriter(Path.of(args[1])))) {
      lines.forEach(line -> out.println(answer(line.split("\t", -1))));
    }
  }

  static String answer(String[] fields) {
    try {
      Schema schema = new Schema.Parser().parse(fields[1]);
      switch (fields[0]) {
        case "pair":
          Schema writer = new Schema.Parser().parse(fields[2]);
          return SchemaCompatibility.checkReaderWriterCompatibility(schema, writer).getType() + "\t" + schema;
        case "write":
          return written(schema, new RandomData(schema, 1, Long.parseLong(fields[2])).iterator().next());
        case "same":
          return String.valueOf(written(schema, read(schema, fields[2])).equals(written(schema, read(schema, fields[3]))));
        default:
          return schema.toString();
      }
    } catch (Exception | StackOverflowError error) {
      return "ERROR\t" + String.valueOf(error).replaceAll("\\s+", " ");
    }
  }

  static Object read(Schema schema, String base64) throws Exception {
    BinaryDecoder decoder = DecoderFactory.get().binaryDecoder(Base64.getDecoder().decode(base64), null);
    Object value = new GenericDatumReader<>(schema).read(null, decoder);
    if (!decoder.isEnd()) throw new IllegalStateException("bytes follow the value");
    return value;
  }

  static String written(Schema schema, Object value) throws Exception {
    var bytes = new ByteArrayOutputStream();
    BinaryEncoder encoder = EncoderFactory.get().directBinaryEncoder(bytes, null);
    new GenericDatumWriter<Object>(schema) {
      /** Random bytes may pad a decimal, which does not change its value. */
      @Override
      protected void write(Schema type, Object datum, Encoder out) throws IOException {
        if (type.getLogicalType() instanceof LogicalTypes.Decimal && datum instanceof ByteBuffer buffer) {
          BigInteger number = buffer.hasRemaining() ? new BigInteger(buffer.array(), 0, buffer.limit()) : BigInteger.ZERO;
          out.writeBytes(number.toByteArray());
        } else {
          super.write(type, datum, out);
        }
      }
    }.write(value, encoder);
    return Base64.getEncoder().encodeToString(bytes.toByteArray());
  }
}
