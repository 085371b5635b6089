import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.internals.SecurityUtils;
import org.apache.kafka.controller.AclControlManager;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;

/** What Apache Kafka's authorizer decides: lines in the form of acl_decisions.check.ts, one answer for each question. */
public class Decisions {
  record Context(KafkaPrincipal principal, InetAddress clientAddress) implements AuthorizableRequestContext {
    public String listenerName() { return "PLAINTEXT"; }
    public SecurityProtocol securityProtocol() { return SecurityProtocol.PLAINTEXT; }
    public int requestType() { return 0; }
    public int requestVersion() { return 0; }
    public String clientId() { return ""; }
    public int correlationId() { return 0; }
  }

  static StandardAuthorizer authorizer(String isOpen) {
    StandardAuthorizer authorizer = new StandardAuthorizer();
    authorizer.configure(Map.of("super.users", "User:root", "allow.everyone.if.no.acl.found", isOpen));
    authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
    authorizer.completeInitialLoad();
    return authorizer;
  }

  static String validation(String host) throws Exception {
    Method validate = AclControlManager.class.getDeclaredMethod("validateHostPattern", String.class, boolean.class);
    validate.setAccessible(true);
    try {
      validate.invoke(null, host, true);
      return "valid";
    } catch (InvocationTargetException refusal) {
      return refusal.getCause().getMessage();
    }
  }

  public static void main(String[] args) throws Exception {
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
    StringBuilder answers = new StringBuilder();
    Map<Uuid, StandardAcl> acls = new HashMap<>();
    Map<String, StandardAuthorizer> byOpenness = new HashMap<>();
    StandardAuthorizer authorizer = null;
    for (String line = lines.readLine(); line != null && !line.isEmpty(); line = lines.readLine()) {
      String[] field = line.split("\\|", -1);
      switch (field[0]) {
        case "acl" -> acls.put(new Uuid(1, acls.size()), new StandardAcl(ResourceType.fromCode(Byte.parseByte(field[1])), field[2],
          PatternType.fromCode(Byte.parseByte(field[3])), field[4], field[5],
          AclOperation.fromCode(Byte.parseByte(field[6])), AclPermissionType.fromCode(Byte.parseByte(field[7]))));
        case "host" -> answers.append(validation(field[1])).append("\n");
        case "load" -> {
          authorizer = byOpenness.computeIfAbsent(field[1], Decisions::authorizer);
          authorizer.loadSnapshot(acls);
          acls.clear();
        }
        default -> {
          Context context = new Context(SecurityUtils.parseKafkaPrincipal(field[3]), InetAddress.getByName(field[4]));
          AclOperation operation = AclOperation.fromCode(Byte.parseByte(field[5]));
          ResourceType type = ResourceType.fromCode(Byte.parseByte(field[1]));
          AuthorizationResult result = field[0].equals("any")
            ? authorizer.authorizeByResourceType(context, operation, type)
            : authorizer.authorize(context, List.of(
              new Action(operation, new ResourcePattern(type, field[2], PatternType.LITERAL), 1, false, false))).get(0);
          answers.append(result == AuthorizationResult.ALLOWED ? "yes\n" : "no\n");
        }
      }
    }
    System.out.print(answers);
  }
}
