/**
 * Drives Chromium through every view of the web UI, on a cluster node started from the bundle as by `npm start`.
 * MILLRACE_SCREENSHOTS names a directory for light, dark and phone screenshots of each view.
 */
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { readFileSync } from "node:fs";
import type { Browser, Page } from "playwright-core";
import { TRUST, USERS } from "../../support/broker/secured.ts";
import { addScramUser } from "../../support/ui/scram_user.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { CHROMIUM, startChromium } from "../../support/ui/chromium.ts";
import { DESK, driverOf } from "../../support/ui/driver.ts";
import { LAUNCHED, QUICK_GROUPS, Site, WAIT_MS, startSite } from "../../support/ui/site.ts";
import { certificatePath } from "../../support/certificates.ts";
import { Program } from "../../support/programs/process.ts";

setDefaultTimeout(WAIT_MS);
const PATIENT = { "broker.session.timeout.ms": "120000", "replica.lag.time.max.ms": "120000" };
const MARKUP = '<img src=x onerror="document.title=1"><script>document.title=1</script>';
const ODD_GROUP = "정산/<b>فواتير</b>?#%";
const LARGE = JSON.stringify({ lines: "one more line ".repeat(71_500), last: "the very end" });
const BEGAN = Math.floor(Date.now() / 1000) * 1000 - 600_000;
const CUSTOMERS = ["김민준", "Ada Okafor", "ليلى حسن", "Jonas Weber", "Inês Duarte"];

const order = (n: number) => ({
  key: `order-${1000 + n}`,
  partition: n % 6,
  timestamp: String(BEGAN + n * 1000),
  headers: { source: "checkout", "trace-id": `trace-${n}-x` },
  value: `{"customer":"${CUSTOMERS[n % 5]}","total":${(n * 37) % 500}.5,"id":9007199254740993,"items":[{"sku":"A-${n}"}]}`,
});

if (CHROMIUM === null) console.log("skipped: page: no chromium here");

describe.skipIf(CHROMIUM === null)("the page in a browser", () => {
  let nodes: Nodes;
  let site: Site;
  let browser: Browser;
  let page: Page;
  const { complaints, field, go, look, press, search, see, watch } = driverOf(() => ({ page, site }));

  beforeAll(async () => {
    nodes = new Nodes(["broker,controller", "broker", "broker"], { ...QUICK_GROUPS, ...PATIENT });
    const { config, dir } = nodes.node(1);
    [{ site }, browser] = await Promise.all([
      startSite(dir, ["--config", config, "--page-port", "0"], LAUNCHED),
      startChromium(),
    ]);
    await Promise.all([nodes.node(2).start(), nodes.node(3).start()]);
    // The first node reopens its store when others join. Its web UI keeps the same address.
    await site.untilBrokers(3);
    await site.create("orders", 6, 3);
    await site.create("clicks", 3, 1);
    await site.create("documents", 1, 3);
    await site.write("orders", [Array.from({ length: 300 }, (_, n) => order(n))]);
    const odd = [{ key: MARKUP, value: MARKUP, headers: { [MARKUP]: MARKUP } }, { value: Buffer.from([0, 255, 1]) }];
    await site.write("documents", [
      [{ value: LARGE }],
      [...odd, { value: "مرحبا بالعالم!" }, { key: "gone", value: null }],
    ]);
    await site.commit(ODD_GROUP, "orders", [50, 40, 30, 45, 10, 50]);
    page = await browser.newPage({ viewport: DESK, timezoneId: "Asia/Seoul" });
    watch();
  });

  afterEach(() => expect(complaints.splice(0)).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await Program.killAll();
    await nodes.remove();
  });

  test("charts, rates and members while clients work", async () => {
    const consumer = site.kafka({ clientId: "analyst" }).consumer({ groupId: "analytics", maxWaitTimeInMs: 100 });
    await consumer.subscribe({ topic: "clicks" });
    await consumer.run({ eachBatch: async () => {} });
    let isOver = false;
    const writing = eventually(
      async () => {
        await site.write("clicks", [Array.from({ length: 60 }, () => ({ value: "click ".repeat(20) }))]);
        await Bun.sleep(200);
      },
      () => isOver,
    );
    try {
      await go("overview");
      await see("3 of 3");
      await see("clicks", "table");
      await page.locator(".chart .area").first().waitFor({ state: "attached" });
      await look("overview");
      await page.keyboard.press("2");
      await see("orders", "table");
      await see(/^[1-9][\d,.]*\/s$/, "table");
      await look("topics");
      await go("groups/analytics");
      await see("analyst");
      await press("Reset offsets");
      await see("Stop its consumers");
      await go("groups");
      await see("Stable");
      await look("groups");
    } finally {
      isOver = true;
      await Promise.all([writing, consumer.disconnect()]);
    }
  });

  test("by keyboard alone to a message, whose address opens it again", async () => {
    await go("topics");
    await see("clicks");
    await page.keyboard.type("/ord");
    await page.getByText("clicks").waitFor({ state: "detached" });
    for (const key of ["Escape", "j", "Enter"]) await page.keyboard.press(key);
    await see("50 messages");
    await look("messages");
    for (const key of ["j", "j", "j", "Enter"]) await page.keyboard.press(key);
    await see("trace-297-x", "dialog");
    await page.reload();
    await see("ليلى حسن", "dialog");
    expect(await page.locator("pre.json").textContent()).toContain('\n  "id": 9007199254740993,\n');
    await look("message");
    await page.keyboard.press("Escape");
  });

  test("messages of all leaders by text, offset and time", async () => {
    await press("More");
    await see("100 messages");
    await search("TRACE-7-", /^1 message · 300 of 300/);
    await search("김민준", /^\d\d messages/);
    await see("김민준", "mark");
    await field("From").selectOption("offset");
    await field("Offset").fill("48");
    await search("", /^12 messages$/);
    await field("From").selectOption("time");
    const inSeoul = new Date(BEGAN + 290_000 + 9 * 3_600_000).toISOString().slice(0, 19);
    await field("Local time").fill(inSeoul.replace(/:00$/, ""));
    await search("ليلى", /^2 messages · 10 of 10/);
    await look("search");
  });

  test("JSON is found as it is displayed", async () => {
    await go("topics/orders");
    await search('"sku": "A-7"', /^1 message · 300 of 300/);
    await see('"sku":"A-7"', "mark");
  });

  test("times name their zone", async () => {
    const inSeoul = `${new Date(BEGAN + 299_000 + 9 * 3_600_000).toISOString().slice(0, -1).replace("T", " ")} +09:00`;
    await go("topics/orders");
    await see(inSeoul, "table");
    await field("From").selectOption("time");
    await see("Asia/Seoul", "form");
    await field("Local time").fill("");
    expect(await page.locator("form :invalid").count()).toBe(1);
    await go("topics/orders?open=5-49");
    await see(inSeoul, "dialog");
  });

  test("the overview tells what the cluster view tells", async () => {
    await go("acls");
    await see("This broker has no authorizer");
    await go("cluster");
    await see("node 1 is the only controller");
    await go("overview");
    await see("node 1 is the only controller");
    await see("at risk", ".badge");
  });

  test("markup stays text, bytes are hex, a megabyte is there whole", async () => {
    await go("topics/documents");
    await see("00 ff 01");
    await look("odd");
    await press("1");
    await see(MARKUP, "dialog table");
    expect(await page.locator("main img, dialog img, body script").count()).toBe(0);
    await press("Close");
    await search("very end", /^1 message ·/);
    await press("0");
    const [download] = await Promise.all([page.waitForEvent("download"), press("Download")]);
    expect(readFileSync(await download.path(), "utf8")).toBe(LARGE);
    await page.getByRole("button", { name: /^Show all/ }).click();
    await see("the very end", "dialog");
  });

  test("a reset shows what it will do, and wants the token", async () => {
    await go("topics/orders/groups");
    await page.getByRole("link", { name: ODD_GROUP }).click();
    await see(/^75$/, ".chart");
    await look("group");
    await press("Reset offsets");
    await see("read 225 messages again and skip 0");
    await field("Token").fill("wrong");
    await press("Reset");
    await see("not the token");
    await look("reset");
    await field("Token").fill(site.token);
    await press("Reset");
    await see(/^300$/, ".chart");
    await press("Delete");
    await field("Type its name").fill(ODD_GROUP);
    await press("Delete permanently");
    await see("is deleted");
    await press("Lock changes");
    await see("Read-only");
  });

  test("with the printed address a topic is made, followed, written, set and deleted", async () => {
    await page.goto(`${site.url}#token=${site.token}`);
    await see("Lock changes");
    expect(page.url()).not.toContain(site.token);
    await go("topics");
    await press("New topic");
    await field("Name").fill("notes");
    await press("Create");
    await field("From").selectOption("live");
    await site.write("notes", [[{ value: "from elsewhere" }]]);
    await see("from elsewhere");
    await press("Produce");
    await field("Value").fill("안녕하세요");
    await look("produce");
    await press("Send");
    await see("안녕하세요", "table");
    await go("topics/notes/settings");
    await press("Edit retention.ms");
    await field("Value for topic notes").fill("7200000");
    await page.getByLabel("Go ahead anyway").check();
    await press("Save");
    await see("· 2 h");
    await press("Delete");
    await see("This deletes the topic with 2 messages");
    await field("Type its name").fill("notes");
    await press("Delete permanently");
    await see("notes is deleted");
  });

  test("headers are taken as name=value and as JSON, and shown before they are sent", async () => {
    await site.create("headed");
    await page.goto(`${site.url}#token=${site.token}`);
    await see("Lock changes");
    await go("topics/headed");
    for (const [offset, typed] of ["url=http://x\nid: 7", '{"url": "http://x", "id": 7}'].entries()) {
      await press("Produce");
      await field("Headers").fill('{"url": ');
      await see("not valid JSON", "dialog");
      await field("Headers").fill(typed);
      await see(/^http:\/\/x$/, "dialog table");
      await look("headers");
      await press("Send");
      await see(`at offset ${offset}.`);
      const { headers } = await site.call("message", { topic: "headed", partition: 0, offset });
      expect(headers).toEqual([
        { key: "url", value: btoa("http://x") },
        { key: "id", value: btoa("7") },
      ]);
    }
  });

  test("partitions, settings of another node, and the cluster when a node is gone", async () => {
    await go("settings/2");
    await see(nodes.node(2).dir);
    await look("settings");
    await go("cluster");
    await see("active");
    await nodes.node(3).stop();
    await see("not there");
    await see("none", ".chip");
    await look("cluster");
    await go("topics/orders/partitions");
    await see("under-replicated");
    await see("3", ".behind");
    await look("partitions");
    await go("topics/clicks");
    await see("is skipped: no leader responds");
    await see("click click");
  });

  test("a secured cluster asks for a password, and is read over TLS", async () => {
    const secured = new Nodes(["controller", "broker", "broker"], {
      ...PATIENT,
      ...TRUST,
      "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT",
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": certificatePath("server"),
      "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
      "listener.name.plaintext.scram-sha-256.sasl.jaas.config":
        "org.apache.kafka.common.security.scram.ScramLoginModule required;",
      "sasl.mechanism.inter.broker.protocol": "PLAIN",
      "listener.name.plaintext.plain.sasl.jaas.config": USERS,
    });
    onTestFinished(() => secured.remove());
    await secured.startAll();
    const alice = await new Site(secured.node(2).log).as("alice", "wonder land");
    await alice.untilBrokers(2);
    await alice.create("kept", 2);
    for (const partition of [0, 1])
      await alice.call("produce", { topic: "kept", partition, key: null, value: "", headers: [] });
    await page.goto(`${alice.url}#/topics/kept`);
    await field("User").fill("alice");
    await field("Password").fill("wrong");
    await press("Sign in");
    await see("Invalid username or password");
    await look("login");
    await field("Password").fill("wonder land");
    await press("Sign in");
    await see("2 messages");
    await press("Sign out alice");
    await addScramUser(alice.broker, "carol", "salted");
    await eventually(
      () => alice.refusal("login", { user: "carol", password: "salted", mechanism: "SCRAM-SHA-256" }),
      (told) => told.endsWith("not refused"),
    );
    await field("User").fill("carol");
    await field("Password").fill("salted");
    await press("Sign in");
    await see("Sign out carol");
  });
});
