/**
 * Fetch over a socket: limits, waiting, sessions, epochs, and what happens to a fetch whose topic goes
 * away under it.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import { TRANSACTIONAL_BIT, batchBytesOf, baseOffsetOf } from "../../../../engine/core/model/record_batch.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { encodeInto } from "../../../../engine/core/wire/codec.ts";
import { requestHeader } from "../../../../engine/core/wire/headers.ts";
import type { InputOf } from "../../../../engine/core/wire/schema.ts";
import { Writer } from "../../../../engine/core/wire/writer.ts";
import { Chance } from "../../../support/chance.ts";
import { makeBatch } from "../../../support/log_harness.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const FETCH = { request: fetchRequest, response: fetchResponse };
const BY_NAME = 12;
const BY_ID = 16;
const MAX_BYTES = 10_000_000;
const PARTITIONS = 8;
let running: TestBroker;
let client: Client;

beforeAll(async () => {
  running = await startTestBroker({ properties: { "fetch.max.bytes": "3000000" } });
  client = await running.connect();
});

afterAll(async () => {
  client.close();
  await running.stop();
});

let named = 0;

/** A topic of its own for each test. */
async function makeTopic(partitions = 1, configs: Record<string, string> = {}) {
  const name = `fetched-${named++}`;
  const [created] = await running.store.createTopics([{
    name,
    numPartitions: partitions,
    replicationFactor: 1,
    assignments: [],
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  }], { validateOnly: false });
  return { name, id: created!.topicId };
}

/** Appends one batch and waits until it is visible. Returns its bytes. */
async function append(topic: string, index: number, value: string): Promise<Uint8Array> {
  const batch = batchOf([value]);
  const appended = running.store.partitions.find(topic, index)!.append([batch], "client");
  if (!appended.ok) throw new Error(appended.message);
  await appended.settled;
  return batch;
}

interface Asked {
  readonly topic?: string;
  readonly topicId?: Uuid;
  readonly partitions: readonly {
    readonly partition: number;
    readonly fetchOffset?: number;
    readonly partitionMaxBytes?: number;
    readonly currentLeaderEpoch?: number;
    readonly lastFetchedEpoch?: number;
  }[];
}

interface Terms {
  readonly maxWaitMs?: number;
  readonly minBytes?: number;
  readonly maxBytes?: number;
  readonly isolationLevel?: number;
  readonly sessionId?: number;
  readonly sessionEpoch?: number;
  readonly version?: number;
  readonly forgotten?: readonly { topic?: string; topicId?: Uuid; partitions: readonly number[] }[];
  readonly by?: Client;
}

function fetch(topics: readonly Asked[], terms: Terms = {}) {
  const { version = BY_NAME, forgotten = [], by = client, ...rest } = terms;
  return by.call(FETCH, {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: MAX_BYTES,
    ...rest,
    topics: topics.map(({ partitions, ...topic }) => ({
      ...topic,
      partitions: partitions.map((one) => ({ fetchOffset: 0, partitionMaxBytes: MAX_BYTES, ...one })),
    })),
    forgottenTopicsData: forgotten,
  }, version);
}

type Answer = Awaited<ReturnType<typeof fetch>>;

const partitionsOf = (answer: Answer) => answer.responses.flatMap(({ partitions }) => partitions);
const recordBytes = (answer: Answer) => partitionsOf(answer).map(({ records }) => records?.length ?? -1);

/** Base offsets of the whole batches in an answer's first partition. */
function basesIn(records: Uint8Array | null): number[] {
  const bases: number[] = [];
  for (let at = 0; at + 12 <= records!.length; at += batchBytesOf(records!, at)) {
    if (at + batchBytesOf(records!, at) <= records!.length) bases.push(baseOffsetOf(records!, at));
  }
  return bases;
}

describe("what is sent", () => {
  test("are the bytes as they were appended, small and large, from the offset asked for", async () => {
    const { name } = await makeTopic();
    const batches: Uint8Array[] = [];
    for (const size of [10, 3000, 100_000, 400_000]) batches.push(await append(name, 0, "v".repeat(size)));
    for (const [from, expected] of [[0, batches], [1, batches.slice(1)], [3, batches.slice(3)]] as const) {
      const [partition] = partitionsOf(await fetch([{ topic: name, partitions: [{ partition: 0, fetchOffset: from }] }]));
      expect(partition).toMatchObject({ errorCode: 0, highWatermark: 4, lastStableOffset: 4, logStartOffset: 0 });
      expect(Buffer.compare(partition!.records!, Buffer.concat(expected))).toBe(0);
    }
  });

  test("the first batch comes whole, later partitions get what is left", async () => {
    const { name } = await makeTopic(3);
    const size = (await append(name, 0, "a".repeat(5000))).length;
    await append(name, 1, "b".repeat(5000));
    await append(name, 2, "c".repeat(5000));
    const partitions = [0, 1, 2].map((partition) => ({ partition, partitionMaxBytes: 100 }));
    expect(recordBytes(await fetch([{ topic: name, partitions }]))).toEqual([size, 0, 0]);
    const wide = [0, 1, 2].map((partition) => ({ partition }));
    expect(recordBytes(await fetch([{ topic: name, partitions: wide }], { maxBytes: size + 10 })))
      .toEqual([size, 0, 0]);
    expect(recordBytes(await fetch([{ topic: name, partitions: wide }], { maxBytes: 2 * size })))
      .toEqual([size, size, 0]);
    expect(recordBytes(await fetch([{ topic: name, partitions: wide }]))).toEqual([size, size, size]);
  });

  test("fetch.max.bytes bounds an answer whatever the client asks", async () => {
    const { name } = await makeTopic();
    for (let round = 0; round < 8; round++) await append(name, 0, "x".repeat(900_000));
    const answer = await fetch([{ topic: name, partitions: [{ partition: 0 }] }]);
    expect(recordBytes(answer)[0]).toBeLessThanOrEqual(3_000_000);
    expect(basesIn(partitionsOf(answer)[0]!.records)).toEqual([0, 1, 2]);
  });

  test("small records of several partitions do not get mixed up", async () => {
    const { name } = await makeTopic(3);
    const stored: Uint8Array[] = [];
    for (let index = 0; index < 3; index++) stored.push(await append(name, index, `of ${index}`.repeat(50 + index)));
    const partitions = [2, 0, 1, 2].map((partition) => ({ partition, partitionMaxBytes: 1000 }));
    const answers = await Promise.all([
      fetch([{ topic: name, partitions }]),
      fetch([{ topic: name, partitions: partitions.slice(1, 2) }]),
      fetch([{ topic: name, partitions: partitions.slice(2, 3) }]),
    ]);
    const received = answers.flatMap(partitionsOf);
    expect(received.length).toBe(6);
    for (const { partitionIndex, records } of received) {
      expect(Buffer.compare(records!, stored[partitionIndex]!)).toBe(0);
    }
  });

  test("across segments in one answer", async () => {
    const { name } = await makeTopic(1, { "segment.bytes": "1048576" });
    for (let round = 0; round < 5; round++) await append(name, 0, "x".repeat(450_000));
    expect(running.store.partitions.find(name, 0)!.log.segments.length).toBeGreaterThan(1);
    const answer = await fetch([{ topic: name, partitions: [{ partition: 0, fetchOffset: 1 }] }]);
    expect(basesIn(partitionsOf(answer)[0]!.records)).toEqual([1, 2, 3, 4]);
  });
});

describe("errors", () => {
  test("by partition, without waiting", async () => {
    const { name } = await makeTopic();
    await append(name, 0, "x");
    const cases = [
      [{ partition: 0, fetchOffset: 2 }, ErrorCode.OFFSET_OUT_OF_RANGE],
      [{ partition: 0, fetchOffset: -5 }, ErrorCode.OFFSET_OUT_OF_RANGE],
      [{ partition: 1 }, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
      [{ partition: 0, currentLeaderEpoch: 5 }, ErrorCode.UNKNOWN_LEADER_EPOCH],
    ] as const;
    for (const [asked, errorCode] of cases) {
      const answer = await fetch([{ topic: name, partitions: [asked] }], { maxWaitMs: 60_000 });
      expect(partitionsOf(answer)).toMatchObject([{ errorCode, highWatermark: -1 }]);
    }
  });

  test("an unknown topic id, and a follower that nobody knows", async () => {
    const { id } = await makeTopic();
    const unknown = "AAAAAAAAAAAAAAAAAAAABA" as Uuid;
    const answer = await fetch([
      { topicId: unknown, partitions: [{ partition: 0 }] },
      { topicId: id, partitions: [{ partition: 0 }] },
    ], { version: BY_ID });
    expect(partitionsOf(answer).map(({ errorCode }) => errorCode)).toEqual([ErrorCode.UNKNOWN_TOPIC_ID, 0]);
    const follower = await client.call(FETCH, {
      maxWaitMs: 60_000,
      minBytes: 1,
      replicaState: { replicaId: 5, replicaEpoch: 1 },
      topics: [{ topicId: id, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }],
    }, BY_ID);
    expect(partitionsOf(follower)).toMatchObject([{
      errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
      currentLeader: { leaderId: 1 },
    }]);
    expect(follower.nodeEndpoints).toMatchObject([{ nodeId: 1, host: "127.0.0.1", port: running.port }]);
  });

  test("a client that went astray is told where", async () => {
    const { name } = await makeTopic();
    await append(name, 0, "x");
    const ask = async (fetchOffset: number, lastFetchedEpoch: number) => {
      const partitions = [{ partition: 0, fetchOffset, lastFetchedEpoch }];
      const [answer] = partitionsOf(await fetch([{ topic: name, partitions }], { maxWaitMs: 60_000 }));
      return answer;
    };
    // It has read records of this epoch that are not here.
    expect(await ask(5, 0)).toMatchObject({ errorCode: 0, divergingEpoch: { epoch: 0, endOffset: 1 } });
    // It has read an epoch that never was.
    expect(await ask(1, 7)).toMatchObject({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE });
  });
});

describe("waiting", () => {
  test("ends when a record comes", async () => {
    const { name } = await makeTopic(2);
    const partitions = [{ partition: 0 }, { partition: 1 }];
    const parked = fetch([{ topic: name, partitions }], { maxWaitMs: 600_000 });
    await append(name, 1, "now");
    expect(recordBytes(await parked)).toMatchObject([0, expect.any(Number)]);
  });

  test("goes on until there are minBytes", async () => {
    const { name } = await makeTopic();
    let isAnswered = false;
    const parked = fetch([{ topic: name, partitions: [{ partition: 0 }] }], {
      maxWaitMs: 60_000,
      minBytes: 500,
    }).finally(() => (isAnswered = true));
    const size = (await append(name, 0, "x".repeat(200))).length;
    // A request that comes after it on another connection is answered before: the fetch still waits.
    const other = await running.connect();
    await fetch([{ topic: name, partitions: [{ partition: 0 }] }], { by: other });
    other.close();
    expect(isAnswered).toBe(false);
    await append(name, 0, "x".repeat(200));
    expect(recordBytes(await parked)[0]).toBe(2 * size);
  });

  test("ends with the deadline, empty", async () => {
    const { name } = await makeTopic();
    const startedAt = performance.now();
    const answer = await fetch([{ topic: name, partitions: [{ partition: 0 }] }], { maxWaitMs: 30 });
    expect(performance.now() - startedAt).toBeGreaterThan(25);
    expect(partitionsOf(answer)).toMatchObject([{ errorCode: 0, highWatermark: 0 }]);
    expect(recordBytes(answer)).toEqual([0]);
  });

  test("leaves nothing behind when the client goes", async () => {
    const { name } = await makeTopic();
    const before = running.broker.connectionCount;
    const other = await running.connect();
    const asked = [{ topic: name, partitions: [{ partition: 0 }] }];
    const parked = fetch(asked, { maxWaitMs: 2 ** 31 - 1, by: other }).catch(() => {});
    await until(() => running.broker.connectionCount === before + 1, "connected");
    other.close();
    await parked;
    await until(() => running.broker.connectionCount === before, "the broker noticed");
    await append(name, 0, "nobody reads");
  });

  test("later requests of the connection are answered after it, though they were taken up", async () => {
    const { name } = await makeTopic(2);
    const order: string[] = [];
    const parked = fetch([{ topic: name, partitions: [{ partition: 0 }] }], { maxWaitMs: 60_000 })
      .then(() => order.push("parked"));
    const next = fetch([{ topic: name, partitions: [{ partition: 1 }] }]).then(() => order.push("next"));
    await append(name, 0, "x");
    await Promise.all([parked, next]);
    expect(order).toEqual(["parked", "next"]);
  });
});

test("a fetch that need not wait after all is answered once, also when its client ends its side", async () => {
  const { name } = await makeTopic(3);
  for (const partition of [1, 2]) await append(name, partition, "x".repeat(500));
  // The first waits. The second finds too little, since its limit cuts the second batch off, but enough when
  // each partition is counted for itself.
  const asked = [{ partitions: [0], bytes: 1 }, { partitions: [1, 2], bytes: 1000 }];
  const frames = asked.map(({ partitions, bytes }, correlationId) => {
    const topic = { topic: name, partitions: partitions.map((partition) => ({
      partition, fetchOffset: 0, partitionMaxBytes: MAX_BYTES,
    })) };
    const limits = { maxWaitMs: 60_000, minBytes: bytes, maxBytes: 1000 };
    return fetchFrame({ ...limits, topics: [topic], forgottenTopicsData: [] }, correlationId);
  });
  const answered = Promise.withResolvers<void>();
  const received: Uint8Array[] = [];
  const client = await Bun.connect({
    hostname: "127.0.0.1",
    port: running.port,
    allowHalfOpen: true,
    socket: {
      data: (_, bytes) => void received.push(bytes),
      end: () => answered.resolve(),
      close: () => answered.resolve(),
    },
  });
  client.write(Buffer.concat(frames));
  client.shutdown();
  await answered.promise;
  client.end();
  const bytes = Buffer.concat(received);
  const second = 4 + bytes.readInt32BE(0);
  expect([bytes.readInt32BE(4), bytes.readInt32BE(second + 4)]).toEqual([0, 1]);
  expect(second + 4 + bytes.readInt32BE(second)).toBe(bytes.length);
});

test("thousands of partitions that nobody has used yet are opened in slices", async () => {
  const count = 3000;
  const { name } = await makeTopic(count);
  const partitions = Array.from({ length: count }, (_, partition) => ({ partition }));
  let slices = 0;
  let isOver = false;
  const look = (openBefore: number): void => {
    const open = [...running.store.partitions.openedOf(name)].length;
    if (open > openBefore) slices++;
    if (!isOver) setImmediate(look, open);
  };
  look(0);
  const answer = await fetch([{ topic: name, partitions }], { maxWaitMs: 10 });
  isOver = true;
  expect(answer.responses[0]!.partitions.length).toBe(count);
  expect(slices).toBeGreaterThan(2);
});

describe("sessions", () => {
  test("tell only what is new", async () => {
    const { name } = await makeTopic(3);
    await append(name, 0, "zero");
    const topics = [{ topic: name, partitions: [0, 1, 2].map((partition) => ({ partition })) }];
    const full = await fetch(topics, { sessionEpoch: 0 });
    expect(full.sessionId).toBeGreaterThan(0);
    expect(partitionsOf(full).length).toBe(3);
    const session = { sessionId: full.sessionId };
    // The client has read record 0 of partition 0; nothing else changed.
    const read = [{ topic: name, partitions: [{ partition: 0, fetchOffset: 1 }] }];
    expect(partitionsOf(await fetch(read, { ...session, sessionEpoch: 1 }))).toEqual([]);
    await append(name, 2, "two");
    const news = await fetch([], { ...session, sessionEpoch: 2 });
    expect(partitionsOf(news)).toMatchObject([{ partitionIndex: 2, highWatermark: 1 }]);
    const gone = await fetch([], {
      ...session,
      sessionEpoch: 3,
      forgotten: [{ topic: name, partitions: [2] }],
    });
    expect(partitionsOf(gone)).toEqual([]);
    const late = await fetch([], { ...session, sessionEpoch: 3 });
    expect([late.errorCode, late.responses]).toEqual([ErrorCode.INVALID_FETCH_SESSION_EPOCH, []]);
  });

  test.each([0, 1])("tell in all what a fetch without a session does, isolation level %p", async (isolationLevel) => {
    const { name } = await makeTopic(PARTITIONS);
    const chance = new Chance(17 + isolationLevel);
    const offsets = new Array<number>(PARTITIONS).fill(0);
    const told = new Map<number, object>();
    const open = new Set<number>();
    const asked = (indexes: readonly number[]) =>
      [{ topic: name, partitions: indexes.map((partition) => ({ partition, fetchOffset: offsets[partition]! })) }];
    const all = offsets.map((_, index) => index);
    const seen = (answer: Answer) => partitionsOf(answer).map(({ records, partitionIndex, ...rest }) => {
      const { errorCode, highWatermark, logStartOffset } = rest;
      return { partitionIndex, state: { errorCode, highWatermark, logStartOffset }, hasRecords: records!.length > 0 };
    });
    const { sessionId } = await fetch(asked(all), { sessionEpoch: 0, isolationLevel });
    let quiet = 0;
    for (let epoch = 1; epoch < 300; epoch++) {
      const index = chance.below(PARTITIONS);
      const partition = running.store.partitions.find(name, index)!;
      const end = { producerId: index, producerEpoch: 0, coordinatorEpoch: 0, committed: true, transactionVersion: 1 };
      const what = chance.below(6);
      if (what === 0) await append(name, index, "plain");
      else if (what === 1) partition.deleteRecordsBefore(-1 as Offset);
      else if (what === 2 && !open.has(index)) {
        const options = { producerId: index, producerEpoch: 0, baseSequence: -1, attributes: TRANSACTIONAL_BIT };
        const appended = partition.append([makeBatch(["t"], options)], "coordinator");
        if (appended.ok) await appended.settled;
        open.add(index);
      } else if (what === 3 && open.delete(index)) {
        const appended = partition.appendMarker(end);
        if (appended.ok) await appended.settled;
      }
      // The client reads on in one partition, whether or not it was told of news there.
      const moved = chance.below(PARTITIONS);
      const position = running.store.partitions.find(name, moved)!;
      offsets[moved] = isolationLevel === 1 ? position.lastStableOffset : position.highWatermark;
      const news = seen(await fetch(asked([moved]), { sessionId, sessionEpoch: epoch, isolationLevel }));
      for (const { partitionIndex, state } of news) told.set(partitionIndex, state);
      if (news.length === 0) quiet++;
      const full = seen(await fetch(asked(all), { isolationLevel, sessionEpoch: -1 }));
      for (const { hasRecords, partitionIndex, state } of full) {
        const known = told.get(partitionIndex) ?? { errorCode: 0, highWatermark: 0, logStartOffset: 0 };
        expect([epoch, partitionIndex, known]).toEqual([epoch, partitionIndex, state]);
        if (hasRecords) expect(news.some((one) => one.partitionIndex === partitionIndex)).toBe(true);
      }
    }
    expect(quiet).toBeGreaterThan(5);
  });

  test("hear at once when records that they wait behind are deleted", async () => {
    const { name } = await makeTopic(2);
    await append(name, 1, "x");
    const partitions = [{ partition: 0 }, { partition: 1, fetchOffset: 1 }];
    const { sessionId } = await fetch([{ topic: name, partitions }], { sessionEpoch: 0 });
    expect(partitionsOf(await fetch([], { sessionId, sessionEpoch: 1 }))).toEqual([]);
    await append(name, 1, "y");
    const read = [{ topic: name, partitions: [{ partition: 1, fetchOffset: 2 }] }];
    await fetch(read, { sessionId, sessionEpoch: 2 });
    running.store.partitions.find(name, 1)!.deleteRecordsBefore(2 as Offset);
    const news = partitionsOf(await fetch([], { sessionId, sessionEpoch: 3 }));
    expect(news).toMatchObject([{ partitionIndex: 1, logStartOffset: 2 }]);
  });

  test("wait for their partitions", async () => {
    const { id } = await makeTopic(2);
    const { name } = running.store.image.topicById(id)!;
    const full = await fetch([{ topicId: id, partitions: [{ partition: 0 }, { partition: 1 }] }], {
      version: BY_ID,
      sessionEpoch: 0,
    });
    const parked = fetch([], {
      version: BY_ID,
      sessionId: full.sessionId,
      sessionEpoch: 1,
      maxWaitMs: 60_000,
    });
    await append(name, 1, "x");
    expect(partitionsOf(await parked)).toMatchObject([{ partitionIndex: 1, highWatermark: 1 }]);
  });

  test("that end while a fetch waits leave it waiting for its partitions", async () => {
    const { name } = await makeTopic();
    const { sessionId } = await fetch([{ topic: name, partitions: [{ partition: 0 }] }], { sessionEpoch: 0 });
    expect(partitionsOf(await fetch([], { sessionId, sessionEpoch: 1 }))).toEqual([]);
    const parked = fetch([], { sessionId, sessionEpoch: 2, maxWaitMs: 2 ** 31 - 1 });
    // Another client's session pushes it out of a full cache in the same way.
    const other = await running.connect();
    await fetch([], { sessionId, sessionEpoch: -1, by: other });
    other.close();
    await append(name, 0, "x");
    expect(recordBytes(await parked)[0]).toBeGreaterThan(0);
  });
});

describe("a topic that is deleted", () => {
  const drop = async (name: string) => {
    const [result] = await deleteTopics(running.store, [{ name, topicId: ZERO_UUID }]);
    expect(result!.errorCode).toBe(0);
  };

  test("wakes who waits for it, and its successor starts anew", async () => {
    const { name, id } = await makeTopic();
    await append(name, 0, "old");
    const byName = fetch([{ topic: name, partitions: [{ partition: 0, fetchOffset: 1 }] }], { maxWaitMs: 60_000 });
    const other = await running.connect();
    const byId = fetch([{ topicId: id, partitions: [{ partition: 0, fetchOffset: 1 }] }], {
      version: BY_ID,
      maxWaitMs: 60_000,
      by: other,
    });
    await until(() => running.broker.connectionCount >= 2, "both are connected");
    await drop(name);
    expect(partitionsOf(await byName).map(({ errorCode }) => errorCode))
      .toEqual([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
    expect(partitionsOf(await byId).map(({ errorCode }) => errorCode)).toEqual([ErrorCode.UNKNOWN_TOPIC_ID]);
    await running.store.createTopics([
      { name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
    ], { validateOnly: false });
    const fresh = await append(name, 0, "new");
    const again = await fetch([{ topic: name, partitions: [{ partition: 0 }] }]);
    expect(Buffer.compare(partitionsOf(again)[0]!.records!, fresh)).toBe(0);
    // The old id stays unknown: a consumer of the old topic does not read the new one by mistake.
    const stale = await fetch([{ topicId: id, partitions: [{ partition: 0 }] }], { version: BY_ID, by: other });
    expect(partitionsOf(stale)[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_ID);
    other.close();
  });

  test("is an error in a session that names it", async () => {
    const { name } = await makeTopic();
    const full = await fetch([{ topic: name, partitions: [{ partition: 0 }] }], { sessionEpoch: 0 });
    await drop(name);
    const answer = await fetch([], { sessionId: full.sessionId, sessionEpoch: 1, maxWaitMs: 60_000 });
    expect(partitionsOf(answer)).toMatchObject([{ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }]);
  });
});

test("a slow reader gets every byte, and others do not wait for it", async () => {
  const { name } = await makeTopic();
  const batches: Uint8Array[] = [];
  for (let round = 0; round < 3; round++) batches.push(await append(name, 0, `${round}`.repeat(900_000)));
  const rounds = 6;
  let received = 0;
  const pieces: Uint8Array[] = [];
  const done = Promise.withResolvers<void>();
  let wanted = Infinity;
  const slow = await Bun.connect({
    hostname: "127.0.0.1",
    port: running.port,
    socket: {
      data(socket, bytes) {
        pieces.push(bytes);
        received += bytes.length;
        if (received === bytes.length) wanted = rounds * (4 + new DataView(bytes.buffer, bytes.byteOffset).getInt32(0));
        if (received >= wanted) return done.resolve();
        socket.pause();
        setTimeout(() => socket.resume(), 1);
      },
      close: () => done.resolve(),
    },
  });
  slow.write(fetchFrames(name, rounds));
  let answered = 0;
  while (answered < 20) {
    await fetch([{ topic: name, partitions: [{ partition: 0, partitionMaxBytes: 1 }] }]);
    answered++;
  }
  await done.promise;
  slow.end();
  expect(received).toBe(wanted);
  const all = Buffer.concat(pieces);
  const body = Buffer.concat(batches);
  for (let round = 0; round < rounds; round++) {
    const answer = all.subarray((round * wanted) / rounds, ((round + 1) * wanted) / rounds);
    const at = answer.indexOf(body.subarray(0, 100));
    expect(at).toBeGreaterThan(0);
    expect(Buffer.compare(answer.subarray(at, at + body.length), body)).toBe(0);
  }
});

/** The bytes of a fetch request, so many times over. */
function fetchFrames(topic: string, times: number): Uint8Array {
  const request = {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: MAX_BYTES }] }],
    forgottenTopicsData: [],
  };
  return Buffer.concat(Array.from({ length: times }, (_, correlationId) => fetchFrame(request, correlationId)));
}

function fetchFrame(request: InputOf<typeof fetchRequest>, correlationId: number): Uint8Array {
  const writer = new Writer();
  writer.beginFrame();
  encodeInto(writer, requestHeader, 2, {
    requestApiKey: fetchRequest.apiKey,
    requestApiVersion: BY_NAME,
    correlationId,
    clientId: "raw",
  });
  encodeInto(writer, fetchRequest, BY_NAME, request);
  writer.endFrame();
  return writer.take();
}

test("a follower hears of the high watermark that its own fetch has moved", async () => {
  const { id: topicId, name } = await makeTopic();
  await append(name, 0, "x");
  running.store.partitions.find(name, 0)!.lead(1 as LeaderEpoch, {
    nodeId: 1, clock: new SystemClock(), replicas: [1, 2], isr: [1, 2], partitionEpoch: 1, minIsr: 1, lagMsMax: 60_000,
    highWatermark: 0 as Offset, isEligible: () => true, onOutsider() {},
  });
  const ask = (sessionId: number, sessionEpoch: number, fetchOffset: number | null) => client.call(FETCH, {
    maxWaitMs: 0, minBytes: 1, sessionId, sessionEpoch, replicaState: { replicaId: 2, replicaEpoch: 1 },
    topics: fetchOffset === null ? [] : [{ topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000 }] }],
  }, BY_ID);
  const first = await ask(0, 0, 0);
  expect(partitionsOf(first)).toMatchObject([{ errorCode: ErrorCode.NONE, highWatermark: 0 }]);
  // It has the record now, and with it everybody. It may be told at once, or with the next answer.
  const later = [await ask(first.sessionId, 1, 1), await ask(first.sessionId, 2, null)];
  expect(later.flatMap(partitionsOf)).toMatchObject([{ highWatermark: 1 }]);
});
