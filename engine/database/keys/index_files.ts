/**
 * The files of a key index, in its partition's directory. Apache Kafka ignores them, and they can be deleted while
 * the database is closed. An index of another format is rebuilt.
 *
 *   millrace.keys      the manifest: CRC-32C of the rest | JSON
 *   millrace.keys-ID   a run
 */
import { readUint32, writeInt32 } from "../../core/base/int64.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { DiskFile } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { DIRECTORY_SETTINGS_DEFAULTS } from "../../storage/directory/directory_upkeep.ts";
import { DELETED_KEYS_FILE, KEY_INDEX_FILE } from "../../storage/log/directory_names.ts";
import { readNoteFile } from "../../storage/log/skipped_note.ts";
import type { Machine } from "../machine.ts";
import type { SourcePartition } from "../source_partition.ts";
import { QuickReads } from "./quick_reads.ts";
import { Run } from "./runs/run.ts";
import type { RunSummary } from "./runs/run.ts";
import { CorruptIndex, FileStore, MemoryStore } from "./runs/run_store.ts";
import type { RunStore } from "./runs/run_store.ts";

/** Earlier formats are rebuilt: they lack the entries of erasures and aborted records, which a purge needs. */
const FORMAT = 3;
const CRC_BYTES = 4;
/** In format 1 this file holds the whole index. */
const MANIFEST_BYTES_MAX = 1 << 20;

/** Identifies the last indexed batch, so that a checkpoint is used only with the log that it was made from. */
export interface BatchMark {
  readonly lastOffset: number;
  readonly crc: number;
}

export interface Checkpoint {
  readonly runs: readonly Run[];
  readonly lastBatch: BatchMark | null;
}

interface Manifest {
  readonly format: number;
  readonly topicId: string;
  readonly lastBatch: BatchMark | null;
  readonly runs: readonly { readonly name: string; readonly summary: RunSummary }[];
}

/** Changes no file once the partition is gone, because its directory may then be another topic's. */
export class IndexFiles {
  readonly reads: QuickReads;
  readonly #partition: SourcePartition;
  readonly #machine: Machine;
  readonly #isOwner: boolean;
  readonly #manifestPath: string;
  /** The runs that are in use or being written. */
  readonly #open = new Set<DiskFile>();
  /** The paths of the stored checkpoint. */
  #saved: readonly string[] = [];
  #wanted: Checkpoint | null = null;
  #saving: Promise<void> | null = null;
  #hasFailed = false;

  constructor(partition: SourcePartition, machine: Machine, isOwner: boolean) {
    this.reads = new QuickReads(partition.log.disk, machine.clock);
    this.#partition = partition;
    this.#machine = machine;
    this.#isOwner = isOwner;
    this.#manifestPath = `${partition.log.dir}/${KEY_INDEX_FILE}`;
  }

  get isWritable(): boolean {
    return this.#isOwner && !this.#partition.isGone && this.#partition.log.disk.fault === null;
  }

  /** Whether a merge of this size leaves the disk enough room to accept records. Rejects with DiskFault. */
  async hasRoomFor(bytes: number): Promise<boolean> {
    const { dir, disk } = this.#partition.log;
    return (await disk.freeBytesSoon(dir)) > bytes + DIRECTORY_SETTINGS_DEFAULTS.freeBytesFloor;
  }

  /** Brings a range into the page cache. Asking whether it is there would open the file on a broker's event loop. */
  async warm(file: DiskFile, position: number, length: number): Promise<void> {
    if (this.reads.isServing || !file.isResident(position, length)) await file.warm(position, length);
  }

  newStore(): RunStore {
    return this.isWritable ? this.#storeOf(`${KEY_INDEX_FILE}-${this.#machine.random.uuid()}`) : new MemoryStore();
  }

  /** The file is removed after the next save that does not need it. */
  release({ file }: RunStore): void {
    if (file !== null && this.#open.delete(file)) file.close();
  }

  /** Null if the checkpoint is missing, corrupt, or of another topic or format. */
  async load(): Promise<Checkpoint | null> {
    const manifest = await this.#readManifest();
    if (manifest === null) return null;
    const stores = manifest.runs.map(({ name }) => this.#storeOf(name));
    try {
      const runs = await Array.fromAsync(manifest.runs, async ({ summary }, at) => {
        const { file } = stores[at]!;
        const { position } = summary.fences;
        await this.warm(file, position, summary.sizeBytes - position);
        return this.reads.blocking(() => new Run(stores[at]!, summary));
      });
      this.#saved = [this.#manifestPath, ...stores.map(({ file }) => file.path)];
      return { runs, lastBatch: manifest.lastBatch };
    } catch (error) {
      for (const store of stores) this.release(store);
      if (error instanceof CorruptIndex || error instanceof DiskFault) return null;
      throw error;
    }
  }

  /** Saves in the background, and then removes the files that nothing needs. Only the newest checkpoint counts. */
  save(checkpoint: Checkpoint): void {
    if (!this.isWritable) return;
    this.#wanted = checkpoint;
    this.#saving ??= this.#saveWanted();
  }

  async idle(): Promise<void> {
    await this.#saving;
  }

  /** Whether a file that the index no longer needs is left after the running save. */
  async hasUnused(): Promise<boolean> {
    await this.#saving;
    const open = new Set(Array.from(this.#open, ({ path }) => path));
    const stale = this.#saved.filter((path) => path !== this.#manifestPath && !open.has(path));
    return stale.length > 0 || this.#hasFailed;
  }

  warn(message: string, { message: reason }: Error): void {
    const { index: partition, isGone, topic } = this.#partition;
    if (!isGone) this.#machine.logger.warn(message, { topic, partition, reason });
  }

  async #saveWanted(): Promise<void> {
    for (let wanted = this.#wanted; wanted !== null; wanted = this.#wanted) {
      this.#wanted = null;
      this.#hasFailed = false;
      for (const step of [() => this.#writeManifest(wanted), () => this.#removeUnused()]) {
        await step().catch((error: unknown) => {
          if (!(error instanceof DiskFault)) throw error;
          this.#hasFailed = true;
          if (this.#wanted === null) this.warn("a key index could not be saved: the next start takes longer", error);
        });
      }
    }
    this.#saving = null;
  }

  async #writeManifest({ lastBatch, runs }: Checkpoint): Promise<void> {
    const { log, topicId } = this.#partition;
    const files = runs.flatMap(({ store }) => store.file ?? []);
    if (runs.length === 0) this.#saved = [];
    if (runs.length === 0 || files.length < runs.length) return;
    await Promise.all(runs.map(({ store }) => store.written()));
    await Promise.all(files.filter(({ path }) => !this.#saved.includes(path)).map((file) => file.sync()));
    const named = runs.map(({ summary }, at) => ({ name: files[at]!.path.slice(log.dir.length + 1), summary }));
    const manifest: Manifest = { format: FORMAT, topicId, lastBatch, runs: named };
    const bytes = Buffer.concat([new Uint8Array(CRC_BYTES), Buffer.from(JSON.stringify(manifest))]);
    writeInt32(bytes, 0, scans().crc32c(bytes, CRC_BYTES, bytes.length) | 0);
    if (this.isWritable) await log.disk.replaceFileLater(this.#manifestPath, bytes);
    this.#saved = [this.#manifestPath, ...files.map(({ path }) => path)];
  }

  async #removeUnused(): Promise<void> {
    const listed = await indexPaths(this.#partition);
    const kept = new Set([...this.#saved, ...Array.from(this.#open, ({ path }) => path)]);
    for (const path of new Set(listed).difference(kept)) {
      if (this.isWritable) await this.#partition.log.disk.removeLater(path);
    }
  }

  async #readManifest(): Promise<Manifest | null> {
    const { log, topicId } = this.#partition;
    const path = this.#manifestPath;
    if (((await log.disk.statSoon(path))?.sizeBytes ?? Infinity) > MANIFEST_BYTES_MAX) return null;
    const bytes = this.reads.isServing ? await readNoteFile(log.disk, path) : log.disk.readAll(path);
    if (bytes === null || bytes.length <= CRC_BYTES) return null;
    if (scans().crc32c(bytes, CRC_BYTES, bytes.length) !== readUint32(bytes, 0)) return null;
    try {
      const manifest = JSON.parse(Buffer.from(bytes.subarray(CRC_BYTES)).toString()) as Manifest;
      return manifest.format === FORMAT && manifest.topicId === topicId ? manifest : null;
    } catch {
      return null;
    }
  }

  #storeOf(name: string): FileStore {
    const { dir, disk } = this.#partition.log;
    const file = disk.file(`${dir}/${name}`);
    this.#open.add(file);
    return new FileStore(file, this.reads);
  }
}

export async function indexPaths({ isGone, log: { dir, disk } }: SourcePartition): Promise<string[]> {
  if (isGone) return [];
  const isOfIndex = (name: string): boolean => name.startsWith(KEY_INDEX_FILE) && !name.startsWith(DELETED_KEYS_FILE);
  return (await disk.listLater(dir)).flatMap((name) => (isOfIndex(name) ? `${dir}/${name}` : []));
}
