/** Tests an observer's copy of the metadata log: only committed records are visible, even with disk faults. */
import { describe, expect, spyOn, test } from "bun:test";
import { encodeRaftBatch } from "../../../../engine/cluster/metadata/log/metadata_batch.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { createLogEnvironment } from "../../../../engine/storage/segment/log_environment.ts";
import { featureLevelRecord } from "../../../../engine/cluster/metadata/image_records.ts";
import { MetadataReplay } from "../../../../engine/cluster/metadata/log/metadata_replay.ts";
import { ControlType, encodeControlBatch, stampRaftBatch } from "../../../../engine/cluster/raft/log/raft_batch.ts";
import type { MetadataRecord } from "../../../../engine/cluster/metadata/records.ts";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { DataDirectoryError } from "../../../../engine/core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import { EMPTY_HISTORY } from "../../../../engine/cluster/raft/history/history.ts";
import { snapshotFileName } from "../../../../engine/cluster/raft/snapshots/snapshot_file.ts";
import { FollowedLog } from "../../../../engine/cluster/quorum/followed_log.ts";
import { contentOf, imageSnapshot } from "../../../support/images.ts";
import { DATA_DIR, NOW, codecs, crc32c, simulatedDisk } from "../../../support/log_harness.ts";
import {
  CountingRandom,
  METADATA_SETTINGS,
  RecordingLogger,
  TickingClock,
  afterKill,
  afterPowerCut,
  openMetadataLog,
} from "../../../support/store_harness.ts";

const set = (value: string): MetadataRecord => configRecord(4, "", "a", value);
const batch = (offset: number, epoch: number, ...records: MetadataRecord[]) =>
  stampRaftBatch(encodeRaftBatch(records, NOW, crc32c), offset, epoch as LeaderEpoch);
const FIRST = batch(0, 1, featureLevelRecord("metadata.version", 30), set("1"));

function open(disk: SimulatedDisk, cleanStop = false, settings = METADATA_SETTINGS) {
  const clock = new TickingClock(NOW);
  const environment = createLogEnvironment({ disk, clock, random: new CountingRandom(), codecs });
  const logger = new RecordingLogger();
  const told: (string | undefined)[] = [];
  const options = { environment, logger, dir: DATA_DIR, runEnd: cleanStop ? "clean" : "unknown", settings } as const;
  const log = new FollowedLog(options, (image, delta) =>
    told.push(`${image.configs(4, "").get("a")} ${[...delta.changedConfigs]}`),
  );
  return { clock, log, told, logger };
}

const at = (offset: number) => offset as Offset;
const end = (epoch: number, endOffset: number) => ({ epoch: epoch as LeaderEpoch, endOffset: at(endOffset) });

describe("followed metadata", () => {
  test("is seen once it is committed", () => {
    const { log, told } = open(simulatedDisk());
    expect([log.endOffset, log.lastEpoch]).toEqual([at(0), 0 as LeaderEpoch]);
    log.append(Buffer.concat([FIRST, batch(2, 1, set("2"))]));
    expect(log.endOffset).toBe(at(3));
    log.commitTo(at(0));
    expect(told).toEqual([]);
    log.commitTo(at(2));
    log.commitTo(at(2));
    log.commitTo(at(3));
    expect(told).toEqual(["1 4:", "2 4:"]);
  });

  test("can be read by followers before it is written", () => {
    const { log } = open(simulatedDisk());
    const second = batch(2, 1, set("2"));
    log.append(Buffer.concat([FIRST, second]));
    const read = (from: number, maxBytes: number) => [...(log.read(at(from), maxBytes) as Uint8Array)];
    expect([read(0, 1), read(0, 10_000), read(2, 10_000)]).toEqual([[...FIRST], [...FIRST, ...second], [...second]]);
  });

  test("of a transaction is seen when that has ended", () => {
    const { log, told } = open(simulatedDisk());
    log.append(FIRST);
    log.append(batch(2, 1, { kind: "beginTransaction", version: 0, value: { name: null } }, set("2")));
    log.commitTo(at(4));
    expect(told).toEqual(["1 4:"]);
    log.append(batch(4, 1, { kind: "endTransaction", version: 0, value: {} }));
    log.commitTo(at(5));
    expect(told).toEqual(["1 4:", "2 4:"]);
  });

  test("that was not committed gives way to another leader's, also on the disk", async () => {
    const disk = simulatedDisk();
    const { log, told } = open(disk);
    log.append(FIRST);
    log.append(batch(2, 2, set("lost")));
    log.append(batch(3, 3, set("lost, too")));
    log.commitTo(at(2));
    await log.truncateAt(end(1, 2));
    expect([log.endOffset, log.lastEpoch]).toEqual([at(2), 1 as LeaderEpoch]);
    log.append(batch(2, 4, set("2")));
    log.commitTo(at(3));
    expect(told).toEqual(["1 4:", "2 4:"]);
    await log.close();
    const again = open(disk, true);
    again.log.commitTo(at(3));
    expect(again.told).toEqual(["2 4:"]);
    await expect(again.log.truncateAt(end(1, 2))).rejects.toThrow("the leader lacks the committed offsets 2 to 2");
  });

  test("is there after a kill, and what a power cut took is fetched again", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    log.append(FIRST);
    await Bun.sleep(0); // the end of the tick
    log.append(batch(2, 1, set("2")));
    await Bun.sleep(0);
    const killed = open(afterKill(disk));
    expect([killed.log.endOffset, killed.told]).toEqual([at(3), []]); // who knows whether it is committed
    killed.log.commitTo(at(3));
    expect(killed.told).toEqual(["2 4:"]);
    const cut = open(afterPowerCut(disk));
    expect(cut.log.endOffset).toBe(at(2));
    cut.log.append(batch(2, 1, set("2")));
    cut.log.commitTo(at(3));
    expect(cut.told).toEqual(["2 4:"]);
  });

  test("decodes a large snapshot in several turns, and shows none of it before the last", async () => {
    const other = open(simulatedDisk()).log;
    const large = (index: number) => batch(2 + index, 1, configRecord(4, "", `key${index}`, "x".repeat(30_000)));
    other.append(Buffer.concat([FIRST, ...Array.from({ length: 30 }, (_, index) => large(index))]));
    other.commitTo(at(32));
    const id = { endOffset: at(32), epoch: 1 as LeaderEpoch };
    const bytes = imageSnapshot({ image: other.image, controls: [] }, id, NOW, crc32c);

    const { clock, log, told } = open(simulatedDisk());
    let nowMs: number = clock.monotonicMs();
    spyOn(clock, "monotonicMs").mockImplementation(() => (nowMs += 5) as never);
    const toldByTurn: number[] = [];
    spyOn(clock, "atEndOfTick").mockImplementation((next) => {
      toldByTurn.push(told.length);
      queueMicrotask(next);
    });
    await log.beginWith(id, bytes);
    expect(toldByTurn.filter((count) => count === 0).length).toBeGreaterThan(10);
    expect(log.image.configs(4, "").size).toBe(31);
  });

  test("goes on from the leader's snapshot, and tells what changed", async () => {
    const other = open(simulatedDisk()).log;
    other.append(Buffer.concat([FIRST, batch(2, 1, set("2")), batch(3, 2, set("3"))]));
    other.commitTo(at(4));
    const id = { endOffset: at(4), epoch: 2 as LeaderEpoch };
    const bytes = imageSnapshot({ image: other.image, controls: [] }, id, NOW, crc32c);

    const disk = simulatedDisk();
    const { log, told } = open(disk);
    log.append(FIRST);
    log.commitTo(at(2));
    await expect(log.beginWith(id, bytes.subarray(0, -1))).rejects.toThrow(DataDirectoryError);
    await log.beginWith(id, bytes);
    expect([log.endOffset, log.lastEpoch]).toEqual([at(4), 2 as LeaderEpoch]);
    log.append(batch(4, 2, set("4")));
    log.commitTo(at(5));
    expect(told).toEqual(["1 4:", "3 4:", "4 4:"]);
    await log.close();
    const again = open(disk, true).log;
    again.commitTo(at(5));
    expect(contentOf(again.image)).toEqual(contentOf(log.image));
  });

  test("is no node's own: who opens the directory alone is told whose it is", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    expect(log.noteLeader(100, 1, [])).toBe(false);
    log.append(FIRST);
    expect(log.noteLeader(100, 1, [101])).toBe(true);
    await log.close();
    expect(() => openMetadataLog(disk)).toThrow("belongs to a quorum of controllers 101, 100");
  });

  test("can be closed after a cut that the disk refused", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    log.append(Buffer.concat([FIRST, batch(2, 2, set("lost"))]));
    await log.flush();
    disk.plan = () => "ENOSPC";
    await log.truncateAt(end(1, 2));
    expect(await log.close()).toBe(false);
  });

  test("is truncated by the epochs of the records in memory when the disk has failed", async () => {
    const disk = simulatedDisk();
    const { log, told } = open(disk);
    log.append(FIRST);
    await log.flush();
    disk.plan = () => "ENOSPC";
    log.append(batch(2, 3, set("2")));
    await expect(log.flush()).rejects.toThrow("ENOSPC");
    log.commitTo(at(3));
    log.append(batch(3, 4, set("never committed")));
    await log.truncateAt(end(3, 6));
    expect([log.endOffset, log.lastEpoch]).toEqual([at(3), 3 as LeaderEpoch]);
    log.append(batch(3, 3, set("3")));
    log.commitTo(at(4));
    expect(told).toEqual(["2 4:", "3 4:"]);
  });

  test("closes cleanly after the disk was full for a while, and opens with what was written", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    log.append(FIRST);
    await log.flush();
    disk.plan = ({ kind }) => (kind === "write" ? "ENOSPC" : "go");
    log.append(batch(2, 1, set("2")));
    await expect(log.flush()).rejects.toThrow("ENOSPC");
    disk.plan = () => "go";
    log.commitTo(at(3));
    expect(await log.close()).toBe(true);
    expect(open(afterPowerCut(disk), true).log.endOffset).toBe(at(2));
  });

  test("writes committed records again whose fsync has failed, although they are below its commit mark", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    log.append(FIRST);
    await log.flush();
    log.append(batch(2, 1, set("x".repeat(20_000))));
    log.commitTo(at(3));
    await log.history.close();
    disk.plan = ({ kind, path }) => (kind === "sync" && path.endsWith(".log") ? "EIO" : "go");
    await expect(log.flush()).rejects.toThrow("EIO");
    const restarted = disk.kill();
    await open(restarted).log.flush();
    expect(open(afterPowerCut(restarted)).log.endOffset).toBe(at(3));
  });

  test("writes records again whose fsync has failed, although a snapshot has them", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk, false, { ...METADATA_SETTINGS, snapshotBytes: 1 });
    const records = Buffer.concat([FIRST, batch(2, 1, set("x".repeat(20_000)))]);
    log.append(FIRST);
    await log.flush();
    log.append(records.subarray(FIRST.length));
    log.commitTo(at(3));
    while (log.snapshots.length === 0) await Bun.sleep(1);
    await log.history.close();
    disk.plan = ({ kind, path }) => (kind === "sync" && path.endsWith(".log") ? "EIO" : "go");
    await expect(log.flush()).rejects.toThrow("EIO");
    const restarted = disk.kill();
    await open(restarted).log.flush();
    const stored = afterPowerCut(restarted).readAll(`${DATA_DIR}/__cluster_metadata-0/${"0".repeat(20)}.log`)!;
    expect(records.equals(stored.subarray(0, records.length))).toBe(true);
  });

  test("is closed only when the note of its leader is stored", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    log.append(FIRST);
    let isStored = false;
    const storing = Bun.sleep(20).then(() => void (isStored = true));
    spyOn(disk, "replaceFileLater").mockReturnValueOnce(storing);
    log.noteLeader(100, 1, [101]);
    await log.close();
    expect(isStored).toBe(true);
  });

  test("keeps its latest voters when a listener asks for them in the middle of a commit", () => {
    const { log } = open(simulatedDisk());
    const voters = { type: ControlType.KRAFT_VOTERS, value: Uint8Array.of(7) };
    log.append(Buffer.concat([FIRST, stampRaftBatch(encodeControlBatch([voters], NOW, crc32c), 2, 1 as LeaderEpoch)]));
    const { take } = MetadataReplay.prototype;
    const seen: number[] = [];
    using _take = spyOn(MetadataReplay.prototype, "take").mockImplementation(function (this: MetadataReplay, read) {
      seen.push(log.controls.length);
      take.call(this, read);
    });
    log.commitTo(at(3));
    expect([seen, log.controls.length]).toEqual([[1, 1], 1]);
  });

  test("is followed in memory when the disk fails, and says so", async () => {
    const disk = simulatedDisk();
    const { log, logger, told } = open(disk);
    disk.plan = (point) => (point.kind === "write" ? "EIO" : "go");
    log.append(FIRST);
    await Bun.sleep(0);
    log.append(batch(2, 1, set("2")));
    log.commitTo(at(3));
    expect(told).toEqual(["2 4:"]);
    expect(logger.lines.filter((line) => line.includes("kept in memory only"))).toHaveLength(1);
    expect(await log.close()).toBe(false);
  });
});

describe("a snapshot", () => {
  /** The log takes a snapshot after each commit and retains nothing else. */
  const EAGER = { ...METADATA_SETTINGS, snapshotBytes: 1, retentionBytes: 1 };
  const ID = { endOffset: at(4), epoch: 2 as LeaderEpoch };

  function leadersSnapshot(): Uint8Array {
    const { log } = open(simulatedDisk());
    log.append(Buffer.concat([FIRST, batch(2, 1, set("2")), batch(3, 2, set("3"))]));
    log.commitTo(at(4));
    return imageSnapshot({ image: log.image, controls: [] }, ID, NOW, crc32c);
  }

  async function withSnapshot(disk: SimulatedDisk): Promise<FollowedLog> {
    const { log } = open(disk, false, EAGER);
    log.append(FIRST);
    log.commitTo(at(2));
    await Bun.sleep(0);
    expect(log.snapshots).toHaveLength(1);
    return log;
  }

  test("that is installed in memory only leaves the files of a log that can be opened", async () => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    log.append(Buffer.concat([FIRST, batch(2, 1, set("never committed"))]));
    log.commitTo(at(2));
    await log.flush();
    disk.plan = ({ path }) => (path.endsWith(".log") ? "ENOSPC" : "go");
    log.append(batch(3, 1, set("never written")));
    await Bun.sleep(0);
    disk.plan = () => "go";
    await expect(log.flush()).rejects.toThrow("ENOSPC");
    await log.truncateAt(end(1, 2));
    const spans = [
      { epoch: 1, startOffset: 0, endOffset: 2, stamp: 0, voterIds: [] },
      { epoch: 2, startOffset: 2, endOffset: 4, stamp: 0, voterIds: [] },
    ];
    await log.beginWith(ID, leadersSnapshot(), { ...EMPTY_HISTORY, committed: spans });
    expect(await log.close()).toBe(true);
    const again = open(disk, true).log;
    expect(again.history.committedOffset).toBeLessThanOrEqual(2);
  });

  test("of records that the log has not written deletes nothing", async () => {
    const disk = simulatedDisk();
    const log = await withSnapshot(disk);
    disk.plan = ({ path }) => (path.endsWith(".log") ? "ENOSPC" : "go");
    log.append(batch(2, 1, set("2")));
    log.commitTo(at(3));
    await Bun.sleep(0);
    expect(log.snapshots).toHaveLength(2);
    expect(open(afterKill(disk)).log.endOffset).toBe(at(3));
  });

  test("that is being written while the log is cut leaves the files that others are offered", async () => {
    const disk = simulatedDisk();
    const log = await withSnapshot(disk);
    log.append(Buffer.concat([batch(2, 1, set("2")), batch(3, 1, set("lost"))]));
    await log.flush();
    disk.holdSyncs = true;
    log.commitTo(at(3));
    await Bun.sleep(0);
    disk.holdSyncs = false;
    const cut = log.truncateAt(end(1, 3));
    await Bun.sleep(0);
    disk.releaseSyncs();
    await cut;
    await Bun.sleep(0);
    expect(log.snapshots.map((id) => id.endOffset)).toEqual([at(3)]);
    const id = log.snapshots[0]!;
    disk.chill(`${log.folder}/${snapshotFileName(id)}`);
    expect([(await log.readSnapshot(id, 0, 1))?.bytes.length, disk.coldReads]).toEqual([1, 0]);
  });

  test.each([4, 5])("of the leader replaces another history up to %d, whenever the process dies", async (count) => {
    const disk = simulatedDisk();
    const { log } = open(disk);
    log.append(FIRST);
    for (let offset = 2; offset < count; offset++) log.append(batch(offset, 1, set("of nobody")));
    await log.flush();
    const left: SimulatedDisk[] = [];
    disk.plan = () => {
      left.push(disk.kill(), disk.crash({}));
      return "go";
    };
    await log.beginWith(ID, leadersSnapshot());
    const having = left.map((each) => open(each).log).filter(({ snapshots }) => snapshots.length > 0);
    expect(having.length).toBeGreaterThan(2);
    for (const again of having)
      expect([again.startOffset, again.endOffset, again.lastEpoch]).toEqual([at(4), at(4), ID.epoch]);
  });
});

test("no snapshot below the log's start is counted, though the disk would not remove it", async () => {
  const disk = simulatedDisk();
  const { log } = open(disk, false, { ...METADATA_SETTINGS, snapshotBytes: 1, retentionBytes: 1 });
  disk.plan = ({ path }) => (path.endsWith(".checkpoint") && disk.exists(path) ? "ENOSPC" : "go");
  for (const bytes of [FIRST, batch(2, 2, set("2"))]) {
    log.append(bytes);
    await log.flush();
    log.commitTo(log.endOffset);
    while (log.snapshots.at(-1)?.endOffset !== log.endOffset) await new Promise((resolve) => setImmediate(resolve));
  }
  expect(log.startOffset).toBe(at(3));
  expect(log.snapshots).toMatchObject([{ endOffset: 3, epoch: 2 }]);
});
