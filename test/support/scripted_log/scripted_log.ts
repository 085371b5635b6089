/** One log on a simulated disk, in which nothing happens until a script says so. */
import { expect } from "bun:test";
import { LOG_CONFIG_DEFAULTS } from "../../../engine/core/config/log_config.ts";
import { DiskFault, KafkaError } from "../../../engine/core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../../engine/core/model/offsets.ts";
import { attempt } from "../../../engine/io/file_steps.ts";
import { Journal } from "../../../engine/storage/journal/journal.ts";
import { JointCommit } from "../../../engine/storage/log/write/joint_commit.ts";
import type { Log } from "../../../engine/storage/log/log.ts";
import { truncateFiles } from "../../../engine/storage/log/truncate_files.ts";
import { createLogEnvironment } from "../../../engine/storage/segment/log_environment.ts";
import type { LogEnvironment } from "../../../engine/storage/segment/log_environment.ts";
import * as harness from "../log_harness.ts";
import { ManualClock } from "../manual_clock.ts";
import type { SimulatedDisk } from "../simulated/disk_simulated.ts";
import { LogModel, PRODUCER_ID } from "./model.ts";
import type { Batch } from "./model.ts";

export interface Setting {
  readonly io: "inline" | "threads";
  readonly fsync: "own" | "journal";
  readonly mode: "commit" | "os";
}

export type Step =
  | "append"
  /** A batch that is written without staging. It also begins a leader epoch. */
  | "append large"
  /** The producer sends its last batch again. */
  | "retry"
  /** One batch for this log and one for another, in a joint commit. */
  | "append jointly"
  | "end tick"
  /** The I/O threads finish all but the next write of a batch, if they have had one. */
  | "write"
  | "fsync"
  /** The next write to a segment fails. */
  | "fill disk"
  | "fail fsync"
  | "roll"
  | "change mode"
  /** Closes the log, removes its last batch and opens it again. */
  | "truncate"
  | "close"
  | "discard";

const LARGE_BYTES = 300;
const OTHER_DIR = `${harness.DATA_DIR}/other-0`;
const ROUNDS_MAX = 200;

/** Resolves when no microtask is left. */
const quiet = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function unlessExpected(error: unknown): void {
  if (!(error instanceof KafkaError)) throw error;
}

export class ScriptedLog {
  readonly model = new LogModel();
  readonly disk = harness.simulatedDisk();
  log: Log;
  readonly #setting: Setting;
  readonly #clock = new ManualClock(harness.NOW);
  readonly #environment: LogEnvironment;
  readonly #threadCalls: (() => void)[] = [];
  /** The batches of this log that have a twin in the other one, which has no others. */
  readonly #jointBatches: Batch[] = [];
  #other: Log | null = null;
  #mode: Setting["mode"];
  #epoch = 0;
  #appendCount = 0;
  #batchWrites = 0;
  #pendingCount = 0;
  #isFull = false;
  #failsFsync = false;
  #isTickOpen = false;

  constructor(setting: Setting) {
    const { disk } = this;
    const shared = { disk, clock: this.#clock, random: harness.noRandom };
    const journal = { ...shared, dir: harness.DATA_DIR, settings: harness.EAGER_JOURNAL };
    this.#setting = setting;
    this.#mode = setting.mode;
    this.#environment = createLogEnvironment({
      ...shared,
      codecs: harness.codecs,
      thresholds: { stagedBatchBytesMax: LARGE_BYTES },
      unrememberedBytesMax: 8_000,
      ...(setting.fsync === "journal" && { syncer: new Journal(journal) }),
    });
    if (setting.io === "threads") disk.whileWorking = () => new Promise((resolve) => this.#threadCalls.push(resolve));
    disk.useThreads();
    disk.holdSyncs = true;
    disk.plan = ({ kind, path }) => {
      if (kind === "sync" && this.#failsFsync) return "EIO";
      if (kind !== "write" || !path.startsWith(harness.LOG_DIR) || !path.endsWith(".log")) return "go";
      this.#batchWrites++;
      if (!this.#isFull) return "go";
      this.#isFull = false;
      this.model.mayUndo = this.model.mayFail = true;
      return "ENOSPC";
    };
    this.log = this.#open(false);
  }

  /** The steps that can make a difference now. */
  get nextSteps(): Step[] {
    const { disk, log, model } = this;
    const isUp = log.isOpen && disk.fault === null;
    const steps: Record<Step, boolean> = {
      append: isUp,
      "append large": isUp,
      retry: isUp && model.batches.at(-1)?.outcome === "pending",
      "append jointly": isUp && this.#setting.fsync === "journal" && this.#mode === "commit",
      "end tick": this.#isTickOpen,
      write: this.#threadCalls.length > 0,
      fsync: disk.heldSyncs > 0,
      "fill disk": isUp && !this.#isFull,
      "fail fsync": disk.heldSyncs > 0 && disk.fault === null,
      roll: isUp && log.activeBytes > 0,
      "change mode": isUp,
      truncate: isUp && model.endOffset > 0,
      close: log.isOpen,
      discard: log.isOpen && this.#pendingCount > 0,
    };
    return (Object.keys(steps) as Step[]).filter((step) => steps[step]);
  }

  get state(): string {
    const { logEndOffset, stableOffset, syncedOffset, writtenOffset } = this.log;
    const acked = this.model.batches.filter(({ outcome }) => outcome === "acked").length;
    return `end ${logEndOffset} written ${writtenOffset} synced ${syncedOffset} stable ${stableOffset} acked ${acked}`;
  }

  async run(step: Step): Promise<void> {
    await this.#take(step);
    await quiet();
    this.model.check(this.log);
    this.model.mayUndo = this.#failsFsync;
  }

  /** Lets everything that has begun come to its end. */
  async drain(): Promise<void> {
    await this.#driveUntil(() => this.#pendingCount === 0 && this.#threadCalls.length + this.disk.heldSyncs === 0);
    this.model.check(this.log);
  }

  /** Checks what a crash would leave now, and then that every append ends and a shutdown keeps all. */
  async finish(): Promise<void> {
    this.#checkCrash(this.disk.kill(), "kill");
    this.#checkCrash(this.disk.crash({}), "power cut");
    await this.drain();
    if (!this.log.isOpen || !(await this.#close())) return this.#checkCrash(this.disk.crash({}), "power cut");
    this.model.check(this.log);
    const { log } = harness.openLog({ disk: this.disk.crash({}), journal: true });
    expect<number>(log.logEndOffset).toBe(this.model.endOffset);
    this.model.checkContent(log, log.logEndOffset);
  }

  async #take(step: Step): Promise<void> {
    const { disk, log, model } = this;
    switch (step) {
      case "append":
        return void this.#append(80);
      case "append large":
        this.#epoch++;
        return void this.#append(LARGE_BYTES + 10);
      case "retry":
        return this.#retry();
      case "append jointly":
        return this.#appendJointly();
      case "end tick":
        this.#isTickOpen = false;
        return this.#clock.endTick();
      case "write":
        return this.#write();
      case "fail fsync":
        this.#failsFsync = model.mayFail = model.mayUndo = true;
        return disk.releaseSyncs();
      case "fsync":
        return disk.releaseSyncs();
      case "fill disk":
        return void (this.#isFull = true);
      case "roll":
        this.#isTickOpen = true;
        return void attempt(() => log.roll(), unlessExpected);
      case "change mode":
        this.#mode = this.#mode === "os" ? "commit" : "os";
        for (const batch of model.batches) batch.needsFsync &&= batch.outcome !== "pending";
        return log.configure({ ...LOG_CONFIG_DEFAULTS, flushMode: this.#mode });
      case "truncate":
        return this.#reopen(1);
      case "close":
        return this.#reopen(0);
      case "discard":
        model.mayFail = model.mayUndo = true;
        return log.withdraw();
    }
  }

  #open(cleanStop: boolean, recoveryPoint = 0): Log {
    const config = { flushMode: this.#mode };
    return harness.openLog({ disk: this.disk, environment: this.#environment, config, cleanStop, recoveryPoint }).log;
  }

  #append(size: number): Batch | null {
    const { model } = this;
    const offset = model.endOffset;
    const value = `${this.#appendCount++}`.padEnd(size - 70, ".");
    const bytes = harness.makeBatch([value], { producerId: PRODUCER_ID, baseSequence: offset });
    const result = harness.append(this.log, bytes, "client", this.#epoch);
    this.#isTickOpen = true;
    if (!result.ok) {
      expect(model.mayFail).toBe(true);
      return null;
    }
    expect<unknown>([result.baseOffset, result.duplicate]).toEqual([offset, false]);
    const batch: Batch = { offset, epoch: this.#epoch, bytes, needsFsync: this.#mode === "commit", outcome: "pending" };
    model.batches.push(batch);
    this.#follow(result.settled, batch);
    return batch;
  }

  #follow(settled: Promise<void>, batch: Batch): void {
    const end = (outcome: Batch["outcome"]) => {
      this.#pendingCount--;
      // An ack counts whether the original or a retry gets it.
      if (batch.outcome !== "acked") batch.outcome = outcome;
    };
    this.#pendingCount++;
    settled.then(
      () => end("acked"),
      () => end("failed"),
    );
  }

  #retry(): void {
    const batch = this.model.batches.at(-1)!;
    const result = harness.appended(this.log, batch.bytes.slice().fill(0, 0, 8), "client", this.#epoch);
    expect<unknown>([result.baseOffset, result.duplicate]).toEqual([batch.offset, true]);
    this.#follow(result.settled, batch);
  }

  #appendJointly(): void {
    const opening = { disk: this.disk, environment: this.#environment, dir: OTHER_DIR, topic: "other" };
    const logs = [this.log, (this.#other ??= harness.openLog({ ...opening, config: { flushMode: "commit" } }).log)];
    try {
      for (const log of logs) log.appender.prepareJoint(200, harness.NOW, this.#epoch as LeaderEpoch, "client");
    } catch (error) {
      return unlessExpected(error);
    }
    if (this.log.logEndOffset < this.model.endOffset) return;
    const joint = new JointCommit(this.#environment.syncer.joint!);
    joint.done.catch(unlessExpected);
    joint.append(() => {
      for (const log of logs) log.appender.join(joint);
      this.#jointBatches.push(this.#append(80)!);
      harness.appended(logs[1]!, harness.makeBatch([`${this.#jointBatches.length - 1}`]), "client", this.#epoch);
    });
    queueMicrotask(() => joint.seal());
  }

  async #write(): Promise<void> {
    for (const before = this.#batchWrites; this.#threadCalls.length > 0 && this.#batchWrites === before;) {
      this.#threadCalls.shift()!();
      await quiet();
    }
  }

  async #driveUntil(isDone: () => boolean): Promise<void> {
    for (let round = 0; round === 0 || !isDone(); round++) {
      if (round === ROUNDS_MAX) throw new Error("the log makes no progress");
      this.#clock.endTick();
      for (const resume of this.#threadCalls.splice(0)) resume();
      this.disk.releaseSyncs();
      await quiet();
      // Only timers are left, such as the one that retries an fsync after a failed write.
      if (this.#threadCalls.length + this.disk.heldSyncs === 0 && !isDone()) this.#clock.advance(100);
    }
    this.#isTickOpen = false;
  }

  /** Resolves to false if `work` has failed. */
  async #drive(work: Promise<unknown>): Promise<boolean> {
    let outcome: unknown = "pending";
    work.then(
      () => (outcome = "done"),
      (error) => (outcome = error),
    );
    await this.#driveUntil(() => outcome !== "pending");
    if (outcome === "done") return true;
    expect([outcome instanceof DiskFault, this.model.mayFail]).toEqual([true, true]);
    return false;
  }

  #close(): Promise<boolean> {
    return this.#drive(this.log.close());
  }

  async #reopen(removedCount: number): Promise<void> {
    const { disk, model } = this;
    if (!(await this.#close()) || disk.fault !== null) return;
    model.check(this.log);
    expect(model.batches.filter(({ outcome }) => outcome === "pending")).toEqual([]);
    const endOffset = Math.max(0, model.endOffset - removedCount);
    if (removedCount > 0) {
      const { scanner, syncer } = this.#environment;
      const truncating = syncer.retire().then(() => truncateFiles(disk, scanner, harness.LOG_DIR, endOffset as Offset));
      if (!(await this.#drive(truncating))) return;
      for (const batch of model.batches.slice(endOffset)) batch.isTruncated = true;
    }
    // Recovery rewrites files, and a fault there fails the start.
    const isFull = this.#isFull;
    this.#isFull = false;
    this.log = this.#open(removedCount === 0, endOffset);
    this.#isFull = isFull;
    model.reopened(endOffset);
  }

  #checkCrash(disk: SimulatedDisk, crash: "kill" | "power cut"): void {
    const { model } = this;
    const { environment, log } = harness.openLog({ disk, journal: true });
    expect(log.logEndOffset).toBeGreaterThanOrEqual(model.promisedBelow(crash));
    // Beyond that may lie a batch that was undone, and whose removal was not durable yet.
    model.checkContent(log, model.promisedBelow(crash));
    if (this.#other === null) return;
    const stored = harness.readBatches(log, log.logEndOffset).map(({ bytes }) => bytes);
    const twins = harness.readValues(harness.openLog({ disk, environment, dir: OTHER_DIR, topic: "other" }).log);
    for (const [at, { bytes, isTruncated }] of this.#jointBatches.entries()) {
      const isStored = stored.some((each) => Buffer.compare(each, bytes) === 0);
      if (isTruncated !== true) expect([at, isStored]).toEqual([at, twins.includes(`${at}`)]);
    }
  }
}
