import { expect, test } from "bun:test";
import { DeletedFolders } from "../../../../engine/storage/directory/deleted_folders.ts";
import { microtasks } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

test("a deleted folder keeps its files until its new name is durable", async () => {
  const clock = new ManualClock();
  const syncBegan = Promise.withResolvers<void>();
  const syncEnded = Promise.withResolvers<void>();
  const removed: string[] = [];
  const disk = {
    statSoon: () => ({}),
    renameSoon() {},
    syncDirectoryLater: () => (syncBegan.resolve(), syncEnded.promise),
    removeLater: (path: string) => void removed.push(path),
  };
  const folders = new DeletedFolders({ environment: { clock, disk }, dir: "/data", delayMs: 10 } as never);
  const pathsOf = () => ({ from: "/data/t-0", to: "/data/t-0.1-delete" });
  folders.rename({ topic: "t", folders: [{ partition: 0, log: null }], pathsOf }, () => {});
  await syncBegan.promise;
  clock.advance(1_000);
  expect(removed).toEqual([]);
  syncEnded.resolve();
  await folders.renamed();
  clock.advance(10);
  await microtasks();
  expect(removed).toEqual(["/data/t-0.1-delete"]);
});

test("folders that are due at the same time are removed a few at a time", async () => {
  const clock = new ManualClock();
  const removing: (() => void)[] = [];
  const disk = { removeLater: () => new Promise<void>((resolve) => removing.push(resolve)) };
  const folders = new DeletedFolders({ environment: { clock, disk }, dir: "/data", delayMs: 10 } as never);
  for (let index = 0; index < 100; index++) folders.add(`/data/t-${index}.1-delete`, null);
  clock.advance(10);
  for (let round = 0; round < 50; round++) {
    await microtasks();
    expect(removing).toHaveLength(2);
    for (const end of removing.splice(0)) end();
  }
});
