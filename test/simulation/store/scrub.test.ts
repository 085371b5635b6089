/** The scrub on a single node: its schedule and rate, and what it reports where nothing can be repaired. */
import { expect, test } from "bun:test";
import { Exposition } from "../../../engine/server/metrics/exposition.ts";
import { addUpkeep } from "../../../engine/server/metrics/storage_metrics.ts";
import type { ScrubFigures } from "../../../engine/storage/directory/scrubber.ts";
import { ConfigResourceType } from "../../../engine/cluster/metadata/image.ts";
import { incrementalAlterConfigs } from "../../../engine/cluster/store/metadata_changes.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { DiskFault } from "../../../engine/core/model/errors.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { RECORDS_AT } from "../../../engine/core/model/record_batch.ts";
import type { Partition } from "../../../engine/storage/partition/partition.ts";
import { World } from "../world.ts";
import type { SimulatedNode } from "../world.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { seriesOf } from "../../support/scrape.ts";
import { RecordingLogger, append, createTopics, topic } from "../../support/store_harness.ts";

const FILE = "/data/t-0/00000000000000000000.log";
const VALUE = "x".repeat(100_000);
const BATCH_BYTES = makeBatch([VALUE]).length;
const BATCHES = 20;
const MINUTE_MS = 60_000;

class Scrubbed {
  readonly world = new World(1);
  readonly logger = new RecordingLogger();
  readonly node: SimulatedNode;

  /** Four segments of five batches. */
  constructor(properties: Readonly<Record<string, string>> = {}) {
    this.node = this.world.node("n", properties, this.logger);
    this.node.start();
    this.world.wait(
      createTopics(this.node.store!, topic("t", 1, { "internal.segment.bytes": String(5 * BATCH_BYTES) })),
    );
    for (let count = 0; count < BATCHES; count++) this.world.wait(append(this.partition, VALUE));
  }

  get partition(): Partition {
    return this.node.store!.partitions.find("t", 0)!;
  }

  get figures(): ScrubFigures {
    return this.node.store!.directoryFigures()[0]!.scrub;
  }

  restart(): void {
    this.node.stop();
    this.node.start();
  }

  until(isSo: () => boolean, msMax: number): void {
    const endMs = this.world.time.nowMs + msMax;
    while (!isSo()) if (!this.world.time.step(endMs)) throw new Error(`not within ${msMax} ms: ${isSo.toString()}`);
  }
}

test("damage is reported in health, metrics and log, is not served, and is known again right after a restart", () => {
  const scrubbed = new Scrubbed();
  const { logger, node } = scrubbed;
  node.disk.flip(FILE, 2 * BATCH_BYTES + RECORDS_AT + 50, 4);
  scrubbed.until(() => scrubbed.figures.completedMs > 0, 2 * MINUTE_MS);

  const where = `${FILE} is damaged at offsets 2 to 2 (bytes ${2 * BATCH_BYTES} to ${3 * BATCH_BYTES})`;
  const problem = {
    kind: "log_damaged",
    level: "error",
    topic: "t",
    partition: 0,
    path: FILE,
    reason: expect.stringContaining(where) as string,
  };
  expect(node.broker!.health().details["problems"]).toEqual([problem]);
  expect(logger.lines.filter((line) => line.startsWith("error"))).toEqual([expect.stringContaining(where)]);
  const page = new Exposition();
  addUpkeep(page, node.store!.directoryFigures());
  const series = seriesOf(Buffer.concat(page.pieces()).toString());
  expect(series.get('millrace_damaged_ranges{dir="/data"}')).toBe(1);
  expect(series.get('millrace_damaged_range_bytes{first_offset="2",last_offset="2",partition="0",topic="t"}')).toBe(
    BATCH_BYTES,
  );

  const reads = (): number[][] =>
    [0, 2, 3].map((offset) => {
      const { byteCount, errorCode } = scrubbed.partition.planRead(offset as Offset, 1 << 30, "uncommitted", true);
      return [errorCode, byteCount / BATCH_BYTES];
    });
  const around = [
    [ErrorCode.NONE, 2],
    [ErrorCode.CORRUPT_MESSAGE, 0],
    [ErrorCode.NONE, BATCHES - 3],
  ];
  expect(reads()).toEqual(around);
  scrubbed.restart();
  scrubbed.until(() => scrubbed.partition.log.damage.known.length > 0, 1_000);
  expect(reads()).toEqual(around);

  scrubbed.partition.deleteRecordsBefore(3 as Offset);
  expect(node.broker!.health().details["problems"]).toEqual([]);
});

test("a log that nobody has opened is scrubbed as it is", () => {
  const scrubbed = new Scrubbed();
  scrubbed.restart();
  scrubbed.node.disk.flip(FILE, RECORDS_AT + 50, 4);
  scrubbed.until(() => scrubbed.figures.completedMs > 0, 2 * MINUTE_MS);
  expect(scrubbed.figures.damage).toMatchObject([{ topic: "t", range: { from: 0, to: 1 } }]);
  expect([...scrubbed.node.store!.partitions.opened()]).toEqual([]);
  scrubbed.until(() => scrubbed.partition.log.damage.known.length > 0, 1_000);
});

test("the torn write of a disk that has failed is not reported as damage", () => {
  const scrubbed = new Scrubbed();
  const { disk } = scrubbed.node;
  scrubbed.restart();
  disk.flip(FILE, RECORDS_AT + 50, 4);
  disk.report(new DiskFault("write", FILE, "EIO"));
  scrubbed.world.time.advance(2 * MINUTE_MS);
  expect(scrubbed.figures).toMatchObject({ damage: [], completedMs: 0 });
});

test("a pass keeps to the rate, goes on after a restart, and comes once per interval", () => {
  const rate = 50_000;
  const scrubbed = new Scrubbed({
    "log.scrub.max.bytes.per.second": String(rate),
    "log.scrub.interval.ms": String(10 * MINUTE_MS),
  });
  const { time } = scrubbed.world;
  scrubbed.until(() => scrubbed.figures.readBytes > 11 * BATCH_BYTES, 2 * MINUTE_MS);
  expect(time.nowMs - MINUTE_MS).toBeGreaterThanOrEqual((11 * BATCH_BYTES * 1000) / rate);
  scrubbed.restart();
  scrubbed.until(() => scrubbed.figures.completedMs > 0, 2 * MINUTE_MS);
  const { completedMs, readBytes } = scrubbed.figures;
  expect(Math.round(readBytes / BATCH_BYTES)).toBe(10);
  scrubbed.until(() => scrubbed.figures.readBytes > readBytes, 10 * MINUTE_MS);
  expect(Math.round(time.nowMs / MINUTE_MS)).toBe(11);
  scrubbed.until(() => scrubbed.figures.completedMs > completedMs, MINUTE_MS);
});

test("a pass keeps to the rate when timers drop the fraction of a millisecond", () => {
  const rate = 64 << 20;
  const scrubbed = new Scrubbed({ "log.scrub.max.bytes.per.second": String(rate), "log.scrub.interval.ms": "1" });
  const { time } = scrubbed.world;
  const after = time.after.bind(time);
  time.after = (delayMs, action) => after(Math.trunc(delayMs), action);
  scrubbed.until(() => scrubbed.figures.completedMs > 0, MINUTE_MS);
  const { completedMs, readBytes } = scrubbed.figures;
  scrubbed.until(() => scrubbed.figures.readBytes > readBytes, MINUTE_MS);
  const fromMs = time.nowMs;
  const fromBytes = scrubbed.figures.readBytes;
  scrubbed.until(() => scrubbed.figures.completedMs > completedMs, MINUTE_MS);
  const bytes = scrubbed.figures.readBytes - fromBytes;
  expect(bytes).toBeGreaterThan(15 * BATCH_BYTES);
  expect(time.nowMs - fromMs).toBeGreaterThanOrEqual((bytes * 1000) / rate);
});

test("the scrub can be off, be started while running, and says when its rate is too low for its interval", () => {
  const scrubbed = new Scrubbed({ "log.scrub.interval.ms": "-1", "log.scrub.max.bytes.per.second": "100000" });
  const {
    node: { store },
    world,
  } = scrubbed;
  world.time.advance(5 * MINUTE_MS);
  expect(scrubbed.figures.readBytes).toBe(0);
  const configs = [{ name: "log.scrub.interval.ms", configOperation: 0, value: "10000" }];
  world.wait(
    incrementalAlterConfigs(store!, [{ resourceType: ConfigResourceType.BROKER, resourceName: "", configs }], {
      validateOnly: false,
    }),
  );
  scrubbed.until(() => scrubbed.figures.completedMs > 0, MINUTE_MS);
  expect(store!.problems.list(5).problems).toMatchObject([{ kind: "config_not_in_force" }]);
});
