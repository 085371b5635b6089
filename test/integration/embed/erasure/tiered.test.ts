/** Erased bytes leave a folder store and the chunk caches. */
import { expect, spyOn, test } from "bun:test";
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Catalog } from "../../../../engine/cluster/tier/catalog/catalog.ts";
import { SegmentState } from "../../../../engine/cluster/tier/catalog/remote_segment.ts";
import { keysOf } from "../../../../engine/cluster/tier/objects/object_layout.ts";
import { SystemRandom } from "../../../../engine/io/random.ts";
import { connect, openDatabase } from "../../../../engine/embed/index.ts";
import type { ConnectionTopic, Topic } from "../../../../engine/embed/index.ts";
import { command, newPaths } from "../../../support/backup/world.ts";
import { printed } from "../../../support/cli/harness.ts";
import { valuesOf } from "../../../support/connection/erasure_contract.ts";
import { filesWith } from "../../../support/connection/holders.ts";
import { nodesIn } from "../../../support/connection/places.ts";
import { until } from "../../../support/programs/until.ts";

const SECRET = "forget-me";
const TIMEOUT_MS = 90_000;
const newPath = newPaths();

async function tieredTopic(brokers: number, config: Record<string, string> = {}) {
  const stack = new AsyncDisposableStack();
  const root = mkdtempSync(join(tmpdir(), "millrace-store-"));
  stack.defer(() => rmSync(root, { recursive: true }));
  const store = mkdtempSync(join(root, "store"));
  const place = stack.use(
    await nodesIn(brokers, {
      "remote.log.storage.system.enable": "true",
      "rsm.config.storage.root": store,
      "remote.log.manager.task.interval.ms": "100",
      "remote.log.manager.task.retry.backoff.max.ms": "200",
      "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    }),
  );
  const db = stack.use(await connect(place.target));
  const tiered = { "remote.storage.enable": "true", "internal.segment.bytes": "2000", "local.retention.bytes": "1" };
  const topic = await db.topic<unknown>("t", { config: { ...tiered, "file.delete.delay.ms": "0", ...config } });
  return {
    ...place,
    topic,
    store,
    copies: () => readdirSync(store, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".log")),
    holders: (text = SECRET) => [...filesWith(store, text), ...filesWith(place.dir, text)],
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Each batch fills a segment. Resolves to the values of the other keys. */
async function fill(
  topic: Topic<unknown> | ConnectionTopic<unknown>,
  count: number,
  secretsAt: readonly number[],
): Promise<string[]> {
  const values = Array.from({ length: count }, (_, at) => `kept ${at} `.padEnd(1_200, "."));
  for (const [at, value] of values.entries()) {
    const secrets = secretsAt.includes(at) ? [{ key: SECRET, value: `${SECRET} ${at}` }] : [];
    await topic.append([...secrets, { key: `other-${at}`, value }]);
  }
  return values;
}

const isLocal = (path: string) => path.includes("/t-0/");

test.each([1, 3])(
  "on %d nodes, only the copies with the key are replaced, and the caches lose it",
  async (brokers) => {
    await using place = await tieredTopic(brokers);
    const { copies, dir, holders, topic } = place;
    const values = await fill(topic, 6, [1, 3]);
    await until("the key is remote only", () => copies().length === 5 && !holders(`${SECRET} 3`).some(isLocal));
    expect(await valuesOf(topic)).toHaveLength(8);
    expect(filesWith(dir, `${SECRET} 1`)).not.toEqual([]);
    const before = copies();

    await topic.erase(SECRET);
    expect((await topic.purge()).left).toEqual([]);
    expect(holders()).toEqual([]);
    expect(before.filter((name) => copies().includes(name))).toHaveLength(3);
    expect(await valuesOf(topic)).toEqual(values);
    expect((await topic.get("other-3"))?.value).toBe(values[3]);

    const more = await fill(topic, 2, []);
    await until("uploads and local retention go on", () => !holders("kept 5").some(isLocal));
    expect(await valuesOf(topic)).toEqual([...values, ...more]);
    expect(holders()).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "the copies of local segments, and deleted records that share a copy with live ones",
  async () => {
    await using place = await tieredTopic(1, { "local.retention.bytes": "-1", "retention.bytes": "-1" });
    const { copies, holders, topic } = place;
    await topic.append({ key: SECRET, value: SECRET });
    const values = await fill(topic, 4, [2]);
    await until("the copies", () => copies().length === 3);
    await topic.deleteBefore(1);
    await topic.erase(SECRET);
    expect((await topic.purge()).left).toEqual([]);
    expect(holders()).toEqual([]);
    await until("the last segment is copied, and none twice", () => copies().length === 4);
    expect(await valuesOf(topic)).toEqual(values);
  },
  TIMEOUT_MS,
);

test(
  "a store that is down is named, the followers keep the erasure, and the next purge completes",
  async () => {
    await using place = await tieredTopic(3, { "local.retention.bytes": "-1", "retention.bytes": "-1" });
    const { copies, holders, store, topic } = place;
    const values = await fill(topic, 4, [1, 3]);
    await until("the copies", () => copies().length === 3);
    await topic.erase(SECRET);
    renameSync(store, `${store}.away`);
    writeFileSync(store, "");
    const { left } = await topic.purge();
    expect(new Set(left.map(({ nodeId }) => nodeId)).size).toBe(3);
    expect(left[0]!.reason).toContain("the tiered segments are not all purged");
    expect(await valuesOf(topic)).toEqual(values);

    rmSync(store);
    renameSync(`${store}.away`, store);
    await until("a complete purge", async () => (await topic.purge()).left.length === 0);
    expect(holders()).toEqual([]);
    expect(await valuesOf(topic)).toEqual(values);
  },
  TIMEOUT_MS,
);

test(
  "a replica that was away over the purge, and then leads, uploads no erased record",
  async () => {
    await using place = await tieredTopic(3, { "local.retention.bytes": "-1", "remote.copy.lag.ms": "3600000" });
    const { copies, holders, kit, store, topic } = place;
    const values = await fill(topic, 3, [0, 1]);
    await until("the leader writes to the store", () => filesWith(store, "logStartOffset").length > 0);
    const away = (kit.leaderOf("t") % 3) + 1;
    await kit.stopBroker(away);
    await topic.erase(SECRET);
    expect((await topic.purge()).left).toEqual([expect.objectContaining({ nodeId: away })]);
    await kit.startBroker(away);
    await kit.moveLeader("t", 0, away);
    await printed([
      "configs",
      "-b",
      kit.bootstrapServers,
      "--alter",
      "--topic",
      "t",
      "--delete-config",
      "remote.copy.lag.ms",
    ]);
    await kit.clock.advance(2_000);
    expect(filesWith(store, SECRET)).toEqual([]);
    expect((await topic.purge()).left).toEqual([]);
    await until("the copies", () => copies().length >= 2);
    expect(holders()).toEqual([]);
    expect(await valuesOf(topic)).toEqual(values);
  },
  TIMEOUT_MS,
);

test(
  "a purge beside running uploads leaves nothing in the store",
  async () => {
    await using place = await tieredTopic(1);
    const { copies, holders, topic } = place;
    const values: string[] = [];
    for (let round = 0; round < 4; round++) {
      values.push(...(await fill(topic, 8, [0, 3, 6])));
      const count = copies().length;
      await until("an upload", () => copies().length > count);
      await topic.erase(SECRET);
      expect((await topic.purge()).left).toEqual([]);
      expect(holders()).toEqual([]);
    }
    await until("all copies", () => copies().length === values.length);
    expect(holders()).toEqual([]);
    expect(await valuesOf(topic)).toEqual(values);
  },
  TIMEOUT_MS,
);

test(
  "without a call, the leader and then its followers purge",
  async () => {
    await using place = await tieredTopic(3);
    const { copies, holders, kit, topic } = place;
    const values = await fill(topic, 4, [0, 3]);
    await until("the copies", () => copies().length === 3);
    await topic.erase(SECRET);
    await until("the purges", () => kit.clock.advance(10_000).then(() => holders().length === 0));
    expect(await valuesOf(topic)).toEqual(values);
  },
  TIMEOUT_MS,
);

test("a copy that a deposed leader finishes during the purge is not overlooked", async () => {
  await using place = await tieredTopic(1);
  const { copies, holders, store, topic } = place;
  const values = await fill(topic, 2, [0]);
  await until("the key is remote only", () => copies().length === 1 && !holders().some(isLocal));
  await topic.erase(SECRET);
  using publish = spyOn(Catalog.prototype, "publish");
  publish.mockImplementationOnce(async function (this: Catalog, partition, events) {
    publish.mockRestore();
    const first = this.listOf(partition).finished[0]!;
    const segment = { ...first, id: new SystemRandom().uuid() };
    for (const kind of ["log", "indexes", "manifest"] as const) {
      copyFileSync(join(store, keysOf("", partition, first)[kind]), join(store, keysOf("", partition, segment)[kind]));
    }
    const finished = { kind: "updated", id: segment.id, state: SegmentState.COPY_FINISHED } as const;
    return this.publish(partition, [{ kind: "added", segment }, finished, ...events]);
  });
  await until("a complete purge", async () => (await topic.purge()).left.length === 0);
  expect(holders()).toEqual([]);
  expect(await valuesOf(topic)).toEqual(values);
});

test("the first read of a backup from before the purge finds the copy that has replaced its own", async () => {
  const dir = newPath();
  const store = newPath();
  const backups = newPath();
  const restored = newPath();
  mkdirSync(store);
  const properties = { "remote.log.storage.system.enable": "true", "rsm.config.storage.root": store };
  const config = { "remote.storage.enable": "true", "internal.segment.bytes": "2000", "local.retention.bytes": "1" };
  await using db = await openDatabase(dir, {
    properties: { ...properties, "remote.log.manager.task.interval.ms": "100" },
  });
  const topic = await db.topic<unknown>("t", { config: { ...config, "file.delete.delay.ms": "0" } });
  const values = await fill(topic, 2, [0]);
  await until("the key is remote only", () => !filesWith(dir, SECRET).some((name) => name.endsWith(".log")));
  await command("backup", dir, backups);
  await topic.erase(SECRET);
  expect((await topic.purge()).left).toEqual([]);
  await db.close();
  await command("restore", backups, restored);

  const errors: string[] = [];
  const logger = { debug() {}, info() {}, warn() {}, error: (message: string) => void errors.push(message) };
  await using copy = await openDatabase(restored, { logger, properties });
  expect(await valuesOf(await copy.topic<unknown>("t"))).toEqual(values);
  expect(errors).toEqual([]);
});
