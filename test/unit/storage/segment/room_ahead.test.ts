/** Room behind the batches: the policy by itself, then what a log asks of its file. */
import { describe, expect, test } from "bun:test";
import type { DiskFile, Reservation } from "../../../../engine/io/disk.ts";
import { runNow } from "../../../../engine/io/file_steps.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { RoomAhead } from "../../../../engine/storage/segment/room_ahead.ts";
import { appended, batchOfSize, openLog, simulatedDisk, verifyAfterEach } from "../../../support/log_harness.ts";

verifyAfterEach();

const MIB = 1 << 20;

/** Grows a file by `step` up to `end`; returns up to where room was asked for, each time. */
function grow(end: number, step: number, segmentBytes: number, answer: () => Reservation = () => "made"): number[] {
  const asked: number[] = [];
  const file = {
    reserveSoon: (from: number, length: number) => {
      asked.push(from + length);
      return answer();
    },
  } as unknown as DiskFile;
  const room = new RoomAhead(0);
  for (let at = 0; at < end; at += step) runNow(room.prepare(file, at, at + step, segmentBytes));
  return asked;
}

describe("how much room", () => {
  test("none for a file of less than a MiB", () => {
    expect(grow(MIB, MIB - 1, 64 * MIB)[0]).toBe(4 * MIB);
    expect(grow(MIB - 1, MIB - 1, 64 * MIB)).toEqual([]);
  });

  test("twice what the file holds, a little early, within its segment", () => {
    expect(grow(60 * MIB, MIB, 64 * MIB).map((end) => end / MIB)).toEqual([2, 4, 8, 16, 32, 64]);
  });

  test("in steps of 64 MiB at most", () => {
    expect(grow(230 * MIB, MIB, 300 * MIB).map((end) => end / MIB)).toEqual([2, 4, 8, 16, 32, 64, 128, 192, 256, 300]);
  });

  test("what cannot be reserved now is asked for with the next write", () => {
    const answers: Reservation[] = ["later", "later", "made"];
    const asked = grow(1.5 * MIB, MIB / 4, 64 * MIB, () => answers.shift()!);
    expect(asked.map((end) => end / MIB)).toEqual([2, 2, 2]);
  });

  test("a file that is refused any asks again a step later", () => {
    expect(grow(7 * MIB, MIB, 64 * MIB, () => "none").map((end) => end / MIB)).toEqual([2, 4, 8, 16]);
  });
});

test("a file that was large already may have room from before a crash: it is given back, too", () => {
  expect(new RoomAhead(2 * MIB).isBehind(3 * MIB)).toBe(true);
  expect(new RoomAhead(1000).isBehind(1000)).toBe(false);
});

describe("a log", () => {
  /** Notes what is reserved and given back. */
  function watched(disk: SimulatedDisk): string[] {
    const calls: string[] = [];
    const open = disk.file.bind(disk);
    disk.file = (path) => {
      const file = open(path);
      const { release, reserveSoon } = file;
      file.reserveSoon = (end, length) => {
        calls.push("reserve");
        return reserveSoon.call(file, end, length);
      };
      file.release = (end) => {
        calls.push("release");
        return release.call(file, end);
      };
      return file;
    };
    return calls;
  }

  test("in mode os reserves room for a large file, and gives it back when it rolls", async () => {
    const disk = simulatedDisk();
    const calls = watched(disk);
    const { log } = openLog({ disk, config: { flushMode: "os" } });
    for (let index = 0; index < 3; index++) await appended(log, batchOfSize(MIB / 2)).settled;
    expect(calls).toEqual(["reserve"]);
    log.roll();
    expect(calls).toEqual(["reserve", "release"]);
    await log.close();
  });

  test("reserves nothing while the segment before is on its way to the device", async () => {
    const disk = simulatedDisk();
    const calls = watched(disk);
    const { log } = openLog({ disk, config: { flushMode: "os" } });
    await appended(log, batchOfSize(MIB / 2)).settled;
    disk.holdSyncs = true;
    await log.roll();
    for (let index = 0; index < 3; index++) await appended(log, batchOfSize(MIB / 2)).settled;
    expect(calls).toEqual([]);
    disk.holdSyncs = false;
    disk.releaseSyncs();
    await log.flush();
    await appended(log, batchOfSize(MIB / 2)).settled;
    expect(calls).toEqual(["reserve"]);
    await log.close();
  });

  test("in mode commit its file has grown already", async () => {
    const disk = simulatedDisk();
    const calls = watched(disk);
    const { log, clock } = openLog({ disk });
    for (let index = 0; index < 3; index++) {
      const last = appended(log, batchOfSize(MIB / 2));
      clock.endTick();
      await last.settled;
    }
    await log.close();
    expect(calls).toEqual([]);
  });
});
