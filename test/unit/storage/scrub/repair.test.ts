/** Replicas repair each other: what is written, what is refused, and what a crash in between leaves. */
import { expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import {
  BATCH_LENGTH_AT,
  MAGIC_AT,
  RECORDS_AT,
  TRANSACTIONAL_BIT,
} from "../../../../engine/core/model/record_batch.ts";
import { readSeen } from "../../../support/clean_harness.ts";
import { crashVariants } from "../../../support/crash_states.ts";
import { DATA } from "../../../support/directory_harness.ts";
import { codecs, logProblems, makeBatch, marker, readBytes } from "../../../support/log_harness.ts";
import { Replica, replicasOf } from "./replicas.ts";

const BATCHES = 12;
const SMALL_SEGMENTS: Partial<LogConfig> = { segmentBytes: 12_000 };
const COMPACTED: Partial<LogConfig> = { cleanupPolicy: ["compact"], deleteRetentionMs: 1, minCleanableDirtyRatio: 0 };
const FIELDS = [
  ["a record", RECORDS_AT + 3],
  ["the length", BATCH_LENGTH_AT],
  ["the offset", 7],
  ["the epoch", MAGIC_AT - 1],
] as const;

const utf8 = new TextEncoder();
const keyed = (key: string, value: string | null, options = {}): Uint8Array =>
  makeBatch([{ key: utf8.encode(key), value: value === null ? null : utf8.encode(value) }], options);
const bytesOf = ({ log }: Replica): Uint8Array => readBytes(log, log.logStartOffset, log.logEndOffset);
const committedOf = ({ log }: Replica): string[] =>
  readSeen(log, "committed").map(({ key, value }) => `${key}=${value}`);

function filled(count: number, config: Partial<LogConfig> = SMALL_SEGMENTS): Replica[] {
  const replicas = replicasOf(count, config);
  for (const replica of replicas) {
    for (let index = 0; index < BATCHES; index++) replica.append(makeBatch([String(index).padEnd(2_000)]));
  }
  return replicas;
}

function untilRepaired(...replicas: Replica[]): void {
  for (const replica of replicas) replica.startScrub();
  replicas[0]!.until(() => replicas.every((each) => each.repairs > 0 && each.problems.length === 0));
  replicas[0]!.time.advance(10_000); // another pass finds what is left
  expect(replicas.flatMap(({ problems }) => problems)).toEqual([]);
}

test.each(FIELDS)("two replicas with a bit of %s flipped in neighbouring batches repair each other", (_, byte) => {
  const [one, other] = filled(2) as [Replica, Replica];
  const whole = bytesOf(one);
  one.flip([0, 4, 7, 10], byte);
  other.flip([1, 3, 8, 11], byte);
  untilRepaired(one, other);
  for (const replica of [one, other]) {
    expect(bytesOf(replica)).toEqual(whole);
    expect(logProblems(replica.disk)).toEqual([]);
  }
});

test.each([
  [3, "down"],
  [2, "up"],
])("offset %d of the other replica has flipped %s onto the wanted one: it is not copied", (offset) => {
  const [one, other, third] = filled(3) as [Replica, Replica, Replica];
  const whole = bytesOf(one);
  const { path, position } = one.placeOf(offset ^ 1);
  one.disk.file(path).write([new Uint8Array(RECORDS_AT)], position);
  other.flip([offset], 7);
  untilRepaired(one);
  expect([bytesOf(one), bytesOf(third)]).toEqual([whole, whole]);
});

test("a range that no other replica has whole is put together from several", () => {
  const [one, second, third] = filled(3) as [Replica, Replica, Replica];
  const whole = bytesOf(one);
  one.flip([1, 2], RECORDS_AT);
  second.flip([1], RECORDS_AT);
  third.flip([2], RECORDS_AT);
  untilRepaired(one);
  expect(bytesOf(one)).toEqual(whole);
});

test("a batch that is damaged everywhere stays as it is and is reported; other damage is repaired", () => {
  const [one, other] = filled(2) as [Replica, Replica];
  const { path } = one.placeOf(1);
  for (const replica of [one, other]) replica.flip([1], RECORDS_AT);
  const lost = one.disk.readAll(path);
  one.flip([3], RECORDS_AT);
  one.startScrub();
  one.until(() => one.repairs > 0);
  expect(one.problems).toEqual([
    expect.stringMatching(/offsets 1 to 1 .*not repaired: no other replica has a valid copy/),
  ]);
  expect(one.disk.readAll(path)).toEqual(lost);
});

test("a replica with another history is not copied from", () => {
  const [one, other] = replicasOf(2) as [Replica, Replica];
  for (const value of ["a", "b", "c"]) one.append(makeBatch([value]), 1);
  for (const value of ["x", "y", "z"]) other.append(makeBatch([value]), 2);
  one.flip([1], RECORDS_AT);
  one.startScrub();
  one.until(() => one.problems.some((reason) => reason.includes("not repaired")));
  expect(one.repairs).toBe(0);
});

test.each([
  ["a sealed", 2],
  ["the active", BATCHES - 1],
])("%s segment with an unreadable block is written anew", (_, offset) => {
  const [one, other] = filled(2) as [Replica, Replica];
  for (const replica of [one, other]) {
    replica.append(keyed("k", "aborted", { producerId: 7, attributes: TRANSACTIONAL_BIT }));
    replica.append(marker(7, 0, true));
  }
  const whole = bytesOf(one);
  const committed = committedOf(one);
  const { path, position } = one.placeOf(offset);
  one.disk.chill(path);
  one.disk.planRead = (read, at, length) =>
    read === path && one.repairs === 0 && at <= position && position < at + length ? "EIO" : null;
  untilRepaired(one);
  expect([bytesOf(one), committedOf(one), one.disk.fault, logProblems(one.disk)]).toEqual([whole, committed, null, []]);
});

test("damage that reaches below the log start is repaired from the start on", () => {
  const [one, other] = filled(2) as [Replica, Replica];
  one.flip([1, 2], RECORDS_AT);
  for (const { log } of [one, other]) log.deleteRecordsBefore(2 as Offset);
  untilRepaired(one);
  expect(bytesOf(one)).toEqual(bytesOf(other));
  const problems = checkDirectory(one.disk, DATA, { codecs });
  expect(problems.filter(({ path }) => path.startsWith(one.log.dir))).toEqual([]);
});

/** Three segments. Compacting twice removes the tombstone of "gone" and the marker of the aborted transaction. */
function compactedPair(): { clean: Replica; dirty: Replica } {
  const [clean, dirty] = replicasOf(2, COMPACTED) as [Replica, Replica];
  const aborted = keyed("txn", "aborted", { producerId: 7, attributes: TRANSACTIONAL_BIT });
  const segments = [
    [keyed("a", "1"), keyed("gone", "old"), aborted, keyed("b", "1")],
    [keyed("c", "1"), keyed("gone", null), marker(7, 0, true), keyed("d", "1")],
    [keyed("e", "1", { producerId: 7, producerEpoch: 1 })],
  ];
  for (const [index, batches] of segments.entries()) {
    for (const replica of [clean, dirty]) {
      for (const batch of batches) replica.append(batch);
      void replica.log.roll();
    }
    clean.log.configure({ ...clean.log.config, segmentIndexBytes: 1_000, segmentBytes: 200 }); // no merging
    if (index > 0) clean.compact();
    clean.log.configure(dirty.log.config);
    clean.time.advance(10);
  }
  return { clean, dirty };
}

/** Returns the keys that remain in a table that a consumer builds from the log. */
function tableOf({ log }: Replica): string[] {
  const table = new Map(readSeen(log, "committed").map(({ key, value }) => [key, value]));
  return [...table].filter(([, value]) => value !== null).map(([key]) => key!);
}

const TABLE = ["a", "b", "c", "d", "e"];

test("a compacted replica is repaired from one that is not, and nothing deleted or aborted comes back", () => {
  const { clean, dirty } = compactedPair();
  expect(committedOf(clean)).toEqual(TABLE.map((key) => `${key}=1`));
  clean.flip([0], RECORDS_AT);
  untilRepaired(clean);
  expect([tableOf(clean), committedOf(clean), logProblems(clean.disk)]).toEqual([TABLE, committedOf(dirty), []]);
});

test("a replica that is not compacted is repaired from one that is, and the lost tombstone takes its record along", () => {
  const { dirty } = compactedPair();
  dirty.flip([5, 6], RECORDS_AT);
  untilRepaired(dirty);
  expect([tableOf(dirty), logProblems(dirty.disk)]).toEqual([TABLE, []]);
});

test("compacted replicas that differ and are both damaged keep every record", () => {
  const { clean, dirty } = compactedPair();
  clean.flip([0], RECORDS_AT);
  dirty.flip([8], RECORDS_AT);
  untilRepaired(clean);
  expect(tableOf(clean)).toEqual(TABLE);
});

/** Returns the disks that a power cut would leave before each change that the repair makes. */
function crashesDuringRepair(replica: Replica): SimulatedDisk[] {
  const { directory, disk, time } = replica;
  for (let round = 0; round < 2; round++) time.wait(directory.checkpointRecoveryPoints(), 1_000);
  const crashed: SimulatedDisk[] = [];
  disk.plan = ({ index, path }) => {
    if (path.includes("/t-0")) crashed.push(...crashVariants(index, 2).map(({ choice }) => disk.crash(choice)));
    return "go";
  };
  untilRepaired(replica);
  disk.plan = null;
  expect(crashed.length).toBeGreaterThan(0);
  return crashed;
}

function reopened(original: Replica, disk: SimulatedDisk): Replica {
  const [alone] = replicasOf(1) as [Replica];
  const replica = new Replica(alone.time, original.log.config, disk);
  replica.others = original.others;
  replica.startScrub();
  replica.time.advance(12_000);
  return replica;
}

test.each([2, BATCHES - 1])("a power cut anywhere in a patch of offset %d loses nothing", (offset) => {
  const [one] = filled(2) as [Replica];
  one.append(makeBatch(["x".repeat(8_000)]));
  one.others[0]!.append(makeBatch(["x".repeat(8_000)]));
  one.append(makeBatch(["last"]));
  const whole = bytesOf(one);
  one.flip([offset], RECORDS_AT + 600);
  for (const disk of crashesDuringRepair(one)) expect(bytesOf(reopened(one, disk))).toEqual(whole);
});

test("the recopy of a compacted log also fills a gap behind a segment that recovery has scanned", () => {
  const { clean, dirty } = compactedPair();
  for (const replica of [clean, dirty]) replica.append(keyed("f", "1"));
  dirty.flip([1], RECORDS_AT); // the other replica has no such batch to patch it with
  dirty.time.wait(dirty.directory.checkpointRecoveryPoints(), 1_000);
  const disk = dirty.disk.crash({});
  const fileOf = (base: number, suffix: string) => `${DATA}/t-0/${String(base).padStart(20, "0")}${suffix}`;
  for (const suffix of [".log", ".index", ".timeindex"]) disk.remove(fileOf(8, suffix));
  disk.remove(fileOf(4, ".timeindex"));
  const after = reopened(dirty, disk);
  expect([tableOf(after), after.problems]).toEqual([tableOf(clean), []]);
});

test("a power cut anywhere in the recopy of a compacted log loses nothing, and the repair ends after it", () => {
  const { clean } = compactedPair();
  clean.flip([0], RECORDS_AT);
  for (const disk of crashesDuringRepair(clean)) {
    const after = reopened(clean, disk);
    expect([tableOf(after), after.problems, logProblems(disk)]).toEqual([TABLE, [], []]);
  }
}, 120_000);
