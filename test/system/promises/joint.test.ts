/** A killed database's joint commits and journal receipts stay valid. `golden_joint.ts` makes it. */
import { describe, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openDatabase } from "../../../engine/embed/index.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { readLedger, transfer, TRANSFERS } from "./joint_contents.ts";
import type { JointInventory, Ledger } from "./joint_contents.ts";
import { hasFormat3, indexFiles, indexFormats } from "./key_indexes.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

const JOURNAL = "millrace.journal/0";
const RECEIPTS = `${JOURNAL}.receipts`;
/** Each of these commits fits in one page of the journal. Receipts begin at their file's second page. */
const PAGE_BYTES = 4096;

function blockOf(journal: Buffer, number: number): Buffer {
  const start = Math.floor(journal.indexOf(`transfer ${number}`) / PAGE_BYTES) * PAGE_BYTES;
  return journal.subarray(start, start + PAGE_BYTES);
}

function eraseLastBlock(dir: string): void {
  const journal = readFileSync(join(dir, JOURNAL));
  blockOf(journal, TRANSFERS).fill(0);
  writeFileSync(join(dir, JOURNAL), journal);
}

async function ledgerIn(dir: string): Promise<Ledger> {
  await using database = await openDatabase(dir);
  return await readLedger(database);
}

describe.each(releasesSince(4))("a killed database of %s", (release) => {
  const golden = unpacked<JointInventory>(release, "joint");

  function copy(): string {
    const dir = mkdtempSync(join(golden.root, "copy-"));
    cpSync(golden.dir, dir, { recursive: true });
    return dir;
  }

  /** Only the journal was fsynced, so a power cut can take the joint commits from any of the segments. */
  function afterPowerCut(prefix = ""): string {
    const dir = copy();
    rmSync(join(dir, "millrace.run"));
    for (const [path, bytes] of Object.entries(golden.found.closedBytes)) {
      if (path.startsWith(prefix)) truncateSync(join(dir, path), bytes);
    }
    return dir;
  }

  test("has one journal block and one receipt for all four logs of each commit", () => {
    const segments = Object.keys(golden.found.closedBytes);
    expect(segments).toHaveLength(4);
    const journal = readFileSync(join(golden.dir, JOURNAL));
    for (let number = 1; number <= TRANSFERS; number++) {
      expect(segments.filter((path) => blockOf(journal, number).includes(path))).toEqual(segments);
    }
    const receipts = readFileSync(join(golden.dir, RECEIPTS), "latin1");
    for (const path of segments) expect(receipts.split(path).length - 1).toBe(TRANSFERS);
  });

  test("gets key indexes of format 3 once, with the commits that its own lack", async () => {
    const dir = copy();
    expect(indexFormats(dir)).toEqual(hasFormat3(release) ? [3, 3] : [2, 2]);
    expect(await ledgerIn(dir)).toEqual(golden.found.afterLast);
    const current = indexFiles(dir);
    expect([current.length, indexFormats(dir)]).toEqual([indexFiles(golden.dir).length, [3, 3]]);
    expect([await ledgerIn(dir), indexFiles(dir)]).toEqual([golden.found.afterLast, current]);
  });

  test.each([
    ["one log", "accounts-1"],
    ["every log", ""],
  ])("replays whole commits that %s lacks, and accepts another", async (_which, prefix) => {
    const dir = afterPowerCut(prefix);
    await using database = await openDatabase(dir);
    expect(await readLedger(database)).toEqual(golden.found.afterLast);
    await transfer(database, TRANSFERS + 1);
    await database.close();
    expect((await ledgerIn(dir)).audit).toEqual([...golden.found.afterLast.audit, `transfer ${TRANSFERS + 1}`]);
    expect(await problemsIn(dir)).toBe("");
  });

  test("reports a lost block that has a receipt as damage", async () => {
    const dir = afterPowerCut();
    eraseLastBlock(dir);
    expect(await ledgerIn(dir).catch((error: unknown) => error)).toMatchObject({ code: "DAMAGED" });
  });

  test("drops the whole commit of a lost block that has no receipt", async () => {
    const dir = afterPowerCut();
    eraseLastBlock(dir);
    truncateSync(join(dir, RECEIPTS), PAGE_BYTES);
    expect(await ledgerIn(dir)).toEqual(golden.found.beforeLast);
  });
});
