/** Tests backpressure and memory limits on a broker that receives more than it can write or send. */
import { afterEach, describe, expect, spyOn, test } from "bun:test";
import { connect } from "node:net";
import type { Socket } from "node:net";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../../engine/core/wire/api/20_delete_topics.ts";
import { encode } from "../../../../engine/core/wire/codec.ts";
import { requestHeader } from "../../../../engine/core/wire/headers.ts";
import { NodeDiskFile } from "../../../../engine/io/system/disk_node_file.ts";
import { FetchCall } from "../../../../engine/server/kafka/fetch/fetch_call.ts";
import { FetchResponse } from "../../../../engine/server/kafka/fetch/response.ts";
import { TailedFile } from "../../../../engine/storage/segment/segment_file.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { batchOf, native, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker, TestBrokerOptions } from "../../../support/broker/harness.ts";
import { LeapingClock } from "../../../support/leaping_clock.ts";

const MIB = 1024 * 1024;
const SMALL = { "queued.max.request.bytes": String(MIB) };
const hasReactor = native.capabilities.sendfile;
let running: TestBroker;
let clock: LeapingClock;
let disks: SimulatedDisk[] = [];
const clients: Client[] = [];
const sockets: Socket[] = [];

async function start(options: TestBrokerOptions, numPartitions = 2) {
  clock = new LeapingClock();
  running = await startTestBroker({
    ...options,
    clock,
    properties: { "connections.max.idle.ms": "-1", ...options.properties },
  });
  await running.store.createTopics([{ name: "t", numPartitions, replicationFactor: 1, assignments: [], configs: [] }], {
    validateOnly: false,
  });
}

function releaseSyncs() {
  for (const disk of disks) {
    disk.holdSyncs = false;
    disk.releaseSyncs();
  }
}

afterEach(async () => {
  releaseSyncs();
  disks = [];
  for (const client of clients.splice(0)) client.close();
  for (const socket of sockets.splice(0)) socket.destroy();
  await running.stop();
});

async function newClient() {
  const client = await running.connect();
  clients.push(client);
  return client;
}

async function produce(client: Client, partitions: number[], bytes: number, fill = 0, timeoutMs = 2 ** 30) {
  const records = batchOf([{ value: new Uint8Array(bytes).fill(fill) }]);
  const topicData = [{ name: "t", partitionData: partitions.map((index) => ({ index, records })) }];
  const { responses } = await client.call(
    { request: produceRequest, response: produceResponse },
    { acks: -1, timeoutMs, topicData },
    9,
  );
  return responses[0]!.partitionResponses;
}

const errorsOf = async (...asked: Parameters<typeof produce>) =>
  (await produce(...asked)).map(({ errorCode }) => errorCode);
const many = <Item>(count: number, make: (at: number) => Item) => Array.from({ length: count }, (_, at) => make(at));
const leapUntil = (isSo: () => boolean, what: string) => until(() => isSo() || (clock.leap(500), false), what);
const bufferedBytes = () =>
  [...running.broker.connections()].reduce((sum, connection) => sum + connection.bufferedBytes, 0);

/** Sends `bytes` on a new connection that never reads. */
function send(bytes: Uint8Array) {
  const socket = connect(running.port, "127.0.0.1")
    .on("error", () => {})
    .pause();
  socket.write(bytes);
  sockets.push(socket);
}

function fetchOf(partitions: number, maxWaitMs = 0) {
  const topics = [
    {
      topic: "t",
      partitions: many(partitions, (partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 50 * MIB })),
    },
  ];
  return { maxWaitMs, minBytes: 1, maxBytes: 50 * MIB, topics, forgottenTopicsData: [] };
}

function framed(request: ReturnType<typeof fetchOf>) {
  const head = encode(requestHeader, 2, {
    requestApiKey: 1,
    requestApiVersion: 12,
    correlationId: 1,
    clientId: "hoarder",
  });
  const frame = Buffer.concat([Buffer.alloc(4), head, encode(fetchRequest, 12, request)]);
  frame.writeInt32BE(frame.length - 4);
  return frame;
}

describe("with the disk of partition 0 hung", () => {
  async function flood(stallMs: number) {
    disks = [new SimulatedDisk(), new SimulatedDisk()];
    const properties = { ...SMALL, "flush.mode": "commit", "log.flush.stall.timeout.ms": String(stallMs) };
    await start({
      dir: "/simulated-a",
      disk: disks[0]!,
      others: [{ dir: "/simulated-b", disk: disks[1]! }],
      properties,
    });
    expect(await errorsOf(await newClient(), [0, 1], 10)).toEqual([0, 0]);
    const { log } = running.store.partitions.find("t", 0)!;
    (log.disk as SimulatedDisk).holdSyncs = true;
    const producers = await Promise.all(many(12, newClient));
    const responses = Promise.all(producers.map((client) => Promise.all(many(3, () => produce(client, [0], 900_000)))));
    responses.catch(() => {});
    await until(
      () => running.broker.memory.requestMemory.waitingCount > 0 && running.broker.writes.isAnyFull,
      "producers wait",
    );
    return { log, responses };
  }

  test("only its producers wait, and all are acknowledged in order afterwards", async () => {
    const { log, responses } = await flood(2 ** 30);
    const other = await newClient();
    expect(
      (await other.call({ request: metadataRequest, response: metadataResponse }, { topics: null })).topics,
    ).toHaveLength(1);
    for (const bytes of [10, 900_000, 900_000]) expect(await errorsOf(other, [1], bytes)).toEqual([0]);
    expect<number>(log.logEndOffset).toBe(2);
    releaseSyncs();
    const offsets = (await responses).map((ofOne) => ofOne.map(([response]) => response!.baseOffset));
    for (const own of offsets) expect(own).toEqual(own.toSorted((one, another) => one - another));
    expect(new Set(offsets.flat())).toEqual(new Set(many(36, (at) => at + 1)));
    await leapUntil(() => !running.broker.memory.requestMemory.isPressed, "metering ends");
    expect([running.broker.heldBytes, ...running.broker.writes.all.map((queue) => queue.unwrittenBytes)]).toEqual([
      0, 0, 0,
    ]);
  });

  test("a request times out in the queue, and is not written", async () => {
    const { log } = await flood(2 ** 30);
    expect(await errorsOf(await newClient(), [1, 0], 100, 0, 1)).toEqual(many(2, () => ErrorCode.REQUEST_TIMED_OUT));
    expect<number>(log.logEndOffset).toBe(2);
  });

  test("for long, its partitions get a retriable error, and the other disk's do not", async () => {
    const { log } = await flood(100);
    expect(await errorsOf(await newClient(), [1, 0], 100)).toEqual([0, ErrorCode.KAFKA_STORAGE_ERROR]);
    expect<number>(log.logEndOffset).toBe(2);
    releaseSyncs();
    await until(async () => (await errorsOf(clients[0]!, [0], 100))[0] === 0, "appends are accepted again");
  });
});

test("health reports the fault of any data directory", async () => {
  disks = [new SimulatedDisk(), new SimulatedDisk()];
  await start({
    dir: "/simulated-a",
    disk: disks[0]!,
    others: [{ dir: "/simulated-b", disk: disks[1]! }],
    properties: { "flush.mode": "commit" },
  });
  disks[1]!.plan = ({ kind }) => (kind === "sync" ? "EIO" : "go");
  await produce(await newClient(), [0, 1], 10);
  expect(running.broker.health()).toMatchObject({
    ok: false,
    details: { diskFault: expect.stringContaining("/simulated-b") },
  });
});

test("metered requests of every size arrive intact", async () => {
  await start({ properties: { "queued.max.request.bytes": "100000", "flush.mode": "commit" } });
  const producers = await Promise.all(many(20, newClient));
  const sizes = [10, 1_900, 2_100, 300_000, 40, 33_000, 700_000, 5_000];
  const errors = await Promise.all(
    producers.flatMap((client, at) => sizes.map((bytes) => errorsOf(client, [at % 2], bytes + at, at))),
  );
  expect(errors.flat()).toEqual(many(160, () => 0));
});

test.if(hasReactor)("incomplete requests stay within the memory, and hold up no small one", async () => {
  await start({ properties: SMALL });
  const client = await newClient();
  const frame = Buffer.concat([Buffer.of(1, 0, 0, 0), Buffer.alloc(400_000)]);
  send(frame);
  await until(() => running.broker.heldBytes === frame.length, "the first has arrived");
  many(11, () => send(frame));
  await until(() => running.broker.memory.requestMemory.waitingCount >= 9, "the others wait");
  expect(await errorsOf(client, [1], 10)).toEqual([0]);
  expect(bufferedBytes()).toBeLessThan(1.5 * MIB);
});

test("fetches that there is no memory to park are answered at once", async () => {
  await start({ properties: { "memory.budget.bytes": String(16 * MIB) } }, 200);
  many(10, () => send(framed(fetchOf(200, 2 ** 30))));
  await until(() => running.broker.parkedPartitions === 2_000, "they are parked");
  const { responses } = await (
    await newClient()
  ).call({ request: fetchRequest, response: fetchResponse }, fetchOf(200, 2 ** 30), 12);
  expect(responses[0]!.partitions).toHaveLength(200);
  for (const socket of sockets) socket.destroy();
  await until(() => running.broker.parkedPartitions === 0, "their memory is free");
});

/** Its 200 partitions hold more than a socket takes, and 2 MiB are for responses. */
async function startFilled(): Promise<Client> {
  await start({ properties: { "memory.budget.bytes": String(16 * MIB) } }, 200);
  const client = await newClient();
  for (let from = 0; from < 200; from += 20)
    await produce(
      client,
      many(20, (at) => from + at),
      200_000,
    );
  return client;
}

test("unread responses make later ones smaller, until their readers are disconnected", async () => {
  const client = await startFilled();
  const served = async () => {
    const { responses } = await client.call({ request: fetchRequest, response: fetchResponse }, fetchOf(30), 12);
    return responses[0]!.partitions.filter(({ records }) => records!.length > 0).length;
  };
  many(60, () => send(framed(fetchOf(200))));
  await until(
    async () => running.broker.memory.isResponseMemoryFull && (await served()) === 16,
    "responses are smaller",
  );
  expect(running.broker.memory.responseBytes).toBeLessThan(3 * MIB);
  await leapUntil(() => !running.broker.memory.isResponseMemoryFull, "stalled readers are gone");
  await until(async () => (clock.leap(500), await served()) === 30, "responses are whole again");
});

test("fetches that have waited for the same read stay within the response memory", async () => {
  await startFilled();
  running.store.partitions.find("t", 0)!.log.readableSegments[0]!.file.verified.forget(0, Infinity);
  const { readLater } = TailedFile.prototype;
  const disk = Promise.withResolvers<void>();
  // A lapse would give some of them more to load than others.
  using _trusted = spyOn(NodeDiskFile.prototype, "mayBeReloaded").mockReturnValue(false);
  using evicted = spyOn(NodeDiskFile.prototype, "isResident").mockReturnValue(false);
  using _ = spyOn(TailedFile.prototype, "readLater").mockImplementation(function (this: TailedFile, ...asked) {
    return disk.promise.then(() => readLater.apply(this, asked));
  });
  using begun = spyOn(FetchCall.prototype, "begin");
  using encoded = spyOn(FetchResponse.prototype, "writeBody");
  many(60, () => send(framed(fetchOf(200, 2 ** 30))));
  await until(() => begun.mock.calls.length === 60, "all have begun");
  expect(encoded).not.toHaveBeenCalled();
  evicted.mockRestore();
  disk.resolve();
  await until(() => encoded.mock.calls.length === 60, "all are answered");
  expect(running.broker.memory.responseBytes).toBeWithin(MIB, 3 * MIB);
});

test.if(hasReactor)("a stalled consumer does not keep a deleted segment open", async () => {
  await start({});
  const client = await newClient();
  for (let count = 0; count < 40; count++) await produce(client, [0], 1_000_000);
  send(framed(fetchOf(1)));
  await until(() => running.broker.memory.responseBytes > 0, "its response waits");
  await client.call(
    { request: deleteTopicsRequest, response: deleteTopicsResponse },
    { topicNames: ["t"], timeoutMs: 60_000 },
    5,
  );
  await leapUntil(() => running.broker.connectionCount === 1, "it is disconnected");
  expect(client.isLost).toBe(false);
});
