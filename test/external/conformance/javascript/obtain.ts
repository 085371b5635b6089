/**
 * @confluentinc/kafka-javascript in a folder of the cache. Its prebuilt addon where that can be fetched, else
 * one that is built here against the librdkafka whose own tests are a suite, too: the same package carries it.
 */
import { existsSync } from "node:fs";
import { cpus } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { cacheDir } from "../../../support/kafka/kafka.ts";
import { hasProgram, mustFetch, mustRun, run } from "../../../support/programs/process.ts";
import { librdkafkaFolder, obtainLibrdkafka } from "../../../support/programs/obtain_librdkafka.ts";
import { keepInCache } from "../../../support/programs/obtained.ts";

export const CONFLUENT_VERSION = "1.10.1";
const FOLDER = `confluent-kafka-javascript-${CONFLUENT_VERSION}`;
const ADDON = "build/Release/confluent-kafka-javascript.node";
const PREBUILT_TIMEOUT_MS = 60_000;
const BUILD_TIMEOUT_MS = 900_000;

export function confluentFolder(): string {
  return join(cacheDir(), FOLDER);
}

/** Folders of the librdkafka built here, with its headers, and of its interface for C++. */
function librdkafkaFolders(): string[] {
  return ["src", "src-cpp"].map((name) => join(librdkafkaFolder(), name));
}

/** Where an addon built here finds it. */
export function confluentLibraryPath(): string {
  return librdkafkaFolders().join(delimiter);
}

/** Null when the client can be run, else why not. */
export async function obtainConfluent(say: (line: string) => void): Promise<string | null> {
  if (existsSync(confluentFolder())) return null;
  if (!hasProgram("node") || !hasProgram("npm")) return "no node or npm on this machine";
  try {
    await keepInCache(FOLDER, (folder) => install(folder, say));
    return null;
  } catch (error) {
    return `it could not be installed: ${String((error as Error).message).split("\n").slice(-3).join(" ").slice(0, 300)}`;
  }
}

async function install(folder: string, say: (line: string) => void): Promise<void> {
  say(`fetching @confluentinc/kafka-javascript ${CONFLUENT_VERSION}`);
  await mustFetch(
    ["npm", "install", "--no-save", "--ignore-scripts", "--prefix", folder, `@confluentinc/kafka-javascript@${CONFLUENT_VERSION}`],
    { cwd: folder, timeoutMs: BUILD_TIMEOUT_MS },
  );
  const home = join(folder, "node_modules/@confluentinc/kafka-javascript");
  const prebuilt = await run(
    ["node", join(folder, "node_modules/.bin/node-pre-gyp"), "install"],
    { cwd: home, timeoutMs: PREBUILT_TIMEOUT_MS },
  );
  if (prebuilt.code === 0 && existsSync(join(home, ADDON))) return;
  const absent = await obtainLibrdkafka(say);
  if (absent !== null) throw new Error(`no prebuilt addon to be had, and ${absent} to build one`);
  say("building its addon, once: about half a minute");
  await mustRun(["node", await nodeGyp(), "rebuild", "--jobs", String(cpus().length), ...(await headerOptions())], {
    cwd: home,
    timeoutMs: BUILD_TIMEOUT_MS,
    env: {
      BUILD_LIBRDKAFKA: "0",
      // Ahead of the folders that the package names, where the machine may have an older one.
      CXX: `g++ ${librdkafkaFolders().map((folder) => `-iquote ${folder}`).join(" ")}`,
      LDFLAGS: librdkafkaFolders().map((folder) => `-L${folder}`).join(" "),
    },
  });
}

/** The copy that npm brings. */
async function nodeGyp(): Promise<string> {
  const root = (await mustRun(["npm", "root", "-g"])).stdout.trim();
  return join(root, "npm/node_modules/node-gyp/bin/node-gyp.js");
}

/** Headers beside the program, where it was installed with them: then nothing has to be fetched. */
async function headerOptions(): Promise<string[]> {
  const program = (await mustRun(["node", "-p", "process.execPath"])).stdout.trim();
  const prefix = dirname(dirname(program));
  return existsSync(join(prefix, "include/node/node.h")) ? [`--nodedir=${prefix}`] : [];
}
