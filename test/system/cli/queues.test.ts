/** `millrace queues`. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { connect, openDatabase } from "../../../engine/embed/index.ts";
import type { Connection, Queue } from "../../../engine/embed/index.ts";
import { TRUST, credentials } from "../../support/broker/secured.ts";
import { servingWorld } from "../../support/broker/serving.ts";
import { certificatePath } from "../../support/certificates.ts";
import { cliWorld, millrace, printed } from "../../support/cli/harness.ts";
import { newDirectory, nodes } from "../../support/connection/places.ts";
import { untilAborted, untilCounts } from "../../support/connection/queue_contract.ts";
import { until } from "../../support/programs/until.ts";

const world = cliWorld();
const serving = servingWorld();
const open = () => connect(`kafka://${world.at[1]}`);
const queues = (...words: string[]) => printed(["queues", ...world.at, ...words]);
const json = async (...words: string[]): Promise<unknown> => JSON.parse(await queues(...words, "--json"));

async function refusal(...words: string[]): Promise<string> {
  const { code, error, out } = await millrace(["queues", ...world.at, ...words]);
  expect([code, out]).toEqual([1, ""]);
  return error;
}

/** Each job has its ID as its value, and dies with that as its error. */
async function withDead(db: Connection, name: string, ids: readonly string[]): Promise<Queue<string>> {
  const queue = await db.queue<string>(name);
  await queue.addMany(ids.map((id) => ({ id, value: id, headers: { trace: id } })));
  const worker = await queue.work(({ value }) => Promise.reject(new Error(value)), { attempts: 1 });
  await untilCounts(queue, { dead: ids.length });
  await worker.close();
  return queue;
}

test("counts the jobs of every queue of a cluster", async () => {
  await using place = await nodes(3);
  const list = (...words: string[]) => printed(["queues", "-b", place.kit.bootstrapServers, ...words]);
  expect(await list("--json")).toBe("[]\n");
  await using db = await connect(place.target);
  await (await db.queue("bulk", { partitions: 3 })).addMany([{ value: 1 }, { value: 2 }, { value: 3 }]);
  const queue = await withDead(db, "emails", ["a", "b", "c"]);
  await queue.addMany([{ value: "runs" }, { value: "x", delay: 3_600_000 }, { value: "y", delay: 3_600_000 }]);
  await queue.work(({ signal }) => untilAborted(signal), { closeTimeout: 0 });
  await untilCounts(queue, { delayed: 2, running: 1, dead: 3 });
  expect((await list()).split("\n")).toEqual([
    "QUEUE  WAITING DELAYED RUNNING DEAD",
    "bulk   3       0       0       0",
    "emails 0       2       1       3",
    "",
  ]);
  expect(JSON.parse(await list("list", "emails", "--json"))).toEqual([
    { queue: "emails", waiting: 0, delayed: 2, running: 1, dead: 3 },
  ]);
}, 60_000);

test("lists dead jobs, and retries and drops them by ID or all", async () => {
  await using db = await open();
  const queue = await withDead(db, "mail", ["a", "ab", "c", "d", "e"]);
  expect(await queues("dead", "mail", "--limit", "2")).toMatch(
    /^ID +DIED +ATTEMPTS ERROR\na +\S+Z 1 +Error: a\nab \S+Z 1 +Error: ab\n$/,
  );
  expect(await queues("dead", "mail", "--id", "a")).toMatch(
    /^ID: a\nDied: \S+Z\nAttempts: 1\nHeaders: {"trace":"a"}\nValue: "a"\nError: Error: a\n +at /,
  );
  const [{ diedAt, error } = {}] = await Array.fromAsync(queue.dead({ id: "c" }));
  expect(await json("dead", "mail", "--id", "c")).toEqual([
    { id: "c", diedAt, attempts: 1, error, value: '"c"', headers: { trace: "c" } },
  ]);
  expect(await refusal("drop", "mail", "--id", "a", "--id", "b")).toContain("mail has no dead job with the ID b");
  expect(await json("dead", "mail")).toHaveLength(5);

  expect(await queues("retry", "mail", "--id", "a")).toBe("Retried 1 dead job of mail.\n");
  expect(await queues("drop", "mail", "--id", "c", "--id", "d")).toBe("Dropped 2 dead jobs of mail.\n");
  expect(await json("retry", "mail", "--all")).toEqual({ queue: "mail", retried: 2 });
  expect(await json("drop", "mail", "--all")).toEqual({ queue: "mail", dropped: 0 });
  expect(await json("dead", "mail")).toEqual([]);
  const done: string[] = [];
  await queue.work(({ id }) => done.push(id));
  await untilCounts(queue);
  expect(done).toEqual(["a", "ab", "e"]);
}, 60_000);

test("prints users' text safely, and binary values as base64", async () => {
  const odd = "a\nID: FAKE\r\u001b[31m\u009b\u202e";
  await using db = await open();
  await withDead(db, "odd", [odd]);
  const details = await queues("dead", "odd", "--id", odd);
  const all = await queues("dead", "odd", "--json");
  for (const text of [await queues("dead", "odd"), details, all, await refusal("drop", "odd", "--id", `${odd}!`)]) {
    for (const unsafe of ["\nID: FAKE", "\r", "\u001b", "\u009b", "\u202e"]) expect(text).not.toContain(unsafe);
  }
  expect(JSON.parse(all)).toMatchObject([{ id: odd }]);

  await (await db.queue("binary", { values: "bytes" })).add(Uint8Array.of(0xff));
  const asJson = await db.queue("binary");
  await asJson.work(() => {});
  await untilCounts(asJson, { dead: 1 });
  expect(await json("dead", "binary")).toMatchObject([{ value: { base64: "/w==" } }]);
}, 60_000);

test("a misspelled name creates nothing, and the error has the nearest", async () => {
  await using db = await open();
  await db.queue("reports");
  const before = await db.listTopics();
  for (const words of [["list"], ["dead"], ["retry", "--all"], ["drop", "--all"]]) {
    expect(await refusal(...words, "reprots")).toMatch(/there is no queue reprots: .*did you mean reports\?\n$/);
  }
  expect(await refusal("dead", "millrace-queue.reports")).toContain("did you mean reports?");
  expect(await db.listTopics()).toEqual(before);
}, 60_000);

test.each([
  [["retyr", "q"], "did you mean retry?"],
  [["dead"], "name a queue after dead"],
  [["drop", "q"], "give either --id or --all"],
  [["drop", "q", "--id", "a", "--all"], "give either --id or --all"],
  [["drop", "q", "--all", "--limit", "1"], "--limit does not go with drop"],
  [["drop", "q", "a"], 'unexpected "a"'],
])("refuses %j", async (words, reason) => {
  expect(await refusal(...words)).toContain(reason);
});

test("in a directory that nobody has open, it changes no config and releases no due job", async () => {
  await using place = newDirectory();
  const at = ["-b", place.target];
  const dueMs = await (async () => {
    await using db = await openDatabase(place.target);
    const queue = await withDead(db, "jobs", ["a"]);
    await queue.add("soon", { delay: 2_000 });
    return Date.now() + 2_000;
  })();
  const topic = ["--topic", "millrace-queue.jobs"];
  await printed(["configs", ...at, "--alter", ...topic, "--add-config", "segment.ms=1234567"]);
  await until("a process on standby would release the job", () => Date.now() > dueMs + 500);
  await printed(["queues", ...at, "retry", "jobs", "--all"]);
  expect(await printed(["queues", ...at])).toMatch(/\njobs +1 +1 +0 +0\n$/);
  expect(await printed(["configs", ...at, "--describe", ...topic])).toContain("segment.ms=1234567");
}, 60_000);

test("takes TLS and SASL settings from a client file", async () => {
  const file = (name: string, properties: Readonly<Record<string, string>>): string => {
    writeFileSync(join(serving.root, name), formatProperties(Object.entries(properties)));
    return join(serving.root, name);
  };
  const config = file("server", {
    listeners: "CLIENTS://127.0.0.1:0",
    "listener.security.protocol.map": "CLIENTS:SASL_SSL",
    "log.dirs": serving.newFolder(),
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": certificatePath("server"),
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
  });
  await printed(["format", "--config", config, "--add-scram", "SCRAM-SHA-512=[name=admin,password=first]"]);
  const address = `127.0.0.1:${await serving.serve("--config", config).ready()}`;
  const properties = { ...TRUST, ...credentials("SCRAM-SHA-512", "admin", "first") };
  await using db = await connect(`kafka+tls://${address}`, { properties });
  await withDead(db, "secret", ["a"]);
  const at = ["-b", address, "--command-config", file("client", { "security.protocol": "SASL_SSL", ...properties })];
  expect(await printed(["queues", ...at, "retry", "secret", "--all"])).toBe("Retried 1 dead job of secret.\n");
}, 60_000);

test("says which queues it leaves out because they lack a topic", async () => {
  await using directory = newDirectory();
  {
    await using db = await openDatabase(directory.target);
    await Promise.all([db.topic("millrace-queue.a"), db.topic("millrace-queue-state.b")]);
  }
  const { code, error, out } = await millrace(["queues", "-b", directory.target, "--json"]);
  expect([code, out]).toEqual([0, "[]\n"]);
  expect(error).toContain("a is left out until a program opens it: it lacks millrace-queue-state.a");
  expect(error).toContain("b is left out until a program opens it: it lacks millrace-queue.b");
});
