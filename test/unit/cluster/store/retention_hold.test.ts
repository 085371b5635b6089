/** Retention deletes nothing at first sight: not by one clock, and not by one number without a checksum. */
import { expect, test } from "bun:test";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { incrementalAlterConfigs } from "../../../../engine/cluster/store/metadata_changes.ts";
import type { Store } from "../../../../engine/cluster/store/store.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { DATA_DIR, NOW, makeBatch } from "../../../support/log_harness.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { RecordingLogger, TickingClock, createTopics, openStore, topic } from "../../../support/store_harness.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const YEAR_MS = 365 * DAY_MS;

/** A clock whose time can pass without its timers. */
class SkippingClock extends TickingClock {
  skippedMs = 0;
  jumpMs = 0;

  override wallMs(): TimestampMs {
    return (super.wallMs() + this.skippedMs + this.jumpMs) as TimestampMs;
  }

  override monotonicMs(): ReturnType<TickingClock["monotonicMs"]> {
    return (super.monotonicMs() + this.skippedMs) as ReturnType<TickingClock["monotonicMs"]>;
  }
}

class Node {
  clock = new SkippingClock(NOW);
  disk = new SimulatedDisk({ wallMs: () => this.clock.wallMs() });
  readonly logger = new RecordingLogger();
  store!: Store;

  static async withRecord(timestamp: number = NOW): Promise<Node> {
    const node = new Node();
    await node.start(0);
    await createTopics(node.store, topic("t"));
    const result = node.store.partitions.find("t", 0)!.append([makeBatch(["one"], { nowMs: timestamp })], "client");
    if (result.ok) await result.settled;
    return node;
  }

  async start(afterMs: number): Promise<void> {
    this.clock = new SkippingClock((NOW + afterMs) as TimestampMs);
    this.store = await openStore({ disk: this.disk, clock: this.clock, logger: this.logger });
  }

  async restart(afterMs: number): Promise<void> {
    await this.store.close();
    await this.start(afterMs);
  }

  /** Runs until after the next retention pass. */
  async recordsAfter(skippedMs = 0): Promise<number> {
    this.clock.skippedMs += skippedMs;
    for (let step = 0; step < 64; step++) {
      this.clock.advance(5_000);
      await new Promise(setImmediate);
    }
    const { logEndOffset, logStartOffset } = this.store.partitions.find("t", 0)!.log;
    return logEndOffset - logStartOffset;
  }

  get problems(): string[] {
    return this.store.problems.list(Infinity).problems.map(({ kind }) => kind);
  }

  async followRemedy(): Promise<void> {
    const { reason } = this.store.problems.list(1).problems[0]!;
    const [, value] = /--entity-default --add-config log.retention.confirmed.timestamp=(\d+)`/.exec(reason)!;
    const configs = [{ name: "log.retention.confirmed.timestamp", configOperation: 0, value: value! }];
    const resource = { resourceType: ConfigResourceType.BROKER, resourceName: "", configs };
    expect(await incrementalAlterConfigs(this.store, [resource], { validateOnly: false })).toMatchObject([
      { errorCode: 0 },
    ]);
  }
}

test("a clock that is wrong at the start deletes nothing, also after another restart and its correction", async () => {
  const node = await Node.withRecord();
  for (const afterMs of [YEAR_MS, YEAR_MS + HOUR_MS]) {
    await node.restart(afterMs);
    expect([await node.recordsAfter(), node.problems]).toEqual([1, ["retention_held"]]);
  }
  expect(node.logger.lines.join()).toContain("retention keeps expired records of t-0 for up to 24 h");
  await node.restart(2 * HOUR_MS);
  expect([await node.recordsAfter(), node.problems]).toEqual([1, []]);
  expect(await node.recordsAfter(7 * DAY_MS)).toBe(0);
});

test("a jump is remembered across a kill", async () => {
  const node = await Node.withRecord();
  node.clock.jumpMs = YEAR_MS;
  await node.recordsAfter();
  node.disk = node.disk.kill();
  await node.start(YEAR_MS + 600_000);
  expect(await node.recordsAfter()).toBe(1);
});

test("without its note, a node goes by the time of its checkpoint", async () => {
  const node = await Node.withRecord();
  await node.store.close();
  node.disk.remove(`${DATA_DIR}/millrace.clock`);
  await node.start(YEAR_MS);
  expect(await node.recordsAfter()).toBe(1);
});

test("the hold ends after a day, although the node restarts meanwhile", async () => {
  const node = await Node.withRecord();
  await node.restart(YEAR_MS);
  await node.recordsAfter();
  expect(await node.recordsAfter(10 * HOUR_MS)).toBe(1);
  await node.restart(YEAR_MS + 20 * HOUR_MS);
  expect(await node.recordsAfter()).toBe(1);
  expect([await node.recordsAfter(4 * HOUR_MS), node.problems]).toEqual([0, []]);
});

test("the command in the warning lets retention go on, and only this once", async () => {
  const node = await Node.withRecord();
  await node.restart(YEAR_MS);
  await node.recordsAfter();
  await node.followRemedy();
  expect([await node.recordsAfter(), node.problems]).toEqual([0, []]);
  await node.restart(2 * YEAR_MS);
  expect(node.store.environment.expiry.earliestMs()).toBeLessThan(NOW + YEAR_MS + DAY_MS);
});

test("an ordinary restart holds nothing back, and a long one says nothing while nothing is due", async () => {
  const node = await Node.withRecord();
  await node.restart(3 * DAY_MS);
  expect([await node.recordsAfter(), node.problems]).toEqual([1, []]);
  expect(await node.recordsAfter(4 * DAY_MS - HOUR_MS / 2)).toBe(1);
  await node.restart(7 * DAY_MS + HOUR_MS / 4);
  expect([await node.recordsAfter(), node.problems]).toEqual([0, []]);
});

test.each(["a day", "the command"])("a copy of old records is kept until %s", async (until) => {
  const node = await Node.withRecord(NOW - YEAR_MS);
  expect([await node.recordsAfter(), node.problems]).toEqual([1, ["retention_held"]]);
  if (until === "the command") await node.followRemedy();
  expect([await node.recordsAfter(until === "a day" ? DAY_MS : 0), node.problems]).toEqual([0, []]);
});

test("a flipped bit in the time index does not expire its segment", async () => {
  const node = await Node.withRecord();
  await node.store.partitions.find("t", 0)!.log.roll();
  await node.store.close();
  const path = `${DATA_DIR}/t-0/${"0".repeat(20)}.timeindex`;
  const bytes = Buffer.from(node.disk.readAll(path)!);
  bytes[bytes.length - 10]! ^= 1; // 2^40 ms are 35 years
  node.disk.install(path, bytes);
  await node.start(0);
  expect(await node.recordsAfter(2 * DAY_MS)).toBe(1);
  expect(await node.recordsAfter(6 * DAY_MS)).toBe(0);
});
