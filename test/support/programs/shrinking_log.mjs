/**
 * A model test for every runtime: `shrinking_log.mjs DIR SEED STEPS`. An owner writes beside real background compaction
 * and retention, and a Kafka client aborts transactions in the same topics. A reader in another process stays open
 * throughout, and backups run meanwhile. The state after each step follows from the seed, so both are compared with it.
 */
import { deepStrictEqual as same, ok } from "node:assert";
import { spawn } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";
import { setImmediate as turn } from "node:timers/promises";
import { checkDatabase, openDatabase, openLog, restoreDatabase, startBroker } from "millrace";
import { abortingClient } from "./aborting_client.mjs";

const [script, base, seed, steps, role] = process.argv.slice(1);
const DATA = `${base}/data`;
const BACKUPS = `${base}/backups`;
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);
const PROPERTIES = {
  "log.cleaner.backoff.ms": 20,
  "log.initial.task.delay.ms": 0,
  "log.retention.check.interval.ms": 20,
  "log.segment.delete.delay.ms": 0,
};
const COMPACTED = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01, "delete.retention.ms": 100 };
const ABORTED = "aborted";

let state = Number(seed);
const below = (bound) => (state = (state * 48_271) % 2_147_483_647) % bound;
const changes = Array.from({ length: Number(steps) }, (_, step) => [
  ...Array.from({ length: 3 }, () => ({ key: KEYS[below(KEYS.length)], value: below(3) === 0 ? null : step })),
  { key: "step", value: step },
]);
const states = [];
for (const records of changes) states.push(applied(states.at(-1), records));

function applied(before, records) {
  const all = { ...before, ...Object.fromEntries(records.map(({ key, value }) => [key, value])) };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== null));
}

const valuesOf = (records) => Array.fromAsync(records, ({ value }) => value);
const range = (from, to) => Array.from({ length: to - from }, (_, at) => from + at);

/** The owner must not write meanwhile. Resolves to the step and the count of finished jobs. */
async function verify(db) {
  const [items, jobs, done] = await Promise.all(["items", "jobs", "done"].map((name) => db.topic(name)));
  const step = (await items.get("step")).value;
  same(applied({}, await Array.fromAsync(items.entries())), states[step]);
  same(applied({}, await Array.fromAsync(items.read())), states[step]);
  const count = (await done.get("count"))?.value ?? 0;
  const queued = await valuesOf(jobs.read());
  same(queued, range(Math.min(count, queued[0] ?? count), step + 1));
  return { step, count, start: jobs.startOffset() };
}

async function read() {
  const db = await openDatabase(DATA, { readOnly: true });
  const items = await db.topic("items");
  const events = await db.topic("events");
  let isOver = false;
  const watch = async () => {
    for (let last = 0; ; await turn()) {
      if (isOver) return;
      const key = KEYS[below(KEYS.length)];
      const before = await items.get("step");
      const found = await items.get(key);
      const after = await items.get("step");
      ok(last <= before.value && before.value <= (last = after.value), "the reader went back");
      const isPossible = states.slice(before.value, last + 1).some((each) => each[key] === found?.value);
      ok(isPossible, `${key} was not ${found?.value} in steps ${before.value} to ${last}`);
    }
  };
  const follow = async () => {
    let last = -1;
    for await (const { value } of events.follow({ onOutOfRange: "earliest" }))
      ok(last < (last = value), `event ${value}`);
  };
  const watching = watch();
  const following = follow();
  for await (const _ of createInterface({ input: process.stdin })) console.log(JSON.stringify(await verify(db)));
  isOver = true;
  await watching;
  await db.close();
  await following;
}

async function open(logger) {
  const db = await openDatabase(DATA, { properties: PROPERTIES, logger });
  const topic = (name, config) => db.topic(name, { config: { "segment.ms": 150, ...config } });
  const items = await topic("items", COMPACTED);
  const done = await topic("done", COMPACTED);
  const jobs = await topic("jobs");
  const events = await topic("events", { "retention.bytes": 20_000 });
  const broker = await startBroker({ dir: DATA, port: 0 });
  const client = await abortingClient(broker.port, "aborting");
  const log = await openLog({ dir: DATA, topic: "items" });
  const close = async () => {
    client.close();
    for (const each of [log, broker, db]) await each.close();
  };
  return { db, items, done, jobs, events, client, log, close, position: await jobs.position("worker") };
}

/** Opens a transaction in each topic that the steps write to, and resolves to the offset of its record in `items`. */
async function beginDoomed({ client, log }) {
  for (const topic of ["items", "jobs", "events"]) await client.send(topic, KEYS[below(KEYS.length)], ABORTED);
  return (await abortedOffsets(log)).at(-1);
}

/** The coordinator writes the markers after its response. */
async function abortLast({ client, events, items, jobs }) {
  const ends = new Map([items, jobs, events].map((topic) => [topic, topic.endOffset()]));
  await client.abort();
  while ([...ends].some(([topic, end]) => topic.endOffset() === end)) await turn();
}

async function abortedOffsets(log) {
  const records = await Array.fromAsync(log.read({ onOutOfRange: "earliest", isolation: "uncommitted" }));
  return records
    .filter(({ value }) => value !== null && new TextDecoder().decode(value) === `"${ABORTED}"`)
    .map(({ offset }) => offset);
}

async function write({ db, events, items, jobs }, step) {
  await db.atomic().append(items, changes[step]).append(jobs, { value: step }).append(events, { value: step }).commit();
}

async function finishJobs({ db, done, jobs, position }) {
  const batch = await Array.fromAsync(jobs.read({ from: position }));
  const value = ((await done.get("count"))?.value ?? 0) + batch.length;
  await db.atomic().append(done, { key: "count", value }).save(position, batch).commit();
}

async function verifyBackup(backup) {
  const dir = `${base}/restored${backup}`;
  await restoreDatabase(BACKUPS, dir, { backup });
  const db = await openDatabase(dir);
  const { count, step } = await verify(db);
  const jobs = await db.topic("jobs");
  same(await valuesOf(jobs.read({ from: await jobs.position("worker") })), range(count, step + 1));
  await db.close();
}

async function own() {
  const seen = new Set();
  const note = (message, fields) => seen.add(`${message}: ${fields?.topic}`);
  const logger = { debug: note, info: note, warn: note, error: note };
  let owner = await open(logger);
  await write(owner, 0);
  const flags = process.versions.deno === undefined ? [] : ["run", "-A"];
  const stdio = ["pipe", "pipe", "inherit"];
  const reader = spawn(process.execPath, [...flags, script, base, seed, steps, "reader"], { stdio });
  const exited = new Promise((resolve) => reader.on("exit", resolve));
  const answers = createInterface({ input: reader.stdout })[Symbol.asyncIterator]();
  const backups = [];
  const aborted = [];
  const ask = () => (reader.stdin.write("\n"), answers.next());
  const compare = async (answer, step) => same(JSON.parse((await answer).value), { ...(await verify(owner.db)), step });
  for (let step = 1; step < changes.length; step++) {
    const isBehindTransaction = below(15) === 0;
    if (isBehindTransaction) aborted.push(await beginDoomed(owner));
    await write(owner, step);
    if (isBehindTransaction) {
      const answer = ask();
      await owner.client.abort();
      await compare(answer, step);
    }
    if (below(4) === 0) {
      await finishJobs(owner);
      if (below(4) === 0) {
        aborted.push(await beginDoomed(owner));
        await abortLast(owner);
      }
      await owner.jobs.deleteBefore(owner.jobs.endOffset());
    }
    if (step % 250 === 0) {
      await backups.at(-1);
      if (step % 500 === 0) owner = await owner.close().then(() => open(logger));
      backups.push(owner.db.backup(BACKUPS));
    }
    if (step === 1 || below(20) === 0) await compare(ask(), step);
  }
  reader.stdin.end();
  same(await exited, 0);
  const left = await abortedOffsets(owner.log);
  const compacted = aborted.filter((offset) => offset !== undefined && !left.includes(offset));
  ok(compacted.length > 0, `none of ${aborted.length} aborted records was compacted`);
  await owner.close();
  for (const { id } of await Promise.all(backups)) await verifyBackup(id);
  same(
    (await checkDatabase(DATA)).filter(({ severity }) => severity === "error"),
    [],
  );
  for (const event of ["log compacted: items", "old segments deleted: events"]) ok(seen.has(event), event);
  console.log(`${backups.length} backups agree`);
}

await (role === "reader" ? read() : own());
