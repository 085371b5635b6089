import { systemDisk } from "../io/system/disk_system.ts";
import { AlterOperation } from "../cluster/metadata/plans/plan_configs.ts";
import { ConfigResourceType } from "../cluster/metadata/image.ts";
import type { TopicImage } from "../cluster/metadata/image.ts";
import type { Outcome } from "../cluster/metadata/plans/plan.ts";
import { ownTopicConfigs } from "../cluster/metadata/configs/topic_configs.ts";
import { incrementalAlterConfigs } from "../cluster/store/metadata_changes.ts";
import { ErrorCode, errorName } from "../core/model/error_code.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import type { TakeField } from "../core/model/records.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { ReadOnlyPartition } from "../cluster/store/read_only_partition.ts";
import type { Store } from "../cluster/store/store.ts";
import { prepareRuntime } from "../io/runtime/prepare.ts";
import { scans } from "../io/scans.ts";
import { EmbeddedLog } from "./embedded_log.ts";
import { DIRECTORY_OPTIONS, configOf, openStore, systemMachine } from "./machine.ts";
import type { DirectoryOptions } from "./machine.ts";
import { configTexts, requireOptions } from "./options.ts";
import type { ConfigValues, OptionTable } from "./options.ts";
import { keepingAlive } from "../io/keep_alive.ts";

export interface OpenLogOptions extends DirectoryOptions {
  /** Created when there is none. */
  readonly topic: string;
  /** Default 0. */
  readonly partition?: number;
  /** How many a new topic gets (default: as many as it takes for `partition`). */
  readonly partitions?: number;
  /** Topic configs, by Kafka's names: in force when the log is open, also for a topic that exists. */
  readonly config?: ConfigValues;
  /**
   * Takes no lock and changes nothing, so that another process may have the directory in use: reads up to
   * the last whole batch in the files, acknowledged or not. There must be a topic to read.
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

const BROKER_DEFAULT = -1;

/** How long to wait for another's creation of a topic before asking again. */
const CHANGE_MS_MAX = 10;

/**
 * Opens one partition of a data directory that a broker can use as well. Opens of one directory in one
 * process share it, `startBroker` included; each is closed by itself.
 *
 * Rejects with DataDirectoryError (LOCKED: another process has it; FOREIGN, NEWER_FORMAT, READ_ONLY,
 * DAMAGED), UsageError, KafkaError (INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, INVALID_CONFIG),
 * DiskFault.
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
  try {
    const topic = await existingTopic(store, options, index, configs);
    await applyConfigs(store, topic, configs);
    const partition = await servedPartition(store, topic, index);
    const native = scans();
    const { crc32c } = native;
    const copy: TakeField = (bytes, start, end) => native.copyOf(bytes, start, end);
    const release = () => store.close();
    return new EmbeddedLog({ ...machine, source: partition, partition, store, crc32c, copy, release });
  } catch (error) {
    await store.close();
    throw error;
  }
}

async function openReadOnly(options: OpenLogOptions, index: number): Promise<EmbeddedLog> {
  const unfit = (["config", "flush", "partitions", "properties"] as const)
    .filter((name) => options[name] !== undefined);
  if (unfit.length > 0) throw new UsageError(`readOnly changes nothing: leave out ${unfit.join(", ")}`);
  const { dir, topic } = options;
  const machine = systemMachine(options.logger);
  const disk = systemDisk({ readOnly: true });
  if (!disk.exists(dir)) throw new UsageError(`${dir}: there is no such directory`);
  const source = ReadOnlyPartition.open({ ...machine, disk, dir, topic, index });
  const { crc32c } = scans();
  const copy: TakeField = (bytes, start, end) => scans().copyOf(bytes, start, end);
  const release = async () => source.close();
  return new EmbeddedLog({ ...machine, source, partition: null, store: null, crc32c, copy, release });
}

async function existingTopic(
  store: Store,
  options: OpenLogOptions,
  index: number,
  configs: Readonly<Record<string, string>>,
): Promise<TopicImage> {
  const name = options.topic;
  let topic = store.image.topic(name);
  while (topic === undefined) {
    const request = {
      name,
      numPartitions: options.partitions ?? index + 1,
      replicationFactor: BROKER_DEFAULT,
      assignments: [],
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    };
    const [created] = await store.createTopics([request], { validateOnly: false });
    const isUnderWay = created!.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS;
    if (!isUnderWay) throwRefusal(`topic ${name}`, created!);
    topic = store.image.topic(name);
    // Somebody else of this process creates it: it will be there, or have failed, in a moment.
    if (topic === undefined && isUnderWay) await nextChange(store);
  }
  const count = topic.partitions.length;
  if (index < count) return topic;
  throw new KafkaError(
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    `topic ${name} has ${count} partitions, numbered from 0: there is no partition ${index}`,
  );
}

/** Resolves when the metadata has changed; soon in any case, as what was to change it may have failed. */
function nextChange(store: Store): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stopListening();
      cancel();
      resolve();
    };
    const stopListening = store.onImage(done);
    const cancel = store.clock.after(CHANGE_MS_MAX, done);
  });
}

async function applyConfigs(
  store: Store,
  topic: TopicImage,
  wanted: Readonly<Record<string, string>>,
): Promise<void> {
  const own = ownTopicConfigs(store.image, topic);
  const configs = Object.entries(wanted)
    .filter(([name, value]) => own.get(name) !== value)
    .map(([name, value]) => ({ name, configOperation: AlterOperation.SET, value }));
  if (configs.length === 0) return;
  const [altered] = await incrementalAlterConfigs(store,
    [{ resourceType: ConfigResourceType.TOPIC, resourceName: topic.name, configs }],
    { validateOnly: false },
  );
  throwRefusal(`topic ${topic.name}`, altered!);
}

async function servedPartition(store: Store, topic: TopicImage, index: number): Promise<Partition> {
  const isOpen = store.partitions.find(topic.name, index) !== undefined;
  const whyHeld = isOpen ? null : await store.tier?.emptyLeaders.tried(topic.id, index);
  const partition = store.partitions.find(topic.name, index);
  if (partition !== undefined) return partition;
  const reason = store.partitions.failureOf(topic.id, index);
  throw new KafkaError(
    ErrorCode.KAFKA_STORAGE_ERROR,
    `${topic.name}-${index} cannot be opened: ${reason?.message ?? whyHeld ?? "another node leads it"}`,
    reason,
  );
}

function throwRefusal(what: string, { errorCode, errorMessage }: Outcome): void {
  if (errorCode === ErrorCode.NONE) return;
  throw new KafkaError(errorCode, `${what}: ${errorMessage ?? errorName(errorCode)}`);
}
