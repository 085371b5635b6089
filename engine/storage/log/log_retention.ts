import { isOffloaded, withLocalRetention } from "../../core/config/log_config.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import { type Steps, waitFor } from "../../io/file_steps.ts";
import { frontGuardOf } from "../erasure/front_guard.ts";
import type { FrontGuard } from "../erasure/front_guard.ts";
import type { AppendGate } from "../segment/log_environment.ts";
import { DeletedKeys } from "./deleted_keys.ts";
import type { LogFront } from "./log_front.ts";
import type { LogParts } from "./log_parts.ts";
import type { LogTiering } from "./log_tiering.ts";
import { noteSkippedFront } from "./skipped_front.ts";
import { countAged } from "./segment_age.ts";

interface Others {
  readonly tiering: LogTiering;
  readonly front: LogFront;
}

/** Deletes whole segments according to retention.ms, retention.bytes and the log start offset. */
export class LogRetention {
  readonly #parts: LogParts;
  readonly #others: Others;
  #expiredBelow = 0;
  #askedBelow = 0;
  /** Of an idle log: nothing expires between these two times. A clock that is set back can expire segments too. */
  #checkedMs = 0;
  #outlookMs = 0;

  constructor(parts: LogParts, others: Others) {
    this.#parts = parts;
    this.#others = others;
  }

  /** Retention has moved the start of a replica to this offset, maybe before it has deleted the segments. */
  get expiredBelow(): number {
    return this.#expiredBelow;
  }

  /** Whoever moves a leader's log start asks it first. */
  get guard(): FrontGuard | null {
    return frontGuardOf(this.#parts.environment.expiry, this.#parts.log);
  }

  /** That of this log's directory. */
  get gate(): Readonly<AppendGate> {
    return this.#parts.environment.gate;
  }

  /** False: `enforce` has found nothing to delete by this time, and the log has been idle since. */
  mayBeDue(nowMs: TimestampMs): boolean {
    const clockMs = nowMs + this.#parts.environment.expiry.heldBackMs();
    return clockMs >= this.#outlookMs || clockMs < this.#checkedMs;
  }

  /** A program has asked for retention now, so old records that it has just written are not held back. */
  releaseCopies(): void {
    this.#askedBelow = this.#parts.log.logEndOffset;
  }

  forgetOutlook(): void {
    this.#outlookMs = 0;
  }

  /** While retention runs, a segment's files may already have been renamed. */
  get running(): Promise<unknown> | null {
    return this.#parts.segments.retention;
  }

  /** A caller waits for the fsync of the last deletion before it deletes more. */
  get deletionSync(): Promise<void> | null {
    return this.#parts.segments.deletionSync;
  }

  /** Removes the files of deleted segments without waiting for file.delete.delay.ms. */
  removeDeletedFiles(): Promise<void> {
    this.#parts.segments.hurryDeletions();
    return this.#parts.segments.ended();
  }

  /**
   * Returns the number of segments that were due, of which it deletes at most `countMax`. The start of a replica, or
   * the front of a single node's log, moves past all of them, so that one checkpoint can cover many logs.
   */
  enforce(nowMs: TimestampMs, highWatermark: Offset, countMax = Infinity): Soon<number> {
    if (this.running !== null) return 0;
    return this.#parts.segments.retain(this.#deleteExpired(nowMs, highWatermark, countMax));
  }

  *#deleteExpired(nowMs: TimestampMs, highWatermark: Offset, countMax: number): Steps<number> {
    const { frontCheckpoint, log, segments } = this.#parts;
    if (!log.isOpen || segments.active === null) return 0;
    if (segments.isSwapping) {
      segments.resumeSwap().catch(ignore);
      return 0;
    }
    const wasOffloaded = isOffloaded(log.config);
    const expired = yield* this.#countExpired(nowMs, highWatermark);
    if (expired === 0 || !log.isOpen) return 0;
    const due = isOffloaded(log.config) ? yield* this.#countCopied(expired) : yield* this.#countReleased(expired);
    if (due === 0 || !log.isOpen || wasOffloaded !== isOffloaded(log.config)) return 0;
    const count = Math.min(due, countMax);
    const movesFirst = this.#parts.replica !== null && !wasOffloaded;
    if ((movesFirst ? due : count) === segments.all.length) yield* waitFor(this.#parts.rollAtEnd());
    if ((movesFirst ? due : count) > segments.sealed.length || !log.isOpen) return 0;
    if (movesFirst) this.#expireBelow(segments.all[due]!.baseOffset);
    frontCheckpoint?.raiseFront(log.topic, log.partition, segments.all[due]?.baseOffset ?? log.logEndOffset);
    if (count === 0) return due;
    if (frontCheckpoint !== null) yield* waitFor(frontCheckpoint.persistFronts());
    if (movesFirst) {
      if (!(yield* waitFor(this.#persistStart()))) return 0;
    } else if (!wasOffloaded) yield* this.#noteSkipped(count);
    if (!wasOffloaded && log.isOpen) {
      yield* waitFor(DeletedKeys.of(log, this.#parts.environment).beforeDeletion(segments.all[count]!.baseOffset));
    }
    if (!log.isOpen) return 0;
    log.activate();
    this.#parts.changes++;
    yield* segments.deleteOldest(count, log.config.fileDeleteDelayMs, () => {
      if (!wasOffloaded || !isOffloaded(log.config)) this.#parts.moveStart(segments.all[0]!.baseOffset);
    });
    return due;
  }

  /** As of the moment when the steps end. */
  *#countExpired(nowMs: TimestampMs, highWatermark: Offset): Steps<number> {
    const { environment, log, segments } = this.#parts;
    const { expiry } = environment;
    const countAt = (atMs: number, isTimed = true) =>
      segments.countExpired(() => {
        const { logEndOffset, logStartOffset } = log;
        // Missing records may be newer than the segment after them, and the other replicas would follow this start.
        const isWhole = this.#others.front.missingBelow === null;
        const limits = withLocalRetention(isWhole ? log.config : { ...log.config, retentionMs: -1 });
        const bounds = { logEndOffset, logStartOffset, highWatermark, nowMs: atMs as TimestampMs };
        return { ...bounds, config: isTimed ? limits : { ...limits, retentionMs: -1 } };
      });
    const clockMs = nowMs + expiry.heldBackMs();
    const { count: byClock, nextMs } = yield* countAt(clockMs);
    if (byClock === 0) {
      expiry.hold.noteLog(log, false);
      if (!log.isIdle) return 0;
      this.#checkedMs = clockMs;
      this.#outlookMs = nextMs;
      log.closeIdleFiles();
      return 0;
    }
    const { all } = segments;
    const { config, logEndOffset } = log;
    const { count: untimed } = yield* countAt(clockMs, false);
    const aged = yield* countAged(log, environment, all.slice(untimed, byClock), {
      nowMs: clockMs,
      holdsCopies: log.logEndOffset > this.#askedBelow,
    });
    // The store keeps the records of a local segment.
    const isClockBelieved = isOffloaded(log.config) || expiry.hold.hasOutlasted(log.config.retentionMs);
    const believedMs = isClockBelieved ? clockMs : nowMs;
    // The active segment may have got records meanwhile.
    const isSame = believedMs === clockMs && segments.all === all && log.config === config;
    const count = isSame && log.logEndOffset === logEndOffset ? byClock : (yield* countAt(believedMs)).count;
    expiry.hold.noteLog(log, aged.isHeld || (believedMs < clockMs && count < byClock));
    return Math.min(count, untimed + aged.count);
  }

  /** A FrontGuard can hold back those that the log start has not passed. */
  *#countReleased(expired: number): Steps<number> {
    const { guard } = this;
    const { log, segments } = this.#parts;
    if (guard === null) return expired;
    // What the guard appends must not go with them.
    if (expired === segments.all.length) yield* waitFor(this.#parts.rollAtEnd());
    const end = segments.all[expired]?.baseOffset;
    if (end === undefined || !log.isOpen) return 0;
    const isHeld = end > log.logStartOffset && (yield* waitFor(guard(end))) !== null;
    const below = isHeld ? Math.min(end, log.logStartOffset) : end;
    return log.isOpen ? segments.sealed.filter((_, at) => segments.all[at + 1]!.baseOffset <= below).length : 0;
  }

  /** For the oldest `count` segments. */
  *#noteSkipped(count: number): Steps {
    const { environment, log, segments } = this.#parts;
    const end = segments.all[count]!.baseOffset;
    try {
      yield* segments.sealed[count - 1]!.open(environment.disk);
    } catch (error) {
      if (error instanceof DiskFault) return; // an unreadable segment must still be deleted
      throw error;
    }
    yield* noteSkippedFront(log, environment.scanner, end);
  }

  #expireBelow(offset: Offset): void {
    if (offset <= this.#parts.log.logStartOffset) return;
    this.#expiredBelow = offset;
    this.#parts.moveStart(offset);
  }

  /**
   * Whether the segments below the start may be deleted; see LogFront. A disk that is too full for the checkpoint must
   * still be freed, but a tiered log would look for the deleted records in the store after a restart.
   */
  async #persistStart(): Promise<boolean> {
    try {
      await this.#parts.replica!.persistLogStart(this.#parts.log.logStartOffset);
      return true;
    } catch (error) {
      if (!(error instanceof DiskFault) || this.#parts.environment.disk.fault !== null) throw error;
      return !this.#parts.log.config.remoteStorageEnable;
    }
  }

  /** Only copied segments may be deleted (L7 of Log). An expired active one is rolled so that it is copied. */
  *#countCopied(expired: number): Steps<number> {
    const { all, sealed } = this.#parts.segments;
    const { logStartOffset } = this.#parts.log;
    const { copiedUpTo, persistedStart } = this.#others.tiering;
    const isStartSafe = logStartOffset <= Math.max(persistedStart, all[0]!.baseOffset);
    const safeUpTo = Math.max(copiedUpTo, isStartSafe ? logStartOffset : persistedStart);
    const copied = sealed.filter((_, at) => all[at + 1]!.baseOffset <= safeUpTo).length;
    const isAllCopied = sealed.slice(copied).every(({ readableBytes }) => readableBytes === 0);
    if (expired === all.length && isAllCopied) yield* waitFor(this.#parts.rollAtEnd());
    const due = Math.min(expired, copied);
    const passed = sealed.filter((_, at) => all[at + 1]!.baseOffset <= logStartOffset).length;
    return due <= passed || this.#others.tiering.mayDeleteCopied() ? due : passed;
  }
}
