/**
 * What the journal may forget and what not: each test ends with a power cut at the worst moment for a fault or
 * a cut that came before it.
 */
import { describe, expect, test } from "bun:test";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import { JOURNAL_DIRECTORY } from "../../../../engine/storage/log/directory_names.ts";
import { GroupCommit } from "../../../../engine/storage/log/write/group_commit.ts";
import { WriteQueue } from "../../../../engine/storage/log/write/write_queue.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import { segmentSettings } from "../../../../engine/storage/log/log_segments.ts";
import { ActiveSegment } from "../../../../engine/storage/segment/active_segment.ts";
import { TailedFile } from "../../../../engine/storage/segment/segment_file.ts";
import { Backlog } from "../../../../engine/storage/segment/backlog.ts";
import { Journal } from "../../../../engine/storage/journal/journal.ts";
import { replayJournal } from "../../../../engine/storage/journal/journal_replay.ts";
import { synced } from "../../../../engine/storage/segment/syncer.ts";
import type { JournalNote, JournaledLog, Reached, Syncer } from "../../../../engine/storage/segment/syncer.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { DATA, formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import {
  EAGER_JOURNAL,
  NOW,
  TOPIC_ID,
  appended,
  batchOfSize,
  codecs,
  makeBatch,
  microtasks,
  noRandom,
  outcomeOf,
  readValues,
} from "../../../support/log_harness.ts";
import { hasJournalEntries } from "../../../support/journal_entries.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const JOURNAL = `${DATA}/${JOURNAL_DIRECTORY}`;
const FIRST_LOG = "00000000000000000000.log";
const COMMIT = { flushMode: "commit" } as const;

/** A file that grows by a byte at a time, and what its log would do about it. */
class Tail implements JournaledLog {
  readonly topicId = TOPIC_ID;
  readonly failure = null;
  journalNote: JournalNote | null = null;
  readonly #file;
  readonly #batches;
  #size = 0;
  /** What the next settlings wait for, once their sync has ended. */
  readonly gates: Promise<void>[] = [];

  constructor(disk: SimulatedDisk, name: string) {
    disk.install(`${DATA}/${name}-0/${FIRST_LOG}`, new Uint8Array(0));
    this.#file = disk.file(`${DATA}/${name}-0/${FIRST_LOG}`);
    this.#batches = new TailedFile(this.#file);
  }

  append(journal: Journal): Promise<Reached> {
    const from = this.#size++;
    const pieces = [Uint8Array.of(this.#size)];
    this.#file.write(pieces, from);
    const tail = { log: this, file: this.#batches, from, to: this.#size, endOffset: 0 };
    return synced(journal, { files: new Set([this.#file]), directories: [], tail });
  }

  async settle(): Promise<void> {
    const gate = this.gates.shift();
    await this.#file.sync();
    await gate;
  }

  bytesOn(disk: SimulatedDisk): number[] {
    return [...disk.readAll(this.#file.path)!];
  }
}

/** Two blocks fill one file of the journal, unless it may grow. */
function smallJournal(disk: SimulatedDisk, fileBytesMax = 8192): Journal {
  const sizes = { entryBytesMax: 100, fileBytes: 8192, fileBytesMax };
  const settings = { sharingLogsMin: 1, sharedSyncsMin: 0, ...sizes };
  return new Journal({ disk, dir: DATA, clock: new ManualClock(NOW), random: noRandom, settings });
}

describe("a file of the journal is not made void", () => {
  test("beside a settling that a fault elsewhere left behind", async () => {
    const disk = new SimulatedDisk();
    const journal = smallJournal(disk);
    const [failing, slow, other] = ["failing", "slow", "other"].map((name) => new Tail(disk, name));
    await Promise.all([failing!.append(journal), slow!.append(journal)]);
    await other!.append(journal);
    const late = Promise.withResolvers<void>();
    failing!.gates.push(Promise.reject(new DiskFault("open", "failing", "ENFILE")));
    slow!.gates.push(late.promise);
    await other!.append(journal); // the first file settles from here on
    await microtasks();
    await other!.append(journal);

    const pending = [other!.append(journal)]; // wants the first file again
    await microtasks();
    pending.push(slow!.append(journal));
    await microtasks();
    late.resolve();
    await Promise.all(pending);
    for (let round = 0; round < 3; round++) await other!.append(journal);
    await microtasks();

    const after = disk.crash({});
    replayJournal(after, DATA);
    expect(slow!.bytesOn(after)).toEqual([1, 2]);
  });

  test("when a log of it failed before its file was synced", async () => {
    const answers: Promise<Reached>[] = [
      Promise.resolve("journal"),
      Promise.reject(new DiskFault("open", "t", "ENFILE")),
    ];
    const syncer: Syncer = {
      sync: (_, waiter) => {
        const answer = answers.shift() ?? Promise.resolve();
        answer.then((reached) => waiter.synced(reached), (error: Error) => waiter.syncFailed(error));
      },
      release: () => {},
      retire: async () => {},
      close: async () => {},
      stop: () => {},
    };
    const zero = 0 as Offset;
    const queue = new WriteQueue(new Backlog(), zero, zero);
    const options = { syncer, topicId: TOPIC_ID, queue, recoveryPoint: zero, usesJournal: true };
    const commit = new GroupCommit({ ...options, onSynced() {}, onFailed() {} });
    const segment = ActiveSegment.plan(formattedDisk(), `${DATA}/t-0`, zero, segmentSettings(LOG_CONFIG_DEFAULTS), NOW);
    const write = (end: number) => {
      commit.wrote(segment, end as Offset, end - 1, end);
      return commit.flush();
    };
    await write(1);
    expect(await outcomeOf(write(2))).toBeInstanceOf(DiskFault);
    expect(await outcomeOf(commit.settle())).toBeInstanceOf(DiskFault);
  });
});

test("nobody waits for logs that are slow to catch up, until the other file has grown as far as it may", async () => {
  const disk = new SimulatedDisk();
  const journal = smallJournal(disk, 16_384);
  const [slow, other] = ["slow", "other"].map((name) => new Tail(disk, name));
  const late = Promise.withResolvers<void>();
  slow!.gates.push(late.promise);
  for (let block = 0; block < 2; block++) await slow!.append(journal);
  for (let block = 0; block < 4; block++) await other!.append(journal); // in the other file
  const waiting = other!.append(journal);
  expect(await outcomeOf(waiting)).toBe("pending");
  const after = disk.crash({});
  replayJournal(after, DATA);
  expect(slow!.bytesOn(after)).toEqual([1, 2]);
  expect(other!.bytesOn(after).slice(0, 4)).toEqual([1, 2, 3, 4]);
  late.resolve();
  await waiting;
  for (let block = 0; block < 4; block++) await slow!.append(journal);
  const last = disk.crash({});
  replayJournal(last, DATA);
  expect([slow!.bytesOn(last), other!.bytesOn(last)]).toEqual([[1, 2, 3, 4, 5, 6], [1, 2, 3, 4, 5]]);
});

test("offsets do not start over when all that the journal had of a log has expired", async () => {
  const disk = formattedDisk();
  const opened = openDirectory({ disk, journal: EAGER_JOURNAL });
  const log = opened.log("t", 0, { ...COMMIT, retentionMs: 1_000 as TimestampMs });
  for (const value of ["in the file", "in the journal"]) {
    const { settled } = appended(log, makeBatch([value]));
    opened.clock.endTick();
    await settled;
  }
  expect(await log.retention.enforce((NOW + 10_000) as TimestampMs, log.stableOffset)).toBe(1);
  for (let look = 0; look < 10 && hasJournalEntries(disk); look++) {
    opened.clock.advance(1_000);
    await microtasks();
  }
  expect(hasJournalEntries(disk)).toBe(false);
  const again = openDirectory({ disk: disk.crash({}), journal: EAGER_JOURNAL });
  expect(again.log("t", 0, COMMIT).logEndOffset).toBe(2 as Offset);
});

test("a block that failed is not replayed once the journal was retired", async () => {
  const disk = new SimulatedDisk();
  const journal = smallJournal(disk);
  const tail = new Tail(disk, "t");
  // Half of the write is done, and the block is shorter than that.
  disk.plan = ({ kind, path }) => (kind === "write" && path === `${JOURNAL}/0` ? "ENOSPC" : "go");
  expect(await tail.append(journal)).toBeUndefined();
  disk.plan = null;
  await journal.retire();
  expect(replayJournal(disk.kill(), DATA)?.entries).toBe(0);
});

test("what is left of a journal that could not be made is gone after a clean stop: Kafka would not start", async () => {
  const disk = new SimulatedDisk();
  const journal = smallJournal(disk);
  const tail = new Tail(disk, "t");
  disk.plan = ({ path }) => (path === `${JOURNAL}/1` ? "ENOSPC" : "go");
  expect(await tail.append(journal)).toBeUndefined();
  expect(disk.exists(JOURNAL)).toBe(true);
  await journal.close();
  expect(disk.exists(JOURNAL)).toBe(false);
});

test("a replay writes what it finds, too: pages whose write-back failed are clean, and read as if they were stored", async () => {
  const disk = new SimulatedDisk();
  const tail = new Tail(disk, "t");
  await tail.append(smallJournal(disk));
  const path = `${DATA}/t-0/${FIRST_LOG}`;
  disk.plan = () => "EIO";
  expect(() => disk.file(path).syncNow()).toThrow("EIO");
  const killed = disk.kill();
  expect(killed.hasUnwrittenBytes(path)).toBe(true);
  expect(replayJournal(killed, DATA)).toEqual({ entries: 1, restoredBytes: 0, skippedEntries: 0, ends: expect.any(Map) });
  expect(killed.crash({}).readAll(path)).toEqual(disk.readAll(path));
});

describe("batches that were cut off do not come back behind one that only the journal has", () => {
  test("after a recovery", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk, journal: EAGER_JOURNAL });
    const { settled } = appended(first.log("t", 0, COMMIT), makeBatch(["kept"]));
    first.clock.endTick();
    await settled;
    expect(await first.directory.close()).toBe(true);

    const second = openDirectory({ disk, journal: EAGER_JOURNAL });
    const log = second.log("t", 0, COMMIT);
    const torn = makeBatch(["torn"]);
    const position = log.activeBytes;
    for (const batch of [torn, makeBatch(["lost"])]) appended(log, batch);
    log.writeStaged();
    const afterFirstCut = disk.kill();
    afterFirstCut.flip(`${DATA}/t-0/${FIRST_LOG}`, position + torn.length - 1, 0xff);
    afterFirstCut.removeTree(JOURNAL);
    afterFirstCut.settle();

    const third = openDirectory({ disk: afterFirstCut, journal: EAGER_JOURNAL });
    const again = third.log("t", 0, COMMIT);
    expect(readValues(again)).toEqual(["kept"]);
    const { settled: acknowledged } = appended(again, makeBatch(["next"]));
    third.clock.endTick();
    await acknowledged;

    const last = openDirectory({ disk: afterFirstCut.crash({}), journal: EAGER_JOURNAL });
    expect(readValues(last.log("t", 0, COMMIT))).toEqual(["kept", "next"]);
  });

  test("after a write that failed", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk, journal: EAGER_JOURNAL });
    const log = opened.log("t", 0, COMMIT);
    const write = (...batches: Uint8Array[]) => {
      const pending = batches.map((batch) => appended(log, batch).settled);
      opened.clock.endTick();
      return Promise.all(pending);
    };
    await write(makeBatch(["kept"]));
    await write(makeBatch(["with"]));
    const path = `${DATA}/t-0/${FIRST_LOG}`;
    disk.plan = (point) => (point.kind === "write" && point.path === path ? "ENOSPC" : "go");
    expect(await outcomeOf(write(makeBatch(["torn"]), makeBatch(["lost"]), batchOfSize(600)))).toBeInstanceOf(Error);
    disk.plan = null;
    await write(makeBatch(["next"]));

    // The file as it was between the failed write and the cut; the journal whole.
    const after = disk.crash({
      sector: (state) => (state.path === path ? state.versions - 3 : true),
      size: (state) => (state.path === path ? state.sizes.indexOf(Math.max(...state.sizes)) : true),
    });
    const last = openDirectory({ disk: after, journal: EAGER_JOURNAL });
    expect(readValues(last.log("t", 0, COMMIT))).toEqual(["kept", "with", "next"]);
  });
});

test("a hole may show until the log is recovered: above all that was acknowledged, and closed from then on", async () => {
  const disk = formattedDisk();
  const opened = openDirectory({ disk, journal: EAGER_JOURNAL });
  const log = opened.log("t", 0, COMMIT);
  for (const value of ["in the file", "in the journal"]) {
    const { settled } = appended(log, makeBatch([value]));
    opened.clock.endTick();
    await settled;
  }
  disk.holdSyncs = true;
  appended(log, makeBatch(["nowhere"]));
  log.roll();
  appended(log, makeBatch(["in the next segment"]));
  opened.clock.endTick();

  // Only the second segment reached the device: a file system writes back in the order that it likes.
  const isNew = ({ path }: { path: string }) => !path.endsWith(FIRST_LOG);
  const after = disk.crash({ name: () => true, sector: isNew, size: isNew });
  const again = openDirectory({ disk: after, journal: EAGER_JOURNAL });
  const found = () => checkDirectory(after, DATA, { codecs }).map(({ severity, message }) => `${severity}: ${message}`);
  const errors = () => found().filter((line) => line.startsWith("error"));
  const hole = "warning: segment starts at 3, the one before ends at 2: removed by the next start, with all that follow";
  expect(found()).toContain(hole);
  expect(errors()).toEqual([]);
  expect(readValues(again.log("t", 0, COMMIT))).toEqual(["in the file", "in the journal"]);
  expect(found()).not.toContain(hole);
  expect(errors()).toEqual([]);
});
