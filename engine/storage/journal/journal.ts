import { assert } from "../../core/base/assert.ts";
import { probe } from "../../core/base/probes.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk, Soon } from "../../io/disk.ts";
import type { Random } from "../../io/random.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Problem } from "../../core/model/problem.ts";
import { JOURNAL_DIRECTORY } from "../log/directory_names.ts";
import { FileSyncer } from "../segment/syncer.ts";
import type {
  AppendedBytes, JointEntry, JointSyncer, Journaled, SyncJob, SyncRequest, SyncWaiter, Syncer, TailHolder,
} from "../segment/syncer.ts";
import { JournalBlock, roomForEntry } from "./journal_block.ts";
import { BLOCK_BYTES_MAX, BLOCK_HEADER_BYTES, PAGE_BYTES, pagesUpTo } from "./journal_format.ts";
import { JournalPair } from "./journal_pair.ts";
import { JournalUpkeep } from "./journal_upkeep.ts";
import { BlockFlight } from "./block_flight.ts";
import { COMMIT_RULES, firstPlan, planCommit } from "./commit_plan.ts";
import type { CommitPlan, CommitRules } from "./commit_plan.ts";
import { RoundTimer } from "./round_timer.ts";
import { hasRoom } from "../../io/volume/estimate.ts";
import type { VolumeEstimate } from "../../io/volume/estimate.ts";
import { WriteBehind } from "./write_behind.ts";
import { PINNED_BYTES_MIN } from "../../io/pins.ts";
import { SYNC_STAGE } from "../../io/disk_fault.ts";

export interface JournalSettings extends CommitRules {
  /**
   * How much one of the two files holds before the other has its turn. The more, the less often the files of
   * all logs must catch up, and the longer a start after a power loss takes.
   */
  readonly fileBytes: number;
  /**
   * How much it holds when the logs in the other file are slow to catch up: a thousand of them take a second,
   * for which everybody would have to wait (bench/load, "durable-1000p-16").
   */
  readonly fileBytesMax: number;
  /** On a distant volume, so much of each file is written before its first use. */
  readonly prefillBytesMax: number;
  /** After so long without use, the segments catch up. */
  readonly idleMs: number;
  /** Memory for what the segments do not have yet. */
  readonly heldBytesMax: number;
  /** Receive buffers that may be pinned for the same purpose, which saves a copy. Tails are written at half of it. */
  readonly pinnedBytesMax: number;
  /** A shorter piece of a batch is copied. */
  readonly pinnedFromBytes: number;
  /** A shorter segment is written at once: a held tail needs reserved blocks, and most logs are small. */
  readonly heldFromBytes: number;
  /** A held tail of this size is written without waiting for the sweep. */
  readonly pieceBytes: number;
  /** Less is not sent to a distant volume ahead of an fsync, because it counts as many requests for less. */
  readonly writeBackBytesMin: number;
  /** How long other processes may have to wait until a segment file has an acknowledged record. */
  readonly sweepMs: number;
  /** For tests: stands in for what the disk sees of its volume. */
  readonly volume?: { readonly estimate: VolumeEstimate };
}

export const JOURNAL_DEFAULTS: JournalSettings = {
  ...COMMIT_RULES,
  fileBytes: 64 << 20,
  fileBytesMax: 256 << 20,
  prefillBytesMax: 64 << 20,
  idleMs: 1_000,
  heldBytesMax: 16 << 20,
  pinnedBytesMax: 32 << 20,
  pinnedFromBytes: PINNED_BYTES_MIN,
  heldFromBytes: 32 * 1024,
  pieceBytes: 1 << 20,
  writeBackBytesMin: 256 * 1024,
  sweepMs: 200,
};

/** It takes the largest block. An embedded database's journal stays this short, like SQLite's. */
const SHORT_FILE_BYTES = 8 << 20;

export interface JournalOptions {
  readonly disk: Disk;
  /** The data directory. */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly settings?: Partial<JournalSettings>;
  /** See LogThresholds. */
  readonly sharedSyncMin?: number | undefined;
}

/** The job loses its tail if an earlier job of its log leaves the journal. */
interface WaitingJob extends SyncRequest {
  readonly tail: AppendedBytes;
}

/**
 * Journal: the Syncer of a data directory whose logs share their syncs. `planCommit` chooses the route.
 *
 *   appended, in memory or in the page cache:          orders-0   orders-1   payments-0
 *   copied into one block, written, synced once:       `------> | block | <------'
 *   acknowledged; later, file by file:                 orders-0   orders-1   payments-0   settled
 *
 * After a crash `replayJournal` writes what the journal has into the files of the logs, before anybody reads them.
 *
 * Invariants:
 *  N1  a job is answered "journal" only when its block and all earlier ones are synced, and their file's `logs` has
 *      its log
 *  N2  a file is void before it is written again, and no log needs it then
 *  N3  its directory exists, durably, before anything is answered "journal"; it goes at the close
 *  N4  what the journal cannot take (no room, a fault that does not latch) goes to the files
 *  N5  all entries that name a file are of one life of it: no log creates its files before `release`
 *  N6  the entries of a joint commit are in one block, and in their files before their logs settle
 *
 * Owner: one data directory. Concurrency: blocks overlap, but no task runs beside one. Errors: as a Syncer.
 */
export class Journal implements Syncer {
  readonly journaled: Journaled = { blocks: 0, entries: 0, bytes: 0, overlapping: 0, rounds: 0 };
  readonly joint: JointSyncer;
  readonly #options: JournalOptions;
  readonly #settings: JournalSettings;
  readonly #blockBytesMax: number;
  readonly #files: FileSyncer;
  readonly #writeBehind: WriteBehind;
  readonly #flight: BlockFlight;
  readonly #rounds: RoundTimer;
  readonly #upkeep: JournalUpkeep;
  #plan: CommitPlan;
  #waiting: WaitingJob[] = [];
  readonly #tasks: (() => Promise<void>)[] = [];
  #isInTask = false;
  #isAwake = false;
  /** Logs that have waited here, and sync their own files now. */
  #ownSyncs = 0;
  #spentBytes = 0;
  #pair: JournalPair | null = null;
  #isClosed = false;
  #isStopped = false;

  constructor(options: JournalOptions) {
    const { clock, dir, disk } = options;
    const settings = { ...JOURNAL_DEFAULTS, ...options.settings };
    const blockBytesMax = Math.min(BLOCK_BYTES_MAX, settings.fileBytes);
    const fittingBytes = blockBytesMax - BLOCK_HEADER_BYTES - roomForEntry(0);
    assert(settings.entryBytesMax <= fittingBytes, "an entry larger than a block", fittingBytes);
    this.#options = options;
    this.#settings = { ...settings, distantEntryBytesMax: Math.min(settings.distantEntryBytesMax, fittingBytes) };
    this.#blockBytesMax = blockBytesMax;
    this.#plan = firstPlan(this.#settings);
    const newBlock = (): JournalBlock => new JournalBlock(dir, blockBytesMax, settings.pinnedFromBytes);
    this.#flight = new BlockFlight(this.journaled, newBlock, this.#dispatch);
    this.#rounds = new RoundTimer(clock, () => clock.atEndOfTick(this.#dispatch));
    this.#upkeep = new JournalUpkeep({
      disk,
      clock,
      dir,
      settings,
      retire: () => this.retire(),
      alone: (task) => this.#alone(task),
      wantsPrefill: () => this.#volume.isDistant && hasRoom(this.#volume) && !this.#plan.isShort,
      freeBuffers: () => this.#flight.freeBuffers(),
    });
    this.#writeBehind = new WriteBehind(disk, clock, settings);
    this.#files = new FileSyncer(disk, clock, options.sharedSyncMin);
    this.joint = {
      jointBytesMax: blockBytesMax - BLOCK_HEADER_BYTES,
      commitJointly: (entries) => this.#alone(() => this.#commitJointly(entries)),
    };
  }

  /** Only in a node that serves: a program that embeds a log finds each of its records in the file. */
  holderFor(from: number, to: number): TailHolder | null {
    const isHeld = !this.#isClosed && to - from <= this.#plan.entryBytesMax && to >= this.#settings.heldFromBytes;
    return isHeld && this.#options.disk.hasThreads ? this.#writeBehind : null;
  }

  problems(): Iterable<Problem> {
    return this.#writeBehind.problems();
  }

  appended(bytes: number): void {
    this.#rounds.appended(bytes);
  }

  sync(job: SyncJob, waiter: SyncWaiter): void {
    if (!this.#isShared(job)) return this.#syncAlone(job, waiter);
    this.#waiting.push({ job, tail: job.tail!, waiter });
    this.#wake();
  }

  async retire(): Promise<void> {
    await this.#pair?.checkpointOther();
    await this.#alone(async () => {
      if (this.#pair?.current.isVoid === false) await this.#pair.turn();
    });
    await this.#pair?.checkpointOther();
  }

  async wipe(): Promise<void> {
    await this.#alone(async () => void (!this.#isClosed && (await this.#pair?.wipeWhenVoid())));
    await this.retire();
  }

  release(dir: string): Soon<void> {
    const isNamed = this.#pair?.names(dir) === true;
    if (!isNamed) return;
    if (this.#isStopped) throw this.#closedError();
    probe("new log waits for its predecessor's journal entries");
    return this.retire().then(() => this.release(dir));
  }

  async close(): Promise<void> {
    await this.#refuseJobs();
    await this.retire();
    await this.#alone(() => this.#remove());
    await this.#files.close();
  }

  stop(): Soon<void> {
    this.#isStopped = true;
    this.#files.stop();
    this.#writeBehind.stop();
    this.#pair?.stop();
    return this.#refuseJobs();
  }

  #refuseJobs(): Soon<void> {
    this.#isClosed = true;
    this.#rounds.stopGathering();
    this.#wake();
    return this.#upkeep.stop();
  }

  #closedError(): KafkaError {
    return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${this.#options.dir} is closed`);
  }

  // Routes

  get #volume(): VolumeEstimate {
    return (this.#settings.volume ?? this.#options.disk.volume).estimate;
  }

  #isShared({ tail }: SyncJob): boolean {
    return tail !== null && tail.to - tail.from <= this.#plan.entryBytesMax && !this.#isClosed;
  }

  /** Others that are due in this turn of the loop join. */
  #wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    void Promise.resolve().then(this.#awake);
  }

  readonly #awake = (): void => {
    this.#isAwake = false;
    this.#dispatch();
  };

  /** Runs `task` while no block is written. */
  #alone(task: () => Promise<void>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#tasks.push(() => task().then(resolve, reject));
    this.#wake();
    return promise;
  }

  /** Begins whatever can begin now. */
  readonly #dispatch = (): void => {
    while (!this.#isInTask) {
      if (this.#tasks.length > 0) return this.#flight.isEmpty ? void this.#runTask() : undefined;
      if (this.#waiting.length === 0 || !this.#flight.admits(this.#plan.depth)) return;
      if (this.#plan.route === "round" && this.#rounds.isWaiting && !this.#isClosed) return;
      this.#commitWaiting();
    }
  };

  async #runTask(): Promise<void> {
    this.#isInTask = true;
    await this.#tasks.shift()!();
    this.#isInTask = false;
    this.#dispatch();
  }

  #commitWaiting(): void {
    const bytes = this.#extendWaiting();
    const logs = this.#waiting.length;
    if (logs === 0) return this.#rounds.stopGathering();
    const nowMs = this.#options.clock.monotonicMs();
    const volume = this.#volume;
    const hasJournal = this.#pair !== null;
    const facts = { nowMs, volume, logs, bytes, ownSyncs: this.#ownSyncs, hasJournal, spentBytes: this.#spentBytes };
    this.#plan = planCommit(this.#plan, facts, this.#settings);
    this.#spentBytes = 0;
    const { route } = this.#plan;
    if (route !== "round") this.#rounds.stopGathering();
    if (route === "journal") this.#beginBlock();
    else if (route === "file") this.#sendToFiles(this.#waiting.splice(0));
    else if (this.#rounds.begins(bytes, nowMs)) this.#beginRound(bytes);
  }

  /** Lets each job cover what its log has written meanwhile. Returns the bytes of those that still wait. */
  #extendWaiting(): number {
    const all = this.#waiting;
    let bytes = 0;
    this.#waiting = [];
    for (const waiting of all) {
      const { job, tail } = waiting;
      job.extend?.();
      if (tail.log.failure !== null || !this.#isShared(job)) {
        this.#sendToFiles([waiting]);
      } else {
        bytes += tail.to - tail.from;
        this.#waiting.push(waiting);
      }
    }
    return bytes;
  }

  #syncAlone(job: SyncJob, waiter: SyncWaiter): void {
    if (job.tail !== null) this.#spentBytes += job.tail.to - job.tail.from;
    this.#files.sync(job, waiter);
  }

  #sendToFiles(jobs: readonly WaitingJob[]): void {
    for (const { job, tail, waiter } of jobs) {
      const { failure } = tail.log;
      if (failure !== null) {
        waiter.syncFailed(failure); // deleted while it waited
        continue;
      }
      this.#ownSyncs++;
      job.begins?.("file");
      this.#syncAlone(job, {
        synced: (reached) => {
          this.#ownSyncs--;
          waiter.synced(reached);
        },
        syncFailed: (error) => {
          this.#ownSyncs--;
          waiter.syncFailed(error);
        },
      });
    }
  }

  #beginRound(bytes: number): void {
    const jobs = this.#waiting.splice(0);
    probe("logs commit in a round");
    this.journaled.rounds++;
    this.#spentBytes += bytes + jobs.length * PAGE_BYTES;
    for (const { job } of jobs) job.begins?.("round");
    void this.#files.syncTogether(jobs).then(() => this.#rounds.ended());
  }

  #beginBlock(): void {
    let bytes = BLOCK_HEADER_BYTES;
    let count = 0;
    for (const { tail } of this.#waiting) {
      const more = roomForEntry(tail.to - tail.from);
      if (bytes + more > this.#blockBytesMax) break;
      bytes += more;
      count++;
    }
    const pair = this.#pair;
    if (pair?.takes(pagesUpTo(bytes), this.#turnBytes(pair, pagesUpTo(bytes))) !== true) {
      const refuse = (error: Error): void => this.#notJournaled(this.#waiting.splice(0), error);
      return void this.#tasks.push(() => this.#makeRoom().catch(refuse));
    }
    const jobs = this.#waiting.splice(0, count);
    const fill = (block: JournalBlock): void => jobs.forEach(({ tail }) => block.add(tail));
    try {
      this.#flight.begin(pair.current, jobs, fill, (error) => this.#blockEnded(jobs, error));
    } catch (error) {
      return this.#notJournaled(jobs, error as Error);
    }
    for (const { job, tail } of jobs) {
      job.begins?.("journal");
      this.#spentBytes += 2 * (tail.to - tail.from);
    }
    this.#upkeep.noteUse(pair);
  }

  /** On a distant volume, a block that makes its file grow saves no latency. So a few logs reuse short files. */
  #turnBytes({ current }: JournalPair, blockBytes: number): number {
    const { fileBytes } = this.#settings;
    if (!current.growsWith(blockBytes) || !this.#volume.isDistant) return fileBytes;
    return Math.min(fileBytes, Math.max(1, current.logs.size) * SHORT_FILE_BYTES);
  }

  /** Who hears of it may want the next sync, which begins at once: answers are sent meanwhile. */
  #blockEnded(jobs: readonly WaitingJob[], error: Error | null): void {
    if (error !== null) return this.#notJournaled(jobs, error);
    for (const { tail } of jobs) this.#writeBehind.journaled(tail.file, tail.to);
    for (const { waiter } of jobs) waiter.synced("journal");
  }

  /** N4. A disk that has latched refuses there, too. */
  #notJournaled(jobs: readonly WaitingJob[], error: Error): void {
    if (error instanceof KafkaError) this.#sendToFiles(jobs);
    else for (const { waiter } of jobs) waiter.syncFailed(error);
  }

  /** N6 */
  async #commitJointly(entries: readonly JointEntry[]): Promise<void> {
    if (this.#isClosed) throw this.#closedError();
    const entryBytes = entries.reduce((sum, { tail }) => sum + roomForEntry(tail.to - tail.from), 0);
    const bytes = Math.min(this.#blockBytesMax, pagesUpTo(BLOCK_HEADER_BYTES + entryBytes));
    if (this.#pair?.takes(bytes, Math.min(SHORT_FILE_BYTES, this.#settings.fileBytes)) !== true) await this.#makeRoom();
    const file = this.#pair!.current;
    const reserving = file.reserve(bytes);
    if (reserving instanceof Promise) await reserving;
    for (const { tail } of entries) if (tail.log.failure !== null) throw tail.log.failure;
    this.#upkeep.noteUse(this.#pair!);
    try {
      const fill = (block: JournalBlock): void => entries.forEach((entry) => block.addUnwritten(entry));
      const failure = await new Promise<Error | null>((ended) => this.#flight.begin(file, entries, fill, ended));
      if (failure !== null) throw failure;
      // A reader in another process that has seen one part finds the others by the receipt.
      const receipts = file.receiptsWritten();
      if (receipts instanceof Promise) await receipts;
      for (const { store, tail } of entries) {
        const storing = tail.log.failure === null ? store() : undefined;
        if (storing instanceof Promise) await storing;
      }
    } catch (error) {
      // The logs undo their parts. If one reused those offsets, a replay would restore only the other parts.
      if (error instanceof DiskFault) {
        this.#options.disk.report(new DiskFault(SYNC_STAGE, error.path, error.systemCode, error));
      }
      throw error;
    }
  }

  // Files

  async #makeRoom(): Promise<void> {
    const { dir, disk, random } = this.#options;
    if (this.#pair !== null) return this.#pair.turn();
    this.#pair = await JournalPair.create(disk, dir, random, this.#settings.fileBytesMax);
    if (this.#isStopped) this.#pair.stop();
  }

  async #remove(): Promise<void> {
    const { dir, disk } = this.#options;
    const journalDir = `${dir}/${JOURNAL_DIRECTORY}`;
    const pair = this.#pair;
    if (this.#isStopped) return;
    if (pair !== null) {
      if (!pair.isVoid) return;
      this.#pair = null;
      this.#flight.freeBuffers();
      await pair.remove();
    } else if (!disk.exists(journalDir)) {
      return; // else a fault left it, with nothing in it
    }
    await disk.removeLater(journalDir);
    await disk.syncDirectoryLater(dir);
  }
}
