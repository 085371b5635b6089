/**
 * Drives Chromium through sessions that end, brokers that restart, proxies, and changes of ACLs. It also checks the
 * logins of the other HTTP ports. MILLRACE_SCREENSHOTS names a directory for light, dark and phone screenshots.
 */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished } from "bun:test";
import { setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../../engine/core/model/acl.ts";
import { createAclsRequest, createAclsResponse } from "../../../engine/core/wire/api/30_create_acls.ts";
import { LeapingClock } from "../../../engine/io/leaping_clock.ts";
import { WebUi } from "../../../engine/embed/testing/web_ui.ts";
import { SECURED, USERS, credentials, startSecured } from "../../support/broker/secured.ts";
import { millrace, printed } from "../../support/cli/harness.ts";
import { Nodes, ask, eventually } from "../../support/node/nodes.ts";
import { CHROMIUM, startChromium } from "../../support/ui/chromium.ts";
import { DESK, driverOf } from "../../support/ui/driver.ts";
import { addScramUser } from "../../support/ui/scram_user.ts";
import { LIST, Site, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import { Program, freePort } from "../../support/programs/process.ts";
import { eventsOf, nextData, offsetOf, requestsTo, statusOf } from "../../support/streams/requests.ts";

setDefaultTimeout(WAIT_MS);
const HOUR_MS = 3_600_000;
const HELLO = { partition: null, key: null, value: "hello", headers: [] };
const WITH_LOGINS = {
  ...SECURED,
  listeners: "OPEN://127.0.0.1:0,LOGIN://127.0.0.1:0",
  "delegation.token.secret.key": "a secret for signing tokens",
};

if (CHROMIUM === null) console.log("skipped: page_access: no chromium here");

describe.skipIf(CHROMIUM === null)("access in a browser", () => {
  let root: string;
  let site: Site;
  let browser: Browser;
  let context: BrowserContext;
  let page: Page;
  const { complaints, field, go, look, press, see, watch } = driverOf(() => ({ page, site }));
  const storedToken = (): Promise<string | null> => page.evaluate('localStorage.getItem("millrace.token")');

  /** A broker whose web UI keeps its port across restarts. */
  async function serve(properties: Readonly<Record<string, string>> = {}, ...flags: string[]) {
    const dir = mkdtempSync(join(root, "data-"));
    const ownPort = "listeners" in properties ? [] : ["--port", "0"];
    const args = [...ownPort, "--page-port", String(freePort()), ...settings(properties), ...flags];
    let program: Program;
    const start = async (): Promise<void> => void ({ program, site } = await startSite(dir, args));
    await start();
    onTestFinished(() => program.kill());
    return { start, stop: () => program.stop(), program: () => program };
  }

  async function signIn(user: string, password: string): Promise<void> {
    await field("User").fill(user);
    await field("Password").fill(password);
    await press("Sign in");
    await page.getByLabel("Password").waitFor({ state: "detached" });
    await see(`Sign out ${user}`);
  }

  async function typeMessage(): Promise<void> {
    await press("Produce");
    await field("Value").fill("typed before");
  }

  const alterUser = (user: string, ...change: string[]): Promise<string> =>
    printed(["configs", "-b", site.broker, "--alter", "--entity-type", "users", "--entity-name", user, ...change]);

  async function changePlainPassword(): Promise<void> {
    const setting = `listener.name.login.plain.sasl.jaas.config=[${USERS.replace("wonder land", "new")}]`;
    const broker = ["--entity-type", "brokers", "--entity-name", "1"];
    await printed(["configs", "-b", site.broker, "--alter", ...broker, "--add-config", setting.replace("\n", "")]);
  }

  /** Each row has a user, a password, and what ends that credential. */
  const ENDINGS: [string, string, string, () => Promise<unknown>][] = [
    ["a new SCRAM password", "carol", "salted", () => addScramUser(site.broker, "carol", "new", false)],
    ["the deletion of the user", "carol", "salted", () => alterUser("carol", "--delete-config", "SCRAM-SHA-256")],
    ["a new PLAIN password", "alice", "wonder land", changePlainPassword],
  ];

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), "millrace-page-"));
    browser = await startChromium();
  });

  beforeEach(async () => {
    context = await browser.newContext({ viewport: DESK });
    page = await context.newPage();
    watch();
  });

  afterEach(async () => {
    await context.close();
    // Chromium logs each request that fails, and these tests make them fail.
    expect(complaints.splice(0).filter((line) => !line.startsWith("Failed to load resource"))).toEqual([]);
  });

  afterAll(async () => {
    await browser?.close();
    await Program.killAll();
    rmSync(root, { recursive: true, force: true });
  });

  test.each(ENDINGS)("%s ends the session, and no other", async (_, user, password, end) => {
    await serve(WITH_LOGINS);
    await addScramUser(site.broker, "carol", "salted", false);
    const bob = await site.as("bob", 'b"ob');
    await go("topics");
    await signIn(user, password);
    const own = site.with((await storedToken())!);
    await end();
    expect(await own.refusal("topics", LIST)).toStartWith("401");
    expect((await bob.call("session", {})).user).toBe("bob");
    await see("Your session has ended");
    await press("Close");
    await see("Sign in", "main h1");
  });

  test.each(ENDINGS)("%s ends followers, browser tokens and registry logins", async (_, user, password, end) => {
    const { program } = await serve(WITH_LOGINS, "--http-port", "0", "--registry-port", "0");
    await addScramUser(site.broker, "carol", "salted", false);
    const [, origin] = await program().waitFor(/^streams: (\S+)\/streams/m, WAIT_MS);
    const as = (name: string, secret: string, base = origin!) =>
      requestsTo(base, fetch, { authorization: `Basic ${btoa(`${name}:${secret}`)}` });
    const own = as(user, password);
    const bob = as("bob", 'b"ob');
    const nobody = requestsTo(origin!, fetch);
    const subjects = (): Promise<number> => statusOf(as(user, password, site.registry).get("subjects"));
    const offset = await offsetOf(bob.put("streams/chat/a", "1"));
    const { token } = (await (await own.post("tokens", '{"topic":"chat","key":"a"}')).json()) as { token: string };
    const follow = `streams/chat/a?offset=${offset}&live=`;
    const responses = [own.get(`${follow}sse`), nobody.get(`${follow}sse&token=${token}`), bob.get(`${follow}sse`)];
    const followers = (await Promise.all(responses)).map((response) => nextData(eventsOf(response)));
    const polls = [own.get(`${follow}long-poll`), nobody.get(`${follow}long-poll&token=${token}`)].map(statusOf);
    expect(await subjects()).toBe(200);
    await end();
    await bob.post("streams/chat/a", "2");
    expect(await Promise.all(followers)).toMatchObject([null, null, { data: "[2]" }]);
    expect(await Promise.all(polls)).toEqual([401, 401]);
    expect(await statusOf(nobody.get(`streams/chat/a?token=${token}`))).toBe(401);
    expect([await statusOf(own.get("streams/chat/a")), await subjects()]).toEqual([401, 401]);
  });

  test("a follower ends when its token expires", async () => {
    const { program } = await serve({}, "--http-port", "0");
    const [, origin] = await program().waitFor(/^streams: (\S+)\/streams/m, WAIT_MS);
    const { get, post, put } = requestsTo(origin!, fetch);
    await put("streams/chat/a", "1");
    const wish = JSON.stringify({ topic: "chat", key: "a", expiresIn: 3_000 });
    const { token } = (await (await post("tokens", wish)).json()) as { token: string };
    const path = `streams/chat/a?offset=now&token=${token}`;
    const next = nextData(eventsOf(await get(`${path}&live=sse`)));
    await eventually(
      () => statusOf(get(path)),
      (status) => status === 401,
    );
    await post("streams/chat/a", "2");
    expect(await next).toBeNull();
  });

  test("after a restart, Send asks for the new token and keeps the text", async () => {
    const broker = await serve();
    await site.create("notes");
    await page.goto(`${site.url}#token=${site.token}`);
    await see("Lock changes");
    await go("topics/notes");
    await typeMessage();
    await broker.stop();
    await broker.start();
    await press("Send");
    await field("Token").fill(site.token);
    await look("new-token");
    await press("Send");
    await see("typed before", "table");
  });

  test("after a restart, a user signs in again in place, and Live continues", async () => {
    const broker = await serve(WITH_LOGINS);
    await (await site.as("alice", "wonder land")).create("notes");
    await go("topics/notes");
    await signIn("alice", "wonder land");
    await typeMessage();
    await broker.stop();
    await broker.start();
    await see("Your session has ended");
    expect(await field("User").inputValue()).toBe("alice");
    await look("sign-in-again");
    await signIn("alice", "wonder land");
    await press("Send");
    await see("typed before", "table");

    const isFollowing = page.waitForRequest((request) => request.postData()?.includes('"after":[') === true);
    await field("From").selectOption("live");
    await isFollowing;
    await site.with((await storedToken())!).call("logout", {});
    await see("Your session has ended");
    await site.write("notes", [[{ value: "sent meanwhile" }]]);
    await signIn("alice", "wonder land");
    await see("sent meanwhile", "table");
  });

  test("a tab follows the user of another tab", async () => {
    await serve({ ...WITH_LOGINS, authorizer: "acl", "super.users": "User:alice;User:ANONYMOUS" });
    await (await site.as("alice", "wonder land")).create("secret");
    await site.write("secret", [[{ value: "only for alice" }]]);
    await go("topics/secret");
    await signIn("alice", "wonder land");
    await see("only for alice");
    const first = page;
    page = await context.newPage();
    watch();
    await go("topics");
    await press("Sign out alice");
    await signIn("bob", 'b"ob');
    page = first;
    await see("Sign out bob");
    await see("not authorized");
    expect(await page.getByText("only for alice").count()).toBe(0);
  });

  test("signing out works while the broker is down", async () => {
    const broker = await serve(WITH_LOGINS);
    await go("topics");
    await signIn("alice", "wonder land");
    await broker.stop();
    await press("Sign out alice");
    await see("Sign in", "main h1");
    expect(await storedToken()).toBeNull();
  });

  test("a page that is opened while the broker is down recovers", async () => {
    await serve();
    await page.route("**/api/*", (route) => route.abort());
    await go("topics");
    await see("The broker does not respond.");
    await look("connecting");
    await page.unrouteAll();
    await see("Topics", "main h1");
  });

  test("a change without a response may have been made", async () => {
    const broker = await serve();
    await page.clock.install();
    await page.goto(`${site.url}#token=${site.token}`);
    await see("Lock changes");
    await go("topics");
    const create = async (): Promise<void> => {
      await press("New topic");
      await field("Name").fill("notes");
      await Promise.all([page.waitForRequest("**/api/createTopic"), press("Create")]);
    };
    const seeDoubt = async (): Promise<void> => {
      await see("The broker does not respond. The change may have been made", "dialog");
      await press("Close");
    };
    const ofProxy = [502, 503, 504].map((status) => ({ status, contentType: "text/html", body: "<h1>nginx</h1>" }));
    for (const response of [...ofProxy, { status: 200, contentType: "application/json", body: '{"cut' }]) {
      await page.route("**/api/createTopic", (route) => route.fulfill(response), { times: 1 });
      await create();
      await seeDoubt();
    }
    broker.program().signal("SIGSTOP");
    await create();
    await page.clock.fastForward(60_000);
    await seeDoubt();
  });

  test("a session expires after an idle hour, and after 12 hours in use", async () => {
    const clock = new LeapingClock();
    const running = await startSecured(WITH_LOGINS, { clock });
    const ui = new WebUi(() => running.broker, "unused");
    onTestFinished(() => (ui.stop(), running.stop()));
    site = new Site(`page: ${ui.url}\nmillrace ready on 127.0.0.1:${running.port},`);
    const userAfter = async (ms: number, session: Site): Promise<string | null> => {
      clock.leap(ms);
      return (await session.call("session", {})).user;
    };
    const idle = await site.as("alice", "wonder land");
    expect([await userAfter(0.99 * HOUR_MS, idle), await userAfter(1.01 * HOUR_MS, idle)]).toEqual(["alice", null]);

    await go("topics");
    await signIn("alice", "wonder land");
    await press("New topic");
    await field("Name").fill("typed-before");
    const busy = site.with((await storedToken())!);
    for (let step = 0; step < 13; step++) expect(await userAfter(0.9 * HOUR_MS, busy)).toBe("alice");
    expect(await userAfter(0.4 * HOUR_MS, busy)).toBeNull();
    await see("Your session has ended");
    await signIn("alice", "wonder land");
    await press("Create");
    await see("typed-before", "main h1");
  });

  test("a secured cluster works behind a proxy with a path prefix, and any node ends a session", async () => {
    const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], {
      "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
      "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
      "sasl.mechanism.inter.broker.protocol": "PLAIN",
      "listener.name.plaintext.plain.sasl.jaas.config": USERS,
      "listener.name.plaintext.scram-sha-256.sasl.jaas.config":
        "org.apache.kafka.common.security.scram.ScramLoginModule required;",
      "broker.session.timeout.ms": "30000",
      "controller.quorum.fetch.timeout.ms": "10000",
    });
    onTestFinished(() => nodes.remove());
    await Promise.all(nodes.all.map((node) => node.start(["--page-port", "0"])));
    const file = join(root, "alice.properties");
    const login = { "security.protocol": "SASL_PLAINTEXT", ...credentials("PLAIN", "alice", "wonder land") };
    writeFileSync(file, formatProperties(Object.entries(login)));
    site = new Site(nodes.node(3).log);
    const behind = new Site(nodes.node(1).log);
    const setPassword = async (password: string): Promise<void> => {
      await alterUser("carol", "--command-config", file, "--add-config", `SCRAM-SHA-256=[password=${password}]`);
      await eventually(() => behind.call("login", { user: "carol", password, mechanism: "" }));
    };
    await setPassword("salted");
    const alice = await behind.as("alice", "wonder land");
    await eventually(() => alice.create("spread", 3, 3));
    for (const partition of [0, 1, 2]) await alice.call("produce", { ...HELLO, topic: "spread", partition });

    const prefix = "/tools/kafka/";
    const proxy = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const { pathname } = new URL(request.url);
        if (!pathname.startsWith(prefix)) return new Response("outside the prefix", { status: 404 });
        const { headers, method } = request;
        const body = method === "POST" ? await request.text() : null;
        const url = behind.url + pathname.slice(prefix.length);
        return fetch(url, { method, headers, body }).catch(() => new Response("Bad Gateway", { status: 502 }));
      },
    });
    onTestFinished(() => proxy.stop(true));
    await page.goto(`${proxy.url.origin}${prefix}#/topics/spread`);
    await signIn("carol", "salted");
    await see("3 messages");
    await typeMessage();
    await setPassword("peppered");
    await see("Your session has ended");
    await signIn("carol", "peppered");
    await press("Send");
    await see("typed before", "table");
    await nodes.node(1).stop();
    await see("The broker does not respond.");
  });

  async function openAcls(properties: Readonly<Record<string, string>> = {}): Promise<void> {
    await serve({ authorizer: "acl", "super.users": "User:ANONYMOUS", ...properties });
    await page.goto(`${site.url}#token=${site.token}`);
    await see("Lock changes");
    await go("acls");
  }

  async function typeDenial(typed: Readonly<Record<string, string>>): Promise<void> {
    await press("Add ACL");
    await field("Permission").selectOption("deny");
    for (const [label, text] of Object.entries({ Principal: "bob", Name: "events", ...typed })) {
      await field(label).fill(text);
    }
    await field("read").check();
  }

  const aclCount = async (): Promise<number> => (await site.call("acls", { filter: "", type: "", skip: 0 })).total;

  test("an ACL that can never match is refused, with what to type", async () => {
    await openAcls();
    const host = "Host or CIDR range";
    for (const [label, text, advice] of [
      ["Name", "events*", "give events as a prefix"],
      ["Name", "a, b", "one ACL for each"],
      ["Principal", "user:bob", "write User:bob"],
      ["Principal", "User: bob", "write User:bob"],
      ["Principal", " ", "write User:NAME"],
      [host, "localhost", "write 127.0.0.1"],
      [host, "999.1.1", "give an IP address"],
      [host, "a, b", "one ACL for each"],
    ] as const) {
      await typeDenial({ [label]: text });
      await press("Add");
      await see(advice, "dialog");
      await see("Nothing was changed.");
      if (text === "events*") await look("acl-refused");
      await press("Close");
    }
    expect(await aclCount()).toBe(0);
  });

  test("Kafka's clients can store such an ACL, and the web UI and the command can remove it", async () => {
    await openAcls();
    const creations = ["user:bob", "User:"].map((principal) => ({
      resourceType: ResourceType.TOPIC,
      resourceName: "events*",
      resourcePatternType: PatternType.LITERAL,
      principal,
      host: "localhost",
      operation: Operation.CLUSTER_ACTION,
      permissionType: Permission.DENY,
    }));
    await ask(Number(site.broker.split(":")[1]), createAclsRequest, createAclsResponse, { creations });
    expect(await aclCount()).toBe(2);
    const rule = "--topic events* --deny-principal User: --deny-host localhost --operation ClusterAction".split(" ");
    expect(await millrace(["acls", "-b", site.broker, "--remove", "--force", ...rule])).toMatchObject({ code: 0 });
    await page.reload();
    await press("Remove");
    await see("user:bob will no longer be denied cluster action", "dialog");
    await press("Remove");
    await see("No ACLs.");
  });

  test("the dialog shows the effect, and asks before it closes or opens a resource", async () => {
    await openAcls({ "allow.everyone.if.no.acl.found": "true" });
    await typeDenial({});
    await see('User:bob will be denied read on the topic "events" from any host');
    await see("all but super users are shut out");
    await look("acl-first");
    await press("Add");
    await see("read the warning");
    expect(await aclCount()).toBe(0);
    await field("Go ahead anyway").check();
    await press("Add");
    await see("1 ACL added.");

    await typeDenial({ Principal: "eve" });
    await press("Add");
    await see("User:eve", "table");
    await press("Remove");
    await press("Remove");
    await page.locator("table").getByText("User:eve").waitFor({ state: "detached" });

    await press("Remove");
    await see("Without it, it is open to everyone");
    await look("acl-last");
    await press("Remove");
    await see("read the warning");
    await field("Go ahead anyway").check();
    await press("Remove");
    await see("No ACLs.");
  });
});
