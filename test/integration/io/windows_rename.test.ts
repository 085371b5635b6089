/** Renames on a file system that refuses, as Windows does, while a file in the folder is open. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DescriptorPool, DescriptorSlot, WriteNumbers } from "../../../engine/io/system/disk_descriptors.ts";
import { renameOnWindows, renameSoonOnWindows } from "../../../engine/io/system/windows_rename.ts";

const realRename = fs.renameSync;
let root: string;
let pool: DescriptorPool;
let inside: DescriptorSlot;
let beside: DescriptorSlot;
let rename: { mockRestore(): void };

function openFile(folder: string): DescriptorSlot {
  fs.mkdirSync(join(root, folder));
  const slot = new DescriptorSlot(join(root, folder, "file"), false, new WriteNumbers());
  fs.writeFileSync(slot.path, "");
  pool.use(slot);
  return slot;
}

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), "millrace-rename-"));
  pool = new DescriptorPool(8);
  [inside, beside] = [openFile("t-1"), openFile("t-10")];
  rename = spyOn(fs, "renameSync").mockImplementation((from, to) => {
    if (inside.fd >= 0) throw Object.assign(new Error("in use"), { code: "EPERM" });
    realRename(from, to);
  });
});

afterEach(() => {
  rename.mockRestore();
  pool.closeIdle();
  fs.rmSync(root, { recursive: true });
});

test("the files in the folder are closed, and no others", () => {
  renameOnWindows(pool, join(root, "t-1"), join(root, "gone"));
  expect(fs.readdirSync(root).sort()).toEqual(["gone", "t-10"]);
  expect(beside.fd).toBeGreaterThanOrEqual(0);
});

test("a file that is replaced is closed", () => {
  renameOnWindows(pool, beside.path, inside.path);
  expect(fs.existsSync(beside.path)).toBe(false);
});

test("a pending read or fsync is waited for", async () => {
  pool.pin(inside);
  const renaming = renameSoonOnWindows(pool, join(root, "t-1"), join(root, "gone"));
  expect(fs.existsSync(inside.path)).toBe(true);
  pool.unpin(inside);
  await renaming;
  expect(fs.readdirSync(root).sort()).toEqual(["gone", "t-10"]);
});

test("a file that stays in use ends the wait with the system's error", () => {
  pool.pin(inside);
  expect(() => renameOnWindows(pool, join(root, "t-1"), join(root, "gone"))).toThrow("in use");
  pool.unpin(inside);
});
