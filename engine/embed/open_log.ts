import { systemDisk } from "../io/system/disk_system.ts";
import { UsageError } from "../core/model/errors.ts";
import type { TakeField } from "../core/model/records.ts";
import { ReadOnlyPartition } from "../cluster/store/read_only_partition.ts";
import { prepareRuntime } from "../io/runtime/prepare.ts";
import { scans } from "../io/scans.ts";
import type { Store } from "../cluster/store/store.ts";
import type * as Engines from "../database/shared_engine.ts";
import { KEEP_RECORDS, keepsRecords } from "./default_retention.ts";
import { syncForeign } from "../io/system/foreign_sync.ts";
import { CommitDecisions } from "../database/commit_decisions.ts";
import { requireOnlyReplica, requireReplica } from "./local_replica.ts";
import { requireLocalPath } from "./local_path.ts";
import { EmbeddedLog } from "./embedded_log.ts";
import { DIRECTORY_OPTIONS, configOf, openStore, systemMachine } from "./machine.ts";
import type { DirectoryOptions } from "./machine.ts";
import type { Machine } from "../database/machine.ts";
import { configTexts, requireOptions } from "../database/options.ts";
import type { ConfigValues, OptionTable } from "../database/options.ts";
import { applyConfigs, existingTopic, requirePartition, servedPartition } from "../database/topics.ts";
import { keepingAlive } from "../io/keep_alive.ts";
import { ForeignDirectory } from "../cluster/store/foreign_directory.ts";

export interface OpenLogOptions extends DirectoryOptions {
  /** The topic is created if it does not exist. */
  readonly topic: string;
  /** Default 0. */
  readonly partition?: number;
  /** The partition count of a new topic (default: `partition` + 1). */
  readonly partitions?: number;
  /** Kafka topic configs, such as `retention.ms`. They are also applied to an existing topic. */
  readonly config?: ConfigValues;
  /**
   * Takes no lock and writes nothing, so another process can own the directory. Shows no record before it is
   * fsynced. The topic must exist.
   */
  readonly readOnly?: boolean;
}

const OPTIONS: OptionTable<OpenLogOptions> = {
  ...DIRECTORY_OPTIONS,
  topic: "the name of the topic",
  partition: null,
  partitions: null,
  config: null,
  readOnly: null,
};

/**
 * Opens one partition of a data directory. All opens of a directory in one process share it, including `startBroker`,
 * and each must be closed.
 *
 * Records are kept until you set a retention, such as `retention.ms` in `config`.
 *
 * Rejects with DataDirectoryError (LOCKED if another process has the directory; FOREIGN, NEWER_FORMAT, READ_ONLY,
 * DAMAGED), UsageError, KafkaError (INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, INVALID_CONFIG) or DiskFault.
 */
export async function openLog(options: OpenLogOptions): Promise<EmbeddedLog> {
  requireOptions(options, OPTIONS);
  const index = options.partition ?? 0;
  if (!Number.isSafeInteger(index) || index < 0) {
    throw new UsageError(`partition ${String(index)}: give a whole number, from 0`);
  }
  if (options.partitions !== undefined && !Number.isSafeInteger(options.partitions)) {
    throw new UsageError(`partitions ${String(options.partitions)}: give a whole number, from 1`);
  }
  prepareRuntime({ writes: options.readOnly === true ? null : options, listens: false });
  return keepingAlive((options.readOnly === true ? openReadOnly : openWritable)(options, index));
}

async function openWritable(options: OpenLogOptions, index: number): Promise<EmbeddedLog> {
  const configs = configTexts(options.config ?? {});
  const machine = systemMachine(options.logger);
  const store = await openStore(options, configOf(options, {}), machine);
  let release = (): Promise<void> => store.close();
  try {
    const ofNew = keepsRecords(store.config) ? { ...KEEP_RECORDS, ...configs } : configs;
    const topic = await existingTopic(store, options.topic, options.partitions ?? index + 1, ofNew);
    requirePartition(topic, index);
    await applyConfigs(store, topic, configs);
    const partition = await servedPartition(store, topic, index);
    if (partition.log.firstUnstableOffset !== null) {
      // Nothing else would end a transaction that a crash has left open, and it hides all later records.
      const engine = await retainEngine(store, machine);
      release = (): Promise<void> => engine.release(Promise.resolve());
      await engine.writer.recover();
    }
    const native = scans();
    const { crc32c } = native;
    const copy: TakeField = (bytes, start, end) => native.copyOf(bytes, start, end);
    return new EmbeddedLog({ ...machine, source: partition, partition, store, crc32c, copy, release });
  } catch (error) {
    await release();
    throw error;
  }
}

/** Releasing the engine closes `store`. Most programs that use only `openLog` start without this code. */
function retainEngine(store: Store, machine: Machine): Promise<Engines.SharedEngine> {
  return (require("../database/shared_engine.ts") as typeof Engines).SharedEngine.retain(store, machine);
}

async function openReadOnly(options: OpenLogOptions, index: number): Promise<EmbeddedLog> {
  const unfit = (["config", "flush", "partitions", "properties"] as const)
    .filter((name) => options[name] !== undefined);
  if (unfit.length > 0) throw new UsageError(`readOnly changes nothing: leave out ${unfit.join(", ")}`);
  const { dir, topic } = options;
  const machine = systemMachine(options.logger);
  const disk = systemDisk({ readOnly: true });
  requireLocalPath(dir);
  if (!disk.exists(dir)) throw new UsageError(`${dir}: there is no such directory`);
  const directory = new ForeignDirectory(disk, machine.clock, dir, syncForeign);
  const image = directory.image.get();
  const found = image.topic(topic);
  if (found?.partitions[index] !== undefined) requireReplica(directory, image, found, index);
  const parts = { ...machine, disk, directory };
  const decisions = new CommitDecisions(parts);
  const source = ReadOnlyPartition.open({ ...parts, topic, index, decision: decisions.current }, image);
  const { crc32c } = scans();
  const copy: TakeField = (bytes, start, end) => scans().copyOf(bytes, start, end);
  const release = async (): Promise<void> => {
    source.close();
    decisions.close();
  };
  const requireCommitted = (): void => {
    if (source.log.isGone) return;
    const current = directory.currentImage();
    const stored = current.topicById(source.topicId);
    if (stored !== undefined) requireOnlyReplica(directory, current, stored, index);
  };
  return new EmbeddedLog({ ...machine, source, partition: null, store: null, crc32c, copy, release, requireCommitted });
}
