import { assert } from "../../../core/base/assert.ts";
import { probe } from "../../../core/base/probes.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { DiskFile } from "../../../io/disk.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { ActiveSegment } from "../../segment/active_segment.ts";
import { synced } from "../../segment/syncer.ts";
import type { JournalNote, JournaledLog, Syncer } from "../../segment/syncer.ts";
import { LogSync } from "./log_sync.ts";
import type { GrowingTail, SyncOwner } from "./log_sync.ts";
import type { WriteQueue } from "./write_queue.ts";

export interface GroupCommitOptions {
  readonly syncer: Syncer;
  readonly topicId: Uuid;
  readonly queue: WriteQueue;
  readonly recoveryPoint: Offset;
  readonly usesJournal: boolean;
  /** The queue's durable offset has moved. */
  readonly onSynced: () => void;
  readonly onFailed: (error: Error) => void;
}

/**
 * GroupCommit: what of one log is on the device, and the fsync that brings the rest there.
 *
 *   offset   0 ------ syncedOffset ------ endOffset of the last of #syncs ------ writtenOffset
 *              durable  |  in the syncs in flight  |  for the next one  |
 *
 * Invariants:
 *  C1  a sync follows others in flight only if those are in journal blocks, and it covers their files too
 *  C2  what is written or touched needs a sync that has not begun
 *  C3  a sync covers every file and directory touched since the last one started, so that across a roll
 *      the sealed file, the new file and the directory are down before anything is acknowledged
 *  C4  after a failed sync nothing is ever durable any more, and nothing is synced again
 *  C5  syncedOffset only grows, and only to offsets that were written before their sync started
 *  C6  #files, the tail's and those in flight are all files that may lag behind what the journal has
 *
 * Owner: one Log. Concurrency: `wrote` and `touch` are synchronous; completion arrives between ticks.
 */
export class GroupCommit implements JournaledLog, SyncOwner {
  readonly topicId: Uuid;
  journalNote: JournalNote | null = null;
  readonly #options: GroupCommitOptions;
  readonly #queue: WriteQueue;
  #files = new Set<DiskFile>();
  /** Empty: takes turns with `#files`. */
  #spareFiles: Set<DiskFile> | null = null;
  #directories = new Set<string>();
  /** Something of #files or #directories is new that no journal can hold. */
  #mustReachFiles = false;
  /** What was appended since the last sync started, when it is one run of one file. */
  #tail: GrowingTail | null = null;
  /** The segment of the last write, and so of `#tail`. */
  #segment: ActiveSegment | null = null;
  /** Another sync is to follow the one in flight. */
  #isRequested = false;
  #nextFlushed: PromiseWithResolvers<void> | null = null;
  /** In flight, oldest first. */
  readonly #syncs: LogSync[] = [];
  #recoveryPoint: Offset;
  #isShared = false;
  #failure: Error | null = null;
  /** Lets `settle` notice what was touched while it ran. */
  #touches = 0;

  constructor(options: GroupCommitOptions) {
    this.topicId = options.topicId;
    this.#options = options;
    this.#queue = options.queue;
    this.#recoveryPoint = options.recoveryPoint;
  }

  get syncedOffset(): Offset {
    return this.#queue.syncedOffset;
  }

  /** Below it the files themselves are durable, indexes and snapshots of sealed segments included. */
  get recoveryPoint(): Offset {
    return Math.min(this.#recoveryPoint, this.syncedOffset) as Offset;
  }

  /** The last sync went to the journal or was in a round: so will the next, most likely. */
  get isShared(): boolean {
    return this.#isShared;
  }

  /** Null unless its files are in a round. */
  get roundEnd(): Promise<void> | null {
    const last = this.#syncs.at(-1);
    return last?.route === "round" ? last.ended : null;
  }

  get failure(): Error | null {
    return this.#failure;
  }

  /** Something was written or touched since the last sync started. */
  get isDirty(): boolean {
    return this.#tail !== null || this.#mustReachFiles;
  }

  /** `flush` would resolve at once. */
  get isDurable(): boolean {
    return !this.isDirty && this.#syncs.length === 0 && this.#failure === null;
  }

  /** The files themselves have everything, so no journal needs this log. */
  get isSynced(): boolean {
    return this.isDurable && this.#files.size === 0 && this.syncedOffset === this.#queue.writtenOffset;
  }

  get hasUnsyncedNames(): boolean {
    return this.#directories.size > 0 || this.#syncs.some(({ directories }) => directories.length > 0);
  }

  /** A sync is in flight, and records below `offset` are not on the device yet. */
  isSyncingBelow(offset: Offset): boolean {
    return this.#syncs.length > 0 && this.syncedOffset < offset;
  }

  /** A file or a name that the next sync must cover. */
  touchFile(file: DiskFile): void {
    this.#touches++;
    this.#files.add(file);
    this.#mustReachFiles = true;
  }

  touchDirectory(dir: string): void {
    this.#directories.add(dir);
    this.#mustReachFiles = true;
  }

  /** A file beside the one that is appended to, which a recovery can make anew from that one. */
  touchDerived(file: DiskFile): void {
    this.#touches++;
    this.#files.add(file);
  }

  /** A file that is going away needs no sync. */
  forgetFile(file: DiskFile): void {
    this.#addTailFile();
    this.#files.delete(file);
    for (const { files } of this.#syncs) files.delete(file);
    if (this.#segment?.files.log === file) this.#tail = this.#segment = null;
    if (this.#files.size === 0 && this.#directories.size === 0) this.#mustReachFiles = false;
  }

  /** Bytes [from, to) were written to `segment`, which now ends before `endOffset`. Nobody waits yet. */
  wrote(segment: ActiveSegment, endOffset: Offset, from: number, to: number): void {
    const tail = this.#tail;
    if (tail === null) {
      this.#tail = { log: this, file: segment.file, from, to, endOffset };
    } else if (segment === this.#segment && tail.to === from) {
      tail.to = to;
      tail.endOffset = endOffset;
    } else {
      this.#addTailFile();
      this.touchFile(segment.files.log);
    }
    this.#segment = segment;
    if (this.#isShared) this.#options.syncer.appended?.(to - from);
  }

  /** Makes what is written by now durable: with the next sync, which starts now if it may. */
  request(): void {
    if (this.#failure !== null) return;
    if (this.#mayStart) this.#start();
    else this.#isRequested ||= this.isDirty || this.#syncs.at(-1)!.endOffset < this.#queue.writtenOffset;
  }

  /** Resolves when everything written and touched by now is durable. */
  flush(): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (!this.isDirty) {
      // Nothing new: what was touched last is durable, or in the sync that runs.
      const last = this.#syncs.at(-1);
      return last === undefined ? Promise.resolve() : (last.flushed ??= Promise.withResolvers()).promise;
    }
    const { promise } = (this.#nextFlushed ??= Promise.withResolvers());
    this.request();
    return promise;
  }

  /**
   * The files catch up with the journal, which may forget after that what it has of this log. So do names: a
   * segment that was deleted with its end in the journal only must not come back without it.
   */
  async settle(): Promise<void> {
    const endOffset = this.#queue.writtenOffset;
    const touches = this.#touches;
    const isWhole = !this.#mustReachFiles && !this.#syncs.some(({ reachesFiles }) => reachesFiles);
    this.#addTailFile();
    const files = new Set([...this.#files, ...this.#syncs.flatMap((sync) => [...sync.files])]);
    if (files.size === 0) return;
    if (this.#failure !== null) throw this.#failure; // closed before its files had all
    const directories = [...new Set([...this.#directories, ...this.#syncs.flatMap((sync) => sync.directories)])];
    await synced(this.#options.syncer, { files, directories, tail: null, segment: this.#segment, isCatchUp: true });
    if (isWhole && endOffset > this.#recoveryPoint) this.#recoveryPoint = endOffset;
    const isUnchanged = touches === this.#touches && endOffset === this.#queue.writtenOffset;
    if (isWhole && isUnchanged && this.isDurable) this.#files.clear();
  }

  /** The log goes away with all its files: none needs a sync any more. */
  forgetAll(): void {
    this.#files.clear();
    this.#directories.clear();
    for (const { files } of this.#syncs) files.clear();
    this.#tail = this.#segment = null;
    this.#mustReachFiles = false;
  }

  /** The log files were made durable by other means, before anybody was served; no index was. */
  assumeSynced(): void {
    assert(this.#syncs.length === 0, "a sync is in flight");
    this.#queue.synced(this.#queue.writtenOffset);
  }

  /** Rejects whoever waits. The log goes away or its disk has latched. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#options.onFailed(this.#failure);
    for (const flushed of [...this.#syncs.map((sync) => sync.flushed), this.#nextFlushed]) {
      flushed?.promise.catch(ignore);
      flushed?.reject(this.#failure);
    }
  }

  /** Not with each write: so a journaled log changes no set from one sync to the next. */
  #addTailFile(): void {
    const file = this.#tail === null ? null : this.#segment!.files.log;
    if (file !== null && !this.#files.has(file)) this.#files.add(file);
  }

  #start(): void {
    this.#addTailFile();
    const previous = this.#syncs.at(-1);
    if (previous !== undefined) {
      probe("a log has several syncs in flight");
      addAll(this.#files, previous.files);
    }
    const directories = this.#directories.size === 0 ? NO_DIRECTORIES : Array.from(this.#directories);
    const sync = new LogSync(this, this.#files, directories, this.#segment, this.#queue.writtenOffset);
    sync.reachesFiles = this.#mustReachFiles;
    sync.tail = sync.reachesFiles || !this.#options.usesJournal ? null : this.#tail;
    sync.flushed = this.#nextFlushed;
    this.#syncs.push(sync);
    this.#nextFlushed = null;
    this.#isRequested = false;
    this.#files = this.#spareFiles ?? new Set();
    this.#spareFiles = null;
    if (directories.length > 0) this.#directories.clear();
    this.#mustReachFiles = false;
    this.#tail = null;
    this.#options.syncer.sync(sync, sync);
  }

  /** C1 */
  get #mayStart(): boolean {
    return this.#syncs.length === 0 || (this.#tail !== null && !this.#mustReachFiles && this.#syncs.every(isInJournal));
  }

  /** For its last sync, which has not begun. */
  extend(sync: LogSync): void {
    const next = this.#tail;
    const { tail } = sync;
    // Its entry would not continue the segment after a crash.
    if (!this.#syncs.every((earlier) => earlier === sync || isInJournal(earlier))) sync.tail = null;
    if (next === null || this.#mustReachFiles || tail?.file !== next.file || tail.to !== next.from) return;
    tail.to = next.to;
    tail.endOffset = next.endOffset;
    sync.endOffset = this.#queue.writtenOffset;
    if (this.#files.size > 0) {
      addAll(sync.files, this.#files);
      this.#files.clear();
    }
    const flushed = this.#nextFlushed;
    if (sync.flushed === null) sync.flushed = flushed;
    else flushed?.resolve(sync.flushed.promise);
    this.#tail = this.#nextFlushed = null;
    this.#isRequested = false;
  }

  /** One of its syncs has succeeded. They take effect in their order. */
  advance(): void {
    while (this.#syncs[0]?.reached != null) this.#finish(this.#syncs.shift()!);
  }

  #finish({ endOffset, files, flushed, reached, route }: LogSync): void {
    const isJournaled = reached === "journal";
    this.#isShared = isJournaled || route === "round";
    // A later sync has taken them over.
    const filesLag = isJournaled && this.#syncs.length === 0;
    if (filesLag && this.#files.size === 0) {
      this.#spareFiles = this.#files;
      this.#files = files;
    } else {
      if (filesLag) addAll(this.#files, files);
      files.clear();
      this.#spareFiles = files;
    }
    if (this.#failure !== null) return; // rejected already
    const moved = endOffset > this.syncedOffset;
    this.#queue.synced(endOffset);
    if (!isJournaled && endOffset > this.#recoveryPoint) this.#recoveryPoint = endOffset;
    // The next sync first: the device need not wait for what the responses cost.
    if (this.#isRequested && this.#mayStart) this.#start();
    if (moved) this.#options.onSynced();
    flushed?.resolve();
  }

  /** One of its syncs has failed. */
  lose(sync: LogSync, error: Error): void {
    this.fail(error);
    // The journal must keep what it has of them, since they never get it (C6).
    addAll(this.#files, sync.files);
    this.#syncs.splice(this.#syncs.indexOf(sync), 1);
    this.advance();
  }
}

function isInJournal({ route }: LogSync): boolean {
  return route === "journal";
}

function addAll(target: Set<DiskFile>, files: ReadonlySet<DiskFile>): void {
  for (const file of files) target.add(file);
}

const NO_DIRECTORIES: readonly string[] = [];
