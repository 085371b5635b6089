import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteResourceNotFoundException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/** The object layout of Aiven's plugin in a folder. The plugin is not on Maven Central, and does not build for Kafka 4.3. */
public class FolderStorage implements RemoteStorageManager {
  private static final ObjectMapper JSON = new ObjectMapper();
  /** In the order of IndexType. */
  private static final List<String> NAMES = List.of("offset", "timestamp", "producerSnapshot", "transaction", "leaderEpoch");
  private Path root;

  @Override
  public void configure(Map<String, ?> configs) {
    root = Path.of((String) configs.get("storage.root"));
  }

  private Path pathOf(RemoteLogSegmentMetadata segment, String suffix) {
    var partition = segment.topicIdPartition();
    return root.resolve("%s-%s/%d/%020d-%s.%s".formatted(
        partition.topic(), partition.topicId(), partition.partition(), segment.startOffset(), segment.remoteLogSegmentId().id(), suffix));
  }

  @Override
  public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(RemoteLogSegmentMetadata segment, LogSegmentData data)
      throws RemoteStorageException {
    try {
      byte[] epochs = new byte[data.leaderEpochIndex().remaining()];
      data.leaderEpochIndex().get(epochs);
      byte[] aborted = data.transactionIndex().isPresent() ? Files.readAllBytes(data.transactionIndex().get()) : null;
      byte[][] parts = {
        Files.readAllBytes(data.offsetIndex()), Files.readAllBytes(data.timeIndex()), Files.readAllBytes(data.producerSnapshotIndex()), aborted, epochs,
      };
      var manifest = JSON.createObjectNode().put("version", "1").put("compression", false);
      var places = manifest.putObject("segmentIndexes");
      var indexes = new ByteArrayOutputStream();
      for (int at = 0; at < parts.length; at++) {
        if (parts[at] == null) continue;
        places.putObject(NAMES.get(at)).put("position", indexes.size()).put("size", parts[at].length);
        indexes.write(parts[at]);
      }
      Files.createDirectories(pathOf(segment, "log").getParent());
      Files.copy(data.logSegment(), pathOf(segment, "log"));
      Files.write(pathOf(segment, "indexes"), indexes.toByteArray());
      Files.writeString(pathOf(segment, "rsm-manifest"), manifest.toString());
      return Optional.empty();
    } catch (IOException error) {
      throw new RemoteStorageException(error);
    }
  }

  private InputStream read(Path path, int from, int length) throws RemoteStorageException {
    try {
      return new ByteArrayInputStream(Files.readAllBytes(path), from, length);
    } catch (IOException error) {
      throw new RemoteStorageException(error);
    }
  }

  @Override
  public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int from) throws RemoteStorageException {
    return fetchLogSegment(segment, from, segment.segmentSizeInBytes() - 1);
  }

  @Override
  public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int from, int last) throws RemoteStorageException {
    return read(pathOf(segment, "log"), from, last - from + 1);
  }

  @Override
  public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type) throws RemoteStorageException {
    try {
      JsonNode place = JSON.readTree(pathOf(segment, "rsm-manifest").toFile()).path("segmentIndexes").path(NAMES.get(type.ordinal()));
      if (!place.isObject()) throw new RemoteResourceNotFoundException("no " + type);
      return read(pathOf(segment, "indexes"), place.get("position").asInt(), place.get("size").asInt());
    } catch (IOException error) {
      throw new RemoteStorageException(error);
    }
  }

  @Override
  public void deleteLogSegmentData(RemoteLogSegmentMetadata segment) {
    for (String suffix : List.of("log", "indexes", "rsm-manifest")) pathOf(segment, suffix).toFile().delete();
  }

  @Override
  public void close() {}
}
