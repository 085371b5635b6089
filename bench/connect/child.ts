/** `child.mjs SCENARIO SIDE ADDRESS` measures one scenario of suites/connect.ts, and prints its figures as JSON. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../engine/tools/bench/statistics.ts";
import { CLIENTS, VALUE, connect } from "./clients.ts";

const WARM_MS = 2_000;
const MEASURED_MS = 1_500;
const READ_COUNT = 500_000;
const KEY_COUNT = 100_000;
const FOLLOWER_COUNT = 10_000;

const [scenario, side, address, ...command] = process.argv.slice(2) as [string, string, string, ...string[]];
const url = `kafka://${address}`;

/** Resolves to the records per second of `concurrency` loops, and this process's microseconds of CPU time for a record. */
async function rateOf(concurrency: number, records: number, step: () => Promise<unknown>): Promise<number[]> {
  const during = async (ms: number): Promise<number[]> => {
    const startMs = performance.now();
    const before = process.cpuUsage();
    let count = 0;
    const loop = async (): Promise<void> => {
      for (; performance.now() - startMs < ms; count += records) await step();
    };
    await Promise.all(Array.from({ length: concurrency }, loop));
    const after = process.cpuUsage();
    const cpu = after.user + after.system - before.user - before.system;
    return [(count / (performance.now() - startMs)) * 1_000, cpu / count];
  };
  await during(WARM_MS);
  return during(MEASURED_MS);
}

async function medianMs(step: () => Promise<unknown>): Promise<number> {
  const times = [];
  for (let left = 12; left > 0; left--) {
    const startMs = performance.now();
    await step();
    times.push(performance.now() - startMs);
    // The next write must not wait for the markers of this one.
    await sleep(100);
  }
  return median(times.slice(3));
}

async function writing(concurrency: number, records: number): Promise<number[]> {
  const name = crypto.randomUUID();
  const db = await connect(url);
  await db.topic(name);
  const client = await CLIENTS[side]!(address, name);
  const figures = await rateOf(concurrency, records, () => client.append(records));
  await db.deleteTopic(name);
  return figures;
}

const SCENARIOS: Record<string, () => Promise<number[]>> = {
  batches: () => writing(1, 100),
  writers: () => writing(100, 1),

  async read() {
    const topic = await (await connect(url)).topic("read", { values: "text" });
    const batch = Array.from({ length: 100 }, () => ({ value: VALUE }));
    for (let end = await topic.endOffset(); end < READ_COUNT; end += batch.length) await topic.append(batch);
    const client = await CLIENTS[side]!(address, "read");
    return rateOf(1, READ_COUNT, () => client.read(READ_COUNT));
  },

  async get() {
    const records = Array.from({ length: KEY_COUNT }, (_, at) => ({ key: `key-${at}`, value: VALUE }));
    let get: (key: string) => Promise<unknown>;
    if (side === "valkey") {
      const valkey = new Bun.RedisClient(`redis://${address}`);
      await Promise.all(records.map(({ key }) => valkey.set(key, VALUE)));
      get = (key) => valkey.get(key);
    } else {
      const topic = await (await connect(url)).topic("keys", { values: "text" });
      if ((await topic.endOffset()) === 0) await Promise.all(records.map((record) => topic.append(record)));
      get = (key) => topic.get(key);
    }
    return rateOf(100, 1, async () => {
      if ((await get(records[Math.floor(Math.random() * KEY_COUNT)]!.key)) === null) throw new Error("no such key");
    });
  },

  /** Six partitions, so each of three brokers leads two. `side` has the leaders of the first partitions. */
  async latency() {
    const db = await connect(url);
    const topic = await db.topic("latency");
    const leaders = side.split(",");
    const same = [0, leaders.lastIndexOf(leaders[0]!)];
    const others = [...new Set(leaders)].map((id) => leaders.indexOf(id));
    const atomic = (partitions: number[]) => () =>
      partitions.reduce((write, partition) => write.append(topic, { value: 1 }, { partition }), db.atomic()).commit();
    const key = crypto.randomUUID();
    let ifLastOffset: number | null = null;
    const conditional = async (): Promise<void> => {
      ifLastOffset = (await topic.append({ key, value: 1 }, { ifLastOffset, partition: 0 })).offset;
    };
    const get = () => topic.get(key, { partition: 0 });
    return [
      await medianMs(conditional),
      await medianMs(atomic(same)),
      await medianMs(atomic(others)),
      await medianMs(get),
      await medianMs(() => db.listTopics() as Promise<unknown>),
    ];
  },

  async followers() {
    const topic = await (await connect(url)).topic(crypto.randomUUID());
    const append = () => topic.append({ key: "busy", value: 1 });
    const follow = (at: number) => void topic.follow({ key: `idle-${at}`, from: "end" }).next();
    const [alone] = await rateOf(1, 1, append);
    for (let at = 0; at < FOLLOWER_COUNT; at++) follow(at);
    return [alone! / (await rateOf(1, 1, append))[0]!];
  },

  async own() {
    await connect(address);
    console.log("ready");
    return sleep(600_000, []);
  },

  async takeover() {
    const owner = spawn(command[0]!, [...command.slice(1), "child.mjs", "own", side, address]);
    await once(owner.stdout, "data");
    const topic = await (await connect(address)).topic("events");
    setTimeout(() => owner.kill("SIGKILL"), WARM_MS);
    let longestMs = 0;
    for (let after = 0, count = 0; after < 100; after += Number(owner.killed)) {
      const startMs = performance.now();
      if ((await topic.append({ key: "k", value: count })).offset !== count++) throw new Error("lost or doubled");
      if (owner.killed) longestMs = Math.max(longestMs, performance.now() - startMs);
    }
    return [longestMs];
  },
};

console.log(JSON.stringify(await SCENARIOS[scenario]!()));
process.exit(0);
