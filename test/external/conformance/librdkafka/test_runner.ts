/**
 * librdkafka's test-runner against a broker: one test number a process, several processes at a time.
 */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kafkaLibraries } from "../../../support/kafka/kafka.ts";
import { hasProgram, mustRun } from "../../../support/programs/process.ts";
import { inParallel, runProgram, type ProgramEnd } from "../program.ts";
import type { BrokerUnderTest, CaseResult, RunOptions } from "../suite.ts";
import { type DeclaredTest, librdkafkaFolder, readDeclaredTests } from "../../../support/programs/obtain_librdkafka.ts";
import { planProcesses, type TestProcess, wantedPart } from "./plan.ts";
import { firstComplaint, parseSummary } from "./summary.ts";

/** Which of librdkafka's tests, and how. */
export interface TestChoice {
  readonly protocol: "classic" | "consumer";
  readonly scenario: "default" | "noautocreate";
  /** librdkafka's quick mode (-Q): less data, and no subtest that takes long. */
  readonly quickMode: boolean;
  /** False: the broker can pass every test whole, so none is run once more in parts. */
  readonly inParts?: boolean;
  /** Of its clients, in the place of the broker's plain address. */
  readonly settings?: Readonly<Record<string, string>>;
  /** True: all its topics get one replica, whatever the tests ask for. */
  readonly oneReplica?: boolean;
  has(test: DeclaredTest): boolean;
}

/** The version of Kafka that we say to be: librdkafka's tests choose by it what to try. */
const KAFKA_VERSION = "4.4.0";
/** Within a test librdkafka has its own limits, of 30 s and more. */
const TEST_TIMEOUT_MS = 300_000;
/** Several at a time on a small machine: its own limits are written for one. */
const TIMEOUT_MULTIPLIER = 2;
/** They measure time or processor use, or need one thing to happen before another: nothing else runs beside them. */
const ALONE = ["0025", "0038", "0053", "0055", "0118"];
/** They need a broker that does not respond at once. See slow_send.c. */
const SLOW_SEND = ["0115"];
/** They start a Java program as well. */
const JAVA = ["0098"];
/** Scripts with the names of Kafka's that run our commands. */
const SCRIPTS = join(import.meta.dir, "kafka_path/bin");

interface Context {
  readonly broker: BrokerUnderTest;
  readonly options: RunOptions;
  readonly choice: TestChoice;
  readonly conf: string;
  /** A folder that looks like an installation of Kafka: bin/ and libs/. */
  readonly kafkaPath: string;
  readonly hasJava: boolean;
}

/** Runs the tests that are wanted and reports each. */
export async function runTests(
  broker: BrokerUnderTest,
  options: RunOptions,
  choice: TestChoice,
): Promise<void> {
  const conf = join(options.workDir, "test.conf");
  const settings = { "bootstrap.servers": broker.address, "test.timeout.multiplier": TIMEOUT_MULTIPLIER, ...choice.settings };
  writeFileSync(conf, Object.entries(settings).map(([name, value]) => `${name}=${value}\n`).join(""));
  const processes = planProcesses(readDeclaredTests().filter((test) => choice.has(test)), choice.inParts)
    .flatMap((process) => wantedPart(process, options.wants) ?? [])
    .map((process) => (choice.oneReplica === true ? { ...process, oneReplica: true } : process));
  for (const name of new Set(processes.flatMap(preloadsOf))) {
    const library = join(options.workDir, `${name}.so`);
    await mustRun(["gcc", "-shared", "-fPIC", "-o", library, join(import.meta.dir, `${name}.c`), "-ldl"]);
  }
  const kafkaPath = join(options.workDir, "kafka");
  mkdirSync(kafkaPath);
  symlinkSync(SCRIPTS, join(kafkaPath, "bin"));
  const libraries = kafkaLibraries();
  if (libraries !== null) symlinkSync(libraries, join(kafkaPath, "libs"));
  const hasJava = libraries !== null && hasProgram("javac");
  const context: Context = { broker, options, choice, conf, kafkaPath, hasJava };
  const work = (process: TestProcess) => runTestProcess(process, context);
  await inParallel(processes.filter(({ number }) => !ALONE.includes(number)), options.jobs, work);
  await inParallel(processes.filter(({ number }) => ALONE.includes(number)), 1, work);
}

/** The names of the C files in this folder that the process loads before librdkafka. */
function preloadsOf({ number, oneReplica }: TestProcess): string[] {
  return [...(oneReplica ? ["one_replica"] : []), ...(SLOW_SEND.includes(number) ? ["slow_send"] : [])];
}

async function runTestProcess(process: TestProcess, context: Context): Promise<void> {
  const { options } = context;
  if (JAVA.includes(process.number) && !context.hasJava) {
    const note = "it starts a Java program: no javac, or no jars of Kafka in the cache";
    for (const name of process.cases.keys()) {
      options.report({ name, outcome: "skipped", elapsedMs: 0, note, meansAbsent: true });
    }
    return;
  }
  const logName = [...process.cases.keys()][0]!.replaceAll("/", "_");
  const logFile = join(options.logDir, `${logName}.log`);
  const mode = context.choice.quickMode ? ["-Q"] : [];
  const end = await runProgram(["./test-runner", "-p1", ...mode, "-E", process.isLocal ? "-l" : "-L"], {
    cwd: join(librdkafkaFolder(), "tests"),
    logFile,
    timeoutMs: TEST_TIMEOUT_MS,
    env: environment(process, context),
  });
  const results = resultsOf(process, end);
  results.forEach(options.report);
  if (results.every(({ outcome }) => outcome !== "failed")) rmSync(logFile, { force: true });
}

function environment(
  process: TestProcess,
  { broker, choice, conf, kafkaPath, options }: Context,
): Record<string, string | undefined> {
  const { number, subtest } = process;
  const preloads = preloadsOf(process).map((name) => join(options.workDir, `${name}.so`));
  return {
    TESTS: number,
    TEST_KAFKA_VERSION: KAFKA_VERSION,
    TEST_CONSUMER_GROUP_PROTOCOL: choice.protocol,
    TEST_SCENARIO: choice.scenario,
    RDKAFKA_TEST_CONF: conf,
    LD_LIBRARY_PATH: "../src:../src-cpp",
    BROKERS: broker.address,
    KAFKA_PATH: kafkaPath,
    MILLRACE_BUN: globalThis.process.execPath,
    // Where it is set, librdkafka takes its time.
    CI: undefined,
    ...(subtest === null ? {} : { SUBTESTS: subtest }),
    ...(preloads.length > 0 ? { LD_PRELOAD: preloads.join(":") } : {}),
  };
}

/** A case a test that the process was asked for, in the words of the summary or by how it ended. */
export function resultsOf({ cases, subtest }: TestProcess, end: ProgramEnd): CaseResult[] {
  const lines = new Map(parseSummary(end.output).map((line) => [line.name, line]));
  return [...cases].map(([name, test]): CaseResult => {
    const line = lines.get(test);
    if (line === undefined) {
      const how = end.timedOut
        ? `did not end in ${TEST_TIMEOUT_MS / 1_000} s`
        : `died ${end.code === null ? "of a signal" : `with exit code ${end.code}`}`;
      return { name, outcome: "failed", elapsedMs: end.elapsedMs, note: `${how}: ${firstComplaint(end.output)}` };
    }
    if (line.outcome === "passed" && subtest !== null && !end.output.includes(`[ ${subtest}`)) {
      return { ...line, name, outcome: "failed", note: `no subtest ${subtest}` };
    }
    const meansAbsent = line.outcome === "skipped" && line.note.includes("RapidJSON");
    return { ...line, name, ...(meansAbsent ? { meansAbsent } : {}) };
  });
}
