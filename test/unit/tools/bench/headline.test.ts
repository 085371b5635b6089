import { describe, expect, test } from "bun:test";
import { headlineReportHtml, headlineReportText } from "../../../../engine/tools/bench/headline_report.ts";
import type { HeadlineReport } from "../../../../engine/tools/bench/headline_report.ts";
import { noSamples, summaryOf } from "../../../../engine/tools/bench/headline_result.ts";
import type { HeadlineSide, HeadlineSlice } from "../../../../engine/tools/bench/headline_result.ts";
import { MEASURED_SLICE, runSchedule } from "../../../../engine/tools/bench/headline_schedule.ts";
import { runFacts } from "../../../../engine/tools/bench/bench_world.ts";

interface Run {
  readonly report: HeadlineReport;
  readonly text: string;
  /** Each slice's side and round trip. */
  readonly order: readonly string[];
}

/** Runs the schedule in made-up time. `change` gets the number of that side's earlier slices of the same kind. */
async function run(
  change: (side: HeadlineSide, isMeasured: boolean, earlier: number) => Partial<HeadlineSlice>,
  endMs: number = 590_000,
): Promise<Run> {
  const samples = noSamples("9.9");
  const limit = { elapsedMs: 0, announce: () => {}, tell: () => {} };
  const order: string[] = [];
  let rttMs = Number.NaN;
  await runSchedule(
    {
      limit,
      limitMs: 600_000,
      setRoundTrip: (ms) => (rttMs = ms),
      slice: async (side, times) => {
        limit.elapsedMs += times.leadMs + times.windowMs;
        if (limit.elapsedMs > endMs) throw new Error("the time ran out");
        const earlier = order.filter((one) => one === `${side}@${rttMs}`).length;
        order.push(`${side}@${rttMs}`);
        const rate = side === "millrace" ? 200 : 100;
        const usual = { recordsPerSecond: rate, megabytesPerSecond: rate, cpuMicrosPerRecord: 1, jitPercent: 1 };
        return { ...usual, errors: 0, noise: null, ...change(side, times === MEASURED_SLICE, earlier) };
      },
    },
    samples,
  ).catch((error: Error) => (samples.failure = error.message));
  const report = { facts: runFacts(), ...summaryOf(samples), ...samples };
  expect(headlineReportHtml(report)).not.toContain("NaN");
  return { report, text: headlineReportText(report), order };
}

describe("the headline", () => {
  test("warms up without the delay until the JIT is quiet twice, and then alternates", async () => {
    const shares = [90, 1, 40, 1, 1];
    const { order, report, text } = await run((side, isMeasured, at) =>
      side === "kafka" && !isMeasured ? { jitPercent: shares[at]! } : {},
    );
    expect(order.slice(1, 11).join(" ")).toBe(
      `millrace@0 ${"kafka@0 ".repeat(5)}millrace@2 kafka@2 kafka@2 millrace@2`,
    );
    expect(report).toMatchObject({ ratio: { median: 2, count: 10 }, warnings: [], failure: null });
    expect(text).toStartWith("On three nodes with a 2 ms round trip, a default Java producer gets 2.0 times the");
  });

  test("keeps time for the pairs if Kafka never gets warm, and says so", async () => {
    const { report, text } = await run(() => ({ jitPercent: 80 }));
    expect(report.ratio!.count).toBe(10);
    expect(text).toStartWith("Approximate");
    expect(report.warnings).toEqual([expect.stringContaining("not warm when its share of the time ran out")]);
  });

  test("notices a Kafka that compiles again", async () => {
    const { report } = await run((_, isMeasured) => ({ jitPercent: isMeasured ? 80 : 1 }));
    expect(report.warnings).toEqual([expect.stringContaining("Kafka was not warm, which favors Millrace")]);
  });

  test("leaves out noisy pairs, or labels them if too few others are left", async () => {
    const noisy = { noise: "steal 9 %", recordsPerSecond: 1 };
    const some = await run((side, _, at) => (side === "kafka" && at < 12 ? noisy : {}));
    expect(some.report).toMatchObject({ ratio: { median: 2, count: 10 }, warnings: [] });
    const all = await run((side) => (side === "kafka" ? noisy : {}));
    expect(all.report).toMatchObject({ ratio: { median: 200 }, warnings: [expect.stringContaining("Noisy")] });
  });

  test("never uses a pair with failed records", async () => {
    const { report } = await run((_, isMeasured) => ({ errors: isMeasured ? 1 : 0 }));
    expect(report.ratio).toBeNull();
    expect(report.warnings.join()).toContain("Records failed");
  });

  test("reports what it has when it ends early", async () => {
    expect((await run(() => ({}), 50_000)).text).toMatch(/of 2 pairs, no interval.*Too few pairs: 2/s);
    expect((await run(() => ({}), 20_000)).text).toMatch(/there is no ratio.*Millrace was warm.*Kafka was still/s);
    expect((await run(() => ({}), 0)).text).toContain("Apache Kafka had no warm-up.");
  });
});
