import { SystemClock } from "../io/clock.ts";
import { NativeCodecs } from "../io/codecs/compression.ts";
import { SILENT_LOGGER } from "../io/logger.ts";
import type { Logger } from "../io/logger.ts";
import { isOpenInThisProcess } from "../io/system/descriptor_targets.ts";
import { SystemRandom } from "../io/random.ts";
import { LOCK_FILE } from "../storage/log/directory_names.ts";
import { didYouMean } from "../core/base/spelling.ts";
import { resolveProperties } from "../io/system/resolved_properties.ts";
import { knownBrokerConfigs } from "../core/config/broker_config_table.ts";
import { parseBrokerConfig } from "../core/config/broker_config.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import type { Machine } from "../database/machine.ts";
import { DataDirectoryError, UsageError } from "../core/model/errors.ts";
import type { FlushMode } from "../core/config/log_config.ts";
import type { Store } from "../cluster/store/store.ts";
import { configTexts } from "../database/options.ts";
import type { ConfigValues, OptionTable } from "../database/options.ts";
import { openSharedStore } from "./shared_store.ts";
import { retentionDefaults, setsRetention } from "./default_retention.ts";
import { requireLocalPath } from "./local_path.ts";

/** Options for opening a data directory. */
export interface DirectoryOptions {
  /** The data directory. It is created if it does not exist. */
  readonly dir: string;
  /**
   * "commit" (default) acknowledges after the fsync. "os" acknowledges from the page cache: records survive a crash of
   * the process, but not of the machine.
   */
  readonly flush?: FlushMode;
  /** Broker properties, with the names of Kafka's server.properties. */
  readonly properties?: ConfigValues;
  /** Receives log messages; `console` works. Failures are reported to the caller with or without a logger. */
  readonly logger?: Logger;
}

export const DIRECTORY_OPTIONS: OptionTable<DirectoryOptions> = {
  dir: "the path of the data directory",
  flush: null,
  properties: null,
  logger: null,
};

export function systemMachine(logger: Logger | undefined): Machine {
  return {
    clock: new SystemClock(),
    random: new SystemRandom(),
    codecs: new NativeCodecs(),
    logger: logger ?? SILENT_LOGGER,
  };
}

/** What only a broker heeds: two of one process may differ in it. */
const BROKER_OWN: ReadonlySet<string> = new Set([
  "listeners",
  "advertised.listeners",
  "listener.security.protocol.map",
  "controller.listener.names",
]);

/** @throws UsageError with every bad or unknown property in one line. */
export function configOf({ flush, properties }: DirectoryOptions, more: ConfigValues): BrokerConfig {
  const mode = flush === undefined ? {} : { "flush.mode": flush };
  const texts = configTexts({ ...retentionDefaults(properties), ...properties, ...more, ...mode });
  const { config, problems, unknown } = parseBrokerConfig(resolveProperties(new Map(Object.entries(texts))));
  const hintOf = (name: string) => didYouMean(name, knownBrokerConfigs().keys());
  const wrong = [...problems, ...unknown.map((name) => `${name}: no such property${hintOf(name)}`)];
  if (config === null || wrong.length > 0) throw new UsageError(wrong.join("; "));
  if (config.dataDirectories.length > 1) {
    throw new UsageError("log.dirs: `dir` is the one data directory here");
  }
  return config;
}

/** Each thread loads an engine of its own, and so does each version of it: they cannot share a directory. */
function isHeldHere(dir: string, error: unknown): boolean {
  const isLocked = error instanceof DataDirectoryError && error.code === "LOCKED";
  return isLocked && isOpenInThisProcess(`${dir}/${LOCK_FILE}`);
}

function heldHere(dir: string, cause: unknown): DataDirectoryError {
  const who = "another thread of this process, or another version of millrace in it";
  const advice = "append there, connect to a broker that is started there, or open it with readOnly";
  return new DataDirectoryError("LOCKED", `${dir} is held by ${who}: ${advice}`, cause);
}

/**
 * The store of a data directory: the one that this process has open, if it does. That one keeps its
 * configs, so a property that asks for something else is refused. Throws DataDirectoryError, UsageError.
 */
export async function openStore(
  options: DirectoryOptions,
  config: BrokerConfig,
  machine: Machine,
): Promise<Store> {
  requireLocalPath(options.dir);
  const store = await openSharedStore({ dir: options.dir, config, ...machine }).catch((error: unknown) => {
    throw isHeldHere(options.dir, error) ? heldHere(options.dir, error) : error;
  });
  const asked = [...Object.keys(options.properties ?? {}), "flush.mode"].filter((name) => config.isSet(name));
  // It overrides the properties in hours and minutes.
  if (setsRetention(options.properties)) asked.push("log.retention.ms");
  for (const name of asked) {
    if (BROKER_OWN.has(name)) continue;
    const [wanted, inForce] = [config.effectiveText(name), store.config.effectiveText(name)];
    if (wanted === inForce) continue;
    await store.close();
    const where = `${options.dir} is open in this process with ${name}=${inForce}`;
    throw new UsageError(`${where}: close it first, or do not ask for ${wanted ?? "another retention"}`);
  }
  return store;
}
