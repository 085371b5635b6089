/** Measures remote read throughput, and the effect of remote reads and uploads on producer latency. */
import { rangesOf } from "../../engine/io/object_store.ts";
import type { Seaweed } from "../../test/support/objects/seaweed.ts";
import { createTopic, deleteTopic } from "../load/admin.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { newDir } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";
import {
  MIB,
  SPECIAL,
  configure,
  consume,
  fill,
  medianOf,
  offsetOf,
  secondsOf,
  startTiered,
  tell,
  until,
} from "./tools.ts";
import type { Figures } from "./tools.ts";

const HISTORY_MIB = 1024;
const RANGE_BYTES = 4 * MIB;
/** The cache is far smaller than the history, so no round hits a chunk from the previous round. */
const SMALL_CACHE = { "rsm.config.fetch.chunk.cache.size": String(256 * MIB) };
const SLICE_MS = 2_000;
const LIMITED_MIB = 20;

/** Resolves to the local start offset. */
async function offloadHistory({ port }: Target): Promise<number> {
  const configs = { "remote.storage.enable": "true", "segment.bytes": String(128 * MIB), "local.retention.ms": "2000" };
  await createTopic(port, { name: "history", partitions: 1, configs });
  await fill(port, "history", HISTORY_MIB);
  const end = await offsetOf(port, "history", SPECIAL.latest);
  await until(async () => (await offsetOf(port, "history", SPECIAL.earliestLocal)) === end);
  return end;
}

/** Yields the bytes of each GET. */
async function* plainGets(s3: Seaweed, atOnce: number): AsyncGenerator<number> {
  const store = s3.store();
  const running: Promise<Uint8Array>[] = [];
  for (const { key, sizeBytes } of await Array.fromAsync(store.list("history-"))) {
    for (const range of key.endsWith(".log") ? rangesOf(sizeBytes, RANGE_BYTES) : []) {
      if (running.push(store.get(key, range)) === atOnce) yield (await running.shift()!).length;
    }
  }
  for (const rest of running) yield (await rest).length;
}

async function mibPerSecond(sizes: AsyncIterable<number>): Promise<number> {
  let bytes = 0;
  const seconds = await secondsOf(async () => {
    for await (const size of sizes) bytes += size;
  });
  return bytes / MIB / seconds;
}

export async function* cold(s3: Seaweed, count: number): Figures {
  const broker = await startTiered(s3, SMALL_CACHE);
  const end = await offloadHistory(broker);
  const rounds: { one: number; four: number; consumer: number }[] = [];
  while (rounds.length <= count) {
    const one = await mibPerSecond(plainGets(s3, 1));
    const four = await mibPerSecond(plainGets(s3, 4));
    rounds.push({ one, four, consumer: await mibPerSecond(consume(broker.port, "history", 0, end)) });
    tell(`cold, MiB/s: ${JSON.stringify(rounds.at(-1))}`);
  }
  rounds.shift();
  await broker.stop();
  yield ["one consumer, MiB/s", medianOf(rounds, ({ consumer }) => consumer)];
  for (const side of ["one", "four"] as const) {
    yield [`plain GETs of 4 MiB, ${side} at a time, MiB/s`, medianOf(rounds, (round) => round[side])];
    yield ["  the consumer relative to them", medianOf(rounds, (round) => round.consumer / round[side])];
  }
}

async function p99Ms({ pid, port }: Target): Promise<number> {
  const { latencyUs } = await measureWith(
    generatorCommand({
      pid,
      port,
      rate: 2_000,
      mode: "produce",
      topic: "live",
      acks: -1,
      "in-flight": 1_000,
      "batch-bytes": 1_100,
      "value-bytes": 1_024,
      "warmup-ms": 200,
      "duration-ms": SLICE_MS,
    }),
  );
  return latencyUs.p99 / 1_000;
}

/** The producer's p99 while `sizes` is read. */
async function p99MsDuring(broker: Target, sizes: AsyncIterable<number>): Promise<number> {
  const measured = p99Ms(broker);
  for await (const _ of sizes) if (Bun.peek.status(measured) !== "pending") break;
  return measured;
}

/** Generates the same traffic without the broker, to isolate the effect of the S3 server and the shared disk. */
async function* plainTraffic(s3: Seaweed, limitMib: number): AsyncGenerator<number> {
  const requests = s3.requests();
  const body = new Uint8Array(RANGE_BYTES);
  const startMs = performance.now();
  let bytes = 0;
  for await (const size of plainGets(s3, 1)) {
    await requests.send({ method: "PUT", key: "plain", body });
    await Bun.sleep(Math.max(0, startMs + (1_000 * (bytes += size)) / MIB / limitMib - performance.now()));
    yield size;
  }
}

export async function* latency(s3: Seaweed, count: number): Figures {
  let broker = await startTiered(s3, SMALL_CACHE, newDir(null, "data"));
  const end = await offloadHistory(broker);
  // The store runs at idle priority, because a real store has its own CPUs.
  Bun.spawnSync(["chrt", "--all-tasks", "--idle", "--pid", "0", String(s3.program!.pid)]);
  await createTopic(broker.port, { name: "live", partitions: 1, configs: {} });
  for (const limitMib of [LIMITED_MIB, Infinity]) {
    await broker.stop();
    const limits =
      limitMib === Infinity
        ? []
        : ["copy", "fetch"].map(
            (way) => [`remote.log.manager.${way}.max.bytes.per.second`, String(limitMib * MIB)] as const,
          );
    broker = await startTiered(s3, { ...SMALL_CACHE, ...Object.fromEntries(limits) }, broker.dir);
    const { port } = broker;
    const rounds: { alone: number; during: number; plain: number }[] = [];
    while (rounds.length <= count) {
      await createTopic(port, { name: "backlog", partitions: 1, configs: { "segment.bytes": String(64 * MIB) } });
      await fill(port, "backlog", limitMib === Infinity ? 640 : 140);
      Bun.spawnSync(["sync"]);
      const alone = await p99Ms(broker);
      const plain = await p99MsDuring(broker, plainTraffic(s3, limitMib));
      await configure(port, "backlog", "remote.storage.enable=true");
      await Bun.sleep(SLICE_MS / 4); // until the next look for work
      const from = Math.floor((end * (rounds.length % 4)) / (limitMib === Infinity ? 16 : 4));
      rounds.push({ alone, plain, during: await p99MsDuring(broker, consume(port, "history", from, end)) });
      tell(`latency, p99 in ms: ${JSON.stringify(rounds.at(-1))}`);
      await deleteTopic(port, "backlog");
      await Bun.sleep(SLICE_MS);
    }
    rounds.shift();
    const what = limitMib === Infinity ? "without a limit" : `at ${limitMib} MiB/s each`;
    yield ["a producer's p99 alone, ms", medianOf(rounds, ({ alone }) => alone)];
    yield [
      `  during upload and cold reads ${what}, relative to that`,
      medianOf(rounds, (round) => round.during / round.alone),
    ];
    yield [
      "  while another process does the PUTs and GETs, relative to the p99 alone",
      medianOf(rounds, (round) => round.plain / round.alone),
    ];
  }
  await broker.stop();
}
