/** Drives Chromium through job queues. MILLRACE_SCREENSHOTS names a directory for light, dark and phone screenshots. */
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { connect } from "../../../engine/embed/index.ts";
import type { Connection, Queue } from "../../../engine/embed/index.ts";
import { SECURED } from "../../support/broker/secured.ts";
import { printed } from "../../support/cli/harness.ts";
import { untilAborted, untilCounts } from "../../support/connection/queue_contract.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { CHROMIUM, startChromium } from "../../support/ui/chromium.ts";
import { DESK, driverOf } from "../../support/ui/driver.ts";
import { LAUNCHED, LIST, Site, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import { Program, freePort } from "../../support/programs/process.ts";

setDefaultTimeout(WAIT_MS);
const MARKUP = "<img src=x>";

/** Adds jobs that die with an error of two lines. */
async function bury(queue: Queue<string>, ids: readonly string[]): Promise<void> {
  const { dead } = await queue.counts();
  await queue.addMany(ids.map((id) => ({ id, value: `value of ${id}`, headers: { trace: "t-1" } })));
  const fail = ({ id }: { readonly id: string }) => Promise.reject(new Error(`${id} bounced\nthe second line`));
  const worker = await queue.work(fail, { attempts: 1, concurrency: 50 });
  await untilCounts(queue, { dead: dead + ids.length });
  await worker.close();
}

if (CHROMIUM === null) console.log("skipped: page_queues: no chromium here");

describe.skipIf(CHROMIUM === null)("job queues in a browser", () => {
  let root: string;
  let site: Site;
  let db: Connection;
  let browser: Browser;
  let page: Page;
  const { complaints, field, go, look, press, see, watch } = driverOf(() => ({ page, site }));
  const cellsOf = (queue: string): Promise<string[]> =>
    page.getByRole("row").filter({ hasText: queue }).getByRole("cell").allTextContents();

  async function signIn(user: string, password: string): Promise<void> {
    await field("User").fill(user);
    await field("Password").fill(password);
    await press("Sign in");
    await see(`Sign out ${user}`);
  }

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), "millrace-page-"));
    const secured = settings({
      ...SECURED,
      listeners: "OPEN://127.0.0.1:0,LOGIN://127.0.0.1:0",
      authorizer: "acl",
      "super.users": "User:alice;User:ANONYMOUS",
    });
    [{ site }, browser] = await Promise.all([
      startSite(root, ["--page-port", "0", "--registry-port", "0", ...secured], LAUNCHED),
      startChromium(),
    ]);
    db = await connect(`kafka://${site.broker}`);
    page = await browser.newPage({ viewport: DESK });
    watch();
    await go("queues");
    await signIn("alice", "wonder land");
  });

  afterEach(() => expect(complaints.splice(0).filter((line) => !/status of (403|409|503)/.test(line))).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await db?.close();
    await Program.killAll();
    rmSync(root, { recursive: true, force: true });
  });

  test("the list counts the jobs of each queue, and the URL holds an open dead job", async () => {
    await see("No queues yet");
    const mail = await db.queue<string>("mail");
    await bury(mail, ["ann", MARKUP, "a/b?c"]);
    await mail.addMany([{ value: "runs" }, { value: "x", delay: 3_600_000 }, { value: "y", delay: 3_600_000 }]);
    await mail.work(({ signal }) => untilAborted(signal), { closeTimeout: 0 });
    await untilCounts(mail, { delayed: 2, running: 1, dead: 3 });
    await (await db.queue("thumbnails")).addMany([{ value: 1 }, { value: 2 }]);
    await printed(["topics", "-b", site.broker, "--create", "--topic", "millrace-queue.half"]);
    await see("it lacks millrace-queue-state.half");
    expect(await Promise.all(["mail", "thumbnails", "half"].map(cellsOf))).toEqual([
      ["mail", "0", "2", "1", "3"],
      ["thumbnails", "2", "0", "0", "0"],
      ["half", "–", "–", "–", "–"],
    ]);
    await look("queues");
    await page.getByRole("link", { name: "mail", exact: true }).click();
    await see(`${MARKUP} bounced`, "table");
    await look("queue");
    await page.getByRole("link", { name: "a/b?c" }).click();
    await see("the second line");
    await page.reload();
    await see("value of a/b?c");
    await see('"trace":"t-1"');
    await look("dead-job");
    await page.goBack();
    await see("ann bounced", "table");
    await go("queues/absent");
    await see("there is no queue absent");
  });

  test("a retry shows how many jobs it takes, and takes no more", async () => {
    const queue = await db.queue<string>("retried");
    await bury(queue, ["a", "b"]);
    await go("queues/retried");
    await press("Retry dead jobs");
    await see("2 dead jobs will be added");
    await look("retry");
    await bury(queue, ["c"]);
    await press("Retry");
    await see("nothing was retried");
    await see("3 dead jobs will be added");
    await press("Close");
    await page.getByRole("link", { name: "c", exact: true }).click();
    await press("Retry this job");
    await see("1 dead job will be added");
    await press("Retry");
    await see("No dead job has this ID.");
    expect(await queue.counts()).toMatchObject({ waiting: 1, dead: 2 });
    await go("queues/retried");
    await press("Retry dead jobs");
    await press("Retry");
    await see("2 jobs retried.");
    expect(await queue.counts()).toMatchObject({ waiting: 3, dead: 0 });
  });

  test("a queue's topic cannot be purged, and deleting it names the jobs", async () => {
    await (await db.queue<string>("precious")).add("waits");
    await go("topics/millrace-queue.precious");
    await press("Purge");
    await see("holds the jobs of the queue precious and cannot be purged");
    await go("topics/millrace-queue-state.precious");
    await press("Delete");
    await see("It holds jobs of the queue precious, which are lost");
    await press("Close");
  });

  test("a list of dead jobs that is cut off says so, and the rest can be found", async () => {
    const ids = Array.from({ length: 201 }, (_, n) => `job-${1_000 + n}`);
    await bury(await db.queue<string>("many"), ids);
    await go("queues/many");
    await see("these are the first 200");
    await press("Next");
    await see("job-1050 bounced");
    await page.reload();
    await see("job-1050 bounced");
    await field("Dead job's ID").fill("job-1200");
    await page.keyboard.press("Enter");
    await see("value of job-1200");
  });

  test("a missing permission is named, and is never shown as an empty queue", async () => {
    await bury(await db.queue<string>("guarded"), ["secret"]);
    const grant = (rule: string): Promise<string> =>
      printed(["acls", "-b", site.broker, "--add", "--allow-principal", "User:bob", ...rule.split(" ")]);
    const all = { queue: "guarded", id: null };
    const bob = await site.as("bob", 'b"ob');
    await press("Sign out alice");
    await signIn("bob", 'b"ob');
    await page.getByRole("navigation").getByRole("link", { name: "queues" }).click();
    await see("No queues that you may see.");
    for (const queue of ["guarded", "absent"]) {
      expect(await bob.refusal("queue", { queue })).toStartWith("403");
      expect(await bob.refusal("deadJobs", { queue, id: null })).toStartWith("403");
    }
    await grant("--topic millrace-queue.guarded --operation Describe");
    await see("bob needs Read on the topic millrace-queue-state.guarded");
    expect(await cellsOf("guarded")).toEqual(["guarded", "–", "–", "–", "–"]);
    await go("queues/guarded");
    await see("to see the dead jobs, bob needs Read");
    await look("queue-denied");

    const topics = "--topic millrace-queue.guarded --topic millrace-queue-state.guarded";
    await grant(`${topics} --group millrace-queue.guarded --operation Read`);
    await see("secret bounced");
    await press("Retry dead jobs");
    await see("bob needs Write on the topic", "dialog");
    await press("Close");
    expect(await bob.refusal("retryDead", { ...all, count: 1 })).toStartWith("403");
    await grant(`${topics} --operation Write`);
    expect(await bob.refusal("retryDead", { ...all, count: 1 })).toMatch(/^403.*transactional IDs/);
    await grant("--transactional-id millrace- --resource-pattern-type prefixed --operation Write");
    expect(await bob.call("retryDead", { ...all, count: 1 })).toEqual({ count: 1 });
  });

  test("the lowest connection limit that is accepted leaves the UI working, and able to take it back", async () => {
    const { site: own } = await startSite(
      join(root, "limited"),
      ["--page-port", "0", "--port", String(freePort())],
      LAUNCHED,
    );
    {
      await using other = await connect(`kafka://${own.broker}`);
      await bury(await other.queue<string>("mail"), ["ann"]);
    }
    const limit = { kind: "cluster", name: "", setting: "max.connections.per.ip", acceptsRisks: true } as const;
    expect(await own.refusal("set", { ...limit, value: "19" })).toContain("would lock out");
    await own.call("set", { ...limit, value: "20" });
    await own.create("orders", 3);
    await own.write("orders", [[{ key: "k", value: "v" }]]);
    await Promise.all([own.call("cluster", {}), own.call("groups", LIST), own.walk("orders")]);
    expect(await own.call("retryDead", { queue: "mail", id: null, count: 1 })).toEqual({ count: 1 });
    expect(await printed(["queues", "-b", own.broker])).toContain("mail");
    await own.call("set", { ...limit, value: null });
  });

  test("a queue whose broker is down has unknown counts, and recovers", async () => {
    const nodes = new Nodes(["broker,controller", "broker"], {
      "offsets.topic.replication.factor": "1",
      "share.coordinator.state.topic.replication.factor": "1",
      "share.coordinator.state.topic.min.isr": "1",
      "share.coordinator.state.topic.num.partitions": "2",
    });
    onTestFinished(() => nodes.remove());
    await Promise.all(nodes.all.map((node) => node.start(["--page-port", "0"])));
    const cluster = new Site(nodes.node(1).log);
    await eventually(() => cluster.create("on-both", 1, 2));
    {
      await using other = await connect(`kafka://${cluster.broker}`);
      await (await other.queue("spread", { partitions: 2 })).add(1);
    }
    const seeCount = (): Promise<void> => page.getByRole("cell", { name: "1", exact: true }).waitFor();
    await page.goto(`${cluster.url}#/queues`);
    await seeCount();
    await nodes.node(2).stop();
    await see("The counts of spread are unknown");
    expect(await cellsOf("spread")).toEqual(["spread", "–", "–", "–", "–"]);
    await nodes.node(2).start(["--page-port", "0"]);
    await seeCount();
  });
});
