// Uses every part of a queue that has a timer or loads code, and closes the database with all of them active.
import { setTimeout as sleep } from "node:timers/promises";
import { connect, openDatabase } from "millrace";
import { testBroker, testDatabase } from "millrace/testing";

const HOUR_MS = 3_600_000;

export const WAYS = {
  openDatabase: async (dir) => ({ db: await openDatabase(dir) }),
  connect: async (dir) => ({ db: await connect(dir) }),
  testDatabase: () => testDatabase().then((db) => ({ db, clock: db.clock })),
  testBroker: () => testBroker().then(async (broker) => ({ broker, db: await broker.connect(), clock: broker.clock })),
};

export async function runJobs(way, dir) {
  const { broker, clock, db } = await WAYS[way](dir);
  const queue = await db.queue("jobs");
  const results = await db.topic("results");
  await queue.add("delayed", { delay: clock === undefined ? 50 : HOUR_MS });
  await queue.add("never", { delay: 1_000 * HOUR_MS });
  await queue.repeat("often", "repeated", { cron: clock === undefined ? "* * * * * *" : "0 * * * *" });
  await queue.addMany(["plain", "retried", "broken"].map((value) => ({ value, id: value })));
  await clock?.advance(HOUR_MS);

  const handler = async ({ atomic, attempt, value }) => {
    if (value === "broken" || (value === "retried" && attempt === 1)) throw new Error("a failure");
    await atomic().append(results, { value }).commit();
  };
  await queue.work(handler, { concurrency: 2, attempts: 2, backoff: { delay: 10 } });
  const valuesOf = async (items) => [...new Set(await Array.fromAsync(items, ({ value }) => value))].sort();
  while ((await valuesOf(results.read())).length < 4 || (await queue.counts()).dead === 0) await sleep(10);
  const done = await valuesOf(results.read());
  const dead = await valuesOf(queue.dead());
  await db.close();
  await broker?.close();
  return `done: ${done.join(", ")}; dead: ${dead.join(", ")}`;
}
