import { expect, test } from "bun:test";
import { verify } from "../../../../bench/reads/clients.ts";
import { readsTable } from "../../../../bench/reads/table.ts";
import type { RowResult, Sample } from "../../../../bench/reads/table.ts";

test("every group must receive the right records", () => {
  const expected = { records: 3, idSum: 6 };
  verify([expected, expected], expected);
  expect(() => verify([expected, { records: 2, idSum: 3 }], expected)).toThrow("group 1 got 2 of 3 records");
  expect(() => verify([{ records: 4, idSum: 6 }], expected)).toThrow("group 0 got 4 of 3 records");
  expect(() => verify([{ records: 3, idSum: 7 }], expected)).toThrow("not the right ones");
});

function rowOf(name: string, ...cpuSeconds: number[]): RowResult {
  const sample = (seconds: number): Sample =>
    ({ cpuSeconds: seconds, records: 125_000, seconds: 2, ackP99Ms: 7, endToEndP99Ms: 9 }) as Sample;
  return { name, sides: cpuSeconds.map((seconds, at) => ({ name: `side ${at}`, samples: [sample(seconds)] })) };
}

test("the table has the CPU ratio, and what the row's clients see", () => {
  const text = readsTable({ rows: [rowOf("tail", 0.1, 0.4), rowOf("cold", 0.2, 0.1)] });
  expect(text).toContain("| 100 | 400 | 0.25 | end-to-end p99, ms | 9 | 9 |");
  expect(text).toContain("| 200 | 100 | 2 | MB/s / producer's p99, ms | 64 / 7 | 64 / 7 |");
});

test("one side alone has no ratio", () => {
  expect(readsTable({ rows: [rowOf("compacted", 0.1)] })).toContain("| 100 | MB/s | 64 |");
});
