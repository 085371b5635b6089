import { assert } from "../../../core/base/assert.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Backlog } from "../../segment/backlog.ts";
import { NO_PIECES } from "./write.ts";
import type { Job, Task, Write, WriteStage } from "./write.ts";

/**
 * The writes of one log that are not settled, in the order of their offsets, with the tasks between them. It does no
 * I/O: it says what to begin next, and is told what has ended.
 *
 *   synced       settled               written                              end
 *      |  settled   | syncing | written   | writing | queued | queued | staged |
 *                   `-------------------- #jobs ----------------------'
 *
 * `settled` passes `synced` only for writes that need no fsync, as with flush.mode=os.
 */
export class WriteQueue {
  readonly #backlog: Backlog;
  readonly #jobs: Job[] = [];
  #staged: Write | null = null;
  /** The first so many jobs are writes in the stages "syncing" and "written". */
  #writtenCount = 0;
  #syncingCount = 0;
  /** The job after those has begun. */
  #isRunning = false;
  #syncedOffset: Offset;
  #settledOffset: Offset;
  #writtenOffset: Offset;
  #endOffset: Offset;
  /** The end of the last write that needs an fsync of its own. */
  #fsyncOffset = 0;

  constructor(backlog: Backlog, syncedOffset: Offset, endOffset: Offset) {
    this.#backlog = backlog;
    this.#syncedOffset = syncedOffset;
    this.#settledOffset = this.#writtenOffset = this.#endOffset = endOffset;
    this.#assertOrder();
  }

  get syncedOffset(): Offset {
    return this.#syncedOffset;
  }

  get settledOffset(): Offset {
    return this.#settledOffset;
  }

  get writtenOffset(): Offset {
    return this.#writtenOffset;
  }

  get endOffset(): Offset {
    return this.#endOffset;
  }

  get staged(): Write | null {
    return this.#staged;
  }

  /** A write or task is running or queued. */
  get isBusy(): boolean {
    return this.#jobs.length > this.#writtenCount;
  }

  get isEmpty(): boolean {
    return this.#staged === null && this.#jobs.length === 0;
  }

  /** A write is in the stage "written". */
  get hasWritten(): boolean {
    return this.#writtenCount > this.#syncingCount;
  }

  /** The write that has the record before `endOffset`. Null if that is settled. */
  writeUpTo(endOffset: Offset): Write | null {
    if (endOffset <= this.#settledOffset) return null;
    if (this.#staged !== null && endOffset > this.#staged.startOffset) return this.#staged;
    return this.#jobs.findLast((job): job is Write => job.kind === "write" && endOffset > job.startOffset) ?? null;
  }

  open(write: Write): void {
    assert(this.#staged === null && write.stage === "staged", "a second staged write", write.stage);
    assert(write.startOffset === this.#endOffset, "a write begins elsewhere than at the end", write.startOffset);
    this.#staged = write;
  }

  /** Adds a batch to the staged write. Its arrays stay where they are: a copy costs more than it saves. */
  stage(pieces: readonly Uint8Array[], bytes: number, endOffset: Offset, isOfClient: boolean): void {
    const write = this.#staged!;
    assert(endOffset > this.#endOffset, "a batch ends before the log", endOffset, this.#endOffset);
    if (write.pieces === NO_PIECES) write.pieces = pieces.slice();
    else for (const piece of pieces) write.pieces.push(piece);
    write.to += bytes;
    write.endOffset = this.#endOffset = endOffset;
    this.#backlog.unwrittenBytes += bytes;
    if (!isOfClient) return;
    write.clientBytes += bytes;
    this.#backlog.clientBytes += bytes;
  }

  /** The staged write takes no more batches. */
  close(): void {
    this.#move(this.#staged!, "queued");
    this.#jobs.push(this.#staged!);
    this.#staged = null;
  }

  /** For a joint commit that was aborted before this log had a batch in it. */
  dropEmpty(): void {
    assert(this.#staged?.startOffset === this.#endOffset, "a write with batches is dropped", this.#endOffset);
    this.#staged = null;
  }

  /** The task goes before the staged write. */
  add(task: Task): void {
    this.#jobs.push(task);
  }

  /** Null while a job is running, or if none is queued. */
  beginNext(): Job | null {
    if (this.#isRunning || !this.isBusy) return null;
    const job = this.#jobs[this.#writtenCount]!;
    this.#isRunning = true;
    if (job.kind === "write") this.#move(job, "writing");
    return job;
  }

  ended(job: Job): void {
    assert(this.#isRunning && this.#jobs[this.#writtenCount] === job, "a job ends that is not running", job.kind);
    this.#isRunning = false;
    if (job.kind === "task") return void this.#jobs.splice(this.#writtenCount, 1);
    this.#move(job, "written");
    this.#writtenCount++;
  }

  /** Moves the writes in the stage "written" on. No write is settled before an earlier one. */
  conclude(needFsync: boolean): void {
    if (needFsync) this.#fsyncOffset = this.#writtenOffset;
    if (this.#fsyncOffset <= this.#syncedOffset) return this.#settleUpTo(this.#writtenOffset);
    while (this.hasWritten) this.#move(this.#jobs[this.#syncingCount++] as Write, "syncing");
  }

  /** Everything below `offset` is on the device. */
  synced(offset: Offset): void {
    assert(offset <= this.#writtenOffset, "synced beyond what is written", offset, this.#writtenOffset);
    if (offset <= this.#syncedOffset) return;
    this.#settleUpTo(offset);
    this.#syncedOffset = offset;
    if (offset < this.#fsyncOffset) return;
    while (this.#syncingCount > 0) this.#settleFirst();
  }

  /** A joint commit has made this write durable, and no other. */
  syncedAlone({ endOffset, startOffset }: Write): void {
    assert(startOffset === this.#syncedOffset, "durable records follow others that are not", startOffset);
    this.synced(endOffset);
  }

  /** Removes all that is not written, and returns it, newest first. */
  undo(error: Error): Job[] {
    const jobs = this.#jobs.splice(this.#writtenCount);
    if (this.#staged !== null) jobs.push(this.#staged);
    this.#staged = null;
    this.#isRunning = false;
    for (const job of jobs.reverse()) if (job.kind === "write") this.#move(job, "undone", error);
    assert(this.#endOffset === this.#writtenOffset, "an undo has left unwritten records", this.#endOffset);
    return jobs;
  }

  /** Gives up the writes that are written and not settled. Nothing can be settled afterwards. */
  fail(error: Error): void {
    for (const write of this.#jobs.splice(0, this.#writtenCount)) this.#move(write as Write, "failed", error);
    this.#writtenCount = this.#syncingCount = 0;
  }

  #settleUpTo(offset: Offset): void {
    while (this.#writtenCount > 0 && (this.#jobs[0] as Write).endOffset <= offset) this.#settleFirst();
  }

  #settleFirst(): void {
    this.#move(this.#jobs.shift() as Write, "settled");
    this.#writtenCount--;
    if (this.#syncingCount > 0) this.#syncingCount--;
  }

  /** Makes every transition of a write, and moves the offset and the backlog that follow from it. */
  #move(write: Write, to: Exclude<WriteStage, "staged">, error: Error | null = null): void {
    const { endOffset, stage: from, startOffset } = write;
    if (to === "queued") {
      assert(from === "staged" && endOffset === this.#endOffset, "queued out of order", from, endOffset);
    } else if (to === "writing") {
      assert(from === "queued" && startOffset === this.#writtenOffset, "begun out of order", from, startOffset);
    } else if (to === "written") {
      assert(from === "writing", "written without having begun", from);
      this.#writtenOffset = endOffset;
      this.#backlog.unwrittenBytes -= write.to - write.from;
      // A result or a waiter may keep the write, and must not keep the batches with it.
      write.pieces = NO_PIECES;
    } else if (to === "syncing") {
      assert(from === "written" && endOffset > this.#syncedOffset, "syncing in vain", from, endOffset);
    } else if (to === "settled") {
      assert(isWritten(from) && startOffset === this.#settledOffset, "settled out of order", from, startOffset);
      this.#settledOffset = endOffset;
      this.#backlog.release(write.clientBytes);
    } else if (to === "undone") {
      assert(!isWritten(from) && endOffset === this.#endOffset, "undone out of order", from, endOffset);
      this.#endOffset = startOffset;
      this.#backlog.unwrittenBytes -= write.to - write.from;
      this.#backlog.release(write.clientBytes);
    } else {
      assert(isWritten(from), "only a written write has an unknown outcome", from);
      this.#backlog.release(write.clientBytes);
    }
    write.stage = to;
    write.error = error;
    this.#assertOrder();
  }

  #assertOrder(): void {
    const settled = this.#settledOffset;
    const written = this.#writtenOffset;
    assert(this.#syncedOffset <= settled, "synced beyond settled", this.#syncedOffset, settled);
    assert(settled <= written, "settled beyond written", settled, written);
    assert(written <= this.#endOffset, "written beyond the end", written, this.#endOffset);
  }
}

function isWritten(stage: WriteStage): boolean {
  return stage === "written" || stage === "syncing";
}
