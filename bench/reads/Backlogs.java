package reads;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import jvm.Request;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.TopicPartition;

/** Writes the logs that rows read. Each method returns what a consumer must receive. */
class Backlogs {
  static Tally fill(Request request) throws Exception {
    return request.settings().containsKey("keys") ? compacted(request) : plain(request);
  }

  private static Writer writer(Request request, Map<String, Object> config) {
    return new Writer(request, request.settings().get("topic"), config);
  }

  private static Tally plain(Request request) {
    var written = new Tally();
    try (var writer = writer(request, Map.of("batch.size", request.number("batch", 16_384)))) {
      for (int id = 0, records = request.number("records", 0); id < records; id++) {
        writer.send(id, null, null);
        written.add(1, id);
      }
    }
    return written;
  }

  /** The last record is later than the others by more than segment.ms, so it rolls them into the cleaner's reach. */
  private static Tally compacted(Request request) throws Exception {
    int records = request.number("records", 0);
    int keys = request.number("keys", 0);
    var latest = new HashMap<Integer, Integer>();
    var random = new Random(1);
    try (var writer = writer(request, Map.of()); var admin = Admin.create(request.properties())) {
      for (int id = 0; id < records; id++) {
        int key = random.nextInt(keys);
        writer.send(id, ByteBuffer.allocate(Integer.BYTES).putInt(key).array(), null);
        latest.put(key, id);
      }
      writer.flush();
      var partition = new TopicPartition(request.settings().get("topic"), 0);
      long fullBytes = bytesOf(admin, partition);
      writer.send(records, new byte[1], System.currentTimeMillis() + request.number("roll", 0));
      latest.put(keys, records);
      long endAt = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Reads.WAIT_MS_MAX);
      for (; bytesOf(admin, partition) >= fullBytes; Thread.sleep(200)) {
        if (System.nanoTime() > endAt) throw new TimeoutException("compaction");
      }
    }
    var kept = new Tally();
    for (int id : latest.values()) kept.add(1, id);
    return kept;
  }

  /** The admin client's timeouts bound these waits. */
  private static long bytesOf(Admin admin, TopicPartition partition) throws Exception {
    int broker = admin.describeCluster().nodes().get().iterator().next().id();
    var dirs = admin.describeLogDirs(List.of(broker)).allDescriptions().get().get(broker);
    return dirs.values().iterator().next().replicaInfos().get(partition).size();
  }
}
