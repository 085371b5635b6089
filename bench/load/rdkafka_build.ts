import { mkdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { librdkafkaFolder, obtainLibrdkafka } from "../../test/support/programs/obtain_librdkafka.ts";
import { mustRun } from "../../test/support/programs/process.ts";
import { cacheDir } from "./native_build.ts";

/** Compiles a C program against the librdkafka that the tests use, once for each version of its source. */
export async function buildOnLibrdkafka(source: string): Promise<string> {
  const absent = await obtainLibrdkafka(console.error);
  if (absent !== null) throw new Error(`no librdkafka: ${absent}`);
  const library = join(librdkafkaFolder(), "src");
  const version = Bun.hash(library + readFileSync(source, "utf8")).toString(16);
  const program = join(cacheDir(), `${basename(source, ".c")}-${version}`);
  if (await Bun.file(program).exists()) return program;
  mkdirSync(cacheDir(), { recursive: true });
  await mustRun([
    "cc",
    "-std=gnu23",
    "-O2",
    `-I${library}`,
    "-o",
    program,
    source,
    `-L${library}`,
    `-Wl,-rpath,${library}`,
    "-lrdkafka",
  ]);
  return program;
}
