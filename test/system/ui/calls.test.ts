/** Tests the web UI's API on an unsecured broker: queries, changes and rejected requests. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CompressionTypes } from "kafkajs";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/76_share_group_heartbeat.ts";
import { connect } from "../../../engine/embed/index.ts";
import { Program, freePort, run } from "../../support/programs/process.ts";
import { ask, eventually } from "../../support/node/nodes.ts";
import { FROM_SOURCES, LIST, QUERY, QUICK_GROUPS, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import type { Site } from "../../support/ui/site.ts";

setDefaultTimeout(WAIT_MS);
const root = mkdtempSync(join(tmpdir(), "millrace-page-"));
const healthPort = freePort();
const BEGAN = Date.now() - 600_000;
const range = (length: number) => Array.from({ length }, (_, at) => at);
let site: Site;
let program: Program;

beforeAll(async () => {
  const args = ["--port", "0", "--health-port", String(healthPort), "--page-name", "Page.example"];
  ({ program, site } = await startSite(join(root, "data"), [...args, ...settings(QUICK_GROUPS)]));
  await site.create("events", 3);
  const event = (n: number) => ({
    key: String(n),
    value: n % 7 === 0 ? "Ünïcode 주문" : "plain",
    partition: n % 3,
    timestamp: String(BEGAN + n),
  });
  await site.write(
    "events",
    range(20).map((batch) => range(15).map((at) => event(batch * 15 + at))),
  );
  await site.write("events", [range(600).map((at) => event(300 + at))], CompressionTypes.GZIP);
});

afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

describe("messages", () => {
  const keys = async (...walk: Parameters<Site["walk"]>) =>
    (await site.walk(...walk)).map(({ key }) => Number(key!.text));

  test("erased ones, erasure records and companions are left out before their purge", async () => {
    await using db = await connect(`kafka://${site.broker}`);
    const topic = await db.topic("erased");
    await topic.append([1, 2, 3].map((value) => ({ key: String(value), value })));
    await topic.closeStream("1");
    await topic.erase("2");
    expect(await keys("erased")).toEqual([3, 1]);
    expect(await keys("erased", { start: "oldest", text: "2" })).toEqual([]);
    await db.deleteTopic("erased");
  });

  test("each comes once and in the order of time, wherever one starts", async () => {
    expect(await keys("events")).toEqual(range(900).reverse());
    expect(await keys("events", { start: "oldest" })).toEqual(range(900));
    expect(await keys("events", { start: "time", at: BEGAN + 500 })).toEqual(range(900).slice(500));
    expect(await keys("events", { start: "time", at: BEGAN + 900 })).toEqual([]);
    expect(await keys("events", { start: "offset", at: 298, partition: 1 })).toEqual([895, 898]);
    expect(await keys("events", { after: [299, 300, 298] })).toEqual([899, 897, 896]);
    expect(await keys("events", { text: "üNÏCODE 주" })).toEqual(
      range(900)
        .filter((n) => n % 7 === 0)
        .reverse(),
    );
  });

  test("text is found in headers, in escaped JSON, and anywhere in megabytes between small messages", async () => {
    await site.create("mixed");
    const large = (n: number) => [{ key: String(n), value: `${"x".repeat(65_536 * n - 2)}주문`.padEnd(1e6, "x") }];
    const small = [
      { key: "0", value: null, headers: { trace: "주문" } },
      { key: "1", value: '"\\uC8FC\\ubb38"' },
    ];
    await site.write("mixed", [small, ...range(12).slice(2).map(large), ...range(40).map(() => [{ value: "no" }])]);
    expect(await keys("mixed", { text: "주문" })).toEqual(range(12).reverse());
    expect(await keys("mixed", { text: "주문", start: "oldest" })).toEqual(range(12));
    const { value } = await site.call("message", { topic: "mixed", partition: 0, offset: 5 });
    expect(Buffer.from(value!, "base64").toString()).toBe(large(5)[0]!.value);
  });

  test("JSON is found however its writer spaced and escaped it", async () => {
    await site.create("spelt");
    const values = [
      '{"status":"paid","to":"a/<b>"}',
      '{ "status" : "paid",\n\t"to" : "a\\/\\u003cb\\u003e" }',
      '{"status":"open"}',
      "a,b",
    ];
    await site.write("spelt", [values.map((value, key) => ({ key: String(key), value, headers: { n: `${key}` } }))]);
    const found = (text: string) => keys("spelt", { start: "oldest", text });
    for (const text of ['"status": "paid"', '"STATUS":"paid"', '{   "status": "paid",   "to"', "a/<b>"])
      expect(await found(text), text).toEqual([0, 1]);
    expect([await found("a, b"), await found('"sta tus"'), await found("n: 2"), await found("n=3")]).toEqual([
      [],
      [],
      [2],
      [3],
    ]);
    await site.write("spelt", [[{ key: "4", value: `${"x".repeat(65_530)}"status"${" ".repeat(60)}:"late"` }]]);
    expect(await found('"status": "late"')).toEqual([4]);
  });

  test("a batch that unpacks to too much is named and passed", async () => {
    await site.create("packed");
    const values = ["a", Buffer.alloc(33 << 20), "b"];
    await site.write(
      "packed",
      values.map((value, at) => [{ key: String(at), value }]),
      CompressionTypes.GZIP,
    );
    expect(await keys("packed")).toEqual([2, 0]);
    const { notes } = await site.call("messages", { ...QUERY, topic: "packed", start: "oldest" });
    expect(notes.join()).toContain("the batch at 1 is left out");
  });

  test("what was aborted is left out on request", async () => {
    await site.create("paid");
    const producer = site.kafka().producer({ transactionalId: "t" });
    await producer.connect();
    for (const key of ["0", "1", "2"]) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "paid", messages: [{ key, value: "" }] });
      await (key === "1" ? transaction.abort() : transaction.commit());
    }
    await producer.disconnect();
    expect(await keys("paid")).toEqual([2, 1, 0]);
    expect(
      await eventually(
        () => keys("paid", { committed: true }),
        (all) => all.includes(2),
      ),
    ).toEqual([2, 0]);
    const { rows } = await site.call("messages", { ...QUERY, topic: "paid", start: "oldest" });
    const [paid, aborted] = rows.map(({ offset, partition }) => ({ topic: "paid", partition, offset }));
    expect((await site.call("message", paid!)).key).toBe(btoa("0"));
    expect(await site.refusal("message", aborted!)).toStartWith("404");
    expect((await site.call("message", { ...aborted!, committed: false })).key).toBe(btoa("1"));
  });
});

test("topics are sorted by their figures", async () => {
  await site.create("an-empty-one");
  const { rows } = await site.call("topics", { ...LIST, sort: "messages", descending: true });
  expect(rows[0]).toMatchObject({ name: "events", messages: 900, partitions: 3, state: "healthy" });
  expect(rows.at(-1)).toMatchObject({ name: "an-empty-one", bytes: 0 });
});

test("a node that is alone is a cluster of one", async () => {
  const nodes = [{ address: site.broker, isInService: true, controller: "active" }];
  expect(await site.call("cluster", {})).toMatchObject({ nodes, risks: [] });
});

test("a reset does what it showed, and nothing once the group has moved", async () => {
  const group = "billing";
  await site.commit(group, "events", [10, 20, 290]);
  const plan = (way: "shift" | "time", value: number) =>
    site.call("planReset", { group, topic: null, way, value }).then(({ moves }) => moves);
  expect((await plan("time", BEGAN + 301)).map(({ to }) => to)).toEqual([101, 100, 100]);
  const moves = await plan("shift", -15);
  expect((await site.call("groups", LIST)).rows).toMatchObject([{ name: group, lag: 580, topics: ["events"] }]);
  await site.call("reset", { group, moves });
  expect((await site.call("group", { group })).offsets.map(({ committed }) => committed)).toEqual([0, 5, 275]);
  expect(await site.refusal("reset", { group, moves })).toContain("has moved");
  await program.waitFor(/a change was made in the web UI.*reset.*billing/, WAIT_MS);
});

test("a share group is shown with its members", async () => {
  const joining = { groupId: "shared", memberId: "m", memberEpoch: 0, subscribedTopicNames: ["events"] };
  const port = Number(site.broker.split(":")[1]);
  await eventually(
    () => ask(port, shareGroupHeartbeatRequest, shareGroupHeartbeatResponse, joining),
    (one) => one.errorCode === 0,
  );
  expect(await site.call("group", { group: "shared" })).toMatchObject({ type: "share", members: [{ id: "m" }] });
});

describe("guards", () => {
  test("no change without the token", async () => {
    for (const name of ["produce", "createTopic", "deleteTopic", "deleteGroup", "reset", "set"]) {
      for (const token of ["", "x".repeat(site.token.length)]) {
        expect((await site.with(token).post(name, "{}")).status, name).toBe(401);
      }
    }
    expect((await site.with("").call("topic", { topic: "events" })).messages).toBe(900);
  });

  test("nothing for other names and other sites", async () => {
    const status = async (headers: Record<string, string>) => (await site.post("session", "{}", headers)).status;
    for (const Host of ["other.example", "127.0.0.1.other.example", "localhost.example:1"])
      expect(await status({ Host })).toBe(403);
    for (const Host of ["localhost:1", "[::1]:1", "page.example"]) expect(await status({ Host })).toBe(200);
    for (const Origin of ["http://other.example", "http://127.0.0.1:1", "null"])
      expect(await status({ Origin })).toBe(403);
    expect(await status({ "Sec-Fetch-Site": "same-site" })).toBe(403);
    expect(await status({ "Content-Type": "text/plain" })).toBe(400);
    expect((await fetch(site.url)).headers.get("content-security-policy")).toStartWith(
      "default-src 'none'; script-src 'self';",
    );
  });

  test("the health port has nothing of the web UI", async () => {
    expect((await fetch(`http://127.0.0.1:${healthPort}/api/messages`, { method: "POST" })).status).toBe(404);
    expect((await fetch(`http://127.0.0.1:${healthPort}/page.js`)).status).toBe(404);
  });

  test("bad input is told what is wrong", async () => {
    for (const body of ["", "null", "[]", '{"topic":1}']) expect((await site.post("topic", body)).status).toBe(400);
    expect((await site.post("constructor", "{}")).status).toBe(404);
    expect((await site.post("topic", " ".repeat(2 * 1024 * 1024 + 1))).status).toBe(413);
    expect(await site.refusal("messages", { ...QUERY, topic: "events", partition: 3 })).toContain("has 3 partitions");
    expect(await site.refusal("messages", { ...QUERY, topic: "events", text: "x".repeat(257) })).toContain(
      "at most 256",
    );
    expect(await site.refusal("message", { topic: "events", partition: 0, offset: 300 })).toStartWith("404");
    expect(
      await site.refusal("set", { kind: "topic", name: "events", setting: "retention.ms", value: "soon" }),
    ).toStartWith("400");
  });
});

test("it weighs less than 150 KB", async () => {
  const responses = await Promise.all(["", "page.js", "page.css", "icon.svg"].map((name) => fetch(site.url + name)));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200]);
  expect(responses.reduce((sum, { headers }) => sum + Number(headers.get("content-length")), 0)).toBeLessThan(130_000);
});

describe("its port", () => {
  test("brokers side by side all start, each with a page on this machine alone", async () => {
    const started = await Promise.all(
      ["a", "b"].map((name) => startSite(join(root, name), ["--port", String(freePort())])),
    );
    const [one, other] = started.map((each) => each.site.url);
    expect(one).not.toBe(other);
    for (const url of [one, other]) expect(url).toStartWith("http://127.0.0.1:");
  });

  test("one that was asked for and is taken is told before anything is made; off is off", async () => {
    const dir = join(root, "c");
    const { stderr } = await run([
      ...FROM_SOURCES,
      "serve",
      "--dir",
      dir,
      "--port",
      "0",
      "--page-port",
      String(healthPort),
    ]);
    expect(stderr).toContain("EADDRINUSE");
    expect(existsSync(dir)).toBe(false);
    expect((await startSite(dir, ["--port", "0", "--page-port", "off"])).site.url).toBe("");
  });

  test("a page that was used does not keep the process", async () => {
    expect(await program.stop()).toBe(0);
    expect(program.output).not.toContain("the web UI failed");
  });
});
