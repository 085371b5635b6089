/** A JVM's own warnings stay out of the output that tests compare. */
import { describe, expect, test } from "bun:test";
import { JAVA } from "../support/programs/java.ts";
import { hasProgram, mustRun } from "../support/programs/process.ts";

const TIMEOUT_MS = 300_000;
/** `exec` keeps the shell's process id, which names the JVM's file. A JVM with default flags deletes it later. */
const WITH_LOCKED_FILE = 'd=/tmp/hsperfdata_$(id -un); mkdir -p -m 755 "$d"; exec 9>>"$d/$$"; flock 9; exec "$@"';

describe.skipIf(!hasProgram("java") || !hasProgram("flock"))("a JVM", () => {
  test(
    "prints the same when its performance data file is locked",
    async () => {
      const command = [...JAVA, "--version"];
      expect(await mustRun(["sh", "-c", WITH_LOCKED_FILE, "sh", ...command])).toEqual(await mustRun(command));
    },
    TIMEOUT_MS,
  );

  test(
    "prints its warnings to stderr",
    async () => {
      const { stdout, stderr } = await mustRun([
        ...JAVA,
        "-XX:+UseSerialGC",
        "-Xmx16M",
        "-XX:NewSize=32M",
        "--version",
      ]);
      expect(stdout).not.toContain("[warning]");
      expect(stderr).toContain("[warning]");
    },
    TIMEOUT_MS,
  );
});
