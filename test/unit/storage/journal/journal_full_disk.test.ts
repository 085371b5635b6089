/**
 * The disk is full for a moment, at every point in turn, while logs that roll share a journal; later the power
 * goes. What was acknowledged is there, before that moment and after it, and nothing twice or out of order.
 */
import { expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import { enumerateFaults, randomBits } from "../../../support/crash_states.ts";
import { DATA, formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../../support/directory_harness.ts";
import { EAGER_JOURNAL, append, codecs, makeBatch, openLog, readValues } from "../../../support/log_harness.ts";

interface Model {
  /** By topic, in order; refused appends are not among them. */
  readonly accepted: Record<string, string[]>;
  readonly acknowledged: Record<string, string[]>;
}

const SEGMENT_BYTES: Record<string, number> = { "rolled-often": 700, "rolled-sometimes": 3_000, plain: 1 << 20 };
const STEPS = 20;
/** A write, the cut that follows, and more: they all fail. */
const FAILING_POINTS = 3;

const open = (disk: SimulatedDisk) => openDirectory({ disk, journal: EAGER_JOURNAL });
const logsOf = (opened: OpenedDirectory) =>
  Object.entries(SEGMENT_BYTES).map(([topic, segmentBytes]) =>
    opened.log(topic, 0, { flushMode: "commit", segmentBytes }));

function send(log: Log, model: Model, value: string): Promise<void> {
  const result = append(log, makeBatch([value]));
  if (!result.ok) return Promise.resolve();
  (model.accepted[log.topic] ??= []).push(value);
  const acknowledge = () => void (model.acknowledged[log.topic] ??= []).push(value);
  return result.settled.then(acknowledge, () => {});
}

async function workload(disk: SimulatedDisk, model: Model): Promise<void> {
  const bits = randomBits(5);
  const opened = open(disk);
  const logs = logsOf(opened);
  const pending: Promise<void>[] = [];
  for (let step = 0; step < STEPS; step++) {
    for (const log of logs) {
      for (let count = bits() % 3; count > 0; count--) {
        pending.push(send(log, model, `${step} ${count} `.padEnd(100 + (bits() % 3) * 50, ".")));
      }
    }
    opened.clock.endTick();
    const what = bits() % 8;
    if (what === 0) await opened.directory.checkpointRecoveryPoints();
    else if (what < 5) await Promise.all(pending.splice(0));
  }
  await Promise.all(pending);
}

function verify(disk: SimulatedDisk, { accepted, acknowledged }: Model): void {
  for (const log of logsOf(open(disk))) {
    const { topic } = log;
    const found = readValues(log);
    const [mustBe = [], mayBe = []] = [acknowledged[topic], accepted[topic]];
    expect([topic, found.filter((value) => mustBe.includes(value))]).toEqual([topic, mustBe]);
    expect([topic, found]).toEqual([topic, mayBe.filter((value) => found.includes(value))]);
  }
  const errors = checkDirectory(disk, DATA, { codecs }).filter(({ severity }) => severity === "error");
  expect(errors).toEqual([]);
}

test("a full disk, then a power cut, beside logs that share a journal", async () => {
  const runs = await enumerateFaults<Model>({
    makeDisk: formattedDisk,
    makeModel: () => ({ accepted: {}, acknowledged: {} }),
    workload: async (disk, model) => {
      try {
        await workload(disk as SimulatedDisk, model);
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error; // it could not even be opened
      }
    },
    verify: (disk, model) => {
      verify(disk.crash({}), model);
      verify(disk.kill(), model);
    },
    outcomes: ["ENOSPC"],
    length: FAILING_POINTS,
  });
  expect(runs).toBeGreaterThan(200);
}, 300_000);

test("a log that could not be closed for want of room does not hold the journal for good", async () => {
  const disk = formattedDisk();
  const { environment, log } = openLog({ disk, journal: true });
  for (const value of ["in its file", "in the journal"]) {
    append(log, makeBatch([value]));
    await log.flush();
  }
  disk.plan = ({ kind, path }) => (kind === "write" && path.endsWith("index") ? "ENOSPC" : "go");
  await expect(log.close()).rejects.toBeInstanceOf(DiskFault);
  disk.plan = null;
  await environment.syncer.retire();
});
