import { RunScan, SCAN_FULL, SCAN_PARTIAL } from "../../../native/scan.ts";
import type { Disk } from "../../io/disk.ts";
import { PinnedFile, factsOf } from "../../io/pinned_file.ts";
import { scanStored } from "../../storage/log/run_scan.ts";
import { CLEANED_SUFFIX, LOG_SUFFIX, SWAP_SUFFIX, parseSegmentFileName } from "../../storage/segment/segment_names.ts";
import { BATCH_HEADER_BYTES, batchBytesOf } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import { bytesOf, endOfLog } from "./manifest.ts";
import type { SavedSegment } from "./manifest.ts";
import type { BackupPace } from "./backup_pace.ts";
import type { Repository } from "./repository.ts";
import { Overtaken, Unsteady } from "./unsteady.ts";
import type { JournaledRun } from "../../storage/segment/journaled_run.ts";
import { journaledRuns } from "../../storage/journal/journaled_runs.ts";
import { isZeros } from "../../core/base/zeros.ts";

/** A larger batch is a chunk of its own. */
const CHUNK_BYTES = 4 * 1024 * 1024;

interface ListedSegment {
  readonly path: string;
  readonly baseOffset: number;
}

/** Complete batches with valid checksums, whose offsets rise. */
interface Run {
  readonly bytes: Buffer;
  readonly lastBatchAt: number;
  readonly endOffset: number;
  readonly isBeforeZeros: boolean;
}

/**
 * SegmentCopier: copies the segments of logs that another process writes, rolls, compacts and truncates.
 *
 * It opens all files of a log before reading any, so retention and compaction cannot remove data mid-copy. For a
 * previously copied file, it reads only the newly appended bytes. Errors: Overtaken, Unsteady, DiskFault.
 */
export class SegmentCopier {
  readonly #disk: Disk;
  readonly #repository: Repository;
  readonly #onBytes: (count: number) => void;
  readonly #paced: readonly BackupPace[];
  readonly #scan = new RunScan();
  /** Copied segments, keyed by log and file identity. */
  readonly #known = new Map<string, SavedSegment>();
  #journaled = new Map<string, JournaledRun>();

  constructor(disk: Disk, repository: Repository, onBytes: (count: number) => void, paced: readonly BackupPace[] = []) {
    this.#paced = paced;
    this.#disk = disk;
    this.#repository = repository;
    this.#onBytes = onBytes;
  }

  /** Registers the segments of an earlier backup. `log` must be unique, even among deleted logs. */
  async remember(log: string, segments: readonly SavedSegment[]): Promise<void> {
    for (const segment of segments) {
      const isThere = await this.#repository.hasAll(segment.chunks);
      if (isThere) this.#known.set(`${log} ${segment.identity}`, segment);
    }
  }

  /** Makes later copies include every write acknowledged so far, even if it is not yet in a segment file. */
  readJournals(dirs: readonly string[]): void {
    this.#journaled = new Map(dirs.flatMap((dir) => [...journaledRuns(this.#disk, dir)]));
    for (const path of this.#journaled.keys()) {
      const file = PinnedFile.open(path);
      try {
        if (file === null || this.#addJournaled(file)) continue;
      } finally {
        file?.close();
      }
      throw new Unsteady(`the data directory has records of ${path} only in its journal`);
    }
  }

  /** Returns false if the file and the journal conflict. */
  #addJournaled(file: PinnedFile): boolean {
    const run = this.#journaled.get(file.path);
    const rest = run?.restAfter(file.read(run.from, run.bytes.length));
    if (typeof rest === "object") file.overlay = rest;
    return rest !== "conflict";
  }

  async copy(log: string, dir: string): Promise<SavedSegment[]> {
    const listed = listSegments(this.#disk, dir);
    if (listed.length === 0) return [];
    const changing = () => new Overtaken(`the segments of ${dir} change faster than they can be read`);
    const files: PinnedFile[] = [];
    try {
      for (const { path } of listed) {
        const file = PinnedFile.open(path);
        if (file === null) throw changing();
        files.push(file);
        this.#addJournaled(file); // a conflict by now means that the log was truncated or compacted
      }
      const again = listSegments(this.#disk, dir);
      if (!files.every((file, at) => file.path === again[at]?.path && isInPlace(file))) throw changing();
      const segments: SavedSegment[] = [];
      let isSwap = false;
      for (const [at, { baseOffset }] of listed.entries()) {
        if (baseOffset < endOfLog({ segments })) {
          if (isSwap) continue; // the preceding swap file replaces this segment
          throw new Unsteady(`the segment before ${files[at]!.path} has offsets beyond its end`);
        }
        isSwap = files[at]!.path.endsWith(SWAP_SUFFIX);
        segments.push(await this.#copySegment(log, files[at]!, baseOffset, at === files.length - 1));
      }
      // Truncation removes the last segment first. If it is gone, earlier segments may have been rewritten.
      if (!isInPlace(files.at(-1)!)) throw changing();
      return segments;
    } finally {
      for (const file of files) file.close();
    }
  }

  async #copySegment(log: string, file: PinnedFile, baseOffset: number, isLast: boolean): Promise<SavedSegment> {
    const { identity, modifiedMs } = file.facts;
    const known = this.#known.get(`${log} ${identity}`);
    const canResume = known?.baseOffset === baseOffset && stillHas(file, known.lastBatch);
    const chunks = canResume ? [...known.chunks] : [];
    let lastBatch = canResume ? known.lastBatch : null;
    let position = bytesOf(chunks);
    this.#onBytes(position);
    const paced = this.#paced.find(({ dir }) => file.path.startsWith(`${dir}/`));
    const nextRun = async (): Promise<Run | null> => {
      if (isZeros(file.read(position, BATCH_HEADER_BYTES))) return null;
      await paced?.prepare(file.path, position, Math.min(CHUNK_BYTES, file.facts.sizeBytes - position));
      return this.#readRun(file, position, chunks.at(-1)?.endOffset ?? 0);
    };
    for (let run = await nextRun(); run !== null; run = await nextRun()) {
      const { bytes, endOffset, lastBatchAt } = run;
      if (!stillHas(file, lastBatch)) throw new Overtaken(`${file.path} keeps being truncated`);
      chunks.push({ ...(await this.#repository.put(bytes)), endOffset });
      const header = bytes.toString("base64", lastBatchAt, lastBatchAt + BATCH_HEADER_BYTES);
      lastBatch = { position: position + lastBatchAt, header };
      position += bytes.length;
      this.#onBytes(bytes.length);
      // The writer fills preallocated space during the copy. Following it would create many tiny chunks.
      if (isLast && run.isBeforeZeros) break;
    }
    const segment = { baseOffset, chunks, modifiedMs, identity, lastBatch };
    this.#known.set(`${log} ${identity}`, segment);
    if (mayEndAt(file, position, isLast)) return segment;
    if (isLast && (await nextRun()) !== null) return segment; // it has grown
    throw new Unsteady(`${file.path} is damaged at byte ${position}`);
  }

  /** Returns null if no valid batch starts at `position`. The batches before it end at `startOffset`. */
  #readRun(file: PinnedFile, position: number, startOffset: number, length = CHUNK_BYTES): Run | null {
    const scan = this.#scan;
    const bytes = file.read(position, length);
    let end = 0;
    let lastBatchAt = 0;
    let endOffset = startOffset;
    let result: number = SCAN_FULL;
    while (result === SCAN_FULL && end < bytes.length) {
      result = scanStored(scans(), bytes.subarray(end), bytes.length - end, scan);
      if (scan.count === 0) break;
      // No checksum covers a base offset, and a restore would stop at a wrong one.
      for (let row = 0; row < scan.count; row++) {
        if (scan.baseOffset[row]! < endOffset) {
          throw new Unsteady(`${file.path} has offsets out of order at byte ${position + end + scan.position[row]!}`);
        }
        endOffset = scan.lastOffset[row]! + 1;
      }
      lastBatchAt = end + scan.position[scan.count - 1]!;
      end += scan.stoppedAt;
    }
    const next = bytes.subarray(end, end + BATCH_HEADER_BYTES);
    const isBeforeZeros = next.length === BATCH_HEADER_BYTES && isZeros(next);
    if (end > 0) return { bytes: bytes.subarray(0, end), lastBatchAt, endOffset, isBeforeZeros };
    const isLarger = result === SCAN_PARTIAL && scan.neededBytes > length;
    return isLarger ? this.#readRun(file, position, startOffset, scan.neededBytes) : null;
  }
}

/** Lists segments in order. A finished swap file overrides the segment it will replace, as in recovery_files.ts. */
export function listSegments(disk: Disk, dir: string): ListedSegment[] {
  const files = disk.list(dir).flatMap((name) => {
    const parsed = parseSegmentFileName(name);
    return parsed === null ? [] : { ...parsed, path: `${dir}/${name}` };
  });
  const unfinishedFrom = files.find(({ state }) => state === CLEANED_SUFFIX)?.baseOffset ?? Infinity;
  const segments = new Map<number, ListedSegment>();
  for (const { baseOffset, kind, path, state } of files) {
    const counts = state === "" || (state === SWAP_SUFFIX && baseOffset < unfinishedFrom);
    if (kind === LOG_SUFFIX && counts) segments.set(baseOffset, { baseOffset, path });
  }
  return [...segments.values()];
}

function isInPlace({ facts, path }: PinnedFile): boolean {
  return factsOf(path)?.identity === facts.identity;
}

/** The header holds the offset, leader epoch and checksum, so it differs for a batch written after a truncation. */
function stillHas(file: PinnedFile, batch: SavedSegment["lastBatch"]): boolean {
  if (batch === null) return true;
  const header = Buffer.from(batch.header, "base64");
  return file.read(batch.position, header.length).equals(header);
}

/** The batches may be followed by preallocated zeros or, in the last segment, by a partly written batch. */
function mayEndAt(file: PinnedFile, position: number, isLast: boolean): boolean {
  const header = file.read(position, BATCH_HEADER_BYTES);
  if (isZeros(header)) return true;
  if (!isLast) return false;
  if (header.length < BATCH_HEADER_BYTES) return true;
  const next = position + Math.max(batchBytesOf(header, 0), BATCH_HEADER_BYTES);
  return isZeros(file.read(next, BATCH_HEADER_BYTES));
}
