/** The window of a share group over one partition: single steps, and any steps against a model by offset. */
import { describe, expect, test } from "bun:test";
import type { MonotonicMs, Offset } from "../../../../../engine/core/model/offsets.ts";
import { Acknowledgement, InFlight, RecordState } from "../../../../../engine/server/coordinators/share/in_flight.ts";
import type { AcknowledgedRange, OffsetRange, StoredSpan } from "../../../../../engine/server/coordinators/share/in_flight.ts";
import { combineSpans } from "../../../../../engine/server/coordinators/share/share_state.ts";
import { Dice } from "../../../../support/wire/random_values.ts";

const LIMITS = { recordsMax: 20, deliveriesMax: 3 };
const at = (offset: number) => offset as Offset;
const ms = (time: number) => time as MonotonicMs;
const range = (first: number, last: number): OffsetRange => ({ first: at(first), last: at(last) });
const fresh = (start = 0) => new InFlight(at(start), [], () => LIMITS);
const { ACCEPT, GAP, REJECT, RELEASE, RENEW } = Acknowledgement;
const ack = (first: number, last: number, ...types: Acknowledgement[]): AcknowledgedRange =>
  ({ ...range(first, last), types });

describe("a window", () => {
  test("gives whole batches, or exactly as many as were asked for", () => {
    const loose = fresh();
    expect(loose.acquire("a", [range(0, 4), range(5, 9)], 3, false, ms(9))).toEqual([
      { ...range(0, 4), deliveryCount: 1 },
    ]);
    expect(fresh().acquire("a", [range(0, 4), range(5, 9)], 7, true, ms(9))).toEqual([
      { ...range(0, 4), deliveryCount: 1 },
      { ...range(5, 6), deliveryCount: 1 },
    ]);
    expect(loose.nextFetchOffset).toBe(at(5));
  });

  test("does not grow beyond its limit before something at its front is done", () => {
    const window = fresh();
    window.acquire("a", [range(0, 9), range(10, 19)], 100, false, ms(9));
    expect(window.hasRoom).toBe(false);
    expect(window.acquire("b", [range(20, 29)], 100, false, ms(9))).toEqual([]);
    window.acknowledge("a", [ack(0, 0, ACCEPT)], ms(0));
    expect([window.startOffset, window.hasRoom]).toEqual([at(1), true]);
    expect(window.acquire("b", [range(20, 29)], 100, false, ms(9)).length).toBe(1);
  });

  test("delivers what was released again, counting, until the limit", () => {
    const window = new InFlight(at(0), [], () => ({ recordsMax: 20, deliveriesMax: 2 }));
    for (let delivery = 1; delivery <= 2; delivery++) {
      expect(window.nextFetchOffset).toBe(at(0));
      expect(window.acquire("a", [range(0, 1)], 9, false, ms(9))).toEqual([
        { ...range(0, 1), deliveryCount: delivery },
      ]);
      window.acknowledge("a", [ack(0, 0, RELEASE)], ms(0));
      window.acknowledge("a", [ack(1, 1, RELEASE)], ms(0));
    }
    expect([window.startOffset, window.nextFetchOffset]).toEqual([at(2), at(2)]);
  });

  test("gives what failed often in smaller portions, for the last time one by one", () => {
    const window = new InFlight(at(0), [], () => ({ recordsMax: 20, deliveriesMax: 5 }));
    const deliver = () => window.acquire("a", [range(0, 7), range(8, 9)], 99, false, ms(9));
    const texts = () => deliver().map(({ deliveryCount, first, last }) => `${first}-${last}*${deliveryCount}`);
    expect(texts()).toEqual(["0-7*1", "8-9*1"]);
    for (const expected of [["0-7*2"], ["0-7*3"]]) {
      window.acknowledge("a", [ack(0, 7, RELEASE)], ms(0));
      expect(texts()).toEqual(expected);
    }
    window.acknowledge("a", [ack(0, 7, RELEASE)], ms(0));
    expect([texts(), texts()]).toEqual([["0-3*4"], ["4-5*4"]]);
    window.acknowledge("a", [ack(0, 3, RELEASE)], ms(0));
    expect([texts(), texts()]).toEqual([["0-0*5"], ["1-1*5"]]);
  });

  test("archives what is not there, but takes nothing away from who holds it", () => {
    const window = fresh();
    window.acquire("a", [range(0, 1)], 9, false, ms(9));
    window.archive(range(0, 4));
    expect([window.startOffset, window.endOffset, window.doneCount]).toEqual([at(0), at(5), 3]);
    window.acknowledge("a", [ack(0, 1, RELEASE)], ms(9));
    window.archive(range(0, 0));
    expect([window.startOffset, window.nextFetchOffset]).toEqual([at(1), at(1)]);
  });

  test("refuses as a whole what the member does not hold", () => {
    const window = fresh();
    window.acquire("a", [range(0, 4)], 9, false, ms(9));
    for (const [member, ranges] of [
      ["b", [ack(0, 1, ACCEPT)]],
      ["a", [ack(0, 1, ACCEPT), ack(4, 5, ACCEPT)]],
    ] as const) {
      expect(window.acknowledge(member, ranges, ms(0))).toEqual({ ok: false, reason: "not held" });
    }
    expect(window.acknowledge("a", [ack(0, 2, ACCEPT, REJECT)], ms(0))).toEqual({ ok: false, reason: "malformed" });
    expect(window.acknowledge("a", [ack(0, 4, ACCEPT)], ms(0)).ok).toBe(true);
    expect(window.acknowledge("a", [ack(0, 4, ACCEPT)], ms(0))).toEqual({ ok: true, changed: [] });
  });

  test("frees what a lock held too long, and keeps what was renewed", () => {
    const window = fresh();
    window.acquire("a", [range(0, 3)], 9, false, ms(100));
    window.acknowledge("a", [ack(0, 1, RENEW)], ms(200));
    expect(window.nextExpiry).toBe(ms(100));
    expect(window.expire(ms(100))).toEqual([{ ...range(2, 3), state: RecordState.AVAILABLE, deliveryCount: 1 }]);
    expect([window.nextExpiry, window.nextFetchOffset]).toEqual([ms(200), at(2)]);
  });

  test("comes back from what was stored, without locks", () => {
    const window = fresh(10);
    window.acquire("a", [range(10, 14)], 99, false, ms(9));
    window.acknowledge("a", [ack(11, 12, ACCEPT, RELEASE)], ms(0));
    const again = new InFlight(window.startOffset, window.stored(), () => LIMITS);
    expect([again.startOffset, again.endOffset, again.nextFetchOffset]).toEqual([at(10), at(15), at(10)]);
    expect(again.acquire("b", [range(10, 14)], 99, false, ms(9))).toEqual([
      { ...range(10, 10), deliveryCount: 2 },
      { ...range(12, 14), deliveryCount: 2 },
    ]);
  });
});

/**
 * Batches come whole: a member may hold far more than the window's limit, and judge each record for itself. If
 * each judgement looked at the others, so many would take minutes.
 */
test("thousands of records of different fates hold up nobody", () => {
  const count = 60_000;
  const window = fresh();
  const whole = range(0, count - 1);
  window.acquire("a", [whole], 500, false, ms(9));
  const types = Array.from({ length: count }, (_, offset) => (offset % 2 === 0 ? RELEASE : ACCEPT));
  expect(window.acknowledge("a", [{ ...whole, types }], ms(0))).toMatchObject({ ok: true });
  expect(window.acquire("b", [whole], count, false, ms(9)).length).toBe(count / 2);
  const each = Array.from({ length: count / 2 }, (_, index) => ack(2 * index, 2 * index, ACCEPT));
  expect(window.acknowledge("b", each, ms(0))).toMatchObject({ ok: true });
  expect(window.startOffset).toBe(at(count));
});

/** The same by offset, as plainly as can be. */
class Model {
  start = 0;
  end = 0;
  readonly records = new Map<number, { state: RecordState; count: number; holder: string; until: number }>();

  settle(): void {
    const isDone = (offset: number) => {
      const { state } = this.records.get(offset)!;
      return state === RecordState.ACKNOWLEDGED || state === RecordState.ARCHIVED;
    };
    while (this.start < this.end && isDone(this.start)) this.records.delete(this.start++);
  }

  free(isChosen: (record: { holder: string; until: number }) => boolean): void {
    for (const record of this.records.values()) {
      if (record.state !== RecordState.ACQUIRED || !isChosen(record)) continue;
      record.state = record.count >= LIMITS.deliveriesMax ? RecordState.ARCHIVED : RecordState.AVAILABLE;
      record.holder = "";
    }
    this.settle();
  }
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])("any steps agree with a model by offset (seed %d)", (seed) => {
  const dice = new Dice(seed);
  const window = fresh();
  const model = new Model();
  const members = ["a", "b", "c"];
  for (let step = 0, now = 0; step < 600; step++, now++) {
    const member = members[dice.below(members.length)]!;
    const first = model.start + dice.below(25);
    const last = first + dice.below(6);
    switch (dice.below(5)) {
      case 0:
      case 1: {
        const isStrict = dice.chance(2);
        const wanted = 1 + dice.below(8);
        const got = window.acquire(member, [range(first, last)], wanted, isStrict, ms(now + 50));
        const endBefore = model.end;
        let count = 0;
        for (const { deliveryCount, first: begin, last: until } of got) {
          for (let offset: number = begin; offset <= until; offset++, count++) {
            const known = model.records.get(offset);
            if (known === undefined) {
              for (let gap = model.end; gap < offset; gap++) {
                model.records.set(gap, { state: RecordState.ARCHIVED, count: 0, holder: "", until: 0 });
              }
              model.end = offset + 1;
            } else expect(known.state).toBe(RecordState.AVAILABLE);
            expect(deliveryCount).toBe((known?.count ?? 0) + 1);
            expect(offset).toBeWithin(first, last + 1);
            model.records.set(offset, { state: RecordState.ACQUIRED, count: deliveryCount, holder: member, until: now + 50 });
          }
        }
        const hasNew = model.end > endBefore;
        for (; hasNew && model.end <= last; model.end++) {
          model.records.set(model.end, { state: RecordState.AVAILABLE, count: 0, holder: "", until: 0 });
        }
        if (isStrict) expect(count).toBeLessThanOrEqual(wanted);
        model.settle();
        break;
      }
      case 2: {
        const types = Array.from({ length: dice.chance(2) ? 1 : last - first + 1 }, () =>
          [ACCEPT, RELEASE, REJECT, GAP, RENEW][dice.below(5)]!);
        let isHeld = last < model.end;
        for (let offset = first; offset <= last; offset++) {
          const record = model.records.get(offset);
          isHeld &&= record !== undefined && record.state === RecordState.ACQUIRED && record.holder === member;
        }
        const outcome = window.acknowledge(member, [ack(first, last, ...types)], ms(now + 80));
        expect(outcome.ok).toBe(isHeld);
        if (!isHeld) break;
        for (let offset = first; offset <= last; offset++) {
          const record = model.records.get(offset)!;
          const type = types.length === 1 ? types[0]! : types[offset - first]!;
          if (type === RENEW) record.until = now + 80;
          else {
            record.holder = "";
            if (type === ACCEPT) record.state = RecordState.ACKNOWLEDGED;
            else if (type !== RELEASE || record.count >= LIMITS.deliveriesMax) record.state = RecordState.ARCHIVED;
            else record.state = RecordState.AVAILABLE;
          }
        }
        model.settle();
        break;
      }
      case 3:
        if (dice.chance(6)) {
          window.release(member);
          model.free(({ holder }) => holder === member);
        }
        break;
      default:
        window.expire(ms(now));
        model.free(({ until }) => until <= now);
    }
    expect([window.startOffset as number, window.endOffset as number]).toEqual([model.start, model.end]);
    let next = model.end;
    for (const [offset, { state }] of model.records) if (state === RecordState.AVAILABLE) next = Math.min(next, offset);
    expect(window.nextFetchOffset as number).toBe(next);
    const again = new InFlight(window.startOffset, window.stored(), () => LIMITS);
    expect(again.startOffset).toBe(window.startOffset);
  }
});

test.each([true, false])("a fetch ends with the batch that fills the window (record limit: %p)", (isStrict) => {
  const window = new InFlight(0 as Offset, [], () => ({ recordsMax: 10, deliveriesMax: 5 }));
  const got = window.acquire("a", [range(0, 7), range(8, 15), range(16, 23)], 500, isStrict, ms(50));
  expect([got.at(-1)!.last, window.endOffset]).toEqual([isStrict ? 9 : 15, 16] as Offset[]);
});

describe("the window of a job queue", () => {
  const ofQueue = () => new InFlight(at(0), [], () => ({ recordsMax: 20, deliveriesMax: 5, isQueue: true }));

  test("grows past a record that is held, while its spans and the stored ones stay few", () => {
    const window = ofQueue();
    let stored: readonly StoredSpan[] = [];
    window.acquire("slow", [range(0, 0)], 1, true, ms(9));
    for (let offset = 1; offset < 1_000; offset += 2) {
      window.archive(range(offset, offset));
      expect(window.acquire("a", [range(offset + 1, offset + 1)], 1, true, ms(9))).toHaveLength(1);
      const outcome = window.acknowledge("a", [ack(offset + 1, offset + 1, ACCEPT)], ms(9));
      stored = combineSpans(stored, outcome.ok ? outcome.changed : [], window.startOffset);
    }
    expect([window.stored().length, stored]).toMatchObject([2, [range(1, 1_000)]]);
    expect(window.acquire("a", [range(1_001, 2_000)], 100, true, ms(9))).toMatchObject([range(1_001, 1_019)]);
  });

  test("does not count a delivery that was returned unseen", () => {
    const window = ofQueue();
    window.acquire("a", [range(0, 1)], 2, true, ms(9));
    window.acknowledge("a", [ack(0, 1, RELEASE, Acknowledgement.RETURN)], ms(9));
    expect(window.acquire("a", [range(0, 1)], 2, true, ms(9)).map(({ deliveryCount }) => deliveryCount)).toEqual([2, 1]);
  });

  test("never gives up a record of a worker, and its delivery count stays within 16 bits", () => {
    const window = ofQueue();
    for (let delivery = 0; delivery < 33_000; delivery++) {
      window.acquire("millrace.a", [range(0, 0)], 1, true, ms(9));
      window.release("millrace.a");
    }
    expect(window.stored()).toEqual([{ ...range(0, 0), state: RecordState.AVAILABLE, deliveryCount: 32_767 }]);
  });
});
