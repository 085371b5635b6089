import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs a command line tool of Kafka inside this process: its exit becomes a value, what it prints a text.
 * One at a time: standard output is the process's own.
 */
final class Tool {
  record Result(int code, String output) {
    Result mustSay(String... parts) {
      for (String part : parts) {
        if (!output.contains(part)) throw new AssertionError("expected to read " + part + " in: " + shown());
      }
      return this;
    }

    Result mustMatch(String pattern) {
      if (!java.util.regex.Pattern.compile(pattern).matcher(output).find()) {
        throw new AssertionError("expected to match " + pattern + ": " + shown());
      }
      return this;
    }

    Result mustNotSay(String part) {
      if (output.contains(part)) throw new AssertionError("did not expect " + part + " in: " + shown());
      return this;
    }

    Result succeeds() {
      if (code != 0) throw new AssertionError("exit " + code + ": " + shown());
      return this;
    }

    private String shown() {
      String text = output.strip();
      return text.length() > 300 ? text.substring(0, 300) + "..." : text;
    }
  }

  private static final class Exited extends RuntimeException {
    Exited(int code) {
      super("exit " + code);
    }
  }

  private Tool() {}

  static Result run(String className, String... args) throws Exception {
    return runWithInput("", className, args);
  }

  static Result runWithInput(String input, String className, String... args) throws Exception {
    PrintStream out = System.out;
    PrintStream err = System.err;
    InputStream in = System.in;
    ByteArrayOutputStream said = new ByteArrayOutputStream();
    PrintStream capture = new PrintStream(said, true, StandardCharsets.UTF_8);
    List<Integer> exits = new ArrayList<>();
    List<Runnable> hooks = new ArrayList<>();
    Exit.Procedure procedure = (code, message) -> {
      if (message != null) capture.println(message);
      // Some tools catch whatever comes and exit once more: the first word counts.
      exits.add(code);
      throw new Exited(code);
    };
    Exit.setExitProcedure(procedure);
    Exit.setHaltProcedure(procedure);
    Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
    try {
      System.setOut(capture);
      System.setErr(capture);
      System.setIn(new ByteArrayInputStream(input.getBytes(StandardCharsets.UTF_8)));
      Class.forName(className).getMethod("main", String[].class).invoke(null, (Object) args);
    } catch (InvocationTargetException failed) {
      if (!(failed.getCause() instanceof Exited)) {
        throw new AssertionError(className + " threw " + failed.getCause(), failed.getCause());
      }
    } finally {
      hooks.forEach(Runnable::run);
      System.setOut(out);
      System.setErr(err);
      System.setIn(in);
      Exit.resetExitProcedure();
      Exit.resetHaltProcedure();
      Exit.resetShutdownHookAdder();
    }
    return new Result(exits.isEmpty() ? 0 : exits.get(0), said.toString(StandardCharsets.UTF_8));
  }

  /** The same in a process of its own: for tools that finish their work while the process ends. */
  static Result runApart(String className, String... args) throws Exception {
    List<String> command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java", "-Xmx256M",
        "-XX:-UsePerfData", // see test/support/programs/java.ts
        "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), className));
    command.addAll(List.of(args));
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    try {
      process.getOutputStream().close();
      String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      return new Result(process.waitFor(), output);
    } finally {
      process.destroyForcibly();
    }
  }

  /** Arguments with the broker in front. */
  static String[] with(Context context, String... args) {
    List<String> all = new ArrayList<>(List.of("--bootstrap-server", context.bootstrap));
    all.addAll(List.of(args));
    return all.toArray(String[]::new);
  }
}
