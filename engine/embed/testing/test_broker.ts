import { prepareRuntime } from "../../io/runtime/prepare.ts";
import { requireBun } from "../bun_version.ts";
import type { ConnectOptions, Connection } from "../database/api.ts";
import type * as Connections from "../database/remote/connection.ts";
import { systemMachine } from "../machine.ts";
import { requireKnown, requireOneOf } from "../../database/options.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import { pause } from "../../io/clock.ts";
import { unfencedBrokers } from "../../cluster/metadata/image.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { SCHEMAS_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import { PORT_MAX } from "../../core/config/listener.ts";
import { plainBatch } from "../../core/model/records.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Store } from "../../cluster/store/store.ts";
import { scans } from "../../io/scans.ts";
import type { ErrorName, FaultOptions, LostAnswerOptions, ReadRecord, RecordsOptions } from "./api.ts";
import type { TestBroker, TestBrokerOptions, TestClock, TestRecord, TestTopics } from "./api.ts";
import type { WaitForCommitOptions, WaitForRecordsOptions, WaitOptions } from "./api.ts";
import { committedOffset } from "./committed_offset.ts";
import { elect } from "./elect.ts";
import { placedRecords, wantedTopics } from "./literals.ts";
import type { PlacedRecord, WantedTopic } from "./literals.ts";
import { MovedClock, startTimeOf } from "./moved_clock.ts";
import { recordsIn } from "./read_records.ts";
import { RequestFaults } from "./request_faults.ts";
import { SlowSyncs } from "./slow_syncs.ts";
import { HOST, TestNodes } from "./test_nodes.ts";
import type { FirstPorts } from "./test_nodes.ts";
import { pollUntil, timeoutOf } from "./waits.ts";
import type { Check } from "./waits.ts";
import type * as WebUis from "./web_ui.ts";
import { requireWhole } from "./whole_number.ts";
import { keepingAlive } from "../../io/keep_alive.ts";

const OPTIONS = { topics: null, brokers: null, port: null, registry: null, now: null, properties: null, logger: null };
const RECORDS_OPTIONS = { isolation: null, encoding: null };
const BROKERS_MAX = 9;
/** Polls are at least 1 ms apart. The limit only prevents a hang. */
const POLLS_MAX = 60_000;

/**
 * Starts brokers for a test, and resolves when their topics hold their records. Rejects with an error named
 * UsageError for options that cannot be.
 */
export async function testBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  requireBun(process.versions.bun);
  requireKnown(options, OPTIONS);
  const { brokers = 1, port = 0, registry = false, topics = {} } = options;
  requireWhole("brokers", brokers, 1, BROKERS_MAX);
  requireWhole("port", port, 0, PORT_MAX);
  const registryPort = registry === false ? null : registry === true ? 0 : registry;
  if (registryPort !== null) requireWhole("registry", registryPort, 0, PORT_MAX);
  prepareRuntime({ writes: "temporary", listens: true });
  const kit = new Kit(options);
  try {
    await kit.start(brokers, { port, registryPort }, topics);
    return kit;
  } catch (error) {
    await kit.close();
    throw error;
  }
}

class Kit implements TestBroker {
  readonly clock: TestClock = {
    now: () => this.#clock.wallMs(),
    advance: (ms) => this.#clock.advance(ms, this.#isReplicating),
  };
  readonly #clock: MovedClock;
  readonly #faults = new RequestFaults();
  readonly #syncs: SlowSyncs;
  readonly #nodes: TestNodes;
  readonly #startMs: number | undefined;
  #initialTopics: readonly WantedTopic[] = [];
  #resets = 0;
  #webUi: WebUis.WebUi | null = null;
  /** Settles after the stops, starts and resets requested so far, which run one at a time. */
  #lastChange: Promise<unknown> = Promise.resolve();
  #closing: Promise<void> | null = null;

  constructor({ logger, now, properties = {} }: TestBrokerOptions) {
    this.#startMs = startTimeOf(now);
    this.#clock = new MovedClock(this.#startMs);
    this.#syncs = new SlowSyncs(this.#clock);
    const machine = { ...systemMachine(logger), clock: this.#clock };
    this.#nodes = new TestNodes({ machine, properties, apis: this.#faults.apis, syncs: this.#syncs });
  }

  async start(count: number, ports: FirstPorts, topics: TestTopics): Promise<void> {
    this.#initialTopics = wantedTopics(topics, count);
    await this.#nodes.start(count, ports);
    await this.#populate();
  }

  async #populate(): Promise<void> {
    const count = this.#nodes.ports.length;
    await this.#until("each other", ({ image }) => unfencedBrokers(image).length === count);
    await this.#create(this.#initialTopics);
    if (this.registryUrl === null) return;
    await this.#nodes.brokers[0]!.registry!.claimTopic(); // it needs all brokers
    await this.#until("the schema registry's topic", ({ image }) => image.topic(SCHEMAS_TOPIC) !== undefined);
  }

  get brokers(): string[] {
    return this.#nodes.ports.map((port) => `${HOST}:${port}`);
  }

  get bootstrapServers(): string {
    return this.brokers.join(",");
  }

  get registryUrl(): string | null {
    return this.registryUrls[0] ?? null;
  }

  get registryUrls(): string[] {
    return this.#nodes.registryPorts.map((port) => `http://${HOST}:${port}`);
  }

  get pendingFaults(): number {
    return this.#faults.count;
  }

  async connect(options: ConnectOptions = {}): Promise<Connection> {
    this.#requireOpen();
    const { open } = require("../database/remote/connection.ts") as typeof Connections;
    return open(`kafka://${this.bootstrapServers}`, options, this.#clock);
  }

  async createTopics(topics: TestTopics): Promise<void> {
    this.#requireOpen();
    await this.#create(wantedTopics(topics, this.#nodes.ports.length));
  }

  async #create(wanted: readonly WantedTopic[]): Promise<void> {
    if (wanted.length === 0) return;
    for (const validateOnly of [true, false]) {
      // all of them, or none
      const results = await this.#anyBroker.store.createTopics(wanted, { validateOnly });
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
    requireKnown(options, RECORDS_OPTIONS);
    const how = withDefaults(options);
    await this.#clock.untilIdle(this.#isReplicating); // a commit is acknowledged before its markers are written
    return this.#read(topic, how);
  }

  async #read(topic: string, how: Required<RecordsOptions>): Promise<ReadRecord[]> {
    const { codecs } = this.#anyBroker;
    const partitions = this.#topic(topic).partitions.map((_, index) => this.#led(topic, index));
    return (await Promise.all(partitions.map((partition) => recordsIn(partition, codecs, how)))).flat();
  }

  async waitForRecords(topic: string, count: number, options: WaitForRecordsOptions = {}): Promise<ReadRecord[]> {
    requireKnown(options, { ...RECORDS_OPTIONS, timeoutMs: null });
    requireName("topic", topic);
    requireWhole("count", count, 0);
    const how = withDefaults(options);
    return this.#waitFor(`${counted(count)} in topic ${topic}`, options, async (isLast) => {
      const reason = this.#whyUnreadable(topic);
      if (reason !== null) return reason;
      const records = await this.#read(topic, how);
      if (records.length >= count) return { value: records };
      // Only the error needs the second read.
      const all = isLast ? await this.#read(topic, { ...how, isolation: "uncommitted" }) : records;
      const hidden = all.length - records.length;
      const more = hidden > 0 ? `, and ${hidden} more in or behind open or aborted transactions` : "";
      return `it has ${counted(records.length)}${more}`;
    });
  }

  async waitForCommit(
    group: string,
    topic: string,
    offset: number,
    options: WaitForCommitOptions = {},
  ): Promise<number> {
    requireKnown(options, { partition: null, timeoutMs: null });
    const { partition = 0 } = options;
    requireName("group", group);
    requireName("topic", topic);
    requireWhole("offset", offset, 0);
    requireWhole("partition", partition, 0);
    return this.#waitFor(`group ${group} to commit offset ${offset} of ${topic}-${partition}`, options, async () => {
      const reason = this.#whyMissing(topic);
      if (reason !== null) return reason;
      this.#partition(topic, partition);
      const image = this.#topic(topic);
      const found = await committedOffset(this.#nodes.brokers, group, image, partition);
      if (typeof found === "number" && found >= offset) return { value: found };
      const count = options.partition === undefined ? image.partitions.length : 1;
      const hint = count > 1 ? ` (the topic has ${count} partitions: choose one with the option partition)` : "";
      return (typeof found === "string" ? found : `it has committed offset ${found}`) + hint;
    });
  }

  /** A wait that a test forgot to await must not be satisfied by the next test's records. */
  #waitFor<Value>(what: string, options: WaitOptions, check: Check<Value>): Promise<Value> {
    this.#requireOpen();
    const resets = this.#resets;
    return pollUntil(what, timeoutOf(options), (isLast) => {
      const event = this.#closing !== null ? "closed" : this.#resets !== resets ? "reset" : null;
      if (event !== null) throw new UsageError(`the test broker was ${event} during the wait for ${what}: await it`);
      return check(isLast);
    });
  }

  /** A wait outlasts both, because a client may create the topic and a test may start a broker. */
  #whyMissing(topic: string): string | null {
    this.#requireOpen();
    const image = this.#stores[0]?.image;
    if (image === undefined) return "every broker is stopped";
    if (image.topic(topic) !== undefined) return null;
    const names = [...image.topics()].map(({ name }) => name).filter((name) => !isInternalTopic(name));
    return `there is no such topic (topics: ${names.sort().join(", ") || "none"})`;
  }

  #whyUnreadable(topic: string): string | null {
    const reason = this.#whyMissing(topic);
    if (reason !== null) return reason;
    const index = this.#topic(topic).partitions.findIndex((_, at) => this.#findLed(topic, at) === undefined);
    return index < 0 ? null : `partition ${index} has no leader`;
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
    const count = this.#nodes.ports.length;
    if (count === 1) throw new UsageError("a leader needs another broker to move to: start 2 or more");
    const running = this.#stores.map(({ nodeId }) => nodeId);
    const next = to ?? running.find((id) => id > leader) ?? running[0]!;
    requireWhole("to", next, 1, count);
    if (!running.includes(next)) throw new UsageError(`broker ${next} is stopped: start it first`);
    if (to === undefined && next === leader) throw new UsageError("the other brokers are stopped: start one first");
    if (!replicas.includes(next)) throw new UsageError(`broker ${next} has no replica of it`);
    const { highWatermark } = this.#led(topic, partition);
    await elect(this.#anyBroker.addresses[0]!, topic, partition, [...new Set([next, ...replicas])]);
    await this.#until("the move", ({ image }) => image.topic(topic)?.partitions[partition]?.leader === next);
    await this.#until("what is committed", () => this.#led(topic, partition).highWatermark >= highWatermark);
    return next;
  }

  stopBroker(id = 1): Promise<void> {
    return this.#change(async () => {
      requireWhole("id", id, 1, this.#nodes.ports.length);
      if (!this.#nodes.isRunning(id)) return;
      this.#webUi?.detach();
      await this.#nodes.stopBroker(id);
      await this.#until(`the stop of broker ${id}`, ({ image }) => image.brokers.get(id)?.fenced !== false);
    });
  }

  startBroker(id = 1): Promise<void> {
    return this.#change(async () => {
      requireWhole("id", id, 1, this.#nodes.ports.length);
      if (this.#nodes.isRunning(id)) return;
      await this.#nodes.startBroker(id);
      await this.#until(`broker ${id} in sync`, ({ image }) => isInSync(image, id));
    });
  }

  reset(): Promise<void> {
    this.heal();
    this.#resets++;
    return this.#change(async () => {
      this.#webUi?.detach();
      await this.#nodes.wipe();
      this.#clock.setTo(this.#startMs);
      await this.#nodes.startAll();
      await this.#populate();
    });
  }

  #change(work: () => Promise<void>): Promise<void> {
    const changed = this.#lastChange.then(() => {
      this.#requireOpen();
      return this.#syncs.suspendedFor(work);
    });
    this.#lastChange = changed.catch(ignore); // the caller gets the error
    return keepingAlive(changed);
  }

  async webUi(): Promise<string> {
    await this.#lastChange;
    this.#requireOpen();
    const { WebUi } = require("./web_ui.ts") as typeof WebUis;
    this.#webUi ??= new WebUi(() => this.#nodes.brokers[0], this.#anyBroker.random.uuid());
    return this.#webUi.url;
  }

  heal(): void {
    this.#faults.clear();
    this.#syncs.delayBy(0);
  }

  close(): Promise<void> {
    this.heal();
    if (this.#closing === null) this.#webUi?.stop();
    return (this.#closing ??= keepingAlive(this.#lastChange.then(() => this.#nodes.stop())));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  readonly #isReplicating = (): boolean => {
    const lags = (one: Partition) => one.isLed && one.highWatermark < one.log.logEndOffset;
    return !this.#syncs.isSlow && this.#stores.some(({ partitions }) => [...partitions.opened()].some(lags));
  };

  #requireOpen(): void {
    if (this.#closing !== null) throw new UsageError("the test broker is closed");
  }

  get #anyBroker(): Broker {
    this.#requireOpen();
    const [broker] = this.#nodes.brokers;
    if (broker === undefined) throw new UsageError("every broker is stopped: start one first");
    return broker;
  }

  get #stores(): Store[] {
    this.#requireOpen();
    return this.#nodes.brokers.map(({ store }) => store);
  }

  #topic(name: string): TopicImage {
    const topic = typeof name === "string" ? this.#anyBroker.store.image.topic(name) : undefined;
    if (topic === undefined) throw new UsageError(`there is no topic ${name}: create it first`);
    return topic;
  }

  #partition(topic: string, index: number): PartitionImage {
    const { partitions } = this.#topic(topic);
    requireWhole("partition", index, 0, partitions.length - 1);
    return partitions[index]!;
  }

  #findLed(topic: string, index: number): Partition | undefined {
    const leader = this.leaderOf(topic, index);
    return this.#stores.find(({ nodeId }) => nodeId === leader)?.partitions.find(topic, index);
  }

  #led(topic: string, index: number): Partition {
    const partition = this.#findLed(topic, index);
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

function withDefaults({ encoding = "utf8", isolation = "committed" }: RecordsOptions): Required<RecordsOptions> {
  requireOneOf("isolation", isolation, ["committed", "uncommitted"]);
  requireOneOf("encoding", encoding, ["utf8", "base64", "hex"]);
  return { encoding, isolation };
}

function requireName(what: string, name: string): void {
  if (typeof name !== "string" || name === "") throw new UsageError(`${what}: give its name`);
}

function counted(count: number): string {
  return count === 1 ? "1 record" : `${count} records`;
}

/** A partition without a leader waits for another stopped broker, so this one cannot catch up with it. */
function isInSync(image: MetadataImage, id: number): boolean {
  const isCaughtUp = ({ isr, leader, replicas }: PartitionImage): boolean =>
    leader < 0 || !replicas.includes(id) || isr.includes(id);
  return (
    image.brokers.get(id)?.fenced === false && [...image.topics()].every((topic) => topic.partitions.every(isCaughtUp))
  );
}
