/**
 * Drives Chromium through the messages and schemas while topics, brokers and leaders change under it.
 * MILLRACE_SCREENSHOTS names a directory for light, dark and phone screenshots.
 */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Message } from "kafkajs";
import type { Browser, Page } from "playwright-core";
import { csvRowAt } from "../../../engine/core/base/csv.ts";
import { connect } from "../../../engine/embed/index.ts";
import { printed } from "../../support/cli/harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { SOON, TieredTopic, linesOf } from "../../support/objects/tiered_topic.ts";
import { CHROMIUM, startChromium } from "../../support/ui/chromium.ts";
import { DESK, driverOf } from "../../support/ui/driver.ts";
import { ORDER_V1, ORDER_V2, register } from "../../support/ui/schemas.ts";
import { QUERY, Site, WAIT_MS, startSite } from "../../support/ui/site.ts";
import { Program, freePort } from "../../support/programs/process.ts";

setDefaultTimeout(WAIT_MS);
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
const numbered = (from: number, to: number): Message[] => range(from, to).map((n) => ({ value: `m${n}` }));

if (CHROMIUM === null) console.log("skipped: page_messages: no chromium here");

describe.skipIf(CHROMIUM === null)("messages in a browser", () => {
  let root: string;
  let flags: string[];
  let program: Program;
  let site: Site;
  let browser: Browser;
  let page: Page;
  const { complaints, field, go, look, press, search, see, watch } = driverOf(() => ({ page, site }));
  const start = async (): Promise<void> => void ({ program, site } = await startSite(join(root, "data"), flags));
  const filled = async (topic: string, messages: Message[]): Promise<void> => {
    await site.create(topic);
    await site.write(topic, [messages]);
  };
  /** More than one call can scan. */
  const addHay = (topic: string) => printed(["produce", "-b", site.broker, "-t", topic], "hay\n".repeat(2_000_000));
  const recreate = async (topic: string, messages: Message[]): Promise<void> => {
    await site.call("deleteTopic", { topic });
    await filled(topic, messages);
  };
  const gone = (text: string | RegExp) => page.getByText(text).first().waitFor({ state: "hidden" });
  const offsets = async (): Promise<number[]> => (await page.locator("td.offset").allTextContents()).map(Number);
  const untilOffsets = (wanted: readonly number[]) => eventually(offsets, (found) => Bun.deepEquals(found, wanted));
  const titles = () => page.locator("th").allTextContents();
  const saved = async (): Promise<string> => {
    const [download] = await Promise.all([page.waitForEvent("download"), press("Save")]);
    return readFileSync(await download.path(), "utf8");
  };
  const setColumns = async (...paths: string[]): Promise<void> => {
    await press("Columns");
    await field("Columns, one per line").fill(paths.join("\n"));
    await press("Apply");
    await see(paths.at(-1)!, "thead");
  };
  /** Returns the function that lets the next such request go on, once the browser has sent it. */
  const hold = async (name: string, cause: () => Promise<unknown>): Promise<() => void> => {
    const held = Promise.withResolvers<void>();
    await page.route(`**/api/${name}`, (route) => held.promise.then(() => route.continue()), { times: 1 });
    await Promise.all([page.waitForRequest(`**/api/${name}`), cause()]);
    return held.resolve;
  };
  const openPage = async (): Promise<void> => {
    page = await browser.newPage({ viewport: DESK });
    watch();
    await page.goto(`${site.url}#token=${site.token}`);
    await see("Lock changes");
  };

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), "millrace-page-"));
    const ports = ["--port", "--page-port", "--registry-port"].flatMap((flag) => [flag, String(freePort())]);
    flags = [...ports, ...SOON, "--remote", join(root, "store")];
    [browser] = await Promise.all([startChromium(), start()]);
  });

  beforeEach(openPage);

  afterEach(async () => {
    await page.close();
    // The browser logs each request that these tests make fail.
    expect(complaints.splice(0).filter((line) => !/net::ERR_|status of 503/.test(line))).toEqual([]);
  });

  afterAll(async () => {
    await browser?.close();
    await Program.killAll();
    rmSync(root, { recursive: true, force: true });
  });

  test("pasted base64 is taken as it is when Base64 is chosen", async () => {
    await site.create("pasted");
    await go("topics/pasted");
    await press("Produce");
    await gone("Loading the topic's subjects");
    await field("Value").fill("AP/+AYA=");
    await field("Value format").selectOption("base64");
    await look("base64");
    await press("Send");
    await see("at offset 0");
    expect((await site.call("message", { topic: "pasted", partition: 0, offset: 0 })).value).toBe("AP/+AYA=");
  });

  test("a Send whose response is lost may have been written", async () => {
    await site.create("lost");
    await go("topics/lost");
    await page.route("**/api/produce", (route) => route.fetch().then(() => route.abort()));
    await press("Produce");
    await field("Value").fill("only once");
    await press("Send");
    await see("It may have been written", "dialog");
    await see("only once", "table");
    expect(await field("Value").inputValue()).toBe("only once");
    await look("lost");
  });

  test("an export of listed messages that were purged is incomplete", async () => {
    await filled("purged", numbered(0, 30));
    await go("topics/purged");
    await see("30 messages");
    const { topicId } = await site.call("planPurge", { topic: "purged", partition: null });
    await site.call("purge", { topic: "purged", topicId, ranges: [{ partition: 0, start: 0, end: 20 }] });
    await press("Export");
    await field("Messages").selectOption("listed");
    await saved();
    await see("Saved 10 messages as purged-incomplete.jsonl");
    await see("lacks 20 of the 30");
    await look("incomplete");
  });

  test("text is found inside JSON strings, and with a pasted space", async () => {
    const texts = ["C:\\temp\\new", 'say "hi"', "order-7"];
    await filled("escaped", [
      ...texts.map((text) => ({ value: JSON.stringify({ text }) })),
      { value: "\\".repeat(400) },
    ]);
    await go("topics/escaped");
    for (const [offset, text] of texts.entries()) {
      await search(`${text} `, /^1 message · 4 of 4/);
      await untilOffsets([offset]);
    }
    await search(`${"\\".repeat(200)}x`, /^0 messages · 4 of 4/);
  });

  test("CSV has binary data as base64, and JSON that parses", async () => {
    const json = { path: "C:\\temp", text: 'a "b"\n\u2028' };
    const values = [Buffer.from("08011203616263", "hex"), JSON.stringify(json, null, 2), "base64:text"];
    await filled(
      "sheet",
      values.map((value) => ({ value })),
    );
    await go("topics/sheet");
    await see("3 messages");
    await press("Export");
    await field("Format").selectOption("csv");
    const cells = (await saved())
      .trimEnd()
      .split("\n")
      .map((line) => csvRowAt(line, 0, ",")!.cells[4]!);
    expect(cells[1]).toBe("base64:CAESA2FiYw==");
    expect(JSON.parse(cells[2]!)).toEqual(json);
    expect(cells[3]).toBe(`base64:${btoa("base64:text")}`);
  });

  test("Live shows the one match of a burst", async () => {
    await filled("burst", [{ value: "needle before" }]);
    await go("topics/burst?start=live&text=needle");
    await see("before", "table");
    await press("Pause");
    await site.write("burst", [[{ value: "needle within" }]]);
    await addHay("burst");
    await press("Resume");
    await see("within", "table");
    expect(await page.getByText("showing a sample").count()).toBe(0);
  });

  test("Live says that it shows a sample only while it does", async () => {
    await filled("sampled", numbered(0, 1));
    await go("topics/sampled?start=live");
    await see("m0", "table");
    await site.write("sampled", [numbered(1, 1_000)]);
    await see("showing a sample");
    await gone("showing a sample");
    expect(await offsets()).toEqual(range(900, 1_000).reverse());
    await look("live");
  });

  test("Resume starts over in a topic that was created again", async () => {
    await filled("reborn", numbered(0, 5));
    await go("topics/reborn?start=live");
    await see("m4", "table");
    await press("Pause");
    await recreate("reborn", numbered(100, 108));
    await press("Resume");
    await see("m100", "table");
    await see("deleted and created again");
    expect(await offsets()).toEqual(range(0, 8).reverse());
  });

  test("Live continues after a restart, without a gap or a repeat", async () => {
    await filled("restarted", numbered(0, 5));
    await go("topics/restarted?start=live");
    await see("m4", "table");
    await field("Text").fill("half typed");
    await program.stop();
    await see("does not respond", ".messages");
    await look("outage");
    await start();
    await site.write("restarted", [numbered(5, 80)]);
    await see("m79", "table");
    await untilOffsets(range(0, 80).reverse());
    await gone("does not respond");
    expect(await field("Text").inputValue()).toBe("half typed");
  });

  test("More says when it drops the first rows, and leads back", async () => {
    await filled("long", numbered(0, 700));
    await go("topics/long?start=oldest");
    for (const pages of range(1, 12)) {
      await see(`m${50 * pages - 1}`, "table");
      await press("More");
    }
    await see("The first 100 are no longer listed");
    await look("dropped");
    await press("Back to the start");
    await untilOffsets(range(0, 50));
  });

  test("the URL holds the columns", async () => {
    await filled("shared", [{ value: '{"a":1}' }]);
    await go("topics/shared");
    await setColumns("value.a");
    const url = page.url();
    await page.close();
    await openPage();
    await page.goto(url);
    await see("1 message");
    expect(await titles()).toContain("value.a");
  });

  test("a topic that is created again has its own columns", async () => {
    await filled("remade", [{ value: '{"a":1}' }]);
    await go("topics/remade");
    await setColumns("value.a");
    await go("topics");
    await recreate("remade", [{ value: "plain" }]);
    await go("topics/remade");
    await see("plain", "table");
    await go("topics/remade?columns=value.a");
    await see("No listed message has value.a");
    await recreate("remade", [{ value: "third" }]);
    await see("third", "table");
  });

  test("the search survives a visit to another tab", async () => {
    await filled("tabs", numbered(0, 20));
    await go("topics/tabs");
    await search("m7", /^1 message ·/);
    await page.getByRole("link", { name: "partitions" }).click();
    await see("Leader", "thead");
    await page.getByRole("link", { name: "messages" }).click();
    await see(/^1 message ·/);
    expect(await field("Text").inputValue()).toBe("m7");
  });

  test("Back closes a message and keeps the list", async () => {
    await filled("back", numbered(0, 120));
    await go("topics");
    await go("topics/back");
    await press("More");
    await press("30");
    await see("m30", "dialog");
    await page.goBack();
    await page.locator("dialog").waitFor({ state: "detached" });
    expect(await offsets()).toEqual(range(20, 120).reverse());
    await page.goForward();
    await see("m30", "dialog");
    await press("Close");
    await page.waitForURL(/back\?columns=key%0Avalue$/);
    await page.goBack();
    await see("Topics", "h1");
  });

  test("new columns leave room for the value and its match", async () => {
    const value = JSON.stringify({ a: "a".repeat(60), b: "b".repeat(60), text: "find me", c: "c".repeat(60) });
    await filled("narrow", [{ key: "k".repeat(40), value }]);
    await go("topics/narrow?text=find+me");
    await setColumns("key", "value", "value.a");
    await see("find me", "mark");
    const cell = (await page.locator("td:has(mark)").boundingBox())!;
    const mark = (await page.locator("mark").boundingBox())!;
    expect(cell.width).toBeGreaterThanOrEqual(240);
    expect(mark.x + mark.width).toBeLessThanOrEqual(cell.x + cell.width);
    await look("narrow");
  });

  test("a missing topic says so once, and offers nothing until it exists", async () => {
    await go("topics/absent");
    await see("there is no topic absent");
    expect(await page.locator("main").getByRole("button").count()).toBe(0);
    expect(await page.getByRole("alert").count()).toBe(1);
    await look("missing");
    await filled("absent", numbered(0, 1));
    await see("m0", "table");
    await see("Delete");
  });

  test("errors name the fields of the forms", async () => {
    await site.create("labels");
    for (const [parameters, error] of [
      ["start=offset&at=1e30", "Offset must be at most"],
      ["start=time&at=-5000", "Local time must be in 1970 or later"],
      ["partition=x", "Partition must be a whole number"],
      [`text=${"x".repeat(257)}`, "Text must be at most 256 bytes"],
      ["key=base64:!", "Exact key is not valid base64"],
    ] as const) {
      await go(`topics/labels?${parameters}`);
      await see(error);
    }
    await press("Purge");
    await field("Partition").fill("-1");
    await see("Partition must be a whole number", "dialog");
    await press("Close");
    await press("Produce");
    await field("Partition").fill("3000000000");
    await press("Send");
    await see("Partition must be at most", "dialog");
  });

  test("an open subject shows a new version", async () => {
    await register(site.registry, "growing", ORDER_V1);
    await go("schemas/growing");
    await see("customer");
    await register(site.registry, "growing", ORDER_V2);
    await see("note", "pre");
  });

  test("comparing with a deleted version keeps the pickers", async () => {
    for (const schema of [ORDER_V1, ORDER_V2]) await register(site.registry, "thinned", schema);
    expect((await fetch(new URL("/subjects/thinned/versions/1", site.registry), { method: "DELETE" })).ok).toBe(true);
    await go("schemas/thinned?from=1");
    await see("has no version 1");
    await look("deleted-version");
    await field("Compare with").selectOption("");
    await gone("has no version 1");
  });

  test("the messages of one key are listed, followed and exported", async () => {
    const binary = Buffer.from([0, 255]);
    const keys = ["ada", "ada2", "Ada", binary];
    await filled(
      "keyed",
      range(0, 400).map((n) => ({ key: keys[n % 4]!, value: `m${n}`, headers: { h: "é" } })),
    );
    const ofKey = (at: number): number[] => range(0, 400).filter((n) => n % 4 === at);
    await go("topics/keyed");
    await field("Exact key").fill("ada");
    await press("Search");
    await see(/^50 messages · /);
    await press("More");
    await untilOffsets(ofKey(0).reverse());
    await look("key");
    await press("Export");
    expect<unknown>((await saved()).match(/"offset":\d+/g)).toEqual(ofKey(0).map((n) => `"offset":${n}`));
    await go("topics/keyed?key=ada&uncommitted=1&text=m39");
    await untilOffsets([396, 392]);
    await go("topics/keyed?open=0-3");
    await see("m3", "dialog");
    await look("key-link");
    await page.getByRole("link", { name: "All messages with this key" }).click();
    await untilOffsets(ofKey(3).reverse().slice(0, 50));
    expect(await field("Exact key").inputValue()).toBe("base64:AP8=");
    await field("From").selectOption("live");
    await site.write("keyed", [
      [
        { key: "ada", value: "other" },
        { key: binary, value: "fresh" },
      ],
    ]);
    await see("fresh", "table");
    expect(await offsets()).not.toContain(400);
  });

  test("a key is found through the index, in one call however long the log is", async () => {
    await filled("indexed", [{ key: "rare", value: "first" }]);
    await addHay("indexed");
    const { rows } = await eventually(
      () => site.call("messages", { ...QUERY, topic: "indexed", committed: true, key: btoa("rare") }),
      ({ rest }) => rest.length === 0,
    );
    expect(rows).toMatchObject([{ offset: 0 }]);
  });

  test("erased records are not listed, found, opened or exported", async () => {
    await using db = await connect(`kafka://${site.broker}`);
    const topic = await db.topic("erased");
    await topic.append(["ada", "bob"].map((key) => ({ key, value: `secret of ${key}` })));
    await topic.erase("ada");
    for (const parameters of ["", "text=secret", "start=live", "uncommitted=1"]) {
      await go(`topics/erased?${parameters}`);
      await untilOffsets([1]);
    }
    await press("Export");
    expect((await saved()).match(/secret of \w+/g)).toEqual(["secret of bob"]);
    await go("topics/erased?key=ada");
    await see("No messages found.");
    await go("topics/erased?open=0-0");
    await see("has no committed message at offset 0");
  });

  test("Live drops the messages that are erased or purged under it", async () => {
    await using db = await connect(`kafka://${site.broker}`);
    const topic = await db.topic("fading");
    await topic.append(["ada", "bob", "ada", "eve"].map((key) => ({ key, value: "v" })));
    await go("topics/fading?start=live");
    await untilOffsets([3, 2, 1, 0]);
    await topic.erase("ada");
    await see(/^2 messages/);
    await untilOffsets([3, 1]);
    const { topicId } = await site.call("planPurge", { topic: "fading", partition: null });
    await site.call("purge", { topic: "fading", topicId, ranges: [{ partition: 0, start: 0, end: 2 }] });
    await untilOffsets([3]);
  });

  test("Back returns to the search before", async () => {
    await filled("history", numbered(0, 20));
    await go("topics/history");
    await search("m7", /^1 message ·/);
    await search("m1", /^11 messages ·/);
    await page.goBack();
    await see(/^1 message ·/);
  });

  test("a link with the default columns has them in a browser that remembers others", async () => {
    await filled("remembered", [{ value: '{"a":1}' }]);
    await go("topics/remembered");
    await see("1 message");
    const url = page.url();
    await setColumns("value.a");
    await go("topics");
    await page.goto(url);
    await see("1 message");
    expect(await titles()).not.toContain("value.a");
  });

  test("segments that are only remote are browsed, searched and looked up", async () => {
    const tiered = await new TieredTopic({ address: site.broker }).create();
    await site.write("t", [[{ key: "first", value: "the oldest" }]]);
    await tiered.produce(linesOf(1, 3_000));
    await tiered.untilLocalFrom(1_500);
    await go("topics/t?start=oldest");
    await untilOffsets(range(0, 50));
    await press("0");
    await see("the oldest", "dialog");
    await go("topics/t?text=the+oldest");
    await see("1 message · 3,001 of 3,001 searched");
    await go("topics/t?key=first");
    await see("1 message · 3,001 of 3,001 searched");
    expect(await page.locator(".messages .notice").count()).toBe(0);
  });

  describe("on three nodes", () => {
    let nodes: Nodes;
    const leaderOf = async (topic: string): Promise<number> =>
      (await site.call("partitions", { topic, skip: 0 })).rows[0]!.leader;
    const untilLedByOther = (topic: string, old: number) =>
      eventually(
        () => leaderOf(topic),
        (leader) => leader >= 0 && leader !== old,
      );
    /** Node 1 serves the web UI and is the only controller, so it must stay. */
    const ledByOther = async (
      name: string,
      messages: Message[],
      replicas = 3,
    ): Promise<{ topic: string; leader: number }> => {
      await site.untilBrokers(3);
      let attempt = 0;
      const create = async () => {
        const topic = `${name}${attempt++}`;
        await site.create(topic, 1, replicas);
        return { topic, leader: await eventually(() => leaderOf(topic)) };
      };
      const placed = await eventually(create, ({ leader }) => leader > 1);
      await site.write(placed.topic, [messages]);
      return placed;
    };

    beforeAll(async () => {
      const patient = { "broker.session.timeout.ms": "6000", "replica.lag.time.max.ms": "10000" };
      nodes = new Nodes(["broker,controller", "broker", "broker"], patient);
      await Promise.all(nodes.all.map((node) => node.start(["--page-port", "0"])));
      site = new Site(
        await eventually(
          async () => nodes.node(1).log,
          (log) => log.includes("#token="),
        ),
      );
    });

    afterEach(() => Promise.all(nodes.all.filter(({ isRunning }) => !isRunning).map((node) => node.start())));

    afterAll(() => nodes.remove());

    test("a search continues with the next leader", async () => {
      const { leader, topic } = await ledByOther("handed", numbered(0, 120));
      await go(`topics/${topic}?text=m`);
      await see(/^50 messages/);
      const release = await hold("messages", () => press("More"));
      await nodes.node(leader).stop();
      await untilLedByOther(topic, leader);
      release();
      await untilOffsets(range(20, 120).reverse());
      expect(await page.locator(".messages .notice").count()).toBe(0);
    });

    test("a search names the offsets that it skips while there is no leader", async () => {
      const { leader, topic } = await ledByOther("leaderless", numbered(0, 120), 1);
      await go(`topics/${topic}?text=m`);
      await see(/^50 messages/);
      const release = await hold("messages", () => press("More"));
      await nodes.node(leader).kill();
      release();
      await see("partition 0 is skipped from offset 0 to 69");
    });

    test("Live continues with the next leader, without a gap or a repeat", async () => {
      const { leader, topic } = await ledByOther("followed", numbered(0, 10));
      await go(`topics/${topic}?start=live`);
      await see("m9", "table");
      await site.write(topic, [numbered(10, 20)]);
      await nodes.node(leader).kill();
      await untilLedByOther(topic, leader);
      await site.write(topic, [numbered(20, 90)]);
      await see("m89", "table");
      await untilOffsets(range(0, 90).reverse());
      await gone("no leader responds");
    });

    test("Live names a partition without a leader until it has one again", async () => {
      const { leader, topic } = await ledByOther("orphaned", numbered(0, 10), 1);
      await go(`topics/${topic}?start=live`);
      await see("m9", "table");
      await nodes.node(leader).stop();
      await see("partition 0 is skipped: no leader responds");
      await nodes.node(leader).start();
      await gone("no leader responds");
      await site.write(topic, [numbered(10, 20)]);
      await untilOffsets(range(0, 20).reverse());
    });

    test("a Send that the leader does not confirm may have been written", async () => {
      const { leader, topic } = await ledByOther("unconfirmed", numbered(0, 1));
      const log = join(nodes.node(leader).dir, `${topic}-0`, "00000000000000000000.log");
      const follower = nodes.node(leader === 2 ? 3 : 2);
      await go(`topics/${topic}`);
      await press("Produce");
      await field("Value").fill("in doubt");
      follower.signal("SIGSTOP");
      try {
        await press("Send");
        await eventually(async () => readFileSync(log).includes("in doubt"), Boolean);
        await nodes.node(leader).kill();
      } finally {
        follower.signal("SIGCONT");
      }
      await see("It may have been written", "dialog");
    });
  });
});
