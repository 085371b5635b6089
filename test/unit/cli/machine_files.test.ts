import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MachineFiles } from "../../../engine/cli/serve/machine/machine_files.ts";
import { ensureFormatted } from "../../../engine/tools/shell/node_directory.ts";

const UNIQUE = "0123456789abcdef0123456789abcdef";
const root = mkdtempSync(join(tmpdir(), "millrace-slots-"));
afterAll(() => rmSync(root, { recursive: true }));

function machine() {
  const dir = mkdtempSync(join(root, "machine-"));
  const slot = `${dir}/millrace.brokers/2`;
  const format = () => ensureFormatted([slot], { clusterId: "0123456789abcdef01234A", nodeId: 2 });
  format();
  return { dir, slot, format, files: new MachineFiles([dir]) };
}

test("a removal deletes the broker's own files, and hands its strays to the first broker", () => {
  const { dir, files, slot } = machine();
  for (const name of [`gone-0.${UNIQUE}-delete`, `old-0.${UNIQUE}-stray`]) mkdirSync(`${slot}/${name}`);
  for (const name of ["millrace.epoch", "log-start-offset-checkpoint.tmp"]) writeFileSync(`${slot}/${name}`, "");
  files.remove(2);
  expect(files.slots()).toEqual([]);
  expect(files.tidy()).toEqual([]);
  expect(readdirSync(dir)).toEqual([`old-0.${UNIQUE}-stray`]);
});

test("a removal keeps an operator's files, a damaged journal and a partition, and names them", () => {
  const { dir, files, slot } = machine();
  mkdirSync(`${slot}/orders-0`);
  for (const name of ["notes.txt", "millrace.journal-damaged-1"]) writeFileSync(`${slot}/${name}`, "kept");
  files.remove(2);
  const warnings = [expect.stringContaining("but not millrace.journal-damaged-1, notes.txt, orders-0")];
  expect(files.tidy()).toEqual(warnings);
  expect(files.tidy()).toEqual(warnings);
  expect(readdirSync(slot)).toHaveLength(3);
  expect(files.slots()).toEqual([]);

  rmSync(slot, { recursive: true });
  expect(files.tidy()).toEqual([]);
  expect(readdirSync(dir)).toEqual([]);
});

test("an interrupted removal does not empty another disk in the same slot", () => {
  const { files, format, slot } = machine();
  files.remove(2);
  rmSync(slot, { recursive: true });
  format();
  const names = readdirSync(slot);
  expect(files.slots()).toEqual([2]);
  expect(files.tidy()).toEqual([]);
  expect(readdirSync(slot)).toEqual(names);
  expect(existsSync(`${slot}.removed`)).toBe(false);
});
