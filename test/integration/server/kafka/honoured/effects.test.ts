/** Broker configs that are listed as honoured must have an observable effect on clients or timers. */
import { describe, expect, test } from "bun:test";
import { makeDatabase } from "../../../../../engine/node/start_node.ts";
import { Broker } from "../../../../../engine/server/kafka/broker.ts";
import type { ListenOptions, Net } from "../../../../../engine/io/net.ts";
import { SILENT_LOGGER } from "../../../../../engine/io/logger.ts";
import { SystemNet } from "../../../../../engine/io/runtime/net_system.ts";
import { SystemRandom } from "../../../../../engine/io/random.ts";
import { World } from "../../../../support/broker/error_codes/world.ts";
import { codecs, native, until } from "../../../../support/broker/harness.ts";
import {
  EFFECTS,
  TIMERS,
  TimerClock,
  firstRebalance,
  wakeCoordinators,
} from "../../../../support/broker/honoured/effects.ts";

async function seen(properties: Readonly<Record<string, string>>, ask: (world: World) => Promise<unknown>) {
  const world = await World.start({ properties });
  try {
    return await ask(world);
  } finally {
    await world.stop();
  }
}

describe("another value is seen by clients:", () => {
  const cases = EFFECTS.map((effect) => [Object.keys(effect.properties)[0]!, effect] as const);
  test.each(cases)("%s", async (_, { ask, properties, then, usual }) => {
    expect(await seen({}, ask)).toEqual(usual);
    expect(await seen(properties, ask)).toEqual(then);
  });
});

test("intervals are those of the timers", async () => {
  const clock = new TimerClock();
  const lengths = new Map(TIMERS.map((name, index) => [name, 700_001 + index]));
  const properties = Object.fromEntries([...lengths].map(([name, length]) => [name, String(length)]));
  const world = await World.start({ clock, properties });
  await wakeCoordinators(world);
  for (const [name, length] of lengths) await until(() => clock.delaysMs.has(length), name);
  await world.stop();
});

test("group.initial.rebalance.delay.ms is how long the first member waits for others", async () => {
  const clock = new TimerClock();
  const world = await World.start({ clock, properties: { "group.initial.rebalance.delay.ms": "800000" } });
  const isDelay = (ms: number) => ms > 790_000 && ms <= 800_000;
  expect([...clock.delaysMs].some(isDelay)).toBe(false);
  const response = firstRebalance(world).catch(() => null); // the connection is closed before
  await until(() => [...clock.delaysMs].some(isDelay), "the delay");
  await world.stop();
  await response;
});

test("buffers of sockets and the length of the queue are asked for with each listener", async () => {
  const properties = {
    "socket.send.buffer.bytes": "70000",
    "socket.receive.buffer.bytes": "80000",
    "socket.listen.backlog.size": "9",
  };
  const world = await World.start({ properties });
  const asked: ListenOptions[] = [];
  const system = new SystemNet(native);
  const net = new Proxy<Net>(system, {
    get(_, name) {
      if (name === "listen") return (options: ListenOptions) => (asked.push(options), system.listen(options));
      const value: unknown = Reflect.get(system, name, system);
      return typeof value === "function" ? value.bind(system) : value;
    },
  });
  const { store } = world.running;
  const tools = { clock: new TimerClock(), random: new SystemRandom(), codecs, logger: SILENT_LOGGER };
  const second = Broker.start(store, { makeDatabase, net, ...tools });
  expect(asked).toMatchObject([{ buffers: { sendBytes: 70_000, receiveBytes: 80_000 }, backlog: 9 }]);
  await second.stop();
  await world.stop();
});
