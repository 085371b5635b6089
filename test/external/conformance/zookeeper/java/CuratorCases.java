import static org.junit.platform.engine.discovery.DiscoverySelectors.selectPackage;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the tests of Curator's recipes, and speaks the line protocol of case_lines.ts. */
public class CuratorCases implements TestExecutionListener {
  private long begunMs;

  public static void main(String[] arguments) throws Exception {
    var request = LauncherDiscoveryRequestBuilder.request()
        .selectors(selectPackage("org.apache.curator.framework.recipes"))
        .configurationParameter("junit.jupiter.execution.timeout.default", "180 s");
    if (arguments[0].equals("--list")) {
      TestPlan plan = LauncherFactory.create().discover(request.build());
      plan.getRoots().stream().flatMap(root -> plan.getDescendants(root).stream())
          .map(CuratorCases::nameOf).filter(name -> name != null).sorted().distinct().forEach(System.out::println);
      return;
    }
    List<String> wanted = Files.readAllLines(Path.of(arguments[1]));
    PostDiscoveryFilter isWanted = test -> FilterResult.includedIf(wanted.contains(nameOf(test.getSource().orElse(null))));
    LauncherFactory.create().execute(request.filters(isWanted).build(), new CuratorCases());
    System.exit(0); // some tests leave threads behind
  }

  private static String nameOf(TestIdentifier test) {
    return nameOf(test.getSource().orElse(null));
  }

  private static String nameOf(TestSource source) {
    return source instanceof MethodSource method ? method.getJavaClass().getSimpleName() + "." + method.getMethodName() : null;
  }

  @Override
  public void executionStarted(TestIdentifier test) {
    begunMs = System.currentTimeMillis();
  }

  @Override
  public void executionSkipped(TestIdentifier test, String reason) {
    if (nameOf(test) != null) System.out.println("case " + nameOf(test) + " skip 0 " + reason);
  }

  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    if (!test.isTest()) return;
    result.getThrowable().ifPresent(Throwable::printStackTrace);
    String outcome = switch (result.getStatus()) {
      case SUCCESSFUL -> "pass";
      case ABORTED -> "skip";
      case FAILED -> "fail";
    };
    String reason = result.getThrowable().map(error -> error.toString().lines().findFirst().orElse("")).orElse("");
    System.out.println("case " + nameOf(test) + " " + outcome + " " + (System.currentTimeMillis() - begunMs) + " " + reason);
  }
}
