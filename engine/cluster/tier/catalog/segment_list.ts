import { assert } from "../../../core/base/assert.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { SegmentEvent } from "./metadata_records.ts";
import { SegmentState, agreedEnd, countWhile } from "./remote_segment.ts";
import type { Lineage, PartitionId, RemoteSegment } from "./remote_segment.ts";

/** A segment and the offset up to which it matches a lineage. */
export interface AgreedSegment {
  readonly segment: RemoteSegment;
  readonly end: Offset;
}

/**
 * SegmentList: the remote segments of one partition, as its metadata records have them. They may overlap,
 * because replicas roll at different offsets.
 *
 *   copying -> finished -> deleting -> gone      copying -> deleting      any other step is ignored
 */
export class SegmentList {
  readonly partition: PartitionId;
  /** By base offset. */
  readonly finished: RemoteSegment[] = [];
  readonly copying = new Map<Uuid, RemoteSegment>();
  readonly deleting = new Map<Uuid, RemoteSegment>();
  /** The highest end of a finished segment that a leader has deleted, and not replaced. */
  deletedUpTo = 0;
  /** For each index of `finished`, an upper bound on the end offsets up to that index. */
  readonly #reach: number[] = [];

  constructor(partition: PartitionId) {
    this.partition = partition;
  }

  static of(partition: PartitionId, finished: readonly RemoteSegment[]): SegmentList {
    const list = new SegmentList(partition);
    for (const segment of finished.toSorted((one, other) => one.baseOffset - other.baseOffset)) list.#finish(segment);
    return list;
  }

  get all(): RemoteSegment[] {
    return [...this.deleting.values(), ...this.finished, ...this.copying.values()];
  }

  apply(event: SegmentEvent): void {
    if (event.kind === "added") {
      // Kafka's producer may repeat a record.
      if (!this.isFinished(event.segment)) this.copying.set(event.segment.id, event.segment);
      return;
    }
    const { id, state } = event;
    const copied = this.copying.get(id);
    if (state === SegmentState.COPY_FINISHED && copied !== undefined) this.#finish(copied);
    if (state === SegmentState.DELETE_FINISHED) this.deleting.delete(id);
    if (state !== SegmentState.DELETE_STARTED || this.deleting.has(id)) return;
    const segment = copied ?? this.#takeFinished(id);
    this.copying.delete(id);
    if (segment !== undefined) this.deleting.set(id, segment);
  }

  isFinished({ baseOffset, id }: RemoteSegment): boolean {
    return this.covering(baseOffset).some((each) => each.id === id);
  }

  /** Whether another finished segment has the same offsets, as the one has that a purge replaces it with. */
  hasTwin({ baseOffset, id, nextOffset }: RemoteSegment): boolean {
    return this.covering(baseOffset).some(
      (each) => each.id !== id && each.baseOffset === baseOffset && each.nextOffset === nextOffset,
    );
  }

  /** The twin that `find` prefers to this segment, or else the segment. */
  latestOf(segment: RemoteSegment): RemoteSegment {
    const { baseOffset, nextOffset } = segment;
    const same = this.covering(baseOffset).filter(
      (each) => each.baseOffset === baseOffset && each.nextOffset === nextOffset,
    );
    return same.toSorted((one, other) => one.copiedAtMs - other.copiedAtMs).at(-1) ?? segment;
  }

  #finish(segment: RemoteSegment): void {
    this.copying.delete(segment.id);
    const at = this.#countUpTo(segment.baseOffset);
    const reach = this.#reach;
    this.finished.splice(at, 0, segment);
    reach.splice(at, 0, reach[at - 1] ?? 0);
    for (let next = at; reach[next] < segment.nextOffset; next++) reach[next] = segment.nextOffset;
  }

  /** The linear search is cheap, because the segment is usually the oldest. */
  #takeFinished(id: Uuid): RemoteSegment | undefined {
    const at = this.finished.findIndex((segment) => segment.id === id);
    if (at < 0) return undefined;
    const segment = this.finished[at]!;
    if (!this.hasTwin(segment)) this.deletedUpTo = Math.max(this.deletedUpTo, segment.nextOffset);
    takeAt(this.#reach, at);
    return takeAt(this.finished, at);
  }

  #countUpTo(offset: number): number {
    return countWhile(this.finished, ({ baseOffset }) => baseOffset <= offset);
  }

  /** Returns the finished segments of any lineage that contain `offset`. */
  covering(offset: number): RemoteSegment[] {
    assert(this.#reach.length === this.finished.length, "the search index does not match the segments");
    const first = countWhile(this.#reach, (reach) => reach <= offset);
    const near = this.finished.slice(first, this.#countUpTo(offset));
    return near.filter(({ nextOffset }) => nextOffset > offset);
  }

  /** Returns the latest copy of this replica's record at `offset`, since it may replace a lost or wrong one. */
  find(offset: number, lineage: Lineage): AgreedSegment | null {
    let best: AgreedSegment | null = null;
    for (const segment of this.covering(offset)) {
      const end = agreedEnd(segment, lineage);
      if (end > offset && segment.copiedAtMs >= (best?.segment.copiedAtMs ?? -Infinity)) best = { segment, end };
    }
    return best;
  }

  /** Yields consecutive segments from `offset` up to the first gap. */
  *from(offset: number, lineage: Lineage): Generator<AgreedSegment> {
    for (let next = this.find(offset, lineage); next !== null; next = this.find(next.end, lineage)) yield next;
  }

  /** Returns the segments that contain `offset` and match the lineage up to their end. */
  wholeAt(offset: Offset, lineage: Lineage): RemoteSegment[] {
    return this.covering(offset).filter((each) => agreedEnd(each, lineage) === each.nextOffset);
  }

  /**
   * The first offset from `offset` on that still has to be copied. A partly matching segment does not count, because no
   * follower could start after it.
   */
  copiedUpTo(offset: Offset, lineage: Lineage, counts: (segment: RemoteSegment) => boolean): Offset {
    for (let reached = offset; ;) {
      const whole = this.wholeAt(reached, lineage).filter(counts);
      if (whole.length === 0) return reached;
      reached = Math.max(...whole.map(({ nextOffset }) => nextOffset)) as Offset;
    }
  }
}

/** Unlike `splice`, `shift` does not move the other items. */
function takeAt<Item>(items: Item[], at: number): Item {
  return at === 0 ? items.shift()! : items.splice(at, 1)[0]!;
}
