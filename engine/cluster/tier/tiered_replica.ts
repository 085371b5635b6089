import { assert } from "../../core/base/assert.ts";
import { isOffloaded } from "../../core/config/log_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { ObjectStoreError } from "../../io/object_store.ts";
import type { Log } from "../../storage/log/log.ts";
import { enforceAndTell } from "../../storage/log/logged_retention.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { PendingRead } from "../../storage/segment/pending_read.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { deleteSegments } from "./deletion/delete_segments.ts";
import { UploadHold } from "./erasure/upload_hold.ts";
import { bytesOf, dueOf, localPartOf, nextUpload, uncopiedOf } from "./local_segments.ts";
import type { Uncopied } from "./local_segments.ts";
import { gapsIn, isPassed, obsoleteSegments, remoteBytes, startAfterRetention } from "./plans.ts";
import type { Retention, TieredLog } from "./plans.ts";
import { RemoteHistory } from "./remote_history.ts";
import type { PartitionId, RemoteSegment } from "./catalog/remote_segment.ts";
import type { AgreedSegment, SegmentList } from "./catalog/segment_list.ts";
import { isComplete, listCopies, removeCopies } from "./objects/stored_segments.ts";
import type { StoredCopy } from "./objects/stored_segments.ts";
import type { TierContext } from "./tier_context.ts";
import type { TopicOwner } from "./ownership/topic_owner.ts";
import type { Uploader } from "./transfer/store_copy.ts";
import { uploadSegment } from "./transfer/upload.ts";
import { onlyKafkaErrors } from "./tier_context.ts";

/** If the store does not respond for this many task intervals, the disk is freed on the last verdict. */
const CHECK_WAIT_INTERVALS = 2;

/**
 * TieredReplica: keeps one replica in step with remote storage, in three independent jobs.
 *
 *   retain   the leader applies retention; every replica deletes local segments. Needs no store
 *   copy     the leader copies the segments that are due, oldest first; every replica verifies the copies
 *   clean    the leader deletes obsolete objects
 *
 * Invariants:
 *  1  the leader writes and deletes only after it has read the catalog and the store in its own epoch
 *  2  an idle replica sends no request, so the deletion of a copied local segment waits for a check of the store
 *
 * Owner: the Tier, which runs each job once at a time. Errors: promises reject with KafkaError.
 */
export class TieredReplica {
  readonly id: PartitionId;
  readonly partition: Partition;
  readonly history: RemoteHistory;
  readonly hold: UploadHold;
  /** As of the leader's last pass. */
  remoteBytes = 0;
  /** When `copy` last checked the topic's owner and the copies. */
  checkedAtMs = -Infinity;
  #checkAskedAtMs: number | null = null;
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  readonly #owner: () => TopicOwner;
  /** Copies of this process that failed. */
  readonly #abandoned = new Set<RemoteSegment>();
  /**
   * Whether tiering may have been turned off since remote storage was last emptied. Without it, a deposed
   * leader that has not heard of tiering being turned on would delete its successor's copies.
   */
  #mayHaveCopies = true;

  constructor(context: TierContext, catalog: Catalog, partition: Partition, owner: () => TopicOwner) {
    this.#context = context;
    this.#catalog = catalog;
    this.#owner = owner;
    this.partition = partition;
    this.history = new RemoteHistory(context, catalog, partition, owner);
    this.hold = new UploadHold(context, partition);
    this.id = this.history.id;
  }

  get log(): Log {
    return this.partition.log;
  }

  get view(): TieredLog {
    return this.history.view;
  }

  /** The bytes of sealed segments that are due for upload; 0 on a follower. */
  get lagBytes(): number {
    if (!this.partition.isLed || !isOffloaded(this.log.config)) return 0;
    return bytesOf(dueOf(this.log));
  }

  /** The bytes of sealed segments that the topic's copy lag holds back; 0 on a follower. */
  get delayedBytes(): number {
    if (!this.partition.isLed || !isOffloaded(this.log.config)) return 0;
    return bytesOf(uncopiedOf(this.log)) - this.lagBytes;
  }

  /** Whether `copy` has a segment to upload, or was asked for a check. */
  get needsStore(): boolean {
    return this.#checkAskedAtMs !== null || this.#nextToCopy() !== null;
  }

  askForCheck(): void {
    if (this.history.isTiered) this.#checkAskedAtMs ??= this.#context.clock.monotonicMs();
  }

  /** Why the oldest segment that is due for upload stays on the disk; null if there is none. */
  get obstacle(): string | null {
    const next = this.log.isOpen && isOffloaded(this.log.config) ? nextUpload(this.log) : null;
    if (next === null) return null;
    const { highWatermark, isLed, lastStableOffset } = this.partition;
    // A follower's last sealed segment may end inside the leader's active one.
    if (!isLed) return dueOf(this.log).length > 2 ? `the store has no copy of offset ${next.baseOffset}` : null;
    if (next.nextOffset > highWatermark) return `offset ${highWatermark} is not committed`;
    return next.nextOffset > lastStableOffset
      ? `a transaction is open at offset ${lastStableOffset}`
      : "copying is too slow";
  }

  find(offset: Offset): AgreedSegment | null {
    return this.#catalog.listOf(this.id).find(offset, this.view);
  }

  /** Resolves once this leader may write to the store, and has surveyed it. */
  async confirmLeader(): Promise<void> {
    // A node that has just started may not have asked yet.
    if (!(await this.#owner().poll(false))) await this.#owner().confirm();
    await this.history.reconcile();
    await this.#owner().confirm();
    await this.history.saveNote();
  }

  /** For readers: reads the catalog, and the store too if the catalog lacks some of the log. */
  async refresh(): Promise<SegmentList> {
    const list = await this.history.readCatalog();
    if (gapsIn(list.finished, this.view).length > 0) await this.history.reconcile();
    return list;
  }

  async retain(): Promise<void> {
    // Each wait is for another segment's times, so the loop ends.
    while (this.history.isTiered && this.partition.isLed) {
      try {
        const start = this.#startByRetention();
        const { guard } = this.log.retention;
        const isHeld = guard !== null && start > this.view.logStartOffset && (await guard(start)) !== null;
        if (!isHeld && this.history.isTiered && this.partition.isLed) this.history.moveStart(start, "retention");
        break;
      } catch (error) {
        if (!(error instanceof PendingRead)) throw error;
        await error.loadOrFail();
        this.#context.requireRunning();
      }
    }
    if (!this.history.isTiered) return;
    if (!this.partition.isLed) this.#context.host.environment.expiry.hold.noteLog(this.log, false, "remote");
    await this.deleteLocal();
  }

  /** Throws PendingRead before it has changed anything. */
  #startByRetention(): Offset {
    const list = this.#catalog.listOf(this.id);
    const retention = this.#retention;
    const startBy = (rules: Retention): Offset => startAfterRetention(list, this.view, localPartOf(this.log), rules);
    const { expiry } = this.#context.host.environment;
    const { retentionBytes, retentionMs } = retention;
    const unheld = startBy({
      retentionBytes,
      retentionMs,
      nowMs: (this.log.expiryMs + expiry.heldBackMs()) as TimestampMs,
    });
    const start = unheld > this.view.logStartOffset ? startBy(retention) : unheld;
    expiry.hold.noteLog(this.log, start < unheld, "remote");
    return start;
  }

  /** After `history.readCatalog`. Copies for at most one task interval, so that others have their turn. */
  async copy(): Promise<void> {
    const { clock, intervalMs } = this.#context;
    const { history } = this;
    if (!history.isTiered) return void (this.#checkAskedAtMs = null);
    this.#mayHaveCopies = true;
    const isIdle = !this.needsStore;
    const isOwner = await this.#owner()
      .poll(isIdle)
      .finally(() => history.reconcile(isIdle));
    if (isOwner && history.survey !== null && history.gaps.at(-1)?.upTo === this.log.localStartOffset) {
      throw new ObjectStoreError("the store lacks the latest remote segments, so it may be an old copy");
    }
    const { leaderEpoch } = this.partition;
    const leads = (): boolean => history.survey?.leaderEpoch === leaderEpoch;
    const untilMs = clock.monotonicMs() + intervalMs;
    for (let copied = 0; isOwner;) {
      this.log.tiering.mayDeleteCopied = () => this.#mayDeleteCopied();
      await history.verifyCopies(this.#catalog.listOf(this.id));
      if (!isIdle) [this.checkedAtMs, this.#checkAskedAtMs] = [clock.monotonicMs(), null];
      await this.deleteLocal();
      if (!leads()) return;
      await history.saveNote();
      if (this.#nextToCopy() === null) break;
      await this.#owner().refresh();
      const next = leads() ? this.#nextToCopy() : null;
      if (next === null || (copied > 0 && clock.monotonicMs() > untilMs)) break;
      if (next.nextOffset <= copied)
        throw new ObjectStoreError(`the copy of offset ${next.baseOffset} does not match the log's epochs`);
      history.noteUploaded(await this.hold.track(this.#upload(next, leads)));
      copied = next.nextOffset;
    }
    if (leads()) this.remoteBytes = remoteBytes(history.survey!.list, this.view);
  }

  async clean(): Promise<void> {
    const context = this.#context;
    const catalog = this.#catalog;
    const { history } = this;
    if (!this.log.config.remoteStorageEnable) await this.#deleteAll();
    const { listed, unlisted } = this.#obsolete();
    if (listed.length + unlisted.length + this.#abandoned.size === 0) return;
    await this.#owner().confirm();
    if (listed.length + unlisted.length > 0) {
      await context.host.persistLogStarts();
      await history.saveNote();
    }
    await removeCopies(context.notes, unlisted);
    for (const { id } of unlisted) history.survey?.unlisted.delete(id);
    const abandoned = [...this.#abandoned];
    const list = await catalog.refresh(this.id);
    // A leader that lacked its records may have finished an abandoned copy.
    const unused = abandoned.filter((each) => !list.isFinished(each) && !listed.some(({ id }) => id === each.id));
    await deleteSegments(context, catalog, this.id, [...listed, ...unused]);
    for (const segment of abandoned) this.#abandoned.delete(segment);
  }

  #obsolete(): { readonly listed: readonly RemoteSegment[]; readonly unlisted: readonly StoredCopy[] } {
    const { survey, view } = this.history;
    if (survey?.isOfOwner !== true || !this.#owner().isOwner) return { listed: [], unlisted: [] };
    const [gap] = gapsIn(survey.list.finished, view, survey.absent);
    const copiedUpTo = gap?.from ?? (Math.max(this.log.tiering.copiedUpTo, view.logStartOffset) as Offset);
    const isStale = (segment: RemoteSegment): boolean => this.#catalog.isStale(segment);
    const leader = { ...view, ...this.#retention, leaderEpoch: survey.leaderEpoch, copiedUpTo, isStale };
    // The remains of an interrupted upload or deletion do not show where their records end.
    const isLeftOver = (copy: StoredCopy): boolean =>
      gap === undefined && !isComplete(copy) && copy.baseOffset < copiedUpTo && this.#context.isStale(survey.atMs);
    const unlisted = [...survey.unlisted.values()]
      .filter(({ copy }) => !this.history.isBeforeFirstNote(copy))
      .filter(({ copy, segment }) => (segment === undefined ? isLeftOver(copy) : isPassed(segment, leader)));
    const known = new Set(unlisted.length === 0 ? [] : survey.list.all.map(({ id }) => id));
    return {
      listed: obsoleteSegments(survey.list, leader),
      unlisted: unlisted.map(({ copy }) => copy).filter(({ id }) => !known.has(id)),
    };
  }

  get #retention(): Retention {
    const { config, expiryMs } = this.log;
    const { expiry } = this.#context.host.environment;
    const isOff = !config.cleanupPolicy.includes("delete") || this.#context.delaysRetention;
    const clockMs = (expiryMs + expiry.heldBackMs()) as TimestampMs;
    return {
      retentionMs: isOff ? -1 : config.retentionMs,
      retentionBytes: isOff ? -1 : config.retentionBytes,
      nowMs: expiry.hold.hasOutlasted(config.retentionMs) ? clockMs : expiryMs,
      isHeld: ({ copiedAtMs: modifiedMs = 0, maxTimestamp: newestMs }) =>
        expiry.hold.isRecentCopy({ newestMs, modifiedMs, nowMs: clockMs }, config.retentionMs),
    };
  }

  /** Only below the last stable offset: no election and no open transaction changes what is there. */
  #nextToCopy(): Uncopied | null {
    const next = this.partition.isLed && isOffloaded(this.log.config) ? nextUpload(this.log) : null;
    return next !== null && next.nextOffset <= this.partition.lastStableOffset && !this.hold.isOn ? next : null;
  }

  #upload(uncopied: Uncopied, leads: () => boolean): Promise<RemoteSegment> {
    assert(this.history.survey !== null, "an upload without a survey in this leader epoch");
    assert(uncopied.nextOffset <= this.partition.lastStableOffset, "an upload past the last stable offset");
    const { log } = this;
    return uploadSegment(this.#context, this.#catalog, {
      ...uncopied,
      ...this.uploader(() => leads() && log === this.log && log.sealedSegments.includes(uncopied.local)),
      log,
    });
  }

  /** For an upload that may go on while `leads`. */
  uploader(leads: () => boolean): Uploader {
    return {
      partition: this.id,
      requireLeading: () => {
        this.#context.requireRunning();
        if (leads()) return;
        throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition changed while a segment was copied");
      },
      confirmStore: () => this.#owner().confirmStore(),
      abandon: (segment) => {
        this.#abandoned.add(segment);
        // The next attempt writes the note first, so an outage leaves one failed copy in the catalog.
        this.history.doubtNote();
      },
    };
  }

  #mayDeleteCopied(): boolean {
    const { clock, intervalMs } = this.#context;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.checkedAtMs < intervalMs) return true;
    this.#checkAskedAtMs ??= nowMs;
    return nowMs - this.#checkAskedAtMs >= CHECK_WAIT_INTERVALS * intervalMs;
  }

  async deleteLocal(): Promise<void> {
    const { logger } = this.#context;
    for (let isMoreDue = true; isMoreDue && this.log.isOpen && !this.#context.isStopped;) {
      await this.#persistStart();
      await this.log.retention.deletionSync;
      if (!this.#owner().isOwner) this.log.tiering.forgetCopies();
      isMoreDue = await enforceAndTell(this.log, logger, this.log.expiryMs, this.partition.highWatermark, 1);
    }
  }

  /**
   * Checkpoints the log start, or a restart would look for deleted records in the store. Errors are ignored so that a
   * full disk is still freed of the segments that the store has.
   */
  async #persistStart(): Promise<void> {
    const { log } = this;
    const { logStartOffset, sealedSegments } = log;
    const { persistedStart } = log.tiering;
    if (logStartOffset <= Math.max(persistedStart, sealedSegments[0]?.baseOffset ?? Infinity)) return;
    await this.#context.host.persistLogStarts().then(() => log.tiering.confirmStart(logStartOffset), onlyKafkaErrors);
  }

  /** remote.log.delete.on.disable */
  async #deleteAll(): Promise<void> {
    const { notes } = this.#context;
    const { isLed, leaderEpoch } = this.partition;
    this.history.forgetSurvey();
    if (!isLed || !this.#mayHaveCopies) return;
    const copies = await listCopies(notes, this.id);
    const { all } = await this.#catalog.refresh(this.id);
    await this.#owner().confirm();
    const stillLeads = this.partition.isLed && this.partition.leaderEpoch === leaderEpoch;
    if (!stillLeads || this.log.config.remoteStorageEnable || !this.#owner().isDisabled) return;
    await notes.partition(this.id).remove();
    await deleteSegments(this.#context, this.#catalog, this.id, all);
    const deleted = new Set(all.map(({ id }) => id));
    await removeCopies(
      notes,
      copies.filter(({ id }) => !deleted.has(id)),
    );
    this.#mayHaveCopies = this.log.config.remoteStorageEnable;
    this.remoteBytes = 0;
  }
}
