/** The compared queues, behind one interface. Each worker has its own connection, and finished jobs are removed. */
import { join } from "node:path";
import { connect } from "../../engine/embed/index.ts";
import { installPeers } from "../npm_peer.ts";

export const BULLMQ_VERSIONS = { bullmq: "6.9.14", ioredis: "6.2.0" };
/** The Redis clients that BullMQ can use here. */
export const REDIS_CLIENTS: readonly string[] = ["ioredis", "bun"];

export interface Payload {
  readonly text: string;
  /** When it was added, or is due. */
  readonly atMs: number;
}

export interface NewJob {
  readonly value: Payload;
  readonly at?: number;
}

export interface ComparedQueue {
  add(value: Payload): Promise<unknown>;
  addMany(jobs: readonly NewJob[]): Promise<unknown>;
  /** `close` resolves when the server knows that the jobs are done. */
  work(concurrency: number, handler: (value: Payload) => void): Promise<{ close(): Promise<void> }>;
  remove(): Promise<unknown>;
}

/** As much of it as the benchmark uses. */
interface BullMq {
  Queue: new (
    name: string,
    options: object,
  ) => {
    add(name: string, data: Payload): Promise<unknown>;
    addBulk(jobs: readonly object[]): Promise<unknown>;
    waitUntilReady(): Promise<unknown>;
  };
  Worker: new (
    name: string,
    handler: (job: { readonly data: Payload }) => Promise<void>,
    options: object,
  ) => { waitUntilReady(): Promise<unknown>; close(): Promise<void> };
  createBunRedisClient(client: Bun.RedisClient): object;
}

export async function millraceQueue(address: string, name: string): Promise<ComparedQueue> {
  const db = await connect(`kafka://${address}`);
  const workerDb = await connect(`kafka://${address}`);
  const queue = await db.queue<Payload>(name);
  return {
    add: (value) => queue.add(value),
    addMany: (jobs) => queue.addMany(jobs),
    async work(concurrency, handler) {
      return (await workerDb.queue<Payload>(name)).work(async ({ value }) => handler(value), { concurrency });
    },
    remove: () => db.deleteQueue(name),
  };
}

export async function bullQueue(address: string, name: string, client: string): Promise<ComparedQueue> {
  const bullmq = (await import(join(installPeers(BULLMQ_VERSIONS), "bullmq"))) as BullMq;
  const url = `redis://${address}`;
  const connection = (): object => (client === "bun" ? bullmq.createBunRedisClient(new Bun.RedisClient(url)) : { url });
  const queue = new bullmq.Queue(name, { connection: connection(), defaultJobOptions: { removeOnComplete: true } });
  await queue.waitUntilReady();
  return {
    add: (value) => queue.add("job", value),
    addMany(jobs) {
      const timestamp = Date.now();
      const optionsOf = (at: number | undefined): object =>
        at === undefined ? {} : { timestamp, delay: at - timestamp };
      return queue.addBulk(jobs.map(({ at, value }) => ({ name: "job", data: value, opts: optionsOf(at) })));
    },
    async work(concurrency, handler) {
      const options = { connection: connection(), concurrency };
      const worker = new bullmq.Worker(name, async ({ data }) => handler(data), options);
      await worker.waitUntilReady();
      return worker;
    },
    remove: () => new Bun.RedisClient(url).send("FLUSHALL", []),
  };
}
