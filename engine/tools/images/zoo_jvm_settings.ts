/** ZooKeeper's settings among the JVM options that its start scripts would have collected. */
import { dirname, join, resolve } from "node:path";
import { parseJaasFile } from "../../core/config/jaas.ts";
import { JAAS_FILE_PROPERTY, jaasFilePath, jvmOptions, systemProperty } from "../../core/config/jvm_options.ts";
import type { Variables } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { HostEnvironment } from "./host_environment.ts";
import { COMPUTED, CONDITIONAL, sourceScript } from "./shell_variables.ts";

export interface JvmSetting {
  readonly value: string;
  /** The variable, and the script that set it. */
  readonly origin: string;
}

/** The variables that Debian's service and zkServer.sh read. */
export const ZOO_JVM_VARIABLES: readonly string[] = ["JAVA_OPTS", "SERVER_JVMFLAGS", "JVMFLAGS"];

const SETTING = /^(zookeeper\.|jute\.maxbuffer$|znode\.container\.|readonlymode\.|java\.security\.auth\.login)/;
const LOGGING = /^zookeeper\.(log|root|console|tracelog|jmx)\./;
const HIDES_OPTIONS = new RegExp(`^((-D[^=]*)?${COMPUTED}|@|-XX:VMOptionsFile=)`);

/** Returns the settings by their zoo.cfg names. `names` are the variables that hold options. Throws UsageError. */
export function zooJvmSettings(
  configPath: string | undefined,
  names: readonly string[],
  host: HostEnvironment,
): Map<string, JvmSetting> {
  const { scripts, variables } = readScripts(configPath, host);
  const settings = new Map<string, JvmSetting>();
  for (const option of jvmOptions(variables, names)) {
    const { text, variable } = option;
    const origin = scripts.has(variable) ? `${variable} in ${scripts.get(variable)}` : variable;
    if (HIDES_OPTIONS.test(text)) {
      throw new UsageError(`${origin} takes options from a command or a file: write them out, or remove them`);
    }
    const [name = "", value = ""] = systemProperty(option) ?? [];
    if (!SETTING.test(name) || LOGGING.test(name)) continue;
    if (text.includes(COMPUTED) || text.includes(CONDITIONAL)) {
      throw new UsageError(`${origin}: ${name} depends on a command or a condition: move it to zoo.cfg`);
    }
    settings.set(name.replace(/^zookeeper\./, ""), { value, origin });
  }
  const jaas = settings.get(JAAS_FILE_PROPERTY);
  if (jaas !== undefined && isForOtherPrograms(jaas.value, host)) settings.delete(JAAS_FILE_PROPERTY);
  return settings;
}

/** Kafka's scripts and ZooKeeper's client read the same variables. */
function isForOtherPrograms(path: string, host: HostEnvironment): boolean {
  const file = parseJaasFile(host.readText(jaasFilePath(path)) ?? "", () => "");
  if (typeof file === "string" || file.size === 0) return false;
  return [...file.keys()].every((section) => /(Client|KafkaServer)$/.test(section));
}

/** `scripts` has, for each variable, the last script that changed it. */
function readScripts(
  configPath: string | undefined,
  host: HostEnvironment,
): { variables: Variables; scripts: Map<string, string> } {
  const folders = [host.variables["ZOOCFGDIR"], configPath && dirname(configPath)].flatMap((dir) =>
    dir ? [resolve(dir)] : [],
  );
  const paths = [...new Set(folders)].flatMap((dir) => [
    ...(dir.startsWith("/etc/zookeeper/") ? [join(dir, "environment"), "/etc/default/zookeeper"] : []),
    join(dir, "zookeeper-env.sh"),
    join(dir, "java.env"),
  ]);
  const scripts = new Map<string, string>();
  let variables: Variables = { ...host.variables, ZOOCFGDIR: folders[0] };
  for (const path of paths) {
    const after = sourceScript(path, variables, host);
    for (const name of Object.keys(after)) if (after[name] !== variables[name]) scripts.set(name, path);
    variables = after;
  }
  return { variables, scripts };
}
