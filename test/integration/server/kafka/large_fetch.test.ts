/** A fetch session with more partitions than are planned and encoded at once. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../../../engine/core/wire/schema.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { BusyClock } from "../../../support/busy_clock.ts";
import { createTopic, deleteTopic } from "../../../support/group/wire_groups.ts";

const INDEXES = Array.from({ length: 4_200 }, (_, index) => index);
const FOREVER_MS = 3_600_000;
const BATCH = batchOf(["v"]);

type Fetched = ValueOf<typeof fetchResponse>;

const clock = new BusyClock();
let broker: TestBroker;
let [consumer, producer]: Client[] = [];

beforeAll(async () => {
  broker = await startTestBroker({ clock });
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
