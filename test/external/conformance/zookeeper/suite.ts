/** ZooKeeper client suites. Each starts its own servers, for which server.sh substitutes `millrace zookeeper`. */
import { cpSync, existsSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { MAIN } from "../../../support/cli/harness.ts";
import { cacheDir, fetchJars } from "../../../support/kafka/kafka.ts";
import { JAVA } from "../../../support/programs/java.ts";
import { keepInCache, whyNoPrograms } from "../../../support/programs/obtained.ts";
import { mustFetch, mustRun } from "../../../support/programs/process.ts";
import { listCases, runCases } from "../case_lines.ts";
import { parseGoOutput } from "../franz_go/go_output.ts";
import { inParallel, runProgram } from "../program.ts";
import type { Suite } from "../suite.ts";

const OBTAIN = { timeoutMs: 600_000 };
const RUN_MS_MAX = 1_800_000;
const SERVER = join(import.meta.dir, "server.sh");
const ENV = { MILLRACE_BUN: process.execPath, MILLRACE_MAIN: MAIN, ZOOKEEPER_SERVER: SERVER };
const OF_ZOOKEEPER = { brokerProperties: {}, prepareMillrace: () => ({}) };

/** Builds an `obtain` function for a cache directory that `make` fills using `programs`. */
function obtaining(name: string, programs: string[], make: (folder: string) => Promise<unknown>): Suite["obtain"] {
  return async (say) => {
    if (existsSync(join(cacheDir(), name))) return null;
    const absent = whyNoPrograms(programs);
    if (absent !== null) return absent;
    say(`fetching ${name}`);
    await keepInCache(name, async (folder) => void (await make(folder)));
    return null;
  };
}

const KAZOO = "kazoo-2.11.0";
/** The harness creates its certificates with APIs that newer pyOpenSSL versions lack. */
const KAZOO_PACKAGES = [
  "kazoo==2.11.0",
  "pytest==9.2.0",
  "pytest-timeout==2.4.0",
  "pyOpenSSL==24.2.1",
  "pyjks==20.0.0",
  "pure-sasl==0.6.2",
  "objgraph==3.7.0",
];

export const kazoo: Suite = {
  ...OF_ZOOKEEPER,
  name: "kazoo",
  title: "kazoo (ZooKeeper)",
  version: "2.11.0",
  jobs: 1,
  obtain: obtaining(KAZOO, ["python3"], async (folder) => {
    await mustRun(["python3", "-m", "venv", folder], OBTAIN);
    await mustFetch([join(folder, "bin/python3"), "-m", "pip", "install", "--quiet", ...KAZOO_PACKAGES], OBTAIN);
  }),
  run(_, options) {
    const { workDir } = options;
    symlinkSync(SERVER, join(workDir, "java"));
    return runCases(
      {
        command: [join(cacheDir(), KAZOO, "bin/python3"), join(import.meta.dir, "kazoo_cases.py")],
        runArguments: [],
        cwd: workDir,
        logName: "kazoo",
        timeoutMs: RUN_MS_MAX,
        env: {
          ...ENV,
          PATH: `${workDir}:${process.env.PATH}`,
          TMPDIR: workDir,
          ZOOKEEPER_VERSION: "3.9.0",
          ZOOKEEPER_CLASSPATH: "none",
        },
      },
      options,
    );
  },
};

const GO = "go-zookeeper-1.0.4";
const GO_PROPERTIES = [
  "-Dzookeeper.extendedTypesEnabled=true",
  "-Dznode.container.checkIntervalMs=100",
  "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=",
];

export const goZookeeper: Suite = {
  ...OF_ZOOKEEPER,
  name: "go_zookeeper",
  title: "go-zookeeper (ZooKeeper)",
  version: "1.0.4",
  jobs: 1,
  obtain: obtaining(GO, ["go"], async (folder) => {
    const { stdout } = await mustFetch(["go", "mod", "download", "-json", "github.com/go-zookeeper/zk@v1.0.4"], OBTAIN);
    const source = join(folder, "source");
    cpSync(JSON.parse(stdout).Dir, source, { recursive: true });
    await mustRun(["chmod", "-R", "u+w", source]);
    await mustFetch(["go", "test", "-c", "-o", join(folder, "zk.test"), "."], { ...OBTAIN, cwd: source });
  }),
  async run(_, { logDir, report, wants, workDir }) {
    const binary = join(cacheDir(), GO, "zk.test");
    const wanted = (await mustRun([binary, "-test.list", "^Test"])).stdout
      .split("\n")
      .filter((name) => name !== "" && wants(name));
    if (wanted.length === 0) return;
    symlinkSync(SERVER, join(workDir, "zkServer.sh"));
    const { output } = await runProgram([binary, "-test.v", "-test.run", `^(${wanted.join("|")})$`], {
      cwd: workDir,
      logFile: join(logDir, `zk-${wanted.length}.log`),
      timeoutMs: RUN_MS_MAX,
      env: { ...ENV, TMPDIR: workDir, ZOOKEEPER_BIN_PATH: workDir, ZOOKEEPER_PROPERTIES: GO_PROPERTIES.join(" ") },
    });
    parseGoOutput(output).forEach((result) => report(result));
  },
};

const CURATOR_JARS = join(cacheDir(), "curator-5.9.0/lib");
const JAVA_SOURCES = readdirSync(join(import.meta.dir, "java")).map((name) => join(import.meta.dir, "java", name));

export const curator: Suite = {
  ...OF_ZOOKEEPER,
  name: "curator",
  title: "Curator's recipes (ZooKeeper)",
  version: "5.9.0",
  jobs: 4,
  obtain: async () => whyNoPrograms(["mvn", "javac"]) ?? (await fetchJars("curator_pom.xml", CURATOR_JARS), null),
  async run(_, options) {
    const { jobs, wants, workDir } = options;
    await mustRun(["javac", "-nowarn", "-d", workDir, "-cp", `${CURATOR_JARS}/*`, ...JAVA_SOURCES], OBTAIN);
    const java = [
      ...JAVA,
      "-XX:TieredStopAtLevel=1",
      `-Djava.io.tmpdir=${workDir}`,
      "-cp",
      `${workDir}:${CURATOR_JARS}/*`,
    ];
    const program = {
      command: [...java, "CuratorCases"],
      runArguments: [],
      logName: "",
      timeoutMs: RUN_MS_MAX,
      env: ENV,
    };
    const classOf = (name: string) => name.split(".")[0]!;
    const classes = new Set((await listCases(program)).filter(wants).map(classOf));
    // The tests set system properties, so each class gets a process.
    await inParallel([...classes], jobs, (logName) =>
      runCases({ ...program, logName }, { ...options, wants: (name) => classOf(name) === logName && wants(name) }),
    );
  },
};
