/** A replica that moves between log directories while in use loses no records, whatever interrupts the move. */
import { describe, expect, test } from "bun:test";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import type { Partition } from "../../../../engine/storage/partition/partition.ts";
import { directoryOf } from "../../../../engine/cluster/store/replica_moves.ts";
import type { Store } from "../../../../engine/cluster/store/store.ts";
import { NOW, codecs, makeBatch, microtasks } from "../../../support/log_harness.ts";
import {
  TickingClock,
  afterKill,
  append,
  createTopics,
  openStore,
  topic,
  valuesOf,
} from "../../../support/store_harness.ts";

type Disks = readonly [SimulatedDisk, SimulatedDisk];

const newDisks = (): Disks => [new SimulatedDisk(), new SimulatedDisk()];

let starts = 0;
const openOn = ([disk, other]: Disks): Promise<Store> =>
  openStore({ disk, dir: "/a", others: [{ disk: other, dir: "/b" }], firstId: 1 + 1000 * starts++ });

async function until(isTrue: () => boolean): Promise<void> {
  for (let turns = 0; !isTrue(); turns++) {
    if (turns > 10_000) throw new Error("it does not come");
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Creates a partition in `/a` with records in five segments. */
async function filled(store: Store, configs: Readonly<Record<string, string>> = {}): Promise<Partition> {
  await createTopics(store, topic("t", 1, configs));
  const partition = store.partitions.find("t", 0)!;
  for (let index = 0; index < 10; index++) {
    await append(partition, `${index}`);
    if (index % 2 === 1) await partition.log.roll();
  }
  expect(directoryOf(partition)).toBe("/a");
  return partition;
}

const problemsOf = (disks: Disks) =>
  disks.flatMap((disk, at) =>
    checkDirectory(disk, ["/a", "/b"][at]!, { codecs }).filter(({ severity }) => severity === "error"),
  );

const foldersOf = (disk: SimulatedDisk, dir: string) => disk.list(dir).filter((name) => name.startsWith("t-0"));

test("a replica moves, is written to meanwhile and afterwards, and stays there", async () => {
  const disks = newDisks();
  const store = await openOn(disks);
  const partition = await filled(store);
  let woken = 0;
  partition.wait({ onProgress: () => woken++ });
  store.moves.request(partition, "/b");
  expect([...store.moves.wanted()].map(({ dir }) => dir)).toEqual(["/b"]);
  const values = Array.from({ length: 10 }, (_, index) => `${index}`);
  while (directoryOf(partition) === "/a") {
    const value = `more ${values.length}`;
    // Appends are rejected briefly while the replica switches directories.
    if (
      await append(partition, value).then(
        () => true,
        () => false,
      )
    )
      values.push(value);
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(values.length).toBeGreaterThan(10);
  woken = 0;
  await append(partition, "last");
  expect(woken).toBeGreaterThan(0);
  expect(valuesOf(partition)).toEqual([...values, "last"]);
  expect([...store.moves.wanted()]).toEqual([]);
  await until(() => store.image.topic("t")!.partitions[0]!.directories[0] === store.image.brokers.get(1)!.logDirs[1]);
  await store.close();
  expect([foldersOf(disks[0], "/a"), foldersOf(disks[1], "/b")]).toEqual([[], ["t-0"]]);
  expect(problemsOf(disks)).toEqual([]);
  const again = await openOn(disks);
  expect(again.runEnd).toBe("clean");
  expect(valuesOf(again.partitions.find("t", 0)!)).toEqual([...values, "last"]);
  await again.close();
});

test("a replica without records moves, too, and one goes back", async () => {
  const disks = newDisks();
  const store = await openOn(disks);
  await createTopics(store, topic("t"));
  const partition = store.partitions.find("t", 0)!;
  for (const dir of ["/b", "/a", "/b"]) {
    store.moves.request(partition, dir);
    await until(() => directoryOf(partition) === dir && partition.log.isOpen);
    await until(() => [...store.moves.wanted()].length === 0);
    await append(partition, dir);
  }
  expect(valuesOf(partition)).toEqual(["/b", "/a", "/b"]);
  await store.close();
  expect(problemsOf(disks)).toEqual([]);
});

test("a topic that is deleted on its way, at any step, is gone from both directories", async () => {
  let steps = 0;
  for (let step = 1, isOver = false; !isOver; step += 7) {
    const disks = newDisks();
    const store = await openOn(disks);
    const partition = await filled(store);
    let deleted: Promise<unknown> | null = null;
    let points = 0;
    disks[0].plan = disks[1].plan = () => {
      if (++points === step) {
        deleted = Promise.resolve().then(() => deleteTopics(store, [{ name: "t", topicId: ZERO_UUID }]));
      }
      return "go";
    };
    store.moves.request(partition, "/b");
    await until(() => deleted !== null || directoryOf(partition) === "/b");
    isOver = deleted === null;
    disks[0].plan = disks[1].plan = null;
    await deleted;
    if (isOver) await deleteTopics(store, [{ name: "t", topicId: ZERO_UUID }]);
    await createTopics(store, topic("t"));
    const anew = store.partitions.find("t", 0)!;
    expect(valuesOf(anew)).toEqual([]);
    await append(anew, "new");
    await store.close();
    expect([...foldersOf(disks[0], "/a"), ...foldersOf(disks[1], "/b")]).toEqual(["t-0"]);
    expect(problemsOf(disks)).toEqual([]);
    const again = await openOn(disks);
    expect(valuesOf(again.partitions.find("t", 0)!)).toEqual(["new"]);
    await again.close();
    steps++;
  }
  expect(steps).toBeGreaterThan(8);
}, 60_000);

test("a log that is being compacted moves with the last value of each key", async () => {
  let compacted = 0;
  for (let turns = 0; turns < 16; turns++) {
    const disks = newDisks();
    const clock = new TickingClock(NOW);
    const [disk, other] = disks;
    const store = await openStore({ disk, dir: "/a", others: [{ disk: other, dir: "/b" }], clock, firstId: 1 });
    const configs = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" };
    await createTopics(store, topic("t", 1, configs));
    const partition = store.partitions.find("t", 0)!;
    const bytes = (text: string) => new TextEncoder().encode(text);
    for (let index = 0; index < 20; index++) {
      const record = { key: bytes(`k${index % 4}`), value: bytes(`${index}`) };
      const appended = partition.append([makeBatch([record])], "client");
      if (!appended.ok) throw new Error(appended.message);
      await appended.settled;
      if (index % 5 === 4) await partition.log.roll();
    }
    clock.advance(15_000);
    for (let turn = 0; turn < turns; turn++) {
      await microtasks();
      clock.advance(1);
    }
    store.moves.request(partition, "/b");
    await until(() => directoryOf(partition) === "/b" && [...store.moves.wanted()].length === 0);
    const check = ({ log }: Partition) => {
      const values = valuesOf({ log } as Partition);
      for (const last of ["16", "17", "18", "19"]) expect(values).toContain(last);
      expect(values).toEqual(values.toSorted((one, next) => Number(one) - Number(next)));
    };
    check(partition);
    if (valuesOf(partition).length < 20) compacted++;
    await store.close();
    expect(problemsOf(disks)).toEqual([]);
    const again = await openOn(disks);
    check(again.partitions.find("t", 0)!);
    await again.close();
  }
  // Compaction finishes before the move in some runs, and is cancelled in others.
  expect(compacted).toBeGreaterThan(0);
  expect(compacted).toBeLessThan(16);
}, 60_000);

test("a full disk leaves the replica where it was, and that is told", async () => {
  const disks = newDisks();
  const store = await openOn(disks);
  const partition = await filled(store);
  disks[1].plan = ({ kind, path }) => (kind === "write" && path.includes("t-0") ? "ENOSPC" : "go");
  store.moves.request(partition, "/b");
  await until(() => store.problems.list(10).count > 0);
  expect(store.problems.list(10).problems[0]!.reason).toStartWith("it could not be moved to /b: ");
  await append(partition, "more");
  expect(valuesOf(partition).length).toBe(11);
  disks[1].plan = null;
  store.moves.request(partition, "/b");
  await until(() => directoryOf(partition) === "/b");
  expect(valuesOf(partition).length).toBe(11);
  await store.close();
  expect(problemsOf(disks)).toEqual([]);
});

test("a disk that fails at any step, on either side, loses no record", async () => {
  const ends = new Set<string>();
  for (const ill of [0, 1]) {
    for (let step = 1, isOver = false; !isOver; step += 2) {
      const disks = newDisks();
      const store = await openOn(disks);
      const partition = await filled(store);
      let points = 0;
      disks[ill]!.plan = () => (++points === step ? "EIO" : "go");
      store.moves.request(partition, "/b");
      await until(() => [...store.moves.wanted()].length === 0);
      isOver = points < step;
      disks[ill]!.plan = null;
      const isMore = await append(partition, "10").then(
        () => true,
        () => false,
      );
      const left: Disks = [afterKill(disks[0]), afterKill(disks[1])];
      await store.close();
      const again = await openOn(left).catch((error: Error) => error.message);
      if (typeof again === "string") {
        // The fault hit between the last two renames and more was written, so an operator can tell which is newer.
        expect(again).toStartWith("t-0 is in /a and in /b: ");
        ends.add("told");
        continue;
      }
      const values = valuesOf(again.partitions.find("t", 0)!);
      expect(values.length).toBeGreaterThanOrEqual(isMore ? 11 : 10);
      expect(values).toEqual(values.map((_, index) => `${index}`));
      ends.add(directoryOf(again.partitions.find("t", 0)!));
      await again.close();
    }
  }
  expect(ends).toContain("/a");
  expect(ends).toContain("/b");
}, 60_000);

describe("cut short at every step", () => {
  const yes = () => true;
  const CUTS = {
    "a kill": { sector: yes, size: yes, name: yes },
    "a power cut": {},
    "a power cut that kept names": { name: yes },
  };
  for (const [turn, [what, choice]] of Object.entries(CUTS).entries()) {
    test(`by ${what}: no record is lost, and the move is carried out`, async () => {
      const disks = newDisks();
      const store = await openOn(disks);
      const partition = await filled(store);
      const states: { readonly disks: Disks; readonly acknowledged: number }[] = [];
      let acknowledged = 10;
      const keep = () => {
        states.push({ disks: [disks[0].crash(choice), disks[1].crash(choice)], acknowledged });
        return "go" as const;
      };
      disks[0].plan = disks[1].plan = keep;
      store.moves.request(partition, "/b");
      await until(() => directoryOf(partition) === "/b");
      for (let index = 10; index < 13; index++) {
        await append(partition, `${index}`);
        acknowledged++;
      }
      await until(() => [...store.moves.wanted()].length === 0);
      disks[0].plan = disks[1].plan = null;
      await store.close();
      expect(states.length).toBeGreaterThan(40);
      let resumed = 0;
      // Each kind of crash is tested at every third step.
      for (const state of states.filter((_, index) => index % 3 === turn)) {
        const wasOnItsWay = foldersOf(state.disks[1], "/b").some((name) => name.endsWith("-future"));
        const again = await openOn(state.disks);
        const found = again.partitions.find("t", 0)!;
        const values = valuesOf(found);
        expect(values.length).toBeGreaterThanOrEqual(state.acknowledged);
        expect(values).toEqual(values.map((_, index) => `${index}`));
        if (wasOnItsWay) {
          resumed++;
          await until(() => directoryOf(found) === "/b");
          expect(valuesOf(found)).toEqual(values);
        }
        await again.close();
        expect(problemsOf(state.disks)).toEqual([]);
      }
      expect(resumed).toBeGreaterThan(5);
    }, 60_000);
  }
});
