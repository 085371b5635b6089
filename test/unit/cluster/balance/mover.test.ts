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
  const rates = [] as unknown[];
  const warnings = [] as string[];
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

const MIB = 2 ** 20;

/** Brokers 1 to 3 share a disk. A copy takes ten seconds, and its old replica is deleted a minute after that. */
async function moveOnOneDisk(freeMib: number, sizesMib: readonly number[]) {
  const clock = new ManualClock(0);
  const moves = sizesMib.map((_, partition) => ({ ...MOVE, partition, to: [2 + (partition % 2)], bytes: MIB }));
  const startedMs = new Map<number, number>();
  const ageOf = (partition: number) => clock.wallMs() - (startedMs.get(partition) ?? Infinity);
  const copied = (partition: number) => sizesMib[partition]! * MIB * Math.min(1, Math.max(0, ageOf(partition) / 1e4));
  const free = () =>
    moves.reduce((sum, { partition }) => sum - (ageOf(partition) < 70_000 ? copied(partition) : 0), freeMib * MIB);
  const bytesOn = (id: number, { partition, to }: typeof MOVE) =>
    id === 1 ? sizesMib[partition]! * MIB : to.includes(id) ? copied(partition) : 0;
  const admin = {
    brokers: () => Promise.resolve([1, 2, 3].map((id) => ({ id, isFenced: false, machine: "here" }))),
    reassignments: () => Promise.resolve(moves.filter(({ partition }) => Math.abs(ageOf(partition) - 5e3) <= 5e3)),
    partitions: () => Promise.resolve(moves.map((move) => ({ ...move, replicas: move.from }))),
    stored: (id: number, wanted: (typeof MOVE)[]) =>
      Promise.resolve({
        sizes: new Map(wanted.map((move) => [`t-${move.partition}`, bytesOn(id, move)])),
        volumes: [{ totalBytes: 2 ** 32, usableBytes: free() }],
      }),
    reassign: (some: (typeof MOVE)[]) =>
      Promise.resolve(some.forEach(({ partition }) => startedMs.set(partition, clock.wallMs()))),
  } as unknown as BalanceAdmin;
  let leastMib = freeMib;
  const sleep = (ms: number) => {
    clock.advance(ms);
    leastMib = Math.min(leastMib, free() / MIB);
    return Promise.resolve();
  };
  const options = { rate: Infinity, movesAtOnce: 32, silenceMsMax: 300_000, admin, clock, sleep };
  const mover = new Mover({ ...options, warn() {}, progress() {}, rebalancer: "command" }, moves, []);
  const error = await mover.moveReplicas().catch(String);
  return { error, leastMib, started: [...startedMs.keys()], atOnce: [...startedMs.values()].filter((ms) => ms === 0) };
}

test("moves that have grown since the plan leave their shared disk the space that producers need", async () => {
  const { atOnce, error, leastMib, started } = await moveOnOneDisk(440, Array(8).fill(63));
  expect([error, started.length, atOnce.length]).toEqual([undefined, 8, 2]);
  expect(leastMib).toBeGreaterThan(160);
  expect((await moveOnOneDisk(1_000, Array(8).fill(63))).atOnce).toHaveLength(8);
});

test("a partition that never fits does not hold up the others, and is named", async () => {
  const { error, started } = await moveOnOneDisk(440, [300, 10]);
  expect(started).toEqual([1]);
  expect(error).toEndWith("t-0 needs 610 MiB of free space on broker 2, which has 440 MiB");
});
