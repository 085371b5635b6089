import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openLog } from "../../../engine/embed/index.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-linked-"));
afterAll(() => rmSync(root, { recursive: true }));

test("the library refuses a copy whose partition is a link to the original's", async () => {
  const [dir, copy, disk] = ["data", "copy", "disk"].map((name) => join(root, name)) as [string, string, string];
  const append = async (at: string) => {
    await using log = await openLog({ dir: at, topic: "t" });
    await log.append({ value: "a" });
  };
  await append(dir);
  renameSync(`${dir}/t-0`, disk);
  symlinkSync(disk, `${dir}/t-0`);
  await append(dir);
  cpSync(dir, copy, { recursive: true, verbatimSymlinks: true });
  await expect(append(copy)).rejects.toThrow("is a copy, and its t-0 leads to the original's");
  await append(dir);
});
