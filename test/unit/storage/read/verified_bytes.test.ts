import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { DAMAGED_FOR_MS, VerifiedBytes } from "../../../../engine/storage/segment/verified_bytes.ts";

const UNSHARED = { mayBeReloaded: () => false, watchOpens() {}, isWatched: true };
const SPANS = [0, 1, 2, 3].flatMap((start) => [1, 2, 3, 4].filter((end) => end > start).map((end) => [start, end]));

test.each([1, 2 ** 26])("every order of three additions of %d-byte batches covers exactly what was added", (size) => {
  for (const order of SPANS.flatMap((a) => SPANS.flatMap((b) => SPANS.map((c) => [a, b, c])))) {
    const verified = new VerifiedBytes(UNSHARED);
    const model = new Set<number>();
    for (const [start, end] of order) {
      verified.add(size * start!, size * end!, (10 * end!) as Offset);
      for (let at = start!; at < end!; at++) model.add(at);
    }
    for (let at = 0; at <= 4; at++) {
      let end = at;
      while (model.has(end)) end++;
      const found = verified.endFrom(size * at);
      expect(found && [found.position, found.nextOffset]).toEqual(end === at ? null : [size * end, 10 * end]);
    }
  }
});

test("a run is forgotten whole, unless the bytes in question are still there", () => {
  const verified = new VerifiedBytes(UNSHARED);
  verified.add(0, 10, 1 as Offset);
  verified.add(20, 30, 3 as Offset);
  verified.forget(10, 20);
  verified.forget(5, 25, (position, length) => position === 5 && length === 5);
  expect([verified.covers(0, 10), verified.covers(29, 30)]).toEqual([true, false]);
});

test("bytes that another process may have read back are forgotten before any are used or added", () => {
  const uses: ((verified: VerifiedBytes) => unknown)[] = [
    (verified) => verified.advanceTo(0),
    (verified) => verified.covers(0, 10),
    (verified) => verified.add(10, 20, 2 as Offset),
  ];
  for (const use of uses) {
    const responses = [false, true];
    const verified = new VerifiedBytes({ ...UNSHARED, mayBeReloaded: () => responses.shift() ?? false });
    verified.add(0, 10, 1 as Offset);
    use(verified);
    expect(verified.runAt(0)).toBeNull();
  }
});

test("a steady writer's bytes do not expire, but damage does", () => {
  const verified = new VerifiedBytes(UNSHARED);
  for (let second = 0; second < 3_600; second++) {
    verified.advanceTo(1_000 * second);
    verified.add(second, second + 1, (second + 1) as Offset);
  }
  expect(verified.covers(0, 3_600)).toBe(true);
  verified.damagedAt = 7;
  verified.advanceTo(3_599_000 + DAMAGED_FOR_MS - 1);
  expect(verified.damagedAt).toBe(7);
  verified.advanceTo(3_599_000 + DAMAGED_FOR_MS);
  expect(verified.damagedAt).toBe(-1);
});

function watchable() {
  const file = { ...UNSHARED, isWatched: false, watchOpens: () => void (file.isWatched = true) };
  return new VerifiedBytes(file);
}

test("a watch does not vouch for the bytes that were verified before it began", () => {
  const verified = watchable();
  verified.add(0, 200_000, 1 as Offset);
  expect(verified.unwatchedBelow).toBe(Infinity);
  verified.add(200_000, 400_000, 2 as Offset);
  verified.add(400_000, 600_000, 3 as Offset);
  expect(verified.unwatchedBelow).toBe(200_000);
});

test("a small file gets a watch once it has many readers", () => {
  const verified = watchable();
  verified.add(0, 100, 1 as Offset);
  for (let reader = 0; reader < 1_000; reader++) verified.noteRecheck();
  verified.add(100, 200, 2 as Offset);
  expect(verified.unwatchedBelow).toBe(100);
});
