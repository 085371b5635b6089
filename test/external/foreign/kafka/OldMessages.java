import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.CompressionType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MemoryRecordsBuilder;
import org.apache.kafka.common.record.internal.RecordBatch;

/**
 * Writes the segment files of a topic from before Kafka 0.11 into a partition's folder, with the classes of
 * Kafka's own client, which can still build what its producer no longer sends:
 *
 *   format 0 | format 1 | both | format 1, then 2        each: single messages, and one packed by each codec
 */
public class OldMessages {
  private static final long FIRST_TIME = 1_420_000_000_000L; // in the last days of 2014
  private static final int PACKED = 8;
  private static final int SEGMENT_BYTES = 1 << 20;
  private static final List<CompressionType> CODECS = List.of(
      CompressionType.NONE, CompressionType.GZIP, CompressionType.SNAPPY, CompressionType.LZ4);

  private final Path folder;
  private final ByteBuffer segment = ByteBuffer.allocate(SEGMENT_BYTES);
  private long segmentOffset = 0;
  private long nextOffset = 0;

  private OldMessages(Path folder) {
    this.folder = folder;
  }

  public static void main(String[] args) throws Exception {
    for (String folder : args) {
      OldMessages messages = new OldMessages(Path.of(folder));
      messages.add(RecordBatch.MAGIC_VALUE_V0);
      messages.roll();
      messages.add(RecordBatch.MAGIC_VALUE_V1);
      messages.roll();
      messages.add(RecordBatch.MAGIC_VALUE_V0);
      messages.add(RecordBatch.MAGIC_VALUE_V1);
      messages.roll();
      messages.add(RecordBatch.MAGIC_VALUE_V1);
      messages.add(RecordBatch.MAGIC_VALUE_V2);
      messages.roll();
    }
  }

  /** For each codec some single messages, and two packed sets, of which the second has the broker's time. */
  private void add(byte magic) {
    for (CompressionType codec : CODECS) {
      for (int single = 0; single < 3; single++) {
        addSet(magic, CompressionType.NONE, TimestampType.CREATE_TIME, 1);
      }
      if (codec == CompressionType.NONE) continue;
      addSet(magic, codec, TimestampType.CREATE_TIME, PACKED);
      addSet(magic, codec, TimestampType.LOG_APPEND_TIME, PACKED);
    }
  }

  private void addSet(byte magic, CompressionType codec, TimestampType type, int count) {
    TimestampType timestampType = magic == RecordBatch.MAGIC_VALUE_V0 ? TimestampType.NO_TIMESTAMP_TYPE : type;
    ByteBuffer buffer = ByteBuffer.allocate(SEGMENT_BYTES);
    long appendTime = timestampType == TimestampType.LOG_APPEND_TIME ? timeOf(nextOffset) : RecordBatch.NO_TIMESTAMP;
    Compression compression = Compression.of(codec).build();
    int epoch = magic == RecordBatch.MAGIC_VALUE_V2 ? 0 : RecordBatch.NO_PARTITION_LEADER_EPOCH;
    try (MemoryRecordsBuilder builder =
        MemoryRecords.builder(buffer, magic, compression, timestampType, nextOffset, appendTime, epoch)) {
      for (int index = 0; index < count; index++, nextOffset++) {
        byte[] key = nextOffset % 5 == 0 ? null : bytes("key " + nextOffset % 13);
        byte[] value = nextOffset % 11 == 1 && key != null ? null : bytes("value " + nextOffset + " " + "x".repeat(60));
        builder.append(magic == RecordBatch.MAGIC_VALUE_V0 ? RecordBatch.NO_TIMESTAMP : timeOf(nextOffset), key, value);
      }
      segment.put(builder.build().buffer());
    }
  }

  /** Not in the order of the offsets, as producers' clocks differ. */
  private static long timeOf(long offset) {
    return FIRST_TIME + offset * 1000 + offset * 7919 % 5000;
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  private void roll() throws Exception {
    segment.flip();
    Path file = folder.resolve(String.format("%020d.log", segmentOffset));
    try (FileChannel channel = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE,
        StandardOpenOption.TRUNCATE_EXISTING)) {
      while (segment.hasRemaining()) channel.write(segment);
    }
    segment.clear();
    segmentOffset = nextOffset;
  }
}
