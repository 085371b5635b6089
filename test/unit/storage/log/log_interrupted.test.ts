/** What must still be there when something goes wrong just before the next write, or just after a roll. */
import { expect, test } from "bun:test";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { append, appended, batchOfSize, makeBatch, marker, microtasks, openLog, readBatches } from "../../../support/log_harness.ts";
import type { OpenedLog } from "../../../support/log_harness.ts";

const PRODUCER = 9;
const config = { flushMode: "commit" } as const;

const transactional = (baseSequence = 0) =>
  makeBatch(["a"], { producerId: PRODUCER, baseSequence, attributes: TRANSACTIONAL_BIT });

async function put({ clock, log }: OpenedLog, bytes: Uint8Array, source: "client" | "coordinator" = "client") {
  const { settled } = appended(log, bytes, source);
  clock.endTick();
  await settled;
}

const abortedIn = ({ log }: OpenedLog) => log.abortedTransactions(0 as Offset, log.logEndOffset);

test("aborted transactions, when the first write after a clean start finds the disk full", async () => {
  const before = openLog({ config });
  await put(before, transactional());
  await put(before, marker(PRODUCER, 0, true), "coordinator");
  await before.log.close();
  const started = openLog({ config, disk: before.disk, cleanStop: true, recoveryPoint: 2 });
  readBatches(started.log);
  expect(abortedIn(started)).toHaveLength(1); // their index is read, and not written yet
  started.disk.plan = ({ kind, path }) => (kind === "write" && path.endsWith(".log") ? "ENOSPC" : "go");
  const refused = append(started.log, batchOfSize(100));
  if (refused.ok) refused.settled.catch(() => {});
  started.clock.endTick();
  await microtasks();
  started.disk.plan = null;
  expect(started.log.logEndOffset).toBe(2 as Offset);
  expect(abortedIn(started)).toHaveLength(1);
});

test("the end of a segment that was sealed just before a kill, after a power cut", async () => {
  const killed = openLog({ config });
  for (let count = 0; count < 8; count++) await put(killed, batchOfSize(1000));
  const { recoveryPoint } = killed.log;
  killed.log.roll();
  const started = openLog({ config, disk: killed.disk.kill(), recoveryPoint });
  await put(started, batchOfSize(1000));
  const cut = openLog({ config, disk: started.disk.crash({}), recoveryPoint: started.log.recoveryPoint });
  expect(readBatches(cut.log).map(({ baseOffset }) => baseOffset)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8] as Offset[]);
});

test("the first aborted transaction of a segment, after a power cut that takes names not synced", async () => {
  const written = openLog({ config, unrememberedBytesMax: 3000 });
  await put(written, transactional());
  await put(written, marker(PRODUCER, 0, true), "coordinator");
  for (let count = 0; count < 8; count++) await put(written, batchOfSize(1000));
  const { recoveryPoint } = written.log;
  const keepsName = ({ path }: { readonly path: string }): boolean => !path.endsWith(".txnindex");
  const disk = written.disk.crash({ name: keepsName, sector: () => true, size: () => true });
  expect(abortedIn(openLog({ config, disk, recoveryPoint }))).toHaveLength(1);
});

test("no aborted transaction whose marker was taken back, after a power cut", async () => {
  const written = openLog({ config });
  const { clock, disk, log } = written;
  await put(written, transactional());
  disk.plan = ({ kind, path }) => (kind === "write" && path.endsWith(".log") ? "ENOSPC" : "go");
  const refused = append(log, marker(PRODUCER, 0, true), "coordinator");
  if (refused.ok) refused.settled.catch(() => {});
  clock.endTick();
  await microtasks();
  disk.plan = null;
  await put(written, marker(PRODUCER, 0, false), "coordinator");
  log.roll();
  await put(written, batchOfSize(100));
  // The device has heard of the entry, and not that it was taken back.
  const largest = ({ sizes }: { readonly sizes: readonly number[] }) => sizes.indexOf(Math.max(...sizes));
  const after = disk.crash({ name: () => true, size: largest, sector: () => true });
  expect(abortedIn(openLog({ config, disk: after, recoveryPoint: log.recoveryPoint }))).toEqual([]);
});
