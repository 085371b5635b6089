import { spyOn } from "bun:test";
import { deleteTopics } from "../../../engine/cluster/store/metadata_changes.ts";
import type { Store } from "../../../engine/cluster/store/store.ts";
import { openAlone } from "../../../engine/cluster/store/store_opening.ts";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { parseBrokerConfig } from "../../../engine/core/config/broker_config.ts";
import type { LeaderEpoch, Offset } from "../../../engine/core/model/offsets.ts";
import { ignore } from "../../../engine/io/async/wait.ts";
import type { Cancel } from "../../../engine/io/clock.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { makeDatabase } from "../../../engine/node/start_node.ts";
import { Broker } from "../../../engine/server/kafka/broker.ts";
import { LogDirectories } from "../../../engine/storage/directory/log_directories.ts";
import type { Partition } from "../../../engine/storage/partition/partition.ts";
import { DATA_DIR, NOW, codecs, simulatedDisk } from "../log_harness.ts";
import { SimulatedNet } from "../simulated/net_simulated.ts";
import { SimulatedClock, SimulatedTime } from "../simulated/time_simulated.ts";
import { CountingRandom, RecordingLogger, createTopics, topic } from "../store_harness.ts";
import { PARTITIONS } from "./setting.ts";
import type { Setting } from "./setting.ts";
import { TOPIC, WireClient } from "./wire_client.ts";

export const FOLLOWER_ID = 102;
const IN_SYNC_ID = 103;
const FIRST_SEGMENT = `${DATA_DIR}/${TOPIC}-0/${"0".repeat(20)}.log`;
const OLD_VERSION = 10;
const RECENT_VERSION = 13;

const CONFIGS = { fsync: configOf("commit"), replica: configOf("os") };

function configOf(flushMode: string) {
  const properties = { listeners: "PLAINTEXT://127.0.0.1:9092", "flush.mode": flushMode };
  return parseBrokerConfig(new Map(Object.entries(properties))).config!;
}

class CountingClock extends SimulatedClock {
  timerCount = 0;

  override after(delayMs: number, action: () => void): Cancel {
    let isRunning = true;
    const end = (): void => {
      if (isRunning) this.timerCount--;
      isRunning = false;
    };
    this.timerCount++;
    const cancel = super.after(delayMs, () => (end(), action()));
    return () => (end(), cancel());
  }
}

/**
 * Rig: a real broker with one topic, on a simulated clock, disk and socket. Its methods do to it what the world does to
 * a fetch, and the caller lets `time` settle. Faults strike partition 0.
 */
export class Rig {
  readonly time = new SimulatedTime();
  readonly disk = simulatedDisk();
  readonly store: Store;
  readonly broker: Broker;
  /** Those that are open. */
  readonly partitions: Partition[] = [];
  waiterCount = 0;
  readonly #setting: Setting;
  readonly #net = new SimulatedNet();
  readonly #logger = new RecordingLogger();
  /** The store has another one, so that its timers do not count. */
  readonly #clock = new CountingClock(this.time, NOW);
  readonly #idleTimerCount: number;
  readonly #directories: LogDirectories;
  readonly #topicId: Uuid;
  readonly #heldReads: (() => void)[] = [];
  #opening: PromiseWithResolvers<void> | null = null;

  constructor(setting: Setting) {
    this.#setting = setting;
    const { disk, time } = this;
    const ids = new CountingRandom();
    let drawCount = 0;
    const shared = { random: { uuid: () => ids.uuid(), below: (bound: number) => drawCount++ % bound }, codecs };
    const clock = new SimulatedClock(time, NOW);
    const config = CONFIGS[setting.commit];
    // A store keeps its directories to itself, and only they can truncate a log.
    const start = spyOn(LogDirectories.prototype, "start");
    this.store = this.#finish(openAlone({ ...shared, dir: DATA_DIR, config, clock, disk, logger: SILENT_LOGGER }));
    this.#directories = start.mock.contexts[0] as LogDirectories;
    start.mockRestore();
    // The scrubber would take a damaged log out of service at a time of its own.
    this.store.environment.suspects.listener = null;
    this.#finish(createTopics(this.store, topic(TOPIC, PARTITIONS.length)));
    this.#topicId = this.store.image.topic(TOPIC)!.id;
    for (const index of setting.hasClosedLog ? PARTITIONS.slice(0, -1) : PARTITIONS) this.#open(index);
    if (setting.hasClosedLog) this.#holdOpening();
    this.broker = Broker.start(this.store, {
      makeDatabase,
      ...shared,
      net: this.#net,
      clock: this.#clock,
      logger: this.#logger,
    });
    time.advance(1);
    this.#idleTimerCount = this.#clock.timerCount;
    disk.holdSyncs = setting.commit === "fsync";
    disk.whileReadingCold = () => new Promise((resolve) => this.#heldReads.push(resolve));
  }

  get timerCount(): number {
    return this.#clock.timerCount - this.#idleTimerCount;
  }

  get hasHeldReads(): boolean {
    return this.#heldReads.length > 0;
  }

  get errorLines(): string[] {
    return this.#logger.lines.filter((line) => line.startsWith("error"));
  }

  connect(capacityBytes = Infinity): WireClient {
    const peer = this.#net.connect(this.broker.addresses[0]!.port, capacityBytes)!;
    return new WireClient(peer, this.#setting.isRecent ? RECENT_VERSION : OLD_VERSION, this.#topicId);
  }

  append(index: number, batch: Uint8Array): void {
    const result = this.partitions[index]!.append([batch.slice()], "client");
    if (!result.ok) throw new Error(result.message);
    result.settled.catch(ignore);
  }

  /** Completes the fsync in flight, or has the other replica acknowledge all that was appended, in one tick. */
  commit(): void {
    const committed = (): number => this.partitions.reduce((sum, { highWatermark }) => sum + highWatermark, 0);
    for (const before = committed(); this.disk.heldSyncs > 0 && committed() === before;) {
      this.disk.releaseSyncs();
      this.time.settle();
    }
    for (const partition of this.partitions) {
      const { logStartOffset, writtenOffset: offset } = partition.log;
      partition.fetchedBy({ brokerId: IN_SYNC_ID, brokerEpoch: -1, offset, logStartOffset });
    }
  }

  evict(): void {
    this.disk.chill(FIRST_SEGMENT);
  }

  /** A bit can change only on the device, so the file is evicted too. */
  flip(position: number): void {
    this.evict();
    this.disk.flip(FIRST_SEGMENT, position, 1);
  }

  completeReads(): void {
    for (const complete of this.#heldReads.splice(0)) complete();
  }

  completeOpening(): void {
    this.#opening!.resolve();
    this.#opening = null;
    this.#open(PARTITIONS.at(-1)!);
  }

  follow(): void {
    const partition = this.partitions[0]!;
    partition.follow((partition.leaderEpoch + 1) as LeaderEpoch, null);
  }

  /** After `follow`: cuts the log, and leads it again in the next epoch. */
  truncateAndLead(offset: number): void {
    const partition = this.partitions[0]!;
    const { coldReads } = this.disk;
    partition.replaceLog(this.#finish(this.#directories.truncateLog(partition.log, offset as Offset)));
    // A truncation may wait for the disk.
    this.disk.coldReads = coldReads;
    this.#lead(partition, partition.leaderEpoch + 1);
  }

  deleteRecordsBefore(offset: number): void {
    this.partitions[0]!.deleteRecordsBefore(offset as Offset);
  }

  deleteTopic(): void {
    this.#finish(deleteTopics(this.store, [{ name: TOPIC, topicId: ZERO_UUID }]));
  }

  #open(index: number): void {
    const partition = this.store.partitions.find(TOPIC, index);
    if (partition === undefined) return;
    this.partitions.push(partition);
    this.#lead(partition, partition.leaderEpoch);
    const wait = partition.wait.bind(partition);
    partition.wait = (waiter) => {
      const cancel = wait(waiter);
      let isWaiting = true;
      this.waiterCount++;
      return () => {
        if (isWaiting) this.waiterCount--;
        isWaiting = false;
        cancel();
      };
    };
  }

  #lead(partition: Partition, epoch: number): void {
    if (this.#setting.commit === "fsync") return partition.becomeLeader(epoch as LeaderEpoch);
    const { clock, nodeId } = this.store;
    partition.lead(epoch as LeaderEpoch, {
      nodeId,
      clock,
      replicas: [nodeId, FOLLOWER_ID, IN_SYNC_ID],
      isr: [nodeId, IN_SYNC_ID],
      partitionEpoch: epoch,
      minIsr: 1,
      lagMsMax: Infinity,
      isEligible: () => false,
      highWatermark: null,
      onOutsider: ignore,
    });
  }

  /** As for a log with many segments, which takes many turns to open. */
  #holdOpening(): void {
    const { partitions } = this.store;
    const openAll = partitions.openAll.bind(partitions);
    this.#opening = Promise.withResolvers();
    partitions.openAll = (named) => this.#opening?.promise.then(() => openAll(named) ?? undefined) ?? openAll(named);
  }

  /** Takes no time, and none of its fsyncs is held. */
  #finish<Result>(work: Promise<Result>): Result {
    const { holdSyncs } = this.disk;
    this.disk.holdSyncs = false;
    this.disk.releaseSyncs();
    const result = this.time.wait(work, 0);
    this.disk.holdSyncs = holdSyncs;
    return result;
  }
}
