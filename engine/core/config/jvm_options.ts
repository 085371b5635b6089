/** Java system properties (`-Dname=value`) in the variables that start scripts pass to the JVM. */

export type Variables = Readonly<Record<string, string | undefined>>;

export const JAAS_FILE_PROPERTY = "java.security.auth.login.config";

/** The variables that `kafka-run-class.sh` passes to the JVM, in the same order. */
export const KAFKA_JVM_VARIABLES: readonly string[] = [
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_JMX_OPTS",
  "KAFKA_LOG4J_OPTS",
  "KAFKA_OPTS",
  "EXTRA_ARGS",
];

export interface JvmOption {
  readonly variable: string;
  readonly text: string;
}

/** The options in `names` and in the variables that every JVM reads. Later ones take precedence. */
export function jvmOptions(variables: Variables, names: readonly string[]): JvmOption[] {
  return ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", ...names, "_JAVA_OPTIONS"].flatMap((variable) =>
    splitOptions(variables[variable] ?? "").map((text) => ({ variable, text })),
  );
}

function splitOptions(text: string): string[] {
  // The list syntax of a compose file keeps the quotes around a whole value.
  const bare = /^\s*(["'])((?:(?!\1).)*)\1\s*$/s.exec(text)?.[2] ?? text;
  const words = bare.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [];
  return words.map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, "$1$2"));
}

/** Returns null unless the option is a `-D` property. */
export function systemProperty({ text }: JvmOption): [name: string, value: string] | null {
  const [, name, value = ""] = /^-D([^=]+)(?:=(.*))?$/s.exec(text) ?? [];
  return name === undefined ? null : [name, value];
}

/** The -D options that Kafka's scripts would pass to the JVM. */
export function kafkaSystemProperties(variables: Variables): Map<string, string> {
  const options = jvmOptions(variables, KAFKA_JVM_VARIABLES);
  return new Map(options.map(systemProperty).filter((property) => property !== null));
}

/** Java also accepts a `file:` URL, and a leading `=` for "this file only". */
export function jaasFilePath(value: string): string {
  return value.replace(/^=?(file:(\/\/)?)?/, "");
}
