/** A process whose clock differs from the broker's. */
import { expect, test } from "bun:test";
import { open } from "../../../../engine/embed/database/remote/connection.ts";
import { testBroker } from "../../../../engine/embed/testing/index.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { Prefix, parseTimedKey } from "../../../../engine/server/coordinators/share/stored_job.ts";
import { untilCounts } from "../../../support/connection/queue_contract.ts";
import { until } from "../../../support/programs/until.ts";

const MINUTE = 60_000;

class WrongClock extends SystemClock {
  offMs = 0;

  override wallMs() {
    return (super.wallMs() + this.offMs) as TimestampMs;
  }
}

async function start(offMs: number) {
  const broker = await testBroker();
  const clock = Object.assign(new WrongClock(), { offMs });
  const db = await open(`kafka://${broker.bootstrapServers}`, {}, clock);
  const queue = await db.queue<string>("q");
  const seen: string[] = [];
  await queue.work(({ value }) => seen.push(value));
  /** Jobs are released in the order of their times, so all that count as due have run before this one. */
  const untilReleased = async (through = queue) => {
    await through.add("mark", { delay: 20 });
    await until("it has run", () => seen.includes("mark"));
    return seen.splice(0).slice(0, -1);
  };
  return {
    broker,
    clock,
    db,
    queue,
    untilReleased,
    [Symbol.asyncDispose]: () => db.close().then(() => broker.close()),
  };
}

test.each([50, 500, -50])(
  "a process whose clock is off by %d minutes runs jobs at the broker's time",
  async (minutes) => {
    await using kit = await start(minutes * MINUTE);
    const { broker, queue } = kit;
    const right = await (await broker.connect()).queue<string>("q");
    await right.add("of another process", { delay: 30 * MINUTE });
    await right.repeat("r", "repeated", { every: 20 * MINUTE });
    await queue.add("at", { at: broker.clock.now() + 31 * MINUTE });
    await queue.add("delay", { delay: 32 * MINUTE });
    expect(await kit.untilReleased()).toEqual([]);
    await broker.clock.advance(35 * MINUTE);
    await untilCounts(queue, { delayed: 1 });
    expect(await kit.untilReleased()).toEqual(["repeated", "of another process", "at", "delay"]);
    const [{ next }] = await Array.fromAsync(queue.repeating());
    expect(Math.round((next - broker.clock.now()) / MINUTE)).toBe(5);
  },
);

test.each([50, -50])("a job that is added just after the clock was set by %d minutes is not early", async (minutes) => {
  await using kit = await start(0);
  const right = await (await kit.broker.connect()).queue<string>("q");
  const at = Date.now() + 30 * MINUTE;
  kit.clock.offMs = minutes * MINUTE;
  await kit.queue.addMany([
    { value: "at", at },
    { value: "delay", delay: 30 * MINUTE },
  ]);
  await kit.queue.repeat("r", "repeated", { every: 30 * MINUTE });
  expect(await kit.untilReleased(right)).toEqual([]);
  await untilCounts(kit.queue, { delayed: 3 });
});

type Kit = Awaited<ReturnType<typeof start>>;

const DELAY = { delay: 30 * MINUTE };

async function minutesUntilDue({ broker, db }: Kit, queue: string): Promise<number[]> {
  const state = await db.topic(`millrace-queue-state.${queue}`, { values: "bytes" });
  const keys = await Array.fromAsync(state.keys({ prefix: Prefix.DUE }));
  return keys.map((key) => Math.round((parseTimedKey(key).atMs - broker.clock.now()) / MINUTE));
}

/** Each sets the clock and begins a delay within one turn of the event loop, so that no poll comes in between. */
const DELAYS: Record<string, (kit: Kit, step: () => void) => Promise<unknown>> = {
  add: ({ queue }, step) => (step(), queue.add("job", DELAY)),
  addMany: ({ queue }, step) => (step(), queue.addMany([{ value: "job", id: "id", ...DELAY }])),
  "an atomic write": ({ db, queue }, step) => (step(), db.atomic().add(queue, "job", DELAY).commit()),
  "an atomic write that is committed after a poll": async ({ db, queue, untilReleased }, step) => {
    step();
    const write = db.atomic().add(queue, "job", DELAY);
    await untilReleased();
    await write.commit();
  },
  repeat: ({ queue }, step) => (step(), queue.repeat("r", "job", { every: DELAY.delay })),
  "a retry": async ({ db }, step) => {
    const failing = await db.queue("failing");
    const handler = () => {
      step();
      throw new Error("again");
    };
    await failing.work(handler, { backoff: DELAY });
    await failing.add(null);
    await untilCounts(failing, { delayed: 1 });
  },
};

test.each(Object.keys(DELAYS))("the delay of %s is on time just after the clock was set forwards", async (name) => {
  await using kit = await start(0);
  await DELAYS[name]!(kit, () => (kit.clock.offMs = 50 * MINUTE));
  expect(await minutesUntilDue(kit, name === "a retry" ? "failing" : "q")).toEqual([30]);
});

test("a delay that begins just after a suspension is not early", async () => {
  await using kit = await start(0);
  await kit.broker.clock.advance(50 * MINUTE);
  kit.clock.offMs = 50 * MINUTE;
  await kit.queue.add("job", DELAY);
  expect(await minutesUntilDue(kit, "q")).toEqual([30]);
});

test("jobs that wait for the broker's time keep their order, heed their signal, and are written by a close", async () => {
  await using kit = await start(0);
  const queue = await kit.db.queue<string>("idle");
  const abort = new AbortController();
  kit.clock.offMs = 50 * MINUTE;
  const added = Promise.allSettled([
    queue.addMany([{ value: "first" }, { value: "delayed", ...DELAY }]),
    queue.add("aborted", { ...DELAY, signal: abort.signal }),
    queue.add("second"),
    queue.add("third", { id: "id" }),
  ]);
  abort.abort("no");
  await kit.db.close();
  expect((await added).map((each) => each.status === "fulfilled" || each.reason)).toEqual([true, "no", true, true]);
  await using db = await kit.broker.connect();
  const other = await db.queue<string>("idle");
  const seen: string[] = [];
  await other.work(({ value }) => seen.push(value));
  await untilCounts(other, { delayed: 1 });
  expect(seen).toEqual(["first", "second", "third"]);
});

test("an atomic write that waits for the broker's time keeps its place among the writes to a topic", async () => {
  await using kit = await start(0);
  const topic = await kit.db.topic("t");
  kit.clock.offMs = 50 * MINUTE;
  const timestamp = kit.broker.clock.now();
  await Promise.all([
    kit.db.atomic().append(topic, { value: "first", timestamp }).add(kit.queue, "job", DELAY).commit(),
    topic.append({ value: "second", timestamp }),
  ]);
  expect(await Array.fromAsync(topic.read(), ({ value }) => value)).toEqual(["first", "second"]);
});
