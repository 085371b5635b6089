import { assert } from "../../../engine/core/base/assert.ts";
import { DiskFault } from "../../../engine/core/model/errors.ts";
import type { Cancel } from "../../../engine/io/clock.ts";
import type { DirectReader, DirectoryEntry, Disk, DiskFile, DiskLock, PathFacts, Soon } from "../../../engine/io/disk.ts";
import { FaultLatch, SYNC_STAGE } from "../../../engine/io/disk_fault.ts";
import { SimulatedFile } from "./disk_simulated_file.ts";
import type { SimulatedHost, ThreadCall } from "./disk_simulated_file.ts";
import { PowerCut } from "./disk_simulated_point.ts";
import type { DiskPoint, DiskPointKind, PointOutcome } from "./disk_simulated_point.ts";
import {
  SimulatedDirectory,
  SimulatedInode,
  applyChange,
  copyTree,
  crashTree,
  syncNames,
} from "./disk_simulated_tree.ts";
import type {
  CrashChoice,
  NameChange,
  NameChangeKind,
  SimulatedNode,
} from "./disk_simulated_tree.ts";
import { PendingSyncs } from "../../../engine/io/pending_syncs.ts";
import { allOf } from "../../../engine/io/async/wait.ts";
import type { BatchOrigin, BatchScanner, ScannedBatches } from "../../../engine/io/batch_scanner.ts";
import { Volume, commitOf } from "../../../engine/io/volume/volume.ts";
import type { VolumeWork } from "../../../engine/io/volume/volume.ts";
import { scans } from "../../../engine/io/scans.ts";
import { BatchScan, SCAN_PRODUCE } from "../../../native/scan.ts";

/**
 * SimulatedDisk: a disk in memory that remembers what was synced, for crash enumeration and faults.
 *
 *   write, truncate, allocate ..... unsynced, 512-byte sector by sector, until the file is synced
 *   create, remove, rename, mkdir . unsynced until the directory is synced, file sync or not
 *   crash(choice) ................. a new disk holding what was durable and any part of the rest
 *
 * What an engine on this disk must survive without losing anything acknowledged:
 *  - a power cut at every point, with any subset of unsynced sectors, any state in between that an
 *    overwritten sector went through, garbage in sectors that held nothing before, any size that a file
 *    has had since its sync, any subset of unsynced names; another cut during recovery
 *  - a write that fails with ENOSPC, EIO or stays short, having changed part of its range
 *  - a sync that fails: no later sync of this process succeeds. Its sectors stay readable and clean, also
 *    after `kill`; no sync writes them unless they are evicted and written again, and a power cut loses them
 * And must detect, though it cannot repair: lost writes (claimed done), flipped bits.
 *
 * A point is one call that changes or syncs something. The `plan` decides each by its number, which is
 * the same in every run of the same workload. Owner: one test. Everything is deterministic; promises
 * settle in microtasks, syncs when `holdSyncs` allows.
 */
export class SimulatedDisk implements Disk, SimulatedHost {
  /** Of one process: a machine that starts another on this disk replaces it. */
  pendingSyncs = new PendingSyncs();
  /** Sees no fsync, unless a test or a machine reports them. */
  volume = new Volume(() => 0);
  readonly knowsPageCache = true;
  /** A test raises it for a disk whose files were copied one by one. */
  copies = 0;
  /** Differs for a snapshot too, which has a page cache of its own. */
  mounts = 0;
  readonly #options: SimulatedDiskOptions;
  #writingBack = Promise.resolve();
  readonly #latch: FaultLatch = new FaultLatch(false);
  #root = new SimulatedDirectory();
  #changes: NameChange[] = [];
  #changeCount = 0;
  #inodeCount = 0;
  #pointCount = 0;
  #isCut = false;
  #sibling: SimulatedDisk | null = null;
  #held: (() => void)[] = [];
  #capacityBytes = Infinity;
  /** What was found at each path since names last changed. */
  readonly #found = new Map<string, SimulatedNode | null>();
  /** Starts of the machine. */
  #starts = 0;
  /** Decides what happens at each point. Absent: all goes well. */
  plan: ((point: DiskPoint) => PointOutcome) | null = null;
  /** Decides whether a read fails: an error name, or null. */
  planRead: ((path: string, position: number, length: number) => string | null) | null = null;
  /** Decides whether opening a file or directory fails. What is open stays so. */
  lacksDescriptors: (() => boolean) | null = null;
  /** Resolves when an I/O thread makes a call that it is given now; null: at once. Absent: there are none. */
  whileWorking: ((kind: ThreadCall) => Promise<void> | null) | null = null;
  /** With it, threads scan requests and frames of any size. */
  whileScanning: (() => Promise<void> | null) | null = null;
  /** Resolves when a read of a cold file that begins now, off the loop, has its bytes. Absent: at once. */
  whileReadingCold: (() => Promise<void>) | null = null;
  hasThreads = false;
  /** Syncs begun now wait for `releaseSyncs`. */
  holdSyncs = false;
  /** Reads that waited for the device: on the event loop, all others would have waited, too. */
  coldReads = 0;
  /** Descriptors that somebody has borrowed and not given back. */
  borrowed = 0;

  constructor(options: SimulatedDiskOptions = {}) {
    this.#options = options;
  }

  get fault(): DiskFault | null {
    return this.#latch.fault;
  }

  /** Points passed so far; the next one has this number. */
  get points(): number {
    return this.#pointCount;
  }

  get isCut(): boolean {
    return this.#isCut;
  }

  get heldSyncs(): number {
    return this.#held.length;
  }

  /** For a file system of limited size; the default has no end. */
  set capacityBytes(bytes: number) {
    this.#capacityBytes = bytes;
  }

  onFault(listener: (fault: DiskFault) => void): Cancel {
    return this.#latch.onFault(listener);
  }

  report(fault: DiskFault): void {
    this.#latch.report(fault);
  }

  // Control

  /** Lets the oldest held syncs go on, all unless told how many. They settle in later microtasks. */
  releaseSyncs(count = this.#held.length): void {
    for (const release of this.#held.splice(0, count)) release();
  }

  /**
   * What would be found if the power went now, whatever becomes of this disk: of one moment every
   * outcome can be asked for, also from inside a `plan`, which is called before its point takes effect.
   */
  crash(choice: CrashChoice): SimulatedDisk {
    const after = new SimulatedDisk(this.#options);
    after.#root = crashTree(this.#root, this.#changes, choice);
    after.copies = this.copies;
    after.mounts = this.mounts;
    after.#inodeCount = this.#inodeCount;
    after.#changeCount = this.#changeCount;
    after.#capacityBytes = this.#capacityBytes;
    after.#starts = this.#starts + 1;
    after.#sibling = this.#sibling?.kill() ?? null;
    return after;
  }

  /**
   * What would be found if only the process died: everything written. The device may lack it still, so that a
   * power cut that follows takes what nobody has synced until then.
   */
  kill(): SimulatedDisk {
    const after = this.crash({});
    const { root, changes } = copyTree(this.#root, this.#changes);
    after.#root = root;
    after.#changes = changes;
    if (this.fault === null) after.#starts = this.#starts;
    return after;
  }

  /** Makes all durable: the start of a test. */
  settle(): void {
    this.#changes = [];
    const settle = (directory: SimulatedDirectory) => {
      directory.durable.clear();
      for (const [name, node] of directory.entries) {
        directory.durable.set(name, node);
        if (node instanceof SimulatedDirectory) settle(node);
        else node.makeDurable();
      }
    };
    settle(this.#root);
  }

  /** Writes a file, with the directories above it, outside of all points and plans, durably. */
  install(path: string, bytes: Uint8Array): void {
    let directory = this.#root;
    const names = namesOf(path);
    const name = names.pop()!;
    for (const parent of names) {
      let node = directory.entries.get(parent);
      if (node === undefined) {
        node = new SimulatedDirectory();
        directory.entries.set(parent, node);
      }
      assert(node instanceof SimulatedDirectory, "a file in the way", path);
      directory.durable.set(parent, node);
      directory = node;
    }
    const inode = this.#newInode();
    inode.install(bytes);
    directory.entries.set(name, inode);
    directory.durable.set(name, inode);
    // A pending change of this name would put the previous file back at the next directory sync.
    for (const change of this.#changes) {
      change.entries = change.entries.filter((entry) => entry.directory !== directory || entry.name !== name);
    }
    this.#found.clear();
  }

  /** Whether a failed fsync has left bytes of the file only in the page cache. */
  hasUnwrittenBytes(path: string): boolean {
    return this.#inode(path)?.hasUnwrittenBytes === true;
  }

  /** Flips bits of one stored byte. */
  flip(path: string, position: number, mask: number): void {
    const inode = this.#inode(path);
    assert(inode !== null, "no such file", path);
    inode.flip(position, mask);
  }

  /** Reads of the file will wait for the device until they are warmed. */
  chill(path: string): void {
    const inode = this.#inode(path);
    if (inode !== null) inode.isCold = true;
  }

  /** Another process takes the lock, or lets go of it. */
  lockElsewhere(path: string, locked = true): void {
    if (this.#inode(path) === null) this.install(path, new Uint8Array(0));
    this.#inode(path)!.isLocked = locked;
  }

  // Disk

  useThreads(): void {
    this.hasThreads = this.whileWorking !== null;
  }

  leaveThreads(): void {
    this.hasThreads = false;
  }

  /** Always the same one, so that a test can reach it. */
  sibling(): SimulatedDisk {
    return (this.#sibling ??= new SimulatedDisk());
  }

  get scanner(): BatchScanner {
    return this;
  }

  scans(): boolean {
    return this.hasThreads && this.whileScanning !== null;
  }

  /** It scans when its wait is over, so it sees whatever became of the batches meanwhile. */
  async scan(batches: readonly (readonly Uint8Array[])[], origin: BatchOrigin): Promise<ScannedBatches> {
    await this.whileScanning?.();
    return batches.map((pieces) => {
      const scan = new BatchScan();
      const reason = scans().scanBatch(pieces, scan, origin === "produced" ? SCAN_PRODUCE : 0);
      return { readInto: (out) => (Object.assign(out, scan), reason) };
    });
  }

  stat(path: string): PathFacts | null {
    const node = this.find(path);
    if (node === null) return null;
    if (node instanceof SimulatedDirectory) return { sizeBytes: 0, isDirectory: true, modifiedMs: 0 };
    return { sizeBytes: node.size, isDirectory: false, modifiedMs: node.modifiedMs };
  }

  statSoon(path: string): Soon<PathFacts | null> {
    return this.soon("stat", () => this.stat(path));
  }

  makeDirectorySoon(path: string): Soon<void> {
    return this.soon("name", () => this.makeDirectory(path));
  }

  renameSoon(from: string, to: string): Soon<void> {
    return this.soon("name", () => this.rename(from, to));
  }

  setModifiedMsSoon(path: string, ms: number): Soon<void> {
    return this.soon("stat", () => this.setModifiedMs(path, ms));
  }

  freeBytesSoon(dir: string): Soon<number> {
    return this.soon("stat", () => this.freeBytes(dir));
  }

  list(dir: string): string[] {
    this.checkDescriptor("list", dir);
    return [...this.#directory("list", dir).entries.keys()].sort();
  }

  async listLater(dir: string): Promise<string[]> {
    return this.soon("stat", () => (this.isDirectory(dir) ? this.list(dir) : []));
  }

  listEntries(dir: string): DirectoryEntry[] {
    const { entries } = this.#directory("list", dir);
    return this.list(dir).map((name) => ({
      name,
      isDirectory: entries.get(name) instanceof SimulatedDirectory,
    }));
  }

  exists(path: string): boolean {
    return this.find(path) !== null;
  }

  isDirectory(path: string): boolean {
    return this.find(path) instanceof SimulatedDirectory;
  }

  isWritable(dir: string): boolean {
    return this.isDirectory(dir);
  }

  identityOf(path: string): string | null {
    return this.exists(path) ? `copy ${this.copies}` : null;
  }

  async identityLater(path: string): Promise<string | null> {
    await this.whileWorking?.("stat");
    return this.identityOf(path);
  }

  realPath(path: string): string {
    return `/${namesOf(path).join("/")}`;
  }

  makeDirectory(path: string): void {
    this.guard("mkdir", path);
    if (this.isDirectory(path)) return;
    if (this.exists(path)) this.fail("mkdir", path, "EEXIST");
    this.#changeName("make directory", path, [[path, new SimulatedDirectory()]]);
  }

  remove(path: string): boolean {
    this.guard("remove", path);
    const node = this.find(path);
    if (node === null) return false;
    if (node instanceof SimulatedDirectory) this.fail("remove", path, "EISDIR");
    this.#changeName("remove", path, [[path, null]]);
    return true;
  }

  removeTree(path: string): void {
    this.guard("remove", path);
    const node = this.find(path);
    if (node === null) return;
    if (node instanceof SimulatedDirectory) {
      for (const name of [...node.entries.keys()]) this.removeTree(`${path}/${name}`);
    }
    this.#changeName("remove", path, [[path, null]]);
  }

  async removeLater(path: string): Promise<void> {
    this.removeTree(path);
  }

  rename(from: string, to: string): void {
    this.guard("rename", from);
    const node = this.find(from);
    if (node === null) this.fail("rename", from, "ENOENT");
    const target = this.find(to);
    if (target instanceof SimulatedDirectory) {
      if (!(node instanceof SimulatedDirectory)) this.fail("rename", from, "EISDIR");
      if (target.entries.size > 0) this.fail("rename", from, "ENOTEMPTY");
    } else if (target !== null && node instanceof SimulatedDirectory) {
      this.fail("rename", from, "ENOTDIR");
    }
    this.#changeName("rename", to, [[from, null], [to, node]]);
  }

  syncDirectory(dir: string): void {
    this.checkDescriptor("open", dir);
    this.#syncDirectory(dir);
  }

  #syncDirectory(dir: string): void {
    this.guard(SYNC_STAGE, dir);
    const directory = this.#directory("open", dir);
    this.#syncPoint("sync directory", dir);
    this.#changes = syncNames(this.#changes, directory);
  }

  async syncDirectoryLater(dir: string): Promise<void> {
    this.guard(SYNC_STAGE, dir);
    this.checkDescriptor("open", dir);
    await this.whenSyncMayEnd();
    this.#syncDirectory(dir);
  }

  async syncFileSystem(): Promise<boolean> {
    this.guard(SYNC_STAGE, "/");
    const upTo = this.lastChange;
    const names = new Set(this.#changes);
    const inodes = this.#inodes();
    await this.whenSyncMayEnd();
    return this.#syncFileSystem(upTo, names, inodes);
  }

  syncFileSystemNow(): boolean {
    this.guard(SYNC_STAGE, "/");
    return this.#syncFileSystem(this.lastChange, new Set(this.#changes), this.#inodes());
  }

  #syncFileSystem(upTo: number, names: ReadonlySet<NameChange>, inodes: Iterable<SimulatedInode>): boolean {
    this.#syncPoint("sync file system", "/", inodes, upTo);
    for (const inode of inodes) inode.synced(upTo);
    // In their order: one that came later, and is durable already, must not be undone.
    for (const { entries } of this.#changes.filter((change) => names.has(change))) {
      for (const { directory } of entries) this.#changes = syncNames(this.#changes, directory, names);
    }
    return true;
  }

  readAll(path: string): Uint8Array | null {
    this.checkDescriptor("read", path);
    const node = this.find(path);
    if (node === null) return null;
    if (node instanceof SimulatedDirectory) this.fail("read", path, "EISDIR");
    this.checkRead(path, 0, node.size);
    return node.bytes(0, node.size).slice();
  }

  replaceFile(path: string, bytes: Uint8Array): void {
    const temporary = this.#fillTemporary(path, bytes);
    temporary.syncNow();
    temporary.close();
    this.rename(temporary.path, path);
    this.syncDirectory(parentOf(path));
  }

  async replaceFileLater(path: string, bytes: Uint8Array): Promise<void> {
    const temporary = this.#fillTemporary(path, bytes);
    await temporary.sync();
    temporary.close();
    this.rename(temporary.path, path);
    await this.syncDirectoryLater(parentOf(path));
  }

  fileSize(path: string): number {
    return this.#inode(path)?.size ?? -1;
  }

  modifiedMs(path: string): number {
    const inode = this.#inode(path);
    if (inode === null) this.fail("stat", path, "ENOENT");
    return inode.modifiedMs;
  }

  setModifiedMs(path: string, ms: number): void {
    this.guard("utimes", path);
    const inode = this.#inode(path);
    if (inode === null) this.fail("utimes", path, "ENOENT");
    inode.modifiedMs = ms;
  }

  freeBytes(_dir: string): number {
    if (this.#capacityBytes === Infinity) return Infinity;
    return Math.max(0, this.#capacityBytes - this.#usedBytes());
  }

  totalBytes(_dir: string): number {
    return this.#capacityBytes;
  }

  file(path: string): DiskFile {
    return new SimulatedFile(this, path);
  }

  directReader(path: string): DirectReader {
    const read = async (position: number, length: number): Promise<Uint8Array> => {
      await Promise.resolve();
      const inode = this.#inode(path);
      const code = inode === null ? "ENOENT" : this.planRead?.(path, position, length) ?? null;
      if (code !== null) throw new DiskFault("read", path, code);
      return inode!.deviceBytes(position, position + length);
    };
    return { read, close() {} };
  }

  lock(path: string): DiskLock | null {
    this.guard("lock", path);
    const inode = this.#inode(path) ?? this.createFile(path);
    if (inode.isLocked) return null;
    inode.isLocked = true;
    const release = () => {
      inode.isLocked = false;
    };
    const pageCache = () => `mount ${this.mounts}, machine started ${this.#starts} times, fault ${this.fault?.message}`;
    return {
      get pageCache() {
        return pageCache();
      },
      release,
      unlinkAndRelease: () => {
        const mayChange = this.#latch.fault === null && !this.#isCut;
        if (mayChange && this.#inode(path) === inode) this.remove(path);
        release();
      },
    };
  }

  closeIdle(): void {}

  syncTogether(files: readonly DiskFile[]): Promise<void> {
    return allOf(files.map((file) => file.sync()));
  }

  // SimulatedHost

  /** The call takes effect when its wait is over, so it sees whatever became of its arguments meanwhile. */
  soon<Result>(kind: ThreadCall, call: () => Result): Soon<Result> {
    const wait = this.hasThreads ? this.whileWorking!(kind) : null;
    return wait === null ? call() : this.pendingSyncs.during(wait).then(call);
  }

  get lastChange(): number {
    return this.#changeCount;
  }

  nextChange(): number {
    return ++this.#changeCount;
  }

  find(path: string): SimulatedNode | null {
    this.#assertPowered();
    let found = this.#found.get(path);
    if (found === undefined) this.#found.set(path, (found = this.#walk(path)));
    return found;
  }

  #walk(path: string): SimulatedNode | null {
    let node: SimulatedNode = this.#root;
    for (const name of namesOf(path)) {
      if (!(node instanceof SimulatedDirectory)) return null;
      const next = node.entries.get(name);
      if (next === undefined) return null;
      node = next;
    }
    return node;
  }

  createFile(path: string): SimulatedInode {
    const inode = this.#newInode();
    this.#changeName("create", path, [[path, inode]]);
    return inode;
  }

  guard(stage: string, path: string): void {
    this.#assertPowered();
    this.#latch.guard(stage, path);
  }

  fail(stage: string, path: string, code: string): never {
    this.#latch.failCode(stage, path, code);
  }

  latch(fault: DiskFault): DiskFault {
    return this.#latch.latchIfGrave(fault);
  }

  checkDescriptor(stage: string, path: string): void {
    if (this.lacksDescriptors?.() === true) this.fail(stage, path, "EMFILE");
  }

  checkRead(path: string, position: number, length: number): void {
    this.#assertPowered();
    const code = this.planRead?.(path, position, length) ?? null;
    if (code !== null) this.fail("read", path, code);
  }

  /** How many of `bytes` more the file system can hold. */
  room(bytes: number): number {
    return this.#capacityBytes === Infinity ? bytes : Math.min(bytes, this.freeBytes("/"));
  }

  nowMs(): number {
    return this.#options.wallMs?.() ?? 0;
  }

  passPoint(kind: DiskPointKind, path: string): PointOutcome {
    const outcome = this.plan?.({ index: this.#pointCount, kind, path }) ?? "go";
    this.#pointCount++;
    return outcome;
  }

  cut(): never {
    this.#isCut = true;
    throw new PowerCut(this.#pointCount - 1);
  }

  syncInode(inode: SimulatedInode, path: string, upTo: number): void {
    this.#syncPoint("sync", path, [inode], upTo);
    inode.synced(upTo);
  }

  inWriteBackTurn(nextStep: () => VolumeWork | null): Promise<void> {
    const { isLimited, whileSyncing } = this.#options;
    if (isLimited?.() !== true) return Promise.resolve();
    return (this.#writingBack = this.#writingBack.then(async () => {
      for (let step = nextStep(); step !== null; step = nextStep()) await whileSyncing?.(step);
    }));
  }

  whenSyncMayEnd(work: VolumeWork = commitOf([])): Promise<void> {
    const mayEnd = this.holdSyncs
      ? new Promise<void>((resolve) => this.#held.push(resolve))
      : this.#options.whileSyncing?.(work) ?? null;
    if (mayEnd === null) return Promise.resolve();
    const { pendingSyncs } = this;
    const cohort = pendingSyncs.begin();
    void mayEnd.then(() => pendingSyncs.end(cohort));
    return mayEnd;
  }

  #syncPoint(kind: DiskPointKind, path: string, inodes: Iterable<SimulatedInode> = [], upTo = 0): void {
    this.guard(SYNC_STAGE, path);
    const outcome = this.passPoint(kind, path);
    if (outcome === "go") return;
    if (outcome === "cut") this.cut();
    for (const inode of inodes) inode.syncFailed(upTo);
    this.fail(SYNC_STAGE, path, outcome === "ENOSPC" ? "ENOSPC" : "EIO");
  }

  #changeName(
    kind: NameChangeKind,
    path: string,
    entries: readonly (readonly [path: string, node: SimulatedNode | null])[],
  ): void {
    const change: NameChange = {
      kind,
      path,
      entries: entries.map(([name, node]) => ({
        directory: this.#directory(kind, parentOf(name)),
        name: namesOf(name).pop()!,
        node,
      })),
    };
    const outcome = this.passPoint("name", path);
    if (outcome === "EIO" || outcome === "ENOSPC") this.fail(kind, path, outcome);
    if (outcome !== "lost") {
      this.#found.clear();
      applyChange(change);
      this.#changes.push(change);
    }
    if (outcome === "cut") this.cut();
  }

  #fillTemporary(path: string, bytes: Uint8Array): DiskFile {
    const file = this.file(`${path}.tmp`);
    file.create("keep");
    file.truncate(0);
    file.write([bytes], 0);
    return file;
  }

  #newInode(): SimulatedInode {
    const inode = new SimulatedInode(++this.#inodeCount);
    inode.modifiedMs = this.nowMs();
    return inode;
  }

  #inode(path: string): SimulatedInode | null {
    const node = this.find(path);
    return node instanceof SimulatedInode ? node : null;
  }

  #directory(stage: string, path: string): SimulatedDirectory {
    const node = this.find(path);
    if (node === null) this.fail(stage, path, "ENOENT");
    if (node instanceof SimulatedInode) this.fail(stage, path, "ENOTDIR");
    return node;
  }

  #usedBytes(): number {
    let used = 0;
    for (const inode of this.#inodes()) used += inode.size;
    return used;
  }

  /** Each once, whatever names it has. */
  #inodes(): Set<SimulatedInode> {
    const seen = new Set<SimulatedInode>();
    const walk = (directory: SimulatedDirectory) => {
      for (const node of directory.entries.values()) {
        if (node instanceof SimulatedDirectory) walk(node);
        else seen.add(node);
      }
    };
    walk(this.#root);
    return seen;
  }

  #assertPowered(): void {
    if (this.#isCut) throw new PowerCut(this.#pointCount - 1);
  }
}

export interface SimulatedDiskOptions {
  /** The wall clock that stamps files; without it they say 0. */
  readonly wallMs?: () => number;
  /** Resolves when the device is done with a sync that begins now; null, and without it: at once. */
  readonly whileSyncing?: (work: VolumeWork) => Promise<void> | null;
  /** Whether bytes take time, so that writing them back early matters. */
  readonly isLimited?: () => boolean;
}

function namesOf(path: string): string[] {
  return path.split("/").filter((name) => name !== "" && name !== ".");
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/")) || "/";
}
