import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { DAMAGED_FOR_MS, VERIFIED_FOR_MS, VerifiedBytes } from "../../../../engine/storage/segment/verified_bytes.ts";

const SPANS = [0, 1, 2, 3].flatMap((start) => [1, 2, 3, 4].filter((end) => end > start).map((end) => [start, end]));

test.each([0, 61_000])("every order of three additions %d ms apart covers exactly what was added", (apartMs) => {
  for (const order of SPANS.flatMap((a) => SPANS.flatMap((b) => SPANS.map((c) => [a, b, c])))) {
    const verified = new VerifiedBytes();
    const model = new Set<number>();
    for (const [index, [start, end]] of order.entries()) {
      verified.advanceTo(index * apartMs);
      verified.add(start!, end!, (10 * end!) as Offset);
      for (let at = start!; at < end!; at++) model.add(at);
    }
    for (let at = 0; at <= 4; at++) {
      let end = at;
      while (model.has(end)) end++;
      const found = verified.endFrom(at);
      expect(found && [found.position, found.nextOffset]).toEqual(end === at ? null : [end, 10 * end]);
    }
  }
});

test("a run is forgotten whole, unless the bytes in question are still there", () => {
  const verified = new VerifiedBytes();
  verified.add(0, 10, 1 as Offset);
  verified.add(20, 30, 3 as Offset);
  verified.forget(10, 20);
  verified.forget(5, 25, (position, length) => position === 5 && length === 5);
  expect([verified.covers(0, 10), verified.covers(29, 30)]).toEqual([true, false]);
});

test("a steady writer's bytes expire with their age, and so does damage", () => {
  const verified = new VerifiedBytes();
  for (let second = 0; second < 3_600; second++) {
    verified.advanceTo(1_000 * second);
    verified.add(second, second + 1, (second + 1) as Offset);
  }
  const oldest = 3_600 - VERIFIED_FOR_MS / 1_000;
  expect([verified.covers(oldest - 1, 3_600), verified.covers(oldest + 60, 3_600)]).toEqual([false, true]);
  verified.damagedAt = 7;
  verified.advanceTo(3_599_000 + DAMAGED_FOR_MS - 1);
  expect(verified.damagedAt).toBe(7);
  verified.advanceTo(3_599_000 + DAMAGED_FOR_MS);
  expect(verified.damagedAt).toBe(-1);
});
