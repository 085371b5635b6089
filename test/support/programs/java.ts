/**
 * The command that starts a JVM whose output a test reads.
 *
 * A starting JVM briefly locks the other JVMs' files in /tmp/hsperfdata_USER to find stale ones, and a JVM that finds
 * its own file locked prints a warning. No test uses these files. The JVM's other warnings go to stderr, because tests
 * compare and parse stdout.
 */
export const JAVA = ["java", "-XX:-UsePerfData", "-Xlog:disable", "-Xlog:all=warning:stderr"];

/** Flags for a JVM that does not live long enough for the C2 compiler, or eager compilation, to pay off. */
export const SHORT_LIVED = [
  "-XX:+UseSerialGC",
  "-XX:TieredStopAtLevel=1",
  "-XX:Tier3InvocationThreshold=1500",
  "-XX:Tier3MinInvocationThreshold=750",
  "-XX:Tier3CompileThreshold=8000",
];
