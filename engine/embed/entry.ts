/**
 * The entry point of `import "millrace"`: one instance of the index.ts API per process.
 *
 * `bun --hot` re-evaluates all modules but keeps `globalThis`. Two instances would both claim the data directory and
 * have distinct error classes, so a reload reuses the running engine and its open logs. A different version gets its
 * own engine, which finds the directory locked.
 */
import { version } from "../../package.json";
import { BrokersOfLoads } from "./brokers_of_loads.ts";
import { requireBun } from "./bun_version.ts";
import { RUNNING_WORKERS } from "./database/queue/running_workers.ts";
import { loadLateModules, restoreModules } from "./hot_modules.ts";
import type { KeptModules } from "./hot_modules.ts";
import * as loaded from "./index.ts";
import { acrossJestFiles } from "./jest_files.ts";

interface Engine {
  readonly api: typeof loaded;
  readonly brokers: BrokersOfLoads;
  readonly modules: KeptModules;
  readonly workers: typeof RUNNING_WORKERS;
}

requireBun(process.versions.bun);

const ENGINE_KEY = Symbol.for(`millrace ${version}`);
const shared = globalThis as { [ENGINE_KEY]?: Engine };

restoreModules(shared[ENGINE_KEY]?.modules ?? new Map());
const { api, brokers, workers } = (shared[ENGINE_KEY] ??= {
  api: loaded,
  brokers: new BrokersOfLoads(),
  modules: loadLateModules(),
  workers: RUNNING_WORKERS,
});
if (process.execArgv.includes("--hot")) for (const worker of workers) void worker.close();
export const { AppendAborted, DataDirectoryError, DiskFault, KafkaError, UnknownOutcomeError, UsageError } = api;
export const { ConflictError, EmbeddedLog, checkDatabase, recoverDatabase, restoreDatabase, streamHandler } = api;
export const connect = acrossJestFiles(api.connect);
export const openDatabase = acrossJestFiles(api.openDatabase);
export const openLog = acrossJestFiles(api.openLog);
export const startBroker = acrossJestFiles(brokers.nextLoad());
