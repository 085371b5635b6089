import { prepareRuntime } from "../../io/runtime/prepare.ts";
import { requireBun } from "../bun_version.ts";
import { systemMachine } from "../machine.ts";
import { requireKnown, requireOneOf } from "../options.ts";
import { pause } from "../../io/clock.ts";
import type { PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { PORT_MAX } from "../../core/config/listener.ts";
import { plainBatch } from "../../core/model/records.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Store } from "../../cluster/store/store.ts";
import { scans } from "../../io/scans.ts";
import type { ErrorName, FaultOptions, LostAnswerOptions, ReadRecord, RecordsOptions } from "./api.ts";
import type { TestBroker, TestBrokerOptions, TestClock, TestRecord, TestTopics } from "./api.ts";
import { elect } from "./elect.ts";
import { placedRecords, wantedTopics } from "./literals.ts";
import type { PlacedRecord } from "./literals.ts";
import { MovedClock } from "./moved_clock.ts";
import { recordsIn } from "./read_records.ts";
import { RequestFaults } from "./request_faults.ts";
import { SlowSyncs } from "./slow_syncs.ts";
import { HOST, TestNodes } from "./test_nodes.ts";
import { requireWhole } from "./whole_number.ts";
import { keepingAlive } from "../../io/keep_alive.ts";

const OPTIONS = { topics: null, brokers: null, port: null, now: null, properties: null, logger: null };
const BROKERS_MAX = 9;
/** The end of the year 9999. */
const TIME_MS_MAX = 253_402_300_799_999;
/** Polls are at least 1 ms apart. The limit only prevents a hang. */
const POLLS_MAX = 60_000;

/**
 * Starts brokers for a test, and resolves when their topics hold their records. Rejects with an error named
 * UsageError for options that cannot be.
 */
export async function testBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  requireBun(process.versions.bun);
  requireKnown(options, OPTIONS);
  const { brokers = 1, port = 0, topics = {} } = options;
  requireWhole("brokers", brokers, 1, BROKERS_MAX);
  requireWhole("port", port, 0, PORT_MAX);
  prepareRuntime({ writes: "temporary", listens: true });
  const kit = new Kit(options);
  try {
    await kit.start(brokers, port);
    await kit.createTopics(topics);
    return kit;
  } catch (error) {
    await kit.close();
    throw error;
  }
}

class Kit implements TestBroker {
  readonly clock: TestClock = { now: () => this.#clock.wallMs(), advance: (ms) => this.#advance(ms) };
  readonly #clock: MovedClock;
  readonly #faults = new RequestFaults();
  readonly #syncs: SlowSyncs;
  readonly #nodes: TestNodes;
  #closing: Promise<void> | null = null;

  constructor({ logger, now, properties = {} }: TestBrokerOptions) {
    const startMs = now instanceof Date ? now.getTime() : now;
    requireWhole("now", startMs ?? 0, 0, TIME_MS_MAX);
    this.#clock = new MovedClock(startMs);
    this.#syncs = new SlowSyncs(this.#clock);
    const machine = { ...systemMachine(logger), clock: this.#clock };
    this.#nodes = new TestNodes({ machine, properties, apis: this.#faults.apis, syncs: this.#syncs });
  }

  async start(count: number, port: number): Promise<void> {
    await this.#nodes.start(count, port);
    await this.#until(
      "each other",
      ({ image }) => [...image.brokers.values()].filter(({ fenced }) => !fenced).length === count,
    );
  }

  get brokers(): string[] {
    return this.#nodes.brokers.map(({ addresses }) => `${HOST}:${addresses[0]!.port}`);
  }

  get bootstrapServers(): string {
    return this.brokers.join(",");
  }

  get pendingFaults(): number {
    return this.#faults.count;
  }

  async createTopics(topics: TestTopics): Promise<void> {
    const wanted = wantedTopics(topics, this.#stores.length);
    if (wanted.length === 0) return;
    for (const validateOnly of [true, false]) {
      // all of them, or none
      const results = await this.#stores[0]!.createTopics(wanted, { validateOnly });
      const refused = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE);
      if (refused !== undefined) throw new UsageError(`topic ${refused.name}: ${refused.errorMessage}`);
    }
    await this.#until("the topics", ({ image }) => wanted.every(({ name }) => image.topic(name)));
    await Promise.all(wanted.map(({ name, records }) => this.#append(name, records)));
  }

  async produce(topic: string, records: readonly TestRecord[]): Promise<void> {
    await this.#append(topic, placedRecords(records, this.#topic(topic).partitions.length));
  }

  async records(topic: string, options: RecordsOptions = {}): Promise<ReadRecord[]> {
    requireKnown(options, { isolation: null, encoding: null });
    const { encoding = "utf8", isolation = "committed" } = options;
    requireOneOf("isolation", isolation, ["committed", "uncommitted"]);
    requireOneOf("encoding", encoding, ["utf8", "base64", "hex"]);
    await this.#settled(); // a commit is acknowledged before its markers are written
    const { codecs } = this.#nodes.brokers[0]!;
    return this.#topic(topic).partitions.flatMap((_, index) => [
      ...recordsIn(this.#led(topic, index), codecs, { encoding, isolation }),
    ]);
  }

  failNextProduce(error: ErrorName | number, options: FaultOptions = {}): void {
    this.#faults.fail(error, options);
  }

  loseNextAnswer(options: LostAnswerOptions = {}): void {
    this.#faults.lose(options);
  }

  slowDisk(ms: number): void {
    requireWhole("ms", ms, 0);
    this.#syncs.delayBy(ms);
  }

  leaderOf(topic: string, partition = 0): number {
    return this.#partition(topic, partition).leader;
  }

  async moveLeader(topic: string, partition = 0, to?: number): Promise<number> {
    const { leader, replicas } = this.#partition(topic, partition);
    const count = this.#stores.length;
    if (count === 1) throw new UsageError("a leader needs another broker to move to: start 2 or more");
    const next = to ?? (leader % count) + 1;
    requireWhole("to", next, 1, count);
    if (!replicas.includes(next)) throw new UsageError(`broker ${next} has no replica of it`);
    const { highWatermark } = this.#led(topic, partition);
    await elect(this.#nodes.brokers[0]!.addresses[0]!, topic, partition, [...new Set([next, ...replicas])]);
    await this.#until("the move", ({ image }) => image.topic(topic)?.partitions[partition]?.leader === next);
    await this.#until("what is committed", () => this.#led(topic, partition).highWatermark >= highWatermark);
    return next;
  }

  heal(): void {
    this.#faults.clear();
    this.#syncs.delayBy(0);
  }

  close(): Promise<void> {
    this.heal();
    return (this.#closing ??= keepingAlive(this.#nodes.stop()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #advance(ms: number): Promise<void> {
    requireWhole("ms", ms, 0, TIME_MS_MAX - this.#clock.wallMs());
    await this.#settled(); // a running maintenance pass would not restart
    this.#clock.leap(ms);
    await this.#settled();
  }

  #settled(): Promise<void> {
    const lags = (one: Partition) => one.isLed && one.highWatermark < one.log.logEndOffset;
    return this.#clock.settled(
      () => !this.#syncs.isSlow && this.#stores.some(({ partitions }) => [...partitions.opened()].some(lags)),
    );
  }

  get #stores(): Store[] {
    if (this.#closing !== null) throw new UsageError("the test broker is closed");
    return this.#nodes.brokers.map(({ store }) => store);
  }

  #topic(name: string): TopicImage {
    const topic = typeof name === "string" ? this.#stores[0]!.image.topic(name) : undefined;
    if (topic === undefined) throw new UsageError(`there is no topic ${name}: create it first`);
    return topic;
  }

  #partition(topic: string, index: number): PartitionImage {
    const { partitions } = this.#topic(topic);
    requireWhole("partition", index, 0, partitions.length - 1);
    return partitions[index]!;
  }

  #led(topic: string, index: number): Partition {
    const partition = this.#stores[this.leaderOf(topic, index) - 1]?.partitions.find(topic, index);
    if (partition !== undefined) return partition;
    throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `${topic}-${index} has no leader now`);
  }

  async #append(topic: string, records: readonly PlacedRecord[]): Promise<void> {
    const native = scans();
    const { crc32c } = native;
    await Promise.all(
      records.map(async (record) => {
        const partition = this.#led(topic, record.partition);
        const result = await partition.appendInOrder([plainBatch([record], this.#clock.wallMs(), crc32c)]);
        if (!result.ok) throw new UsageError(`a record of ${topic}: ${result.message}`);
        await partition.committed(result);
      }),
    );
  }

  async #until(what: string, knows: (store: Store) => boolean): Promise<void> {
    for (let poll = 0; !this.#stores.every(knows); poll++) {
      if (poll === POLLS_MAX)
        throw new Error(`timed out waiting for the brokers to see ${what}: pass a logger for details`);
      await pause(1);
    }
  }
}
