import { expect, test } from "bun:test";
import type { BalanceAdmin } from "../../../../engine/cluster/balance/balance_admin.ts";
import { Mover } from "../../../../engine/cluster/balance/mover.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const MOVE = { topic: "t", partition: 0, from: [1], to: [2], bytes: 0 };

/** Follows a resumed move whose source grows by 1,000 bytes a second, and whose copy by 100. */
async function follow(isRateFixed: boolean) {
  const clock = new ManualClock(0);
  const [rates, warnings] = [[] as unknown[], [] as string[]];
  const seconds = () => clock.monotonicMs() / 1_000;
  const admin = {
    brokers: () => Promise.resolve([1, 2].map((id) => ({ id, isFenced: false }))),
    reassignments: () => Promise.resolve(clock.wallMs() < 600_000 ? [MOVE] : []),
    stored: (id: number) => Promise.resolve({ sizes: new Map([["t-0", seconds() * (id === 1 ? 1_000 : 100)]]) }),
    brokerConfigNames: () => Promise.resolve(new Set()),
    setBrokerConfigs: (_: number, values: object) => Promise.resolve(void rates.push(Object.values(values)[0])),
    topicConfig: () => Promise.resolve(new Map()),
    setTopicConfig: () => Promise.resolve(),
  } as unknown as BalanceAdmin;
  const sleep = (ms: number) => Promise.resolve(clock.advance(ms));
  const warn = (text: string) => void warnings.push(text);
  const limits = { rate: 100, isRateFixed, movesAtOnce: 1, silenceMsMax: 20_000 };
  const mover = new Mover({ ...limits, admin, clock, sleep, warn, rebalancer: "command", progress() {} }, [], [MOVE]);
  return { error: await mover.moveReplicas().catch(String), rates, warnings };
}

test("a throttle that the operator gave is never raised", async () => {
  expect((await follow(false)).rates.slice(0, 2)).toEqual(["100", "2000"]);
  const { error, rates, warnings } = await follow(true);
  expect([error, rates]).toEqual([undefined, ["100"]]);
  expect(warnings[0]).toEndWith("with a higher --throttle");
});

test("a move waits until the controller has heard that its target is no longer cordoned", async () => {
  const clock = new ManualClock(0);
  let replicas = MOVE.from;
  const refusal = "The manual partition assignment includes broker 2, but all its log directories are cordoned.";
  const admin = {
    brokers: () => Promise.resolve([1, 2].map((id) => ({ id, isFenced: false }))),
    reassignments: () => Promise.resolve([]),
    partitions: () => Promise.resolve([{ ...MOVE, replicas }]),
    stored: () => Promise.resolve({ sizes: new Map() }),
    reassign() {
      if (clock.wallMs() < 2_000) return Promise.reject(new KafkaError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, refusal));
      replicas = MOVE.to;
      return Promise.resolve();
    },
  } as unknown as BalanceAdmin;
  const sleep = (ms: number) => Promise.resolve(clock.advance(ms));
  const options = {
    rate: Infinity,
    movesAtOnce: 1,
    silenceMsMax: 20_000,
    admin,
    clock,
    sleep,
    warn() {},
    progress() {},
  };
  await new Mover({ ...options, rebalancer: "command" }, [MOVE], []).moveReplicas();
  expect(replicas).toEqual(MOVE.to);
});
