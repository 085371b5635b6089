/**
 * librdkafka and its tests, which the npm package of Confluent's JavaScript client carries whole.
 */
import { existsSync, readFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { cacheDir } from "../kafka/kafka.ts";
import { mustFetch, mustRun } from "./process.ts";
import { keepInCache, whyNoPrograms } from "./obtained.ts";

export const LIBRDKAFKA_VERSION = "2.15.1";
const PACKAGE = "@confluentinc/kafka-javascript@1.10.1";
const FOLDER = `librdkafka-${LIBRDKAFKA_VERSION}`;
const INSIDE = "package/deps/librdkafka";
const BUILD_TIMEOUT_MS = 900_000;
/** RapidJSON 1.1.0 has an invalid template that nothing instantiates. */
const CXX_FLAGS = "-Wno-template-body";
const PROGRAMS = ["npm", "tar", "make", "gcc", "g++"];

/** librdkafka's own folder, with everything built. */
export function librdkafkaFolder(): string {
  return join(cacheDir(), FOLDER, INSIDE);
}

/** Without curl and SASL libraries: the tests that need them need more than a broker. */
export async function obtainLibrdkafka(say: (line: string) => void): Promise<string | null> {
  const absent = existsSync(librdkafkaFolder()) ? null : whyNoPrograms(PROGRAMS);
  if (absent !== null) return absent;
  await keepInCache(FOLDER, async (folder) => {
    say(`fetching ${PACKAGE}`);
    const packed = await mustFetch(["npm", "pack", "--silent", PACKAGE], { cwd: folder });
    const archive = packed.stdout.trim().split("\n").at(-1)!;
    await mustRun(["tar", "xzf", archive, INSIDE], { cwd: folder });
    const cwd = join(folder, INSIDE);
    say("building librdkafka and its tests, once: about two minutes");
    const jobs = `-j${cpus().length}`;
    for (const command of [
      ["./configure", "--disable-curl", "--disable-sasl", "--disable-debug-symbols", `--CXXFLAGS=${CXX_FLAGS}`],
      ["make", jobs, "libs"],
      // Optimizing the tests would take as long as building the library.
      ["env", "CFLAGS=-O0", "CXXFLAGS=-O0", "make", jobs, "-C", "tests", "build"],
    ]) await mustRun(command, { cwd, timeoutMs: BUILD_TIMEOUT_MS });
  });
  return null;
}

export interface DeclaredTest {
  /** "0022_consume_batch_local". */
  readonly name: string;
  /** "0022": what the runner can be asked for; several tests may share it. */
  readonly number: string;
  /** Needs no broker: it talks to librdkafka's own mock. */
  readonly isLocal: boolean;
  /** Needs a broker that does not create topics that are asked for. */
  readonly noAutoCreate: boolean;
}

/** The table of tests in tests/test.c. Those for hand use only are left out. */
export function declaredTests(source: string): DeclaredTest[] {
  const table = source.slice(source.indexOf("struct test tests[]"));
  const tests: DeclaredTest[] = [];
  // Up to the next entry: the fields that follow the flags may hold parentheses.
  for (const entry of table.split(/\b_TEST\(\s*/).slice(1)) {
    const [, name, flags] = /^(\w+),\s*([^,)]+)/.exec(entry)!;
    if (flags!.includes("TEST_F_MANUAL")) continue;
    tests.push({
      name: name!,
      number: name!.slice(0, 4),
      isLocal: flags!.includes("TEST_F_LOCAL"),
      noAutoCreate: entry.includes('.scenario = "noautocreate"'),
    });
  }
  return tests;
}

export function readDeclaredTests(): DeclaredTest[] {
  return declaredTests(readFileSync(join(librdkafkaFolder(), "tests/test.c"), "utf8"));
}
