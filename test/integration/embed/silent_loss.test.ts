/** Ways in which an embedded log could lose records without saying so. */
import { afterAll, expect, test } from "bun:test";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { Codec } from "../../../engine/core/model/compression.ts";
import type { TimestampMs } from "../../../engine/core/model/offsets.ts";
import { encodeRecords, sealBatch } from "../../../engine/core/model/records.ts";
import { openLog } from "../../../engine/embed/index.ts";
import { until } from "../../support/programs/until.ts";
import { append, codeOf, codecs, native, newFolder, removeFolders, values } from "./folders.ts";

afterAll(removeFolders);

function recorder() {
  const warnings: string[] = [];
  return { warnings, logger: { debug() {}, info() {}, error() {}, warn: (text: string) => void warnings.push(text) } };
}

test.each([
  ["the directory", (dir: string) => rmSync(dir, { recursive: true })],
  [
    "its visible files",
    (dir: string) =>
      readdirSync(dir).forEach((name) => name.startsWith(".") || rmSync(join(dir, name), { recursive: true })),
  ],
])("after the removal of %s, opens and appends fail until the log is closed", async (_, remove) => {
  const dir = newFolder();
  const { logger } = recorder();
  const first = await openLog({ dir, topic: "t", logger });
  await append(first, "old");
  remove(dir);
  await expect(openLog({ dir, topic: "t" })).rejects.toThrow("was removed while it is open");
  expect(await codeOf(first.append({ value: "lost" }))).toBe("KAFKA_STORAGE_ERROR");
  await first.close();
  rmSync(dir, { recursive: true });
  await using second = await openLog({ dir, topic: "t" });
  expect(await values(second.read())).toEqual([]);
});

test("a removal is noticed without another open", async () => {
  const dir = newFolder();
  const { logger, warnings } = recorder();
  await using log = await openLog({ dir, topic: "t", logger });
  await append(log, "old");
  rmSync(dir, { recursive: true });
  await until("a warning", () => warnings.some((text) => text.includes("was removed")));
  expect(await codeOf(log.append({ value: "lost" }))).toBe("KAFKA_STORAGE_ERROR");
});

test("a batch that readers could not decompress is rejected", async () => {
  await using log = await openLog({ dir: newFolder(), topic: "t", flush: "os" });
  const value = new Uint8Array(1_000_000);
  const records = Array.from({ length: 270 }, () => ({ value }));
  expect(await codeOf(log.append(records, { compression: "zstd" }))).toBe("MESSAGE_TOO_LARGE");
  const region = encodeRecords(records, Date.now() as TimestampMs);
  const packed = await codecs.compress(Codec.zstd, region.bytes);
  const fields = { packed, attributes: Codec.zstd, producerId: -1, producerEpoch: -1, baseSequence: -1 };
  expect(await codeOf(log.appendBatch(sealBatch(region, fields, native.crc32c)))).toBe("MESSAGE_TOO_LARGE");
  expect<number>(log.logEndOffset).toBe(0);
}, 60_000);

test.each(["read", "readMany", "readBatches"] as const)(
  "%s throws if close cuts it short, but not after its last record",
  async (method) => {
    const log = await openLog({ dir: newFolder(), topic: "t", flush: "os" });
    for (let batch = 0; batch < 2; batch++) await log.append(Array.from({ length: 600 }, () => ({ value: "x" })));
    const early = log[method]({ maxBytes: 1 });
    const withinRun = log[method]();
    const complete = log[method]({ from: 1_199 });
    for (const reader of [early, withinRun, complete]) await reader.next();
    await log.close();
    for (const reader of [early, withinRun])
      expect(await codeOf(Array.fromAsync<unknown>(reader))).toBe("NOT_LEADER_OR_FOLLOWER");
    expect((await complete.next()).done).toBe(true);
  },
);

test("a field that is not stored is refused, and a record that was read is not", async () => {
  await using log = await openLog({ dir: newFolder(), topic: "t", flush: "os" });
  const misspelled = { Key: "k", value: "x" };
  await expect(log.append([{ value: "refused too" }, misspelled])).rejects.toThrow("Key: no such field");
  await log.append({ value: "x" });
  await log.append(await Array.fromAsync(log.read()));
  expect(await values(log.read())).toEqual(["x", "x"]);
});

test("byte arrays of another realm are accepted", async () => {
  await using log = await openLog({ dir: newFolder(), topic: "t", flush: "os" });
  await log.append({ value: runInNewContext("Uint8Array.of(104, 105)") as Uint8Array });
  expect(await values(log.read())).toEqual(["hi"]);
});
