/** A queue on a simulated disk that is nearly full, full, slow or hanging. */
import { describe, expect, test } from "bun:test";
import { openAlone } from "../../../../engine/cluster/store/store_opening.ts";
import { SPACE_DEFAULTS } from "../../../../engine/database/space/reclaimer.ts";
import { databaseOn } from "../../../../engine/embed/database/database.ts";
import { handleOf } from "../../../../engine/embed/database/database_handle.ts";
import { startNodeOn } from "../../../../engine/embed/database/private_node.ts";
import { DEFAULT_SETTINGS, RemoteBackend } from "../../../../engine/embed/database/remote/remote_backend.ts";
import type { Connection, Job } from "../../../../engine/embed/index.ts";
import { configOf, systemMachine } from "../../../../engine/embed/machine.ts";
import { MovedClock } from "../../../../engine/embed/testing/moved_clock.ts";
import { MEMORY_ADDRESS, MemoryNet } from "../../../../engine/io/memory_net.ts";
import { range, untilCounts } from "../../../support/connection/queue_contract.ts";
import { DATA_DIR } from "../../../support/log_harness.ts";
import { until } from "../../../support/programs/until.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { RecordingLogger } from "../../../support/store_harness.ts";

const MIB = 1 << 20;
const CAPACITY = 1_000 * MIB;
/** Records are refused below 128 MiB, and accepted again from 160. */
const NEARLY_FULL = 127 * MIB;
const LARGE = "x".repeat(MIB - 100);

async function start(isConnected: boolean) {
  const device = { syncMs: 0 };
  const disk = new SimulatedDisk({ whileSyncing: () => (device.syncMs === 0 ? null : Bun.sleep(device.syncMs)) });
  disk.capacityBytes = CAPACITY;
  const clock = new MovedClock(undefined);
  const logger = new RecordingLogger();
  const machine = { ...systemMachine(logger), clock };
  const config = configOf({ dir: DATA_DIR, properties: SPACE_DEFAULTS }, {});
  const store = await openAlone({ ...machine, dir: DATA_DIR, config, disk });
  const stack = new AsyncDisposableStack();
  let db: Connection = stack.use(await databaseOn(store, machine, {}));
  if (isConnected) {
    const dialer = new MemoryNet(clock);
    stack.adopt(await startNodeOn(store, machine, dialer), async (node) => void (await node.stop()));
    const server = { servers: `${MEMORY_ADDRESS.host}:${MEMORY_ADDRESS.port}`, dialer };
    db = stack.use(handleOf(await RemoteBackend.connect(machine, server, DEFAULT_SETTINGS)));
  }
  const queue = await db.queue<number | string>("q");
  const results = await db.topic<unknown>("results");
  let capacity = CAPACITY;
  return {
    db,
    device,
    disk,
    queue,
    commit: (job: Job<unknown>) => job.atomic().append(results, { value: job.value }).commit(),
    committed: async () => (await Array.fromAsync(results.read(), ({ value }) => Number(value))).sort((a, b) => a - b),
    hasLogged: (pattern: RegExp) => logger.lines.some((line) => pattern.test(line)),
    async leaveFree(bytes: number) {
      disk.capacityBytes = capacity += bytes - disk.freeBytes("/");
      await store.checkSpace();
    },
    untilLater: (what: string, holds: () => boolean | Promise<boolean>) =>
      until(what, () => clock.advance(1_000, () => false).then(holds)),
    isRefusing: () => store.environment.gate.reason !== null,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

const jobsOf = (count: number) => range(count).map((value) => ({ value }));
const refusalOf = (work: Promise<unknown>) => work.catch(({ code, message }) => `${code} ${message}`);

describe.each([
  ["an open database", false],
  ["a connection", true],
])("%s", (_, isConnected) => {
  test("workers drain a backlog from a nearly full disk, also past failing and committing jobs", async () => {
    await using kit = await start(isConnected);
    const { queue } = kit;
    await queue.addMany(jobsOf(3));
    for (const _job of range(45)) await queue.add(LARGE);
    await kit.leaveFree(NEARLY_FULL);
    expect(await refusalOf(queue.add(9))).toMatch(/^KAFKA_STORAGE_ERROR .*needs 160 MiB free/);
    const runs: string[] = [];
    const handler = async ({ atomic, attempt, value }: Job<unknown>): Promise<void> => {
      if (value === LARGE) return;
      runs.push(`${value}/${attempt}`);
      if (value === 0) await atomic().commit();
      else if (value === 1 || attempt === 1) throw new Error("failed");
    };
    await queue.work(handler, { attempts: 2, backoff: { delay: 0 } });
    await kit.untilLater("there is space", () => !kit.isRefusing());
    await untilCounts(queue, { dead: 1 });
    expect(runs).toEqual(["0/1", "1/1", "2/1", "1/2", "2/2"]);
  }, 60_000);

  test("dropDead frees a nearly full disk", async () => {
    await using kit = await start(isConnected);
    const { queue } = kit;
    await queue.work(() => Promise.reject(new Error("failed")), { attempts: 1 });
    for (const _job of range(45)) await queue.add(LARGE);
    await untilCounts(queue, { dead: 45 });
    await kit.untilLater("only the dead jobs take space", () => kit.disk.freeBytes("/") > 930 * MIB);
    await (await kit.db.topic("millrace-queue-state.q")).cleanUp();
    await kit.leaveFree(NEARLY_FULL);
    expect(await queue.dropDead({ all: true })).toBe(45);
    await kit.untilLater("there is space", () => !kit.isRefusing());
  }, 60_000);

  test.each([NEARLY_FULL, 10 * MIB, 0])(
    "with %d bytes free, a commit and a failure wait, and cost no run",
    async (free) => {
      await using kit = await start(isConnected);
      const { queue } = kit;
      const gate = Promise.withResolvers<void>();
      const runs: string[] = [];
      const handler = async (job: Job<unknown>): Promise<void> => {
        runs.push(`${job.value}/${job.attempt}`);
        await gate.promise;
        if (job.value === 1 && job.attempt === 1) throw new Error("failed");
        await kit.commit(job);
      };
      await queue.work(handler, { attempts: 2, concurrency: 2 });
      await queue.addMany([...jobsOf(3), { value: 3, delay: 5_000 }]);
      await until("two run", () => runs.length === 2);
      await kit.leaveFree(free);
      gate.resolve();
      await kit.untilLater("it warns", () => kit.hasLogged(/^warn storing the outcome.*needs 160 MiB free/));
      expect(await kit.committed()).toEqual([]);
      await kit.leaveFree(CAPACITY);
      await kit.untilLater("all are committed", async () => (await kit.committed()).length >= 4);
      await untilCounts(queue);
      expect([await kit.committed(), runs.sort()]).toEqual([range(4), ["0/1", "1/1", "1/2", "2/1", "3/1"]]);
    },
    60_000,
  );

  test("a first worker starts on a nearly full disk, and a job that returned to the queue runs", async () => {
    await using kit = await start(isConnected);
    const { queue } = kit;
    await queue.addMany(jobsOf(2));
    await kit.leaveFree(NEARLY_FULL);
    const first = await queue.work(() => new Promise(() => {}), { closeTimeout: 0 });
    await untilCounts(queue, { running: 1, waiting: 1 });
    await first.close();
    const seen: unknown[] = [];
    await queue.work(({ value }) => seen.push(value));
    await untilCounts(queue);
    expect(seen).toEqual([0, 1]);
  }, 60_000);

  test.each(["slow", "hanging", "out of space"])(
    "each job commits once on a disk that is %s",
    async (fault) => {
      await using kit = await start(isConnected);
      const { disk, queue } = kit;
      const gate = Promise.withResolvers<void>();
      await queue.work((job) => gate.promise.then(() => kit.commit(job)), { attempts: 1, concurrency: 4 });
      await queue.addMany(jobsOf(20));
      await untilCounts(queue, { running: 4, waiting: 16 });
      if (fault === "slow") kit.device.syncMs = 30;
      disk.holdSyncs = fault === "hanging";
      // Unlike above, the free space that the disk reports gives no warning.
      if (fault === "out of space") disk.plan = ({ kind }) => (kind === "write" ? "ENOSPC" : "go");
      gate.resolve();
      let seconds = 0;
      await kit.untilLater("a lease's time has passed", () => ++seconds > 20);
      [disk.holdSyncs, disk.plan] = [false, null];
      disk.releaseSyncs();
      await kit.untilLater("all are committed", async () => (await kit.committed()).length >= 20);
      await untilCounts(queue);
      expect(await kit.committed()).toEqual(range(20));
    },
    60_000,
  );
});
