/** The remedies for a killed node whose last acknowledged records are only in its journal. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, readFileSync, readdirSync, renameSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openLog } from "../../../engine/embed/index.ts";
import { commandIn, fails, manual, quoted, shell, succeeds } from "../../support/remedies/advice.ts";
import { PARTITIONS, TOPIC, offsetsNotInSegment, valueAt } from "../promises/tail_contents.ts";
import type { TailInventory } from "../promises/tail_contents.ts";
import { RELEASES, unpacked } from "../promises/unpacked.ts";

const JOURNAL = "millrace.journal";
const golden = unpacked<TailInventory>(RELEASES.at(-1)!, "tails");

function copy(name: string): string {
  const dir = join(golden.root, name);
  cpSync(golden.dir, dir, { recursive: true });
  return dir;
}

function notInSegments(dir: string): string[] {
  return PARTITIONS.flatMap((index) =>
    offsetsNotInSegment(dir, index, golden.found.count).map((at) => `${index}:${at}`),
  );
}

test("the command that check and the manual name moves the journal's records into the segments", async () => {
  const dir = copy("for Kafka");
  const command = commandIn(manual("operate/single-node.md", "Switching to Kafka after a crash"), "recover", {
    DIR: quoted([dir]),
  });
  expect(command).toStartWith(commandIn(await succeeds(`millrace check ${quoted([dir])}`), "recover"));
  await succeeds(command);
  expect([existsSync(join(dir, JOURNAL)), notInSegments(dir)]).toEqual([false, []]);
});

test("a reader that finds a segment in conflict with the journal reads all records after recover", async () => {
  const dir = copy("conflict");
  const segment = join(dir, `${TOPIC}-0`, "00000000000000000000.log");
  // A power loss can take back the file's growth.
  truncateSync(segment, readFileSync(segment).findLastIndex((byte) => byte !== 0) + 1);
  const open = () => openLog({ dir, topic: TOPIC, readOnly: true });
  const refusal = await open().then(() => "opened", String);
  await succeeds(`${commandIn(refusal, "recover")} ${quoted([dir])}`);
  await using log = await open();
  expect(await Array.fromAsync(log.read())).toHaveLength(golden.found.count);
});

test("a partition that was moved away from its journal is moved back, recovered and moved again", async () => {
  const dir = copy("moved");
  const other = `${dir}-2`;
  const dirs = quoted([dir, other]);
  const home = join(dir, `${TOPIC}-0`);
  const away = join(other, `${TOPIC}-0`);
  await succeeds(`millrace format --ignore-formatted ${dirs}`);
  renameSync(home, away);
  const refusal = await fails(`millrace serve --port 0 --set ${quoted([`log.dirs=${dir},${other}`])}`);
  expect(refusal).toContain("Move it back");
  renameSync(away, home);
  await succeeds(`${commandIn(refusal, "recover")} ${dirs}`);
  expect(notInSegments(dir)).toEqual([]);
  renameSync(home, away);
  await succeeds(`millrace recover ${dirs}`);
});

test("a damaged journal is replayed with the command that check prints, and its loss is accepted", async () => {
  const dir = copy("damaged journal");
  const value = valueAt(0, golden.found.count - 3);
  const files = readdirSync(join(dir, JOURNAL)).map((name) => join(dir, JOURNAL, name));
  const file = files.find((path) => readFileSync(path).includes(value))!;
  const bytes = readFileSync(file);
  bytes[bytes.indexOf(value) + 100]! ^= 1;
  writeFileSync(file, bytes);
  const report = await fails(`millrace check ${quoted([dir])}`);
  const { text } = await shell(commandIn(report.slice(report.search(/^error: .*millrace.journal/m)), "recover"));
  await succeeds(commandIn(text, "recover --accept-loss"));
  await succeeds(`millrace check ${quoted([dir])}`);
  const lost = notInSegments(dir);
  expect(lost).toContain(`0:${golden.found.count - 3}`);
  // One block has at most one record of each partition.
  expect(lost.length).toBeLessThanOrEqual(PARTITIONS.length);
});
