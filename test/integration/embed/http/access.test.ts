import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { ConnectionLost } from "../../../../engine/cluster/client/connection_lost.ts";
import { Page } from "../../../../engine/embed/http/page.ts";
import { failureOf } from "../../../../engine/embed/http/reply.ts";
import { openDatabase, streamHandler } from "../../../../engine/embed/index.ts";
import type { Database, StreamAccess, StreamHandlerOptions } from "../../../../engine/embed/index.ts";
import { newDirectory } from "../../../support/connection/places.ts";
import { until } from "../../../support/programs/until.ts";
import { TEXT_BODY, eventsOf, nextData, requestsTo, statusOf } from "../../../support/streams/requests.ts";

const SECRET = "s".repeat(32);
const OPEN = { authorize: () => true };
const place = newDirectory();
let db: Database;

function serve(options: StreamHandlerOptions) {
  const handler = streamHandler(db, options);
  return { handler, ...requestsTo("http://localhost/streams", handler.fetch, { host: "localhost" }) };
}

beforeAll(async () => {
  db = await openDatabase(place.target);
  for (const key of ["a/1", "b/1"]) await serve(OPEN).put(`chat/${key}`, "1");
});
afterAll(async () => {
  await db.close();
  await place[Symbol.asyncDispose]();
});

test.each([
  [{}, "say who may use the streams"],
  [{ tokenSecret: "short" }, "at least 32"],
  [{ ...OPEN, origins: ["*"] }, "name each site"],
  [{ ...OPEN, origin: [] }, "origin"],
  [{ ...OPEN, maxRequests: 0 }, "maxRequests"],
])("the options %j are refused", (options, message) => {
  expect(() => streamHandler(db, options)).toThrow(message);
});

test("only true allows a request, and an error of the check is the program's", async () => {
  const asked: StreamAccess[] = [];
  const { get, post } = serve({ authorize: (_, access) => Promise.resolve(asked.push(access) as unknown as boolean) });
  expect([await statusOf(post("chat/a%2F1", "2")), await statusOf(get("chat"))]).toEqual([403, 403]);
  expect(asked).toEqual([
    { action: "append", topic: "chat", key: "a/1" },
    { action: "read", topic: "chat", key: null },
  ]);
  expect(await statusOf(serve({ authorize: () => new Response("", { status: 402 }) }).get("chat/a/1"))).toBe(402);
  await expect(serve({ authorize: () => Promise.reject(new Error("mine")) }).get("chat/a/1")).rejects.toThrow("mine");
});

test("a token allows its actions on its keys, until it expires", async () => {
  const { get, handler, post } = serve({ tokenSecret: SECRET });
  const token = handler.token({ topic: "chat", prefix: "a/" });
  const foreign = serve({ tokenSecret: `${SECRET}2` }).handler.token({ topic: "chat", prefix: "" });
  const statuses = [
    get(`chat/a/1?token=${token}`),
    get("chat/a/1", { authorization: `Bearer ${token}` }),
    get(`chat/b/1?token=${token}`),
    get(`chat?token=${token}`),
    get(`mail/a/1?token=${token}`),
    post(`chat/a/1?token=${token}`, "2"),
    get("chat/a/1"),
    get(`chat/a/1?token=${foreign}`),
    get("chat/a/1?token=nonsense"),
  ];
  expect(await Promise.all(statuses.map(statusOf))).toEqual([200, 200, 403, 403, 403, 403, 401, 401, 401]);
  const brief = handler.token({ topic: "chat", key: "a/1", expiresIn: 1 });
  await until("the token expires", async () => (await statusOf(get(`chat/a/1?token=${brief}`))) === 401);
});

test("only the named sites and hosts can use the streams", async () => {
  const { call, get, post } = serve({ ...OPEN, origins: ["https://app.example"], hosts: ["api.example"] });
  const refused = [
    post("chat/a/1", "2", { origin: "https://other.example" }),
    post("chat/a/1", "2", { origin: "null" }),
    get("chat/a/1", { "sec-fetch-site": "same-site" }),
    get("chat/a/1", { host: "other.example", "accept-language": "en" }),
    get("chat/a/1", { "sec-fetch-site": "same-origin", "sec-fetch-dest": "serviceworker" }),
  ];
  expect(await Promise.all(refused.map(statusOf))).toEqual(refused.map(() => 403));
  const preflight = await call("OPTIONS", "chat/a/1", { origin: "https://other.example" });
  expect(preflight.headers.has("access-control-allow-origin")).toBe(false);
  const allowed = await get("chat/a/1", { host: "api.example", origin: "https://app.example" });
  expect(await allowed.text()).toBe("[1]");
  expect(Object.fromEntries(allowed.headers)).toMatchObject({
    "access-control-allow-origin": "https://app.example",
    "cache-control": "no-store",
    "content-security-policy": "default-src 'none'; sandbox",
  });
});

test("what is not supported, or is too large, is refused", async () => {
  const { get, post, put } = serve({ ...OPEN, maxBodyBytes: 8 });
  const statuses = [
    put("chat/fork", "", { "stream-forked-from": "/streams/chat/a/1" }),
    put("__ds/subscriptions/a"),
    get("__consumer_offsets"),
    get("chat/a%00millrace.stream"),
    get("chat/%ff"),
    post("chat", "1"),
    post("chat/a/1", "123456789"),
    post("chat/a/1", "1", { "content-encoding": "gzip" }),
  ];
  expect(await Promise.all(statuses.map(statusOf))).toEqual([501, 501, 403, 400, 400, 405, 413, 415]);
});

test("live readers count as requests, and end when the handler closes", async () => {
  const { get, handler } = serve({ ...OPEN, maxRequests: 1 });
  const path = "chat/a/1?offset=now&live=sse";
  const first = await get(path);
  expect(await statusOf(get(path))).toBe(429);
  expect(await (await get(path, { "last-event-id": "now" })).text()).toBe("retry:1000\n\n");
  expect(await (await get(path, { accept: "text/event-stream" })).text()).toBe("retry:1000\n\n");
  await first.body!.cancel();
  const end = nextData(eventsOf(await get(path)));
  handler.close();
  expect([await end, await statusOf(get(path))]).toEqual([null, 503]);
});

test("readers who do not read hold a limited number of bytes", async () => {
  const { get, put } = serve(OPEN);
  await put("chat/large", "x".repeat(1_000_000), TEXT_BODY);
  const stalled: Response[] = [];
  while (stalled.at(-1)?.status !== 429 && stalled.length < 300) stalled.push(await get("chat/large"));
  expect([stalled.at(-1)!.status, await statusOf(get("chat/a/1"))]).toEqual([429, 200]);
  await Promise.all(stalled.map(({ body }) => body!.cancel()));
  expect(await (await get("chat/large")).text()).toHaveLength(1_000_000);
});

test("a crowd of followers reads in turns, and those who stall keep only what they have not sent", async () => {
  const { get, put } = serve(OPEN);
  await put("chat/crowd", "x".repeat(1_000_000), TEXT_BODY);
  const read = Page.read.bind(Page);
  const pages: WeakRef<Page>[] = [];
  let count = 0;
  let countMax = 0;
  const spy = spyOn(Page, "read").mockImplementation(async (...given) => {
    countMax = Math.max(countMax, ++count);
    const page = await read(...given).finally(() => count--);
    pages.push(new WeakRef(page));
    return page;
  });
  const stalled = await Promise.all(Array.from({ length: 60 }, () => get("chat/crowd?offset=-1&live=sse")));
  spy.mockRestore();
  expect(countMax).toBeLessThan(30);
  await until("the pages are freed", () => (Bun.gc(true), pages.filter((page) => page.deref()).length < 10));
  await Promise.all(stalled.map(({ body }) => body!.cancel()));
});

test.each(["millrace-queue.mail", "millrace-queue-state.mail", "__cluster_metadata"])(
  "%s is refused",
  async (topic) => {
    const { call, put } = serve(OPEN);
    expect(await Promise.all([put(`${topic}/a`), call("DELETE", `${topic}/a`)].map(statusOf))).toEqual([403, 403]);
  },
);

test("followers leave room for writes", async () => {
  const { get, handler, put } = serve({ ...OPEN, maxRequests: 10 });
  while ((await get("chat/a/1?offset=now&live=sse")).status === 200);
  expect(await statusOf(put("chat/room", "1"))).toBe(201);
  handler.close();
});

test("a site may be named with a slash, may send Cache-Control, and is named when it is refused", async () => {
  const { call, get } = serve({ ...OPEN, origins: ["https://app.example/"] });
  const { headers } = await call("OPTIONS", "chat/a/1", { origin: "https://app.example" });
  expect(headers.get("access-control-allow-origin")).toBe("https://app.example");
  expect(headers.get("access-control-allow-headers")).toContain("cache-control");
  expect(await (await get("chat/a/1", { origin: "https://b.example" })).text()).toContain("from https://b.example");
});

test("a long poll does not touch the request's signal", async () => {
  const request = new Request("http://localhost/streams/chat/a/1?offset=now&live=long-poll");
  Object.defineProperty(request, "signal", { get: () => expect.unreachable() });
  expect(await statusOf(serve({ ...OPEN, longPollTimeout: 1 }).handler.fetch(request))).toBe(204);
});

test("a lost connection to a broker is worth a retry", () => {
  expect(failureOf(new ConnectionLost("closed")).status).toBe(503);
});
