/** A supervisor's deadline for a broker that hangs, on a clock that the test moves. */
import { expect, test } from "bun:test";
import { SupervisedBroker } from "../../../engine/cli/serve/machine/supervised_broker.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { until } from "../../support/programs/until.ts";

test("a broker that is silent for a minute is killed and restarted, and one that responds is not", async () => {
  const clock = new ManualClock();
  const processes: { isSilent: boolean; isKilled: boolean }[] = [];
  const spawn = (onMessage: (message: never) => void) => {
    const state = { isSilent: false, isKilled: false };
    const ended = Promise.withResolvers<string>();
    processes.push(state);
    const send = ({ kind, question }: { kind: string; question?: string }) => {
      const reply = (message: object) => queueMicrotask(() => onMessage(message as never));
      if (kind === "start") reply({ kind: "ready", broker: { nodeId: 2 } });
      if (kind === "ask" && !state.isSilent) reply({ kind: "reply", question, reply: [] });
    };
    const kill = () => {
      state.isKilled = true;
      ended.resolve("SIGKILL");
    };
    return { pid: 1, ended: ended.promise, send, kill, cpuTicks: () => 0 };
  };
  const options = { slot: 2, storedNodeId: 2, assignment: () => ({}) as never, retriesFirstStart: true };
  const broker = new SupervisedBroker({ ...options, clock, logger: SILENT_LOGGER, spawn, neighbours: async () => [] });
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000);
      await new Promise(setImmediate);
    }
  };
  await broker.start();
  await pass(300);
  processes[0]!.isSilent = true;
  await pass(59);
  expect(processes).toEqual([{ isSilent: true, isKilled: false }]);
  await pass(10);
  await until("it serves again", () => broker.state === "serving" && broker.restarts === 1);
  expect(processes.map(({ isKilled }) => isKilled)).toEqual([true, false]);
});

test("a silent broker that is starting is killed only once it has not used the CPU for a minute", async () => {
  const clock = new ManualClock();
  const process = { ticks: 0, kills: 0 };
  const kill = () => void process.kills++;
  const spawn = () => ({ pid: 1, ended: new Promise<never>(() => {}), send() {}, kill, cpuTicks: () => process.ticks });
  const options = { slot: 2, storedNodeId: 2, assignment: () => ({}) as never, retriesFirstStart: true };
  void new SupervisedBroker({ ...options, clock, logger: SILENT_LOGGER, spawn, neighbours: async () => [] }).start();
  for (; process.ticks < 20; process.ticks++) clock.advance(30_000);
  clock.advance(55_000);
  expect(process.kills).toBe(0);
  clock.advance(15_000);
  expect(process.kills).toBe(1);
});
