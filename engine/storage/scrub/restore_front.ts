import { probe } from "../../core/base/probes.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { runSoon } from "../../io/file_steps.ts";
import { scans } from "../../io/scans.ts";
import { CleanedOutput } from "../cleaner/clean_output.ts";
import { CleaningAborted } from "../cleaner/clean_pace.ts";
import { REWRITE_BUFFER_BYTES } from "../cleaner/rewrite_segment.ts";
import { discardKeyIndex } from "../log/outdated_index.ts";
import { parseProducerSnapshot } from "../producers/producer_snapshot.ts";
import { SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { CLEANED_SUFFIX, SNAPSHOT_SUFFIX, segmentPath } from "../segment/segment_names.ts";
import { NoGoodCopy, copyBatches } from "./copy_stream.ts";
import type { CopiedBatch } from "./copy_stream.ts";
import { addCopied, recopyCommitted } from "./recopy.ts";
import type { OpenTransactions, RecopyTask } from "./recopy.ts";
import { originsOf, recopyTaskOf } from "./repair.ts";
import type { LogRepair } from "./repair.ts";

export interface RestoredFront {
  /** The state that recovery derives from the segments has to be derived again from all of them. */
  readonly mustRescan: boolean;
  /** Called while the log is closed. */
  readonly addSegments: () => Promise<void>;
}

/** Closes the log, and puts the one that it opens afterwards in its place. */
type Reopen = (front: RestoredFront) => Promise<void>;

/**
 * Copies the records that a log lacks below its first segment from another replica. The caller keeps compaction and
 * moves away from the log. Rejects with NoGoodCopy, CleaningAborted or KafkaError.
 */
export async function restoreFront(repair: LogRepair, reopen: Reopen): Promise<void> {
  let failure = new NoGoodCopy("no other replica is in service");
  for (const origin of originsOf(repair)) {
    const copy = new FrontCopy(recopyTaskOf(repair, origin), reopen);
    try {
      return await copy.run();
    } catch (error) {
      if (!(error instanceof NoGoodCopy)) throw error;
      failure = error;
    } finally {
      await copy.discardUnused();
    }
  }
  throw failure;
}

interface Part {
  readonly baseOffset: Offset;
  readonly output: CleanedOutput;
  sealed: SealedSegment | null;
  /** Its files are the log's, or left to its recovery. */
  isUsed: boolean;
}

/** Writes all missing segments first. They join the log newest first, so that no crash leaves a gap. */
class FrontCopy {
  readonly #task: RecopyTask;
  readonly #reopen: Reopen;
  readonly #to: Offset | null;
  readonly #parts: Part[] = [];
  readonly #open: OpenTransactions = new Map();

  constructor(task: RecopyTask, reopen: Reopen) {
    this.#task = task;
    this.#reopen = reopen;
    this.#to = task.log.front.missingBelow;
  }

  async run(): Promise<void> {
    const { environment, isCompacted, log, pace } = this.#task;
    const from = log.logStartOffset;
    const to = this.#guard();
    await this.#requireSpace(from, to);
    await pace.during(log.compaction.resumeSwap());
    for await (const run of copyBatches({ ...this.#task, native: scans(), from, to, knowsLength: false })) {
      this.#guard();
      if (environment.gate.reason !== null) throw new DiskFault("repair", log.dir, "ENOSPC");
      for (const copied of run) await this.#add(copied, from);
      await this.#parts.at(-1)?.output.flush();
    }
    if (this.#parts.length === 0) await this.#begin(from);
    await this.#seal(to);
    const mustRescan = !this.#isSnapshotRight(to);
    // The other replica's front may have records whose tombstone or marker this one has removed.
    if (isCompacted) await recopyCommitted(this.#task, this.#open);
    this.#guard();
    await this.#reopen({ mustRescan, addSegments: () => this.#addSegments() });
    probe("repair restores the oldest segments");
  }

  async discardUnused(): Promise<void> {
    for (const { isUsed, output, sealed } of this.#parts) {
      if (isUsed) sealed!.close();
      else await output.discard();
    }
  }

  /** If not, recovery may have derived the producers' state and the transaction indexes without the lost records. */
  #isSnapshotRight(offset: Offset): boolean {
    const { dir, disk } = this.#task.log;
    const bytes = disk.readAll(segmentPath(dir, offset, SNAPSHOT_SUFFIX)) ?? new Uint8Array();
    const snapshot = parseProducerSnapshot(bytes, scans().crc32c);
    const known = new Map(snapshot.ok ? snapshot.value.map((each) => [each.producerId, each]) : []);
    return this.#open.entries().every(([producerId, firstOffset]) => {
      const knownFirst = known.get(producerId)?.currentTxnFirstOffset ?? NO_OFFSET;
      return knownFirst !== NO_OFFSET && knownFirst <= firstOffset;
    });
  }

  /**
   * Recovery rebuilds a missing offset index, but takes one without its log for a lost segment, and cannot see that a
   * transaction index is missing. That gives the order of the renames.
   */
  async #addSegments(): Promise<void> {
    const { dir, disk } = this.#task.log;
    await discardKeyIndex(disk, dir);
    for (const part of this.#parts.toReversed()) {
      const { log, offsetIndex, timeIndex, txnIndex } = part.sealed!.files;
      part.isUsed = true;
      for (const files of [[txnIndex], [log], [timeIndex, offsetIndex]]) {
        await runSoon(part.sealed!.moveOn(disk, CLEANED_SUFFIX, "", files));
        await disk.syncDirectoryLater(dir);
      }
    }
  }

  /** The segments may have been removed to free space, and each attempt would then fill the disk again. */
  async #requireSpace(from: Offset, to: Offset): Promise<void> {
    const { environment, isCompacted, log } = this.#task;
    const bytes = isCompacted ? 0 : Math.round((log.sizeBytes * (to - from)) / Math.max(1, log.logEndOffset - to));
    if ((await environment.disk.freeBytesSoon(log.dir)) - environment.gate.neededBytes >= bytes) return;
    const advice = "free space, lower the topic's retention.bytes, or move this replica";
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `the disk has no room for about ${bytes} bytes: ${advice}`);
  }

  #guard(): Offset {
    const { log, pace } = this.#task;
    pace.check();
    if (log.isOpen && this.#to !== null && log.front.missingBelow === this.#to) return this.#to;
    throw new CleaningAborted("the log changed during its repair");
  }

  async #add(copied: CopiedBatch, from: Offset): Promise<void> {
    const { baseOffset, lastOffset, sizeBytes } = copied.header;
    if (this.#parts.length === 0) await this.#begin(Math.min(from, baseOffset) as Offset);
    const last = this.#parts.at(-1)!;
    const isFull = last.output.sizeBytes > 0 && last.output.sizeBytes + sizeBytes > this.#task.log.config.segmentBytes;
    if (isFull || lastOffset - last.baseOffset > SEGMENT_OFFSET_SPAN_MAX) {
      const { endOffset } = last.output;
      const nextBase = lastOffset - endOffset > SEGMENT_OFFSET_SPAN_MAX ? baseOffset : endOffset;
      await this.#seal(nextBase);
      await this.#begin(nextBase);
    }
    addCopied(this.#parts.at(-1)!.output, copied, this.#open);
  }

  async #begin(baseOffset: Offset): Promise<void> {
    const { environment, log } = this.#task;
    const { config, dir } = log;
    const output = new CleanedOutput({ environment, dir, baseOffset, config, bufferBytes: REWRITE_BUFFER_BYTES });
    this.#parts.push({ baseOffset, output, sealed: null, isUsed: false });
    await output.begin();
  }

  async #seal(nextOffset: Offset): Promise<void> {
    const { log, pace } = this.#task;
    const part = this.#parts.at(-1)!;
    part.sealed = await part.output.seal(nextOffset, log.readableSegments[0]!.file);
    for (const file of part.output.writtenFiles) await pace.during(file.sync());
  }
}
