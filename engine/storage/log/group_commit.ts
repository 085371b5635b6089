import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { ignore } from "../../io/async/wait.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { synced } from "../segment/syncer.ts";
import type {
  AppendedBytes, JournalNote, JournaledLog, Reached, SyncWaiter, Syncer,
} from "../segment/syncer.ts";

/**
 * The appends of one write: they are settled together, because they reach file and device together.
 * `promise` is what `Appended.settled` hands out.
 */
export class WriteGroup {
  /** The appends of the next write of the same tick: settled after these, and like them. */
  next: WriteGroup | null = null;
  /** One past the last offset of the group; known once it is written. */
  endOffset: Offset = 0 as Offset;
  /** Null until somebody asks: a follower that streams watches the stable offset instead. */
  #awaited: PromiseWithResolvers<void> | null = null;
  #isSettled = false;

  get promise(): Promise<void> {
    assert(this.#awaited !== null || !this.#isSettled, "a write is awaited after it has settled");
    return (this.#awaited ??= Promise.withResolvers()).promise;
  }

  resolve(): void {
    this.#resolveOwn();
    for (let group = this.next; group !== null; group = group.next) group.#resolveOwn();
  }

  reject(error: Error): void {
    this.#rejectOwn(error);
    for (let group = this.next; group !== null; group = group.next) group.#rejectOwn(error);
  }

  #resolveOwn(): void {
    this.#isSettled = true;
    this.#awaited?.resolve();
  }

  #rejectOwn(error: Error): void {
    // A producer that asked for no answer leaves nobody to hear of it.
    this.promise.catch(ignore);
    this.#awaited!.reject(error);
  }
}

export interface GroupCommitOptions {
  readonly syncer: Syncer;
  readonly topicId: Uuid;
  readonly endOffset: Offset;
  readonly syncedOffset: Offset;
  /** Absent: `syncedOffset`. */
  readonly recoveryPoint?: Offset;
  /** syncedOffset moved; called before the groups are resolved. */
  readonly onSynced: () => void;
}

/** The sync that runs. */
interface SyncInFlight {
  groups: WriteGroup[];
  readonly endOffset: Offset;
  readonly files: Set<DiskFile>;
  readonly directories: readonly string[];
  /** More than appended bytes was new, so that no journal could do. */
  readonly reachesFiles: boolean;
}

/**
 * GroupCommit: what of one log is on the device, and who waits for it.
 *
 *   offset   0 ------ syncedOffset ------ #inFlight.endOffset ------ writtenOffset
 *              durable  |  in the sync that runs  |  #waiting: for the next one  |
 *
 * Invariants:
 *  C1  at most one sync is in flight
 *  C2  a group joins the next sync to start, never the one in flight: that may have begun before the
 *      group's bytes were written
 *  C3  a sync covers every file and directory touched since the last one started, so that across a roll
 *      the sealed file, the new file and the directory are down before anything is acknowledged
 *  C4  after a failed sync nothing is ever durable any more: every group of now and later is rejected
 *      with the first failure, and nothing is synced again
 *  C5  syncedOffset only grows, and only to offsets that were written before their sync started
 *  C6  #files, the tail's and those in flight are all files that may lag behind what the journal has
 *
 * Owner: one Log. Concurrency: `wrote` and `touch` are synchronous; completion arrives between ticks.
 */
export class GroupCommit implements JournaledLog, SyncWaiter {
  readonly topicId: Uuid;
  journalNote: JournalNote | null = null;
  readonly #syncer: Syncer;
  readonly #onSynced: () => void;
  #writtenOffset: Offset;
  #syncedOffset: Offset;
  #files = new Set<DiskFile>();
  /** Empty: takes turns with `#files`. */
  #spareFiles = new Set<DiskFile>();
  #directories = new Set<string>();
  /** Something of #files or #directories is new that no journal can hold. */
  #mustReachFiles = false;
  /** What was appended since the last sync started, when it is one run of one file. */
  #tail: AppendedBytes | null = null;
  #waiting: WriteGroup[] = [];
  #inFlight: SyncInFlight | null = null;
  #recoveryPoint: Offset;
  #isJournaled = false;
  #failure: Error | null = null;

  constructor(options: GroupCommitOptions) {
    const { endOffset, syncedOffset } = options;
    assert(syncedOffset <= endOffset, "synced beyond the end", syncedOffset, endOffset);
    this.topicId = options.topicId;
    this.#syncer = options.syncer;
    this.#onSynced = options.onSynced;
    this.#writtenOffset = endOffset;
    this.#syncedOffset = syncedOffset;
    this.#recoveryPoint = options.recoveryPoint ?? syncedOffset;
  }

  get writtenOffset(): Offset {
    return this.#writtenOffset;
  }

  get syncedOffset(): Offset {
    return this.#syncedOffset;
  }

  /** Below it the files themselves are durable, indexes and snapshots of sealed segments included. */
  get recoveryPoint(): Offset {
    return Math.min(this.#recoveryPoint, this.#syncedOffset) as Offset;
  }

  /** The last sync went to the journal: so will the next, most likely. */
  get isJournaled(): boolean {
    return this.#isJournaled;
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
    return !this.isDirty && this.#inFlight === null && this.#failure === null;
  }

  get hasUnsyncedNames(): boolean {
    return this.#directories.size > 0 || (this.#inFlight?.directories.length ?? 0) > 0;
  }

  /** A sync is in flight, and records below `offset` are not on the device yet. */
  isSyncingBelow(offset: Offset): boolean {
    return this.#inFlight !== null && this.#syncedOffset < offset;
  }

  /** A file or a name that the next sync must cover. */
  touchFile(file: DiskFile): void {
    this.#files.add(file);
    this.#mustReachFiles = true;
  }

  touchDirectory(dir: string): void {
    this.#directories.add(dir);
    this.#mustReachFiles = true;
  }

  /** A file beside the one that is appended to, which a recovery can make anew from that one. */
  touchDerived(file: DiskFile): void {
    this.#files.add(file);
  }

  /** A file that is going away needs no sync. */
  forgetFile(file: DiskFile): void {
    this.#addTailFile();
    this.#files.delete(file);
    this.#inFlight?.files.delete(file);
    if (this.#tail?.file === file) this.#tail = null;
    if (this.#files.size === 0 && this.#directories.size === 0) this.#mustReachFiles = false;
  }

  /** Bytes [from, to) were written to `file`, which now ends before `endOffset`. Nobody waits yet. */
  wrote(file: DiskFile, endOffset: Offset, from: number, to: number): void {
    assert(endOffset >= this.#writtenOffset, "written offset goes back", endOffset);
    this.#writtenOffset = endOffset;
    const tail = this.#tail;
    if (tail === null) {
      this.#tail = { log: this, file, from, to, endOffset };
    } else if (tail.file === file && tail.to === from) {
      this.#tail = { log: this, file, from: tail.from, to, endOffset };
    } else {
      this.touchFile(file);
    }
  }

  /** Like `wrote`, for bytes that a JointCommit made durable before they were written. */
  wroteDurable(endOffset: Offset): void {
    assert(this.#syncedOffset === this.#writtenOffset, "durable records follow others that are not", endOffset);
    this.#writtenOffset = this.#syncedOffset = endOffset;
  }

  /** `group` wants to be durable: with the next sync, which starts now unless one is in flight. */
  wait(group: WriteGroup): void {
    if (this.#failure !== null) {
      group.reject(this.#failure);
      return;
    }
    this.#waiting.push(group);
    if (this.#inFlight === null) this.#start();
  }

  /** The written group, if any, whose promise covers the batch that ends before `endOffset`. */
  groupCovering(endOffset: Offset): WriteGroup | null {
    for (const group of this.#inFlight?.groups ?? []) {
      if (group.endOffset >= endOffset) return group;
    }
    for (const group of this.#waiting) {
      if (group.endOffset >= endOffset) return group;
    }
    return null;
  }

  /** Resolves when everything written and touched by now is durable. */
  flush(): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    const group = new WriteGroup();
    if (!this.isDirty) {
      // Nothing new: what was touched last is durable, or in the sync that runs.
      if (this.#inFlight === null) return Promise.resolve();
      group.endOffset = this.#inFlight.endOffset;
      this.#inFlight.groups.push(group);
      return group.promise;
    }
    group.endOffset = this.#writtenOffset;
    this.wait(group);
    return group.promise;
  }

  /**
   * The files catch up with the journal, which may forget after that what it has of this log. So do names: a
   * segment that was deleted with its end in the journal only must not come back without it.
   */
  async settle(): Promise<void> {
    const endOffset = this.#writtenOffset;
    const isWhole = !this.#mustReachFiles && this.#inFlight?.reachesFiles !== true;
    this.#addTailFile();
    const files = this.#files.union(this.#inFlight?.files ?? NO_FILES);
    if (files.size === 0) return;
    if (this.#failure !== null) throw this.#failure; // closed before its files had all
    const directories = [...new Set([...this.#directories, ...(this.#inFlight?.directories ?? [])])];
    await synced(this.#syncer, { files, directories, tail: null });
    if (isWhole && endOffset > this.#recoveryPoint) this.#recoveryPoint = endOffset;
  }

  /** The log goes away with all its files: none needs a sync any more. */
  forgetAll(): void {
    this.#files.clear();
    this.#directories.clear();
    this.#inFlight?.files.clear();
    this.#tail = null;
    this.#mustReachFiles = false;
  }

  /** The log files were made durable by other means, before anybody was served; no index was. */
  assumeSynced(): void {
    assert(this.#inFlight === null, "a sync is in flight");
    this.#syncedOffset = this.#writtenOffset;
  }

  /** Rejects whoever waits. The log goes away or its disk has latched. */
  fail(error: Error): void {
    this.#failure ??= error;
    const groups = [...(this.#inFlight?.groups ?? []), ...this.#waiting];
    if (this.#inFlight !== null) this.#inFlight.groups = [];
    this.#waiting = [];
    for (const group of groups) group.reject(this.#failure);
  }

  /** Not with each write: so a journaled log changes no set from one sync to the next. */
  #addTailFile(): void {
    if (this.#tail !== null && !this.#files.has(this.#tail.file)) this.#files.add(this.#tail.file);
  }

  #start(): void {
    assert(this.#inFlight === null, "two syncs of one log in flight");
    this.#addTailFile();
    const files = this.#files;
    const directories = this.#directories.size === 0 ? NO_DIRECTORIES : Array.from(this.#directories);
    const reachesFiles = this.#mustReachFiles;
    const tail = reachesFiles ? null : this.#tail;
    const endOffset = this.#writtenOffset;
    this.#inFlight = { groups: this.#waiting, endOffset, files, directories, reachesFiles };
    this.#waiting = [];
    this.#files = this.#spareFiles;
    if (directories.length > 0) this.#directories.clear();
    this.#mustReachFiles = false;
    this.#tail = null;
    this.#syncer.sync({ files, directories, tail }, this);
  }

  /** For the syncer. */
  synced(reached: Reached): void {
    const { endOffset, files, groups } = this.#inFlight!;
    this.#inFlight = null;
    this.#isJournaled = reached === "journal";
    if (this.#isJournaled && this.#files.size === 0) {
      this.#spareFiles = this.#files;
      this.#files = files;
    } else {
      if (this.#isJournaled) for (const file of files) this.#files.add(file);
      files.clear();
      this.#spareFiles = files;
    }
    if (this.#failure !== null) return; // rejected already
    const moved = endOffset > this.#syncedOffset;
    if (moved) this.#syncedOffset = endOffset;
    if (!this.#isJournaled && endOffset > this.#recoveryPoint) this.#recoveryPoint = endOffset;
    // The next sync first: the device need not wait for what the answers cost.
    if (this.#waiting.length > 0) this.#start();
    if (moved) this.#onSynced();
    for (const group of groups) group.resolve();
  }

  /** For the syncer. */
  syncFailed(error: Error): void {
    this.fail(error);
    // The journal must keep what it has of them, since they never get it (C6).
    for (const file of this.#inFlight!.files) this.#files.add(file);
    this.#inFlight = null;
  }
}

const NO_DIRECTORIES: readonly string[] = [];

const NO_FILES: ReadonlySet<DiskFile> = new Set();
