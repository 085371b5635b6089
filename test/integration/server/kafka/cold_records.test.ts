/** What a real page cache has lost is verified before a consumer gets it, whoever has brought it back. */
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import { closeSync, fstatSync, fsyncSync, mkdtempSync, openSync, readFileSync, readSync, writeSync } from "node:fs";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { incrementalAlterConfigs } from "../../../../engine/cluster/store/metadata_changes.ts";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { batchesIn, recordsOfBatch } from "../../../../engine/core/model/batch_run.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../../engine/core/wire/api/02_list_offsets.ts";
import { LeapingClock } from "../../../../engine/io/leaping_clock.ts";
import { CacheTrust, TRUST_MS } from "../../../../engine/io/system/cache_trust.ts";
import { NodeDiskFile } from "../../../../engine/io/system/disk_node_file.ts";
import { ResponsePlan } from "../../../../engine/server/kafka/fetch/response_plan.ts";
import { SENDABLE_RANGES } from "../../../../engine/storage/read/verify_range.ts";
import { TailedFile } from "../../../../engine/storage/segment/segment_file.ts";
import type { SegmentFile } from "../../../../engine/storage/segment/segment_file.ts";
import { FADVISE_DONTNEED } from "../../../../native/native.ts";
import { batchOf, codecs, native, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { createTopic, findGroup } from "../../../support/group/wire_groups.ts";
import { ShareMemberClient } from "../../../support/share/wire_shares.ts";

const COUNT = 100;
const BAD = 50;
const PROPERTIES = { "share.coordinator.state.topic.num.partitions": "1", "offsets.topic.num.partitions": "1" };

let clock: LeapingClock;
let running: TestBroker;
let client: Client;
let topicId: Uuid;

async function start(properties: Record<string, string> = {}, dir?: string): Promise<void> {
  running = await startTestBroker({ clock, properties: { ...PROPERTIES, ...properties }, ...(dir && { dir }) });
  client = await running.connect();
}

beforeEach(async () => {
  clock = new LeapingClock();
  await start();
  topicId = await createTopic(client, "t", 1);
});
afterEach(async () => {
  client.close();
  await running.stop();
});

const partition = () => running.store.partitions.find("t", 0)!;
const path = () => `${running.dir}/t-0/${"0".repeat(20)}.log`;
const label = (offset: number) => `payment ${offset}: 1000 EUR`;
const labels = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => label(from + index));
const labelOf = (value: string) => value.replace(/\.+$/, "");

async function fill(valueBytes: number, count = COUNT, from = 0): Promise<void> {
  for (let offset = from; offset < count; offset++) {
    partition().append(
      [batchOf([label(offset).padEnd(valueBytes, ".")], { timestamp: Date.now() + offset })],
      "client",
    );
  }
  await partition().log.flush();
}

async function evict(flips: boolean): Promise<void> {
  const fd = openSync(path(), "r+");
  await evictBy(fd, flips);
  closeSync(fd);
}

async function evictBy(fd: number, flips: boolean): Promise<void> {
  if (flips) writeSync(fd, "9", readFileSync(fd).indexOf(label(BAD)) + label(BAD).indexOf("1000"));
  fsyncSync(fd);
  const pages = Array.from({ length: Math.ceil(fstatSync(fd).size / 4096) }, (_, page) => 4096 * page);
  const isEvicted = () => !pages.some((position) => native.isResident(fd, position, 1, true));
  await until(() => native.fadvise(fd, 0, 0, FADVISE_DONTNEED) === 0 && isEvicted(), "it is evicted");
}

/** Files measure their trust by the machine's clock, which `clock` does not move. */
function later(ms: () => number): Disposable {
  const { hasLapsed } = CacheTrust.prototype;
  return spyOn(CacheTrust.prototype, "hasLapsed").mockImplementation(function (this: CacheTrust, nowMs) {
    return hasLapsed.call(this, nowMs + ms());
  });
}

async function consume(from: number, to = COUNT, partitionMaxBytes = 1 << 20) {
  const values: string[] = [];
  while (from + values.length < to) {
    const partitions = [{ partition: 0, fetchOffset: from + values.length, partitionMaxBytes }];
    const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: "t", partitions }], forgottenTopicsData: [] };
    const { responses } = await client.call({ request: fetchRequest, response: fetchResponse }, request, 12);
    const { errorCode, records } = responses[0]!.partitions[0]!;
    if (errorCode !== 0) return { values, errorCode };
    expect(records!.length).toBeGreaterThan(0);
    for (const span of batchesIn(records!, 0, records!.length)) {
      for (const { value } of recordsOfBatch(records!, span, 0 as Offset, codecs)) {
        values.push(labelOf(Buffer.from(value!).toString()));
      }
    }
  }
  return { values, errorCode: 0 };
}

const STOPPED = { values: labels(0, BAD), errorCode: ErrorCode.CORRUPT_MESSAGE };
const isReported = () => running.store.problems.list(10).problems.some(({ kind }) => kind === "log_damaged");

describe.skipIf(!native.capabilities.threads).each([30, 20_000, 300_000])("records of %d bytes", (valueBytes) => {
  test("a consumer stops at the bad one, which is reported, and may go on behind it", async () => {
    await fill(valueBytes);
    await evict(true);
    expect(await consume(0)).toEqual(STOPPED);
    expect(await consume(BAD + 1)).toEqual({ values: labels(BAD + 1, COUNT), errorCode: 0 });
    await until(isReported, "the damage is a problem");
    expect(await consume(0)).toEqual(STOPPED);
  });

  test("a lookup by time fails at the bad one, which is reported", async () => {
    await fill(valueBytes);
    const { timestamp } = (await partition().log.offsetOfMaxTimestamp((BAD + 1) as Offset))!;
    await evict(true);
    const request = { replicaId: -1, topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp }] }] };
    const { topics } = await client.call({ request: listOffsetsRequest, response: listOffsetsResponse }, request);
    expect(topics[0]!.partitions[0]).toMatchObject({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR, offset: -1 });
    await until(isReported, "the damage is a problem");
  });

  test("the readahead of an earlier consumer vouches for nothing", async () => {
    await fill(valueBytes);
    await evict(true);
    await consume(BAD - 2, BAD - 1, 1);
    readFileSync(path());
    expect(await consume(BAD, BAD + 1, 1)).toEqual({ values: [], errorCode: ErrorCode.CORRUPT_MESSAGE });
  });

  test("nor a device that is so fast that a read which does not wait succeeds", async () => {
    await fill(valueBytes);
    await evict(true);
    using reads = spyOn(NodeDiskFile.prototype, "readCached").mockImplementation(NodeDiskFile.prototype.read);
    expect(await consume(BAD, BAD + 1, 1)).toEqual({ values: [], errorCode: ErrorCode.CORRUPT_MESSAGE });
    expect(reads).toHaveBeenCalled();
  });

  test("nor does a lookup by time", async () => {
    await fill(valueBytes);
    await evict(true);
    await partition().offsetForTimestamp(0 as TimestampMs, "uncommitted");
    readFileSync(path());
    expect(await consume(0)).toEqual(STOPPED);
  });

  test("nor another process that has read the file of an idle broker", async () => {
    await fill(valueBytes);
    await evict(true);
    readFileSync(path());
    expect(await consume(0)).toEqual(STOPPED);
  });

  test.each([0, 2 * TRUST_MS])("nor one that has had it open since it was small, %d ms later", async (ms) => {
    await fill(valueBytes, 1);
    const fd = openSync(path(), "r+");
    await fill(valueBytes, COUNT, 1);
    await evictBy(fd, true);
    readSync(fd, new Uint8Array(fstatSync(fd).size), { position: 0 });
    using _ = later(() => ms);
    expect(await consume(0)).toEqual(STOPPED);
    closeSync(fd);
  });

  test("nor what is cached at a start, and it is reported without scrub passes", async () => {
    await fill(valueBytes);
    client.close();
    await running.stop(true);
    await evict(true);
    readFileSync(path());
    await start({ "log.scrub.interval.ms": "-1" }, running.dir);
    expect(await consume(0)).toEqual(STOPPED);
    await until(isReported, "the damage is a problem");
  });

  test("a share consumer stops there too", async () => {
    const configs = [{ name: "share.auto.offset.reset", value: "earliest", configOperation: 0 }];
    const group = { resourceType: 32, resourceName: "g", configs };
    await incrementalAlterConfigs(running.store, [group], { validateOnly: false });
    await fill(valueBytes);
    await evict(true);
    await until(async () => (await findGroup(client, "g")) === 0, "the group has a coordinator");
    const member = new ShareMemberClient(client, "g", "m");
    await member.join("t");
    const values: string[] = [];
    let errorCode = 0;
    while (errorCode === 0 && values.length < COUNT) {
      const [got] = await member.fetch(topicId, { 0: [] }, { maxWaitMs: 60_000 });
      values.push(...got!.values.map(labelOf));
      errorCode = got!.errorCode;
    }
    expect({ values, errorCode }).toEqual(STOPPED);
  });

  test("a range that is evicted while it waits for its socket is verified again", async () => {
    await fill(valueBytes);
    const range = partition().planRead(0 as Offset, 1 << 30, "uncommitted", true).ranges[0]!;
    expect(SENDABLE_RANGES.isReady(range, 0, range.length)).toBe(true);
    await evict(true);
    expect(SENDABLE_RANGES.isReady(range, 0, range.length)).toBe(false);
    await expect(SENDABLE_RANGES.load(range, range.length)).rejects.toThrow("is damaged at byte");
  });
});

test("the consumers of a tail share one read of a new batch", async () => {
  const consumers = await Promise.all(Array.from({ length: 20 }, () => running.connect()));
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }];
  const request = { maxWaitMs: 600_000, minBytes: 1, topics: [{ topic: "t", partitions }], forgottenTopicsData: [] };
  const parked = consumers.map((each) => each.call({ request: fetchRequest, response: fetchResponse }, request, 12));
  await until(() => running.broker.parkedPartitions === 20, "all are parked");
  using reads = spyOn(NodeDiskFile.prototype, "readCached");
  await fill(30, 1);
  for (const { responses } of await Promise.all(parked)) {
    expect(Buffer.from(responses[0]!.partitions[0]!.records!).includes(label(0))).toBe(true);
  }
  expect(reads).toHaveBeenCalledTimes(1);
  for (const each of consumers) each.close();
});

/** The kernel may evict the pages of any other file system at any time. */
async function moveToMemory(): Promise<void> {
  client.close();
  await running.stop();
  // A leap of the clock would start the scrub, which opens each segment and so ends its watch.
  await start({ "log.scrub.interval.ms": "-1" }, mkdtempSync("/dev/shm/millrace-broker-"));
  await createTopic(client, "t", 1);
}

test.skipIf(!native.capabilities.threads)(
  "a cached file without a watch is served by one plan, even if its trust lapses before each",
  async () => {
    await moveToMemory();
    await fill(200_000, 1);
    using plans = spyOn(ResponsePlan.prototype, "add");
    using _ = later(() => plans.mock.calls.length * 2 * TRUST_MS);
    for (let count = 1; count <= 3; count++) {
      expect(await consume(0, 1)).toEqual({ values: labels(0, 1), errorCode: 0 });
      expect(plans).toHaveBeenCalledTimes(count);
    }
  },
);

describe.skipIf(!native.capabilities.threads)("40 MB", () => {
  const bytesOf = (calls: readonly (readonly [number, number, unknown])[]) =>
    calls.reduce((sum, [, length]) => sum + length, 0);

  /**
   * A kernel that reclaims ahead of need evicts single pages at any time, and the broker then rightly verifies again.
   * This hides those evictions from it. What it has not verified from now on stays as cold as it really is.
   */
  function keepVerifiedPages({ path: kept, verified }: SegmentFile): Disposable {
    const spies = new DisposableStack();
    const { add } = verified;
    let keptTo = 0;
    spies.use(spyOn(verified, "add")).mockImplementation((start, end, ...rest) => {
      keptTo = Math.max(keptTo, end);
      add.call(verified, start, end, ...rest);
    });
    const keptOf = (file: NodeDiskFile, position: number, length: number) =>
      file.path === kept ? Math.max(0, Math.min(length, keptTo - position)) : 0;
    const files = NodeDiskFile.prototype;
    const { hasEvicted, isResident, readCached } = files;
    spies.use(spyOn(files, "isResident")).mockImplementation(function (this: NodeDiskFile, position, length) {
      const count = keptOf(this, position, length);
      return isResident.call(this, position + count, length - count);
    });
    spies.use(spyOn(files, "hasEvicted")).mockImplementation(function (
      this: NodeDiskFile,
      position,
      length,
      start,
      end,
    ) {
      const count = keptOf(this, position, length);
      const from = start + keptOf(this, start, end - start);
      return count < length && hasEvicted.call(this, position + count, length - count, from, end);
    });
    spies.use(spyOn(files, "readCached")).mockImplementation(function (
      this: NodeDiskFile,
      target,
      at,
      length,
      position,
    ) {
      if (keptOf(this, position, length) > 0) return this.read(target, at, length, position);
      return readCached.call(this, target, at, length, position);
    });
    return spies;
  }

  test("that never left the page cache are not read, in any segment or an hour later", async () => {
    await moveToMemory();
    const configs = [{ name: "segment.bytes", value: "15000000", configOperation: 0 }];
    const topic = { resourceType: 2, resourceName: "t", configs };
    await incrementalAlterConfigs(running.store, [topic], { validateOnly: false });
    await fill(100_000, 400);
    expect(partition().log.readableSegments.length).toBe(3);
    using reads = spyOn(TailedFile.prototype, "readLater");
    using inline = spyOn(TailedFile.prototype, "readCached");
    expect((await consume(0, 400)).values).toEqual(labels(0, 400));
    clock.leap(3_600_000);
    using _ = later(() => 3_600_000);
    client.close();
    client = await running.connect();
    expect((await consume(0, 400)).values).toEqual(labels(0, 400));
    expect(reads).not.toHaveBeenCalled();
    expect(inline.mock.calls.reduce((sum, [, , length]) => sum + length, 0)).toBeLessThan(4_000_000);
  });

  test("on the disk are verified once for two consumers, and ahead of the first", async () => {
    await fill(100_000, 400);
    const { file } = partition().log.readableSegments[0]!;
    const { verified } = file;
    // Opening the file would end its watch, and what is verified without one is trusted for only a second.
    await evictBy(file.borrow(), false).finally(() => file.giveBack());
    using _kept = keepVerifiedPages(file);
    using reads = spyOn(TailedFile.prototype, "readLater");
    const { values } = await consume(0, 20);
    await until(() => verified.covers(0, 5_000_000), "it has read ahead");
    expect(bytesOf(reads.mock.calls)).toBeLessThan(10_000_000);
    expect([...values, ...(await consume(20, 400)).values]).toEqual(labels(0, 400));
    using _ = later(() => 3_600_000);
    expect((await consume(0, 400)).values).toEqual(labels(0, 400));
    expect(bytesOf(reads.mock.calls)).toBeLessThan(48_000_000);
  });
});
