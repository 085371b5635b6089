/**
 * What the journal has of a log is what stands in its file. And nobody's bytes are left out of a block, whenever
 * they come.
 */
import { expect, spyOn, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { JOURNAL_DIRECTORY } from "../../../../engine/storage/log/directory_names.ts";
import { JournalFile } from "../../../../engine/storage/journal/journal_file.ts";
import { replayJournal } from "../../../../engine/storage/journal/journal_replay.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { hasJournalEntries } from "../../../support/journal_entries.ts";
import { randomBits } from "../../../support/crash_states.ts";
import { DATA, formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../../support/directory_harness.ts";
import { EAGER_JOURNAL, appended, makeBatch, microtasks, readValues } from "../../../support/log_harness.ts";

const JOURNAL = `${DATA}/${JOURNAL_DIRECTORY}`;
const COMMIT = { flushMode: "commit" } as const;
const TOPICS = ["a", "b", "c"];

interface World extends OpenedDirectory {
  readonly disk: SimulatedDisk;
  readonly logs: readonly Log[];
}

/** Logs whose files are on the device, so that the journal takes what comes next. */
async function world(): Promise<World> {
  const disk = formattedDisk();
  const opened = openDirectory({ disk, journal: EAGER_JOURNAL });
  const logs = TOPICS.map((topic) => opened.log(topic, 0, COMMIT));
  for (const value of ["first", "second"]) {
    const pending = logs.map((log) => appended(log, makeBatch([value])).settled);
    opened.clock.endTick();
    await Promise.all(pending);
  }
  return { ...opened, disk, logs };
}

/** After a power cut that spares nothing which was not synced. */
function valuesAfterCut(disk: SimulatedDisk): string[][] {
  const again = openDirectory({ disk: disk.crash({}), journal: EAGER_JOURNAL });
  return TOPICS.map((topic) => readValues(again.log(topic, 0, COMMIT)));
}

test("the entries are what the files have, however appends, writes and syncs fall together", async () => {
  const { clock, disk, logs } = await world();
  const random = randomBits(7);
  const below = (count: number) => random() % count;
  const pending: Promise<void>[] = [];
  let entries = 0;
  for (let step = 0; step < 600; step++) {
    const log = logs[below(logs.length)]!;
    const what = below(8);
    if (what < 5) pending.push(appended(log, makeBatch([`${step}`.padEnd(1 + below(400), "."), "x"])).settled);
    else if (what === 5) log.writeStaged();
    else if (what === 6) clock.endTick();
    else await Promise.resolve();
    disk.holdSyncs = below(3) > 0;
    if (!disk.holdSyncs) disk.releaseSyncs();
    if (below(4) > 0) continue;
    const report = replayJournal(disk.kill(), DATA);
    entries += report?.entries ?? 0;
    expect(report?.restoredBytes ?? 0).toBe(0);
  }
  disk.holdSyncs = false;
  disk.releaseSyncs();
  clock.endTick();
  await Promise.all(pending);
  expect(entries).toBeGreaterThan(500);
  expect(valuesAfterCut(disk)).toEqual(logs.map(readValues));
});

test("a log that is deleted while it waits takes nobody's bytes along", async () => {
  const { clock, directory, disk, logs } = await world();
  disk.holdSyncs = true;
  const append = (log: Log, value: string) => {
    const { settled } = appended(log, makeBatch([value]));
    clock.endTick();
    return settled;
  };
  const first = append(logs[2]!, "in the block that is synced");
  await microtasks();
  append(logs[0]!, "of a log that goes").catch(() => {});
  const second = append(logs[1]!, "in the next block");
  logs[0]!.discard();
  directory.removal.deleteLogs("a", [0]);
  disk.holdSyncs = false;
  disk.releaseSyncs();
  await Promise.all([first, second]);
  const [, b, c] = valuesAfterCut(disk);
  expect(b).toEqual(["first", "second", "in the next block"]);
  expect(c).toEqual(["first", "second", "in the block that is synced"]);
});

test("what comes while an idle journal is emptied is as durable as before and after", async () => {
  let removedFirst = 0;
  for (let turns = 0; turns < 60; turns++) {
    const { clock, disk, logs } = await world();
    clock.advance(1_000); // used since the last look
    await microtasks();
    clock.advance(1_000); // not used
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    if (!hasJournalEntries(disk)) removedFirst++;
    const pending = logs.map((log) => appended(log, makeBatch(["late"])).settled);
    clock.endTick();
    await Promise.all(pending);
    expect(valuesAfterCut(disk)).toEqual(TOPICS.map(() => ["first", "second", "late"]));
  }
  expect(removedFirst).toBeGreaterThan(0);
  expect(removedFirst).toBeLessThan(60);
});

test("an unclean close keeps the lock until an idle journal has shrunk", async () => {
  const { clock, directory, disk } = await world();
  const removal = Promise.withResolvers<void>();
  using shrinking = spyOn(JournalFile.prototype, "shrinkTo").mockReturnValue(removal.promise);
  for (let look = 0; look < 20 && shrinking.mock.calls.length === 0; look++) {
    clock.advance(1_000);
    await microtasks();
  }
  expect(shrinking).toHaveBeenCalled();
  let isClosed = false;
  const closed = directory.close(undefined, false).then(() => (isClosed = true));
  for (let turn = 0; turn < 10; turn++) {
    clock.endTick();
    await microtasks();
  }
  expect(isClosed).toBe(false);
  removal.resolve();
  await closed;
  expect(disk.exists(JOURNAL)).toBe(true);
});
