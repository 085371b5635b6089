import { expect, test } from "bun:test";
import { CheckReport } from "../../../../engine/tools/inspect/check_report.ts";

test("only the first wrong entries of each index are listed", () => {
  const report = new CheckReport(() => {});
  for (const path of ["a.index", "b.index"]) {
    for (let at = 0; at < 1_000; at++) report.addOfEntry("error", path, "wrong", at, at + 1);
  }
  expect(report.problems).toHaveLength(202);
  expect(report.problems[100]).toMatchObject({ path: "a.index", message: "further wrong entries are not listed" });
});
