/** A queue through lost records, restores and moved leaders, and beside a broker. */
import { afterAll, expect, test } from "bun:test";
import { statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { connect, openDatabase, restoreDatabase, startBroker } from "../../../../engine/embed/index.ts";
import type { Connection, Job } from "../../../../engine/embed/index.ts";
import { testBroker, testDatabase } from "../../../../engine/embed/testing/index.ts";
import { JOB_SINKS } from "../../../../engine/embed/database/atomic_write.ts";
import type { LeapingClock } from "../../../../engine/io/leaping_clock.ts";
import { codeOf, range, untilAborted, untilCounts } from "../../../support/connection/queue_contract.ts";
import { until } from "../../../support/programs/until.ts";
import { copyOf, newFolder, removeFolders } from "../database/helpers.ts";

afterAll(removeFolders);

const jobsOf = (values: number[]) => values.map((value) => ({ value }));

const clockOf = (queue: object) => JOB_SINKS.get(queue)!.jobs.session.backend.machine.clock as LeapingClock;

/** Runs the waiting jobs, and resolves to the values whose commit has taken effect. */
async function commitAll(db: Connection): Promise<number[]> {
  const queue = await db.queue<number>("q");
  const committed: number[] = [];
  await using _worker = await queue.work((job) =>
    job
      .atomic()
      .commit()
      .then(() => committed.push(job.value)),
  );
  await until(
    "all are done",
    async () => (await queue.counts().then(({ running, waiting }) => running + waiting)) === 0,
  );
  return committed;
}

test("new jobs run and commit at the offsets of finished ones that a power loss has taken", async () => {
  const segment = join("millrace-queue.q-0", `${"0".repeat(20)}.log`);
  const dir = newFolder();
  await using before = await openDatabase(dir, { flush: "os" });
  const old = await before.queue<number>("q");
  await old.add(0);
  const { size } = statSync(join(dir, segment));
  await old.addMany(jobsOf([1, 2, 3]));
  expect(await commitAll(before)).toEqual([0, 1, 2, 3]);
  const crashed = copyOf(dir);
  truncateSync(join(crashed, segment), size);

  await using db = await openDatabase(crashed, { flush: "os" });
  const queue = await db.queue<number>("q");
  expect(await queue.addMany(jobsOf([4, 5, 6, 7]))).toEqual(["0-1", "0-2", "0-3", "0-4"]);
  expect((await queue.counts()).waiting).toBe(4);
  expect(await commitAll(db)).toEqual([4, 5, 6, 7]);
});

test("a reopened database and a restored one have their waiting, delayed and dead jobs, and no finished one", async () => {
  const [dir, folder, restored] = range(3).map(() => newFolder()) as [string, string, string];
  {
    await using db = await openDatabase(dir);
    const queue = await db.queue<number>("q");
    await queue.addMany([...jobsOf([0, -1]), { value: 9, delay: 3_600_000 }]);
    const worker = await queue.work(({ value }) => (value < 0 ? Promise.reject(value) : null), { attempts: 1 });
    await untilCounts(queue, { delayed: 1, dead: 1 });
    await worker.close();
    await queue.addMany(jobsOf([1, 2]));
    await db.backup(folder);
  }
  await restoreDatabase(folder, restored);
  for (const each of [dir, restored]) {
    await using db = await openDatabase(each);
    expect(await (await db.queue("q")).counts()).toEqual({ waiting: 2, delayed: 1, running: 0, dead: 1 });
    expect(await commitAll(db)).toEqual([1, 2]);
  }
});

test("workers of an open database and of its broker's clients share one queue", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir);
  const gate = Promise.withResolvers<void>();
  const seen: string[] = [];
  const handler = (name: string) => () => (seen.push(name), gate.promise);
  const queue = await db.queue<number>("q");
  await queue.work(handler("here"));
  await using broker = await startBroker({ dir, port: 0 });
  await using client = await connect(`kafka://127.0.0.1:${broker.port}`);
  await (await client.queue("q")).work(handler("there"));
  await queue.addMany(jobsOf([1, 2]));
  await until("both run", () => seen.length === 2);
  gate.resolve();
  await untilCounts(queue);
  expect(seen.sort()).toEqual(["here", "there"]);
});

test("a job that many changes of leader interrupt loses its lease each time, and does not die", async () => {
  await using broker = await testBroker({ brokers: 2 });
  await using db = await broker.connect();
  const queue = await db.queue("q");
  const attempts: number[] = [];
  const handler = async ({ attempt, signal }: Job<unknown>) => {
    if (attempts.push(attempt) > 8) return;
    await untilAborted(signal);
    signal.throwIfAborted();
  };
  await queue.work(handler, { concurrency: 2 });
  await queue.add(1);
  for (const moves of range(8)) {
    await until("it runs", () => attempts.length > moves);
    await broker.moveLeader(queue.topic);
  }
  await untilCounts(queue);
  expect(attempts).toEqual(Array(9).fill(1));
});

test("a handler that ignores its lost lease and succeeds is not run again", async () => {
  await using broker = await testBroker({ brokers: 2 });
  await using db = await broker.connect();
  const queue = await db.queue("q");
  const gate = Promise.withResolvers<void>();
  let runs = 0;
  await queue.work(() => (runs++, gate.promise), { concurrency: 2 });
  await queue.add(1);
  await until("it runs", () => runs === 1);
  await broker.moveLeader(queue.topic);
  await untilCounts(queue, { running: 1 });
  gate.resolve();
  await untilCounts(queue);
  expect(runs).toBe(1);
});

test("a finished job whose acknowledgement comes after its lease has run out does not run again", async () => {
  await using db = await testDatabase();
  const queue = await db.queue("q");
  let runs = 0;
  // As if the handler had blocked the event loop.
  await queue.work(() => void (++runs === 1 && clockOf(queue).leap(20_000)));
  await queue.add(1);
  await until("it has run", () => runs > 0);
  await untilCounts(queue);
  expect(runs).toBe(1);
});

test("a worker ends with a warning if the state topic is deleted", async () => {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (text: string) => void warnings.push(text) };
  await using db = await testDatabase({ logger });
  const worker = await (await db.queue("q")).work(() => {});
  await db.deleteTopic("millrace-queue-state.q");
  expect(await codeOf(worker.closed)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  expect(warnings).toEqual(["a worker of queue q has ended: a topic of it was deleted"]);
}, 60_000);

test("close does not wait for the timeout of a failure that no broker stores", async () => {
  await using broker = await testBroker();
  const db = await broker.connect({ timeout: Infinity });
  const queue = await db.queue("q");
  const gate = Promise.withResolvers<void>();
  const started = Promise.withResolvers<void>();
  await queue.work(() => (started.resolve(), gate.promise), { closeTimeout: 10 });
  await queue.add(1);
  await started.promise;
  const stopping = broker.stopBroker(1);
  gate.reject(new Error("failed"));
  await stopping;
  expect(await db.close()).toBeUndefined();
}, 60_000);

test("a queue's topic that a producer has created keeps its jobs", async () => {
  await using broker = await testBroker({ topics: { "millrace-queue.q": ["1"], other: ["1"] } });
  await broker.clock.advance(30 * 86_400_000);
  await until("retention has run", async () => (await broker.records("other")).length === 0);
  await using db = await broker.connect();
  expect(await commitAll(db)).toEqual([1]);
});

test("bad arguments are refused, and add nothing", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir);
  await using other = await openDatabase(newFolder());
  await using reader = await openDatabase(dir, { readOnly: true });
  const queue = await db.queue("q");
  const calls = [
    ...["", "a b", "x".repeat(240), 5].map((name) => () => db.queue(name as never)),
    () => db.queue("q", { partitions: 2 }),
    () => reader.queue("q"),
    () => queue.add(undefined),
    ...[{ delay: -1 }, { delay: NaN }, { delay: "5s" }, { delay: 1e16 }, { delay: 1, at: 1 }, { at: new Date(NaN) }]
      .concat([{ id: "" }, { id: 7 }, { id: null }, { priority: 1 }, { headers: { "millrace.job.id": "x" } }] as never)
      .map((options) => () => queue.add(1, options as never)),
    ...[[1], [{ value: 1 }, { data: 2 }], { value: 1 }].map((jobs) => () => queue.addMany(jobs as never)),
    () => queue.work("handler" as never),
    ...[
      { concurrency: 0 },
      { attempts: 0 },
      { backoff: "linear" },
      { backoff: 5 },
      { backoff: null },
      { lease: 1 },
    ].map((options) => () => queue.work(() => {}, options as never)),
    ...[undefined, {}, { cron: "61 * * * *" }, { cron: "0 0 30 2 *" }, { cron: "* * * * *", timezone: "Mars/Base" }]
      .concat([{ every: 0 }, { every: 1, cron: "* * * * *" }, { every: 1, timezone: "UTC" }] as never)
      .map((options) => () => queue.repeat("r", 1, options as never)),
    ...[undefined, "id", {}, { all: false }, { all: true, id: "a" }].map(
      (which) => () => queue.dropDead(which as never),
    ),
    async () => other.atomic().add(queue, 1),
    async () => db.atomic().add((await db.topic("t")) as never, 1),
  ];
  for (const [at, call] of calls.entries()) expect([at, await codeOf(call())]).toEqual([at, "USAGE"]);
  expect(await queue.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, dead: 0 });
  expect(db.listTopics()).toEqual(["millrace-queue-state.q", "millrace-queue.q", "t"]);
});
