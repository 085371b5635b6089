import { expect, test } from "bun:test";
import { DeletedFolders } from "../../../../engine/storage/directory/deleted_folders.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

test("a deleted folder keeps its files until its new name is durable", async () => {
  const clock = new ManualClock();
  const [syncBegan, syncEnded] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const removed: string[] = [];
  const disk = {
    statSoon: () => ({}),
    renameSoon() {},
    syncDirectoryLater: () => (syncBegan.resolve(), syncEnded.promise),
    removeLater: (path: string) => void removed.push(path),
  };
  const folders = new DeletedFolders({ environment: { clock, disk }, dir: "/data", delayMs: 10 } as never);
  folders.rename("t", [{ partition: 0, log: null, from: "/data/t-0", to: "/data/t-0.1-delete" }], () => {});
  await syncBegan.promise;
  clock.advance(1_000);
  expect(removed).toEqual([]);
  syncEnded.resolve();
  await folders.renamed();
  clock.advance(10);
  expect(removed).toEqual(["/data/t-0.1-delete"]);
});
