/**
 * Random work on one log against a model of what must be in it, with what goes wrong in between: the disk
 * is full for a while, the process is killed, the power is cut. After each step everything that readers and
 * producers can tell is compared. A failure names its seed and the steps that led there.
 *
 * log_property.test.ts reopens in the middle of a tick; here each step ends settled, and so the model knows
 * exactly what is there, also after a fault. With I/O threads, one step has many things under way at once.
 */
import { describe, expect, test } from "bun:test";
import type { Disk } from "../../../../engine/io/disk.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import type { DiskPoint, DiskPointKind, PointOutcome } from "../../../support/simulated/disk_simulated_point.ts";
import { replayJournal } from "../../../../engine/storage/journal/journal_replay.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import {
  PARTITION_METADATA_FILE,
  formatPartitionMetadata,
  parsePartitionMetadata,
} from "../../../../engine/storage/log/partition_metadata.ts";
import { AbortedProducers } from "../../../../engine/core/model/aborted_producers.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { Chance } from "../../../support/chance.ts";
import { crashVariants } from "../../../support/crash_states.ts";
import {
  DATA_DIR,
  LOG_DIR,
  TOPIC_ID,
  append,
  logProblems,
  makeBatch,
  marker,
  microtasks,
  openLog,
  readBatches,
} from "../../../support/log_harness.ts";
import type { OpenedLog, Opening } from "../../../support/log_harness.ts";

const FIRST_SEEDS = 50;
/** Each failed once. They do again only while the draws of chance keep their order: new ones come last. */
const SEEDS_WITH_HISTORY = [
  61, // a rollback before the first write cut off the index of aborted transactions
  65, // a check wanted an entry for a transaction that was aborted before the log start
  110, // and sequences and open transactions from there in a snapshot
  118, // a segment that was sealed just before a kill was not synced
  427, // the name of the first index of aborted transactions was not synced
  1075, // nor was that index when the marker of an aborted transaction was taken back
];
const SEEDS = [...Array(FIRST_SEEDS).keys(), ...SEEDS_WITH_HISTORY];

const STEPS_PER_SEED = 120;
/** How many steps a failure tells. */
const STEPS_TOLD = 8;

const NO_PRODUCER = -1;
const IDEMPOTENT_PRODUCER = 1;
const TRANSACTIONAL_PRODUCERS = [2, 3, 4];
const PRODUCERS = [NO_PRODUCER, IDEMPOTENT_PRODUCER, ...TRANSACTIONAL_PRODUCERS];

/** How often each kind of step comes, in a hundred. */
const SHARES = {
  append: 67,
  roll: 4,
  retain: 4,
  deleteRecords: 2,
  checkpoint: 4,
  tidy: 4,
  stop: 6,
  kill: 3,
  cutPower: 6,
} as const;
type Action = keyof typeof SHARES;
const ACTIONS = (Object.keys(SHARES) as Action[])
  .flatMap((action) => Array<Action>(SHARES[action]).fill(action));

/** What a full disk refuses. */
const NEEDS_SPACE: readonly DiskPointKind[] = ["write", "allocate", "name"];

/** Enough for a sync that goes through the journal and has another one after it. */
const TICKS_TO_SETTLE = 3;

interface Sent {
  readonly bytes: Uint8Array;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly producerId: number;
  readonly kind: "data" | "commit" | "abort";
  /** Of the producer's next batch. */
  readonly nextSequence: number;
  outcome: "pending" | "stored" | "failed";
}

/** What must be there: all that was acknowledged, in order, and how the transactions ended. */
class Model {
  #sent: Sent[] = [];
  readonly #failed: Sent[] = [];

  get endOffset(): number {
    return (this.#sent.at(-1)?.lastOffset ?? -1) + 1;
  }

  add(sent: Sent): void {
    this.#sent.push(sent);
  }

  settle(): void {
    expect(this.#sent.filter(({ outcome }) => outcome === "pending")).toEqual([]);
    this.dropFailed();
  }

  /** What failed is as if it had never been sent. */
  dropFailed(): void {
    this.#failed.push(...this.#sent.filter(({ outcome }) => outcome === "failed"));
    this.#sent = this.#sent.filter(({ outcome }) => outcome !== "failed");
  }

  /**
   * Except after a power cut: its bytes were taken back, but the device may not have heard of that. Then it
   * may follow what was acknowledged, never replace it.
   */
  bringBack(bytes: Uint8Array): void {
    const sent = this.#failed.find((each) => Buffer.compare(each.bytes, bytes) === 0);
    if (sent === undefined) throw new Error(`nobody sent what is at ${this.endOffset}`);
    this.#sent.push({ ...sent, outcome: "stored" });
  }

  keptFrom(startOffset: number): Sent[] {
    return this.#sent.filter(({ lastOffset }) => lastOffset >= startOffset);
  }

  hasOpenTransaction(producerId: number): boolean {
    const last = this.#sent.findLast((each) => each.producerId === producerId);
    return TRANSACTIONAL_PRODUCERS.includes(producerId) && last?.kind === "data";
  }

  /** Batches of data by what became of their transactions; without one they count as committed. */
  dataFrom(startOffset: number): Record<"committed" | "aborted" | "open", number[]> {
    const found = { committed: [] as number[], aborted: [] as number[], open: [] as number[] };
    const ends = new Map<number, "committed" | "aborted">();
    for (const { baseOffset, kind, producerId } of this.keptFrom(startOffset).reverse()) {
      if (kind !== "data") ends.set(producerId, kind === "abort" ? "aborted" : "committed");
      else if (!TRANSACTIONAL_PRODUCERS.includes(producerId)) found.committed.unshift(baseOffset);
      else found[ends.get(producerId) ?? "open"].unshift(baseOffset);
    }
    return found;
  }

  /** By producer, of those that have data left: the log may forget the others. */
  nextSequences(startOffset: number): Map<number, number> {
    const data = this.keptFrom(startOffset)
      .filter(({ kind, producerId }) => kind === "data" && producerId !== NO_PRODUCER);
    return new Map(data.map(({ nextSequence, producerId }) => [producerId, nextSequence]));
  }
}

function nextSequencesOf(log: Log): Map<number, number> {
  return new Map(log.producers.activeProducers().map((each) => [each.producerId, each.lastSequence + 1]));
}

/** The log holds what the model does, and tells the same of it. */
function compare(log: Log, model: Model): void {
  compareBatches(log, model);
  compareTransactions(log, model);
  const nextSequences = nextSequencesOf(log);
  for (const [producerId, nextSequence] of model.nextSequences(log.logStartOffset)) {
    expect([producerId, nextSequences.get(producerId)]).toEqual([producerId, nextSequence]);
  }
}

function compareBatches(log: Log, model: Model): void {
  const stored = readBatches(log);
  const kept = model.keptFrom(log.logStartOffset);
  expect(stored.map(({ baseOffset }) => baseOffset)).toEqual(kept.map(({ baseOffset }) => baseOffset));
  expect(stored.filter(({ bytes }, index) => Buffer.compare(bytes, kept[index]!.bytes) !== 0)).toEqual([]);
  expect(log.logEndOffset as number).toBe(model.endOffset);
}

function compareTransactions(log: Log, model: Model): void {
  const start = log.logStartOffset;
  const { committed, open } = model.dataFrom(start);
  const aborted = new AbortedProducers(log.abortedTransactions(start, log.logEndOffset));
  const readable = readBatches(log)
    .filter(({ bytes }) => !aborted.covers(bytes, { start: 0, end: bytes.length }));
  const expected = [...committed, ...open].sort((one, other) => one - other);
  expect(readable.map(({ baseOffset }) => baseOffset)).toEqual(expected);

  // The oldest may have lost its first batches: then readers wait for no less than what is left of it.
  if (open.length > 0) expect(log.firstUnstableOffset ?? Infinity).toBeLessThanOrEqual(open[0]!);
  else if (!TRANSACTIONAL_PRODUCERS.some((each) => model.hasOpenTransaction(each))) {
    expect(log.firstUnstableOffset).toBe(null);
  }
}

/** What a data directory does before it opens a log: replays the journal, mends the topic's id. */
function prepareLikeDirectory(disk: Disk): void {
  replayJournal(disk, DATA_DIR);
  if (!disk.isDirectory(LOG_DIR)) return;
  const path = `${LOG_DIR}/${PARTITION_METADATA_FILE}`;
  const stored = disk.readAll(path);
  if (stored !== null && parsePartitionMetadata(stored).ok) return;
  disk.replaceFile(path, formatPartitionMetadata({ topicId: TOPIC_ID }));
}

/** A log and what is done to it. */
class World {
  /** For whoever reads of a failure. */
  readonly steps: string[] = [];
  readonly #chance: Chance;
  readonly #config: Partial<LogConfig>;
  readonly #hasLargeSegments: boolean;
  readonly #journal: boolean;
  readonly #unrememberedBytesMax: number;
  readonly #model = new Model();
  #opened: OpenedLog;
  /** The share of what needs space that fails. */
  #fullness = 0;
  /** A write of what was held in memory may have failed: it is tried again after a while. */
  #hasRefusedTail = false;

  /** The calls that I/O threads have been given; null: there are no threads. */
  readonly #calls: (() => void)[] | null;

  constructor(seed: number, hasThreads: boolean) {
    this.#calls = hasThreads ? [] : null;
    const chance = new Chance(seed);
    this.#chance = chance;
    this.#hasLargeSegments = chance.is(0.5);
    this.#config = {
      flushMode: chance.one(["commit", "os"]),
      segmentBytes: this.#hasLargeSegments ? 70_000 : 2_000 + chance.below(4_000),
      indexIntervalBytes: chance.below(600),
      segmentIndexBytes: 120 + chance.below(2_000),
      fileDeleteDelayMs: 10,
      retentionBytes: chance.one([-1, -1, 8_000]),
    };
    this.#journal = chance.is(0.5);
    this.#unrememberedBytesMax = chance.one([Infinity, chance.below(20_000)]);
    this.#opened = this.#open({});
  }

  async step(): Promise<void> {
    const action = this.#chance.one(ACTIONS);
    this.#fullness = this.#chance.is(0.25) ? 0.1 + 0.6 * this.#chance.next() : 0;
    this.steps.push(this.#fullness > 0 ? `${action} (disk full)` : action);
    await this[action]();
    this.#fullness = 0;
    compare(this.#opened.log, this.#model);
  }

  /** Ends with a clean stop, after which the verifier has nothing to say. */
  async end(): Promise<void> {
    this.steps.push("end");
    await this.stop();
    expect(logProblems(this.#opened.disk)).toEqual([]);
  }

  async append(): Promise<void> {
    if (this.#calls !== null) return this.#overlap();
    for (let left = 1 + this.#chance.below(4); left > 0; left--) {
      if (!this.#appendOne()) break; // and what was staged before it may fail, too
    }
    await this.#settle();
  }

  /** Appends and upkeep while the threads go on a call at a time. */
  async #overlap(): Promise<void> {
    const { clock, log } = this.#opened;
    const upkeep = [
      () => log.roll(),
      () => log.upkeep.checkpoint(),
      () => log.flush(),
      () => log.retention.enforce(clock.wallMs(), log.stableOffset, 2),
      () => log.deleteRecordsBefore(this.#chance.below(log.stableOffset + 1) as Offset),
      () => this.#tidy(),
    ];
    const running: Promise<boolean>[] = [];
    for (let left = 1 + this.#chance.below(12); left > 0; left--) {
      if (this.#chance.is(0.2)) running.push(this.#attempt(this.#chance.one(upkeep)));
      else this.#appendOne();
      if (this.#chance.is(0.4)) clock.endTick();
      for (let calls = this.#chance.below(4); calls >= 0; calls--) {
        await microtasks();
        if (calls > 0) this.#endOneCall();
      }
      this.#model.dropFailed();
      expect<number>(log.logEndOffset).toBe(this.#model.endOffset);
    }
    await this.#finish(Promise.all(running));
  }

  #endOneCall(): void {
    if (this.#calls?.length) this.#calls.splice(this.#chance.below(this.#calls.length), 1)[0]!();
  }

  async roll(): Promise<void> {
    await this.#unlessFull(() => this.#opened.log.roll());
  }

  async retain(): Promise<void> {
    const { clock, log } = this.#opened;
    const countMax = 1 + this.#chance.below(3);
    await this.#unlessFull(() => log.retention.enforce(clock.wallMs(), log.stableOffset, countMax));
    clock.advance(this.#chance.below(30));
    await this.#settle();
  }

  async deleteRecords(): Promise<void> {
    const { log } = this.#opened;
    const offset = this.#chance.below(log.stableOffset + 1) as Offset;
    await this.#unlessFull(() => log.deleteRecordsBefore(offset));
  }

  async checkpoint(): Promise<void> {
    await this.#unlessFull(() => this.#opened.log.upkeep.checkpoint());
  }

  async tidy(): Promise<void> {
    await this.#unlessFull(() => this.#tidy());
  }

  /** The steps of tidy_logs.ts. */
  async #tidy(): Promise<void> {
    const { log } = this.#opened;
    const changes = await log.upkeep.tidyFiles();
    if (changes === null) return;
    await log.flush();
    await log.upkeep.tidyProducers(changes);
    await log.flush();
    log.upkeep.tidied(changes);
  }

  async stop(): Promise<void> {
    const { disk, log } = this.#opened;
    const cleanStop = await this.#unlessFull(() => log.close());
    this.#reopen(disk.kill(), { cleanStop });
  }

  kill(): void {
    this.#reopen(this.#opened.disk.kill(), { isRemembered: this.#chance.is(0.5) });
  }

  cutPower(): void {
    if (this.#config.flushMode !== "commit") return this.kill(); // mode "os" promises nothing here
    const { choice } = this.#chance.one(crashVariants(this.#chance.below(1_000_000)));
    this.#reopen(this.#opened.disk.crash(choice), {});
    const { log } = this.#opened;
    for (const { baseOffset, bytes } of readBatches(log)) {
      if (baseOffset >= this.#model.endOffset) this.#model.bringBack(bytes);
    }
  }

  /** False: the disk refused it. */
  #appendOne(): boolean {
    const { log } = this.#opened;
    const producerId = this.#chance.one(PRODUCERS);
    const isEnd = this.#model.hasOpenTransaction(producerId) && this.#chance.is(0.3);
    const kind = isEnd ? this.#chance.one(["commit", "abort"] as const) : "data";
    const baseSequence = nextSequencesOf(log).get(producerId) ?? 0;
    const values = this.#makeValues();
    const bytes = isEnd
      ? marker(producerId, 0, kind === "abort")
      : this.#makeData(values, producerId, baseSequence);
    const lent = bytes.slice();
    const result = append(log, lent, isEnd ? "coordinator" : "client");
    if (!result.ok) {
      expect(result).toMatchObject({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR });
      expect(this.#fullness).toBeGreaterThan(0);
      return false;
    }
    const { baseOffset, lastOffset, settled } = result;
    // A producer whose records were all deleted begins again at 0, and a recovery may remember its old batches.
    if (result.duplicate) {
      expect<number>(lastOffset).toBeLessThan(log.logStartOffset);
      return true;
    }
    const nextSequence = baseSequence + values.length;
    const sent: Sent = { bytes, baseOffset, lastOffset, producerId, kind, nextSequence, outcome: "pending" };
    this.#model.add(sent);
    // The array is the caller's again once the append is settled.
    bytes.set(lent);
    settled.then(() => lent.fill(7), () => {});
    settled.then(() => (sent.outcome = "stored"), () => (sent.outcome = "failed"));
    return true;
  }

  #makeValues(): string[] {
    const isLarge = this.#hasLargeSegments && this.#chance.is(0.2); // too large to be staged
    const lengthBound = isLarge ? 20_000 : 200;
    const count = 1 + this.#chance.below(3);
    return Array.from({ length: count }, () => "x".repeat(this.#chance.below(lengthBound)));
  }

  #makeData(values: readonly string[], producerId: number, baseSequence: number): Uint8Array {
    if (producerId === NO_PRODUCER) return makeBatch(values);
    const attributes = TRANSACTIONAL_PRODUCERS.includes(producerId) ? TRANSACTIONAL_BIT : 0;
    return makeBatch(values, { producerId, baseSequence, attributes });
  }

  /** Whether it could be done. */
  #unlessFull(act: () => unknown): Promise<boolean> {
    return this.#finish(this.#attempt(act));
  }

  async #attempt(act: () => unknown): Promise<boolean> {
    try {
      await act();
      return true;
    } catch (error) {
      if (this.#fullness > 0 && error instanceof DiskFault) return false;
      throw error;
    }
  }

  async #finish<Result>(work: Promise<Result>): Promise<Result> {
    work.catch(() => {});
    if (this.#calls !== null) await this.#settle();
    const result = await work;
    await this.#settle();
    return result;
  }

  async #settle(): Promise<void> {
    for (let tick = 0; tick < TICKS_TO_SETTLE; tick++) {
      this.#opened.clock.endTick();
      await microtasks();
      if (this.#calls?.length) tick = -1;
      this.#endOneCall();
      if (!this.#hasRefusedTail || tick < TICKS_TO_SETTLE - 1) continue;
      this.#hasRefusedTail = false;
      this.#opened.clock.advance(100);
      tick = -1;
    }
    this.#model.settle();
    expect(this.#opened.disk.fault).toBe(null);
  }

  #reopen(disk: SimulatedDisk, how: { readonly cleanStop?: boolean; readonly isRemembered?: boolean }): void {
    const { logStartOffset, recoveryPoint } = this.#opened.log;
    this.#fullness = 0;
    this.#opened = this.#open({ disk, logStartOffset, recoveryPoint, ...how });
  }

  #open(opening: Opening): OpenedLog {
    if (opening.disk !== undefined) prepareLikeDirectory(opening.disk);
    const opened = openLog({
      config: this.#config,
      journal: this.#journal,
      unrememberedBytesMax: this.#unrememberedBytesMax,
      ...opening,
    });
    opened.disk.plan = (point) => this.#outcomeOf(point);
    const calls = this.#calls;
    if (calls === null) return opened;
    opened.disk.whileWorking = () => (this.#chance.is(0.2) ? null : new Promise((resolve) => calls.push(resolve)));
    opened.disk.useThreads();
    return opened;
  }

  #outcomeOf({ kind }: DiskPoint): PointOutcome {
    if (this.#fullness === 0 || !NEEDS_SPACE.includes(kind) || !this.#chance.is(this.#fullness)) return "go";
    this.#hasRefusedTail ||= this.#opened.log.isPartlyInMemory;
    return kind === "write" && this.#chance.is(0.6) ? "short" : "ENOSPC";
  }
}

async function run(seed: number, hasThreads: boolean): Promise<void> {
  const world = new World(seed, hasThreads);
  try {
    for (let step = 0; step < STEPS_PER_SEED; step++) await world.step();
    await world.end();
  } catch (error) {
    const last = world.steps.slice(-STEPS_TOLD).join(", ");
    throw new Error(`seed ${seed}, step ${world.steps.length}: ${last}`, { cause: error });
  }
}

describe("a log is what its model says, whatever happens", () => {
  test.each(SEEDS)("seed %d", (seed) => run(seed, false));
  test.each([...Array(Number(process.env["MILLRACE_ROUNDS"] ?? 30)).keys()])("seed %d with I/O threads", (seed) => run(seed, true));
});
