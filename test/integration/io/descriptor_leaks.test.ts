import { expect, test } from "bun:test";
import { join } from "node:path";
import { mustRun } from "../../support/programs/process.ts";

test("no descriptor leaks, counted in a process that other tests do not share", async () => {
  const { stderr } = await mustRun([
    process.execPath,
    "test",
    "--timeout=180000",
    join(import.meta.dir, "descriptor_leaks.ts"),
  ]);
  expect(stderr).toMatch(/\b[1-9]\d* pass/);
});
