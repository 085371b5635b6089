package reads;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import jvm.Latencies;
import jvm.Request;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.config.ConfigResource;

/** A row's consumers on one broker, and the producer that runs with them. They poll only during `read`. */
class Audience {
  /** As fetch.max.wait.ms. A member whose group is complete stops within this time. */
  private static final Duration POLL = Duration.ofMillis(500);
  /** Lets every consumer get a fetch to the broker before the first record is sent. */
  private static final long LEAD_MS = 300;
  private static final long READ_MS_MAX = 60_000;

  private final Request request;
  private final List<List<Reader>> groups = new ArrayList<>();
  private final Writer writer;

  Audience(Request request) throws Exception {
    this.request = request;
    String kind = request.settings().get("kind");
    String topic = request.settings().get("topic");
    for (int count = 0; count < request.number("groups", 1); count++) {
      String group = UUID.randomUUID().toString();
      if (kind.equals("share")) startAtEarliest(group);
      var members = new ArrayList<Reader>();
      while (members.size() < request.number("members", 1)) {
        members.add(Reader.open(kind, topic, group, request.properties()));
      }
      groups.add(members);
    }
    String light = request.settings().get("light");
    if (light != null) {
      writer = new Writer(request, light, Map.of("linger.ms", "0"));
      // Connecting and getting a producer ID must not count as latency.
      writer.sendSteadily(1, 1, 1, () -> false, null);
    } else {
      writer = isTailing() ? new Writer(request, topic, Map.of()) : null;
    }
  }

  private boolean isTailing() {
    return request.settings().containsKey("ticks");
  }

  private void startAtEarliest(String group) throws Exception {
    var change = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
    try (var admin = Admin.create(request.properties())) {
      var resource = new ConfigResource(ConfigResource.Type.GROUP, group);
      admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
    }
  }

  /** Runs until each group has `records`, or the time is up. Returns `Heard` of clients.ts as JSON. */
  String read(int records) throws Exception {
    double fetches = total("fetch-total");
    double bytes = total("incoming-byte-total");
    var slice = new Slice(records);
    var tallies = new ArrayList<Tally>();
    var work = new ArrayList<Runnable>();
    for (var members : groups) {
      var tally = new Tally();
      tallies.add(tally);
      for (var member : members) work.add(() -> slice.consume(member, tally));
    }
    var threads = Reads.start(work);
    String sent = writer == null ? "null" : slice.produce().json();
    Reads.join(threads);
    return "{\"sent\":" + sent
        + ",\"received\":" + tallies.stream().map(Tally::json).collect(Collectors.joining(",", "[", "]"))
        + ",\"seconds\":" + (slice.lastAt.get() - slice.firstAt.get()) / 1e9
        + ",\"fetches\":" + (total("fetch-total") - fetches)
        + ",\"responseBytes\":" + (total("incoming-byte-total") - bytes)
        + slice.acks.jsonFields("ack") + slice.arrivals.jsonFields("endToEnd") + "}";
  }

  void close() throws Exception {
    Reads.join(Reads.start(groups.stream().flatMap(List::stream).map(Reader::close).toList()));
    if (writer != null) writer.close();
  }

  private double total(String metric) {
    return groups.stream().flatMap(List::stream).mapToDouble(reader -> reader.total(metric)).sum();
  }

  private class Slice {
    final Latencies acks = new Latencies();
    final Latencies arrivals = new Latencies();
    /** When the first and the last record arrived. */
    final AtomicLong firstAt = new AtomicLong(Long.MAX_VALUE);
    final AtomicLong lastAt = new AtomicLong(Long.MIN_VALUE);
    private final CountDownLatch begun = new CountDownLatch(1);
    private final CountDownLatch unfinished = new CountDownLatch(groups.size());
    private final long endAt = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(READ_MS_MAX);
    private final boolean isTailing = isTailing();
    private final int records;

    Slice(int records) {
      this.records = records;
    }

    void consume(Reader reader, Tally tally) {
      while (tally.records() < records && System.nanoTime() < endAt) {
        var polled = reader.poll().apply(POLL);
        if (polled.isEmpty()) continue;
        long now = System.nanoTime();
        firstAt.accumulateAndGet(now, Math::min);
        lastAt.accumulateAndGet(now, Math::max);
        begun.countDown();
        long ids = 0;
        for (var record : polled) {
          var value = ByteBuffer.wrap(record.value());
          ids += value.getLong(Writer.ID_AT);
          if (isTailing) arrivals.addSince(value.getLong(Writer.DUE_AT));
        }
        tally.add(polled.count(), ids);
      }
      unfinished.countDown();
      reader.commit().run();
    }

    /** A light producer runs only while the backlog is being read, so that a group's join cannot dilute its p99. */
    Tally produce() throws InterruptedException {
      int rate = request.number("rate", 0);
      if (isTailing) {
        Thread.sleep(LEAD_MS);
        return writer.sendSteadily(rate, request.number("burst", 1), request.number("ticks", 0), () -> false, acks);
      }
      begun.await(READ_MS_MAX, TimeUnit.MILLISECONDS);
      return writer.sendSteadily(rate, 1, Integer.MAX_VALUE, () -> unfinished.getCount() == 0, acks);
    }
  }
}
