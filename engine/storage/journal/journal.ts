import { assert } from "../../core/base/assert.ts";
import { probe } from "../../core/base/probes.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Disk, Soon } from "../../io/disk.ts";
import type { Random } from "../../io/random.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Problem } from "../../core/model/problem.ts";
import { JOURNAL_DIRECTORY } from "../log/directory_names.ts";
import { FileSyncer } from "../segment/syncer.ts";
import type {
  AppendedBytes, JointEntry, JointSyncer, Journaled, SyncJob, SyncWaiter, Syncer, TailHolder,
} from "../segment/syncer.ts";
import { JournalBlock, roomForEntry } from "./journal_block.ts";
import { JournalFile } from "./journal_file.ts";
import { BLOCK_BYTES_MAX, BLOCK_HEADER_BYTES, JOURNAL_FILES } from "./journal_format.ts";
import { WriteBehind } from "./write_behind.ts";
import { PINNED_BYTES_MIN } from "../../io/pins.ts";
import { SYNC_STAGE } from "../../io/disk_fault.ts";

export interface JournalSettings {
  /** So many logs must want a sync at one time before they share one: fewer sync their own files. */
  readonly sharingLogsMin: number;
  /**
   * So many syncs must they have wanted within `idleMs` before a journal is made, which takes a few itself.
   * A single one of each will do: a thousand logs that sync their own files are not back within that time.
   */
  readonly sharedSyncsMin: number;
  /** A log that appended more since its last sync syncs its file: the device would take all of it twice. */
  readonly entryBytesMax: number;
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
  /** After so long without use the journal is removed, and the directory is Kafka's again. */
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
  /** How long other processes may have to wait until a segment file has an acknowledged record. */
  readonly sweepMs: number;
  /** For so long after several logs shared a sync, a single log goes to the journal too. */
  readonly lullMsMax: number;
}

export const JOURNAL_DEFAULTS: JournalSettings = {
  sharingLogsMin: 3,
  sharedSyncsMin: 24,
  entryBytesMax: 128 * 1024,
  fileBytes: 64 << 20,
  fileBytesMax: 256 << 20,
  idleMs: 1_000,
  heldBytesMax: 16 << 20,
  pinnedBytesMax: 32 << 20,
  pinnedFromBytes: PINNED_BYTES_MIN,
  heldFromBytes: 32 * 1024,
  pieceBytes: 1 << 20,
  sweepMs: 200,
  lullMsMax: 50,
};

/** Files that catch up at one time: the threads also serve the journal's own syncs. */
const SETTLING_AT_ONCE = 2;

/** Joint commits come from an embedded database, whose journal should stay as small as SQLite's. */
const JOINT_FILE_BYTES = 8 << 20;
/** What each of its files keeps after so many idle periods. A file that has to grow again slows its commits down. */
const IDLE_FILE_BYTES = 1 << 20;
const IDLE_LOOKS_TO_SHRINK = 5;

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

interface WaitingJob {
  readonly job: SyncJob;
  readonly tail: AppendedBytes;
  readonly waiter: SyncWaiter;
}

type BlockEntries = readonly { readonly tail: AppendedBytes }[];

const NO_JOBS: readonly WaitingJob[] = [];

/**
 * Journal: one sync for all logs of a data directory that want one at the same time.
 *
 *   appended, in memory or in the page cache:          orders-0   orders-1   payments-0
 *   copied into one block, written, synced once:       `------> | block | <------'
 *   acknowledged; later, file by file:                 orders-0   orders-1   payments-0   settled
 *
 * Two files take turns: while one is written, the logs in the other settle, after which it is void. After a
 * crash `replayJournal` writes what the journal has into the files of the logs, before anybody reads them.
 *
 * Invariants:
 *  N1  a job is answered "journal" only when a synced block has its bytes, and that file's `logs` its log
 *  N2  a file is void before it is written again, and no log needs it then
 *  N3  its directory exists, durably, before anything is answered "journal"; it goes when nothing is left
 *  N4  what the journal cannot take (no room, a fault that does not latch) goes to the files
 *  N5  all entries that name a file are of one life of it: no log creates its files before `release`
 *  N6  the entries of a joint commit are in one block, and in their files before their logs settle
 *
 * Owner: one data directory. Concurrency: one block or turn at a time (`#run`). Errors: as a Syncer.
 */
export class Journal implements Syncer {
  readonly journaled: Journaled = { blocks: 0, entries: 0, bytes: 0 };
  readonly joint: JointSyncer;
  readonly #options: JournalOptions;
  readonly #settings: JournalSettings;
  readonly #dir: string;
  readonly #files: FileSyncer;
  readonly #writeBehind: WriteBehind;
  readonly #block: JournalBlock;
  #waiting: WaitingJob[] = [];
  /** The jobs in the block that is being written. */
  #writing: BlockEntries = NO_JOBS;
  #tasks: (() => Promise<void>)[] = [];
  #isRunning = false;
  /** Logs that sync their own files now. */
  #ownSyncs = 0;
  /** The file that is written and the one that settles or is void; null while there is no journal. */
  #pair: { current: JournalFile; other: JournalFile } | null = null;
  #settling: Promise<void> | null = null;
  /** The latest removal for idleness. */
  #removing: Promise<void> | null = null;
  #generation = 0;
  #stopLooking: Cancel | null = null;
  #isUsed = false;
  /** A joint commit cannot do without the journal, so its files stay while it is idle. */
  #isKept = false;
  #idleLooks = 0;
  #isClosed = false;
  #isStopped = false;
  /** Syncs that since then several logs wanted at one time, while there is no journal. */
  #sharedSyncs = 0;
  #sharingSinceMs = 0;
  /** When several logs last wanted a sync at one time. */
  #sharedMs = 0;

  constructor(options: JournalOptions) {
    this.#options = options;
    this.#settings = { ...JOURNAL_DEFAULTS, ...options.settings };
    const { entryBytesMax, fileBytes } = this.#settings;
    const blockBytesMax = Math.min(BLOCK_BYTES_MAX, fileBytes);
    const largest = BLOCK_HEADER_BYTES + roomForEntry(entryBytesMax);
    assert(largest <= blockBytesMax, "an entry larger than a block", largest, blockBytesMax);
    this.#block = new JournalBlock(options.dir, blockBytesMax, this.#settings.pinnedFromBytes);
    this.#writeBehind = new WriteBehind(options.disk, options.clock, this.#settings);
    this.#dir = `${options.dir}/${JOURNAL_DIRECTORY}`;
    this.#files = new FileSyncer(options.disk, options.clock, options.sharedSyncMin);
    this.joint = {
      jointBytesMax: blockBytesMax - BLOCK_HEADER_BYTES,
      commitJointly: (entries) => this.#alone(() => this.#commitJointly(entries)),
    };
  }

  /** Only in a node that serves: a program that embeds a log finds each of its records in the file. */
  holderFor(from: number, to: number): TailHolder | null {
    const { entryBytesMax, heldFromBytes } = this.#settings;
    const isJournaled = this.#pair !== null && to - from <= entryBytesMax;
    return isJournaled && to >= heldFromBytes && this.#options.disk.hasThreads ? this.#writeBehind : null;
  }

  problems(): Iterable<Problem> {
    return this.#writeBehind.problems();
  }

  sync(job: SyncJob, waiter: SyncWaiter): void {
    const { tail } = job;
    const isForFiles = tail === null || tail.to - tail.from > this.#settings.entryBytesMax;
    if (isForFiles || this.#isClosed) return this.#files.sync(job, waiter);
    this.#waiting.push({ job, tail, waiter });
    this.#wake();
  }

  async retire(): Promise<void> {
    await this.#settleOther();
    await this.#alone(async () => {
      if (this.#pair === null || this.#pair.current.isVoid) return;
      await this.#settleOther();
      this.#turn();
    });
    await this.#settleOther();
  }

  release(dir: string): Soon<void> {
    const pair = this.#pair;
    if (pair === null) return;
    const isNamed = pair.current.dirs.has(dir) || pair.other.dirs.has(dir) ||
      this.#writing.some(({ tail }) => tail.log.journalNote!.dir === dir);
    if (!isNamed) return;
    if (this.#isStopped) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${this.#options.dir} is closed`);
    probe("new log waits for its predecessor's journal entries");
    return this.retire().then(() => this.release(dir));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.retire();
    await this.#alone(() => this.#remove());
    await this.#files.close();
  }

  stop(): Soon<void> {
    this.#isClosed = true;
    this.#isStopped = true;
    this.#files.stop();
    this.#writeBehind.stop();
    this.#stopLooking?.();
    return this.#removing?.catch(ignore);
  }

  // One thing at a time

  #wake(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    // Others that are due in this turn of the loop join.
    await null;
    for (;;) {
      const task = this.#tasks.shift();
      const sharing = task === undefined ? this.#shareNext() : null;
      if (task !== undefined) await task();
      else if (sharing !== null) {
        // Who hears of it may want the next sync, which begins at once: answers are sent meanwhile.
        for (const { waiter } of await sharing) waiter.synced("journal");
      } else if (this.#tasks.length === 0 && this.#waiting.length === 0) {
        this.#isRunning = false;
        return;
      }
    }
  }

  /** Begins the next block. Null: nobody waits, or each for its own files. */
  #shareNext(): Promise<readonly WaitingJob[]> | null {
    const count = this.#waiting.length;
    if (count === 0) return null;
    if (this.#isWorthSharing(count)) return this.#share();
    const jobs = this.#waiting;
    this.#waiting = [];
    for (const job of jobs) this.#syncAlone(job);
    return null;
  }

  /** Runs `task` while no block is written. */
  #alone(task: () => Promise<void>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#tasks.push(() => task().then(resolve, reject));
    this.#wake();
    return promise;
  }

  #isWorthSharing(jobs: number): boolean {
    const { idleMs, sharedSyncsMin, sharingLogsMin } = this.#settings;
    const nowMs = this.#options.clock.monotonicMs();
    // In a lull, a log that synced its own file would write out all that the journal holds of it.
    const isLull = this.#pair !== null && nowMs - this.#sharedMs < this.#settings.lullMsMax;
    if (jobs + this.#ownSyncs < sharingLogsMin) return isLull;
    this.#sharedMs = nowMs;
    if (this.#pair !== null) return true;
    if (nowMs - this.#sharingSinceMs > idleMs) {
      this.#sharingSinceMs = nowMs;
      this.#sharedSyncs = 0;
    }
    this.#sharedSyncs += jobs;
    return this.#sharedSyncs >= sharedSyncsMin;
  }

  #syncAlone({ job, tail, waiter }: WaitingJob): void {
    if (tail.log.failure !== null) return waiter.syncFailed(tail.log.failure); // deleted while it waited
    this.#ownSyncs++;
    this.#files.sync(job, {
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

  /** Resolves with those that a block made durable, and who have not heard of it. */
  async #share(): Promise<readonly WaitingJob[]> {
    const block = this.#block;
    let jobs = this.#takeWaiting();
    try {
      this.#pair ??= await this.#create();
      jobs = withoutFailed(jobs);
      for (const { tail } of jobs) block.add(tail);
      this.#writing = jobs;
      if (!this.#pair.current.hasRoomFor(block.pageBytes, this.#settings.fileBytes)) {
        await this.#makeRoom(block.pageBytes);
      }
      await this.#write(block, jobs);
      for (const { tail } of jobs) this.#writeBehind.journaled(tail.file, tail.to);
      return jobs;
    } catch (error) {
      // A disk that has latched refuses there, too.
      if (error instanceof KafkaError) for (const job of jobs) this.#syncAlone(job);
      else for (const { waiter } of jobs) waiter.syncFailed(error as Error);
      return NO_JOBS;
    } finally {
      block.clear();
      this.#writing = NO_JOBS;
    }
  }

  /** N6 */
  async #commitJointly(entries: readonly JointEntry[]): Promise<void> {
    const block = this.#block;
    let mayBeDurable = false;
    try {
      if (this.#isClosed) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${this.#options.dir} is closed`);
      this.#isKept = true;
      this.#pair ??= await this.#create();
      for (const entry of entries) {
        if (entry.tail.log.failure !== null) throw entry.tail.log.failure;
        block.addUnwritten(entry);
      }
      this.#writing = entries;
      const fileBytes = Math.min(JOINT_FILE_BYTES, this.#settings.fileBytes);
      if (!this.#pair.current.hasRoomFor(block.pageBytes, fileBytes)) await this.#makeRoom(block.pageBytes);
      await this.#pair.current.reserve(block.pageBytes);
      mayBeDurable = true;
      await this.#write(block, entries);
      // A reader in another process that has seen one part finds the others by the receipt.
      const receipts = this.#pair.current.receiptsWritten();
      if (receipts instanceof Promise) await receipts;
      for (const { store, tail } of entries) {
        const storing = tail.log.failure === null ? store() : undefined;
        if (storing instanceof Promise) await storing;
      }
    } catch (error) {
      // The logs undo their parts. If one reused those offsets, a replay would restore only the other parts.
      if (mayBeDurable && error instanceof DiskFault) {
        this.#options.disk.report(new DiskFault(SYNC_STAGE, error.path, error.systemCode, error));
      }
      throw error;
    } finally {
      block.clear();
      this.#writing = NO_JOBS;
    }
  }

  /** As many as the block has room for. */
  #takeWaiting(): WaitingJob[] {
    const waiting = this.#waiting;
    let bytes = 0;
    let count = 0;
    for (const { tail } of waiting) {
      bytes += roomForEntry(tail.to - tail.from);
      if (!this.#block.hasRoomFor(bytes)) break;
      count++;
    }
    this.#waiting = waiting.slice(count);
    return waiting.slice(0, count);
  }

  async #write(block: JournalBlock, jobs: BlockEntries): Promise<void> {
    const { current } = this.#pair!;
    for (const { tail } of jobs) current.tellOf(tail.log);
    await current.append(block.seal(current.use), jobs);
    this.#isUsed = true;
    this.journaled.blocks++;
    this.journaled.entries += jobs.length;
    this.journaled.bytes += block.pageBytes;
  }

  /** The other file has its turn, once the logs in it have caught up: until then this one may grow. */
  async #makeRoom(bytes: number): Promise<void> {
    const { current, other } = this.#pair!;
    const settling = this.#settleOther(); // once more, if it failed
    if (!other.isVoid && current.hasRoomFor(bytes, this.#settings.fileBytesMax)) {
      probe("journal file outgrows its size");
      settling.catch(ignore);
      return;
    }
    await settling;
    this.#turn();
  }

  // Files

  async #create(): Promise<{ current: JournalFile; other: JournalFile }> {
    const { clock, dir, disk, random } = this.#options;
    await disk.makeDirectorySoon(this.#dir);
    const key = random.uuid();
    const files = JOURNAL_FILES.map((name) => {
      const use = { generation: ++this.#generation, key };
      return new JournalFile(disk, `${this.#dir}/${name}`, use, this.#settings.fileBytesMax);
    });
    for (const file of files) await file.create();
    const [current, other] = files;
    await disk.syncDirectoryLater(this.#dir);
    await disk.syncDirectoryLater(dir);
    this.#stopLooking = clock.every(this.#settings.idleMs, () => this.#look());
    return { current: current!, other: other! };
  }

  /** The other file, which must be void, is written from now on; the logs of this one settle. */
  #turn(): void {
    const { current, other } = this.#pair!;
    assert(other.isVoid && other.use.generation === current.use.generation + 1, "a journal file is used out of turn");
    this.#generation = other.use.generation;
    this.#pair = { current: other, other: current };
    this.#settleOther().catch(ignore);
  }

  /** Resolves when the other file is void. Rejects with a KafkaError, and may be called again then. */
  #settleOther(): Promise<void> {
    if (this.#pair === null) return Promise.resolve();
    this.#settling ??= this.#settle(this.#pair.other).finally(() => this.#settling = null);
    return this.#settling;
  }

  async #settle(file: JournalFile): Promise<void> {
    const logs = file.logs.values();
    const settleNext = async () => {
      for (const log of logs) {
        await log.settle();
        file.logs.delete(log);
      }
    };
    // All of them: one left behind would strike logs off the next use of the file.
    const settled = await Promise.allSettled(Array.from({ length: SETTLING_AT_ONCE }, settleNext));
    for (const outcome of settled) if (outcome.status === "rejected") throw outcome.reason;
    if (!this.#isStopped) await file.void();
  }

  /** Now and then: a journal that nobody used since the last look goes. */
  #look(): void {
    const wasUsed = this.#isUsed;
    this.#isUsed = false;
    this.#idleLooks = wasUsed ? 0 : this.#idleLooks + 1;
    if (wasUsed || this.#isClosed) return;
    this.retire().then(() => this.#alone(() => (this.#removing = this.#remove()))).catch(ignore);
  }

  async #shrink(): Promise<void> {
    if (this.#pair === null || this.#idleLooks < IDLE_LOOKS_TO_SHRINK) return;
    for (const file of [this.#pair.current, this.#pair.other]) await file.shrinkTo(IDLE_FILE_BYTES);
  }

  async #remove(): Promise<void> {
    const { dir, disk } = this.#options;
    const pair = this.#pair;
    if (this.#isStopped) return;
    if (this.#isKept && !this.#isClosed) return this.#shrink();
    if (pair !== null) {
      if (!pair.current.isVoid || !pair.other.isVoid) return;
      this.#pair = null;
      this.#stopLooking?.();
      this.#block.free();
      await pair.current.remove();
      await pair.other.remove();
    } else if (!disk.exists(this.#dir)) {
      return; // else a fault left it, with nothing in it
    }
    await disk.removeLater(this.#dir);
    await disk.syncDirectoryLater(dir);
  }
}

/** Without those of logs that were deleted while they waited: they hear of it, their files may be gone. */
function withoutFailed(jobs: WaitingJob[]): WaitingJob[] {
  if (jobs.every(({ tail }) => tail.log.failure === null)) return jobs;
  return jobs.filter(({ tail, waiter }) => {
    const { failure } = tail.log;
    if (failure !== null) waiter.syncFailed(failure);
    return failure === null;
  });
}
