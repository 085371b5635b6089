/** Delays, leases, schedules and clean-ups, driven by the test kit's clock. */
import { describe, expect, test } from "bun:test";
import type { Connection, Job, Queue } from "../../../../engine/embed/index.ts";
import { testBroker, testDatabase } from "../../../../engine/embed/testing/index.ts";
import type { TestClock } from "../../../../engine/embed/testing/index.ts";
import { codeOf, range, untilAborted, untilCounts } from "../../../support/connection/queue_contract.ts";
import { until } from "../../../support/programs/until.ts";

const HOUR = 3_600_000;
const NOW = Date.UTC(2030, 2, 30);

async function embedded() {
  const db = await testDatabase({ now: NOW });
  return { db, clock: db.clock, [Symbol.asyncDispose]: () => db.close() };
}

async function connected() {
  const broker = await testBroker({ now: NOW });
  const db = await broker.connect();
  return { db, clock: broker.clock, [Symbol.asyncDispose]: () => db.close().then(() => broker.close()) };
}

const stateKeys = async (db: Connection) =>
  Array.fromAsync((await db.topic("millrace-queue-state.q", { values: "bytes" })).keys(), (key) => key.split("/")[0]);

/** The clean-up runs every few seconds. */
const untilSwept = (clock: TestClock, holds: () => Promise<boolean>) =>
  until("a clean-up", () => clock.advance(5_000).then(holds));

const nextOf = async (queue: Queue<unknown>) => (await Array.fromAsync(queue.repeating())).map(({ next }) => next);

describe.each([
  ["testDatabase", embedded],
  ["a test broker", connected],
])("%s", (_, start) => {
  test("a delay and each backoff last until the clock has passed them", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const queue = await db.queue("q");
    const hours: number[] = [];
    const handler = () => {
      hours.push(Math.floor((clock.now() - NOW) / HOUR));
      throw new Error("again");
    };
    await queue.work(handler, { attempts: 5, backoff: { delay: HOUR, maxDelay: 3 * HOUR } });
    await queue.add(1, { delay: 2 * HOUR });
    for (let hour = 1; hour <= 11; hour++) {
      await clock.advance(HOUR);
      const runs = [2, 3, 5, 8, 11].filter((each) => each <= hour).length;
      await until("it has run", () => hours.length >= runs);
      await untilCounts(queue, hour < 11 ? { delayed: 1 } : { dead: 1 });
    }
    expect(hours).toEqual([2, 3, 5, 8, 11]);
  });

  test("a lease is renewed while its handler runs, and lost if the worker misses its time", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const queue = await db.queue("q");
    const jobs: Job<unknown>[] = [];
    await queue.work((job) => (jobs.push(job) === 1 ? untilAborted(job.signal) : null));
    await queue.add(1);
    await until("it runs", () => jobs.length === 1);
    for (const _step of range(12)) await clock.advance(3_000);
    expect([jobs.length, jobs[0]!.signal.aborted]).toEqual([1, false]);
    await clock.advance(20_000);
    await untilCounts(queue);
    expect(jobs.map(({ attempt, signal }) => [attempt, signal.aborted])).toEqual([
      [1, true],
      [1, false],
    ]);
  });

  test("a job whose lease runs out and returns to the same worker does not run twice", async () => {
    await using kit = await start();
    const queue = await kit.db.queue("q");
    const gate = Promise.withResolvers<void>();
    let runs = 0;
    await queue.work(() => (runs++, gate.promise), { concurrency: 2 });
    await queue.add(1);
    await until("it runs", () => runs === 1);
    await kit.clock.advance(20_000);
    await untilCounts(queue, { running: 1 });
    gate.resolve();
    await untilCounts(queue);
    expect(runs).toBe(1);
  });

  test("finished jobs free their space, unfinished ones outlast any retention, and a late commit writes nothing", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const queue = await db.queue<number>("q");
    const [jobs, results] = await Promise.all([
      db.topic(queue.topic),
      db.topic("results", { config: { "retention.ms": -1 } }),
    ]);
    await queue.addMany(range(3).map((value) => ({ value })));
    await clock.advance(1_000 * 24 * HOUR);
    await untilCounts(queue, { waiting: 3 });
    const commit = (job: Job<number>) => job.atomic().append(results, { value: job.value }).commit();
    const paused = Promise.withResolvers<Job<number>>();
    const first = await queue.work((job) => (paused.resolve(job), new Promise(() => {})), { closeTimeout: 0 });
    const late = await paused.promise;
    await first.close();
    await queue.work(commit);
    await untilCounts(queue);
    await untilSwept(clock, async () => (await jobs.startOffset()) >= 3 && (await stateKeys(db)).length === 1);
    expect(await stateKeys(db)).toEqual(["floor"]);
    expect(await codeOf(commit(late))).toBe("INVALID_RECORD_STATE");
    expect(await Array.fromAsync(results.read(), ({ value }) => value)).toEqual([0, 1, 2]);
  });

  test("an ID is known while its job waits and for a day after it was due, and then forgotten", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const queue = await db.queue<number>("q");
    const jobs = await db.topic(queue.topic);
    await queue.add(1, { id: "a" });
    await queue.add(2, { id: "b", delay: 60 * HOUR });
    await clock.advance(50 * HOUR);
    await clock.advance(5_000);
    await queue.add(3, { id: "a" });
    const seen: number[] = [];
    await queue.work(({ value }) => seen.push(value));
    await untilSwept(clock, async () => (await stateKeys(db)).length === 3);
    await clock.advance(20 * HOUR);
    await until("the second has run", () => seen.length === 2);
    await untilSwept(clock, async () => (await jobs.startOffset()) === (await jobs.endOffset()));
    await queue.addMany(["a", "b"].map((id, at) => ({ id, value: 4 + at })));
    await untilCounts(queue);
    expect(seen).toEqual([1, 2, 4]);
  });

  test("a cron job follows its time zone, is not moved by a restart, and adds one job for missed times", async () => {
    await using kit = await start();
    const { clock, db } = kit;
    const queue = await db.queue<string>("q");
    const daily = { cron: "0 9 * * *", timezone: "Europe/Berlin" };
    const seen: string[] = [];
    await queue.work(({ id, value }) => seen.push(`${id} ${value}`));
    await queue.repeat("report", "old", daily);
    await queue.repeat("report", "new", daily);
    await clock.advance(8 * HOUR);
    await until("it has run", () => seen.length === 1);
    // Summer time begins that night.
    expect(await Array.fromAsync(queue.repeating())).toEqual([{ name: "report", ...daily, next: NOW + 31 * HOUR }]);
    await clock.advance(100 * HOUR);
    await until("it has run again", () => seen.length === 2);
    await untilCounts(queue, { delayed: 1 });
    expect(seen).toEqual([8, 31].map((hours) => `report@${NOW + hours * HOUR} new`));
    await queue.repeat("report", "new", { every: HOUR });
    const next = await nextOf(queue);
    await clock.advance(HOUR / 2);
    await queue.repeat("report", "new", { every: HOUR });
    expect(await nextOf(queue)).toEqual(next);
    expect([await queue.stopRepeating("report"), await queue.stopRepeating("report")]).toEqual([true, false]);
    await untilCounts(queue);
  });
});

test("the clock of testDatabase drives retention", async () => {
  await using db = await testDatabase();
  const sessions = await db.topic("sessions", { config: { "retention.ms": HOUR } });
  await sessions.append({ value: "in" });
  await db.clock.advance(HOUR / 2);
  expect(sessions.startOffset()).toBe(0);
  await db.clock.advance(HOUR);
  await until("it has expired", () => sessions.startOffset() === 1);
});
