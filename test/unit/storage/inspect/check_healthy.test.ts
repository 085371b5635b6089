/** Unusual but healthy states, contrasted with similar states that are corrupt. */
import { expect, test } from "bun:test";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { formatMetaProperties } from "../../../../engine/storage/directory/meta_properties.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import type { CheckOptions } from "../../../../engine/tools/inspect/check.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { META } from "../../../support/directory_harness.ts";
import {
  DATA_DIR,
  LOG_DIR,
  TOPIC_ID,
  append,
  batchOfSize,
  codecs,
  logProblems,
  makeBatch,
  openLog,
} from "../../../support/log_harness.ts";

const fileOf = (base: number, suffix: string): string => `${LOG_DIR}/${String(base).padStart(20, "0")}.${suffix}`;

function errors(disk: SimulatedDisk, options: Partial<CheckOptions> = {}): string[] {
  return checkDirectory(disk, DATA_DIR, { codecs, ...options })
    .filter(({ path, severity }) => severity === "error" && path.startsWith(LOG_DIR))
    .map(({ message }) => message);
}

/** The disk after a kill. */
async function written(fill: (log: Log) => unknown): Promise<SimulatedDisk> {
  const { disk, log } = openLog();
  await fill(log);
  await log.flush();
  disk.install(`${DATA_DIR}/meta.properties`, formatMetaProperties(META, 0));
  return disk.kill();
}

const threeBatches = (): Promise<SimulatedDisk> =>
  written((log) => [1, 2, 3].map(() => append(log, batchOfSize(2_000))));
const fsyncedTo = (disk: SimulatedDisk, offset: number): void =>
  disk.install(`${DATA_DIR}/recovery-point-offset-checkpoint`, Buffer.from(`0\n1\nt 0 ${offset}\n`));
const send = (log: Log, producerId: number, baseSequence = 0): unknown =>
  append(log, makeBatch(["v"], { producerId, baseSequence, attributes: TRANSACTIONAL_BIT }));
const abort = (log: Log, producerId: number): unknown =>
  log.appender.appendMarker(
    { producerId, producerEpoch: 0, coordinatorEpoch: 0, committed: false, transactionVersion: 0 },
    log.epochs.latestEpoch,
  );

test("gaps in a compacted topic that this replica has not cleaned itself", async () => {
  const disk = await threeBatches();
  disk.install(fileOf(0, "log"), disk.readAll(fileOf(0, "log"))!.slice(batchOfSize(2_000).length));
  expect(errors(disk, { mayBeCompacted: () => true })).toEqual([]);
  expect(errors(disk, { mayBeCompacted: () => false })).not.toEqual([]);
});

test("an unwritten sector before whole batches, unless it was fsynced", async () => {
  const disk = await threeBatches();
  disk.flip(fileOf(0, "log"), 2_100, 1);
  expect(errors(disk)).toHaveLength(1);
  disk.install(fileOf(0, "log"), disk.readAll(fileOf(0, "log"))!.fill(0, 2_048, 2_560));
  expect(errors(disk)).toEqual([]);
  fsyncedTo(disk, 2);
  expect(errors(disk)).toHaveLength(1);
});

test("the directory of a topic that was created anew, but not a damaged id", async () => {
  const disk = await threeBatches();
  expect(errors(disk, { isOfCluster: true, topicIdOf: () => "djIA-dUU5YZT1YyWUOSvyg" as Uuid })).toEqual([]);
  expect(errors(disk, { isOfCluster: true, topicIdOf: () => `Y${TOPIC_ID.slice(1)}` as Uuid })).toHaveLength(1);
});

test("an aborted transaction without records in this partition", async () => {
  const disk = await written(async (log) => {
    send(log, 1);
    abort(log, 1);
    abort(log, 2);
    await log.roll();
  });
  fsyncedTo(disk, 3);
  expect(errors(disk)).toEqual([]);
});

test("aborted transactions that began in a deleted segment", async () => {
  const disk = await written(async (log) => {
    send(log, 1);
    send(log, 2);
    await log.roll();
    send(log, 1, 1);
    abort(log, 1);
    abort(log, 2);
    await log.roll();
  });
  fsyncedTo(disk, 5);
  disk.remove(fileOf(0, "log"));
  expect(errors(disk)).toEqual([]);
});

test("an unwritten producer snapshot within a segment", async () => {
  const disk = await threeBatches();
  disk.install(fileOf(3, "snapshot"), new Uint8Array(10));
  fsyncedTo(disk, 3);
  expect(errors(disk)).toEqual([]);
});

test("a partition.metadata that a full disk cut short is completed by the next append", async () => {
  const { disk, log } = openLog();
  disk.install(`${LOG_DIR}/partition.metadata`, Buffer.from("version: 0\ntopic_id: X"));
  append(log, makeBatch(["v"]));
  await log.flush();
  expect(logProblems(disk)).toEqual([]);
});

test("a compacted segment whose index is not renamed yet, but not one without an index", async () => {
  const disk = await written((log) => (append(log, batchOfSize(2_000)), log.roll()));
  fsyncedTo(disk, 1);
  disk.rename(fileOf(0, "index"), fileOf(0, "index.swap"));
  expect(errors(disk)).toEqual([]);
  disk.rename(fileOf(0, "index.swap"), fileOf(0, "index.deleted"));
  expect(errors(disk)).toEqual(["missing"]);
});
