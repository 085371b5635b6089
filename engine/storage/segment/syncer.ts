import { probe } from "../../core/base/probes.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk, DiskFile, Soon } from "../../io/disk.ts";
import { Turn, endOfTick } from "../../io/async/turn.ts";
import { allOf } from "../../io/async/wait.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { FileTail, SegmentFile } from "./segment_file.ts";

/**
 * What one log needs on the device: bytes already written to `files`, and entries of `directories`.
 * Oldest file first; more than one only across a roll or after recovery.
 */
export interface SyncJob {
  readonly files: ReadonlySet<DiskFile>;
  readonly directories: readonly string[];
  /**
   * Set when nothing is new but bytes appended to a file whose name is on the device: then it is enough
   * that a journal holds them. The other files can wait, too, since recovery makes them anew.
   */
  readonly tail: AppendedBytes | null;
  /** The segment among `files` whose last bytes may be only in memory. */
  readonly segment?: HeldSegment | null;
  /** Its files catch up with the journal, and no acknowledgement waits for it. */
  readonly isCatchUp?: boolean;
  /** For a job with a tail that has waited: the tail grows by what has been written since, or the job loses it. */
  extend?(): void;
  /** Tells a job that has waited where it goes. It goes to its files after all if the journal fails. */
  begins?(route: SyncRoute): void;
}

/** Each log fsyncs its own file, they share a block of the journal, or all their files are fsynced together. */
export type SyncRoute = "file" | "journal" | "round";

export interface SyncRequest {
  readonly job: SyncJob;
  readonly waiter: SyncWaiter;
}

export interface HeldSegment {
  readonly isPartlyInMemory: boolean;
  writeOut(): Soon<void>;
}

/** Bytes [from, to) of `file`, written since the last sync of their log began. */
export interface AppendedBytes {
  readonly log: JournaledLog;
  readonly file: SegmentFile;
  readonly from: number;
  readonly to: number;
  /** The offset after the last batch in those bytes. */
  readonly endOffset: number;
}

/** Bytes of a log that are not in their file yet. See JointCommit. */
export interface JointEntry {
  readonly tail: AppendedBytes;
  readonly pieces: readonly Uint8Array[];
  /** Writes them to the file, which the log's next `settle` then covers. */
  store(): Soon<void>;
}

export interface JointSyncer {
  readonly jointBytesMax: number;
  /**
   * Makes all entries durable with one fsync, and then stores them. After a rejection either nothing was written, or
   * the disk has latched and the next start finds all entries or none.
   */
  commitJointly(entries: readonly JointEntry[]): Promise<void>;
}

/** Keeps appended bytes in memory, as the tail of their file, in place of a write. */
export interface TailHolder {
  /** Bytes [from, to) of the file, whose blocks are reserved. Null: the caller has to write them. */
  hold(file: DiskFile, pieces: readonly Uint8Array[], from: number, to: number): FileTail | null;
  /** Before the file is closed. It may wait for the disk. */
  release(file: DiskFile): void;
}

/** A log whose last bytes may be on the device in a journal only. */
export interface JournaledLog {
  readonly topicId: Uuid;
  /** Why nothing of it can become durable any more: it was closed or deleted, or the disk failed. */
  readonly failure: Error | null;
  /** Kept here for the journal, which finds it with each job. */
  journalNote: JournalNote | null;
  /** Resolves when its files hold all that was written by now. Rejects with a DiskFault. */
  settle(): Promise<void>;
}

/** What a journal knows of a log. */
export interface JournalNote {
  readonly file: SegmentFile;
  /** The partition's directory, as it was called when the entry was written. */
  readonly dir: string;
  /** How a journal names that file: see `encodePlace`. */
  readonly place: Uint8Array;
  /** Of the use of a journal file that told of the log last. */
  generation: number;
}

/** What a journal took since the start: a block is one sync, an entry stands for that of one log. */
export interface Journaled {
  blocks: number;
  entries: number;
  bytes: number;
  /** The blocks that began while another was in flight. */
  overlapping: number;
  /** Shared syncs that left the journal out. */
  rounds: number;
}

/** "journal": the bytes are durable, the files may not hold them yet. Nothing: the files do. */
export type Reached = "journal" | void;

/** Who wants a job done. A thousand logs hear of one sync: a promise for each would cost more than that. */
export interface SyncWaiter {
  synced(reached: Reached): void;
  /** A DiskFault, or why the log is gone. */
  syncFailed(error: Error): void;
}

/**
 * Makes the written bytes of logs durable and tells when. The only way by which a log reaches the
 * device, so that many logs can share one sync without noticing.
 *
 * `sync` covers everything written before the call, and tells the waiter once, after it has returned; a
 * failure (DiskFault) means that nothing of the job may be taken for durable, ever: the disk has latched.
 * A log submits another job only while those before it are in journal blocks. They may end in any order.
 */
export interface Syncer {
  /** Absent: it keeps no journal. */
  readonly journaled?: Readonly<Journaled>;
  readonly joint?: JointSyncer;
  /** For a write of bytes [from, to) of a journaled log's segment. Null: it goes to the file. */
  holderFor?(from: number, to: number): TailHolder | null;
  problems?(): Iterable<Problem>;
  /** A log whose last sync was shared has written so many bytes, and will want them synced. */
  appended?(bytes: number): void;
  sync(job: SyncJob, waiter: SyncWaiter): void;
  /**
   * Before bytes that were synced give way to others at the same place of a file of the same name: no crash
   * from here on brings them back. Rejects with a DiskFault.
   */
  retire(): Promise<void>;
  /** Like `retire`, and also removes those bytes from the journal's files. */
  wipe?(): Promise<void>;
  /** Like `retire`, for the directory of a log that is no longer open. It is done at once if no entry names that. */
  release(dir: string): Soon<void>;
  /** All logs are closed, and their files synced: leaves nothing behind. Rejects with a DiskFault. */
  close(): Promise<void>;
  /**
   * Touches nothing from here on, whoever opens the directory next. What there is waits for that one.
   * Completes when no removal of a journal is in flight, which could hit the successor's.
   */
  stop(): Soon<void>;
}

/** What a segment needs for write-behind. */
export interface TailSource {
  readonly syncer: Pick<Syncer, "holderFor">;
  readonly gate: { reservableBytes: number };
}

/** The same as a promise, for those who ask now and then. */
export function synced(syncer: Syncer, job: SyncJob): Promise<Reached> {
  return new Promise((resolve, reject) => syncer.sync(job, { synced: resolve, syncFailed: reject }));
}

/**
 * From so many files and names on, jobs share a sync of the whole file system: those of fifty new
 * partitions, say. One by one each takes a write or two of the device, and a thread of the pool that others
 * wait for (bench/load, scenario "partitions").
 */
export const SHARED_SYNC_MIN = 256;

/**
 * So many jobs at one time are taken for a part of something larger, whose other parts are waited for as long
 * as they are of that size, too. Of jobs for new names one is enough then: while a sync runs, the file system
 * makes new files many times more slowly, and so the parts would become smaller and smaller (bench/load,
 * scenario "partitions").
 */
const PART_JOBS_MIN = 8;
const TICKS_A_PART = 2;

/** Nobody waits for more jobs than that, nor for longer: a log that starts its next segment is among them. */
const GATHERED_JOBS_MAX = 16_384;
const GATHERING_MS_MAX = 100;

/**
 * So many logs may sync their one file at one time, each for itself: more would only wait for the threads of
 * the pool, and so may as well be gathered. Ten thousand logs that are appended to for the first time since a
 * start took four times as long without (bench/load, scenario "partitions").
 */
const ALONE_MAX = 64;

/** Jobs of several files that run at one time: each of their files holds a descriptor meanwhile. */
const RUNNING_MAX = 64;

/** A file that lags by less is left to the sync, which writes it together with others. */
const STEPPED_BYTES_MIN = 64 * 1024;

const NO_DESCRIPTOR: ReadonlySet<string> = new Set(["EMFILE", "ENFILE"]);
const DESCRIPTOR_WAIT_MS = 100;

/** One fdatasync per file, all files of a job at once; directories follow when the files are down. */
export class FileSyncer implements Syncer {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #sharedFrom: number;
  #running = 0;
  #alone = 0;
  #inFlight = 0;
  #idle: PromiseWithResolvers<void> | null = null;
  #isStopped = false;
  readonly #queue: (() => void)[] = [];
  /**
   * Jobs that do not go alone and were not begun; how many of them are for new names; all their files and
   * names; whether they shared a sync.
   */
  #gatheredJobs = 0;
  #gatheredNew = 0;
  #gatheredNames = 0;
  #areSynced: Promise<boolean> | null = null;
  #catchUps: SyncRequest[] = [];

  constructor(disk: Disk, clock: Clock, sharedFrom = SHARED_SYNC_MIN) {
    this.#disk = disk;
    this.#clock = clock;
    this.#sharedFrom = sharedFrom;
  }

  sync(job: SyncJob, waiter: SyncWaiter): void {
    if (job.isCatchUp !== true || job.directories.length > 0) return this.#syncAlone(job, waiter);
    if (this.#catchUps.push({ job, waiter }) > 1) return;
    void Promise.resolve().then(() => this.syncTogether(this.#catchUps.splice(0)));
  }

  /** For jobs without directories. Resolves when the files are free again, and never rejects. */
  async syncTogether(requests: readonly SyncRequest[]): Promise<void> {
    this.#inFlight++;
    let isSynced = true;
    try {
      const held = requests.flatMap(({ job: { segment } }) => (segment?.isPartlyInMemory === true ? [segment] : []));
      if (held.length > 0) await allOf(held.map(writeOut));
      const lagging = requests.flatMap(({ job }) => (job.isCatchUp === true ? [...job.files] : []));
      for (const file of lagging) await file.writeBack(STEPPED_BYTES_MIN);
      await this.#disk.syncTogether(requests.flatMap(({ job }) => [...job.files]));
    } catch {
      isSynced = false; // each learns by itself whether the fault is its own
    }
    for (const { job, waiter } of requests) {
      if (isSynced) waiter.synced();
      else this.#syncAlone(job, waiter);
    }
    this.#jobEnded(false);
  }

  #syncAlone(job: SyncJob, waiter: SyncWaiter): void {
    const { segment } = job;
    if (segment?.isPartlyInMemory !== true) return this.#syncWritten(job, waiter);
    // The tail's holder latches the disk if this keeps failing.
    const retry = (error: Error): void => this.#retry(job, waiter, error);
    writeOut(segment).then(() => this.#syncWritten(job, waiter), retry);
  }

  #syncWritten(job: SyncJob, waiter: SyncWaiter): void {
    const [first] = job.files;
    const isSmall = first !== undefined && job.files.size === 1 && job.directories.length === 0;
    const isAlone = isSmall && this.#alone < ALONE_MAX;
    const syncing = isAlone ? first.sync() : this.#syncWithOthers(job);
    this.#inFlight++;
    if (isAlone) this.#alone++;
    syncing.then(() => {
      this.#jobEnded(isAlone);
      waiter.synced();
    }, (error: Error) => {
      this.#jobEnded(isAlone);
      this.#failed(job, waiter, error);
    });
  }

  #jobEnded(wasAlone: boolean): void {
    if (wasAlone) this.#alone--;
    if (--this.#inFlight === 0) this.#idle?.resolve();
  }

  /** What could not be opened was not synced in vain: nothing is lost, and a failure would end the log. */
  #failed(job: SyncJob, waiter: SyncWaiter, error: Error): void {
    const mayPass = error instanceof DiskFault && NO_DESCRIPTOR.has(error.systemCode);
    if (mayPass) this.#retry(job, waiter, error);
    else waiter.syncFailed(error);
  }

  #retry(job: SyncJob, waiter: SyncWaiter, error: Error): void {
    if (!(error instanceof DiskFault) || this.#disk.fault !== null) return waiter.syncFailed(error);
    this.#clock.after(DESCRIPTOR_WAIT_MS, () => {
      if (this.#isStopped) waiter.syncFailed(error);
      else this.sync(job, waiter);
    });
  }

  async #syncWithOthers(job: SyncJob): Promise<void> {
    this.#gatheredJobs++;
    if (job.directories.length > 0) this.#gatheredNew++;
    this.#gatheredNames += job.files.size + job.directories.length;
    this.#areSynced ??= this.#syncGathered();
    if (!(await this.#areSynced)) await this.#syncAll(job);
  }

  async #syncGathered(): Promise<boolean> {
    await Promise.resolve(); // what is asked for in one go
    const gathering = new Turn(this.#clock, GATHERING_MS_MAX);
    let isWhole = this.#gatheredJobs < PART_JOBS_MIN;
    while (!isWhole && this.#gatheredJobs < GATHERED_JOBS_MAX && !gathering.isOver) {
      const jobs = this.#gatheredJobs;
      const newOnes = this.#gatheredNew;
      // What a tick appends is written at its end, and that may be after this was called.
      for (let tick = 0; tick < TICKS_A_PART; tick++) await endOfTick(this.#clock);
      isWhole = this.#gatheredJobs - jobs < PART_JOBS_MIN && this.#gatheredNew === newOnes;
    }
    const names = this.#gatheredNames;
    this.#gatheredJobs = this.#gatheredNew = this.#gatheredNames = 0;
    this.#areSynced = null;
    if (names >= this.#sharedFrom) probe("logs share a file system sync");
    return names >= this.#sharedFrom && this.#disk.syncFileSystem();
  }

  async retire(): Promise<void> {}

  release(): void {}

  /** A log that was closed or deleted may have left a job that nobody waits for. */
  async close(): Promise<void> {
    if (this.#inFlight > 0) await (this.#idle = Promise.withResolvers()).promise;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Waits for all of them even when one fails: nothing of this job may still run afterwards. */
  async #syncAll(job: SyncJob): Promise<void> {
    if (this.#running === RUNNING_MAX) await new Promise<void>((resolve) => this.#queue.push(resolve));
    else this.#running++;
    try {
      await allOf(Array.from(job.files, (file) => file.sync()));
      for (const directory of job.directories) await this.#disk.syncDirectoryLater(directory);
    } finally {
      const next = this.#queue.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}

async function writeOut(segment: HeldSegment): Promise<void> {
  await segment.writeOut();
}
