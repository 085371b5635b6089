import java.lang.reflect.Field;
import java.util.Set;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.metadata.MetadataRecordType;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.MetadataVersion;

/** Prints what a Kafka release offers as stable, one item a line, in the words of gaps.check.ts. */
public class Surface {
  public static void main(String[] arguments) throws Exception {
    for (ApiKeys api : ApiKeys.values()) {
      for (int version = api.oldestVersion(); version <= api.latestVersion(false); version++) {
        System.out.println("api " + api.name + " " + version);
      }
    }
    for (Errors error : Errors.values()) System.out.println("error " + error.code());
    for (MetadataRecordType type : MetadataRecordType.values()) {
      System.out.println("metadata record " + type.id() + " " + type.highestSupportedVersion());
    }
    System.out.println("feature metadata.version " + MetadataVersion.LATEST_PRODUCTION.featureLevel());
    for (Feature feature : Feature.PRODUCTION_FEATURES) {
      System.out.println("feature " + feature.featureName() + " " + feature.latestProduction());
      for (MetadataVersion version : MetadataVersion.VERSIONS) {
        if (!version.isProduction()) continue;
        String level = " " + version.featureLevel() + " " + feature.defaultLevel(version);
        if (feature != Feature.KRAFT_VERSION) System.out.println("default " + feature.featureName() + level);
      }
    }
    print("broker", kafka.server.KafkaConfig.configDef());
    print("topic", definitionOf("org.apache.kafka.storage.internals.log.LogConfig"));
    print("group", definitionOf("org.apache.kafka.coordinator.group.GroupConfig"));
  }

  private static void print(String kind, ConfigDef definition) {
    for (ConfigDef.ConfigKey key : definition.configKeys().values()) {
      if (!key.internalConfig) System.out.println(kind + " config " + key.name);
    }
  }

  private static ConfigDef definitionOf(String className) throws Exception {
    for (Field field : Class.forName(className).getDeclaredFields()) {
      if (!Set.of("CONFIG", "CONFIG_DEF").contains(field.getName())) continue;
      field.setAccessible(true);
      return (ConfigDef) field.get(null);
    }
    throw new IllegalStateException(className + " has no definition of its configs");
  }
}
