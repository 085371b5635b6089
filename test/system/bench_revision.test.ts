/** Which stored results `release --missing` may keep. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { currentRevision, hasCodeOf } from "../../bench/release/revision.ts";
import { mustRun } from "../support/programs/process.ts";

const checkout = mkdtempSync(join(tmpdir(), "millrace-revision-"));
afterAll(() => rmSync(checkout, { recursive: true }));

const SETTINGS = ["user.name=test", "user.email=test@example.com", "commit.gpgsign=false"].flatMap((one) => [
  "-c",
  one,
]);
const git = (...words: string[]): Promise<unknown> => mustRun(["git", "-C", checkout, ...SETTINGS, ...words]);
const commit = (): Promise<unknown> => git("add", "-A").then(() => git("commit", "-m", "Change"));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(checkout, path)), { recursive: true });
  writeFileSync(join(checkout, path), text);
}

test("a result holds while only results, documents and tests change", async () => {
  await git("init");
  write("engine/a.ts", "1");
  await commit();
  const measured = currentRevision(checkout);
  for (const path of ["bench/results/a.json", "README.md", "CHANGELOG.md", "docs/a/b.md"]) write(path, "1");
  for (const path of ["test/system/a.test.ts", "test/support/runner/slow.txt", ".ci/run"]) write(path, "1");
  write("bench/release/zone_tables.ts", "1");
  expect([currentRevision(checkout), hasCodeOf(measured, checkout)]).toEqual([measured, true]);
  await commit();
  expect(hasCodeOf(measured, checkout)).toBe(true);
  expect([hasCodeOf(`${measured}-dirty`, checkout), hasCodeOf("0000000", checkout)]).toEqual([false, false]);

  write("engine/a.ts", "2");
  expect([currentRevision(checkout).endsWith("-dirty"), hasCodeOf(measured, checkout)]).toEqual([true, false]);
  await commit();
  expect(hasCodeOf(measured, checkout)).toBe(false);

  const changed = currentRevision(checkout);
  write("test/support/broker/harness.ts", "1");
  await commit();
  expect(hasCodeOf(changed, checkout)).toBe(false);
});
