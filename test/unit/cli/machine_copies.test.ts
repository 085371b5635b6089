/** What tells a copy from its original, and an older directory from the rest of its machine. */
import { afterAll, describe, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { AgeStamps, forgetAges, outdatedTexts } from "../../../engine/cli/data/directory_ages.ts";
import { noteLinks, sharedLinkTexts } from "../../../engine/tools/inspect/shared_links.ts";
import { checkNewDirectory } from "../../../engine/cli/serve/machine/added_slots.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { ensureFormatted } from "../../../engine/tools/shell/node_directory.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-copies-"));
afterAll(() => rmSync(root, { recursive: true }));
const disk = systemDisk({ readOnly: false });

function formatted(nodeId = 1): string {
  const dir = mkdtempSync(join(root, "data-"));
  ensureFormatted([dir], { clusterId: "0123456789abcdef01234A", nodeId });
  return dir;
}

function copyOf(dir: string, suffix = "copy"): string {
  cpSync(dir, `${dir}-${suffix}`, { recursive: true, verbatimSymlinks: true });
  return `${dir}-${suffix}`;
}

function putBack(copy: string, dir: string): void {
  rmSync(dir, { recursive: true });
  renameSync(copy, dir);
}

describe.each(["millrace.brokers/2", "orders-0"])("with %s on another disk", (name) => {
  function linked() {
    const dir = formatted();
    const target = formatted(2);
    mkdirSync(dirname(`${dir}/${name}`), { recursive: true });
    symlinkSync(target, `${dir}/${name}`);
    noteLinks(dir, (text) => expect.unreachable(text));
    return { dir, target };
  }

  test("a copy is found, even at the original's path, and the original may be renamed", () => {
    const { dir, target } = linked();
    const copy = copyOf(dir);
    expect(sharedLinkTexts(dir)).toEqual([]);
    expect(sharedLinkTexts(copy)).toEqual([expect.stringContaining(`${name} leads to the original's ${target}:`)]);
    renameSync(dir, `${dir}-renamed`);
    expect(sharedLinkTexts(`${dir}-renamed`)).toEqual([]);
    renameSync(copy, dir);
    expect(sharedLinkTexts(dir)).toHaveLength(1);
  });

  test("a copy with its own copy of that disk is fine", () => {
    const { dir, target } = linked();
    const copy = copyOf(dir);
    rmSync(`${copy}/${name}`);
    symlinkSync(copyOf(target), `${copy}/${name}`);
    expect(sharedLinkTexts(copy)).toEqual([]);
  });
});

describe("ages", () => {
  async function machine() {
    const first = formatted(1);
    const second = formatted(2);
    const stamps = new AgeStamps(new ManualClock());
    const run = () => stamps.advance([first, second]);
    const outdated = () => outdatedTexts(disk, [[first], [second]]).map((text) => text.split(" ")[0]);
    await run();
    return { first, second, stamps, run, outdated };
  }

  test.each(["first", "second"] as const)("the %s broker's is found if it is set back", async (which) => {
    const { outdated, run, ...dirs } = await machine();
    const copy = copyOf(dirs[which]);
    await run();
    expect(outdated()).toEqual([]);
    putBack(copy, dirs[which]);
    expect(outdated()).toEqual([dirs[which]]);
    forgetAges(disk, [dirs.first, dirs.second]);
    expect(outdated()).toEqual([]);
  });

  test("all may be set back together, but not one alone from a backup, which has no note", async () => {
    const { first, outdated, run, second } = await machine();
    const copies = [copyOf(first), copyOf(second)] as const;
    await run();
    putBack(copies[0], first);
    putBack(copies[1], second);
    expect(outdated()).toEqual([]);
    rmSync(`${second}/millrace.age`);
    expect(outdated()).toEqual([second]);
  });

  test("a disk that was away or unwritable, or has a damaged note, is not older", async () => {
    const { outdated, run, second } = await machine();
    renameSync(second, `${second}-away`);
    await run();
    renameSync(`${second}-away`, second);
    expect(outdated()).toEqual([]);
    mkdirSync(`${second}/millrace.age.tmp`);
    await run();
    expect(outdated()).toEqual([]);
    writeFileSync(`${second}/millrace.age`, "{");
    expect(outdated()).toEqual([]);
  });
});

test("a new broker needs a directory of its own that it can format", () => {
  const dir = formatted();
  const slot = `${dir}/millrace.brokers/2`;
  const check = () => checkNewDirectory(disk, slot, [dir]);
  check();
  mkdirSync(slot, { recursive: true });
  writeFileSync(`${slot}/notes.txt`, "");
  expect(check).toThrow('it holds "notes.txt"');
  rmSync(slot, { recursive: true });
  symlinkSync(`${root}/unmounted`, slot);
  expect(check).toThrow("is no directory");
  rmSync(slot);
  symlinkSync(dir, slot);
  expect(check).toThrow("a directory of its own");
});
