import { afterAll, expect, spyOn, test } from "bun:test";
import { cpSync, readFileSync, readdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hashKey } from "../../../../engine/database/keys/key_hash.ts";
import { FileStore } from "../../../../engine/database/keys/runs/run_store.ts";
import { openLog } from "../../../../engine/embed/index.ts";
import type { Topic } from "../../../../engine/embed/index.ts";
import { LOOKS_MAX, PendingRead } from "../../../../engine/storage/segment/pending_read.ts";
import { Chance } from "../../../support/chance.ts";
import { problemsIn } from "../../../support/programs/millrace.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, codeOf, copyOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const indexFiles = (dir: string) =>
  readdirSync(join(dir, "t-0"))
    .filter((name) => name.startsWith("millrace.keys"))
    .sort();

/** Key k0 gets the values base, base + 100, ... The records are enough for a checkpoint at the close. */
async function indexed(base = 0, dir = newFolder(), config = {}): Promise<string> {
  await using db = await open(dir);
  const topic = await db.topic<number>("t", { config });
  await topic.append(range(0, 5_000).map((n) => ({ key: `k${n % 100}`, value: base + n })));
  await topic.get("k0");
  return dir;
}

test("every byte of a key affects its hash", () => {
  const hashes = range(0, 9).flatMap((length) =>
    range(0, length).map((at) => hashKey(new Uint8Array(length).fill(1, at, at + 1), 0, length)),
  );
  expect(new Set(hashes).size).toBe(hashes.length);
});

test("a checkpoint is reused, is no damage to `check`, and dropIndex deletes it", async () => {
  const dir = await indexed();
  const files = indexFiles(dir);
  expect([files.length, await problemsIn(dir)]).toEqual([2, ""]);
  await using db = await open(dir);
  const topic = await db.topic("t");
  expect([(await topic.get("k0"))?.value, indexFiles(dir)]).toEqual([4_900, files]);
  await topic.dropIndex();
  expect(indexFiles(dir)).toEqual([]);
  expect(await valuesOf(topic.read({ key: "k7" }))).toHaveLength(50);
});

const flip = (path: string, at: number) => {
  const bytes = readFileSync(path);
  bytes[at]! ^= 1;
  writeFileSync(path, bytes);
};

test.each<[string, (manifest: string, run: string) => void]>([
  ["a bit of the manifest flips", (manifest) => flip(manifest, 100)],
  ["the manifest is truncated", (manifest) => truncateSync(manifest, 100)],
  ["a bit of a block flips", (_, run) => flip(run, 80_000)],
  ["a bit of the fences flips", (_, run) => flip(run, readFileSync(run).length - 1_000)],
  ["a bit of the filter flips", (_, run) => flip(run, readFileSync(run).length - 1)],
  ["a run is truncated", (_, run) => truncateSync(run, 80_000)],
  ["a run is missing", (_, run) => rmSync(run)],
])("the index is rebuilt when %s", async (_, damage) => {
  const dir = await indexed();
  damage(...(indexFiles(dir).map((name) => join(dir, "t-0", name)) as [string, string]));
  await using db = await open(dir);
  const topic = await db.topic("t");
  for (const key of range(0, 100)) {
    expect(await valuesOf(topic.read({ key: `k${key}` }))).toEqual(range(0, 50).map((n) => 100 * n + key));
  }
});

test("a lookup gives up on pages that do not stay in the page cache, and keeps the index", async () => {
  const dir = await indexed();
  const files = indexFiles(dir);
  await using db = await open(dir);
  const topic = await db.topic("t");
  await topic.get("k0");
  {
    using reads = spyOn(FileStore.prototype, "read").mockImplementation(() => {
      expect(reads.mock.calls.length).toBeLessThan(2 * LOOKS_MAX);
      throw PendingRead.onDisk(async () => {});
    });
    expect(await codeOf(topic.get("k50"))).toBe("KAFKA_STORAGE_ERROR");
  }
  expect([(await topic.get("k50"))?.value, indexFiles(dir)]).toEqual([4_950, files]);
});

test("a checkpoint of another history of the same topic is not used", async () => {
  const dir = await indexed();
  const fork = copyOf(dir);
  await indexed(10_000, dir);
  {
    await using log = await openLog({ dir: fork, topic: "t", flush: "os" });
    await log.append(range(0, 6_000).map(() => ({ key: "other", value: "1" })));
  }
  for (const name of indexFiles(dir)) cpSync(join(dir, "t-0", name), join(fork, "t-0", name));
  await using db = await open(fork);
  expect((await (await db.topic("t")).get("k0"))?.value).toBe(4_900);
});

test("a key whose tombstone was compacted away while the index was closed does not exist", async () => {
  const dir = await indexed(0, newFolder(), { ...COMPACTED, "delete.retention.ms": 0 });
  await indexed(0, dir);
  {
    await using db = await open(dir);
    const topic = await db.topic("t");
    await topic.append({ key: "gone", value: 1 });
    await topic.append(range(0, 3_000).map((n) => ({ key: `unique${n}`, value: n })));
    await topic.get("gone");
  }
  await using db = await open(dir);
  const topic = await db.topic("t");
  await topic.append([
    { key: "gone", value: null },
    { key: "last", value: 1 },
  ]);
  await until("the tombstone is gone", async () => {
    await topic.append({ key: "last", value: 1 });
    await topic.cleanUp();
    return !(await valuesOf(topic.read())).includes(null);
  });
  expect(await codeOf(topic.append({ key: "gone", value: 2 }, { ifLastOffset: null }))).toBe("nothing");
});

test("the index forgets the keys that retention has deleted", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t", { config: { "segment.bytes": 1 << 20, "retention.bytes": 1 << 20 } });
  await topic.append(range(0, 60_000).map((n) => ({ key: `k${n >> 1}`, value: "x".repeat(100) })));
  await topic.get("k0");
  const before = indexFiles(dir).filter((name) => name.startsWith("millrace.keys-"));
  await topic.cleanUp();
  await until("the first run is gone", () => before.some((name) => !indexFiles(dir).includes(name)));
  expect([await topic.get("k0"), (await topic.get("k29999"))?.offset]).toEqual([null, 59_999]);
});

test("a corrupt record is reported, not returned", async () => {
  const dir = await indexed();
  await indexed(0, dir);
  {
    await using db = await open(dir);
    const topic = await db.topic("t");
    await topic.append({ key: "a", value: "needle" });
    await topic.append(range(0, 3_000).map((value) => ({ key: "b", value })));
    await topic.get("a");
  }
  const segment = join(dir, "t-0", "00000000000000000000.log");
  flip(segment, readFileSync(segment).indexOf("needle"));
  await using db = await open(dir);
  expect(await codeOf((await db.topic("t")).get("a"))).toBe("CORRUPT_MESSAGE");
});

test.each([1, 2, 3])(
  "lookups agree with a model and with a replay, seed %d",
  async (seed) => {
    const chance = new Chance(seed);
    const config = { ...COMPACTED, "segment.bytes": 1 << 20, "compression.type": seed === 3 ? "lz4" : "producer" };
    const latest = new Map<string, { value: number | null; offset: number }>();
    let dir = newFolder();
    let db = await open(dir);
    let topic: Topic<number | null> = await db.topic("t", { partitions: 2, config });
    const anyKey = () => `k${chance.below(40)}`;
    for (let step = 0; step < 150; step++) {
      const roll = chance.below(20);
      if (roll < 12) {
        const records = range(0, chance.one([1, 5, 1_500])).map(() => ({
          key: anyKey(),
          value: chance.is(0.1) ? null : step,
        }));
        const addresses = await topic.append(records);
        records.forEach(({ key, value }, at) => latest.set(key, { value, offset: addresses[at]!.offset }));
      } else if (roll < 14) await topic.cleanUp();
      else if (roll < 15) await topic.dropIndex();
      else if (roll < 17) {
        await db.close();
        if (roll === 16) dir = copyOf(dir);
        db = await open(dir);
        topic = await db.topic("t");
      }
      const key = anyKey();
      const known = latest.get(key);
      const found = await topic.get(key);
      expect(found && { value: found.value, offset: found.offset }).toEqual(
        known?.value == null ? null : (known as never),
      );
      if (step % 10 > 0) continue;
      const replayed = (await Array.fromAsync(topic.read())).filter((record) => record.key === key);
      expect(await Array.fromAsync(topic.read({ key }))).toEqual(replayed);
    }
    await db.close();
  },
  120_000,
);
