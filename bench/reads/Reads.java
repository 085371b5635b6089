package reads;

import java.util.HashMap;
import java.util.List;
import java.util.concurrent.TimeoutException;
import jvm.Request;

/** Runs Kafka's clients for clients.ts. Each broker has at most one audience at a time. */
public class Reads {
  static final long WAIT_MS_MAX = 180_000;

  public static void main(String[] arguments) throws Exception {
    var audiences = new HashMap<Object, Audience>();
    Request.serve(request -> {
      Object broker = request.properties().get("bootstrap.servers");
      String reply = "ok";
      switch (request.verb()) {
        case "fill" -> reply = Backlogs.fill(request).json();
        case "open" -> audiences.put(broker, new Audience(request));
        case "read" -> reply = audiences.get(broker).read(request.number("records", 0));
        case "close" -> audiences.remove(broker).close();
        default -> throw new IllegalArgumentException(request.verb());
      }
      return reply;
    });
  }

  /** A thousand platform threads would take the CPUs from the broker and from the JIT compilers. */
  static List<Thread> start(List<Runnable> work) {
    return work.stream().map(Thread.ofVirtual()::start).toList();
  }

  static void join(List<Thread> threads) throws Exception {
    for (Thread thread : threads) {
      thread.join(WAIT_MS_MAX);
      if (thread.isAlive()) throw new TimeoutException("a client's thread");
    }
  }
}
