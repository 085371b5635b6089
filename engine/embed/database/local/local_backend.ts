import type { TopicImage } from "../../../cluster/metadata/image.ts";
import { deleteTopics } from "../../../cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import type { Engine } from "../../../database/engine.ts";
import type { Machine } from "../../../database/machine.ts";
import { closedError } from "../../../database/open_partition.ts";
import type { OpenPartition } from "../../../database/open_partition.ts";
import { configTexts } from "../../../database/options.ts";
import type { ConfigValues } from "../../../database/options.ts";
import { owned } from "../../../database/owned_partition.ts";
import type { OwnedPartition } from "../../../database/owned_partition.ts";
import type { RecordAddress } from "../../../database/records.ts";
import { SharedEngine } from "../../../database/shared_engine.ts";
import { spendReserveIfFull } from "../../../database/space/reserve.ts";
import { applyConfigs, existingTopic, throwRefusal } from "../../../database/topics.ts";
import { planBatches } from "../../../database/writes/batches.ts";
import { EndOffsetCondition, LastOffsetCondition } from "../../../database/writes/conditions.ts";
import type { PartitionCondition } from "../../../database/writes/conditions.ts";
import type { Deletion, PositionSave, Write } from "../../../database/writes/write.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { DatabaseBackup, DatabaseBackupOptions } from "../api.ts";
import type {
  Backend,
  Condition,
  KeyDeletion,
  PlannedWrite,
  Save,
  StreamChange,
  Target,
  TopicWish,
} from "../backend.ts";
import type * as Backup from "../backup.ts";
import type { Link } from "../remote/link.ts";
import { planChanges } from "../streams/plan_changes.ts";
import type * as LocalServers from "./local_server.ts";
import { LocalTarget } from "./local_target.ts";
import { LocalTopic, sourceOf } from "./local_topic.ts";
import type { LocalTopicContext } from "./local_topic.ts";

/** A data directory that this process owns or reads. */
export class LocalBackend implements Backend, LocalTopicContext {
  readonly isLocal = true;
  readonly engine: Engine;
  readonly identity: Engine;
  readonly machine: Machine;
  readonly lifetime: Lifetime;
  readonly #newTopicConfig: ConfigValues;
  readonly #targets = new WeakMap<OpenPartition, LocalTarget>();
  #server: Promise<LocalServers.LocalServer> | null = null;

  constructor(engine: Engine, newTopicConfig: ConfigValues) {
    this.engine = this.identity = engine;
    this.machine = engine.machine;
    this.lifetime = new Lifetime(engine.machine.clock);
    this.#newTopicConfig = newTopicConfig;
  }

  get owner(): SharedEngine {
    if (this.engine instanceof SharedEngine) return this.engine;
    throw new UsageError("this database was opened with readOnly: only its owner can write, back up or use positions");
  }

  requireWritable(): void {
    void this.owner;
  }

  requireQueues(): void {
    this.requireWritable();
  }

  async link(): Promise<Link> {
    if (this.lifetime.isStopped) throw closedError();
    this.#server ??= (require("./local_server.ts") as typeof LocalServers).startLocalServer(this.owner);
    return (await this.#server).link;
  }

  targetOf(source: OpenPartition): LocalTarget {
    if (!this.#targets.has(source)) this.#targets.set(source, new LocalTarget(source, this));
    return this.#targets.get(source)!;
  }

  async openTopic(name: string, { configs, partitionCount, verify }: TopicWish): Promise<LocalTopic> {
    const { engine } = this;
    const store = engine instanceof SharedEngine ? engine.store : null;
    const ofNew = { ...configTexts(this.#newTopicConfig), ...configs };
    if (store === null && configs !== null) throw new UsageError("readOnly changes nothing: leave out config");
    const topic =
      store === null ? readOnlyTopic(engine, name) : await existingTopic(store, name, partitionCount, ofNew);
    verify(topic.partitions.length);
    if (store !== null) await applyConfigs(store, topic, configs ?? {});
    const sources = await engine.openTopic(topic);
    // A short program must not read what has expired while nothing was running.
    if (engine instanceof SharedEngine) await engine.eraser.expireNow(sources.map(owned));
    return new LocalTopic(this, topic, sources);
  }

  hasTopic(name: string): boolean {
    return this.engine.currentImage().topic(name) !== undefined;
  }

  topicNames(): string[] {
    return Array.from(this.engine.currentImage().topics(), ({ name }) => name);
  }

  async deleteTopic(name: string): Promise<boolean> {
    const { store } = this.owner;
    spendReserveIfFull(store);
    const [deleted] = await deleteTopics(store, [{ name, topicId: ZERO_UUID }]);
    if (deleted!.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return false;
    throwRefusal(`topic ${name}`, deleted!);
    return true;
  }

  write({ changes, conditions, deletions, records, saves }: PlannedWrite): Promise<RecordAddress[]> {
    return this.owner.writer.write({
      batches: planBatches(records, ownedOf, this.machine.clock.wallMs()),
      conditions: conditions.map(conditionOf),
      saves: saves.map(saveOf),
      deletions: deletions.map(deletionOf),
      late: changes && lateOf(changes),
    });
  }

  backup(folder: string, options: DatabaseBackupOptions): Promise<DatabaseBackup> {
    return (require("../backup.ts") as typeof Backup).backUp(this.machine, this.owner.store.dir, folder, options);
  }

  close(pending: Promise<void>): Promise<void> {
    this.lifetime.stop();
    const stopServer = (): Promise<void> => this.#server!.then((server) => server.stop(), ignore);
    return this.engine.release(this.#server === null ? pending : pending.then(stopServer));
  }
}

function readOnlyTopic(engine: Engine, name: string): TopicImage {
  const topic = engine.currentImage().topic(name);
  if (topic !== undefined) return topic;
  throw new KafkaError(
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    `there is no topic ${name}, and readOnly cannot create it`,
  );
}

function ownedOf(target: Target): OwnedPartition {
  return owned(sourceOf(target));
}

function conditionOf(condition: Condition): PartitionCondition {
  const target = ownedOf(condition.target);
  if (condition.key === null) return new EndOffsetCondition(target, condition.expected);
  const topic = condition.topic as LocalTopic | null;
  return new LastOffsetCondition(target, topic?.sources ?? null, condition.key, condition.expected);
}

function saveOf(save: Save): PositionSave {
  return (save.position.topic as LocalTopic).planSave(save);
}

function lateOf(changes: readonly StreamChange[]): Write["late"] {
  return {
    topics: changes.map(({ topic }) => (topic as LocalTopic).sources),
    plan: async () => (await planChanges(changes)).map(({ input, target }) => ({ input, target: ownedOf(target) })),
  };
}

function deletionOf({ key, target, timestamp, topic }: KeyDeletion): Deletion {
  return { topic: (topic as LocalTopic).sources, routed: ownedOf(target), key, timestamp };
}
