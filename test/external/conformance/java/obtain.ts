/** The Java client, Kafka Streams and Kafka's tools from Maven Central, and our cases compiled against them. */
import { createHash } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cacheDir, KAFKA_VERSION } from "../../../support/kafka/kafka.ts";
import { JAVA, SHORT_LIVED } from "../../../support/programs/java.ts";
import { hasProgram, mustFetch, mustRun } from "../../../support/programs/process.ts";
import { keepInCache } from "../../../support/programs/obtained.ts";

const SOURCES = join(import.meta.dir, "src");
const JARS_FOLDER = `java-${KAFKA_VERSION}`;
const FETCH_TIMEOUT_MS = 600_000;
/** Where log4j2.properties lies: clients say warnings there. */
const LOG_SETTINGS = join(import.meta.dir, "../../../support/kafka/log4j2.properties");

/** Fetches and compiles what is missing. Null, or why it cannot be done here. */
export async function obtainJava(say: (line: string) => void): Promise<string | null> {
  if (!hasProgram("java") || !hasProgram("javac")) return "no java or javac on this machine";
  if (!existsSync(join(cacheDir(), JARS_FOLDER)) && !hasProgram("mvn")) {
    return "no mvn on this machine and no jars in the cache";
  }
  const jars = await keepInCache(JARS_FOLDER, async (folder) => {
    say(`fetching kafka-clients, kafka-streams and kafka-tools ${KAFKA_VERSION}`);
    copyFileSync(join(import.meta.dir, "pom.xml"), join(folder, "pom.xml"));
    await mustFetch(
      ["mvn", "-q", "-B", "dependency:copy-dependencies", `-DoutputDirectory=${join(folder, "lib")}`],
      { cwd: folder, timeoutMs: FETCH_TIMEOUT_MS },
    );
  });
  await keepInCache(classesFolder(), async (folder) => {
    say("compiling the cases");
    const files = sourceFiles();
    mkdirSync(folder, { recursive: true });
    await mustRun(["javac", "-nowarn", "-d", folder, "-cp", `${jars}/lib/*`, ...files], { timeoutMs: FETCH_TIMEOUT_MS });
  });
  return null;
}

function sourceFiles(): string[] {
  return readdirSync(SOURCES).filter((name) => name.endsWith(".java")).sort().map((name) => join(SOURCES, name));
}

/** Named by what the sources say, so that changed ones are compiled anew. */
function classesFolder(): string {
  const hash = createHash("sha256");
  for (const file of sourceFiles()) hash.update(readFileSync(file));
  return `java-classes-${hash.digest("hex").slice(0, 16)}`;
}

/** The command that runs one of our classes; `obtainJava` was called before. */
export function javaCommand(className: string, heapMegabytes: number): string[] {
  const jars = join(cacheDir(), JARS_FOLDER, "lib/*");
  return [
    ...[...JAVA, `-Xmx${heapMegabytes}M`, ...SHORT_LIVED],
    ...[`-Dlog4j2.configurationFile=${LOG_SETTINGS}`, "-Dmillrace.level=error"],
    ...["-cp", `${join(cacheDir(), classesFolder())}:${jars}`, className],
  ];
}
