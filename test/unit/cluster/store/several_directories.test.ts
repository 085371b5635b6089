/** One node on several data directories, each on a disk of its own. */
import { describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import type { Logger } from "../../../../engine/io/logger.ts";
import { formatFurther } from "../../../../engine/cluster/metadata/log/format.ts";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { DataDirectoryError, DiskFault } from "../../../../engine/core/model/errors.ts";
import type { Store } from "../../../../engine/cluster/store/store.ts";
import { NOW } from "../../../support/log_harness.ts";
import {
  CountingRandom,
  RecordingLogger,
  TickingClock,
  afterKill,
  afterPowerCut,
  append,
  createTopics,
  openStore,
  topic,
  valuesOf,
} from "../../../support/store_harness.ts";

const DIRS = ["/a", "/b", "/c"];

const newDisks = (count: number) => Array.from({ length: count }, () => new SimulatedDisk());

/** Gives each start fresh ids. `openOn` puts `/a` on the first disk, `/b` on the second, and so on. */
let starts = 0;
function openOn(
  disks: readonly SimulatedDisk[],
  dirs: readonly string[] = DIRS,
  logger: Logger = SILENT_LOGGER,
): Promise<Store> {
  const [first, ...others] = disks.map((disk, at) => ({ disk, dir: dirs[at]! }));
  return openStore({ ...first!, others, logger, firstId: 1 + 1000 * starts++ });
}

const foldersOf = (disk: SimulatedDisk, dir: string) => disk.list(dir).filter((name) => /^t\d*-\d+$/.test(name));

/** The directory ids of a topic's partitions, as the metadata has them. */
const placesOf = (store: Store, name: string) =>
  store.image.topic(name)!.partitions.map(({ directories }) => directories[0]);

async function fill(store: Store, name: string): Promise<void> {
  for (const [index] of store.image.topic(name)!.partitions.entries()) {
    await append(store.partitions.find(name, index)!, `${name}-${index}`);
  }
}

function expectFilled(store: Store, name: string): void {
  for (const [index] of store.image.topic(name)!.partitions.entries()) {
    expect(valuesOf(store.partitions.find(name, index)!)).toEqual([`${name}-${index}`]);
  }
}

async function refusal(opening: Promise<Store>): Promise<string> {
  const error = await opening.then(
    () => null,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(DataDirectoryError);
  return (error as Error).message;
}

describe("placing", () => {
  test("new partitions go where the fewest are, and the metadata says where", async () => {
    const disks = newDisks(3);
    const store = await openOn(disks);
    await createTopics(store, topic("t", 4), topic("t2", 2));
    await createTopics(store, topic("t3", 3));
    const counts = Map.groupBy(
      ["t", "t2", "t3"].flatMap((name) => placesOf(store, name)),
      (id) => id,
    );
    expect(Array.from(counts.values(), ({ length }) => length)).toEqual([3, 3, 3]);
    expect([...counts.keys()].sort()).toEqual([...store.image.brokers.get(1)!.logDirs].sort());
    for (const name of ["t", "t2", "t3"]) await fill(store, name);
    expect(disks.map((disk, at) => foldersOf(disk, DIRS[at]!).length)).toEqual([3, 3, 3]);
    await store.close();
  });

  test("what has no folder yet goes where the metadata said, after a start too", async () => {
    const disks = newDisks(2);
    const store = await openOn(disks);
    await createTopics(store, topic("t", 4));
    const places = placesOf(store, "t");
    await store.close();
    const again = await openOn(disks);
    expect(placesOf(again, "t")).toEqual(places);
    await fill(again, "t");
    const inSecond = places.flatMap((id, index) => (id === places[1] ? [`t-${index}`] : []));
    expect(foldersOf(disks[1]!, "/b")).toEqual(inSecond);
    await again.close();
  });

  test("a directory that is added later gets the next partitions", async () => {
    const disks = newDisks(2);
    const alone = await openOn(disks.slice(0, 1));
    await createTopics(alone, topic("t", 3));
    await fill(alone, "t");
    await alone.close();
    const both = await openOn(disks);
    await createTopics(both, topic("t2", 2));
    await fill(both, "t2");
    expectFilled(both, "t");
    expect(foldersOf(disks[1]!, "/b")).toEqual(["t2-0", "t2-1"]);
    await both.close();
  });

  test("a deleted topic is gone from all of them", async () => {
    const disks = newDisks(2);
    const store = await openOn(disks);
    await createTopics(store, topic("t", 4));
    await fill(store, "t");
    const [deleted] = await deleteTopics(store, [{ name: "t", topicId: ZERO_UUID }]);
    expect(deleted!.errorCode).toBe(0);
    expect(disks.map((disk, at) => foldersOf(disk, DIRS[at]!))).toEqual([[], []]);
    await createTopics(store, topic("t", 2));
    await fill(store, "t");
    expectFilled(store, "t");
    await store.close();
  });
});

describe("stops", () => {
  for (const [what, after] of [
    ["kill", afterKill],
    ["power cut", afterPowerCut],
  ] as const) {
    test(`a ${what} loses nothing that was acknowledged`, async () => {
      const disks = newDisks(3);
      const store = await openOn(disks);
      await createTopics(store, topic("t", 7));
      await fill(store, "t");
      const left = disks.map(after);
      const again = await openOn(left);
      expect(again.runEnd).toBe("unknown");
      expectFilled(again, "t");
      await again.close();
      const clean = await openOn(left);
      expect(clean.runEnd).toBe("clean");
      expectFilled(clean, "t");
      await clean.close();
    });
  }

  test("each directory has a lock, an identity and a marker of its own", async () => {
    const disks = newDisks(2);
    const store = await openOn(disks);
    expect(disks.map((disk, at) => disk.exists(`${DIRS[at]}/.lock`))).toEqual([true, true]);
    await store.close();
    const texts = disks.map((disk, at) => new TextDecoder().decode(disk.readAll(`${DIRS[at]}/meta.properties`)!));
    const valueOf = (text: string, key: string) => new RegExp(`^${key}=(.*)$`, "m").exec(text)?.[1];
    expect(valueOf(texts[0]!, "cluster\\.id")).toBe(valueOf(texts[1]!, "cluster\\.id")!);
    expect(valueOf(texts[0]!, "directory\\.id")).not.toBe(valueOf(texts[1]!, "directory\\.id"));
    expect(disks.map((disk, at) => disk.exists(`${DIRS[at]}/.kafka_cleanshutdown`))).toEqual([true, true]);
    expect(disks.map((disk, at) => disk.exists(`${DIRS[at]}/.lock`))).toEqual([false, false]);
  });
});

describe("refusals leave everything as it was", () => {
  async function filled(count: number): Promise<SimulatedDisk[]> {
    const disks = newDisks(count);
    const store = await openOn(disks);
    await createTopics(store, topic("t", 4));
    await fill(store, "t");
    await store.close();
    return disks;
  }

  test("a partition that lies in two directories", async () => {
    const disks = await filled(2);
    disks[1]!.makeDirectory("/b/t-0");
    expect(await refusal(openOn(disks))).toBe(
      "t-0 is in /a and in /b: move the older of the two directories elsewhere",
    );
    disks[1]!.removeTree("/b/t-0");
    const store = await openOn(disks);
    expect(store.runEnd).toBe("clean");
    expectFilled(store, "t");
    await store.close();
  });

  test("one directory of two alone", async () => {
    const disks = await filled(2);
    expect(await refusal(openOn(disks.slice(0, 1)))).toContain("name all of them in log.dirs");
  });

  test("directories in another order", async () => {
    const disks = await filled(2);
    const text = await refusal(openOn([...disks].reverse(), ["/b", "/a"]));
    expect(text).toStartWith("the metadata log is in /a, not in /b: name its directory first in log.dirs");
  });

  test("an empty directory where a disk with partitions was", async () => {
    const disks = await filled(2);
    const text = await refusal(openOn([disks[0]!, new SimulatedDisk()]));
    expect(text).toStartWith("/b is empty, and the directory with directory.id=");
    const store = await openOn(disks);
    expectFilled(store, "t");
    await store.close();
  });

  test("a directory of another cluster", async () => {
    const [one] = await filled(1);
    const copy = new SimulatedDisk();
    const store = await openOn([copy], ["/b"]);
    await store.close();
    expect(await refusal(openOn([one!, copy]))).toStartWith("the metadata log is in /b, not in /a");
    copy.removeTree("/b/__cluster_metadata-0");
    expect(await refusal(openOn([one!, copy]))).toContain("belongs to cluster");
  });
});

describe("a disk that fails", () => {
  test("and is replaced costs the partitions that it had, until their topics are deleted", async () => {
    const disks = newDisks(2);
    const store = await openOn(disks);
    await createTopics(store, topic("t", 4));
    await fill(store, "t");
    const [first, lost] = store.image.brokers.get(1)!.logDirs;
    const places = placesOf(store, "t");
    const { clusterId } = store;
    await store.close();
    const fresh = new SimulatedDisk();
    fresh.makeDirectory("/b");
    const clock = new TickingClock(NOW);
    formatFurther({ disk: fresh, clock, random: new CountingRandom(77_000), dir: "/b", nodeId: 1, clusterId });
    for (let start = 0; start < 2; start++) {
      const again = await openOn([disks[0]!, fresh]);
      expect(placesOf(again, "t")).toEqual(places);
      for (const [index, place] of places.entries()) {
        const partition = again.partitions.find("t", index);
        if (place === first) expect(valuesOf(partition!)).toEqual([`t-${index}`]);
        else expect(partition).toBeUndefined();
      }
      expect(again.problems.list(10).problems[0]!.reason).toContain(`directory.id=${lost} is missing`);
      await again.close();
    }
    // When the original disk returns, all of its partitions are available again.
    const back = await openOn(disks);
    expectFilled(back, "t");
    await back.close();
    const without = await openOn([disks[0]!, fresh]);
    const [deleted] = await deleteTopics(without, [{ name: "t", topicId: ZERO_UUID }]);
    expect(deleted!.errorCode).toBe(0);
    await createTopics(without, topic("t", 4));
    await fill(without, "t");
    await without.close();
    const last = await openOn([disks[0]!, fresh]);
    expect(last.problems.list(10).count).toBe(0);
    expectFilled(last, "t");
    await last.close();
  });

  test("costs only its partitions, and new ones go elsewhere", async () => {
    const disks = newDisks(2);
    const store = await openOn(disks);
    await createTopics(store, topic("t", 4));
    await fill(store, "t");
    const [first, second] = store.image.brokers.get(1)!.logDirs;
    disks[1]!.plan = ({ kind }) => (kind === "write" ? "EIO" : "go");
    const places = placesOf(store, "t");
    const well = places.indexOf(first!);
    const ill = places.indexOf(second!);
    expect(await append(store.partitions.find("t", ill)!, "lost").catch(() => "refused")).toBe("refused");
    expect(disks[1]!.fault).not.toBeNull();
    expect(await append(store.partitions.find("t", well)!, "more")).toBe(1);
    // Existing records on the failed disk remain readable.
    expect(valuesOf(store.partitions.find("t", ill)!)).toEqual([`t-${ill}`]);
    await createTopics(store, topic("t2", 3));
    expect(placesOf(store, "t2")).toEqual([first, first, first]);
    await fill(store, "t2");
    expect(store.problems.list(10).problems.map(({ kind }) => kind)).toContain("disk_failed");
    await store.close();
    expect(store.hasCloseFailed).toBe(true);
  });

  test("is left out by a start, and what it has is there again when it is mended", async () => {
    const disks = newDisks(3);
    const store = await openOn(disks);
    await createTopics(store, topic("t", 6));
    await fill(store, "t");
    const places = placesOf(store, "t");
    const lost = store.image.brokers.get(1)!.logDirs[1];
    await store.close();
    const [first, ill, third] = disks.map(afterKill) as [SimulatedDisk, SimulatedDisk, SimulatedDisk];
    ill.plan = () => "EIO";
    const logger = new RecordingLogger();
    const without = await openOn([first, ill, third], DIRS, logger);
    expect(logger.lines.filter((line) => line.includes("is offline"))).toEqual([expect.stringContaining('"dir":"/b"')]);
    expect(without.problems.list(10).problems).toContainEqual(
      expect.objectContaining({ kind: "disk_failed", path: "/b", reason: expect.stringContaining("could not open") }),
    );
    expect(without.directories.map(({ dir, disk }) => [dir, disk.fault === null])).toEqual([
      ["/a", true],
      ["/b", false],
      ["/c", true],
    ]);
    for (const [index, place] of places.entries()) {
      const partition = without.partitions.find("t", index);
      if (place === lost) expect(partition).toBeUndefined();
      else expect(valuesOf(partition!)).toEqual([`t-${index}`]);
    }
    await createTopics(without, topic("t2", 4));
    expect(placesOf(without, "t2")).not.toContain(lost);
    await fill(without, "t2");
    await without.close();

    const whole = await openOn([first, afterKill(ill), third]);
    expect(whole.problems.list(10).count).toBe(0);
    expect(placesOf(whole, "t")).toEqual(places);
    expectFilled(whole, "t");
    expectFilled(whole, "t2");
    await whole.close();
  });

  test("and has the metadata log refuses the start", async () => {
    const disks = newDisks(2);
    await (await openOn(disks)).close();
    const [first, second] = disks.map(afterKill) as [SimulatedDisk, SimulatedDisk];
    first.plan = () => "EIO";
    expect(await openOn([first, second]).catch((error: unknown) => error)).toBeInstanceOf(DiskFault);
  });
});
