import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Millrace } from "../../support/programs/millrace.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-nested-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function logOfRun(dir: string): Promise<string> {
  const broker = await Millrace.start({ dataDir: join(root, dir) });
  await broker.stop();
  return broker.log;
}

test("a broker warns if its data directory is inside another one", async () => {
  for (const dir of ["data", "data", "data2"]) expect(await logOfRun(dir)).not.toContain("is inside");
  expect(await logOfRun("data/more/data3")).toContain(`is inside the data directory ${root}/data,`);
}, 120_000);
