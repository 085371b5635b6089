import { expect, test } from "bun:test";
import { DEFAULT_THREADS, stepsBetween, threadCountsOf } from "../../../../bench/zones/kafka_threads.ts";
import { resultOf, rowText } from "../../../../bench/zones/report.ts";
import { parseRows } from "../../../../bench/zones/rows.ts";
import type { Sample } from "../../../../bench/zones/slice.ts";
import { periodMicros } from "../../../../bench/zones/thread_quota.ts";
import { warmUp } from "../../../../bench/zones/warm_up.ts";

function sample(recordsPerSecond: number, jitPercent: number): Sample {
  const usage = { cpuMicrosPerRecord: 1, loopMicrosPerRecord: 1, busyPercent: 1, stealPercent: 0 };
  const serial = { busiestMicrosPerRecord: 1, projectedMegabytesPerSecond: 1 };
  return { ...usage, ...serial, recordsPerSecond, jitPercent, megabytesPerSecond: 1, errors: 0 };
}

test("rows that need the proxy run first", () => {
  expect(parseRows(["rdkafka@0", "bulk@20:packets", "keyed@0.5:tls"], false)).toMatchObject([
    { path: "proxy", rttMs: 0.5, isTls: true },
    { path: "packets", rttMs: 20, isTls: false },
    { path: "direct" },
  ]);
});

test.each(["bulk", "other@2", "bulk@-1", "bulk@2:udp"])("the row %s is refused", (text) => {
  expect(() => parseRows([text], false)).toThrow("WORKLOAD@RTT_MS");
});

test("a capped row is also limited", () => {
  expect(parseRows(["keyed@2:limited", "keyed@2:capped"], false)).toMatchObject([
    { isLimited: true, isCapped: false },
    { isLimited: true, isCapped: true },
  ]);
});

test("a small share gets a period in which its quota is a millisecond", () => {
  expect([0.07, 0.05, 0.025].map(periodMicros)).toEqual([20_000, 20_000, 40_000]);
});

test("Kafka's thread counts change by at most a factor of two at a time", () => {
  expect(stepsBetween(DEFAULT_THREADS, threadCountsOf("kafka:8:1:3")!).map(Object.values)).toEqual([
    [6, 4, 2],
    [8, 2, 3],
    [8, 1, 3],
  ]);
  expect(["kafka:0:8:1", "kafka:3:8", "kafka-tuned"].map(threadCountsOf)).toEqual([null, null, null]);
});

test("the warm-up ends once the JIT is quiet in every workload in succession", async () => {
  const shares = [80, 1, 40, 1, 1, 99];
  const rows = parseRows(["bulk@2", "bulk@20", "keyed@2"], false);
  const measure = async (): Promise<Sample> => sample(1, shares.shift()!);
  expect((await warmUp(rows, 0, measure)).isWarm).toBe(false);
  expect((await warmUp(rows, Infinity, measure)).isWarm).toBe(true);
  expect(shares).toEqual([99]);
});

test("a row has the range of its ratios, and names a side that is still compiling", () => {
  const ours = [sample(200, 1), sample(400, 1)];
  const theirs = [sample(100, 50), sample(100, 30)];
  const text = rowText(resultOf(parseRows(["bulk@2"], false)[0]!, ["millrace", "kafka"], [ours, theirs]));
  expect(text).toContain("3.00 (2.00-4.00)");
  expect(text.match(/\w+ is NOT WARM/g)).toEqual(["kafka is NOT WARM"]);
});
