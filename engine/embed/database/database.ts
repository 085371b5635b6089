import { deleteTopics } from "../../cluster/store/metadata_changes.ts";
import type { Store } from "../../cluster/store/store.ts";
import { ZERO_UUID } from "../../core/base/uuid.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { prepareRuntime } from "../../io/runtime/prepare.ts";
import { OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
import { KEEP_RECORDS, setsRetention } from "../default_retention.ts";
import { damageOfTopic } from "../internal_damage.ts";
import { configOf, openStore, systemMachine } from "../machine.ts";
import type { Machine } from "../machine.ts";
import { configTexts, requireKnown } from "../options.ts";
import type { ConfigValues } from "../options.ts";
import { applyConfigs, existingTopic, throwRefusal } from "../topics.ts";
import type { Database, DatabaseBackup, DatabaseBackupOptions, DatabaseOptions, TopicOptions } from "./api.ts";
import { requireCount, requireDirectory, requireFlag } from "./arguments.ts";
import { AtomicBuilder } from "./atomic_write.ts";
import type * as Backup from "./backup.ts";
import { codecOf } from "./record_format.ts";
import type { AnyCodec } from "./record_format.ts";
import { Session } from "./session.ts";
import { SharedEngine } from "./shared_engine.ts";
import { TopicHandle } from "./topic.ts";
import { TopicPartitions } from "./topic_partitions.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { ReadOnlyEngine } from "./read_only_engine.ts";
import { SPACE_DEFAULTS } from "./space/reclaimer.ts";
import { spendReserveIfFull } from "./space/reserve.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import type { Engine } from "./engine.ts";

export async function open(dir: string, options: DatabaseOptions): Promise<Database> {
  requireDirectory(dir, 'openDatabase("./data")');
  requireKnown(options, { flush: null, properties: null, logger: null, readOnly: null });
  requireFlag("readOnly", options.readOnly);
  if (options.readOnly === true) return openReadOnly(dir, options);
  const directory = { ...options, dir };
  prepareRuntime({ writes: directory, listens: false });
  const machine = systemMachine(options.logger);
  const config = configOf({ ...directory, properties: { ...SPACE_DEFAULTS, ...options.properties } }, {});
  spendReserveIfFull({ dir, disk: systemDisk({ readOnly: false }) });
  const store = await keepingAlive(openStore(directory, config, machine));
  return databaseOn(store, machine, setsRetention(options.properties) ? {} : KEEP_RECORDS);
}

function openReadOnly(dir: string, options: DatabaseOptions): Database {
  const unfit = (["flush", "properties"] as const).filter((name) => options[name] !== undefined);
  if (unfit.length > 0) throw new UsageError(`readOnly changes nothing: leave out ${unfit.join(", ")}`);
  prepareRuntime({ writes: null, listens: false });
  return handleOf(new ReadOnlyEngine(systemDisk({ readOnly: true }), dir, systemMachine(options.logger)), {});
}

/** Closing the database closes `store`. */
export async function databaseOn(store: Store, machine: Machine, newTopicConfig: ConfigValues): Promise<Database> {
  const damage = damageOfTopic(store, TRANSACTION_STATE_TOPIC.name) ?? damageOfTopic(store, OFFSETS_TOPIC.name);
  if (damage !== null) {
    await store.close();
    throw damage;
  }
  return handleOf(await SharedEngine.retain(store, machine), newTopicConfig);
}

function handleOf(engine: Engine, newTopicConfig: ConfigValues): Database {
  // TopicHandle has no type parameter: the overloads of `Database.topic` give each topic its value type.
  return new DatabaseHandle(new Session(engine), newTopicConfig) as unknown as Database;
}

/** Implements `Database` of api.ts, which documents the methods. */
class DatabaseHandle {
  readonly #session: Session;
  readonly #newTopicConfig: ConfigValues;

  constructor(session: Session, newTopicConfig: ConfigValues) {
    this.#session = session;
    this.#newTopicConfig = newTopicConfig;
  }

  topic(name: string, options: TopicOptions & { readonly values?: string | AnyCodec } = {}): Promise<TopicHandle> {
    return this.#session.run(async () => {
      requireOwnName(name);
      requireKnown(options, { values: null, partitions: null, config: null });
      requireCount("partitions", options.partitions, 1);
      const { engine } = this.#session;
      const [codec, configs] = [codecOf(options.values), configTexts(options.config ?? {})];
      const ofNew = { ...configTexts(this.#newTopicConfig), ...configs };
      const store = engine instanceof SharedEngine ? engine.store : null;
      const topic =
        store === null
          ? readOnlyTopic(engine, name, options)
          : await existingTopic(store, name, options.partitions ?? 1, ofNew);
      const count = topic.partitions.length;
      if (count !== (options.partitions ?? count)) {
        const why = "another count would route keys to other partitions";
        throw new UsageError(
          `topic ${name} exists with partitions: ${count}, and ${why}: give ${count}, or leave it out`,
        );
      }
      if (store !== null) await applyConfigs(store, topic, configs);
      return new TopicHandle(new TopicPartitions(this.#session, topic, await engine.openTopic(topic)), codec);
    });
  }

  listTopics(): string[] {
    this.#session.requireOpen();
    return Array.from(this.#session.engine.currentImage().topics(), ({ name }) => name)
      .filter((name) => !isReserved(name))
      .sort();
  }

  deleteTopic(name: string): Promise<boolean> {
    return this.#session.run(async () => {
      requireOwnName(name);
      const { store } = this.#session.owner;
      spendReserveIfFull(store);
      const [deleted] = await deleteTopics(store, [{ name, topicId: ZERO_UUID }]);
      if (deleted!.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return false;
      throwRefusal(`topic ${name}`, deleted!);
      return true;
    });
  }

  atomic(): AtomicBuilder {
    this.#session.requireOpen();
    return new AtomicBuilder(this.#session);
  }

  backup(folder: string, options: DatabaseBackupOptions = {}): Promise<DatabaseBackup> {
    return this.#session.run(() =>
      (require("./backup.ts") as typeof Backup).backUp(this.#session.owner, folder, options),
    );
  }

  close(): Promise<void> {
    return this.#session.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function readOnlyTopic(engine: Engine, name: string, { config }: TopicOptions): TopicImage {
  if (config !== undefined) throw new UsageError("readOnly changes nothing: leave out config");
  const topic = engine.currentImage().topic(name);
  if (topic !== undefined) return topic;
  throw new KafkaError(
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    `there is no topic ${name}, and readOnly cannot create it`,
  );
}

function isReserved(name: string): boolean {
  return isInternalTopic(name) || name === REMOTE_METADATA_TOPIC;
}

function requireOwnName(name: string): void {
  if (typeof name !== "string") throw new UsageError("give the name of the topic");
  if (isReserved(name)) throw new UsageError(`${name} is an internal topic: choose another name`);
}
