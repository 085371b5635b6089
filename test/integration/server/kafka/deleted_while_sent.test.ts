/**
 * Records that are deleted while an answer with them is on its way: a reader that is slow gets what it was
 * promised as long as the files are there, and after that its connection ends without ado.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import type { Socket as BunSocket } from "bun";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { LineLogger } from "../../../../engine/io/logger.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { fetchRequest } from "../../../../engine/core/wire/api/01_fetch.ts";
import { encodeInto } from "../../../../engine/core/wire/codec.ts";
import { requestHeader } from "../../../../engine/core/wire/headers.ts";
import { Writer } from "../../../../engine/core/wire/writer.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const VERSION = 12;
/** More than the sockets between broker and reader hold. */
const BATCHES = 16;
const BATCH_BYTES = 900_000;

const lines: string[] = [];
let running: TestBroker;

beforeAll(async () => {
  const logger = new LineLogger({
    clock: new SystemClock(),
    level: "debug",
    json: false,
    write: (line) => lines.push(line),
  });
  running = await startTestBroker({ logger, properties: { "fetch.max.bytes": "50000000" } });
});
afterAll(() => running.stop());

/** A topic of several segments. Returns all of its batches. */
async function fill(name: string, deleteDelayMs: number): Promise<Uint8Array> {
  await running.store.createTopics([{
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [
      { name: "file.delete.delay.ms", value: `${deleteDelayMs}` },
      { name: "segment.bytes", value: `${4 * BATCH_BYTES}` },
    ],
  }], { validateOnly: false });
  const batches: Uint8Array[] = [];
  for (let index = 0; index < BATCHES; index++) {
    const batch = batchOf([String.fromCharCode(65 + index).repeat(BATCH_BYTES)]);
    const appended = running.store.partitions.find(name, 0)!.append([batch], "client");
    if (!appended.ok) throw new Error(appended.message);
    await appended.settled;
    batches.push(batch);
  }
  return Buffer.concat(batches);
}

/** Asks for all of a topic, and stops reading once the answer has begun. */
class SlowReader {
  readonly #pieces: Uint8Array[] = [];
  #socket: BunSocket | null = null;
  received = 0;
  isClosed = false;

  static async begin(topic: string): Promise<SlowReader> {
    const reader = new SlowReader();
    let isBegun = false;
    reader.#socket = await Bun.connect({
      hostname: "127.0.0.1",
      port: running.port,
      socket: {
        data(socket, bytes) {
          reader.#pieces.push(bytes);
          reader.received += bytes.length;
          if (!isBegun) socket.pause();
          isBegun = true;
        },
        close() {
          reader.isClosed = true;
        },
      },
    });
    reader.#socket.write(fetchFrame(topic));
    await until(() => isBegun, "the answer has begun");
    return reader;
  }

  resume(): void {
    this.#socket!.resume();
  }

  end(): void {
    this.#socket!.end();
  }

  get bytes(): Uint8Array {
    return Buffer.concat(this.#pieces);
  }
}

function fetchFrame(topic: string): Uint8Array {
  const writer = new Writer();
  writer.beginFrame();
  const header = { requestApiKey: fetchRequest.apiKey, requestApiVersion: VERSION, correlationId: 1, clientId: "raw" };
  encodeInto(writer, requestHeader, 2, header);
  encodeInto(writer, fetchRequest, VERSION, {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 50_000_000 }] }],
    forgottenTopicsData: [],
  });
  writer.endFrame();
  return writer.take();
}

const deleteTopic = async (name: string) => {
  const [result] = await deleteTopics(running.store, [{ name, topicId: ZERO_UUID }]);
  expect(result!.errorCode).toBe(0);
};

const deleteRecords = async (name: string) => {
  const partition = running.store.partitions.find(name, 0)!;
  partition.deleteRecordsBefore(-1 as Offset);
  expect(await partition.log.retention.enforce(Date.now() as TimestampMs, partition.highWatermark)).toBeGreaterThan(1);
};

const complaints = () => lines.filter((line) => / (warn|error) /.test(line));

const filesOf = (topic: string) =>
  readdirSync(running.dir, { recursive: true, encoding: "utf8" })
    .filter((path) => path.startsWith(topic) && path.includes("0.log"));

test.each([["topic", deleteTopic], ["records", deleteRecords]] as const)(
  "what was promised is served from files that wait to be removed: %s deleted",
  async (what, remove) => {
    const name = `kept-${what}`;
    const body = await fill(name, 600_000);
    const reader = await SlowReader.begin(name);
    await remove(name);
    running.store.disk.closeIdle(); // as when others need the descriptors
    reader.resume();
    await until(() => reader.received >= body.length || reader.isClosed, "everything has come");
    const at = Buffer.from(reader.bytes).indexOf(body.subarray(0, 100));
    await until(() => reader.received >= at + body.length || reader.isClosed, "everything has come");
    expect(Buffer.compare(reader.bytes.subarray(at, at + body.length), body)).toBe(0);
    reader.end();
    expect(complaints()).toEqual([]);
  },
);

test.each([["topic", deleteTopic], ["records", deleteRecords]] as const)(
  "the connection ends without an error when the files are gone: %s deleted",
  async (what, remove) => {
    const name = `gone-${what}`;
    const body = await fill(name, 0);
    const before = filesOf(name);
    const reader = await SlowReader.begin(name);
    await remove(name);
    await until(() => !before.some((path) => filesOf(name).includes(path)), "the files are gone");
    reader.resume();
    await until(() => reader.isClosed, "the connection is closed");
    expect(reader.received).toBeLessThan(body.length);
    expect(lines.filter((line) => line.includes("records on their way to it were deleted") && line.includes(name)))
      .toHaveLength(1);
    expect(complaints()).toEqual([]);
  },
);
