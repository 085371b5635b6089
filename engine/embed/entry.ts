/**
 * What `import "millrace"` gives: the API of index.ts, one for a process however often it is loaded.
 *
 * `bun --hot` evaluates all modules anew and keeps `globalThis`. Code of before and after would each believe
 * itself to own the data directory, and not know each other's errors; so the engine that is there goes on,
 * with its open logs. Another version keeps to itself, and is told that the directory is taken.
 */
import { version } from "../../package.json";
import { BrokersOfLoads } from "./brokers_of_loads.ts";
import { requireBun } from "./bun_version.ts";
import * as loaded from "./index.ts";

interface Engine {
  readonly api: typeof loaded;
  readonly brokers: BrokersOfLoads;
}

requireBun(process.versions.bun);

const PLACE = Symbol.for(`millrace ${version}`);
const shared = globalThis as { [PLACE]?: Engine };

const { api, brokers } = (shared[PLACE] ??= { api: loaded, brokers: new BrokersOfLoads() });
export const { AppendAborted, DataDirectoryError, DiskFault, KafkaError, UsageError } = api;
export const { EmbeddedLog, openLog } = api;
export const startBroker = brokers.nextLoad();
