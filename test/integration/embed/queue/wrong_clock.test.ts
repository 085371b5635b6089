/** A process whose clock differs from the broker's. */
import { expect, test } from "bun:test";
import { open } from "../../../../engine/embed/database/remote/connection.ts";
import { testBroker } from "../../../../engine/embed/testing/index.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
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
  return { broker, clock, queue, untilReleased, [Symbol.asyncDispose]: () => db.close().then(() => broker.close()) };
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
