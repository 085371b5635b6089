/** Opens a data directory in this process. */
import type { Store } from "../../cluster/store/store.ts";
import { UsageError } from "../../core/model/errors.ts";
import { damageOfTopic } from "../../database/internal_damage.ts";
import type { Machine } from "../../database/machine.ts";
import { requireKnown } from "../../database/options.ts";
import type { ConfigValues } from "../../database/options.ts";
import { SharedEngine } from "../../database/shared_engine.ts";
import { SPACE_DEFAULTS } from "../../database/space/reclaimer.ts";
import { spendReserveIfFull } from "../../database/space/reserve.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { prepareRuntime } from "../../io/runtime/prepare.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
import { KEEP_RECORDS, setsRetention } from "../default_retention.ts";
import { configOf, openStore, systemMachine } from "../machine.ts";
import type { DirectoryOptions } from "../machine.ts";
import type { Database, DatabaseOptions } from "./api.ts";
import { requireDirectory, requireFlag } from "./arguments.ts";
import { handleOf } from "./database_handle.ts";
import { LocalBackend } from "./local/local_backend.ts";
import { ReadOnlyEngine } from "./local/read_only_engine.ts";

export async function open(dir: string, options: DatabaseOptions): Promise<Database> {
  requireDirectory(dir, 'openDatabase("./data")');
  requireKnown(options, { flush: null, properties: null, logger: null, readOnly: null });
  requireFlag("readOnly", options.readOnly);
  if (options.readOnly === true) return openReadOnly(dir, options);
  prepareRuntime({ writes: { dir }, listens: false });
  return openOn(dir, options, systemMachine(options.logger));
}

export async function openOn(
  dir: string,
  options: DatabaseOptions,
  machine: Machine,
  onClosed?: () => void,
): Promise<Database> {
  const store = await openDatabaseStore({ ...options, dir }, machine);
  void store.ended.then(onClosed);
  return databaseOn(store, machine, setsRetention(options.properties) ? {} : KEEP_RECORDS);
}

export function openDatabaseStore(options: DirectoryOptions, machine: Machine): Promise<Store> {
  const config = configOf({ ...options, properties: { ...SPACE_DEFAULTS, ...options.properties } }, {});
  spendReserveIfFull({ dir: options.dir, disk: systemDisk({ readOnly: false }) });
  return keepingAlive(openStore(options, config, machine));
}

function openReadOnly(dir: string, options: DatabaseOptions): Database {
  const unfit = (["flush", "properties"] as const).filter((name) => options[name] !== undefined);
  if (unfit.length > 0) throw new UsageError(`readOnly changes nothing: leave out ${unfit.join(", ")}`);
  prepareRuntime({ writes: null, listens: false });
  const engine = new ReadOnlyEngine(systemDisk({ readOnly: true }), dir, systemMachine(options.logger));
  return handleOf(new LocalBackend(engine, {}));
}

/** Closing the database closes `store`. */
export async function databaseOn(store: Store, machine: Machine, newTopicConfig: ConfigValues): Promise<Database> {
  const engine = await retainEngine(store, machine);
  engine.reclaimer.start("opened");
  return handleOf(new LocalBackend(engine, newTopicConfig));
}

/** A failure closes `store`, and so does the engine's release. */
export async function retainEngine(store: Store, machine: Machine): Promise<SharedEngine> {
  const damage = damageOfTopic(store, TRANSACTION_STATE_TOPIC.name) ?? damageOfTopic(store, OFFSETS_TOPIC.name);
  if (damage === null) return SharedEngine.retain(store, machine);
  await store.close();
  throw damage;
}
