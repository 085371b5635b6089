/** The tests that file_systems.check.ts runs in its guest. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { statfsSync } from "node:fs";
import { release } from "node:os";
import { join } from "node:path";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { openDatabase } from "../../../../engine/embed/open_database.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { LineLogger } from "../../../../engine/io/logger.ts";
import { checkErrors } from "../../../support/check_errors.ts";
import { faultLoad } from "../../../support/programs/fault_load.ts";
import { resumesAfterFullDisk } from "../../../support/programs/full_disk.ts";
import { connect, createTopic } from "../../../support/programs/load.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { until } from "../../../support/programs/until.ts";
import { Records } from "./records.ts";
import { FILE_SYSTEMS, Volume, unwrittenBytes } from "./volume.ts";
import type { FileSystemType } from "./volume.ts";

const TOPIC = "jobs";
const PREALLOCATED = { preallocate: "true", "segment.bytes": "1048576" };
/** Too large for the zeros that are written ahead of small batches, and small enough for the journal. */
const LARGE_BYTES = 100_000;
const SMALL_BYTES = 100;
/** Under emulation, requests cost much more than records. */
const FEW_REQUESTS = {
  idempotentProducers: 1,
  inFlightMax: 1,
  recordsPerBatchMax: 200,
  valueBytesMax: 50,
  pauseMs: 100,
};

let volume: Volume;
let dataDir: string;
let segment: string;
let records: Records;

async function start(): Promise<Millrace> {
  const broker = await Millrace.start({ dataDir, args: ["--page-port", "off"] });
  // Without the native library, pages cannot be evicted.
  expect(broker.log).toContain("native=cc");
  return broker;
}

async function startWithRecord(): Promise<Millrace> {
  const broker = await start();
  const client = await connect(broker.port);
  await createTopic(client, { name: TOPIC, partitions: 1, configs: PREALLOCATED });
  client.close();
  expect(await records.produce(broker.port, LARGE_BYTES)).toBe(ErrorCode.NONE);
  return broker;
}

async function expectRefusal(broker: Millrace, cause: string): Promise<void> {
  expect(await records.produce(broker.port, LARGE_BYTES)).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
  await until("a log line about the fault", () => broker.log.includes("disk failed"));
  expect(broker.log).toContain(cause);
}

async function writeMoreAndStop(broker: Millrace): Promise<void> {
  // The first of these share a page with the write that failed.
  for (const bytes of [SMALL_BYTES, SMALL_BYTES, LARGE_BYTES, SMALL_BYTES]) {
    expect(await records.produce(broker.port, bytes)).toBe(ErrorCode.NONE);
  }
  await broker.stop();
}

async function expectRecordsOnDevice(): Promise<void> {
  await volume.remount();
  const broker = await start();
  expect(await records.lost(broker.port)).toEqual([]);
  await broker.stop();
  expect(checkErrors([dataDir])).toEqual([]);
}

test("the kernel is Linux 6.12", () => {
  expect(release()).toStartWith("6.12.");
});

describe.each(Object.keys(FILE_SYSTEMS) as FileSystemType[])("%s", (type) => {
  beforeEach(async () => {
    volume = await Volume.make(type);
    dataDir = join(volume.mountPoint, "data");
    segment = join(dataDir, `${TOPIC}-0`, `${"0".repeat(20)}.log`);
    records = new Records(TOPIC);
    expect(statfsSync(volume.mountPoint).type >>> 0).toBe(FILE_SYSTEMS[type].magic);
  });

  afterEach(async () => {
    await Program.killAll();
    await volume.remove();
  });

  test("records that are acknowledged after a failed fsync and a restart reach the device", async () => {
    const broker = await startWithRecord();
    const preallocatedBytes = await unwrittenBytes(segment);
    await volume.failPreallocated(segment);
    await expectRefusal(broker, `stage=sync path=${segment} code=EIO`);
    // Otherwise the test would pass even if recovery did not evict the failed pages.
    if (type === "ext4") expect(await unwrittenBytes(segment)).toBe(preallocatedBytes);
    await volume.repair();
    await expect(broker.stop()).rejects.toThrow("not closed cleanly");
    await writeMoreAndStop(await start());
    await expectRecordsOnDevice();
  });

  // A joint commit always goes through the journal, whereas a broker's choice depends on timing.
  test("the journal restores records whose segment failed its fsync", async () => {
    let log = "";
    const write = (line: string): void => void (log += line);
    const logger = new LineLogger({ clock: new SystemClock(), level: "error", json: false, write });
    const db = await openDatabase(dataDir, { logger });
    try {
      const jobs = await db.topic(TOPIC, { values: "bytes", config: PREALLOCATED });
      const other = await db.topic("other");
      const first = records.nextValue(LARGE_BYTES);
      const value = records.nextValue(LARGE_BYTES);
      records.acknowledge((await jobs.append({ value: first })).offset, first);
      await volume.failPreallocated(segment);
      const [stored] = await db.atomic().append(jobs, { value }).append(other, { value: 1 }).commit();
      records.acknowledge(stored!.offset, value);
      // An idle journal has its logs fsync their own segments.
      await until("a log line about the fault", () => log.includes("disk failed"));
      await expect(jobs.append({ value: records.nextValue(SMALL_BYTES) })).rejects.toThrow();
    } finally {
      await db.close();
    }
    expect(log).toContain(`stage=sync path=${segment} code=EIO`);
    await volume.repair();
    const broker = await start();
    expect(broker.log).toMatch(/journal replayed .*entries=[1-9]/);
    await writeMoreAndStop(broker);
    await expectRecordsOnDevice();
  });

  test("a device that fails altogether loses no acknowledged record", async () => {
    const broker = await startWithRecord();
    await volume.failEverything();
    await expectRefusal(broker, "code=EIO");
    await broker.kill();
    await volume.repair();
    await expectRecordsOnDevice();
  });

  test("produce is refused while the disk is full, and resumes by itself", async () => {
    const load = faultLoad(new SeededRandom(seedFromEnvironment()), "retry");
    await resumesAfterFullDisk(volume.mountPoint, 0, { ...load, ...FEW_REQUESTS });
  });
});
