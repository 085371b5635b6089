/** Workers of a job queue as processes: their crashes, and what keeps them alive. */
import { afterAll, describe, expect, test } from "bun:test";
import { connect } from "../../../engine/embed/index.ts";
import { newDirectory, ownedDirectory } from "../../support/connection/places.ts";
import { range, untilCounts } from "../../support/connection/queue_contract.ts";
import { Program } from "../../support/programs/process.ts";
import { importing, outputOf } from "../../support/programs/script.ts";

const WAIT_MS_MAX = 120_000;
const KILLED = 128 + 9;
const INNOCENT_JOBS = 50;

afterAll(Program.killAll);

function opening(open: string, dir: string): string {
  return `${importing(open, "engine/embed/index.ts")}
    const db = await ${open}(${JSON.stringify(dir)});
    const queue = await db.queue("jobs");`;
}

const start = (script: string) => Program.start([process.execPath, "-e", script]);

describe.each([
  ["openDatabase", newDirectory],
  ["connect", ownedDirectory],
])("with %s", (open, newPlace) => {
  test.concurrent("a job that kills its process is dead after five runs, and the jobs beside it are done", async () => {
    await using place = await newPlace();
    const script = `${opening(open, place.target)}
      const results = await db.topic("results");
      const values = ${JSON.stringify(range(INNOCENT_JOBS))}.toSpliced(${INNOCENT_JOBS / 2}, 0, "fatal");
      await queue.addMany(values.map((value) => ({ value, id: String(value) })));
      await queue.work(async ({ atomic, value }) => {
        if (value === "fatal") process.kill(process.pid, "SIGKILL");
        await atomic().append(results, { value }).commit();
      }, { concurrency: values.length });
      for (let counts; (counts = await queue.counts()).waiting + counts.running > 0;) await Bun.sleep(10);
      const done = await Array.fromAsync(results.read(), ({ value }) => value);
      const dead = await Array.fromAsync(queue.dead(), ({ error, id }) => ({ error, id }));
      console.log(JSON.stringify({ dead, done: done.sort((one, other) => one - other) }));
      await db.close();`;
    for (const run of range(5)) {
      const worker = start(script);
      expect(await worker.exited, `run ${run + 1}: ${worker.output}`).toBe(KILLED);
    }
    expect(JSON.parse(await outputOf(script))).toEqual({
      dead: [{ id: "fatal", error: expect.stringContaining("crashed") }],
      done: range(INNOCENT_JOBS),
    });
  });

  test.concurrent("an open queue lets its process end, also with a delayed job and after a worker", async () => {
    await using place = await newPlace();
    const script = `${opening(open, place.target)}
      await queue.add(1, { delay: 3_600_000 });
      await (await queue.work(() => {})).close();
      console.log((await queue.counts()).delayed);`;
    expect(await outputOf(script)).toBe("1");
  });

  test.concurrent("a worker keeps its process alive, idle or busy", async () => {
    await using place = await newPlace();
    // Neither these timers nor a delayed job would.
    const script = `${opening(open, place.target)}
      const later = () => new Promise((resolve) => setTimeout(resolve, 200).unref());
      const worker = await queue.work(({ value }) => later().then(() => { console.log(value); void worker.close(); }));
      void later().then(() => queue.add("ran", { delay: 200 }));`;
    expect(await outputOf(script)).toBe("ran");
  });
});

test.concurrent("a killed worker's jobs go to another worker, and have lost no attempt", async () => {
  await using place = await ownedDirectory();
  await using db = await connect(place.target);
  const queue = await db.queue<number>("jobs");
  await queue.addMany(range(3).map((value) => ({ value })));
  const stuck = start(`${opening("connect", place.target)}
    await queue.work(({ value }) => new Promise(() => console.log("runs", value)), { concurrency: 3 });`);
  await stuck.waitFor(/runs 2/, WAIT_MS_MAX);
  const seen: number[][] = [];
  await queue.work(({ attempt, value }) => seen.push([value, attempt]));
  await untilCounts(queue, { running: 3 });
  expect(seen).toEqual([]);
  await stuck.kill();
  await untilCounts(queue);
  expect(seen).toEqual(range(3).map((value) => [value, 1]));
});
