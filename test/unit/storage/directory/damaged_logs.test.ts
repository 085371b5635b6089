/** What a start, the tools and `recover --accept-loss` make of damage. life_cycle.test.ts varies the history. */
import { describe, expect, test } from "bun:test";
import { batchesIn } from "../../../../engine/core/model/batch_run.ts";
import { LAST_OFFSET_DELTA_AT, TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { journaledRuns } from "../../../../engine/storage/journal/journaled_runs.ts";
import { LogDamaged, verdictOn } from "../../../../engine/storage/log/verdict.ts";
import { checkVerdicts } from "../../../../engine/tools/inspect/check_verdicts.ts";
import { readSeen } from "../../../support/clean_harness.ts";
import { DATA } from "../../../support/directory_harness.ts";
import { LivedDirectory } from "../../../support/lived_directory.ts";
import { NOW, appended, makeBatch, marker, openLog } from "../../../support/log_harness.ts";
import { checkErrors } from "../../../support/check_errors.ts";
import { readReceipts } from "../../../../engine/storage/journal/receipts.ts";
import { withoutChecksums } from "../../../support/checkpoints.ts";

const JOURNAL = `${DATA}/millrace.journal`;
const BREAK = { segment: "", position: 0, reason: "", laterOffset: 0, isBitFlip: false };

test.each([
  ["ends at the durable offset", null, {}, "whole"],
  ["ends below it", null, { durableOffset: 11 }, "damaged"],
  ["lacks only deleted records", null, { durableOffset: 20, startOffset: 20 }, "whole"],
  ["breaks at it", {}, { isOrdered: true }, "torn tail"],
  ["goes on behind a break, after a power cut", { laterOffset: 20 }, {}, "torn tail"],
  ["goes on behind a break, after a kill", { laterOffset: 20 }, { isOrdered: true }, "damaged"],
  ["goes on behind a flipped bit", { laterOffset: 20, isBitFlip: true }, {}, "damaged"],
  ["may have had records in a lost journal block", null, { isEndUnknown: true }, "damaged"],
] as const)("the verdict on a log that %s", (_, broken, known, kind) => {
  const evidence = { startOffset: 0, durableOffset: 10, isOrdered: false, ...known };
  expect(verdictOn({ endOffset: 10, broken: broken && { ...BREAK, ...broken } }, evidence).kind).toBe(kind);
});

/** Segments at offsets 0, 8 and 16, of four batches each. */
async function threeSegments() {
  const world = await new LivedDirectory("files").start();
  for (let count = 0; count < 3; count++) {
    await world.log.roll();
    await world.append(4);
  }
  return world;
}

function flipIn({ disk, segments }: LivedDirectory, text: string, shift = 0) {
  const at = (path: string) => Buffer.from(disk.readAll(path)!).indexOf(text);
  const path = segments.find((each) => at(each) >= 0)!;
  disk.flip(path, at(path) + shift, 1);
}

const contentOf = ({ disk, segments }: LivedDirectory) => segments.map((path) => disk.readAll(path));
const reports = ({ disk }: LivedDirectory) => checkVerdicts(disk, DATA, () => false).map(({ message }) => message);
const without = ({ records }: LivedDirectory, first: number, last: number) =>
  new Map([...records].filter(([offset]) => offset < first || offset > last));

function lastBatchAt(world: LivedDirectory) {
  const bytes = contentOf(world)[2]!;
  return [...batchesIn(bytes, 0, bytes.length)].at(-1)!.start;
}

const LOSSES: [string, (world: LivedDirectory) => unknown, number, number][] = [
  ["the last segment is cut", ({ disk, segments }) => disk.file(segments[2]!).truncate(1_200), 18, 23],
  [
    "it is cut between two batches",
    (world) => world.disk.file(world.segments[2]!).truncate(lastBatchAt(world)),
    22,
    23,
  ],
  ["a sealed segment is cut", ({ disk, segments }) => disk.file(segments[1]!).truncate(1_200), 10, 15],
  ["a sealed segment is empty", ({ disk, segments }) => disk.file(segments[1]!).truncate(0), 8, 15],
  ["the first segment is missing", ({ disk, segments }) => disk.remove(segments[0]!), 0, 7],
  ["the last segment is missing", ({ disk, segments }) => disk.remove(segments[2]!), 16, 23],
  ["all segments are missing", ({ disk, segments }) => segments.map((path) => disk.remove(path)), 0, 23],
  [
    "a segment is missing with its indexes",
    ({ disk, segments }) => ["log", "index", "timeindex"].map((kind) => disk.remove(segments[1]!.slice(0, -3) + kind)),
    8,
    15,
  ],
];

test.each(LOSSES)("after a clean stop, %s", async (_, lose, first, last) => {
  const world = await threeSegments();
  await world.stop();
  lose(world);
  world.disk.settle();
  const before = contentOf(world);
  const offsets = `offsets ${first} to ${last}`;
  expect(reports(world)).toEqual([expect.stringContaining(offsets)]);
  // The second start no longer has the clean shutdown marker.
  for (let start = 0; start < 2; start++) {
    await expect(world.start()).rejects.toThrow(offsets);
    expect([...world.directory.problems()]).toMatchObject([{ kind: "log_damaged", topic: "t", partition: 0 }]);
    world.disk = world.disk.crash({});
  }
  expect(contentOf(world)).toEqual(before);
  expect(world.recover(true)[0]!.salvaged!.lost).toEqual([{ firstOffset: first, lastOffset: last }]);
  expect(checkErrors([DATA], world.disk)).toEqual([]);
  expect((await world.start()).stored).toEqual(without(world, first, last));
  expect<number>(world.log.logEndOffset).toBe(24);
});

test.each(LOSSES)("an interrupted repair leaves no hole if %s", async (_, lose, first) => {
  const world = await threeSegments();
  await world.stop();
  lose(world);
  world.disk.settle();
  await expect(world.start()).rejects.toThrow(LogDamaged);
  const states: LivedDirectory[] = [];
  world.disk.plan = () => {
    states.push(world.on(world.disk.crash({})), world.on(world.disk.kill()));
    return "go";
  };
  await world.run(world.directory.truncation.setAsideDamage("t", 0));
  expect(states.length).toBeGreaterThan(10);
  for (const state of states) {
    await state.start().catch(() => state.run(state.directory.truncation.setAsideDamage("t", 0)));
    expect(state.stored).toEqual(without(world, first, 23));
  }
});

test("a repair takes no offset from the header of the damaged batch", async () => {
  const world = await threeSegments();
  await world.checkpoint();
  await world.stop();
  const position = lastBatchAt(world);
  world.disk.file(world.segments[2]!).write([Uint8Array.of(0x80)], position + LAST_OFFSET_DELTA_AT);
  await expect(world.start()).rejects.toThrow("offsets 22 to 23");
  await world.run(world.directory.truncation.setAsideDamage("t", 0));
  expect(withoutChecksums(world.disk.readAll(`${DATA}/recovery-point-offset-checkpoint`)!).toString()).toEndWith(
    "t 0 22\n",
  );
  expect(world.disk.fileSize(world.segments[2]!)).toBe(position);
});

describe("a record whose value is a valid batch", () => {
  async function nested() {
    const world = await new LivedDirectory("files").start();
    await world.append();
    const inner = Buffer.from(makeBatch(["inner"]));
    inner.writeBigInt64BE(50n);
    const value = Buffer.concat([inner, Buffer.from("the end")]);
    await appended(world.log, makeBatch([{ key: null, value }])).settled;
    return world;
  }

  test("does not make a torn tail look like damage", async () => {
    const world = await nested();
    world.disk = world.disk.kill();
    world.disk.file(world.segments[0]!).truncate(Buffer.from(contentOf(world)[0]!).indexOf("the end"));
    expect((await world.start()).stored).toEqual(world.records);
  });

  test("is not salvaged as a batch of its own", async () => {
    const world = await nested();
    await world.stop();
    flipIn(world, "the end");
    expect(world.recover(true)[0]!.salvaged!.lost).toEqual([{ firstOffset: 2, lastOffset: 2 }]);
    expect((await world.start()).stored).toEqual(world.records);
  });
});

test("a batch that is verified in pieces is salvaged", async () => {
  const world = new LivedDirectory("files");
  world.config = { ...world.config, maxMessageBytes: 10 << 20 };
  await (await world.start()).append();
  await appended(world.log, makeBatch(["x".repeat(9 << 20)])).settled;
  await world.stop();
  flipIn(world, "<1>");
  expect(world.recover(true)[0]!.salvaged!.lost).toEqual([{ firstOffset: 0, lastOffset: 1 }]);
});

test.each([8, 9, 10, 11])("a wrong bit in byte %d, a batch's length, costs no other batch", async (byte) => {
  const world = await threeSegments();
  await world.stop();
  world.disk.flip(world.segments[1]!, byte, 4);
  expect(world.recover(true)[0]!.salvaged!.lost).toEqual([{ firstOffset: 8, lastOffset: 9 }]);
});

test.each([0, 5])("a wrong bit in byte %d of the last batch's offset is found, and costs no record", async (byte) => {
  const world = await threeSegments();
  await world.stop();
  world.disk.flip(world.segments[2]!, lastBatchAt(world) + byte, 1);
  await expect(world.start()).rejects.toThrow("offsets 22 to 23");
  world.disk = world.disk.kill();
  expect(world.recover(true)[0]!.salvaged!.lost).toEqual([]);
  expect((await world.start()).stored).toEqual(world.records);
});

test.each(["\0\0\0\0", "0\n2\n0 0\n3 1"])("the epoch checkpoint %j is rebuilt from the batches", async (text) => {
  const world = await threeSegments();
  const { entries } = world.log.epochs;
  await world.stop();
  world.disk.install(`${world.folder}/leader-epoch-checkpoint`, Buffer.from(text));
  expect((await world.start()).log.epochs.entries).toEqual(entries);
});

test("a log that starts anew is not damaged by a power cut before its first segment is durable", async () => {
  const world = await threeSegments();
  const states: LivedDirectory[] = [];
  world.disk.plan = () => {
    const log = world.directory.findLog("t", 0);
    const disk = world.disk.crash({});
    // The periodic checkpoint can run at any of these moments.
    if (log?.isOpen && log.isOnDisk)
      disk.install(`${DATA}/recovery-point-offset-checkpoint`, Buffer.from(`0\n1\nt 0 ${log.recoveryPoint}\n`));
    states.push(world.on(disk));
    return "go";
  };
  await world.run(world.directory.truncation.restartLog(world.log, 100 as never));
  expect(states.length).toBeGreaterThan(10);
  for (const state of states) expect((await state.start()).log.isOpen).toBe(true);
});

test("an empty replica has no recovery point, because its first batch may replace its segment", async () => {
  const { log } = openLog({ hasPeers: true, logStartOffset: 3 });
  await log.persistEmptyStart();
  expect<number[]>([log.syncedOffset, log.recoveryPoint]).toEqual([3, 0]);
});

test("a first segment that no checkpoint covers is missed after a kill", async () => {
  const world = await threeSegments();
  (world.disk = world.disk.kill()).remove(world.segments[0]!);
  await expect(world.start()).rejects.toThrow("offsets 0 to 7");
});

describe("while the files that a compaction replaced wait for their removal", () => {
  async function compacted() {
    const world = await threeSegments();
    world.log.configure((world.config = { ...world.config, cleanupPolicy: ["compact", "delete"] }));
    await world.run(world.directory.cleaner.compact(world.log));
    expect(world.disk.exists(`${world.segments[0]}.deleted`)).toBe(true);
    return world;
  }

  test("the loss of the new segment is found", async () => {
    const world = await compacted();
    (world.disk = world.disk.kill()).remove(world.segments[0]!);
    await expect(world.start()).rejects.toThrow("offsets 0 to 15");
  });

  test("a kill during its deletion is no damage", async () => {
    const world = await compacted();
    const states: LivedDirectory[] = [];
    world.disk.plan = () => {
      states.push(world.on(world.disk.kill()));
      return "go";
    };
    world.log.deleteRecordsBefore(16 as never);
    await world.run(world.log.retention.enforce(NOW, world.log.stableOffset));
    expect([world.segments.length, states.length > 2]).toEqual([1, true]);
    for (const state of states) expect<number>((await state.start()).log.logEndOffset).toBe(24);
  });
});

test("a log whose file is put back opens again", async () => {
  const world = await threeSegments();
  await world.stop();
  const path = world.segments[1]!;
  const bytes = contentOf(world)[1]!;
  world.disk.remove(path);
  await expect(world.start()).rejects.toThrow(LogDamaged);
  (world.disk = world.disk.kill()).install(path, bytes);
  expect((await world.start()).stored).toEqual(world.records);
  expect(world.disk.list(world.folder)).not.toContain("millrace.damage");
});

describe("one flipped bit, which no checkpoint covers", () => {
  async function flipped() {
    const world = await threeSegments();
    world.disk = world.disk.crash({});
    flipIn(world, "<11>");
    await expect(world.start()).rejects.toThrow("00000000000000000008.log is damaged at offsets 10 to 11");
    return world;
  }

  test("costs one batch, wherever a power cut interrupts the salvage", async () => {
    const world = await flipped();
    const states: LivedDirectory[] = [];
    (world.disk = world.disk.kill()).plan = () => {
      states.push(world.on(world.disk.crash({})), world.on(world.disk.kill()));
      return "go";
    };
    const { keptIn, lost } = world.recover(true)[0]!.salvaged!;
    expect([lost, world.disk.list(keptIn!).length]).toEqual([[{ firstOffset: 10, lastOffset: 11 }], 1]);
    expect(states.length).toBeGreaterThan(20);
    for (const state of states) {
      state.recover(true);
      expect((await state.start()).stored).toEqual(without(world, 10, 11));
    }
  });

  test("leaves no stray directory behind while the disk is too full to set it aside", async () => {
    const world = await flipped();
    const { directory, disk } = world;
    const before = contentOf(world);
    disk.plan = ({ kind, path }) => (kind === "write" && /-stray\/.*log$/.test(path) ? "ENOSPC" : "go");
    await expect(world.run(directory.truncation.setAsideDamage("t", 0))).rejects.toThrow("ENOSPC");
    expect([contentOf(world), disk.list(DATA).filter((name) => name.endsWith("-stray"))]).toEqual([before, []]);
    disk.plan = () => "go";
    await world.run(directory.truncation.setAsideDamage("t", 0));
    expect(world.stored).toEqual(without(world, 10, 23));
  });

  test("is set aside with all later records before a replica fetches them again", async () => {
    const world = await flipped();
    const { directory, disk } = world;
    const later = contentOf(world).slice(1);
    await world.run(directory.truncation.setAsideDamage("t", 0));
    expect(world.stored).toEqual(without(world, 10, 23));
    const stray = `${DATA}/${disk.list(DATA).find((name) => name.endsWith("-stray"))}`;
    expect(
      disk
        .list(stray)
        .slice(0, 2)
        .map((name) => disk.readAll(`${stray}/${name}`)),
    ).toEqual(later);
  });
});

test.each([
  [true, false, ["second"]],
  [false, true, ["first"]],
  [false, null, ["first"]],
  [true, null, []],
])("a lost marker (abort: %p, next: %p) does not change a transaction's outcome", async (first, second, visible) => {
  const world = await new LivedDirectory("files").start();
  const transact = async (value: string, baseSequence: number, isAbort: boolean) => {
    appended(world.log, makeBatch([value], { producerId: 7, baseSequence, attributes: TRANSACTIONAL_BIT }));
    await appended(world.log, marker(7, 0, isAbort), "coordinator").settled;
  };
  await transact("first", 0, first);
  if (second !== null) await transact("second", 1, second);
  await appended(world.log, makeBatch(["plain"])).settled;
  await world.stop();
  flipIn(world, "first", 40);
  expect(world.recover(true)[0]!.salvaged!.lost).toEqual([{ firstOffset: 1, lastOffset: 1 }]);
  await world.start();
  expect(readSeen(world.log, "committed").map(({ value }) => value)).toEqual([...visible, "plain"]);
});

test("an abort that is lost with its transaction index does not become a commit", async () => {
  const world = await new LivedDirectory("files").start();
  const data = (baseSequence: number) =>
    makeBatch([`${baseSequence}`], { producerId: 7, baseSequence, attributes: TRANSACTIONAL_BIT });
  for (const batch of [data(0), marker(7, 0, true), data(1), marker(7, 0, false)]) {
    await world.log.roll();
    await appended(world.log, batch, "coordinator").settled;
  }
  await world.stop();
  const stem = world.segments[1]!.slice(0, -3);
  for (const kind of ["log", "index", "timeindex", "txnindex"]) world.disk.remove(stem + kind);
  expect(world.recover(true)[0]!.salvaged!.abortedTransactions).toEqual([0]);
  expect(readSeen((await world.start()).log, "committed").map(({ value }) => value)).toEqual(["1"]);
});

test("a transaction whose marker does not fit the gap is aborted and reported", async () => {
  const world = await new LivedDirectory("files").start();
  const data = (producerId: number) => makeBatch(["a"], { producerId, baseSequence: 0, attributes: TRANSACTIONAL_BIT });
  for (const batch of [data(7), data(8), marker(8, 0, true), marker(7, 0, false)]) {
    await world.log.roll();
    await appended(world.log, batch, "coordinator").settled;
  }
  await world.stop();
  const stem = world.segments[2]!.slice(0, -3);
  for (const kind of ["log", "index", "timeindex", "txnindex"]) world.disk.remove(stem + kind);
  expect(world.recover(true)[0]!.salvaged).toMatchObject({ abortedTransactions: [1, 0], undecidedTransactions: [] });
});

describe("a journal", () => {
  test("whose first sector is zeroed is reported, replayed from there on, and kept", async () => {
    const world = await new LivedDirectory("write-behind").start();
    await world.append(6);
    const disk = (world.disk = world.disk.kill());
    disk.install(`${DATA}/millrace.epoch`, Buffer.from("a claim to be whole"));
    disk.file(`${JOURNAL}/0`).write([new Uint8Array(512)], 0);
    expect(reports(world)).toEqual([expect.stringContaining(`${JOURNAL}/0 is damaged at bytes 0 to 4096`)]);
    expect(() => journaledRuns(disk, DATA)).toThrow("millrace recover");
    expect((await world.start()).stored).toEqual(world.records);
    expect(disk.list(DATA)).toContain("millrace.journal-damaged-1.0");
    expect(disk.list(DATA)).not.toContain("millrace.epoch");
  });

  test("that lost a block and its receipt leaves in doubt the logs without a later entry", async () => {
    const world = await new LivedDirectory("journal").start();
    const other = () => world.directory.openLog("u", 0, world.topicId, world.config);
    await world.append(2);
    for (let count = 0; count < 2; count++) await appended(other(), makeBatch(["u"])).settled;
    (world.disk = world.disk.crash({})).flip(`${JOURNAL}/0`, 200, 1);
    await expect(world.start()).rejects.toThrow("may lack offsets from 2 on");
    expect(readSeen(other())).toHaveLength(2);
    world.disk = world.disk.kill();
    expect(world.recover(true)).toMatchObject([
      { topic: "t", salvaged: { endOffset: 1_000_000_002, isEndUnknown: true } },
    ]);
    expect((await world.start()).stored).toEqual(without(world, 2, 3));
  });

  test("that is cut may have lost more blocks than its receipts list", async () => {
    const world = await new LivedDirectory("write-behind").start();
    const other = () => world.directory.openLog("u", 0, world.topicId, world.config);
    await world.append(2);
    for (let count = 0; count < 2; count++) await world.run(appended(other(), makeBatch(["u"])).settled);
    const receipts = world.disk.readAll(`${JOURNAL}/0.receipts`)!;
    const { durableBytes } = readReceipts(world.disk, `${JOURNAL}/0`)!;
    await world.append();
    (world.disk = world.disk.crash({})).install(`${JOURNAL}/0.receipts`, receipts);
    world.disk.file(`${JOURNAL}/0`).truncate(durableBytes - 4096);
    await expect(world.start()).rejects.toThrow("may lack offsets from 4 on");
  });

  test.each([1, 3, 8])("of an earlier release leaves %d batches of a replica's successor alone", async (batches) => {
    const world = await new LivedDirectory("journal").start();
    await world.append(6);
    const successor = await Object.assign(new LivedDirectory("files"), { sent: 111 }).start();
    await successor.append(batches);
    (successor.disk = successor.disk.kill()).install(`${JOURNAL}/0`, world.disk.readAll(`${JOURNAL}/0`)!);
    expect((await successor.start()).stored).toEqual(successor.records);
  });

  test("of an earlier release restores only the later of two lives", async () => {
    const first = await new LivedDirectory("journal").start();
    const second = await new LivedDirectory("journal").start();
    await first.append(6);
    await second.append();
    second.sent = 111;
    await second.append(2);
    const disk = (second.disk = second.disk.crash({}));
    const files = [first.disk, disk].map((each) => each.readAll(`${JOURNAL}/0`)!);
    disk.removeTree(JOURNAL);
    files.forEach((bytes, name) => disk.install(`${JOURNAL}/${name}`, bytes));
    expect((await second.start()).stored).toEqual(second.records);
  });
});
