import { expect, test } from "bun:test";
import { Background } from "../../../../engine/io/volume/background.ts";
import { UNKNOWN_VOLUME } from "../../../../engine/io/volume/estimate.ts";
import type { VolumeEstimate } from "../../../../engine/io/volume/estimate.ts";

const MIB = 1 << 20;
const perMs = (mibPerSecond: number): number => (mibPerSecond * MIB) / 1000;

/** A volume of 1 ms that saves 100 ms of its budget, of which the producers leave `spareMib` a second. */
class World {
  nowMs = 0;
  hasAcks = true;
  isUrgent = false;
  spareMib: number;
  overheadMs = 0;
  estimate: VolumeEstimate = { ...UNKNOWN_VOLUME, latencyMs: 1 };
  readonly reads: { readonly bytes: number; readonly queuedMs: number }[] = [];
  readonly gate = new Background({
    volume: this,
    nowMs: () => this.nowMs,
    ackCount: () => (this.hasAcks ? ++this.#acks : this.#acks),
    isUrgent: () => this.isUrgent,
  });
  #acks = 0;
  #spentUntilMs = -Infinity;

  constructor(spareMib: number) {
    this.spareMib = spareMib;
  }

  readonly sleep = async (ms: number): Promise<void> => void (this.nowMs += ms);

  readonly file = {
    isResident: () => false,
    warm: async (_position: number, bytes: number): Promise<void> => {
      await Promise.resolve();
      this.#spentUntilMs = Math.max(this.#spentUntilMs, this.nowMs - 100) + bytes / perMs(this.spareMib);
      const queuedMs = Math.max(0, this.#spentUntilMs - this.nowMs);
      this.nowMs += 1 + this.overheadMs + queuedMs;
      this.reads.push({ bytes, queuedMs });
    },
  };

  readonly source = { file: this.file, readableBytes: 8 * MIB };

  /** Returns the job's MiB a second. */
  async readFor(ms: number): Promise<number> {
    const startMs = this.nowMs;
    let mib = 0;
    for (; this.nowMs < startMs + ms; mib += 8) await this.gate.warm(this.source, 0, 8 * MIB, this.sleep);
    return mib / ((this.nowMs - startMs) / 1000);
  }
}

test.each([20, 90, 900])("a job takes most of %d spare MiB/s, and the queue stays short", async (spare) => {
  const world = new World(spare);
  await world.readFor(12_000);
  const from = world.reads.length;
  const startMs = world.nowMs;
  expect(await world.readFor(10_000)).toBeGreaterThan(0.75 * spare);
  const queues = world.reads.slice(from).map(({ queuedMs }) => queuedMs);
  // A queue of about one latency does not make a step late, and the fastest volume settles there.
  const longMs = queues.filter((ms) => ms > 1.5).reduce((sum, ms) => sum + ms, 0);
  expect(longMs / (world.nowMs - startMs)).toBeLessThan(0.1);
});

test("steps that are slow without any queue do not hold a job back for long", async () => {
  const world = new World(90);
  world.overheadMs = 2;
  await world.readFor(15_000);
  expect(await world.readFor(5_000)).toBeGreaterThan(60);
});

test("a job stays below a known limit, and keeps a tenth of the producers' load when nothing is spare", async () => {
  const world = new World(1_000);
  const withLoad = (mib: number): void => {
    const bytesLimit = { perMs: perMs(120), reachedMs: world.nowMs };
    world.estimate = { ...world.estimate, bytesLimit, load: { bytesPerMs: perMs(mib), requestsPerMs: 1 } };
  };
  withLoad(70);
  expect(await world.readFor(2_000)).toBeCloseTo(20, 0);
  withLoad(120);
  expect(await world.readFor(2_000)).toBeCloseTo(12, 0);
});

test("what a replica was charged delays a step only by the guaranteed share", async () => {
  const world = new World(1_000);
  expect(world.gate.charge(1024 * MIB, Promise.resolve())).toBeGreaterThan(30_000);
  expect(await world.readFor(2_000)).toBeCloseTo(3.9, 0);
});

test.each<[string, (world: World) => void]>([
  ["no ack for a while", (world) => Object.assign(world, { hasAcks: false, nowMs: 3_000 })],
  ["a fast disk", (world) => (world.estimate = { ...world.estimate, latencyMs: 0.1 })],
  ["little free space", (world) => (world.isUrgent = true)],
])("with %s, a job reads in one piece and fsyncs nothing", async (_name, change) => {
  const world = new World(1_000);
  expect(world.gate.isPacing).toBe(true);
  change(world);
  await world.gate.warm(world.source, 0, 8 * MIB, world.sleep);
  expect(world.reads.map(({ bytes }) => bytes)).toEqual([8 * MIB]);
  expect(await world.gate.writeBack({ sync: () => Promise.reject(new Error("fsync")) }, MIB, world.sleep)).toBe(0);
});

test("a paced job reads without readahead, from 8 MiB beyond its range, and only what is missing", async () => {
  const world = new World(1_000);
  const reads = [] as unknown[];
  const file = {
    isResident: (position: number, length: number) => position + length <= 8.5 * MIB,
    warm: async (...read: unknown[]) => void reads.push(read),
  };
  await world.gate.warm({ file, readableBytes: 100 * MIB }, 0, MIB, world.sleep);
  expect(reads).toEqual([8.75, 8.5].map((mib) => [mib * MIB, MIB / 4, true]));
});

test("cached reads are free, and a job that its sleep ends leaves the gate open", async () => {
  const world = new World(1_000);
  await world.gate.warm({ ...world.source, file: { ...world.file, isResident: () => true } }, 0, 64 * MIB, world.sleep);
  expect(world.nowMs).toBe(0);
  const stopped = world.gate.warm(world.source, 0, MIB, () => Promise.reject(new Error("stopped")));
  expect(await stopped.catch((error: Error) => error.message)).toBe("stopped");
  expect(await world.readFor(100)).toBeGreaterThan(30);
});
