/** What a Volume concludes from a model of a cloud volume: one latency, and budgets of bytes and requests. */
import { expect, test } from "bun:test";
import { budgetOf } from "../../../../engine/io/volume/estimate.ts";
import { Volume, commitOf, transferOf } from "../../../../engine/io/volume/volume.ts";

const KIB = 1024;
const GP3 = { latencyMs: 1, bytesPerMs: 131_000, requestsPerMs: 3 };

function device(limits = GP3) {
  const time = { nowMs: 0 };
  const volume = new Volume(() => time.nowMs);
  const paid = { bytesMs: 0, requestsMs: 0 };
  /** `depth` writes at once, again and again, with a pause after each group. */
  const write = (forMs: number, bytes: number, depth = 1, pauseMs = 0) => {
    for (const endMs = time.nowMs + forMs; time.nowMs < endMs; time.nowMs += pauseMs) {
      const work = transferOf(bytes);
      const writes = Array.from({ length: depth }, () => {
        paid.bytesMs = Math.max(paid.bytesMs, time.nowMs - 100) + bytes / limits.bytesPerMs;
        paid.requestsMs = Math.max(paid.requestsMs, time.nowMs - 100) + work.requests / limits.requestsPerMs;
        return [volume.begin(work), Math.max(time.nowMs, paid.bytesMs, paid.requestsMs) + limits.latencyMs] as const;
      });
      for (const [beganMs, endedMs] of writes) {
        time.nowMs = endedMs;
        volume.end(beganMs, work);
      }
    }
    return volume.estimate;
  };
  write(300, 4 * KIB, 1, 20);
  return { time, volume, write };
}

test("a light load shows the latency and no limit", () => {
  const expected = { isDistant: true, latencyMs: 1, bytesLimit: null, requestsLimit: null, bound: null };
  expect(device().write(5_000, 64 * KIB, 1, 5)).toMatchObject(expected);
  expect(device({ ...GP3, latencyMs: 0.125 }).write(1_000, 4 * KIB, 1, 5).isDistant).toBe(false);
});

test("one write after another, within the budgets, is bound by latency", () => {
  expect(device().write(5_000, 16 * KIB)).toMatchObject({ bound: "latency", bytesLimit: null, requestsLimit: null });
});

test("a slow event loop does not pass for a busy volume", () => {
  const { time, volume } = device();
  for (let turn = 0; turn < 200; turn++) {
    const beganMs = volume.begin(transferOf(256 * KIB));
    time.nowMs += 25;
    volume.end(beganMs, transferOf(256 * KIB), 1);
  }
  expect(volume.estimate).toMatchObject({ bound: null, bytesLimit: null });
});

test("large writes find the bandwidth within a second, and their queue does not pass for latency", () => {
  const { write } = device();
  expect(write(1_000, 512 * KIB, 4).bound).toBe("bytes");
  const { bytesLimit, latencyMs, requestsLimit } = write(60_000, 512 * KIB, 4);
  expect(bytesLimit!.perMs / GP3.bytesPerMs).toBeCloseTo(1, 1);
  expect([latencyMs, requestsLimit]).toEqual([1, null]);
});

test("small writes find the request rate", () => {
  const { bound, bytesLimit, requestsLimit } = device({ ...GP3, requestsPerMs: 0.5 }).write(3_000, 4 * KIB, 5);
  expect([bound, bytesLimit]).toEqual(["requests", null]);
  expect(requestsLimit!.perMs).toBeCloseTo(0.5, 1);
});

test("requests of middle size are scarce once the volume has shown that it moves more bytes", () => {
  const { write } = device({ ...GP3, requestsPerMs: 0.5 });
  write(3_000, 256 * KIB, 5);
  expect(write(6_000, 48 * KIB, 8).bound).toBe("requests");
});

test("small writes that queue behind a large one do not pass for all that the volume can do", () => {
  const { time, volume } = device();
  const large = transferOf(128 << 20);
  const small = transferOf(4 * KIB);
  for (let turn = 0; turn < 5; turn++) {
    const beganMs = volume.begin(large);
    while (time.nowMs < beganMs + large.bytes / GP3.bytesPerMs) {
      const smallBeganMs = volume.begin(small);
      time.nowMs += 32;
      volume.end(smallBeganMs, small);
    }
    time.nowMs += 1;
    volume.end(beganMs, large);
  }
  expect(volume.estimate.requestsLimit).toBeNull();
  expect(volume.estimate.bytesLimit!.perMs / GP3.bytesPerMs).toBeWithin(0.95, 1.25);
});

test.each([
  ["the file system commits one after another", 4.8, null],
  ["each waits for a throttle", 20, "requests"],
] as const)("the fsyncs of 200 new partitions, when %s", (_, intervalMs, bound) => {
  const { time, volume } = device();
  const work = commitOf([43]);
  for (const beganMs of Array.from({ length: 200 }, () => volume.begin(work))) {
    time.nowMs += intervalMs;
    volume.end(beganMs, work);
  }
  expect(volume.estimate.requestsLimit === null ? null : volume.estimate.bound).toBe(bound);
});

test("a single stall is no limit", () => {
  const { time, volume, write } = device();
  const beganMs = volume.begin(transferOf(256 * KIB));
  time.nowMs += 5_000;
  volume.end(beganMs, transferOf(256 * KIB));
  for (let window = 0; window < 20; window++) expect(write(100, 256 * KIB, 1, 5).bytesLimit).toBeNull();
});

test("a limit that has been lifted is probed gently at first, and forgotten when the load exceeds it", () => {
  const limits = { ...GP3 };
  const { time, write } = device(limits);
  const { bytesLimit } = write(3_000, 512 * KIB, 4);
  expect(budgetOf(bytesLimit, time.nowMs + 2_000) / bytesLimit!.perMs).toBeLessThan(1.02);
  expect(budgetOf(bytesLimit, time.nowMs + 20_000) / bytesLimit!.perMs).toBeGreaterThan(8);
  limits.bytesPerMs *= 8;
  expect(write(3_000, 256 * KIB, 2).bytesLimit).toBeNull();
});

test("an fsync whose bytes the one before it has written does not make the volume near", () => {
  const time = { nowMs: 0 };
  const volume = new Volume(() => time.nowMs);
  for (let round = 0; round < 100; round++) {
    for (const tookMs of [3, 0.01]) {
      const beganMs = volume.begin(commitOf([KIB]));
      time.nowMs += tookMs;
      volume.end(beganMs, commitOf([KIB]));
    }
    time.nowMs += 5;
  }
  expect([volume.estimate.isDistant, volume.isServingFsyncs]).toEqual([true, true]);
  time.nowMs += 1_000;
  expect(volume.isServingFsyncs).toBe(false);
});
