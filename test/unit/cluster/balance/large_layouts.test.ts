/** The controller surveys and plans a large cluster in short steps. */
import { expect, test } from "bun:test";
import type { BalanceAdmin } from "../../../../engine/cluster/balance/balance_admin.ts";
import type { Layout, SizedPartition } from "../../../../engine/cluster/balance/layout.ts";
import { balanceSteps } from "../../../../engine/cluster/balance/plan_balance.ts";
import { survey } from "../../../../engine/cluster/balance/survey.ts";
import { Turn } from "../../../../engine/io/async/turn.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const COUNT = 10_000;

/** Runs a job on a layout with an empty broker. Returns the most reads of replica lists between two pauses. */
async function mostReads(perMachine: number, job: (layout: Layout, turn: Turn) => Promise<void>): Promise<number> {
  let reads = 0;
  let most = 0;
  const brokers = Array.from({ length: 8 }, (_, id) => ({
    id,
    rack: null,
    machine: `m${Math.floor(id / perMachine)}`,
    isFenced: false,
    isCordoned: false,
  }));
  const partitions = Array.from({ length: COUNT }, (_, at): SizedPartition => ({
    topic: `t${at}`,
    partition: 0,
    bytes: at * 100,
    get replicas() {
      most = Math.max(most, ++reads);
      return [at % 6, (at + 2) % 6];
    },
  }));
  await job(
    { brokers, partitions },
    new Turn(new ManualClock(), 0, { pause: () => Promise.resolve(void (reads = 0)) }),
  );
  return most;
}

test.each([1, 2])("the plan for %d brokers on each machine pauses", async (perMachine) => {
  const most = await mostReads(perMachine, async (layout, turn) => {
    expect((await turn.finish(balanceSteps(layout))).moves.length).toBeGreaterThan(COUNT / 10);
  });
  expect(most).toBeLessThan(COUNT / 10);
});

test("the survey pauses", async () => {
  const most = await mostReads(1, async ({ brokers, partitions }, turn) => {
    const admin = {
      reassignments: () => Promise.resolve([]),
      partitions: () => Promise.resolve(partitions),
      brokers: () => Promise.resolve(brokers),
      stored: () => Promise.resolve({ isCordoned: false, sizes: new Map() }),
    } as unknown as BalanceAdmin;
    expect((await survey(admin, () => Promise.resolve(), turn)).layout.partitions).toHaveLength(COUNT);
  });
  expect(most).toBeLessThan(COUNT / 10);
});
