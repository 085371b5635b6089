import type { MetadataImage, TopicImage } from "../cluster/metadata/image.ts";
import type { Store } from "../cluster/store/store.ts";
import { durabilityOf } from "../core/config/durability.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import { Lifetime } from "../io/async/lifetime.ts";
import { within } from "../io/async/wait.ts";
import type { Cancel } from "../io/clock.ts";
import type { Soon } from "../io/disk.ts";
import { keepingAlive } from "../io/keep_alive.ts";
import { Coordinators } from "../server/kafka/coordinators.ts";
import { DeletedKeys } from "../storage/log/deleted_keys.ts";
import { hasMissedNothing } from "../storage/log/skipped_front.ts";
import { KeyPrefix } from "./keys/index_part.ts";
import type { SearchKey } from "./keys/index_part.ts";
import type { Partition } from "../storage/partition/partition.ts";
import type { Machine } from "./machine.ts";
import { servedPartition } from "./topics.ts";
import type { Engine } from "./engine.ts";
import { Eraser } from "./erasure/eraser.ts";
import type { PartitionContext } from "./open_partition.ts";
import { OwnedPartition } from "./owned_partition.ts";
import { Reclaimer } from "./space/reclaimer.ts";
import { Writer } from "./writes/writer.ts";

const ENGINES = new WeakMap<Store, SharedEngine>();

/** What all Database handles and brokers of one store share: the order of writes, the producer and the key indexes. */
export class SharedEngine implements Engine {
  readonly store: Store;
  readonly machine: Machine;
  readonly coordinators: Coordinators;
  readonly writer: Writer;
  readonly reclaimer: Reclaimer;
  readonly eraser: Eraser;
  readonly #context: PartitionContext;
  readonly #partitions = new Map<Partition, OwnedPartition>();
  #users = 0;
  #closing: Promise<void> | null = null;

  static async retain(store: Store, machine: Machine): Promise<SharedEngine> {
    for (;;) {
      const engine = ENGINES.get(store) ?? new SharedEngine(store, machine);
      if (engine.#closing === null) {
        ENGINES.set(store, engine);
        engine.#users++;
        return engine;
      }
      await Promise.allSettled([engine.#closing]);
    }
  }

  private constructor(store: Store, machine: Machine) {
    const { config } = store;
    this.store = store;
    this.machine = machine;
    this.coordinators = Coordinators.of({ ...machine, store });
    this.coordinators.start();
    this.writer = new Writer(store, this.coordinators);
    store.deletionGuard = this.writer;
    const checkMs = config.number("transaction.abort.timed.out.transaction.cleanup.interval.ms");
    const transactionMsMax = config.number("transaction.max.timeout.ms") + 2 * checkMs;
    this.#context = { machine, transactionMsMax, lifetime: new Lifetime(machine.clock), image: () => store.image };
    this.#context.lifetime.onStop(store.onImage(() => this.#forgetDeleted()));
    this.reclaimer = new Reclaimer(store, machine.logger, this.#context.lifetime, this.#partitions);
    this.eraser = new Eraser(this, machine.logger);
  }

  get image(): MetadataImage {
    return this.store.image;
  }

  get committing(): Promise<void> | null {
    return this.writer.committing;
  }

  currentImage(): MetadataImage {
    return this.image;
  }

  onImage(listener: () => void): Cancel {
    return this.store.onImage(listener);
  }

  openPartition({ name }: TopicImage, index: number): OwnedPartition {
    const partition = this.store.partitions.find(name, index);
    if (partition !== undefined) return this.open(partition);
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `${name}-${index} cannot be opened`);
  }

  async openTopic(topic: TopicImage): Promise<OwnedPartition[]> {
    const partitions = await Array.fromAsync(topic.partitions.keys(), (index) =>
      servedPartition(this.store, topic, index),
    );
    for (const { log } of partitions) log.compaction.dropsSpentMarkers = this.store.peers === null;
    const isInterrupted = (each: Partition) => !this.#partitions.has(each) && each.log.firstUnstableOffset !== null;
    if (partitions.some(isInterrupted)) await this.writer.recover();
    return partitions.map((partition) => this.open(partition));
  }

  /** As a broker opens it, or as a program does if one has the directory open. */
  openReplica(topic: TopicImage, partition: Partition): Soon<OwnedPartition> {
    if (this.#partitions.has(partition) || !this.isEmbedded) return this.open(partition);
    return this.openTopic(topic).then(() => this.open(partition));
  }

  /** Whether a program has the directory open as a database, and not only a broker. */
  get isEmbedded(): boolean {
    return this.reclaimer.isRunning;
  }

  /**
   * Whether a reader at `offset`, of all records or of a key, would have got none of the deleted ones. After a call
   * with a key, the partition notes the keys that it deletes. Rejects with KafkaError: REQUEST_TIMED_OUT if that
   * takes longer than `waitMs`, and goes on in the background.
   */
  hasMissedNothing(target: OwnedPartition, offset: number, key: SearchKey | null, waitMs?: number): Promise<boolean> {
    const { log } = target.partition;
    const lacksKey = async (wanted: SearchKey): Promise<boolean> => {
      const lacks =
        offset >= log.logStartOffset
          ? this.keepDeletedKeys(target).then(() => offset >= log.logStartOffset)
          : this.#deletedKeysOf(target).lacks(wanted.bytes, wanted instanceof KeyPrefix, offset);
      if (waitMs === undefined) return lacks;
      return within(this.machine.clock, waitMs, lacks, () => {
        throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `the deleted keys of ${target.name} are being read`);
      });
    };
    const decide = async (): Promise<boolean> =>
      (key !== null && (await lacksKey(key))) || hasMissedNothing(log, this.store.environment.scanner, offset);
    return keepingAlive(decide());
  }

  keepDeletedKeys(target: OwnedPartition): Promise<void> {
    return this.#deletedKeysOf(target).keep();
  }

  /** Deletes all that the partition stores about keys. */
  async dropIndex(target: OwnedPartition): Promise<void> {
    await this.eraser.betweenPurges(target, () => target.dropIndex());
    await this.#deletedKeysOf(target).drop();
  }

  #deletedKeysOf({ partition }: OwnedPartition): DeletedKeys {
    return DeletedKeys.of(partition.log, this.store.environment);
  }

  open(partition: Partition): OwnedPartition {
    const opened = this.#partitions.get(partition) ?? new OwnedPartition(partition, this.#context);
    this.#partitions.set(partition, opened);
    return opened;
  }

  async release(pending: Promise<void>): Promise<void> {
    try {
      if (this.#users > 1) await pending;
      if (--this.#users === 0) await (this.#closing = this.#close(pending));
    } finally {
      await this.#closeStore();
    }
  }

  /** With `flush: "os"`, no other call can tell the program that its acknowledged records are not on the disk. */
  async #closeStore(): Promise<void> {
    const logs = Array.from(this.store.partitions.opened(), ({ log }) => log);
    const unsynced = logs.filter(({ config }) => !durabilityOf(config).syncsBeforeAck);
    await this.store.close();
    for (const { disk, stableOffset, syncedOffset } of unsynced) {
      if (disk.fault !== null && syncedOffset < stableOffset) throw disk.fault;
    }
  }

  async #close(pending: Promise<void>): Promise<void> {
    this.#context.lifetime.stop();
    try {
      await pending;
      const erasing = this.eraser.stop();
      await this.writer.close();
      await this.#context.lifetime.idle();
      await Promise.all([erasing, ...Array.from(this.#partitions.values(), (partition) => partition.close())]);
    } finally {
      this.store.deletionGuard = null;
      this.coordinators.stop();
      ENGINES.delete(this.store);
    }
  }

  #forgetDeleted(): void {
    for (const [partition, opened] of this.#partitions) {
      if (!partition.isRetired) continue;
      this.#partitions.delete(partition);
      this.#context.lifetime.track(opened.close());
    }
  }
}
