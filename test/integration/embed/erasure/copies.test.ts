/** What compares, repairs, checks and copies logs, on purged ones. */
import { expect, test } from "bun:test";
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { elect } from "../../../../engine/embed/testing/elect.ts";
import { connect, openDatabase } from "../../../../engine/embed/index.ts";
import { command, newPaths } from "../../../support/backup/world.ts";
import { millrace, printed } from "../../../support/cli/harness.ts";
import { recordsOf, valuesOf } from "../../../support/connection/erasure_contract.ts";
import { filesWith } from "../../../support/connection/holders.ts";
import { nodesIn } from "../../../support/connection/places.ts";
import { until } from "../../../support/programs/until.ts";

const path = newPaths();

test("a restore keeps a pending erasure in force, and only the backups from before the purge have the bytes", async () => {
  const dir = path();
  const backups = path();
  const pending = path();
  const purged = path();
  await using db = await openDatabase(dir);
  const topic = await db.topic<unknown>("t");
  await topic.append(recordsOf("secret=1", "b=1"));
  await topic.append(recordsOf("secret=2"));
  await topic.erase("secret");
  await command("backup", dir, backups);
  expect((await topic.purge()).left).toEqual([]);
  await command("backup", dir, backups);
  await command("restore", backups, pending, "--backup", 1);
  await command("restore", backups, purged);
  expect(filesWith(purged, "secret")).toEqual([]);
  for (const restored of [pending, purged]) {
    await using copy = await openDatabase(restored);
    const same = await copy.topic<unknown>("t");
    expect(await valuesOf(same)).toEqual(["b=1"]);
    expect((await same.purge()).left).toEqual([]);
    expect(filesWith(restored, "secret")).toEqual([]);
  }
  expect(await command("check", purged)).not.toMatch(/warning:|error:/);
  expect(await printed(["dump", join(purged, "t-0", `${"0".repeat(20)}.log`)])).toContain("count: 0");
  expect(filesWith(backups, "secret")).not.toEqual([]);
  await command("backup", dir, backups, "--keep", 1);
  expect(filesWith(backups, "secret")).toEqual([]);
});

test("a purge names a folder that is set aside, and has nothing more to do because of it", async () => {
  const dir = path();
  await using db = await openDatabase(dir);
  const topic = await db.topic<unknown>("t");
  const other = await db.topic<unknown>("t-0");
  const stray = join(dir, `t-0.${"a".repeat(32)}-stray`);
  mkdirSync(stray);
  for (const each of [topic, other]) await each.append(recordsOf("a=1")).then(() => each.erase("a"));
  expect((await other.purge()).left).toEqual([]);
  const left = [expect.objectContaining({ partition: 0, reason: expect.stringContaining(stray) })];
  expect((await topic.purge()).left).toEqual(left);
  expect(await topic.purge()).toEqual({ left, rewrittenBytes: 0 });
  rmSync(stray, { recursive: true });
  expect((await topic.purge()).left).toEqual([]);
});

test("replicas that are purged differently are equal, and a repair that brings records back leads to a purge", async () => {
  await using place = await nodesIn(2, { "log.scrub.interval.ms": "200" });
  const { dir, kit, target } = place;
  await using db = await connect(target);
  const topic = await db.topic<unknown>("t", { config: { "min.insync.replicas": "1" } });
  await topic.append(recordsOf("secret=1", "kept=1"));
  await topic.append(recordsOf("secret=2"));
  await topic.append(Array.from({ length: 20_000 }, (_, at) => ({ key: `saves the index ${at}`, value: 0 })));
  await topic.erase("secret");
  await topic.erase({ prefix: "sec" });
  await kit.stopBroker(2);
  expect((await topic.purge()).left.map(({ nodeId }) => nodeId)).toEqual([2]);
  await kit.startBroker(2);
  const compare = () => millrace(["cluster", "compare", "-b", kit.bootstrapServers]);
  expect(await compare()).toMatchObject({ code: 0 });

  const logs = (text: string) => filesWith(dir, text).filter((name) => name.endsWith(".log"));
  const segment = logs("kept=1").find((name) => !logs("secret").includes(name))!;
  const purged = join(dir, segment);
  const fd = openSync(purged, "r+");
  writeSync(fd, "X", readFileSync(purged).indexOf("kept=1"));
  closeSync(fd);
  // The file is missing for a moment while the repair swaps it.
  await until("the repair", () => logs("secret=1").includes(segment));
  expect(await valuesOf(topic, { limit: 1 })).toEqual(["kept=1"]);
  expect((await topic.purge()).left).toEqual([]);
  expect(filesWith(dir, "secret")).toEqual([]);
  expect(await compare()).toMatchObject({ code: 0 });
}, 60_000);

test("a purge names the copy of a former replica, and a node that cannot be asked for one", async () => {
  await using place = await nodesIn(3, { "log.segment.delete.delay.ms": "3600000" });
  const { dir, kit, target } = place;
  await using db = await connect(target);
  const topic = await db.topic<unknown>("t");
  await topic.append(recordsOf("secret=1"));
  const leader = kit.leaderOf("t");
  const [kept, former] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
  const port = Number(kit.brokers[0]!.split(":")[1]);
  await elect({ listener: "PLAINTEXT", host: "127.0.0.1", port }, "t", 0, [leader, kept]);
  await until("the old replica is set aside", () => filesWith(dir, "secret").some((name) => name.includes("-delete")));
  await topic.erase("secret");
  const naming = (text: string) => [{ partition: null, nodeId: former, reason: expect.stringContaining(text) }];
  expect((await topic.purge()).left).toEqual(naming("-delete"));
  await kit.stopBroker(former);
  expect((await topic.purge()).left).toEqual(naming(`node ${former}`));
  await kit.startBroker(former);
  await until("a complete purge", async () => (await topic.purge()).left.length === 0);
  expect(filesWith(dir, "secret")).toEqual([]);
}, 60_000);
