/** Restores to a time when producers' timestamps do not tell when their records were written. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { command, moment, newPaths, refusal, restored, startNode } from "../../../support/backup/world.ts";
import type { Node } from "../../../support/backup/world.ts";
import { batchOf } from "../../../support/broker/harness.ts";

setDefaultTimeout(180_000);
const path = newPaths();
const SKEW_MS: Readonly<Record<string, number>> = { fast: 600_000, slow: -600_000 };

/** Appends one batch. The values "fast" and "slow" are stamped by a clock that is ten minutes off. */
async function send(node: Node, topic: string, values: readonly string[], producer = {}): Promise<void> {
  const records = values.map((value) => ({ value: Buffer.from(value), timestamp: Date.now() + (SKEW_MS[value] ?? 0) }));
  const result = node.partition(topic).append([batchOf(records, producer)], "client");
  if (!result.ok) throw new Error(result.message);
  await result.settled;
}

test("what an earlier backup has is kept, whatever its timestamps", async () => {
  const backups = path();
  await using node = await startNode(path(), { first: 1, last: 1 });
  for (const value of ["fast", "good"]) await send(node, "first", [value]);
  for (const value of ["good", "fast"]) await send(node, "last", [value]);
  await command("backup", node.dir, backups);
  await send(node, "first", ["also good"]);
  const time = await moment();
  for (const topic of ["first", "last"]) await send(node, topic, ["bad"]);
  await command("backup", node.dir, backups);
  await using past = await restored(backups, path(), "--to-time", time);
  expect(past.values("first")).toEqual(["fast", "good", "also good"]);
  expect(past.values("last")).toEqual(["good", "fast"]);
});

test("timestamps that are out of order around the time need --force, which keeps the records", async () => {
  const backups = path();
  await using node = await startNode(path(), { ahead: 1, behind: 1 });
  await send(node, "ahead", ["fast", "good"]);
  await send(node, "behind", ["good"]);
  const time = await moment();
  await send(node, "ahead", ["bad"]);
  for (const value of ["bad", "slow", "bad"]) await send(node, "behind", [value]);
  await command("backup", node.dir, backups);
  const warnings = await refusal(command("restore", backups, path(), "--to-time", time));
  expect(warnings).toContain("ahead-0 keeps offsets 0 to 1,");
  expect(warnings).toContain("behind-0 keeps offsets 1 to 2,");
  await using forced = await restored(backups, path(), "--to-time", time, "--force");
  expect(forced.values("ahead")).toEqual(["fast", "good"]);
  expect(forced.values("behind")).toEqual(["good", "bad", "slow"]);
  const ends = ["--to-offset", "ahead:0:2", "--to-offset", "behind:0:1"];
  await using chosen = await restored(backups, path(), "--to-time", time, ...ends);
  expect(["ahead", "behind"].map(chosen.values)).toEqual([["fast", "good"], ["good"]]);
});

test("records that are stamped later than their backup are not left out in silence", async () => {
  const backups = path();
  await using node = await startNode(path(), { t: 1 });
  for (const value of ["good", "fast"]) await send(node, "t", [value]);
  const time = await moment();
  await command("backup", node.dir, backups);
  const warnings = await refusal(command("restore", backups, path(), "--to-time", time));
  expect(warnings).toContain("t-0 leaves out offsets 1 to 1,");
});

test("nor are those of a producer whose clock was ahead in the backup before", async () => {
  const backups = path();
  await using node = await startNode(path(), { t: 1 });
  const producer = { producerId: 7, producerEpoch: 0 };
  await send(node, "t", ["fast"], { ...producer, baseSequence: 0 });
  await command("backup", node.dir, backups);
  const time = await moment();
  await send(node, "t", ["doubtful"], { ...producer, baseSequence: 1 });
  await command("backup", node.dir, backups);
  const warnings = await refusal(command("restore", backups, path(), "--to-time", time));
  expect(warnings).toContain("t-0 leaves out offsets 1 to 1,");
});
