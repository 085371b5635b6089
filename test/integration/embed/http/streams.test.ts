/** What Millrace adds to the protocol, whose own suite is in test/external/conformance. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { connect, openDatabase, streamHandler } from "../../../../engine/embed/index.ts";
import type { Connection } from "../../../../engine/embed/index.ts";
import {
  createPartitionsRequest,
  createPartitionsResponse,
} from "../../../../engine/core/wire/api/37_create_partitions.ts";
import { sessionOf } from "../../../../engine/embed/database/database_handle.ts";
import { newDirectory } from "../../../support/connection/places.ts";
import { until } from "../../../support/programs/until.ts";
import { TEXT_BODY, eventsOf, nextData, offsetOf, requestsTo, statusOf } from "../../../support/streams/requests.ts";

describe.each([
  ["openDatabase", openDatabase],
  ["connect", connect],
] as const)("streams on %s", (_, open) => {
  const place = newDirectory();
  let db: Connection;
  /** Two handlers stand for two nodes: neither knows what the other remembers. */
  let one: ReturnType<typeof requestsTo>;
  let other: typeof one;

  beforeAll(async () => {
    db = await open(place.target);
    const handler = () => requestsTo("http://localhost/streams", streamHandler(db, { authorize: () => true }).fetch);
    [one, other] = [handler(), handler()];
  });
  afterAll(async () => {
    await db.close();
    await place[Symbol.asyncDispose]();
  });

  test("a message is one record with its own bytes", async () => {
    expect(await statusOf(one.put("chat/room/1", '[{"id":9007199254740993}, 1.0]'))).toBe(201);
    const records = await Array.fromAsync((await db.topic("chat", { values: "text" })).read());
    expect(records.map(({ key, value }) => `${key} ${value}`)).toEqual([
      'room/1 {"id":9007199254740993}',
      "room/1 1.0",
    ]);
    expect(await other.text("chat/room/1")).toBe('[{"id":9007199254740993},1.0]');
  });

  test("a compacted topic can be read, but not written", async () => {
    const topic = await db.topic("latest", { config: { "cleanup.policy": "compact" } });
    await topic.append({ key: "a", value: 1 });
    expect(await Promise.all([one.put("latest/b"), one.post("latest/a", "2")].map(statusOf))).toEqual([409, 409]);
    expect(await one.text("latest/a")).toBe("[1]");
  });

  test("a read creates no topic", async () => {
    expect(await statusOf(one.get("absent/a"))).toBe(404);
    expect(await db.listTopics()).not.toContain("absent");
  });

  test("what a producer wrote is a stream, also if it is not JSON", async () => {
    const topic = await db.topic("raw", { values: "bytes" });
    const values = [Buffer.from("1,2"), Buffer.from([255]), null, Buffer.from("{}")] as Uint8Array[];
    await topic.append([...values.map((value) => ({ key: "a", value })), { value: Buffer.from("7") }]);
    expect(await one.text("raw/a")).toBe('["1,2",{"base64":"/w=="},null,{}]');
    expect(await statusOf(one.post("raw/a", "5"))).toBe(204);
    const whole = JSON.parse(await one.text("raw")) as { key: string; value: unknown }[];
    expect(whole.slice(3)).toMatchObject([{ key: "a" }, { key: null, value: 7, offset: 4 }, { key: "a", value: 5 }]);
    await topic.erase("a");
    expect(await statusOf(one.post("raw/a", "6"))).toBe(404);
    expect(JSON.parse(await one.text("raw"))).toHaveLength(1);
  });

  test("the ID of a data event resumes without a gap or a repeat", async () => {
    await one.put("chat/resume", "1");
    const events = eventsOf(await one.get("chat/resume?offset=-1&live=sse"));
    await nextData(events);
    const waiting = nextData(events);
    await (await db.topic("chat")).append({ key: "resume", value: 2 });
    const { data, id } = (await waiting)!;
    await events.return();
    await one.post("chat/resume", "3", { "stream-closed": "true" });
    const rest = await Array.fromAsync(
      eventsOf(await other.get("chat/resume?offset=-1&live=sse", { "last-event-id": id })),
    );
    expect([data, rest[0]!.data]).toEqual(["[2]", "[3]"]);
    expect(await statusOf(one.get("chat/resume?offset=-1&live=sse", { "last-event-id": rest[1]!.id }))).toBe(204);
  });

  test("followers get every message once, in order, while others append", async () => {
    await one.put("chat/busy");
    const follow = async (): Promise<unknown[]> => {
      const events = await Array.fromAsync(eventsOf(await other.get("chat/busy?offset=-1&live=sse")));
      return events.flatMap(({ data, event }) => (event === "data" ? (JSON.parse(data) as number[]) : []));
    };
    const followers: Promise<unknown[]>[] = [];
    for (let at = 0; at < 30; at += 3) {
      followers.push(follow());
      await Promise.all([0, 1, 2].map((more) => one.post("chat/busy", String(at + more))));
    }
    await (await db.topic("chat")).closeStream("busy");
    const all = JSON.parse(await one.text("chat/busy")) as unknown[];
    expect(all).toHaveLength(30);
    for (const seen of await Promise.all(followers)) expect(seen).toEqual(all);
  });

  test("a deletion ends live readers, and its offsets are not those of the next stream", async () => {
    await one.put("chat/again");
    const offset = await offsetOf(one.post("chat/again", "1"));
    const poll = statusOf(one.get(`chat/again?offset=${offset}&live=long-poll`));
    const end = nextData(eventsOf(await one.get(`chat/again?offset=${offset}&live=sse`)));
    expect(await statusOf(other.call("DELETE", "chat/again"))).toBe(204);
    expect([await poll, await end]).toEqual([404, null]);
    await other.put("chat/again", "new", TEXT_BODY);
    expect(await statusOf(one.post("chat/again", "2"))).toBe(409);
    expect(await statusOf(one.get(`chat/again?offset=${offset}`))).toBe(410);
    expect(await one.text("chat/again")).toBe("new");
  });

  test("an expiry ends live readers, and the key can start anew", async () => {
    await one.put("chat/brief", "1");
    const end = nextData(eventsOf(await one.get("chat/brief?offset=now&live=sse")));
    await (await db.topic("chat")).expire("brief", { at: Date.now() + 50 });
    expect(await end).toBeNull();
    expect(await statusOf(one.put("chat/brief", "2"))).toBe(201);
    expect(await one.text("chat/brief")).toBe("[2]");
  });

  test("without a PUT, an offset of an erased stream reads its successor from the start", async () => {
    const topic = await db.topic("chat");
    await topic.append({ key: "plain", value: 1 });
    const offset = await offsetOf(one.get("chat/plain"));
    await db.atomic().erase(topic, "plain").append(topic, { key: "plain", value: 2 }).commit();
    expect(await one.text(`chat/plain?offset=${offset}`)).toBe("[2]");
  });

  test("a request that two handlers get is written once", async () => {
    await one.put("chat/once");
    for (const seq of ["0", "1", "2"]) {
      const producer = { "producer-id": "é", "producer-epoch": "0", "producer-seq": seq };
      const statuses = await Promise.all([one, other].map((each) => statusOf(each.post("chat/once", seq, producer))));
      expect(statuses.sort((a, b) => a - b)).toEqual([200, 204]);
    }
    expect(await one.text("chat/once")).toBe("[0,1,2]");
  });

  test("retention makes an older offset a 410, and the stream keeps its content type", async () => {
    const first = await offsetOf(one.put("kept/a", "a", TEXT_BODY));
    const second = await offsetOf(one.post("kept/a", "b", TEXT_BODY));
    await one.post("kept/a", "c", TEXT_BODY);
    await (await db.topic("kept")).deleteBefore(Number(second.slice(-16)));
    expect(await statusOf(one.get(`kept/a?offset=${first}`))).toBe(410);
    expect(await statusOf(one.post("kept/a", "d", TEXT_BODY))).toBe(204);
    expect([await one.text("kept/a"), await one.text(`kept/a?offset=${second}`)]).toEqual(["cd", "cd"]);
  });

  test("a recreated topic has other offsets", async () => {
    await one.put("twice/a");
    const offset = await offsetOf(one.post("twice/a", "1"));
    await db.deleteTopic("twice");
    await other.put("twice/a", "[2,3]");
    expect(await statusOf(one.post("twice/a", "4"))).toBe(204);
    expect(await statusOf(one.get(`twice/a?offset=${offset}`))).toBe(410);
  });

  test("a stream stays in its partition when partitions are added", async () => {
    const keys = ["a", "b", "c", "d"];
    for (const key of keys) await one.put(`grown/${key}`, "1");
    const { cluster } = await sessionOf(db).backend.link();
    const call = { request: createPartitionsRequest, response: createPartitionsResponse };
    await cluster.any(call, {
      topics: [{ name: "grown", count: 4, assignments: null }],
      timeoutMs: 5_000,
      validateOnly: false,
    });
    await until("the new partitions", async () => (await statusOf(other.get("grown?partition=3"))) === 200);
    for (const key of keys) await other.post(`grown/${key}`, "2");
    for (const key of keys) expect(await one.text(`grown/${key}`)).toBe("[1,2]");
    await (await db.topic("grown")).append({ key: "a", value: 3 }, { partition: 2 });
    expect(await one.text("grown/a")).toContain("add ?partition=N");
    expect(await one.text("grown/a?partition=2")).toBe("[3]");
    expect(await statusOf(one.get("grown"))).toBe(400);
  });

  test("a batch that has just passed 1 MiB is stored, whatever its messages are", async () => {
    await one.put("batch/json");
    expect(await statusOf(one.post("batch/json", JSON.stringify(Array(60_000).fill("x".repeat(16)))))).toBe(204);
    expect(await Array.fromAsync((await db.topic("batch")).read({ key: "json" }))).toHaveLength(60_000);
    const text = "€".repeat(400_000);
    expect(await statusOf(one.put("pieces/text", text, TEXT_BODY))).toBe(201);
    const records = await Array.fromAsync((await db.topic("pieces", { values: "text" })).read());
    expect(records.map(({ value }) => value).join("") === text).toBe(true);
    expect(await statusOf(one.put(`batch/${"k".repeat(1_024)}`, JSON.stringify(Array(70_000).fill(1))))).toBe(413);
  });

  test("a long stream comes in pages, and a reader that stalls gets none ahead", async () => {
    await one.put("chat/long", "", TEXT_BODY);
    for (const letter of "abc") await one.post("chat/long", letter.repeat(600_000), TEXT_BODY);
    const page = await one.get("chat/long");
    expect([(await page.text()).length, page.headers.has("stream-up-to-date")]).toEqual([1_200_000, false]);
    const events = eventsOf(await one.get("chat/long?offset=-1&live=sse"));
    await one.post("chat/long", "d", TEXT_BODY);
    await nextData(events);
    expect((await nextData(events))!.data).toBe(`${"c".repeat(600_000)}d`);
    await events.return();
  });
});

test("the appends of a tick are one batch, and one to a stream that another handler has closed fails alone", async () => {
  await using place = newDirectory();
  await using db = await openDatabase(place.target);
  const handler = () => requestsTo("http://localhost/streams", streamHandler(db, { authorize: () => true }).fetch);
  const one = handler();
  const other = handler();
  const keys = ["a", "b", "c"];
  for (const key of keys) await one.put(`t/${key}`).then(() => one.post(`t/${key}`, "1"));
  const postAll = (value: string) => Promise.all(keys.map((key) => statusOf(one.post(`t/${key}`, value))));
  const write = spyOn(sessionOf(db), "write");
  expect(await postAll("2")).toEqual([204, 204, 204]);
  expect(write).toHaveBeenCalledTimes(1);
  await other.post("t/b", undefined, { "stream-closed": "true" });
  expect(await postAll("3")).toEqual([204, 409, 204]);
  expect(await Promise.all(keys.map((key) => one.text(`t/${key}`)))).toEqual(["[1,2,3]", "[1,2]", "[1,2,3]"]);
});
