import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;

/**
 * Runs cases of the Java client against a broker. One line a case on standard output:
 *
 *   case NAME pass|fail|skip MILLISECONDS [REASON]
 *
 * Arguments: --bootstrap HOST:PORT [--brokers N] [--quick] [--only REGEX] [--names FILE] [--lanes N] [--scratch FOLDER] [--list]
 *
 * Cases of one lane run one after another. Tools share System.out and so have a lane of their own.
 */
public final class Suite {
  interface Body {
    void run(Context context) throws Exception;
  }

  /** A case that cannot be run on this broker, with the reason. */
  static final class Skipped extends RuntimeException {
    Skipped(String reason) {
      super(reason);
    }
  }

  /** Topics have a replica on each of its brokers. */
  record Cluster(String bootstrap, int brokers) {}

  private record Case(String name, boolean quick, boolean tool, int seconds, Body body) {}

  /** Multiplies the limit of each case. It only catches hangs, and a starved JVM runs a case 30 times slower. */
  static final int TIMEOUT_FACTOR = 4;
  static final PrintStream OUT = System.out;
  private final List<Case> cases = new ArrayList<>();

  private Suite() {}

  /** A case that is part of the quick selection. */
  void quick(String name, int seconds, Body body) {
    cases.add(new Case(name, true, false, seconds, body));
  }

  void full(String name, int seconds, Body body) {
    cases.add(new Case(name, false, false, seconds, body));
  }

  void tool(String name, boolean quick, int seconds, Body body) {
    cases.add(new Case(name, quick, true, seconds, body));
  }

  public static void main(String[] args) throws Exception {
    String bootstrap = null;
    String scratch = System.getProperty("java.io.tmpdir");
    Pattern only = Pattern.compile("");
    Set<String> names = null;
    boolean quick = false;
    boolean list = false;
    int lanes = 3;
    int brokers = 1;
    for (int at = 0; at < args.length; at++) {
      switch (args[at]) {
        case "--bootstrap" -> bootstrap = args[++at];
        case "--quick" -> quick = true;
        case "--list" -> list = true;
        case "--names" -> names = Set.copyOf(Files.readAllLines(Path.of(args[++at])));
        case "--only" -> only = Pattern.compile(args[++at]);
        case "--brokers" -> brokers = Integer.parseInt(args[++at]);
        case "--lanes" -> lanes = Integer.parseInt(args[++at]);
        case "--scratch" -> scratch = args[++at];
        default -> throw new IllegalArgumentException("unknown argument " + args[at]);
      }
    }
    Suite suite = new Suite();
    ProducerCases.add(suite);
    ConsumerCases.add(suite);
    RebalanceCases.add(suite);
    TransactionCases.add(suite);
    AdminCases.add(suite);
    GroupAdminCases.add(suite);
    ToolCases.add(suite);
    GroupToolCases.add(suite);
    StreamsCases.add(suite);
    List<Case> chosen = new ArrayList<>();
    for (Case each : suite.cases) {
      boolean named = names == null || names.contains(each.name);
      if (named && (each.quick || !quick) && only.matcher(each.name).find()) chosen.add(each);
    }
    if (list) {
      for (Case each : chosen) OUT.println(each.name);
      return;
    }
    runAll(chosen, lanes, new Cluster(bootstrap, brokers), scratch);
    OUT.flush();
    // Clients that a failed case left behind keep threads of their own.
    Runtime.getRuntime().halt(0);
  }

  private static void runAll(List<Case> cases, int lanes, Cluster cluster, String scratch) throws Exception {
    ExecutorService clients = Executors.newFixedThreadPool(lanes);
    ExecutorService tools = Executors.newSingleThreadExecutor();
    List<Future<?>> running = new ArrayList<>();
    for (Case each : cases) {
      running.add((each.tool ? tools : clients).submit(() -> report(each, cluster, scratch)));
    }
    for (Future<?> each : running) each.get();
    clients.shutdown();
    tools.shutdown();
  }

  private static void report(Case each, Cluster cluster, String scratch) {
    long begun = System.nanoTime();
    String verdict;
    Context context = new Context(cluster, scratch, each.name);
    ExecutorService body = Executors.newSingleThreadExecutor();
    Future<?> result = body.submit(() -> {
      each.body.run(context);
      return null;
    });
    try {
      result.get(each.seconds * TIMEOUT_FACTOR, TimeUnit.SECONDS);
      verdict = "pass %d";
    } catch (TimeoutException late) {
      verdict = "fail %d not done in " + each.seconds * TIMEOUT_FACTOR + " s";
      result.cancel(true);
    } catch (ExecutionException failed) {
      verdict = verdictOf(each.name, failed.getCause());
    } catch (InterruptedException stopped) {
      verdict = "fail %d interrupted";
    }
    context.close();
    body.shutdownNow();
    long millis = (System.nanoTime() - begun) / 1_000_000;
    synchronized (OUT) {
      OUT.println("case " + each.name + " " + verdict.replaceFirst("%d", String.valueOf(millis)));
      OUT.flush();
    }
  }

  private static String verdictOf(String name, Throwable cause) {
    if (cause instanceof Skipped) return "skip %d " + cause.getMessage();
    for (Throwable at = cause; at != null; at = at.getCause()) {
      if (at instanceof Skipped) return "skip %d " + at.getMessage();
    }
    System.err.println("-- " + name);
    cause.printStackTrace();
    String reason = cause.toString().replaceAll("\\s+", " ");
    return "fail %d " + (reason.length() > 400 ? reason.substring(0, 400) : reason);
  }
}
