import { assert } from "../../../core/base/assert.ts";
import type { MonotonicMs, Offset } from "../../../core/model/offsets.ts";
import { WORKER_PREFIX } from "../../../core/model/queue_names.ts";

/** States of a record in a share group, with Kafka's numbers (KIP-932). */
export const RecordState = {
  AVAILABLE: 0,
  ACQUIRED: 1,
  ACKNOWLEDGED: 2,
  /** Given up, and waiting for its dead letter to be written (KIP-1191). */
  ARCHIVING: 3,
  ARCHIVED: 4,
} as const;
export type RecordState = (typeof RecordState)[keyof typeof RecordState];

/** What a consumer says of a record, with Kafka's numbers. */
export const Acknowledgement = {
  GAP: 0,
  ACCEPT: 1,
  RELEASE: 2,
  REJECT: 3,
  RENEW: 4,
  /** Millrace's own, for job queues: a RELEASE of a record that no handler has seen, so its delivery does not count. */
  RETURN: 100,
} as const;
export type Acknowledgement = (typeof Acknowledgement)[keyof typeof Acknowledgement];

/** Offsets, both ends included. */
export interface OffsetRange {
  readonly first: Offset;
  readonly last: Offset;
}

/** What a member got: it holds these until it acknowledges them, or the lock runs out. */
export interface AcquiredRange extends OffsetRange {
  readonly deliveryCount: number;
}

/** A run of records in the same state, as it is stored. */
export interface StoredSpan extends OffsetRange {
  readonly state: RecordState;
  readonly deliveryCount: number;
}

/** What is to be stored of a change. */
export interface ChangedSpan extends StoredSpan {
  readonly isRejected?: true;
}

interface Span {
  first: Offset;
  last: Offset;
  state: RecordState;
  deliveryCount: number;
  /** Who holds it: of ACQUIRED spans only. */
  memberId: string;
  lockedUntil: MonotonicMs;
}

export interface InFlightLimits {
  /** Records between the start and the end of the window. */
  readonly recordsMax: number;
  /** A record that was delivered so often is not delivered again. */
  readonly deliveriesMax: number;
  /** Records that are given up are ARCHIVING before they are ARCHIVED. */
  readonly hasDeadLetters?: boolean;
  /**
   * For a job queue, where a slow record must not hold up the rest: `recordsMax` counts only records that are not done.
   * The window then has no bound, so what is done is all made alike, and merges into one span between any two others.
   */
  readonly isQueue?: boolean;
}

/** A queue's own workers count crashes themselves, because a delivery count also rises for other reasons. */
function limitsFor(memberId: string, limits: InFlightLimits): InFlightLimits {
  const isWorker = limits.isQueue === true && memberId.startsWith(WORKER_PREFIX);
  return isWorker ? { ...limits, deliveriesMax: Infinity } : limits;
}

/**
 * From so many deliveries on records come in ever smaller portions, and for the last time one by one, so
 * that one bad record does not use up the deliveries of those around it.
 */
function portionLimit({ deliveriesMax }: InFlightLimits): number {
  return Math.max(2, Math.ceil(deliveriesMax / 2));
}

export interface AcknowledgedRange extends OffsetRange {
  /** One for all, or one for each offset. */
  readonly types: readonly Acknowledgement[];
}

/** How an acknowledgement ended: refused as a whole, or with what is to be stored. */
export type AcknowledgeOutcome =
  | { readonly ok: false; readonly reason: "not held" | "malformed" }
  | { readonly ok: true; readonly changed: readonly ChangedSpan[] };

type Holder = Pick<Span, "memberId" | "lockedUntil">;

interface Acquisition {
  readonly count: number;
  /** It is to be all that is given now. */
  readonly isPortion: boolean;
}

/** The protocol has 16 bits for it. Where two stored spans overlap, the higher count wins. */
const DELIVERY_COUNT_MAX = 2 ** 15 - 1;
const NEVER = 0 as MonotonicMs;
const NOBODY = "";

/**
 * InFlight: the records of one partition that a share group is working on.
 *
 *   offset   startOffset                                       endOffset
 *            |-- acquired --|-- available --|-- acknowledged --|- acquired -|   never fetched ...
 *   below: all done                                                          from here on: new
 *
 * Invariants:
 *  F1  spans are ordered, touch each other and cover exactly [startOffset, endOffset)
 *  F2  the first span is AVAILABLE, ACQUIRED or ARCHIVING: what is done at the front is dropped
 *  F3  an ACQUIRED span has a holder and a time at which its lock runs out; others have neither
 *  F4  deliveryCount of an AVAILABLE span is below the limit, except in a job queue
 *
 * Pure: no IO and no clock; `now` is given. Owner: one SharePartition, which stores what changed. Errors:
 * none thrown for what a client says.
 */
export class InFlight {
  readonly #limits: () => InFlightLimits;
  #startOffset: Offset;
  #endOffset: Offset;
  #spans: Span[] = [];

  /** From what was stored: gaps between stored spans have not been delivered yet. */
  constructor(startOffset: Offset, stored: readonly StoredSpan[], limits: () => InFlightLimits) {
    this.#limits = limits;
    this.#startOffset = startOffset;
    this.#endOffset = startOffset;
    for (const { deliveryCount, first, last, state } of stored) {
      if (last < this.#endOffset) continue;
      const begin = Math.max(first, this.#endOffset) as Offset;
      if (begin > this.#endOffset) this.#push(this.#endOffset, before(begin), RecordState.AVAILABLE, 0);
      // Nobody who held a record before a restart is known any more.
      const isHeld = state === RecordState.ACQUIRED;
      this.#push(begin, last, isHeld ? RecordState.AVAILABLE : state, deliveryCount);
    }
    this.#dropDone();
    this.#merge();
  }

  /** Everything below is done (SPSO). */
  get startOffset(): Offset {
    return this.#startOffset;
  }

  /** The first offset of the batches of which nobody has been given anything yet. */
  get endOffset(): Offset {
    return this.#endOffset;
  }

  /** Where the next fetch should read. */
  get nextFetchOffset(): Offset {
    return this.#spans.find(({ state }) => state === RecordState.AVAILABLE)?.first ?? this.#endOffset;
  }

  /** Whether a fetch could be given anything. */
  get hasRoom(): boolean {
    const isFull = this.#endOffset - this.#startOffset >= this.#windowLimits().recordsMax;
    return !isFull || this.#spans.some(({ state }) => state === RecordState.AVAILABLE);
  }

  #windowLimits(): InFlightLimits {
    const limits = this.#limits();
    return limits.isQueue === true ? { ...limits, recordsMax: limits.recordsMax + this.doneCount } : limits;
  }

  rangesIn(wanted: RecordState): readonly OffsetRange[] {
    return this.#spans.filter(({ state }) => state === wanted);
  }

  /** Records that are done although something before them is not. */
  get doneCount(): number {
    let count = 0;
    for (const span of this.#spans) if (isDone(span.state)) count += span.last - span.first + 1;
    return count;
  }

  /** When the first lock runs out; null: nothing is locked. */
  get nextExpiry(): MonotonicMs | null {
    let next: MonotonicMs | null = null;
    for (const { lockedUntil, state } of this.#spans) {
      if (state === RecordState.ACQUIRED && (next === null || lockedUntil < next)) next = lockedUntil;
    }
    return next;
  }

  /**
   * Gives what is free within `batches`, in order, to a member. Without `isStrict` the batch in which
   * `recordsMax` is reached comes whole (KIP-932: batches are what is sent); no batch is asked for after it.
   */
  acquire(
    memberId: string,
    batches: Iterable<OffsetRange>,
    recordsMax: number,
    isStrict: boolean,
    lockedUntil: MonotonicMs,
  ): AcquiredRange[] {
    const acquired: AcquiredRange[] = [];
    const holder = { memberId, lockedUntil };
    const limits = limitsFor(memberId, this.#windowLimits());
    // As in Kafka, the room in the window also limits redeliveries, unless there is none.
    const windowRoom = limits.recordsMax - (this.#endOffset - this.#startOffset);
    const countMax = windowRoom > 0 ? Math.min(recordsMax, windowRoom) : recordsMax;
    let count = 0;
    for (const { first, last } of batches) {
      const room = isStrict ? countMax - count : Number.POSITIVE_INFINITY;
      const got = this.#acquireWithin(first, last, room, holder, limits, acquired);
      count += got.count;
      if (count >= countMax || got.isPortion) break;
    }
    this.#check();
    return acquired;
  }

  /** Records that nobody is to have: they are gone, or of an aborted transaction. Held ones stay held. */
  archive({ first, last }: OffsetRange): void {
    const hasFree = this.#touching(first, last).some(({ state }) => state === RecordState.AVAILABLE);
    if (hasFree) {
      for (const span of this.#isolate(first, last)) {
        if (span.state === RecordState.AVAILABLE) span.state = RecordState.ARCHIVED;
      }
      this.#merge();
    }
    if (last >= this.#endOffset) {
      const deliveryCount = 0;
      this.#push(this.#endOffset, last, RecordState.ARCHIVED, deliveryCount);
    }
    this.#dropDone();
  }

  #acquireWithin(
    first: Offset,
    last: Offset,
    room: number,
    holder: Holder,
    limits: InFlightLimits,
    acquired: AcquiredRange[],
  ): Acquisition {
    const cautiousFrom = portionLimit(limits);
    let count = 0;
    const free = this.#touching(first, last).filter(({ state }) => state === RecordState.AVAILABLE);
    for (const { deliveryCount, first: spanFirst, last: spanLast } of free) {
      if (count >= room) return { count, isPortion: false };
      const begin = Math.max(first, spanFirst) as Offset;
      const isPortion = deliveryCount >= cautiousFrom;
      if (isPortion && acquired.length > 0) return { count, isPortion };
      const portion = isPortion ? portionOf(spanLast - spanFirst + 1, deliveryCount, limits) : room;
      const end = Math.min(last, spanLast, begin + Math.min(room - count, portion) - 1) as Offset;
      for (const span of this.#isolate(begin, end)) {
        const nextCount = Math.min(span.deliveryCount + 1, DELIVERY_COUNT_MAX);
        Object.assign(span, holder, { state: RecordState.ACQUIRED, deliveryCount: nextCount });
        acquired.push({ first: span.first, last: span.last, deliveryCount: span.deliveryCount });
      }
      count += end - begin + 1;
      if (isPortion) return { count, isPortion };
    }
    const windowEnd = this.#startOffset + limits.recordsMax - 1;
    const newCount = this.#acquireNew(first, last, windowEnd, room - count, holder, acquired);
    return { count: count + newCount, isPortion: false };
  }

  /** What was never given to anybody. */
  #acquireNew(
    first: Offset,
    last: Offset,
    windowEnd: number,
    room: number,
    holder: Holder,
    acquired: AcquiredRange[],
  ): number {
    const begin = Math.max(first, this.#endOffset) as Offset;
    // A batch that begins within the window comes whole: half a batch cannot be sent.
    const end = Math.min(last, begin + room - 1) as Offset;
    if (begin > last || end < begin || begin > windowEnd) return 0;
    if (begin > this.#endOffset) this.#push(this.#endOffset, before(begin), RecordState.ARCHIVED, 0);
    const span = this.#push(begin, end, RecordState.ACQUIRED, 1);
    Object.assign(span, holder);
    // The window always ends with a whole batch, as Kafka's does.
    if (end < last) this.#push(after(end), last, RecordState.AVAILABLE, 0);
    acquired.push({ first: begin, last: end, deliveryCount: 1 });
    this.#dropDone();
    return end - begin + 1;
  }

  /** All or nothing: every record must be held by the member, and named once, in order. */
  acknowledge(
    memberId: string,
    ranges: readonly AcknowledgedRange[],
    renewedUntil: MonotonicMs,
  ): AcknowledgeOutcome {
    for (const { first, last, types } of ranges) {
      const isShaped = first <= last && (types.length === 1 || types.length === last - first + 1);
      if (!isShaped) return { ok: false, reason: "malformed" };
    }
    // Records below the start were done by a move of the start: nothing is left to say of them.
    const live = ranges.map((range) => this.#clipped(range)).filter((range) => range !== null);
    const isHeld = live.every(({ first, last }, index) =>
      (index === 0 || first > live[index - 1]!.last) && this.#isHeld(memberId, first, last)
    );
    if (!isHeld) return { ok: false, reason: "not held" };
    const runs = live.flatMap(({ first, last, types }) => [...runsOf(first, last, types)]);
    this.#cutAtEach(runs.flatMap(({ first, last }) => [first, after(last)]));
    const limits = this.#limits();
    const changed: ChangedSpan[] = [];
    for (const { first, last, type } of runs) {
      for (const span of this.#touching(first, last)) {
        this.#settle(span, type, renewedUntil, limits, changed);
      }
    }
    return { ok: true, changed: this.#tidy(changed) };
  }

  /** After records are done. Returns what is to be stored. */
  #tidy(changed: ChangedSpan[]): ChangedSpan[] {
    const isQueue = this.#limits().isQueue === true;
    this.#dropDone();
    if (isQueue) this.#spans.forEach(makeDoneAlike);
    this.#merge();
    this.#check();
    return isQueue ? this.#withDoneNeighbours(changed) : changed;
  }

  /** Archived markers are not stored by themselves, and would divide the stored spans without end. */
  #withDoneNeighbours(changed: readonly ChangedSpan[]): ChangedSpan[] {
    const whole = changed.map((span) =>
      isDone(span.state) && span.first >= this.#startOffset ? storedSpan(this.#spans[this.#indexAt(span.first)]!) : span
    );
    return whole.filter(({ first }, at) => first !== whole[at - 1]?.first);
  }

  /** What a member held is free again, as after RELEASE: it left, or its connection did. */
  release(memberId: string): readonly StoredSpan[] {
    return this.#freeWhere((span) => span.memberId === memberId);
  }

  /** Locks that have run out by `now`. */
  expire(now: MonotonicMs): readonly StoredSpan[] {
    return this.#freeWhere((span) => span.lockedUntil <= now);
  }

  /** The dead letters of these records are written. The start of the log may have passed some of them. */
  finishArchiving(ranges: readonly OffsetRange[]): readonly StoredSpan[] {
    const changed: StoredSpan[] = [];
    for (const { first, last } of ranges) {
      for (const span of this.#isolate(first, last)) {
        assert(span.state === RecordState.ARCHIVING, "a dead letter of a record that is not given up", span.first);
        span.state = RecordState.ARCHIVED;
        changed.push(storedSpan(span));
      }
    }
    return this.#tidy(changed);
  }

  /** The log begins later now: records below `offset` are gone. True: the start moved. */
  advanceTo(offset: Offset): boolean {
    if (offset <= this.#startOffset) return false;
    if (offset >= this.#endOffset) {
      this.#spans = [];
      this.#endOffset = offset;
    } else {
      this.#isolate(offset, before(this.#endOffset));
      this.#spans = this.#spans.filter(({ first }) => first >= offset);
    }
    this.#startOffset = offset;
    this.#dropDone();
    this.#check();
    return true;
  }

  /** Everything that is to be known after a restart: locks are not. */
  stored(): StoredSpan[] {
    return this.#spans
      .map(storedSpan)
      .filter(({ deliveryCount, state }) => state !== RecordState.AVAILABLE || deliveryCount > 0);
  }

  #clipped(range: AcknowledgedRange): AcknowledgedRange | null {
    const { first, last, types } = range;
    if (last < this.#startOffset) return null;
    if (first >= this.#startOffset) return range;
    const skipped = this.#startOffset - first;
    return { first: this.#startOffset, last, types: types.length === 1 ? types : types.slice(skipped) };
  }

  #isHeld(memberId: string, first: Offset, last: Offset): boolean {
    if (last >= this.#endOffset) return false;
    return this.#touching(first, last).every((span) =>
      span.state === RecordState.ACQUIRED && span.memberId === memberId
    );
  }

  #settle(
    span: Span,
    type: Acknowledgement,
    renewedUntil: MonotonicMs,
    limits: InFlightLimits,
    changed: ChangedSpan[],
  ): void {
    switch (type) {
      case Acknowledgement.RENEW:
        span.lockedUntil = renewedUntil;
        return;
      case Acknowledgement.ACCEPT:
        this.#letGo(span, RecordState.ACKNOWLEDGED);
        break;
      case Acknowledgement.RELEASE:
        this.#letGo(span, afterRelease(span, limits));
        break;
      case Acknowledgement.RETURN:
        this.#letGo(span, RecordState.AVAILABLE);
        span.deliveryCount--;
        break;
      case Acknowledgement.REJECT:
        this.#letGo(span, givenUp(limits));
        changed.push({ ...storedSpan(span), isRejected: true });
        return;
      default:
        this.#letGo(span, RecordState.ARCHIVED);
    }
    changed.push(storedSpan(span));
  }

  #letGo(span: Span, state: RecordState): void {
    span.state = state;
    span.memberId = NOBODY;
    span.lockedUntil = NEVER;
  }

  #freeWhere(isChosen: (span: Span) => boolean): readonly StoredSpan[] {
    const limits = this.#limits();
    const changed: StoredSpan[] = [];
    for (const span of this.#spans) {
      if (span.state !== RecordState.ACQUIRED || !isChosen(span)) continue;
      this.#letGo(span, afterRelease(span, limits));
      changed.push(storedSpan(span));
    }
    this.#dropDone();
    this.#merge();
    this.#check();
    return changed;
  }

  /** Spans that hold anything of [first, last]. There may be as many as records: only these are looked at. */
  #touching(first: Offset, last: Offset): Span[] {
    const touching: Span[] = [];
    for (let at = this.#indexAt(first); at < this.#spans.length; at++) {
      const span = this.#spans[at]!;
      if (span.first > last) break;
      touching.push(span);
    }
    return touching;
  }

  /** Of the first span that ends at `offset` or later. */
  #indexAt(offset: Offset): number {
    let low = 0;
    let high = this.#spans.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#spans[middle]!.last < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Cuts spans so that [first, last] is covered by whole ones, and returns these. */
  #isolate(first: Offset, last: Offset): Span[] {
    this.#cutAt(first);
    this.#cutAt(after(last));
    return this.#touching(first, last);
  }

  /** A span begins at `offset` afterwards, if one covers it. */
  #cutAt(offset: Offset): void {
    const at = this.#indexAt(offset);
    const span = this.#spans[at];
    if (span === undefined || span.first >= offset) return;
    this.#spans.splice(at + 1, 0, { ...span, first: offset });
    span.last = before(offset);
  }

  /** The same for many, which ascend, in one pass. */
  #cutAtEach(offsets: readonly Offset[]): void {
    const cut: Span[] = [];
    let next = 0;
    for (const span of this.#spans) {
      const { last } = span;
      let part = span;
      cut.push(part);
      for (; next < offsets.length && offsets[next]! <= last; next++) {
        const offset = offsets[next]!;
        if (offset <= part.first) continue;
        part.last = before(offset);
        part = { ...span, first: offset, last };
        cut.push(part);
      }
    }
    this.#spans = cut;
  }

  #push(first: Offset, last: Offset, state: RecordState, deliveryCount: number): Span {
    assert(first === this.#endOffset, "a span that leaves a gap", first, this.#endOffset);
    this.#endOffset = after(last);
    const span: Span = { first, last, state, deliveryCount, memberId: NOBODY, lockedUntil: NEVER };
    const previous = this.#spans.at(-1);
    if (previous !== undefined && isAlike(previous, span)) {
      previous.last = last;
      return previous;
    }
    this.#spans.push(span);
    return span;
  }

  /** F2 */
  #dropDone(): void {
    let done = 0;
    while (done < this.#spans.length && isDone(this.#spans[done]!.state)) done++;
    if (done > 0) this.#spans.splice(0, done);
    this.#startOffset = this.#spans[0]?.first ?? this.#endOffset;
  }

  /** Neighbours that nothing tells apart become one. */
  #merge(): void {
    const merged: Span[] = [];
    for (const span of this.#spans) {
      const previous = merged.at(-1);
      if (previous !== undefined && isAlike(previous, span)) previous.last = span.last;
      else merged.push(span);
    }
    this.#spans = merged;
  }

  #check(): void {
    let next = this.#startOffset;
    for (const { first, last, memberId, state } of this.#spans) {
      assert(first === next && last >= first, "spans do not touch (F1)", first, next);
      const isHeld = state === RecordState.ACQUIRED;
      assert(isHeld === (memberId !== NOBODY), "a holder too many or too few (F3)", first);
      next = (last + 1) as Offset;
    }
    assert(next === this.#endOffset, "spans end too early (F1)", next, this.#endOffset);
  }
}

/** Halves with each delivery; the last delivery is of a single record. */
function portionOf(spanRecords: number, deliveryCount: number, limits: InFlightLimits): number {
  const { deliveriesMax } = limits;
  if (deliveriesMax > 2 && deliveryCount >= deliveriesMax - 1) return 1;
  return Math.max(1, spanRecords >> (deliveryCount - portionLimit(limits) + 1));
}

/** Whether nothing tells neighbours apart: what is held is told by its holder and time. */
function isAlike(one: Span, other: Span): boolean {
  return one.state === other.state && one.deliveryCount === other.deliveryCount &&
    one.state !== RecordState.ACQUIRED;
}

function makeDoneAlike(span: Span): void {
  if (!isDone(span.state)) return;
  span.state = RecordState.ACKNOWLEDGED;
  span.deliveryCount = DELIVERY_COUNT_MAX;
}

function afterRelease({ deliveryCount, memberId }: Span, limits: InFlightLimits): RecordState {
  return deliveryCount >= limitsFor(memberId, limits).deliveriesMax ? givenUp(limits) : RecordState.AVAILABLE;
}

function givenUp({ hasDeadLetters }: InFlightLimits): RecordState {
  return hasDeadLetters === true ? RecordState.ARCHIVING : RecordState.ARCHIVED;
}

function isDone(state: RecordState): boolean {
  return state === RecordState.ACKNOWLEDGED || state === RecordState.ARCHIVED;
}

function before(offset: Offset): Offset {
  return (offset - 1) as Offset;
}

function after(offset: Offset): Offset {
  return (offset + 1) as Offset;
}

/** A held record is stored as one that may be delivered again. */
function storedSpan({ deliveryCount, first, last, state }: Span): StoredSpan {
  const isHeld = state === RecordState.ACQUIRED;
  return { first, last, deliveryCount, state: isHeld ? RecordState.AVAILABLE : state };
}

function* runsOf(
  first: Offset,
  last: Offset,
  types: readonly Acknowledgement[],
): Generator<OffsetRange & { readonly type: Acknowledgement }> {
  if (types.length === 1) {
    yield { first, last, type: types[0]! };
    return;
  }
  let begin = 0;
  for (let at = 1; at <= types.length; at++) {
    if (types[at] === types[begin]) continue;
    yield { first: (first + begin) as Offset, last: (first + at - 1) as Offset, type: types[begin]! };
    begin = at;
  }
}
