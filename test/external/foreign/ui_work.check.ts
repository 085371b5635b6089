/**
 * Drives Chromium through columns, folding, producing again, export, purges, ACLs and schemas.
 * MILLRACE_SCREENSHOTS names a directory for light, dark and phone screenshots.
 */
import { afterAll, afterEach, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { printed } from "../../support/cli/harness.ts";
import { eventually } from "../../support/node/nodes.ts";
import { CHROMIUM, startChromium } from "../../support/ui/chromium.ts";
import { producerAt } from "../../support/testing/clients.ts";
import { DESK, driverOf } from "../../support/ui/driver.ts";
import {
  ORDER_BYTES,
  ORDER_V1,
  ORDER_V2,
  REFUND_BYTES,
  register,
  registerShop,
  withId,
} from "../../support/ui/schemas.ts";
import { LAUNCHED, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import type { Site } from "../../support/ui/site.ts";
import { Program } from "../../support/programs/process.ts";

setDefaultTimeout(WAIT_MS);
const MARKUP = "<img src=x>";
const TYPES = ["com.shop.order.paid", "com.shop.order.shipped", "com.shop.cart.left"];

function event(n: number): { key: string; value: string; headers?: Record<string, string> } {
  const data = `{"id":9007199254740993,"n":${n},"note":"${MARKUP}","items":[{"sku":"A-${n}"},{"sku":"B"}]}`;
  const about = { specversion: "1.0", id: `e-${n}`, source: "/checkout", type: TYPES[n % 3], subject: `order/${n}` };
  const headers = Object.fromEntries(Object.entries(about).map(([name, text]) => [`ce_${name}`, text]));
  const key = `k${n}`;
  return n % 2 === 0
    ? { key, value: data, headers }
    : { key, value: `${JSON.stringify(about).slice(0, -1)},"data":${data}}` };
}

if (CHROMIUM === null) console.log("skipped: page_work: no chromium here");

describe.skipIf(CHROMIUM === null)("daily work in a browser", () => {
  let root: string;
  let site: Site;
  let browser: Browser;
  let page: Page;
  const { complaints, field, go, look, press, search, see, watch } = driverOf(() => ({ page, site }));
  const message = (topic: string, offset: number) => site.call("message", { topic, partition: 0, offset });
  const saved = async (): Promise<string> => {
    const [download] = await Promise.all([page.waitForEvent("download"), press("Save")]);
    return readFileSync(await download.path(), "utf8");
  };

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), "millrace-page-"));
    const open = settings({
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "allow.everyone.if.no.acl.found": "true",
    });
    [{ site }, browser] = await Promise.all([
      startSite(root, ["--port", "0", "--registry-port", "0", ...open], LAUNCHED),
      startChromium(),
    ]);
    for (const topic of ["events", "orders", "binary", "copies"]) await site.create(topic);
    await site.write("events", [Array.from({ length: 120 }, (_, n) => event(n))]);
    const order = await register(site.registry, "orders-value", ORDER_V1);
    await register(site.registry, "orders-value", ORDER_V2);
    const values = [
      withId(order, ORDER_BYTES),
      withId(await registerShop(site.registry, "shop"), REFUND_BYTES),
      withId(99, [1]),
    ];
    await site.write("orders", [values.map((value) => ({ value }))]);
    page = await browser.newPage({ viewport: DESK });
    watch();
    await page.goto(`${site.url}#token=${site.token}`);
    await see("Lock changes");
  });

  afterEach(() => expect(complaints.splice(0)).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await Program.killAll();
    rmSync(root, { recursive: true, force: true });
  });

  test("a list says that it is loading", async () => {
    const held = Promise.withResolvers<void>();
    await page.route("**/api/topics", (route) => held.promise.then(() => route.continue()), { times: 1 });
    await go("topics");
    await see("Loading…");
    await eventually(
      () => page.evaluate<string>('getComputedStyle(document.querySelector(".loading")).opacity'),
      (opacity) => opacity === "1",
    );
    await look("loading");
    held.resolve();
    await see("5 topics with 5 partitions");
    expect(await page.getByText("Loading…").count()).toBe(0);
  });

  test("CloudEvents of both modes get columns, and a choice is remembered", async () => {
    await go("topics/events");
    await see(/^order\/119$/, "table");
    await see(/^order\/118$/, "table");
    await look("events");
    await press("Columns");
    await field("Columns, one per line").fill("nonsense");
    await press("Apply");
    await see("nonsense is not a field");
    await field("Columns, one per line").fill("event.data.id\nevent.data.note");
    await press("event.type");
    await look("columns");
    await press("Apply");
    await see(/^9007199254740993$/, "table");
    await page.reload();
    await see(/^<img src=x>$/, "table");
    expect(await page.locator("th").allTextContents()).toEqual([
      "Offset",
      "Partition",
      "Time",
      "event.data.id",
      "event.data.note",
      "event.type",
      "Size",
    ]);
  });

  test("JSON folds, and stays exact", async () => {
    await go("topics/events?open=0-1");
    await see("9007199254740993", "dialog");
    expect(JSON.parse((await page.locator("pre.json").textContent())!)).toEqual(JSON.parse(event(1).value));
    await press("Fold all");
    await page.locator("dialog").getByText("9007199254740993").waitFor({ state: "hidden" });
    await page.getByRole("button", { name: "Object", expanded: false }).click();
    await see("9007199254740993", "dialog");
    expect(await page.locator("dialog").getByText("A-1").isVisible()).toBe(false);
    await look("folded");
  });

  test("an export is read back by produce", async () => {
    await go("topics/events");
    await search("shipped", /^40 messages/);
    await press("Export");
    await printed(["produce", "-b", site.broker, "-t", "imported", "--from-json"], await saved());
    await see("Saved 40 messages as events.jsonl");
    await look("export");
    expect(await message("imported", 1)).toEqual(await message("events", 4));
    await go("topics/events");
    await see("50 messages");
    await press("Export");
    await field("Messages").selectOption("listed");
    await field("Format").selectOption("csv");
    const lines = (await saved()).split("\n");
    expect([lines.length, lines[1]]).toEqual([52, expect.stringMatching(/^0,70,.*,9007199254740993,/)]);
  });

  test("an export ends at its limit, and says so", async () => {
    await printed(["produce", "-b", site.broker, "-t", "many"], "line\n".repeat(100_001));
    await go("topics/many");
    await press("Export");
    const lines = (await saved()).trimEnd().split("\n");
    expect([lines.length, lines.at(-1)]).toEqual([100_000, expect.stringContaining('"offset":99999,')]);
    await see("many-incomplete.jsonl");
  });

  test("a message is produced again byte for byte, and an edit changes only its part", async () => {
    const bytes = Buffer.from([0xff, 0, 1]);
    await site.write("binary", [[{ key: bytes, value: "\ufeffa\r\nb", headers: { raw: bytes, text: "t" } }]]);
    const { time: _, ...original } = await message("binary", 0);
    await go("topics/binary?open=0-0");
    await press("Produce again");
    await field("Topic").fill("copies");
    await look("again");
    await press("Send");
    await see("of copies at offset 0");
    expect(await message("copies", 0)).toMatchObject(original);
    await press("0");
    await press("Produce again");
    await field("Headers").fill((await field("Headers").inputValue()).replace('"t"', '"u"'));
    await press("Send");
    await see("at offset 1");
    expect(await message("binary", 1)).toMatchObject({
      ...original,
      headers: [original.headers[0], { value: btoa("u") }],
    });
  });

  test("messages are decoded, edited and encoded by their schemas", async () => {
    await go("topics/orders");
    await see("Ada", "table");
    await see("not decoded", "table");
    await look("decoded");
    await press("2");
    await see("has no schema 99", "dialog");
    await press("Close");
    await press("1");
    await see("Decoded from Protobuf shop.Refund");
    await look("decoded-message");
    await press("Produce again");
    await field("Value").fill((await field("Value").inputValue()).replace("late", "lost"));
    await press("Send");
    await see("lost", "table");
    await press("Produce");
    await field("Value subject").waitFor();
    await field("Value").fill('{"id": 1, "customer": 2}');
    await press("Send");
    await see(/does not match.*customer/, "dialog");
    await look("encode");
    await field("Value").fill('{"id": 1, "customer": "Inês"}');
    await press("Send");
    await see('"Inês"', "table");
  });

  test("Send waits for the topic's subjects, and needs a format if they cannot be checked", async () => {
    await site.create("typed");
    await register(site.registry, "typed-value", ORDER_V1);
    const held = Promise.withResolvers<void>();
    await page.route(/api\/(topicS|s)ubjects/, (route) => held.promise.then(() => route.continue()), { times: 1 });
    await go("topics/typed");
    await press("Produce");
    await field("Value").fill('{"id": 1, "customer": "Bo"}');
    await press("Send");
    await see("Loading the topic's subjects");
    held.resolve();
    await see("at offset 0");
    expect((await message("typed", 0)).valueDecoding).toMatchObject({ json: '{"id":1,"customer":"Bo"}' });
    const down = { problem: "the registry is down" };
    await page.route("**/api/topicSubjects", (route) => route.fulfill({ json: { key: down, value: down } }), {
      times: 1,
    });
    await press("Produce");
    await see("typed-value could not be checked: the registry is down");
    await field("Value").fill("plain");
    await press("Send");
    await see("Choose the value format");
    await look("unchecked");
    await field("Value format").selectOption("text");
    await press("Send");
    await see("at offset 1");
  });

  test("the original's partition is kept for the same key among as many partitions", async () => {
    for (const topic of ["wide", "wide2"]) await site.create(topic, 3);
    await site.write("wide", [[{ partition: 2, key: "k", value: "v" }]]);
    const partitionIs = (wanted: string) =>
      eventually(
        () => field("Partition").inputValue(),
        (text) => text === wanted,
      );
    await go("topics/wide?open=2-0");
    await press("Produce again");
    await field("Key").fill("other");
    expect(await field("Partition").inputValue()).toBe("");
    await see("a tombstone deletes nothing");
    await field("Key").fill("k");
    await field("Topic").fill("wide2");
    await partitionIs("2");
    await field("Topic").fill("copies");
    await partitionIs("");
    await field("Topic").fill("wide2");
    await press("Send");
    await see("partition 2 of wide2");
  });

  test("an edit keeps line breaks, and a change of format converts the content", async () => {
    await site.create("lines");
    await site.write("lines", [[{ key: "a\r\nb", value: "c\r\nd" }, { value: "e\r\nf\n" }]]);
    await go("topics/lines?open=0-0");
    await press("Produce again");
    await field("Key").fill("a\nB");
    await field("Value format").selectOption("base64");
    expect(await field("Value").inputValue()).toBe(btoa("c\r\nd"));
    await field("Value format").selectOption("text");
    await field("Value").fill("c\nD");
    await press("Send");
    await see("at offset 2");
    expect(await message("lines", 2)).toMatchObject({ key: btoa("a\r\nB"), value: btoa("c\r\nD") });
    await press("1");
    await press("Produce again");
    await field("Value format").selectOption("text");
    await see("Clear it to change the format");
    expect(await field("Value").inputValue()).toBe(btoa("e\r\nf\n"));
    await press("Close");
  });

  test("another topic's schema and fields that a schema lacks are pointed out", async () => {
    await site.create("refunds");
    await register(site.registry, "refunds-value", ORDER_V1);
    const id = await registerShop(site.registry, "shop");
    const headers = { __value_schema_id: withId(id, [2, 2]) };
    await site.write("refunds", [[{ value: Buffer.from([...REFUND_BYTES.slice(2), 0x18, 1]), headers }]]);
    await go("topics/refunds?open=0-0");
    await see("version 1 of shop");
    await see("not a version of the topic's subject refunds-value");
    await press("Produce again");
    await field("Topic").fill("orders");
    await see("is not a version of orders-value");
    await field("Value").fill('{"reason": "x"}');
    await see("drops the fields that are not in the schema: shop.Refund.3");
    await look("warnings");
    await field("Topic").fill("refunds");
    await see("is not a version of refunds-value");
    await press("Send");
    await see("at offset 1");
    expect(await message("refunds", 1)).toMatchObject({
      value: btoa("\n\x01x"),
      headers: [{ value: headers.__value_schema_id.toString("base64") }],
    });
  });

  test("messages of an aborted transaction are listed only on request", async () => {
    await site.create("rolled-back");
    await using producer = await producerAt([site.broker], { transactionalId: "page", maxInFlightRequests: 1 });
    for (const end of ["abort", "commit"] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "rolled-back", messages: [{ value: `ends-in-${end}`, partition: 0 }] });
      await transaction[end]();
    }
    await eventually(async () => {
      await go("topics");
      await go("topics/rolled-back");
      await page.getByText("ends-in-commit").waitFor({ timeout: 5_000 });
    });
    expect(await page.getByText("ends-in-abort").count()).toBe(0);
    await field("Include uncommitted").check();
    await see("ends-in-abort");
  });

  test("an export says what it includes and what it leaves out", async () => {
    await site.create("lossy");
    await site.write("lossy", [
      [{ value: withId(await registerShop(site.registry, "shop"), [...REFUND_BYTES, 0x18, 1]) }],
    ]);
    await go("topics/lossy?uncommitted=1");
    await press("Export");
    await see("aborted and open transactions are included");
    await see("--keep-partitions");
    await field("Format").selectOption("decoded");
    expect(await saved()).toContain('"unknownFields":["shop.Refund.3"]');
    await see("lossy-decoded-incomplete.jsonl");
  });

  test("a difference that is too large to compare says so", async () => {
    const symbols = Array.from({ length: 4_100 }, (_, n) => `S${n}`);
    for (const all of [symbols, ["First", ...symbols, "Last"]]) {
      await register(site.registry, "large", { type: "enum", name: "Large", symbols: all });
    }
    await go("schemas/large?from=1");
    await see("too large to compare line by line");
  });

  test("subjects, references and differences", async () => {
    await go("schemas");
    await see("Protobuf", "table");
    await look("subjects");
    await page.getByRole("link", { name: "shop", exact: true }).click();
    await see("money.proto", "table");
    await look("subject");
    await page.getByRole("link", { name: "shop/money" }).click();
    await see("int32 cents");
    await go("schemas/orders-value");
    await see("BACKWARD");
    await field("Compare with").selectOption("1");
    await see('"note"', "ins");
    expect(await page.locator("del").count()).toBe(0);
    await look("differences");
  });

  test("a purge spares what arrives after its preview", async () => {
    await go("topics/_schemas");
    await press("Purge");
    await see("holds the schema registry's schemas");
    await go("topics/events");
    await press("Purge");
    await see("This deletes 120 messages");
    await site.write("events", [[event(120)]]);
    await field("Type its name").fill("events");
    await look("purge");
    await press("Purge permanently");
    await see(/^1 message$/);
  });

  test("ACLs are added, filtered and removed, with a warning before a lockout", async () => {
    const add = async (type: string, name: string | null, operation: string) => {
      await press("Add ACL");
      await field("Principal").fill("bob");
      await field("Resource").selectOption(type);
      if (name !== null) await field("Name").fill(name);
      await field(operation).check();
      if (name !== null) await field("Go ahead anyway").check();
      await press("Add");
    };
    await go("acls");
    await add("subject", "shop", "write");
    await see("shop", "table");
    await add("group", MARKUP, "read");
    await see(MARKUP, "table");
    await look("acls");
    await field("Resource type").selectOption("subject");
    await page.getByText(MARKUP).waitFor({ state: "detached" });
    await press("Remove");
    await field("Go ahead anyway").check();
    await press("Remove");
    await see("No ACLs.");
    await add("cluster", null, "alter");
    await see("can no longer manage ACLs");
    await look("lockout");
    expect((await site.call("acls", { filter: "", type: "cluster", skip: 0 })).total).toBe(0);
  });
});
