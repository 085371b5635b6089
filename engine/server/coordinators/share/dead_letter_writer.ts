import { ownTopicConfigs } from "../../../cluster/metadata/configs/topic_configs.ts";
import type { TopicImage } from "../../../cluster/metadata/image.ts";
import { appendHere, appendThere, partitionError } from "../../../cluster/replication/leader_append.ts";
import { DEAD_LETTER_TOPIC_CONFIG } from "../../../core/config/dead_letter_config.ts";
import { ErrorCode, isRetriable } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Problem } from "../../../core/model/problem.ts";
import { BATCH_HEADER_BYTES } from "../../../core/model/record_batch.ts";
import { plainBatch, sizeOfRecord } from "../../../core/model/records.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { nextBackoffMs } from "../../../io/async/wait.ts";
import { scans } from "../../../io/scans.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { deadJob, deadJobsTopicOf, deadLetter, destinationOf } from "./dead_letter.ts";
import type { DeadRange, LetterSource } from "./dead_letter.ts";
import { OriginalRecords } from "./original_records.ts";
import type { ShareCoordinatorOptions } from "./share_coordinator.ts";

/** Totals of a broker since its start. */
export interface DeadLetterCounts {
  written: number;
  /** Records that were archived without a letter. */
  dropped: number;
  /** Writes that are repeated. */
  retries: number;
}

export interface DeadLetterOptions extends ShareCoordinatorOptions {
  readonly groupId: string;
  readonly partition: Partition;
  readonly counts: DeadLetterCounts;
  /** A writer is in this set while it has letters to write. */
  readonly busy: Set<DeadLetterWriter>;
  /** These ranges need nothing more. It must not call `add` before it returns. */
  readonly onDone: (ranges: readonly DeadRange[]) => void;
}

const LETTERS_PER_BATCH = 500;
const BATCH_BYTES = 1024 * 1024;
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 10_000;
/** Longer than a failover of the queue's leader. */
const PROBLEM_AFTER_MS = 30_000;

/**
 * DeadLetterWriter: writes the dead letters of one share partition, in order and at least once. One batch is in flight.
 * A write that may succeed later is repeated until it does, and its records hold their place in the group's window
 * meanwhile. Letters that the configuration rules out are dropped, as in Kafka. A queue's jobs never are.
 *
 * Owner: a SharePartition. Errors: none.
 */
export class DeadLetterWriter {
  readonly #options: DeadLetterOptions;
  readonly #source: LetterSource;
  readonly #isOfQueue: boolean;
  readonly #lifetime: Lifetime;
  readonly #waiting: DeadRange[] = [];
  #failure: { readonly sinceMs: number; readonly reason: string } | null = null;

  constructor(options: DeadLetterOptions) {
    const { clock, groupId, partition } = options;
    this.#options = options;
    this.#source = { groupId, topic: partition.topic, partition: partition.index };
    this.#isOfQueue = deadJobsTopicOf(groupId, partition.topic) !== null;
    this.#lifetime = new Lifetime(clock);
  }

  get isIdle(): boolean {
    return this.#waiting.length === 0;
  }

  get pendingCount(): number {
    return this.#waiting.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  }

  get problem(): Problem | null {
    const failure = this.#failure;
    const { groupId, partition, topic } = this.#source;
    if (failure === null || this.#options.clock.monotonicMs() - failure.sinceMs < PROBLEM_AFTER_MS) return null;
    const advice = this.#isOfQueue
      ? "repair the job queue's state topic, which db.queue creates and configures"
      : "repair the queue, or name another in the group's errors.deadletterqueue.topic.name";
    const reason = `the dead letters of group ${groupId} cannot be written (${failure.reason}): ${advice}`;
    return { kind: "dead_letters_wait", reason, topic, partition };
  }

  add(ranges: readonly DeadRange[]): void {
    const wasIdle = this.isIdle;
    for (const range of ranges) this.#waiting.push(range);
    if (!wasIdle || this.isIdle) return;
    this.#options.busy.add(this);
    void this.#run();
  }

  stop(): void {
    this.#lifetime.stop();
    this.#options.busy.delete(this);
  }

  async #run(): Promise<void> {
    const { busy, clock, counts, onDone } = this.#options;
    for (let pauseMs = PAUSE_MS_MIN; !this.#lifetime.isStopped;) {
      let count: number;
      try {
        count = await this.#writeSome();
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        counts.retries++;
        this.#failure = { sinceMs: this.#failure?.sinceMs ?? clock.monotonicMs(), reason: error.message };
        this.#log("warn", "dead letters could not be written; retrying", error.message);
        await this.#lifetime.sleep(pauseMs);
        pauseMs = nextBackoffMs(pauseMs, PAUSE_MS_MIN, PAUSE_MS_MAX);
        continue;
      }
      [pauseMs, this.#failure] = [PAUSE_MS_MIN, null];
      if (this.#lifetime.isStopped) return;
      onDone(this.#take(count));
      if (this.isIdle) return void busy.delete(this);
    }
  }

  /** Resolves to the number of waiting records that are dealt with. Rejects with KafkaError to be called again. */
  async #writeSome(): Promise<number> {
    const { counts, partition, store } = this.#options;
    const { first, last } = this.#waiting[0]!;
    const deletedCount = Math.min(last + 1, partition.log.logStartOffset) - first;
    if (this.#isOfQueue && deletedCount > 0) return deletedCount;
    let destination = destinationOf(store.image, store.config, this.#source);
    if (destination.kind === "create") {
      const refusal = await this.#create(destination.name);
      if (refusal !== null) return this.#drop(Infinity, refusal);
      destination = destinationOf(store.image, store.config, this.#source);
    }
    if (destination.kind === "refused") return this.#drop(Infinity, destination.reason);
    if (destination.kind === "create") throw partitionError(destination.name, 0, ErrorCode.LEADER_NOT_AVAILABLE);
    const letters = await this.#nextLetters(destination.topic, destination.copiesRecords);
    if (this.#lifetime.isStopped) return 0;
    try {
      await this.#append(destination.topic, letters);
    } catch (error) {
      if (!(error instanceof KafkaError) || isRetriable(error.errorCode)) throw error;
      return this.#drop(letters.length, error.message);
    }
    counts.written += letters.length;
    return letters.length;
  }

  /** Resolves to the reason if the topic cannot be created as the cluster is configured. */
  async #create(name: string): Promise<string | null> {
    const configs = [
      { name: DEAD_LETTER_TOPIC_CONFIG, value: "true" },
      { name: "message.timestamp.type", value: "CreateTime" },
    ];
    const topic = { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs };
    const { errorCode, errorMessage } = (await this.#options.store.createTopics([topic], { validateOnly: false }))[0]!;
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return null;
    const text = `${name} cannot be created: ${errorMessage ?? errorCode}`;
    // Too few brokers are a passing state too.
    const mayPass = isRetriable(errorCode) || errorCode === ErrorCode.INVALID_REPLICATION_FACTOR;
    if (mayPass) throw new KafkaError(errorCode, text);
    return text;
  }

  /** The first waiting records, as many as fit into one batch of the topic. */
  async #nextLetters(topic: TopicImage, copiesRecords: boolean): Promise<RecordInput[]> {
    const { clock, codecs, partition, store } = this.#options;
    const { cleanupPolicy, maxMessageBytes } = store.config.logConfig(ownTopicConfigs(store.image, topic));
    const room = maxMessageBytes - BATCH_HEADER_BYTES;
    const needsKeys = cleanupPolicy.includes("compact");
    const originals = copiesRecords ? new OriginalRecords(partition, codecs) : null;
    const letters: RecordInput[] = [];
    let bytes = 0;
    for (const range of this.#waiting) {
      for (let offset = range.first; offset <= range.last; offset++) {
        const original = originals && (await originals.at(offset));
        let letter: RecordInput;
        if (!this.#isOfQueue) {
          letter = deadLetter(this.#source, range, offset, original);
          // The headers still say where the record is.
          if (sizeOfRecord(letter, 0) > room) letter = deadLetter(this.#source, range, offset, null);
        } else if (original !== null) letter = deadJob(this.#source, range, original, clock.wallMs());
        else if (letters.length > 0) return letters;
        else throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `the job at offset ${offset} cannot be read`);
        // The topic rejects a whole batch for one letter without a key.
        if (needsKeys && letters.length > 0 && (letter.key === null) !== (letters[0]!.key === null)) return letters;
        bytes += sizeOfRecord(letter, letters.length);
        if (letters.length > 0 && bytes > Math.min(room, BATCH_BYTES)) return letters;
        if (letters.push(letter) === LETTERS_PER_BATCH) return letters;
      }
    }
    return letters;
  }

  async #append(topic: TopicImage, letters: readonly RecordInput[]): Promise<void> {
    const { clock, store } = this.#options;
    const index = this.#isOfQueue ? 0 : this.#source.partition % topic.partitions.length;
    const { leader } = topic.partitions[index]!;
    const records = plainBatch(letters, clock.wallMs(), scans().crc32c);
    if (store.peers !== null && leader !== store.nodeId && leader >= 0) {
      return appendThere(store.peers, { topic, index }, records, "dead letters");
    }
    const partition = store.partitions.findById(topic.id, index);
    if (partition?.isLed !== true) throw partitionError(topic.name, index, ErrorCode.LEADER_NOT_AVAILABLE);
    return appendHere(clock, partition, () => partition.appendInOrder([records], null, true));
  }

  #drop(countMax: number, reason: string): number {
    if (this.#isOfQueue) throw new KafkaError(ErrorCode.INVALID_CONFIG, reason);
    const count = Math.min(countMax, this.pendingCount);
    this.#options.counts.dropped += count;
    this.#log("error", "a share group archived records without writing them to its dead-letter queue", reason);
    return count;
  }

  /** Removes the first `count` waiting records. */
  #take(count: number): DeadRange[] {
    const taken: DeadRange[] = [];
    for (let left = count; left > 0;) {
      const range = this.#waiting[0]!;
      const last = Math.min(range.last, range.first + left - 1) as Offset;
      taken.push({ ...range, last });
      left -= last - range.first + 1;
      if (last === range.last) this.#waiting.shift();
      else this.#waiting[0] = { ...range, first: (last + 1) as Offset };
    }
    return taken;
  }

  #log(level: "warn" | "error", text: string, reason: string): void {
    if (this.#lifetime.isStopped) return;
    const { groupId: group, partition, topic } = this.#source;
    this.#options.logger[level](text, { group, topic, partition, offset: this.#waiting[0]!.first, reason });
  }
}
