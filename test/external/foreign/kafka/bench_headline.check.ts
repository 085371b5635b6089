/** `millrace bench headline` with Apache Kafka and its Java producer. No figure is checked. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kafkaLibrary } from "../../../../bench/load/targets.ts";
import type { HeadlineReport } from "../../../../engine/tools/bench/headline_report.ts";
import { interruptedBench } from "../../../support/bench/interrupted.ts";

const TIMEOUT_MS = 900_000;

const dir = mkdtempSync(join(tmpdir(), "millrace-headline-"));
afterAll(() => rmSync(dir, { recursive: true }));

test(
  "Ctrl-C after the first pair gives a labelled ratio, and leaves nothing",
  async () => {
    const args = ["headline", "--minutes", "4", "--json", "--dir", dir, "--kafka-libs", await kafkaLibrary()];
    const { code, error, out } = await interruptedBench(args, (progress) => progress.includes("pair 1, kafka"));
    expect(error).toStartWith("This takes at most 4 minutes");
    const report = JSON.parse(out) as HeadlineReport;
    expect(report, error).toMatchObject({ failure: "interrupted", ratio: { count: 1 } });
    expect(report.warnings[0]).toStartWith("Too few pairs");
    expect(report.disk!.fsyncsPerSecond).toBeGreaterThan(0);
    expect([code, readdirSync(dir)]).toEqual([1, []]);
  },
  TIMEOUT_MS,
);
