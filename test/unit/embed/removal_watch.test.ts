/** The watch for removed directories must not block the program on a mount that hangs. */
import { expect, spyOn, test } from "bun:test";
import { RemovalWatch } from "../../../engine/embed/removal_watch.ts";
import { DATA_DIR, NOW, microtasks, simulatedDisk } from "../../support/log_harness.ts";
import { RecordingLogger, TickingClock, append, createTopics, openStore, topic } from "../../support/store_harness.ts";

const CHECK_MS = 250;

async function watched() {
  const disk = simulatedDisk();
  const clock = new TickingClock(NOW);
  const logger = new RecordingLogger();
  const store = await openStore({ disk, clock });
  await createTopics(store, topic("t"));
  await append(store.partitions.find("t", 0)!, "record");
  new RemovalWatch(store, logger);
  const pass = async (checks: number): Promise<void> => {
    for (let check = 0; check < checks; check++) {
      clock.advance(CHECK_MS);
      await microtasks();
    }
  };
  await pass(1);
  return { disk, logger, pass, store };
}

test("a mount that hangs gets no synchronous stat, and only one that waits", async () => {
  const { disk, pass, store } = await watched();
  const blocking = [spyOn(disk, "exists"), spyOn(disk, "identityOf"), spyOn(disk, "stat")];
  disk.whileWorking = () => new Promise(() => {});
  const waiting = spyOn(disk, "whileWorking" as never);
  await pass(8);
  expect(blocking.flatMap(({ mock }) => mock.calls)).toEqual([]);
  expect(waiting).toHaveBeenCalledTimes(1);
  await store.close();
});

test("a stat that ends after the close does not take the released lock for a removal", async () => {
  const { disk, logger, pass, store } = await watched();
  const mount = Promise.withResolvers<void>();
  disk.whileWorking = () => mount.promise;
  await pass(1);
  await store.close();
  mount.resolve();
  await pass(1);
  expect([disk.fault, logger.lines]).toEqual([null, []]);
});

test("a partition's directory counts as removed at its second miss", async () => {
  const { disk, logger, pass, store } = await watched();
  disk.removeTree(`${DATA_DIR}/t-0`);
  await pass(1);
  expect(disk.fault).toBeNull();
  await pass(1);
  for (let round = 0; round < 10; round++) await microtasks(); // the checkpoints come first
  expect(disk.fault?.systemCode).toBe("ESTALE");
  expect(logger.lines).toEqual([expect.stringContaining("t-0 was removed while it is open")]);
  await store.close();
});
