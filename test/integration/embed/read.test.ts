/** openLog, reading: where it starts and ends, how it waits, and what it does with damage. */
import { afterAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KafkaError, UsageError, openLog } from "../../../engine/embed/index.ts";
import type { EmbeddedLog, OpenLogOptions, ReadOptions, StoredRecord } from "../../../engine/embed/index.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import type { AppendSource } from "../../../engine/storage/log/append_result.ts";
import { BrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { Codec } from "../../../engine/core/model/compression.ts";
import { TRANSACTIONAL_BIT } from "../../../engine/core/model/record_batch.ts";
import { sealBatch } from "../../../engine/core/model/records.ts";
import type { RecordsRegion } from "../../../engine/core/model/records.ts";
import { openSharedStore } from "../../../engine/embed/shared_store.ts";
import { makeBatch, marker } from "../../support/log_harness.ts";
import { append, batchOf, codecs, codeOf, native, newFolder, removeFolders, text, values } from "./folders.ts";
import { dropCache } from "../../support/drop_cache.ts";

afterAll(removeFolders);

function open(more: Partial<OpenLogOptions> = {}): Promise<EmbeddedLog> {
  return openLog({ dir: newFolder(), topic: "t", flush: "os", ...more });
}

const numbers = (from: number, end: number): string[] =>
  Array.from({ length: end - from }, (_, index) => `${from + index}`);

describe("read", () => {
  test("of an empty log ends at once", async () => {
    await using log = await open();
    expect(await values(log.read())).toEqual([]);
    expect([log.logStartOffset, log.highWatermark, log.logEndOffset] as number[]).toEqual([0, 0, 0]);
  });

  test.each([1, 200, 100_000])("starts where it is told to, in reads of %p bytes", async (maxBytes) => {
    await using log = await open();
    for (let at = 0; at < 40; at += 4) {
      await log.append(numbers(at, at + 4).map((value) => ({ value })), at % 8 === 0 ? {} : { compression: "zstd" });
    }
    for (const from of [0, 1, 3, 4, 22, 39, 40]) {
      expect(await values(log.read({ from, maxBytes }))).toEqual(numbers(from, 40));
    }
    let count = 0;
    for await (const { baseOffset, lastOffset } of log.readBatches({ from: 10, maxBytes })) {
      expect([baseOffset, lastOffset] as number[]).toEqual([8 + 4 * count, 11 + 4 * count]);
      count++;
    }
    expect(count).toBe(8);
  });

  test("what was read stays as it is while the reader goes on", async () => {
    await using log = await open();
    // Fields that are copies and fields that are views, alone in their read and side by side.
    const sizes = [0, 10, 999, 1000, 1001, 5000, 20, 1000, 3000, 1, 40, 40];
    const bytes = (size: number, fill: number): Uint8Array => new Uint8Array(size).fill(fill);
    for (let at = 0; at < sizes.length; at += 2) {
      await log.append([at, at + 1].map((index) => ({
        key: bytes(3, index),
        value: bytes(sizes[index]!, index),
        headers: [{ key: "h", value: bytes(sizes[index]!, 100 + index) }],
      })));
    }
    for (const maxBytes of [1, 4000, 100_000]) {
      const found: StoredRecord[] = [];
      for await (const record of log.read({ maxBytes })) found.push(record);
      expect(found.map(({ key, value, headers }) => ({ key, value, header: headers[0]!.value }))).toEqual(
        sizes.map((size, index) => ({ key: bytes(3, index), value: bytes(size, index), header: bytes(size, 100 + index) })),
      );
    }
  });

  test("across segments", async () => {
    await using log = await open({ config: { "segment.bytes": "1048576" } });
    const value = new Uint8Array(100_000);
    for (let index = 0; index < 30; index++) await log.appendBatch(batchOf([{ value }]));
    let next = 0;
    for await (const record of log.read({ maxBytes: 250_000 })) expect(record.offset as number).toBe(next++);
    expect(next).toBe(30);
  });

  test("of what is on the disk alone", async () => {
    const dir = newFolder();
    await using log = await openLog({ dir, topic: "t", config: { "segment.bytes": "1048576" } });
    const value = new Uint8Array(100_000);
    for (let index = 0; index < 30; index++) await log.appendBatch(batchOf([{ value }]));
    const disk = systemDisk({ readOnly: true });
    const logs = disk.list(join(dir, "t-0")).filter((name) => name.endsWith(".log"));
    let next = 0;
    for await (const record of log.read({ maxBytes: 100_000 })) {
      for (const name of logs) dropCache(disk.file(join(dir, "t-0", name)), 0, 1 << 20);
      expect(record.offset as number).toBe(next++);
    }
    expect(next).toBe(30);
  });

  test("ends at the high watermark of its first moment", async () => {
    await using log = await open();
    await append(log, "a", "b");
    const found: (string | null)[] = [];
    for await (const record of log.read()) {
      found.push(text(record.value));
      await log.append([{ value: "more" }, { value: "and more" }]);
    }
    expect(found).toEqual(["a", "b"]);
    expect(log.highWatermark).toBe(6 as never);
  });

  test("in mode commit shows nothing that is not on the device", async () => {
    await using log = await open({ flush: "commit" });
    const done = log.append({ value: "a" });
    expect(log.logEndOffset).toBe(1 as never);
    expect(log.highWatermark).toBe(0 as never);
    expect(await values(log.read())).toEqual([]);
    await done;
    expect(await values(log.read())).toEqual(["a"]);
  });

  test("ends with its signal, without an error", async () => {
    await using log = await open();
    await append(log, "a", "b", "c");
    const abort = new AbortController();
    const found: (string | null)[] = [];
    for await (const record of log.read({ signal: abort.signal })) {
      found.push(text(record.value));
      if (found.length === 2) abort.abort();
    }
    expect(found).toEqual(["a", "b"]);
  });

  test("finds an offset by time", async () => {
    await using log = await open();
    for (const timestamp of [1000, 2000, 3000]) {
      await log.append([{ value: "x", timestamp }, { value: "y", timestamp: timestamp + 500 }]);
    }
    const found = await Promise.all([0, 1001, 2000, 3500, 3501].map((at) => log.offsetForTimestamp(at)));
    expect(found as (number | null)[]).toEqual([0, 1, 2, 5, null]);
  });
});

describe("a log that was closed", () => {
  test.each([false, true])("is an error to read, readOnly %p, from the call of close on", async (readOnly) => {
    const dir = newFolder();
    await using other = await openLog({ dir, topic: "t", flush: "os" });
    await append(other, "a");
    const log = await openLog({ dir, topic: "t", ...(readOnly ? { readOnly } : {}) });
    const early = log.read();
    const closed = log.close();
    const ways = [
      () => early.next(),
      () => log.read().next(),
      () => log.follow().next(),
      () => log.readBatches().next(),
      () => log.followBatches().next(),
      () => log.readMany().next(),
      () => log.followMany().next(),
      () => log.offsetForTimestamp(0),
    ];
    for (const way of ways) expect(await codeOf(way())).toBe("NOT_LEADER_OR_FOLLOWER");
    await closed;
    for (const way of ways.slice(1)) expect(await codeOf(way())).toBe("NOT_LEADER_OR_FOLLOWER");
  });
});

describe("options that cannot be are refused by name", () => {
  test.each<[string, unknown, string]>([
    ["a name that is none", { offset: 1 }, "offset: no such option, only from, "],
    ["an offset by itself", 1, "1 is no object with options: from, "],
    ["null", null, "null is no object"],
    ["a signal by itself", new AbortController().signal, ": no such option, only from, "],
    ["a way out that is none", { from: 9, onOutOfRange: "latest" }, "onOutOfRange: latest is none of error, earliest"],
    ["Kafka's word for a level", { isolation: "read_committed" }, "read_committed is none of uncommitted, committed"],
    ["the controller of a signal", { signal: new AbortController() }, "signal: give an AbortSignal"],
  ])("%s", async (_name, given, reason) => {
    await using log = await open();
    await append(log, "a");
    const options = given as ReadOptions;
    const batches = [log.readBatches(options), log.followBatches(options)];
    for (const reader of [log.read(options), log.follow(options), ...batches]) {
      const error = await reader.next().catch((e: unknown) => e);
      expect(error).toBeInstanceOf(UsageError);
      expect((error as UsageError).message).toContain(reason);
    }
  });
});

describe("an offset that is not there", () => {
  const next = (log: EmbeddedLog, options: ReadOptions) => log.read(options).next();

  test("is an error that says what is", async () => {
    await using log = await open();
    await append(log, "a", "b");
    const error = await next(log, { from: 3 }).catch((e: unknown) => e);
    expect(error).toBeInstanceOf(KafkaError);
    expect((error as KafkaError).code).toBe("OFFSET_OUT_OF_RANGE");
    expect((error as KafkaError).message).toContain("0 to 2");
    expect(await codeOf(next(log, { from: -1 }))).toBe("OFFSET_OUT_OF_RANGE");
    expect(await codeOf(log.follow({ from: 3 }).next())).toBe("OFFSET_OUT_OF_RANGE");
    expect(await codeOf(log.readBatches({ from: 3 }).next())).toBe("OFFSET_OUT_OF_RANGE");
    expect(await codeOf(next(log, { from: 0.5 }))).toBe("USAGE");
    expect(await codeOf(next(log, { maxBytes: 0 }))).toBe("USAGE");
  });

  test("may mean the oldest instead", async () => {
    await using log = await open();
    await append(log, "a", "b");
    for (const from of [-1, 3, 1_000]) {
      expect(await values(log.read({ from, onOutOfRange: "earliest" }))).toEqual(["a", "b"]);
    }
  });

  test("because retention overtook the reader ends it, or moves it on", async () => {
    await using log = await open({
      config: { "segment.bytes": "1048576", "retention.bytes": "2097152", "file.delete.delay.ms": "0" },
      properties: { "log.retention.check.interval.ms": "20", "log.initial.task.delay.ms": "1" },
    });
    const value = new Uint8Array(200_000);
    await log.appendBatch(batchOf([{ value }]));
    const strict = log.read({ from: 0, maxBytes: 1 });
    const lenient = log.follow({ from: 0, maxBytes: 1, onOutOfRange: "earliest" });
    expect((await strict.next()).value!.offset as number).toBe(0);
    expect((await lenient.next()).value!.offset as number).toBe(0);
    while (log.logStartOffset < 10) {
      await log.appendBatch(batchOf([{ value }]));
      await Bun.sleep(1);
    }
    expect((await lenient.next()).value!.offset).toBeGreaterThanOrEqual(10);
    await lenient.return();
    expect(await codeOf(log.read({ from: 1 }).next())).toBe("OFFSET_OUT_OF_RANGE");
    expect((await strict.next()).done).toBe(true); // its end was at 1
  });
});

describe("follow", () => {
  test("goes on with what is appended, until its signal fires", async () => {
    await using log = await open();
    await append(log, "0", "1");
    const followers = [0, 0, 1].map((from) => values(log.follow({ from }), 31 - from));
    const some = values(log.follow({ from: 2 }), 3);
    for (let index = 2; index < 30; index++) {
      await log.append({ value: `${index}` }, index % 3 === 0 ? { compression: "gzip" } : {});
      if (index % 7 === 0) await Bun.sleep(1);
    }
    expect(await some).toEqual(["2", "3", "4"]);
    const last = values(log.follow({ from: 30 }), 1);
    const abort = new AbortController();
    await append(log, "30");
    expect(await last).toEqual(["30"]);
    const parked = log.follow({ from: 31, signal: abort.signal }).next();
    abort.abort();
    expect((await parked).done).toBe(true);
    expect(await Promise.all(followers)).toEqual([numbers(0, 31), numbers(0, 31), numbers(1, 31)]);
  });

  test("ends when the log is closed", async () => {
    const log = await open();
    await append(log, "a");
    const ended = values(log.follow());
    const parked = log.followBatches({ from: 1 }).next();
    await Bun.sleep(1);
    await log.close();
    expect(await ended).toEqual(["a"]);
    expect((await parked).done).toBe(true);
  });

  test("ends with its own log, while others of the directory stay open", async () => {
    const dir = newFolder();
    await using other = await openLog({ dir, topic: "t", flush: "os" });
    const log = await openLog({ dir, topic: "t" });
    const parked = log.follow().next();
    await Bun.sleep(1);
    await log.close();
    expect((await parked).done).toBe(true);
    await append(other, "still open");
  });

  test("leaves nothing behind on a signal that outlives it", async () => {
    await using log = await open();
    const { signal } = new AbortController();
    let listeners = 0;
    const { addEventListener, removeEventListener } = signal;
    signal.addEventListener = (...args: never[]) => (listeners++, Reflect.apply(addEventListener, signal, args));
    signal.removeEventListener = (...args: never[]) => (listeners--, Reflect.apply(removeEventListener, signal, args));
    const follower = log.follow({ signal });
    for (let index = 0; index < 5; index++) {
      const next = follower.next();
      await append(log, "x");
      await next;
    }
    await follower.return();
    expect(listeners).toBe(0);
  });

  test("ends at once with a signal that has fired", async () => {
    await using log = await open();
    expect(await values(log.follow({ signal: AbortSignal.abort() }))).toEqual([]);
  });
});

describe("many records at a time", () => {
  test("are those that come one by one, up to 500 together", async () => {
    await using log = await open();
    for (const [at, compression] of (["none", "zstd", "none"] as const).entries()) {
      await log.append(numbers(600 * at, 600 * (at + 1)).map((value) => ({ value })), { compression });
    }
    const together: StoredRecord[][] = [];
    for await (const records of log.readMany({ from: 50 })) together.push(records);
    const found = together.flat();
    expect(found.map(({ offset }) => Number(offset))).toEqual(Array.from({ length: 1750 }, (_, index) => 50 + index));
    expect(found.map(({ value }) => text(value))).toEqual(numbers(50, 1800));
    expect(together.every(({ length }) => length > 0 && length <= 500)).toBe(true);
  });

  test("come as soon as there is one, when followed", async () => {
    await using log = await open();
    const follower = log.followMany();
    const first = follower.next();
    await append(log, "a");
    expect((await first).value!.map(({ value }) => text(value))).toEqual(["a"]);
    await append(log, "b", "c");
    const later: (string | null)[] = [];
    while (later.length < 2) later.push(...(await follower.next()).value!.map(({ value }) => text(value)));
    expect(later).toEqual(["b", "c"]);
    await follower.return();
  });
});

describe("a follower that never has to wait", () => {
  test("lets timers have their turn", async () => {
    await using log = await open();
    const large = { value: new Uint8Array(17_000) }; // written within the call
    const timer = { isOver: false };
    await log.append(large);
    for await (const { offset } of log.follow()) {
      if (offset === 0) setTimeout(() => (timer.isOver = true), 1);
      if (timer.isOver || offset > 3000) break;
      void log.append(large);
    }
    expect(timer.isOver).toBe(true);
  });
});

describe("damage in the files", () => {
  test("is an error, never a record", async () => {
    const dir = newFolder();
    const log = await openLog({ dir, topic: "t", flush: "os" });
    await append(log, "first", "second", "third");
    await log.close();
    const path = join(dir, "t-0/00000000000000000000.log");
    const bytes = readFileSync(path);
    const at = bytes.indexOf("second");
    bytes[at] = 0x53;
    writeFileSync(path, bytes);
    await using again = await openLog({ dir, topic: "t", flush: "os" });
    const reader = again.read();
    const error = await reader.next().then(() => reader.next()).catch((e: unknown) => e);
    expect(error).toMatchObject({ code: "CORRUPT_MESSAGE" });
    expect((error as Error).message).toContain("t-0");
    const batches = again.readBatches();
    expect((await batches.next()).value).toMatchObject({ baseOffset: 0, lastOffset: 0 });
    expect(await codeOf(batches.next())).toBe("CORRUPT_MESSAGE");
    expect(await values(again.read({ from: 2 }))).toEqual(["third"]);
  });
});

describe("batches that are unpacked off the loop", () => {
  const LARGE = 100_000;
  const noise = (): Uint8Array => crypto.getRandomValues(new Uint8Array(LARGE / 2));

  test("come in their place between small ones, first and last, too", async () => {
    await using log = await open();
    const expected: number[] = [];
    for (const size of [LARGE, 1, LARGE, LARGE, 2, 3, LARGE]) {
      const parts = size === LARGE ? [noise(), noise()] : [new Uint8Array(size)];
      await log.append(parts.map((value) => ({ value })), { compression: "zstd" });
      expected.push(...parts.map(({ length }) => length));
    }
    for (const from of [0, 1, 2, 5, 10]) {
      const found: number[] = [];
      for await (const { value } of log.read({ from })) found.push(value!.length);
      expect(found).toEqual(expected.slice(from));
    }
  });

  test.each([100, LARGE])("and %p bytes that cannot be unpacked are told with their offset", async (size) => {
    const dir = newFolder();
    await using log = await openLog({ dir, topic: "t", flush: "os" });
    await append(log, "a", "b");
    const region = { bytes: new Uint8Array(), count: 1, baseTimestamp: 0, maxTimestamp: 0 } as RecordsRegion;
    const fields = { packed: noise().subarray(0, size), attributes: Codec.zstd };
    const producer = { producerId: -1, producerEpoch: -1, baseSequence: -1 };
    const batch = sealBatch(region, { ...fields, ...producer }, native.crc32c.bind(native));
    expect(await codeOf(log.appendBatch(batch.slice()))).toBe("INVALID_RECORD");
    const disposed = { clock: new SystemClock(), random: new SystemRandom(), codecs, logger: SILENT_LOGGER };
    const store = await openSharedStore({ dir, config: BrokerConfig.defaults(), ...disposed });
    const stored = store.partitions.find("t", 0)!.append([batch], "client"); // whose head is believed
    if (stored.ok) await stored.settled;
    const reader = log.read();
    expect([text((await reader.next()).value!.value), text((await reader.next()).value!.value)]).toEqual(["a", "b"]);
    const error = await reader.next().catch((e: unknown) => e);
    expect(error).toMatchObject({ code: "CORRUPT_MESSAGE" });
    expect((error as Error).message).toContain("offset 2");
    const many = log.readMany();
    expect((await many.next()).value!.map(({ value }) => text(value))).toEqual(["a", "b"]);
    expect(await codeOf(many.next())).toBe("CORRUPT_MESSAGE");
    await store.close();
  });
});

describe("isolation", () => {
  test("committed leaves out what was aborted and ends before what is open", async () => {
    const dir = newFolder();
    await using log = await openLog({ dir, topic: "t", flush: "os" });
    const disposed = { clock: new SystemClock(), random: new SystemRandom(), codecs, logger: SILENT_LOGGER };
    const store = await openSharedStore({ dir, config: BrokerConfig.defaults(), ...disposed });
    const partition = store.partitions.find("t", 0)!;
    const write = async (bytes: Uint8Array, source: AppendSource): Promise<void> => {
      const result = partition.append([bytes], source);
      if (!result.ok) throw new Error(result.message);
      await result.settled;
    };
    const transactional = (value: string, producerId: number): Uint8Array =>
      makeBatch([value], { producerId, attributes: TRANSACTIONAL_BIT });
    await append(log, "plain");
    await write(transactional("aborted", 1), "client");
    await write(transactional("committed", 2), "client");
    await write(marker(1, 0, true), "coordinator");
    await write(marker(2, 0, false), "coordinator");
    await write(transactional("open", 3), "client");
    await append(log, "behind it");
    const all = ["plain", "aborted", "committed", "open", "behind it"];
    expect(await values(log.read({ isolation: "uncommitted" }))).toEqual(all);
    expect(await values(log.read())).toEqual(["plain", "committed"]);
    expect(await values(log.read({ isolation: "committed", maxBytes: 1 }))).toEqual(["plain", "committed"]);
    const followed = values(log.follow({ isolation: "committed", from: 2 }), 3);
    await write(marker(3, 0, false), "coordinator");
    expect(await followed).toEqual(["committed", "open", "behind it"]);
    await store.close();
  });
});
