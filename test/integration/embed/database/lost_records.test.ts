/** A position that has outlived its records fails a read, also once new records have their offsets. */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { connect, startBroker } from "../../../../engine/embed/index.ts";
import type { Connection, ConnectionTopic } from "../../../../engine/embed/index.ts";
import { positionOffset } from "../../../../engine/server/coordinators/group/committed_offset.ts";
import { nodes } from "../../../support/connection/places.ts";
import { copyOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

const closers: (() => Promise<void>)[] = [];
afterEach(() => Promise.all(closers.splice(0).map((close) => close())));
afterAll(removeFolders);

const SEGMENT = join("t-0", `${"0".repeat(20)}.log`);
const recordsOf = (from: number, to: number) => range(from, to).map((value) => ({ key: `k${value % 2}`, value }));

async function unread(topic: ConnectionTopic<unknown>, name: string, options = {}): Promise<unknown> {
  const from = await topic.position(name);
  return valuesOf(topic.read({ from, ...options })).catch((error: unknown) => error);
}

const lastOf = async (topic: ConnectionTopic<unknown>) => (await Array.fromAsync(topic.read())).at(-1)!;

/** A directory that `connect` opens by itself loses nothing in a power loss. */
async function connectToBroker(dir: string): Promise<Connection> {
  const broker = await startBroker({ dir, port: 0, properties: { "flush.mode": "os" } });
  const db = await connect(`kafka://127.0.0.1:${broker.addresses[0]!.port}`);
  closers.push(() => broker.close());
  return db;
}

describe.each([
  ["openDatabase", (dir: string) => open(dir) as unknown as Promise<Connection>],
  ["connect", connectToBroker],
])("%s", (_, openAt) => {
  test("after a power loss, only the positions beyond the surviving records fail", async () => {
    const dir = newFolder();
    await using before = await openAt(dir);
    const old = await before.topic("t");
    await old.append(recordsOf(0, 2));
    await (await old.position("kept")).save(await lastOf(old));
    const { size } = statSync(join(dir, SEGMENT));
    await old.append(recordsOf(2, 4));
    await (await old.position("plain")).save(await lastOf(old));
    await before
      .atomic()
      .save(await old.position("atomic"), await lastOf(old))
      .commit();
    const crashed = copyOf(dir);
    truncateSync(join(crashed, SEGMENT), size);

    await using db = await openAt(crashed);
    const topic = await db.topic("t");
    await topic.append(recordsOf(10, 14));
    const message = expect.stringMatching(/is at offset 4, ahead of the log: t-0 .* from offset 2 on/);
    const ahead = { code: "OFFSET_OUT_OF_RANGE", message };
    expect(await unread(topic, "kept")).toEqual(range(10, 14));
    expect(await unread(topic, "plain")).toMatchObject(ahead);
    expect(await unread(topic, "atomic", { key: "k1" })).toMatchObject(ahead);
    expect(await unread(topic, "plain", { onOutOfRange: "earliest" })).toEqual([0, 1, ...range(10, 14)]);
    const position = await topic.position("plain");
    await expect(topic.follow({ from: position }).next()).rejects.toMatchObject({ code: "OFFSET_OUT_OF_RANGE" });
    await position.reset({ to: 4 });
    expect([await valuesOf(topic.read({ from: position })), await unread(topic, "plain")]).toEqual([
      [12, 13],
      [12, 13],
    ]);
  });

  test("a crash without a loss, compaction and deletion raise no alarm", async () => {
    const dir = newFolder();
    await using before = await openAt(dir);
    const old = await before.topic("t", { config: { "cleanup.policy": "compact,delete" } });
    await old.append(recordsOf(0, 4));
    await (await old.position("p")).save(await lastOf(old));
    await using db = await openAt(copyOf(dir));
    const topic = await db.topic("t");
    expect(await unread(topic, "p")).toEqual([]);
    await topic.append(recordsOf(4, 6));
    await topic.cleanUp();
    expect(await unread(topic, "p")).toEqual([4, 5]);
    await topic.deleteBefore(4);
    expect(await unread(topic, "p")).toEqual([4, 5]);
  });
});

test("a position survives changes of leader, and not an unclean election", async () => {
  await using place = await nodes(3, { "offsets.topic.num.partitions": 1, "default.replication.factor": 2 });
  const { kit } = place;
  await using db = await connect(place.target);
  const config = { "unclean.leader.election.enable": true, "min.insync.replicas": 1 };
  const topic = await db.topic("t", { config });
  const first = kit.leaderOf("t");
  const position = await topic.position("p");
  await topic.append(recordsOf(0, 2));
  await position.save(await lastOf(topic));
  const second = await kit.moveLeader("t");
  await topic.append(recordsOf(2, 4));
  expect(await unread(topic, "p")).toEqual([2, 3]);
  await kit.stopBroker(first);
  await topic.append(recordsOf(4, 6));
  await position.save(await lastOf(topic));
  await kit.stopBroker(second);
  await kit.startBroker(first);
  await using other = await connect(place.target);
  const theirs = await other.topic("t");
  await theirs.append(recordsOf(10, 14));
  const ahead = { code: "OFFSET_OUT_OF_RANGE", message: expect.stringContaining("from offset 4 on") };
  expect(await unread(theirs, "p")).toMatchObject(ahead);
}, 40_000);

test("the metadata of earlier releases and of Kafka's consumers keeps its meaning", () => {
  const stored = [
    "millrace topic A",
    "millrace topic B",
    "millrace position A epoch 3",
    "millrace position B epoch 3",
    "",
  ];
  expect(stored.map((metadata) => positionOffset({ offset: 7, metadata }, "A" as never))).toEqual([
    7,
    null,
    7,
    null,
    7,
  ]);
});
