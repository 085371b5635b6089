/** The gauges of job queues on one broker. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { connect } from "../../../../engine/embed/index.ts";
import type { Connection } from "../../../../engine/embed/index.ts";
import { ENDLESS_TURN } from "../../../../engine/io/async/turn.ts";
import { BrokerMetrics } from "../../../../engine/server/metrics/broker_metrics.ts";
import { Exposition } from "../../../../engine/server/metrics/exposition.ts";
import { RecordTally } from "../../../../engine/server/coordinators/share/record_tally.ts";
import { codecs, startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { range, untilAborted } from "../../../support/connection/queue_contract.ts";
import { until } from "../../../support/programs/until.ts";
import { seriesOf } from "../../../support/scrape.ts";

const TIMEOUT_MS = 120_000;
const LATER = { delay: 3_600_000 };

let running: TestBroker;
let metrics: BrokerMetrics;
let db: Connection;

beforeEach(async () => {
  running = await startTestBroker({ properties: { "transaction.state.log.num.partitions": "1" } });
  metrics = new BrokerMetrics(running.broker);
  db = await connect(`kafka://127.0.0.1:${running.port}`);
});

afterEach(async () => {
  await db.close();
  await running.stop();
});

async function scrape(withNames = true): Promise<Record<string, number>> {
  const exposition = new Exposition(withNames);
  await metrics.addTo(exposition, ENDLESS_TURN);
  const series = [...seriesOf(Buffer.concat(exposition.pieces()).toString())];
  return Object.fromEntries(series.filter(([key]) => /^millrace_queue_|queue_partitions/.test(key)));
}

/** Of the queue "q" with one partition. */
function seriesFor({ dead = 0, delayed = 0, running: held = 0, waiting = 0 }): Record<string, number> {
  return {
    'millrace_queue_waiting_jobs{partition="0",queue="q"}': waiting,
    'millrace_queue_running_jobs{partition="0",queue="q"}': held,
    'millrace_queue_delayed_jobs{queue="q"}': delayed,
    'millrace_queue_dead_jobs{queue="q"}': dead,
    'millrace_metrics_left_out{kind="queue_partitions"}': 0,
  };
}

function untilSeries(wanted: Record<string, number>): Promise<void> {
  return until(JSON.stringify(wanted), async () => Bun.deepEquals(await scrape(), wanted));
}

async function openTransaction(topic: string, messages: { key?: string; value: string }[]) {
  const kafka = new Kafka({ brokers: [`127.0.0.1:${running.port}`], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ transactionalId: crypto.randomUUID() });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic, messages });
  return { abort: () => transaction.abort().finally(() => producer.disconnect()) };
}

test(
  "the gauges follow jobs through their states, and end with the queue",
  async () => {
    expect(await scrape()).toEqual({});
    const queue = await db.queue<number>("q");
    await untilSeries(seriesFor({}));
    await queue.addMany(range(2_500).map((value) => ({ value, id: `later-${value}`, ...LATER })));
    await queue.addMany(range(3).map((value) => ({ value })));
    await untilSeries(seriesFor({ waiting: 3, delayed: 2_500 }));
    const worker = await queue.work(({ signal, value }) => (value < 2 ? Promise.reject(value) : untilAborted(signal)), {
      attempts: 1,
      closeTimeout: 0,
    });
    await untilSeries(seriesFor({ running: 1, delayed: 2_500, dead: 2 }));
    await worker.close();
    await queue.retryDead({ all: true });
    await untilSeries(seriesFor({ waiting: 3, delayed: 2_500 }));
    expect(await scrape(false)).toEqual({});
    await db.deleteQueue("q");
    expect(await scrape()).toEqual({});
  },
  TIMEOUT_MS,
);

test(
  "markers, and aborted and uncommitted records, are no jobs",
  async () => {
    const queue = await db.queue<number>("q");
    await (await openTransaction(queue.topic, [{ value: "1" }, { value: "2" }])).abort();
    await (await openTransaction("millrace-queue-state.q", [{ key: "dead/x", value: "1" }])).abort();
    await queue.addMany([{ value: 1 }, { value: 2, ...LATER }]);
    await queue.add(3);
    const open = await openTransaction(queue.topic, [{ value: "4" }]);
    await untilSeries(seriesFor({ waiting: 2, delayed: 1 }));
    await open.abort();
  },
  TIMEOUT_MS,
);

test(
  "a scrape outlasts no count: it has the last figure, or none",
  async () => {
    const queue = await db.queue<number>("q");
    const { database } = running.broker;
    let pending = Promise.withResolvers<number>();
    const countKeys = spyOn(database, "countKeys").mockImplementation(async (_, prefix) =>
      prefix === "due/" ? pending.promise : 8,
    );
    const untilCalls = (count: number) =>
      until("a count has begun", async () => (await scrape(), countKeys.mock.calls.length === count));
    await untilCalls(1);
    expect(Object.keys(await scrape()).join()).not.toMatch(/delayed|dead/);
    pending.resolve(7);
    await untilSeries(seriesFor({ delayed: 7, dead: 8 }));

    pending = Promise.withResolvers();
    await queue.add(1, LATER);
    await untilCalls(3);
    expect(await scrape()).toEqual(seriesFor({ delayed: 7, dead: 8 }));
    pending.reject(new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, "the disk failed"));
    await until("the figures are gone", async () => !/delayed|dead/.test(Object.keys(await scrape()).join()));
  },
  TIMEOUT_MS,
);

test(
  "a tally is exact for any range, and reads only the ends of one that has moved",
  async () => {
    const topic = await db.topic("t", { values: "text" });
    const other = await db.topic("other");
    const value = "x".repeat(10_000);
    for (const at of range(100)) {
      await topic.append(range(10).map(() => ({ value })));
      if (at % 10 === 0) await db.atomic().append(topic, { value }).append(other, { value }).commit();
      if (at === 50) await (await openTransaction("t", [{ value }, { value }])).abort();
    }
    const offsets = await Array.fromAsync(topic.read(), ({ offset }) => offset);
    const partition = running.store.partitions.find("t", 0)!;
    const tally = new RecordTally(partition, codecs);
    const reads = spyOn(partition, "planRead");
    const readsFor = async (...ranges: [number, number][]): Promise<number> => {
      reads.mockClear();
      const asked = ranges.map(([from, to]) => ({ from, to }));
      const wanted = offsets.filter((offset) => asked.some(({ from, to }) => offset >= from && offset < to));
      expect(await tally.count(asked, ENDLESS_TURN)).toBe(wanted.length);
      return reads.mock.calls.length;
    };
    expect(await readsFor([3, 995])).toBeGreaterThan(30);
    expect(await readsFor([3, 995])).toBe(0);
    expect(await readsFor([107, 1_004])).toBeLessThan(6);
    await readsFor([5, 6], [9, 14], [515, partition.lastStableOffset]);
    await readsFor([0, 700]);
    await readsFor();
  },
  TIMEOUT_MS,
);
