/**
 * One scenario for every JavaScript client: codecs, commits, a rebalance under load, transactions, admin. A
 * client is described by an adapter; its cases are printed as lines (case_lines.ts).
 *
 *   bun kafkajs.ts --bootstrap HOST:PORT [--names FILE] [--list]
 */
import { readFileSync } from "node:fs";

export const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"] as const;
export type Codec = (typeof CODECS)[number];

/** A record as far as all clients agree on it. Offsets are small here. */
export interface Received {
  readonly partition: number;
  readonly offset: number;
  readonly value: string;
}

/** One consumer in a group: it is given each record, and commits behind it when `take` is done. */
export interface Member {
  /** Leaves the group. What was taken has been committed, unless a rebalance came in between. */
  leave(): Promise<void>;
}

export interface TransactionHandle {
  send(topic: string, partition: number, values: readonly string[]): Promise<void>;
  commit(): Promise<void>;
  abort(): Promise<void>;
}

export interface TransactionalProducer {
  begin(): Promise<TransactionHandle>;
  close(): Promise<void>;
}

export interface GroupState {
  readonly state: string;
  readonly members: number;
}

/** What the scenario needs of a client. */
export interface ClientAdapter {
  readonly name: string;
  readonly codecs: readonly Codec[];
  connect(address: string): Promise<void>;
  close(): Promise<void>;
  createTopic(topic: string, partitions: number): Promise<void>;
  deleteTopic(topic: string): Promise<void>;
  listTopics(): Promise<string[]>;
  /** Sends in order, with acks=all, and gives the offset of the first. */
  send(topic: string, partition: number, values: readonly string[], codec: Codec): Promise<void>;
  endOffset(topic: string, partition: number): Promise<number>;
  /** `protocol` "consumer" is asked for only of clients that know it. */
  join(groupId: string, topic: string, options: JoinOptions): Promise<Member>;
  readonly protocols: readonly ("classic" | "consumer")[];
  /** False: its reader keeps one aborted range a producer in mind, and shows records of the others. */
  readonly tellsAbortsApart: boolean;
  transactional(id: string): Promise<TransactionalProducer>;
  /** Consumes `topic`, sends each value with a prefix to `output`, offsets in the same transaction. */
  transform: ((id: string, topic: string, output: string, count: number) => Promise<void>) | null;
  describeGroup(groupId: string): Promise<GroupState>;
  listGroups(): Promise<string[]>;
  deleteGroup(groupId: string): Promise<void>;
  /** By partition; -1 where nothing is committed. */
  committed(groupId: string, topic: string, partitions: number): Promise<number[]>;
  /** Further admin calls, each a case of its own. */
  readonly admin: Readonly<Record<string, (topic: string) => Promise<void>>>;
}

export interface JoinOptions {
  readonly protocol: "classic" | "consumer";
  readonly readCommitted: boolean;
  readonly take: (record: Received) => void;
}

const PARTITIONS = 6;
const CASE_TIMEOUT_MS = 120_000;

/** Thrown by an adapter for what its client was built without. */
export class Skipped extends Error {}

/** As Promise.withResolvers, which older Nodes lack. */
export function deferred(): { promise: Promise<void>; resolve: () => void; reject: (error: unknown) => void } {
  let [resolve, reject]: [() => void, (error: unknown) => void] = [() => {}, () => {}];
  const promise = new Promise<void>((yes, no) => {
    [resolve, reject] = [yes, no];
  });
  return { promise, resolve, reject };
}

export function check(holds: boolean, what: string): asserts holds {
  if (!holds) throw new Error(what);
}

export function equal(actual: unknown, expected: unknown, what: string): void {
  const [found, wanted] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (found !== wanted) throw new Error(`${what}: expected ${wanted.slice(0, 200)}, found ${found?.slice(0, 200)}`);
}

export async function until(what: string, timeoutMs: number, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`not in ${timeoutMs} ms: ${what}`);
    await pause(20);
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** The error that `body` must end with. */
export async function fails(what: string, body: () => Promise<unknown>): Promise<Error> {
  try {
    await body();
  } catch (error) {
    return error as Error;
  }
  throw new Error(`${what} succeeded`);
}

type Case = (topic: string) => Promise<void>;

function casesOf(client: ClientAdapter): Map<string, Case> {
  const cases = new Map<string, Case>();
  const add = (name: string, body: Case): void => void cases.set(`${client.name}/${name}`, body);
  for (const codec of client.codecs) add(`codec-${codec}`, (topic) => roundTrip(client, topic, codec));
  for (const protocol of client.protocols) {
    add(`commits-${protocol}`, (topic) => commits(client, topic, protocol));
    add(`rebalance-under-load-${protocol}`, (topic) => rebalance(client, topic, protocol));
    add(`group-admin-${protocol}`, (topic) => groupAdmin(client, topic, protocol));
  }
  add("transactions", (topic) => transactions(client, topic));
  add("transactions-fencing", (topic) => fencing(client, topic));
  const { transform } = client;
  if (transform !== null) add("consume-transform-produce", (topic) => transformed(client, topic, transform));
  add("topic-admin", (topic) => topicAdmin(client, topic));
  for (const [name, body] of Object.entries(client.admin)) add(`admin-${name}`, body);
  return cases;
}

/** Reads with a group of its own until `count` records came. */
async function readAll(client: ClientAdapter, topic: string, count: number, readCommitted: boolean): Promise<Received[]> {
  const records: Received[] = [];
  const groupId = `${topic}-reader-${records.length}-${Math.floor(performance.now())}`;
  const member = await client.join(groupId, topic, {
    protocol: "classic",
    readCommitted,
    take: (record) => void records.push(record),
  });
  try {
    await until(`${count} records of ${topic}, found ${records.length}`, 30_000, () => records.length >= count);
    await pause(200);
  } finally {
    await member.leave();
  }
  equal(records.length, count, `records of ${topic}`);
  return records.sort((one, other) => one.partition - other.partition || one.offset - other.offset);
}

async function roundTrip(client: ClientAdapter, topic: string, codec: Codec): Promise<void> {
  await client.createTopic(topic, 1);
  const values = Array.from({ length: 500 }, (_, index) => `${codec} grüße ${index} `.padEnd(200, "abcdef "));
  await client.send(topic, 0, values.slice(0, 1), codec);
  await client.send(topic, 0, values.slice(1), codec);
  const read = await readAll(client, topic, values.length, true);
  equal(read.map((record) => record.value), values, "values");
  equal(read.map((record) => record.offset), values.map((_, index) => index), "offsets");
}

async function commits(client: ClientAdapter, topic: string, protocol: JoinOptions["protocol"]): Promise<void> {
  await client.createTopic(topic, 1);
  const groupId = `${topic}-group`;
  const values = Array.from({ length: 60 }, (_, index) => `v${index}`);
  await client.send(topic, 0, values.slice(0, 40), "none");
  equal(await client.committed(groupId, topic, 1), [-1], "before anything is committed");
  const taken: string[] = [];
  const options: JoinOptions = { protocol, readCommitted: true, take: (record) => void taken.push(record.value) };
  const first = await client.join(groupId, topic, options);
  await until("the first 40", 30_000, () => taken.length === 40);
  await until("their commit", 10_000, async () => (await client.committed(groupId, topic, 1))[0] === 40);
  await first.leave();
  await client.send(topic, 0, values.slice(40), "none");
  const second = await client.join(groupId, topic, options);
  await until("the rest", 30_000, () => taken.length >= 60);
  await until("its commit", 10_000, async () => (await client.committed(groupId, topic, 1))[0] === 60);
  await second.leave();
  equal(taken, values, "each record once, in order");
}

/** Members come and go while records flow: all are taken, and the commits end where the log does. */
async function rebalance(client: ClientAdapter, topic: string, protocol: JoinOptions["protocol"]): Promise<void> {
  await client.createTopic(topic, PARTITIONS);
  const groupId = `${topic}-group`;
  const taken = new Map<string, number>();
  const join = (): Promise<Member> => client.join(groupId, topic, {
    protocol,
    readCommitted: true,
    take: ({ value }) => void taken.set(value, (taken.get(value) ?? 0) + 1),
  });
  const members = [await join()];
  let producing = true;
  let sent = 0;
  const producer = (async () => {
    while (producing) {
      const values = Array.from({ length: 10 }, (_, index) => `m${sent + index}`);
      await client.send(topic, (sent / 10) % PARTITIONS, values, "none");
      sent += 10;
      await pause(15);
    }
  })();
  const progress = async (more: number): Promise<void> => {
    const goal = taken.size + more;
    await until(`${goal} records taken, found ${taken.size}`, 40_000, () => taken.size >= goal);
  };
  try {
    for (let round = 0; round < 2; round++) {
      await progress(100);
      members.push(await join());
      await progress(150);
      await members.shift()!.leave();
    }
    members.push(await join());
    await progress(100);
  } finally {
    producing = false;
    await producer;
  }
  await until("all records taken", 40_000, () => taken.size === sent);
  const ends = await Promise.all(Array.from({ length: PARTITIONS }, (_, partition) => client.endOffset(topic, partition)));
  const read = (): Promise<number[]> => client.committed(groupId, topic, PARTITIONS);
  await until("commits at the end of the log", 20_000, async () => JSON.stringify(await read()) === JSON.stringify(ends));
  for (const member of members) await member.leave();
  const expected = Array.from({ length: sent }, (_, index) => `m${index}`);
  equal(expected.filter((value) => !taken.has(value)), [], "records that nobody took");
}

async function groupAdmin(client: ClientAdapter, topic: string, protocol: JoinOptions["protocol"]): Promise<void> {
  await client.createTopic(topic, 2);
  const groupId = `${topic}-group`;
  await client.send(topic, 0, ["a", "b"], "none");
  let taken = 0;
  const member = await client.join(groupId, topic, { protocol, readCommitted: true, take: () => void taken++ });
  await until("two records", 30_000, () => taken === 2);
  await until("a stable group of one", 15_000, async () => {
    const { state, members } = await client.describeGroup(groupId);
    return /^stable$/i.test(state) && members === 1;
  });
  check((await client.listGroups()).includes(groupId), "the group is listed");
  await fails("deleting a group with a member", () => client.deleteGroup(groupId));
  await member.leave();
  await until("an empty group", 15_000, async () => /^empty$/i.test((await client.describeGroup(groupId)).state));
  await client.deleteGroup(groupId);
  check(!(await client.listGroups()).includes(groupId), "the deleted group is not listed");
}

async function transactions(client: ClientAdapter, topic: string): Promise<void> {
  await client.createTopic(topic, 2);
  const producer = await client.transactional(`${topic}-id`);
  const expected: string[] = [];
  for (let round = 0; round < 12; round++) {
    const transaction = await producer.begin();
    await transaction.send(topic, 0, [`${round}-a`, `${round}-b`]);
    await transaction.send(topic, 1, [`${round}-c`]);
    if (client.tellsAbortsApart ? round % 3 === 1 : round === 4) {
      await transaction.abort();
    } else {
      await transaction.commit();
      expected.push(`${round}-a`, `${round}-b`, `${round}-c`);
    }
  }
  await producer.close();
  const committed = await readAll(client, topic, expected.length, true);
  equal(committed.map(({ value }) => value).sort(), [...expected].sort(), "what is committed");
  await readAll(client, topic, 36, false);
}

/** A second producer of the same id ends the first one's transaction; the first is told. */
async function fencing(client: ClientAdapter, topic: string): Promise<void> {
  await client.createTopic(topic, 1);
  const first = await client.transactional(`${topic}-id`);
  const lost = await first.begin();
  await lost.send(topic, 0, ["zombie"]);
  const second = await client.transactional(`${topic}-id`);
  const kept = await second.begin();
  await kept.send(topic, 0, ["kept"]);
  await kept.commit();
  await fails("a commit of the producer that was fenced", () => lost.commit());
  await first.close().catch(() => {});
  await second.close();
  const committed = await readAll(client, topic, 1, true);
  equal(committed.map(({ value }) => value), ["kept"], "what is committed");
}

async function transformed(
  client: ClientAdapter,
  topic: string,
  transform: NonNullable<ClientAdapter["transform"]>,
): Promise<void> {
  const output = `${topic}-out`;
  await client.createTopic(topic, 1);
  await client.createTopic(output, 1);
  const values = Array.from({ length: 50 }, (_, index) => `v${index}`);
  await client.send(topic, 0, values, "none");
  await transform(`${topic}-id`, topic, output, values.length);
  const read = await readAll(client, output, values.length, true);
  equal(read.map(({ value }) => value), values.map((value) => `out ${value}`), "results, each once");
  equal(await client.committed(`${topic}-id-group`, topic, 1), [values.length], "offsets of the transactions");
}

async function topicAdmin(client: ClientAdapter, topic: string): Promise<void> {
  await client.createTopic(topic, 3);
  await until("the topic is listed", 10_000, async () => (await client.listTopics()).includes(topic));
  await fails("a second creation", () => client.createTopic(topic, 3));
  await client.send(topic, 2, ["a", "b", "c"], "none");
  equal(await client.endOffset(topic, 2), 3, "end offset");
  equal(await client.endOffset(topic, 0), 0, "end offset of another partition");
  await client.deleteTopic(topic);
  await until("the topic is gone", 10_000, async () => !(await client.listTopics()).includes(topic));
}

async function runCase(name: string, body: Case): Promise<void> {
  const begunMs = performance.now();
  const topic = `${name.replace(/[^A-Za-z0-9]+/g, "-")}-${process.pid}`;
  let verdict = "pass";
  let reason = "";
  try {
    const late = pause(CASE_TIMEOUT_MS).then(() => {
      throw new Error(`not done in ${CASE_TIMEOUT_MS / 1_000} s`);
    });
    await Promise.race([body(topic), late]);
  } catch (error) {
    verdict = error instanceof Skipped ? "skip" : "fail";
    console.error(`-- ${name}`, error);
    reason = String(error instanceof Error ? error.message : error).replaceAll(/\s+/g, " ").slice(0, 400);
  }
  console.log(`case ${name} ${verdict} ${Math.round(performance.now() - begunMs)} ${reason}`.trimEnd());
}

/** The program: see the head of this file. */
export async function runScenario(client: ClientAdapter): Promise<void> {
  const args = process.argv.slice(2);
  const value = (flag: string): string | undefined =>
    args.includes(flag) ? args[args.indexOf(flag) + 1] : undefined;
  const cases = casesOf(client);
  if (args.includes("--list")) {
    for (const name of cases.keys()) console.log(name);
    return;
  }
  const names = value("--names");
  const wanted = names === undefined ? null : new Set(readFileSync(names, "utf8").split("\n"));
  await client.connect(value("--bootstrap")!);
  for (const [name, body] of cases) {
    if (wanted === null || wanted.has(name)) await runCase(name, body);
  }
  await Promise.race([client.close(), pause(5_000)]);
  // A client may keep timers or connections of a case that failed.
  process.exit(0);
}
