/** What a job queue does, wherever its database is. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import type { Connection, Job, Queue, QueueCounts } from "../../../engine/embed/index.ts";
import { until } from "../programs/until.ts";

export interface QueuePlace extends AsyncDisposable {
  open(): Promise<Connection>;
}

export const range = (count: number) => Array.from({ length: count }, (_, at) => at);
export const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => "nothing",
    (error: { code?: string }) => error.code ?? String(error),
  );
export const untilAborted = (signal: AbortSignal) =>
  new Promise<void>((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", () => resolve())));

export function untilCounts<Value>(queue: Queue<Value>, some: Partial<QueueCounts> = {}) {
  const wanted = { waiting: 0, delayed: 0, running: 0, dead: 0, ...some };
  return until(JSON.stringify(wanted), async () => Bun.deepEquals(await queue.counts(), wanted));
}

export function describeQueue(name: string, start: () => QueuePlace | Promise<QueuePlace>): void {
  describe(name, () => {
    let place: QueuePlace;
    let db: Connection;
    let count = 0;
    const newQueue = <Value = number>(options = {}) => db.queue<Value>(`q${count++}`, options);
    beforeAll(async () => void (place = await start()), 60_000);
    beforeEach(async () => void (db = await place.open()));
    afterEach(() => db.close());
    afterAll(() => place[Symbol.asyncDispose](), 60_000);

    test("jobs that were added before the first worker run in order, with their IDs and headers", async () => {
      const queue = await newQueue<unknown>();
      const ids = [
        await queue.add([1, "é"], { headers: { trace: "t" } }),
        ...(await queue.addMany([{ value: null }, { value: 3, id: "third" }])),
      ];
      expect(await queue.counts()).toEqual({ waiting: 3, delayed: 0, running: 0, dead: 0 });
      const seen: unknown[] = [];
      await queue.work(({ attempt, headers, id, value }) => seen.push({ attempt, headers, id, value }));
      await untilCounts(queue);
      expect(seen).toEqual([
        { id: ids[0], value: [1, "é"], headers: { trace: "t" }, attempt: 1 },
        { id: ids[1], value: null, headers: {}, attempt: 1 },
        { id: "third", value: 3, headers: {}, attempt: 1 },
      ]);
    });

    test("workers share the jobs of all partitions, each up to its concurrency", async () => {
      const queue = await newQueue({ partitions: 3 });
      await using other = await place.open();
      const gate = Promise.withResolvers<void>();
      const started = [[] as number[], [] as number[]];
      for (const [at, each] of [queue, await other.queue<number>(queue.name)].entries()) {
        await each.work(({ value }) => (started[at]!.push(value), gate.promise), { concurrency: 3 });
      }
      await Promise.all(range(300).map((value) => queue.add(value)));
      await until("both are busy", () => started.every(({ length }) => length >= 3));
      await untilCounts(queue, { running: 6, waiting: 294 });
      expect(started.map(({ length }) => length)).toEqual([3, 3]);
      gate.resolve();
      await untilCounts(queue);
      expect(started.flat().sort((one, next) => one - next)).toEqual(range(300));
    });

    test("a repeated ID is harmless: at once, in one call, in an atomic write, and after the job is done", async () => {
      const queue = await newQueue();
      const orders = await db.topic(`t${count++}`);
      expect(await Promise.all(range(5).map((value) => queue.add(value, { id: "a" })))).toEqual(Array(5).fill("a"));
      expect(await queue.addMany(["a", "b", "b"].map((id, at) => ({ id, value: 10 + at })))).toEqual(["a", "b", "b"]);
      const seen: number[] = [];
      await queue.work(({ value }) => seen.push(value));
      await untilCounts(queue);
      const write = db.atomic().add(queue, 20, { id: "a" }).append(orders, { value: 1 }).add(queue, 21, { id: "c" });
      expect(await write.commit()).toMatchObject([{ topic: orders.name }]);
      await untilCounts(queue);
      expect(seen).toEqual([0, 11, 21]);
    });

    test("a job of an atomic write whose condition fails is not added", async () => {
      const queue = await newQueue();
      const orders = await db.topic(`t${count++}`);
      const place = (id: string) =>
        db.atomic().append(orders, { key: "k", value: 1 }, { ifLastOffset: null }).add(queue, 1, { id }).commit();
      expect([await codeOf(place("a")), await codeOf(place("b"))]).toEqual(["nothing", "CONFLICT"]);
      expect((await queue.counts()).waiting).toBe(1);
      await queue.add(2, { id: "b" });
      expect((await queue.counts()).waiting).toBe(2);
    });

    test("a delayed job never runs early, and holds up no other", async () => {
      const queue = await newQueue();
      const early: number[] = [];
      const seen: number[] = [];
      await queue.work(({ value }) => (Date.now() < value ? early : seen).push(value));
      await queue.add(Date.now() + 3_600_000, { delay: 3_600_000 });
      const times = [300, 100, 200, -5].map((ms) => Date.now() + ms);
      await queue.addMany(times.map((at) => ({ value: at, at: new Date(at) })));
      await until("four have run", () => seen.length + early.length === 4);
      await untilCounts(queue, { delayed: 1 });
      expect([early, seen]).toEqual([[], times.toSorted((one, other) => one - other)]);
    });

    test("a job that keeps failing is dead with its value, headers and error, and can be retried or dropped", async () => {
      const queue = await newQueue();
      const attempts: string[] = [];
      let isBroken = true;
      const handler = ({ attempt, id }: Job<number>) => {
        attempts.push(`${id} ${attempt}`);
        if (isBroken) throw new RangeError(`attempt ${attempt}`);
      };
      await queue.work(handler, { attempts: 3, backoff: { delay: 10 } });
      const plain = await queue.add(1, { headers: { h: "v" } });
      await queue.add(2, { id: "a/b" });
      await queue.add(3, { id: "a" });
      await untilCounts(queue, { dead: 3 });
      expect(attempts.filter((text) => text.startsWith(plain))).toEqual([1, 2, 3].map((at) => `${plain} ${at}`));
      const error = expect.stringContaining("RangeError: attempt 3");
      expect(await Array.fromAsync(queue.dead({ id: plain }))).toMatchObject([
        { id: plain, value: 1, headers: { h: "v" }, attempts: 3, error },
      ]);
      expect([await queue.dropDead({ id: "a" }), await queue.dropDead({ id: "a" })]).toEqual([1, 0]);
      expect(await codeOf(queue.dropDead({ id: undefined! }))).toBe("USAGE");
      isBroken = false;
      attempts.length = 0;
      expect(await queue.retryDead({ all: true })).toBe(2);
      await untilCounts(queue);
      expect(attempts.sort()).toEqual([`${plain} 1`, "a/b 1"]);
    });

    test("a record that any producer has appended is a job, and is dead at once if it cannot be decoded", async () => {
      const queue = await newQueue();
      const raw = await db.topic(queue.topic, { values: "text" });
      await raw.append(["not json", "7"].map((value) => ({ key: "k", value })));
      const seen: number[] = [];
      await queue.work(({ value }) => seen.push(value));
      await untilCounts(queue, { dead: 1 });
      const [dead] = await Array.fromAsync(queue.dead());
      expect([seen, dead!.value, Buffer.from(dead!.bytes!).toString()]).toEqual([[7], undefined, "not json"]);
      expect(dead!.error).toContain("cannot be decoded");
    });

    test("a retry has the stored bytes, and a dead job the cause of its error", async () => {
      const queue = await db.queue(`q${count++}`, { values: "bytes" });
      const seen: number[][] = [];
      const handler = ({ value }: Job<Uint8Array>) => {
        seen.push([...value]);
        value.fill(0);
        throw new Error("outer", { cause: new Error("inner") });
      };
      await queue.work(handler, { attempts: 2, backoff: { delay: 0 } });
      await queue.add(Uint8Array.of(1, 2));
      await untilCounts(queue, { dead: 1 });
      expect(seen.join(" ")).toBe("1,2 1,2");
      expect((await Array.fromAsync(queue.dead()))[0]!.error).toMatch(/^Error: outer.*Error: inner/s);
    });

    test("jobs with one due time keep their order, and none can commit after its handler has resolved", async () => {
      const queue = await newQueue();
      const at = Date.now() + 200;
      await queue.addMany(range(100).map((value) => ({ value, at })));
      const jobs: Job<number>[] = [];
      await queue.work((job) => jobs.push(job));
      await until("all have run", () => jobs.length === 100);
      expect(jobs.map(({ value }) => value)).toEqual(range(100));
      expect(await codeOf(jobs[0]!.atomic().add(queue, 1).commit())).toBe("INVALID_RECORD_STATE");
    });

    test("a delayed job that its topic refuses is dead, and holds up no other", async () => {
      const queue = await newQueue<string>();
      await db.topic(queue.topic, { config: { "max.message.bytes": 10_000 } });
      await queue.addMany(["x".repeat(50_000), "small"].map((value) => ({ value, delay: 50 })));
      await untilCounts(queue, { waiting: 1, dead: 1 });
    });

    test("the largest job survives a delay, a retry and its death", async () => {
      const queue = await db.queue(`q${count++}`, { values: "bytes" });
      const value = new Uint8Array(1 << 20).fill(7);
      expect(await codeOf(queue.add(new Uint8Array(value.length + 1)))).toBe("USAGE");
      await queue.add(value, { delay: 1, id: "x".repeat(1_024) });
      await queue.work(() => Promise.reject("e".repeat(100_000)), { attempts: 2, backoff: { delay: 1 } });
      await untilCounts(queue, { dead: 1 });
      expect(Buffer.compare((await Array.fromAsync(queue.dead()))[0]!.value!, value)).toBe(0);
    });

    test("one slow job holds up no other, although more follow than a partition has locks", async () => {
      const queue = await newQueue();
      const gate = Promise.withResolvers<void>();
      let done = 0;
      await queue.work(({ value }) => (value === -1 ? gate.promise : done++), { concurrency: 2 });
      await queue.add(-1);
      for (const _ of range(25)) await queue.addMany(range(1_000).map((value) => ({ value })));
      await untilCounts(queue, { running: 1 });
      expect(done).toBe(25_000);
      gate.resolve();
    });

    test("a handler's writes take effect once, although two workers run the job and both commit", async () => {
      const queue = await newQueue();
      const results = await db.topic<string>(`t${count++}`);
      await queue.add(1);
      const outcomes: string[] = [];
      const gate = Promise.withResolvers<void>();
      let running = 0;
      const handler = (name: string) => async (job: Job<number>) => {
        running++;
        await gate.promise;
        outcomes.push(await codeOf(job.atomic().append(results, { value: name }).commit()));
      };
      const first = await queue.work(handler("first"), { closeTimeout: 0 });
      await until("the first runs", () => running === 1);
      await first.close();
      await queue.work(handler("second"));
      await until("the second runs", () => running === 2);
      gate.resolve();
      await until("both have ended", () => outcomes.length === 2);
      await untilCounts(queue);
      expect(outcomes.sort()).toEqual(["INVALID_RECORD_STATE", "nothing"]);
      expect(await Array.fromAsync(results.read())).toHaveLength(1);
    });

    test("a commit finishes its job even if the handler then throws, and its own conflicts are its own", async () => {
      const queue = await newQueue();
      const results = await db.topic(`t${count++}`);
      const codes: string[] = [];
      await queue.work(async (job) => {
        const write = (ifLastOffset: number | null) =>
          job.atomic().append(results, { key: "k", value: 1 }, { ifLastOffset }).commit();
        codes.push(await codeOf(write(5)), await codeOf(write(null)));
        throw new Error("too late");
      });
      await queue.add(1);
      await until("it has run", () => codes.length > 0);
      await untilCounts(queue);
      expect(codes).toEqual(["CONFLICT", "nothing"]);
    });

    test("closing the database waits for running jobs, which can still write, and leaves the others", async () => {
      const queue = await newQueue();
      await using other = await place.open();
      const theirs = await other.queue<number>(queue.name);
      const gate = Promise.withResolvers<void>();
      await theirs.work((job) => gate.promise.then(() => job.atomic().add(theirs, 9, { delay: 60_000 }).commit()));
      await queue.addMany([{ value: 1 }, { value: 2 }]);
      await untilCounts(queue, { running: 1, waiting: 1 });
      const closing = other.close();
      gate.resolve();
      await closing;
      expect(await queue.counts()).toEqual({ waiting: 1, delayed: 1, running: 0, dead: 0 });
    });

    test("after closeTimeout the signal fires, and the job returns without a failed attempt", async () => {
      const queue = await newQueue();
      const reasons: string[] = [];
      const handler = ({ signal }: Job<number>) => untilAborted(signal).then(() => reasons.push(signal.reason.message));
      const worker = await queue.work(handler, { closeTimeout: 20 });
      await queue.add(1);
      await untilCounts(queue, { running: 1 });
      await worker.close();
      await worker.closed;
      expect(reasons).toEqual([expect.stringContaining("the worker is closed")]);
      const attempts: number[] = [];
      await queue.work(({ attempt }) => attempts.push(attempt));
      await untilCounts(queue);
      expect(attempts).toEqual([1]);
    });

    test("a deleted queue ends its workers with an error, and starts empty again", async () => {
      const queue = await newQueue();
      await queue.add(1, { id: "a", delay: 60_000 });
      const ended = codeOf((await queue.work(() => {})).closed);
      expect([await db.deleteQueue(queue.name), await db.deleteQueue(queue.name)]).toEqual([true, false]);
      expect(await ended).toBe("UNKNOWN_TOPIC_OR_PARTITION");
      const again = await db.queue<number>(queue.name);
      const seen: number[] = [];
      await again.add(2, { id: "a" });
      await again.work(({ value }) => seen.push(value));
      await untilCounts(again);
      expect(seen).toEqual([2]);
    }, 30_000);
  });
}
