import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Erasures } from "../../../storage/erasure/erasures.ts";
import type { RemotePurge } from "../../../storage/partition/remote_part.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { epochAt, lastEpochOf } from "../catalog/remote_segment.ts";
import type { RemoteSegment } from "../catalog/remote_segment.ts";
import type { SegmentList } from "../catalog/segment_list.ts";
import { deleteSegments } from "../deletion/delete_segments.ts";
import { removeCopies } from "../objects/stored_segments.ts";
import type { Survey } from "../objects/survey.ts";
import type { Downloads } from "../reads/downloads.ts";
import { onlyKafkaErrors } from "../tier_context.ts";
import type { TierContext } from "../tier_context.ts";
import type { TieredReplica } from "../tiered_replica.ts";
import { storeCopy } from "../transfer/store_copy.ts";
import type { NewCopy, Uploader } from "../transfer/store_copy.ts";
import { withSiftedCopy } from "./sift_copy.ts";
import { erasuresFor, overlappingRuns, suspectTest } from "./suspects.ts";

export interface PurgeParts {
  readonly context: TierContext;
  readonly catalog: Catalog;
  readonly downloads: Downloads;
}

type IsSuspect = (segment: RemoteSegment) => boolean;

/**
 * One replica's purge of remote storage. The leader replaces the copies, and then says so in the partition's note. A
 * follower waits for that note, because it has to do the work itself if it takes over.
 *
 * Errors: promises reject with KafkaError.
 */
export class StorePurge implements RemotePurge {
  copiedUpTo = Infinity;
  rewrittenBytes = 0;
  readonly #parts: PurgeParts;
  readonly #replica: TieredReplica;
  /** Null on a follower. */
  readonly #leaderEpoch: number | null;
  readonly #uploader: Uploader;
  readonly #storedIds = new Set<Uuid>();
  /** One copy that cannot be rewritten does not hold up the others. */
  #failure: KafkaError | null = null;

  static async begin(parts: PurgeParts, replica: TieredReplica): Promise<StorePurge> {
    await replica.hold.beginPurge();
    return new StorePurge(parts, replica);
  }

  private constructor(parts: PurgeParts, replica: TieredReplica) {
    const { history, log, partition } = replica;
    this.#parts = parts;
    this.#replica = replica;
    this.#leaderEpoch = partition.isLed ? partition.leaderEpoch : null;
    this.#uploader = replica.uploader(() => history.survey?.leaderEpoch === this.#leaderEpoch && log === replica.log);
  }

  async firstKept({ notes }: Erasures): Promise<number> {
    if (this.#leaderEpoch !== null || notes.length === 0) return Infinity;
    const { id, view } = this.#replica;
    const mark = (await this.#parts.context.notes.partition(id).read())?.purged;
    // After an unclean election, a later epoch has other records at the same offsets.
    const isPurged = (offset: number): boolean =>
      mark !== undefined && offset < mark.below && epochAt(view.epochs, offset) <= mark.leaderEpoch;
    return notes.find(({ offset }) => !isPurged(offset))?.offset ?? Infinity;
  }

  async purgeCopies(erasures: Erasures, found: ReadonlyMap<number, number>): Promise<void> {
    const { catalog, downloads } = this.#parts;
    const { history, id, log, view } = this.#replica;
    this.copiedUpTo = (await history.readCatalog()).copiedUpTo(log.localStartOffset, view, () => true);
    if (this.#leaderEpoch !== null) await this.#attempt(() => this.#purgeStore(erasures, found));
    await downloads.evictExcept(id, catalog.listOf(id).finished);
    if (this.#failure !== null) throw this.#failure;
  }

  async finish(purgedBelow: number | null): Promise<void> {
    const { history, hold, id } = this.#replica;
    const leaderEpoch = this.#leaderEpoch;
    if (leaderEpoch === null) return;
    if (this.copiedUpTo !== Infinity) hold.noteLocalPurge(leaderEpoch);
    history.compareAgain(this.#parts.catalog.listOf(id));
    if (purgedBelow === null) return;
    this.#uploader.requireLeading();
    history.purged = { below: purgedBelow, leaderEpoch };
    await history.saveNote();
  }

  [Symbol.dispose](): void {
    this.#replica.hold.endPurge();
  }

  async #purgeStore(erasures: Erasures, found: ReadonlyMap<number, number>): Promise<void> {
    const { context } = this.#parts;
    const replica = this.#replica;
    await replica.confirmLeader();
    // A restart must not look for records that a rewrite has left out as deleted.
    const { view } = replica;
    await context.host.persistLogStarts();
    await replica.clean();
    this.#uploader.requireLeading();
    const survey = replica.history.survey!;
    const isSuspect = suspectTest(survey.list, view, found);
    const suspects = survey.list.finished.filter(isSuspect);
    for (const run of overlappingRuns(suspects)) {
      const isDone = await this.#attempt(() => this.#replace(run, erasures, survey, view.logStartOffset));
      // A store that is down would fail each of the others slowly.
      if (!isDone) await replica.confirmLeader();
    }
    await this.#attempt(() => this.#deleteUnfinished(survey.list, isSuspect));
    await this.#attempt(() => this.#requireNoLateCopy(suspects, isSuspect));
    await this.#purgeUnlisted(survey, erasures, isSuspect);
  }

  /** They are deleted together, so that a crash leaves a twin, which makes all of them suspects again. */
  async #replace(run: readonly RemoteSegment[], erasures: Erasures, survey: Survey, deletedBelow: number) {
    const { catalog, context } = this.#parts;
    const { id, view } = this.#replica;
    const { absent, list } = survey;
    const obsolete: RemoteSegment[] = [];
    for (const segment of run) {
      if (lastEpochOf(segment) > this.#leaderEpoch!)
        throw left(`offset ${segment.baseOffset} has a later leader's copy`);
      if (!list.isFinished(segment)) continue;
      const isPresent = (each: RemoteSegment): boolean => !absent.has(each.id);
      const isSpare = !isPresent(segment) && list.copiedUpTo(segment.baseOffset, view, isPresent) >= segment.nextOffset;
      const store = async (copy: NewCopy): Promise<void> => {
        this.#storedIds.add(copy.segment.id);
        this.rewrittenBytes += (await storeCopy(context, catalog, this.#uploader, copy)).sizeBytes;
      };
      if (isSpare || (await this.#sift(segment, erasures, deletedBelow, store))) obsolete.push(segment);
    }
    this.#uploader.requireLeading();
    await deleteSegments(context, catalog, id, obsolete);
  }

  /** This node uploads nothing now. Another's upload may still go on, and `clean` knows when it cannot. */
  async #deleteUnfinished(list: SegmentList, isSuspect: IsSuspect): Promise<void> {
    const { catalog, context } = this.#parts;
    const { others = [], own = [] } = Object.groupBy(list.copying.values().filter(isSuspect), ({ brokerId }) =>
      brokerId === context.host.nodeId ? "own" : "others",
    );
    this.#uploader.requireLeading();
    await deleteSegments(context, catalog, this.#replica.id, [...own, ...list.deleting.values()]);
    const [first] = others;
    if (first === undefined) return;
    throw left(
      `node ${first.brokerId} has an unfinished copy of offset ${first.baseOffset}, which goes once it is stale`,
    );
  }

  /** A deposed leader may have begun or finished a copy since `seen` were listed. The next purge rewrites it. */
  async #requireNoLateCopy(seen: readonly RemoteSegment[], isSuspect: IsSuspect): Promise<void> {
    const known = new Set([...this.#storedIds, ...seen.map(({ id }) => id)]);
    const { all } = await this.#parts.catalog.refresh(this.#replica.id);
    const late = all.find((each) => !known.has(each.id) && isSuspect(each));
    if (late !== undefined) throw left(`node ${late.brokerId} has copied offset ${late.baseOffset} during the purge`);
  }

  /** Those that a recovery may still want are the operator's to delete. */
  async #purgeUnlisted(survey: Survey, erasures: Erasures, isSuspect: IsSuspect): Promise<void> {
    const known = new Set(survey.list.all.map(({ id }) => id));
    for (const { copy, segment } of [...survey.unlisted.values()]) {
      const key = copy.objects["log"]?.key;
      if (key === undefined || known.has(copy.id)) continue;
      await this.#attempt(async () => {
        if (segment === undefined) throw left(`${key} is incomplete, and goes once other segments cover the log`);
        const isReplaced = survey.replaced.includes(segment);
        if (!isReplaced && !isSuspect(segment)) return;
        if (!(await this.#sift(segment, erasures, 0, () => Promise.resolve()))) return;
        if (!isReplaced) throw left(`${key} is not part of this log, and has erased records`);
        this.#uploader.requireLeading();
        await removeCopies(this.#parts.context.notes, [copy]);
        survey.unlisted.delete(copy.id);
      });
    }
  }

  #sift(segment: RemoteSegment, all: Erasures, deletedBelow: number, use: (copy: NewCopy) => Promise<void>) {
    const { context, downloads } = this.#parts;
    const { id: partition, log, view } = this.#replica;
    const erasures = erasuresFor(segment, view, all);
    const { indexIntervalBytes } = log.config;
    const guard = (): void => this.#uploader.requireLeading();
    const sifting = { partition, segment, erasures, deletedBelow, indexIntervalBytes, guard };
    return withSiftedCopy(context, downloads, sifting, use);
  }

  async #attempt(step: () => Promise<void>): Promise<boolean> {
    try {
      await step();
      return true;
    } catch (error) {
      const { message } = onlyKafkaErrors(error);
      this.#failure ??= left(`the tiered segments are not all purged: ${message}`);
      return false;
    }
  }
}

function left(reason: string): KafkaError {
  return new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, reason);
}
