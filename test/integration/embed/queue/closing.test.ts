/** Handlers that close their own worker or database. */
import { describe, expect, test } from "bun:test";
import { connect, openDatabase } from "../../../../engine/embed/index.ts";
import type { Job } from "../../../../engine/embed/index.ts";
import { testDatabase } from "../../../../engine/embed/testing/index.ts";
import { newDirectory } from "../../../support/connection/places.ts";
import { untilCounts } from "../../../support/connection/queue_contract.ts";
import { until } from "../../../support/programs/until.ts";

const NONE = { waiting: 0, delayed: 0, running: 0, dead: 0 };
/** Longer than a test may take. */
const PATIENT = { concurrency: 2, closeTimeout: 3_600_000 };

describe.each([
  ["openDatabase", (dir: string) => openDatabase(dir)],
  ["connect", (dir: string) => connect(dir)],
])("%s", (_, open) => {
  test.each(["worker", "db"] as const)("%s.close() in a handler waits only for the other jobs", async (which) => {
    await using place = newDirectory();
    const db = await open(place.target);
    const queue = await db.queue<string>("q");
    const gate = Promise.withResolvers<void>();
    const events: string[] = [];
    const handler = async (job: Job<string>): Promise<void> => {
      events.push(`${job.value} starts`);
      if (job.value === "other") await gate.promise;
      else await { db, worker }[which].close();
      await job.atomic().commit();
      events.push(`${job.value} ends`);
    };
    const worker = await queue.work(handler, PATIENT);
    await queue.addMany([{ value: "other" }, { value: "closer" }]);
    await untilCounts(queue, { running: 2 });
    gate.resolve();
    await db.close();
    expect(events).toEqual(["other starts", "closer starts", "other ends", "closer ends"]);
    await using again = await open(place.target);
    expect(await (await again.queue("q")).counts()).toEqual(NONE);
  });
});

test("handlers of two workers can close both, and then the database", async () => {
  const db = await testDatabase();
  const queue = await db.queue("q");
  const gate = Promise.withResolvers<void>();
  const ended = [] as unknown[];
  const handler = async (job: Job<unknown>): Promise<void> => {
    await gate.promise;
    for (const each of [...workers, db]) await each.close();
    ended.push(await job.atomic().add(queue, 0, { delay: 60_000 }).commit());
  };
  const workers = await Promise.all([1, 2].map(() => queue.work(handler, { ...PATIENT, concurrency: 1 })));
  await queue.addMany([{ value: 1 }, { value: 2 }]);
  await untilCounts(queue, { running: 2 });
  gate.resolve();
  await Promise.all(workers.map(({ closed }) => closed));
  await db.close();
  expect(ended).toHaveLength(2);
});

test("a handler that closes another database waits until that is closed", async () => {
  await using db = await testDatabase();
  const queue = await db.queue("q");
  const other = await testDatabase();
  await (await other.queue("q")).work(() => {});
  let code: unknown;
  await queue.work(async () => {
    await other.close();
    code = await other.topic("t").catch((error: Error) => error.message);
  });
  await queue.add(1);
  await until("it has run", () => code !== undefined);
  expect(code).toContain("closed");
});
