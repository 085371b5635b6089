import { expect, test } from "bun:test";
import { finishNow } from "../../../engine/core/base/steps.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { REMOTE_INDEX_DIRECTORY } from "../../../engine/storage/log/directory_names.ts";
import { NOW } from "../../support/log_harness.ts";
import { TierHarness } from "./tier_harness.ts";

function offloaded(seed: number, properties = {}): TierHarness {
  const harness = new TierHarness(seed, [1, 2], {}, properties);
  harness.write(60);
  harness.untilOffloaded([1, 2]);
  return harness;
}

test("old records leave every replica's disk, and are read from any offset and any replica", () => {
  const harness = offloaded(1);
  const { localStartOffset } = harness.log;
  expect(localStartOffset).toBeGreaterThan(40);
  for (const from of [0, 1, 8, 9, 17, localStartOffset - 1])
    expect(harness.read(from)).toEqual(harness.written.slice(from));
  expect(harness.read(0, { at: 2 })).toEqual(harness.written);
  const marks = [-2, -4, -5, -6].map((mark) => harness.offsetAt(mark).offset);
  expect(marks).toEqual([0, localStartOffset, harness.log.activeBaseOffset - 1, harness.log.activeBaseOffset]);
  expect(harness.problemsAt()).toEqual([]);
});

test("a fetch that asks for no wait gets remote records all the same, and a download outlives its fetch", () => {
  const harness = offloaded(2);
  expect(harness.fetch(0, { maxWaitMs: 0 }).records!.length).toBeGreaterThan(0);
  const gets: string[] = [];
  harness.bucket.onStep = ({ isDone, key }) => (isDone || gets.push(key), 2_000);
  expect(harness.fetch(30)).toMatchObject({ errorCode: 0, records: { length: 0 } });
  expect(harness.read(30)).toEqual(harness.written.slice(30));
  const manifests = gets.filter((key) => key.endsWith("manifest"));
  expect(manifests).toEqual([...new Set(manifests)]);
});

test("the cache stays within its limit, and a clean stop removes it", () => {
  const harness = offloaded(3, { "rsm.config.fetch.chunk.cache.size": "1200" });
  const { disk } = harness.node(1);
  const folder = "/data/remote-log-index-cache";
  let most = 0;
  harness.bucket.onStep = () => ((most = Math.max(most, harness.node(1).store!.tier!.figures().cacheBytes)), 1);
  expect(harness.read()).toEqual(harness.written);
  expect(most).toBeWithin(400, 1201);
  expect(disk.list(folder).reduce((sum, name) => sum + disk.fileSize(`${folder}/${name}`), 0)).toBeWithin(1, 1201);
  harness.world.wait(harness.node(1).stop());
  expect(harness.node(1).disk.exists(folder)).toBe(false);
});

test("while the cache's disk is full consumers wait, and the log directory stays online", () => {
  const harness = offloaded(40);
  const { disk } = harness.node(harness.leader);
  disk.plan = ({ kind, path }) => (kind === "write" && path.includes(REMOTE_INDEX_DIRECTORY) ? "ENOSPC" : "go");
  for (let round = 0; round < 30; round++)
    expect(harness.fetch(0)).toMatchObject({ errorCode: 0, records: { length: 0 } });
  expect(harness.problemsAt()).toContainEqual(
    expect.objectContaining({ kind: "remote_read_failed", reason: expect.stringContaining("ENOSPC") }),
  );
  disk.plan = null;
  expect(harness.read()).toEqual(harness.written);
  expect(disk.fault).toBeNull();
});

test("a search by time finds remote records, and the largest timestamp", () => {
  const harness = new TierHarness(4, [1]);
  const timeOf = (at: number) => NOW - 1000 + (at === 13 ? 900 : 2 * at);
  for (let at = 0; at < 60; at++) harness.produce("t", { value: new Uint8Array(40), timestamp: timeOf(at) as never });
  harness.untilOffloaded();
  const found = [0, timeOf(5), timeOf(11) + 1, timeOf(13), timeOf(13) + 1, -3].map(
    (time) => harness.offsetAt(time).offset,
  );
  expect(found).toEqual([0, 5, 12, 13, -1, 13]);
  harness
    .node(1)
    .store!.partitions.find("t", 0)!
    .deleteRecordsBefore(15 as never);
  expect([0, timeOf(33), timeOf(59), -3].map((time) => harness.offsetAt(time).offset)).toEqual([15, 33, 59, 59]);
});

test("read_committed leaves out aborted records whose marker is in a later segment, remote or local", () => {
  const harness = new TierHarness(5, [1, 2]);
  const [first, second, third] = ["first", "second", "third"].map((id) => harness.transaction(id));
  first!.write("t", "aborted early");
  third!.write("t", "committed");
  harness.written.push("committed");
  harness.write(30);
  expect(harness.storedSegments()).toEqual([]); // nothing is stable yet
  third!.end(true);
  first!.end(false);
  harness.write(10);
  second!.write("t", "aborted late");
  harness.write(25);
  second!.end(false);
  harness.write(1);
  harness.untilOffloaded();
  expect(harness.read(0, { committed: true })).toEqual(harness.written);
  expect(harness.read().filter((value) => value.startsWith("aborted"))).toEqual(["aborted early", "aborted late"]);
});

test("while the store is away producers go on, nothing local is deleted, and consumers wait", () => {
  const harness = offloaded(6);
  const { localStartOffset } = harness.log;
  harness.bucket.onStep = () => "fail";
  harness.write(40);
  for (let round = 0; round < 30; round++)
    expect(harness.fetch(0)).toMatchObject({ errorCode: 0, records: { length: 0 } });
  expect(harness.offsetAt(0).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
  expect(harness.log.localStartOffset).toBeLessThanOrEqual(harness.log.tiering.copiedUpTo);
  expect(harness.log.tiering.copiedUpTo).toBeLessThan(localStartOffset + 20);
  const { lagBytes } = finishNow(harness.node(1).store!.tier!.topicFigures()).get("t")!;
  expect(lagBytes).toBeGreaterThan(3_000);
  expect(harness.problemsAt()).toMatchObject([
    { kind: "remote_read_failed", topic: "t" },
    { kind: "remote_copy_failed", reason: expect.stringContaining(`status 503; ${lagBytes} bytes wait`) },
  ]);
  harness.bucket.onStep = () => 1;
  harness.untilOffloaded();
  expect(harness.read()).toEqual(harness.written);
  harness.until(() => harness.problemsAt().length === 0);
  expect(harness.storedSegments()).toEqual([...new Set(harness.storedSegments())]);
});

const flipped = (at: number) => (bytes: Uint8Array) => bytes.map((byte, index) => (index === at ? byte ^ 0x10 : byte));
const edited = (from: string, to: string) => (bytes: Uint8Array) =>
  Buffer.from(Buffer.from(bytes).toString().replace(from, to));

test.each([
  ["a record", ".log", flipped(90), "is damaged"],
  ["an offset", ".log", flipped(7), "is damaged"],
  ["a leader epoch", ".log", flipped(15), "is damaged"],
  ["its length", ".log", (bytes: Uint8Array) => bytes.subarray(0, 100), "InvalidRange"],
  ["its index", ".indexes", flipped(4), "is damaged"],
  ["its manifest", ".rsm-manifest", edited("{", "["), "is damaged"],
  ["encryption", ".rsm-manifest", edited('"compression"', '"encryption":{"aad":""},"compression"'), "is encrypted"],
  ["compression", ".rsm-manifest", edited('"compression":false', '"compression":true'), "rsm-manifest is damaged"],
])("an object that is wrong in %s is not served until it is right", (_, suffix, change, reason) => {
  const harness = offloaded(7);
  const [key, bytes] = [...harness.bucket.objects].find(([each]) => each.endsWith(suffix))!;
  harness.bucket.objects.set(key, change(bytes));
  for (let round = 0; round < 5; round++)
    expect(harness.fetch(0)).toMatchObject({ errorCode: 0, records: { length: 0 } });
  expect(harness.problemsAt()[0]).toMatchObject({
    kind: "remote_read_failed",
    reason: expect.stringContaining(reason),
  });
  expect(harness.read(20)).toEqual(harness.written.slice(20));
  harness.bucket.objects.set(key, bytes);
  expect(harness.read()).toEqual(harness.written);
});
