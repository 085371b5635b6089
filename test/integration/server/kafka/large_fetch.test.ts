/** A fetch session with more partitions than are planned and encoded at once. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../../../engine/core/wire/schema.ts";
import { FetchSession } from "../../../../engine/server/kafka/fetch_session.ts";
import { Partition } from "../../../../engine/storage/partition/partition.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { BusyClock } from "../../../support/busy_clock.ts";
import { createTopic, deleteTopic } from "../../../support/group/wire_groups.ts";
import { mostInOneTick } from "../../../support/ticks.ts";

const INDEXES = Array.from({ length: 4_200 }, (_, index) => index);
const FOREVER_MS = 3_600_000;
const BATCH = batchOf(["v"]);

type Fetched = ValueOf<typeof fetchResponse>;

const clock = new BusyClock();
let broker: TestBroker;
let consumer: Client;
let producer: Client;

beforeAll(async () => {
  broker = await startTestBroker({ clock, properties: { "connections.max.idle.ms": "86400000" } });
  [consumer, producer] = [await broker.connect(), await broker.connect()];
  await createTopic(producer, "t", INDEXES.length);
});

afterAll(async () => {
  consumer!.close();
  producer!.close();
  await broker.stop();
});

async function produce(indexes: readonly number[]): Promise<void> {
  const topicData = [{ name: "t", partitionData: indexes.map((index) => ({ index, records: BATCH })) }];
  const calls = { request: produceRequest, response: produceResponse };
  await producer!.call(calls, { transactionalId: null, acks: -1, timeoutMs: FOREVER_MS, topicData }, 9);
}

/** `offsets` has the partitions to name, each with its fetch offset. */
function fetch(
  session: readonly [id: number, epoch: number],
  offsets: [number, number][],
  maxWaitMs = 0,
  maxBytes = 1 << 20,
): Promise<Fetched> {
  const partitions = offsets.map(([partition, fetchOffset]) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: 1 << 20,
  }));
  const [sessionId, sessionEpoch] = session;
  const request = { maxWaitMs, minBytes: 1, maxBytes, sessionId, sessionEpoch, topics: [{ topic: "t", partitions }] };
  return consumer!.call({ request: fetchRequest, response: fetchResponse }, request, 12);
}

function withRecords({ responses }: Fetched): number[] {
  const partitions = responses.flatMap((topic) => topic.partitions);
  return partitions.filter(({ records }) => records?.length === BATCH.length).map((each) => each.partitionIndex);
}

test("a small fetch does not overtake a large one on the way to their session", async () => {
  const { sessionId } = await fetch([0, 0], [[0, 0]]);
  const all = INDEXES.map((index): [number, number] => [index, 0]);
  const turns = await clock.turnsOf(async () => {
    const responses = await Promise.all([fetch([sessionId, 1], all), fetch([sessionId, 2], [])]);
    expect(responses.map(({ errorCode }) => errorCode)).toEqual([0, 0]);
  }, 1);
  expect(turns).toBeGreaterThan(5);
});

test("a session is changed and closed in turns", async () => {
  const calls = { request: fetchRequest, response: fetchResponse };
  const topics = INDEXES.map((partition) => ({
    topic: "t",
    partitions: [{ partition, fetchOffset: 0, partitionMaxBytes: 1 }],
  }));
  const request = { maxWaitMs: 0, minBytes: 1, topics };
  const { sessionId } = await consumer!.call(calls, { ...request, sessionId: 0, sessionEpoch: 0 }, 12);
  using put = spyOn(FetchSession.prototype, "put");
  const change = (): Promise<unknown> => consumer!.call(calls, { ...request, sessionId, sessionEpoch: 1 }, 12);
  expect(
    await mostInOneTick(
      () => put.mock.calls.length,
      () => clock.turnsOf(change, 0.1),
    ),
  ).toBeLessThan(1_000);
  expect(put).toHaveBeenCalledTimes(INDEXES.length);

  const partitions = [...(put.mock.contexts[0] as FetchSession).partitions];
  const resting = (): number => partitions.filter(({ restsOn }) => restsOn !== null).length;
  expect(resting()).toBe(INDEXES.length);
  const close = async (): Promise<void> => {
    await fetch([sessionId, -1], []);
    await until(() => resting() === 0, "no partition is watched");
  };
  expect(await mostInOneTick(resting, () => clock.turnsOf(close, 3))).toBeLessThan(1_000);
});

test("without a session it is planned in turns and parked, and misses no record that arrives meanwhile", async () => {
  await createTopic(producer!, "wide", INDEXES.length);
  const ask = (ends: Record<number, number>): Promise<Fetched> => {
    const partitions = INDEXES.map((partition) => ({
      partition,
      fetchOffset: ends[partition] ?? 0,
      partitionMaxBytes: 1 << 20,
    }));
    const request = { maxWaitMs: FOREVER_MS, minBytes: 1, sessionEpoch: -1, topics: [{ topic: "wide", partitions }] };
    return consumer!.call({ request: fetchRequest, response: fetchResponse }, request, 12);
  };
  const append = (index: number): unknown =>
    broker.store.partitions.find("wide", index)!.append([BATCH.slice()], "client");
  using planned = spyOn(Partition.prototype, "planRead");
  const wake = async (): Promise<void> => {
    const parked = ask({});
    await until(() => broker.broker.parkedPartitions === INDEXES.length, "the fetch waits");
    append(4_000);
    expect(withRecords(await parked)).toEqual([4_000]);
  };
  expect(
    await mostInOneTick(
      () => planned.mock.calls.length,
      () => clock.turnsOf(wake, 1),
    ),
  ).toBeLessThan(2_000);

  planned.mockClear();
  const overtake = async (): Promise<void> => {
    const parked = ask({ 4_000: 1 });
    while (planned.mock.calls.length === 0) await new Promise(setImmediate);
    append(0);
    await broker.store.partitions.find("wide", 0)!.log.flush();
    expect(withRecords(await parked)).toEqual([0]);
  };
  await clock.turnsOf(overtake, 1);
  expect(broker.broker.parkedPartitions).toBe(0);
});

test("it yields, keeps to maxBytes, parks, and wakes for one partition or for all", async () => {
  await produce([7, 3_000, 4_100]);
  const all = INDEXES.map((index): [number, number] => [index, 0]);
  const full = await fetch([0, 0], all, FOREVER_MS, 2 * BATCH.length);
  expect(full.responses[0]!.partitions.map(({ partitionIndex }) => partitionIndex)).toEqual(INDEXES);
  expect(withRecords(full)).toEqual([7, 3_000]);

  const id = full.sessionId;
  const turns = await clock.turnsOf(async () => {
    expect(
      withRecords(
        await fetch(
          [id, 1],
          [
            [7, 1],
            [3_000, 1],
          ],
        ),
      ),
    ).toEqual([4_100]);
  }, 3);
  expect(turns).toBeGreaterThan(5);

  const ends = INDEXES.map((index): [number, number] => [index, Number([7, 3_000, 4_100].includes(index))]);
  const parked = fetch([id, 2], ends, FOREVER_MS);
  const isParked = (): boolean => [...broker.broker.connections()].some(({ calls }) => calls[0]?.onHurry != null);
  await until(isParked, "the fetch waits");
  await produce([9]);
  expect(withRecords(await parked)).toEqual([9]);

  const doomed = fetch([id, 3], [[9, 1]], FOREVER_MS);
  await until(isParked, "the fetch waits");
  await deleteTopic(producer!, "t");
  expect((await doomed).responses[0]!.partitions[0]!.errorCode).not.toBe(0);
  expect(broker.broker.parkedPartitions).toBe(0);
});
