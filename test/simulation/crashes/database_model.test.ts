/** Random concurrent writes, deletions and compactions of a database, between kills, power cuts and full disks. */
import { afterAll, expect, test } from "bun:test";
import { KafkaError } from "../../../engine/core/model/errors.ts";
import type { Database, Topic } from "../../../engine/embed/database/api.ts";
import { Chance } from "../../support/chance.ts";
import { simulatedDisk } from "../../support/log_harness.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { withDatabase } from "../../support/simulated_database.ts";
import { afterKill } from "../../support/store_harness.ts";
import { ConflictError } from "../../../engine/database/conflict_error.ts";
import { sampled } from "../../support/runner/form.ts";

const FIRST_SEED = Number(process.env["MILLRACE_SEED"] ?? 1);
const SEEDS = Array.from({ length: Number(process.env["MILLRACE_ROUNDS"] ?? 6) }, (_, at) => FIRST_SEED + at);
const LIVES = 8;
const STEPS = 8;
const WRITES_MAX = LIVES * STEPS * 6;

/** Its number is the value of all its records. An atomic one also goes to `latest` and `queue`, and moves the position. */
interface Write {
  readonly keys: readonly string[];
  readonly isAtomic: boolean;
  readonly isTombstone: boolean;
  outcome: "unknown" | "committed" | "absent";
}

interface Model {
  readonly writes: Write[];
  /** Of `queue`: the writes below the first number are deleted, and those below the second may be. */
  deleted: [number, number];
}

const reached = new Set<string>();
const PATHS = [
  "millrace.journal/0",
  "__transaction_state-0/",
  "millrace.keys-",
  "queue-0/.*cleaned",
  "latest-0/.*cleaned",
];
afterAll(() => expect(PATHS.filter((path) => !reached.has(path))).toEqual([]));

async function topicsOf(db: Database) {
  const config = { "segment.bytes": 1 << 20 };
  const input = await db.topic("input");
  if (input.endOffset() === 0) await input.append(Array.from({ length: WRITES_MAX }, () => ({ value: 0 })));
  return {
    events: await db.topic<number>("events", { partitions: 2, config }),
    latest: await db.topic<number | null>("latest", { config: { "cleanup.policy": "compact" } }),
    queue: await db.topic<number>("queue", { config }),
    position: await input.position("worker"),
  };
}

type Topics = Awaited<ReturnType<typeof topicsOf>>;

async function write(db: Database, topics: Topics, { writes }: Model, chance: Chance): Promise<void> {
  const keys = Array.from({ length: chance.is(0.04) ? 4_000 : chance.one([1, 1, 5]) }, () => `k${chance.below(300)}`);
  const planned: Write = { keys, isAtomic: chance.is(0.7), isTombstone: chance.is(0.2), outcome: "unknown" };
  const value = writes.push(planned) - 1;
  const events = keys.map((key) => ({ key, value }));
  // Two of the largest exceed a segment, so that the coordinator commits them.
  const message = {
    key: `m${value}`,
    value,
    headers: { padding: "x".repeat(chance.is(0.1) ? chance.one([2e5, 6e5]) : 700) },
  };
  await (planned.isAtomic
    ? db
        .atomic()
        .append(topics.events, events)
        .append(topics.latest, { key: `k${value % 9}`, value: planned.isTombstone ? null : value })
        .append(topics.queue, [message, message])
        .save(topics.position, { topic: "input", partition: 0, offset: value })
        .commit()
    : topics.events.append(events));
  planned.outcome = "committed";
}

async function drain({ queue }: Topics, model: Model): Promise<void> {
  const [last] = await Array.fromAsync(queue.read({ last: 1 }));
  if (last === undefined) return;
  model.deleted[1] = last.value + 1;
  await queue.deleteBefore(last.offset + 1);
  model.deleted[0] = last.value + 1;
  await queue.cleanUp();
}

async function verify({ events, latest, position, queue }: Topics, model: Model, chance: Chance): Promise<void> {
  const found = Map.groupBy(await verifyIndex(events, chance), ({ value }) => value);
  model.writes.forEach((each, id) => {
    if (each.outcome === "unknown") each.outcome = found.has(id) ? "committed" : "absent";
    const keys = (found.get(id) ?? []).map(({ key }) => key);
    expect(keys.sort().join(), `write ${id}`).toBe(each.outcome === "committed" ? each.keys.toSorted().join() : "");
  });
  const atomic = model.writes.flatMap(({ isAtomic, outcome }, id) => (isAtomic && outcome === "committed" ? id : []));
  expect(position.offsets).toEqual([(atomic.at(-1) ?? -1) + 1]);
  const queued = (await verifyIndex(queue, chance)).map(({ value }) => value);
  const start = queued[0]! < model.deleted[1] ? Math.max(model.deleted[0], queued[0]!) : model.deleted[1];
  expect(queued).toEqual(atomic.flatMap((id) => (id < start ? [] : [id, id])));
  model.deleted = [start, start];
  expect(new Map((await verifyIndex(latest, chance)).map(({ key, value }) => [key, value]))).toEqual(
    new Map(atomic.map((id) => [`k${id % 9}`, model.writes[id]!.isTombstone ? null : id])),
  );
}

/** Compares the key index with a replay, and returns that. */
async function verifyIndex<Value>(topic: Topic<Value>, chance: Chance) {
  const records = await Array.fromAsync(topic.read());
  const byKey = Map.groupBy(records, ({ key }) => key!);
  const existing = [...byKey.keys()].filter((key) => byKey.get(key)!.at(-1)!.value !== null).sort();
  expect(await Array.fromAsync(topic.keys())).toEqual(existing);
  expect(await Array.fromAsync(topic.keys({ reverse: true }))).toEqual(existing.toReversed());
  for (const [key, history] of [...byKey].filter(() => chance.is(10 / byKey.size))) {
    expect((await topic.get(key))?.offset).toBe(existing.includes(key) ? history.at(-1)!.offset : undefined);
    expect(await Array.fromAsync(topic.read({ key }))).toEqual(history);
    expect(await Array.fromAsync(topic.read({ key, reverse: true }))).toEqual(history.toReversed());
  }
  return records;
}

function crash(disk: SimulatedDisk, chance: Chance): SimulatedDisk {
  if (chance.is(0.3)) return afterKill(disk);
  const share = chance.one([0, 0.5, 0.95]);
  return disk.crash({ sector: () => chance.is(share), size: () => chance.is(share), name: () => chance.is(share) });
}

/** Returns the disk and the model as they were at a random point of this life, or after its close. */
async function live(disk: SimulatedDisk, model: Model, chance: Chance): Promise<[SimulatedDisk, Model]> {
  let cut: [SimulatedDisk, Model] | null = null;
  await withDatabase(disk, async (db) => {
    const topics = await topicsOf(db);
    await verify(topics, model, chance);
    if (chance.is(0.3)) disk.useThreads();
    const cutAt = disk.points + chance.below(500);
    const fullAt = chance.is(0.3) ? disk.points + chance.below(200) : Infinity;
    disk.plan = ({ index, kind, path }) => {
      if (index === cutAt) cut = [crash(disk, chance), structuredClone(model)];
      for (const pattern of PATHS) if (path.match(pattern) !== null) reached.add(pattern);
      return index >= fullAt && index < fullAt + 10 && (kind === "allocate" || kind === "write") ? "ENOSPC" : "go";
    };
    for (let step = 0; step < STEPS && cut === null; step++) {
      const work = Array.from({ length: chance.one([1, 2, 6]) }, async () => {
        for (let delay = chance.one([0, chance.below(60)]); delay > 0; delay--) await null;
        await write(db, topics, model, chance);
      });
      if (chance.is(0.2)) work.push(drain(topics, model));
      if (chance.is(0.2)) work.push(topics.latest.cleanUp());
      for (const outcome of await Promise.allSettled(work)) {
        if (outcome.status === "fulfilled") continue;
        // A save that is queued behind a failed one conflicts: the position is not where that would have left it.
        const isOfFullDisk = outcome.reason instanceof KafkaError || outcome.reason instanceof ConflictError;
        if (disk.points <= fullAt || !isOfFullDisk) throw outcome.reason;
      }
    }
    if (fullAt === Infinity && chance.is(0.3)) await verify(topics, model, chance);
  });
  return cut ?? [afterKill(disk), model];
}

test.each(sampled(SEEDS))(
  "seed %d",
  async (seed) => {
    const chance = new Chance(seed);
    let state: [SimulatedDisk, Model] = [simulatedDisk(), { writes: [], deleted: [0, 0] }];
    for (let life = 0; life < LIVES; life++) state = await live(...state, chance);
  },
  300_000,
);
