package jvm;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;

/** A line from java_driver.ts: a verb and KEY=VALUE pairs, separated by tabs. Keys with a dot are client properties. */
public record Request(String verb, Map<String, String> settings, Map<String, Object> properties) {
  public interface Handler {
    String reply(Request request) throws Exception;
  }

  /** Replies to each line of standard input, and exits at its end. */
  public static void serve(Handler handler) throws Exception {
    // A load that has lost a thread would report a wrong rate.
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    var input = new BufferedReader(new InputStreamReader(System.in));
    int replies = 0;
    for (String line; (line = input.readLine()) != null; ) {
      System.out.println("reply " + replies++ + " " + handler.reply(parse(line)));
    }
    System.exit(0);
  }

  private static Request parse(String line) {
    String[] words = line.split("\t");
    var request = new Request(words[0], new HashMap<>(), new HashMap<>());
    for (String word : words) {
      String[] pair = word.split("=", 2);
      if (pair.length < 2) continue;
      if (pair[0].contains(".")) request.properties.put(pair[0], pair[1]);
      else request.settings.put(pair[0], pair[1]);
    }
    return request;
  }

  public int number(String name, int fallback) {
    return settings.containsKey(name) ? Integer.parseInt(settings.get(name)) : fallback;
  }
}
