import { isSameData } from "../../core/base/same_data.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Log } from "../../storage/log/log.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { earlierEpochs, gapsIn, startBehindGap } from "./plans.ts";
import type { Gap, TieredLog } from "./plans.ts";
import type { PartitionId, RemoteSegment } from "./catalog/remote_segment.ts";
import type { SegmentList } from "./catalog/segment_list.ts";
import { sharedRun } from "./shared_run.ts";
import type { PartitionNote, PurgeMark } from "./ownership/store_notes.ts";
import { surveyPartition } from "./objects/survey.ts";
import type { Survey } from "./objects/survey.ts";
import type { TierContext } from "./tier_context.ts";
import type { TopicOwner } from "./ownership/topic_owner.ts";
import { isCopyOf, isStored } from "./transfer/verify_copy.ts";
import type { StoredCopy } from "./objects/stored_segments.ts";

interface OwnSurvey extends Survey {
  readonly leaderEpoch: number;
  readonly atMs: number;
  /** Otherwise it may have listed another store, such as the folder below a missing mount. */
  readonly isOfOwner: boolean;
}

/** The number of task intervals between a leader's listings of its partition in the store, unless it is idle. */
export const SURVEY_INTERVALS = 120;
/** A read-only leader lists more often, because it cannot otherwise learn of the owner's deletions. */
const READER_SURVEY_INTERVALS = 4;

/**
 * RemoteHistory: what one replica knows about its remote part, from the catalog and from the store itself.
 *
 * Invariants:
 *  1  `log.tiering.copiedUpTo` counts only copies that this process has found in its cluster's store
 *  2  the log start passes missing records only if a leader has recorded their deletion
 *
 * Owner: a TieredReplica. Errors: promises reject with KafkaError.
 */
export class RemoteHistory {
  readonly id: PartitionId;
  /** On the leader: offsets below the local start that the store lacks. */
  gaps: readonly Gap[] = [];
  /** For the next note. Without it, the note keeps that of an earlier leader. */
  purged: PurgeMark | undefined;
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  readonly #partition: Partition;
  readonly #owner: () => TopicOwner;
  readonly #surveyIfDue = sharedRun(() => this.#runSurvey());
  readonly #verdicts = new WeakMap<RemoteSegment, boolean>();
  #survey: OwnSurvey | null = null;
  /** What the store has, as far as this leader knows. */
  #note: PartitionNote | null = null;
  #firstOffset: Offset | undefined;
  #isIdle = false;
  /** Saves the note unless the store has it. A leader does so before it uploads or deletes. */
  readonly saveNote = sharedRun(() => this.#saveNote());

  constructor(context: TierContext, catalog: Catalog, partition: Partition, owner: () => TopicOwner) {
    this.#context = context;
    this.#catalog = catalog;
    this.#partition = partition;
    this.#owner = owner;
    this.id = { topic: partition.topic, topicId: partition.topicId, index: partition.index };
  }

  get log(): Log {
    return this.#partition.log;
  }

  get view(): TieredLog {
    const { epochs, localStartOffset, logEndOffset, logStartOffset } = this.log;
    return { epochs: epochs.entries, localStartOffset, logEndOffset, logStartOffset };
  }

  get isTiered(): boolean {
    return this.log.isOpen && this.log.config.remoteStorageEnable;
  }

  /** Null unless this node leads, and has surveyed the store in its epoch. */
  get survey(): OwnSurvey | null {
    const { isLed, leaderEpoch } = this.#partition;
    const survey = this.#survey;
    const isCurrent = isLed && this.isTiered && survey?.leaderEpoch === leaderEpoch;
    return isCurrent && survey.list === this.#catalog.listOf(this.id) ? survey : null;
  }

  /** Whether the store has records beyond this log's end. */
  get hasLaterRecords(): boolean {
    const { log, survey } = this;
    if (survey === null || log.config.uncleanLeaderElectionEnable) return false;
    const unlisted = survey.later.filter(({ id }) => survey.unlisted.has(id));
    return [...unlisted, ...survey.list.finished.slice(-1)].some(({ nextOffset }) => nextOffset > log.logEndOffset);
  }

  /** Whether the copy starts below a log start that has not advanced since the first note. */
  isBeforeFirstNote({ baseOffset }: StoredCopy): boolean {
    const { logStartOffset } = this.log;
    return baseOffset < logStartOffset && logStartOffset <= (this.#firstOffset ?? logStartOffset);
  }

  async readCatalog(): Promise<SegmentList> {
    const list = await this.#catalog.refresh(this.id);
    this.recallEpochs(list);
    return list;
  }

  recallEpochs(list: SegmentList): void {
    if (!this.isTiered) return;
    for (let earlier; (earlier = earlierEpochs(list, this.view)).length > 0;) this.log.tiering.extendEpochs(earlier);
  }

  /** On the leader: completes the catalog from the store, and corrects a log start that is too low. */
  async reconcile(isIdle = false): Promise<void> {
    this.#isIdle = isIdle;
    await this.#surveyIfDue();
    const { survey, view } = this;
    if (survey === null) return;
    const { absent, list, note } = survey;
    const deletedUpTo = Math.max(list.deletedUpTo, note?.logStartOffset ?? 0);
    this.moveStart(
      startBehindGap(view, gapsIn(list.finished, view, absent), deletedUpTo),
      "an earlier leader has deleted the records",
    );
    // Retention before the topic was tiered has moved the log start without a checkpoint.
    const isAssumed = note === null && survey.unlisted.size === 0 && !this.log.front.isStartKnown;
    if (isAssumed && survey.isOfOwner) {
      const first = Math.min(list.finished[0]?.baseOffset ?? Infinity, view.localStartOffset) as Offset;
      this.moveStart(first, "no earlier segment was ever copied");
    }
    this.gaps = gapsIn(list.finished, this.view, absent);
  }

  async #runSurvey(): Promise<void> {
    const { clock, intervalMs } = this.#context;
    const { isLed, leaderEpoch } = this.#partition;
    const last = this.survey;
    if (!isLed || !this.isTiered) return;
    const isOfOwner = this.#owner().isOwner;
    if (last?.isOfOwner === isOfOwner) {
      const hasGap = gapsIn(last.list.finished, this.view, last.absent).length > 0;
      if (this.#isIdle && isOfOwner && !hasGap) return;
      const usual = isOfOwner ? SURVEY_INTERVALS : READER_SURVEY_INTERVALS;
      if (clock.monotonicMs() - last.atMs < intervalMs * (hasGap ? 1 : usual)) return;
    }
    const survey = await surveyPartition(this.#context, this.#catalog, this);
    if (isOfOwner && (survey.note === null || survey.absent.size > 0)) await this.#owner().confirm();
    this.#survey = { ...survey, leaderEpoch, isOfOwner, atMs: clock.monotonicMs() };
    this.#note = survey.note;
    this.#firstOffset = survey.note?.firstOffset;
    for (const segment of survey.list.finished) if (survey.absent.has(segment.id)) this.#verdicts.delete(segment);
  }

  forgetSurvey(): void {
    this.#survey = this.#note = null;
  }

  /** The store has confirmed its size and checksum to this process. */
  noteUploaded(segment: RemoteSegment): void {
    this.#verdicts.set(segment, true);
  }

  /** Raises `log.tiering.copiedUpTo` as far as the store really has the catalog's copies. */
  async verifyCopies(list: SegmentList): Promise<void> {
    const context = this.#context;
    const verdicts = this.#verdicts;
    const { id, log } = this;
    const isVerified = (segment: RemoteSegment): boolean => verdicts.get(segment) === true;
    // For a missing copy, a follower retries in its next pass, and a leader uploads the records again.
    const lacking = new Set(this.survey?.absent);
    for (let from = log.localStartOffset; log === this.log && this.isTiered && this.#owner().isOwner;) {
      from = list.copiedUpTo(from, this.view, isVerified);
      log.tiering.confirmCopies(from);
      const next = list.wholeAt(from, this.view).findLast((each) => !verdicts.has(each) && !lacking.has(each.id));
      if (next === undefined) return;
      // Compaction before the topic was tiered may have left a follower other batches than the leader.
      if (this.#partition.isLed) verdicts.set(next, await isCopyOf(context, id, next, log));
      else if (await isStored(context, id, next)) verdicts.set(next, true);
      else lacking.add(next.id);
    }
  }

  /** A copy differs from its local segment for as long as only one of them is purged. */
  compareAgain(list: SegmentList): void {
    for (const segment of list.finished) if (this.#verdicts.get(segment) === false) this.#verdicts.delete(segment);
  }

  /** Forces the next `saveNote` to write. */
  doubtNote(): void {
    this.#note = null;
  }

  async #saveNote(): Promise<void> {
    const { log, survey } = this;
    if (survey === null) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition has changed");
    const { later, replaced, unlisted } = survey;
    // Until the store has other records at their offsets, a recovery should still find the later ones.
    const isOvertaken = later.some(({ baseOffset }) => baseOffset < log.tiering.copiedUpTo);
    const dropped = [...replaced, ...(isOvertaken ? later : [])].map(({ id }) => id).filter((id) => unlisted.has(id));
    const firstOffset = (this.#firstOffset ??= log.logStartOffset);
    const purged = this.purged?.leaderEpoch === survey.leaderEpoch ? this.purged : survey.note?.purged;
    const note = { firstOffset, logStartOffset: log.logStartOffset, dropped, ...(purged && { purged }) };
    if (isSameData(note, this.#note)) return;
    await this.#owner().refresh();
    await this.#context.notes.partition(this.id).write(note);
    this.#note = note;
  }

  moveStart(wanted: Offset, reason: string): void {
    const logStartOffset = Math.min(wanted, this.#partition.highWatermark) as Offset;
    if (logStartOffset <= this.log.logStartOffset) return;
    this.#partition.deleteRecordsBefore(logStartOffset);
    const fields = { topic: this.id.topic, partition: this.id.index, reason, logStartOffset };
    this.#context.logger.info("the start of a tiered log has moved", fields);
  }
}
