/** Drives Chromium through settings, offset resets and the cluster's state, while nodes fail or permissions are missing. */
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { Client } from "../../../engine/cluster/client/client.ts";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/76_share_group_heartbeat.ts";
import {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/88_streams_group_heartbeat.ts";
import { USERS } from "../../support/broker/secured.ts";
import { millrace, printed } from "../../support/cli/harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { CHROMIUM, startChromium } from "../../support/ui/chromium.ts";
import { DESK, PHONE, driverOf } from "../../support/ui/driver.ts";
import { LIST, QUICK_GROUPS, Site, WAIT_MS, settings, startSite } from "../../support/ui/site.ts";
import { Program, freePorts } from "../../support/programs/process.ts";
import { topologyOf } from "../../support/group/streams/topologies.ts";
import { commit, findGroup } from "../../support/group/wire_groups.ts";

setDefaultTimeout(WAIT_MS);
const BEGAN = Math.floor(Date.now() / 1000) * 1000 - 600_000;
const PATIENT = { "broker.session.timeout.ms": "120000", "replica.lag.time.max.ms": "120000" };

if (CHROMIUM === null) console.log("skipped: page_operations: no chromium here");

describe.skipIf(CHROMIUM === null)("operations in a browser", () => {
  const root = mkdtempSync(join(tmpdir(), "millrace-page-"));
  let site: Site;
  let browser: Browser;
  let page: Page;
  const { complaints, field, go, look, press, see, watch } = driverOf(() => ({ page, site }));
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const accept = () => page.getByLabel("Go ahead anyway").check();
  const command = (line: string) => printed([...line.split(" "), "-b", site.broker]);

  async function open(next: Site): Promise<void> {
    site = next;
    await page?.close();
    page = await browser.newPage({ viewport: DESK, timezoneId: "UTC", locale: "en-US" });
    watch();
    await page.goto(site.token === "" ? site.url : `${site.url}#token=${site.token}`);
    await page.locator("h1").waitFor();
  }

  async function edit(place: string, name: string, value: string): Promise<void> {
    await go(`${place}?filter=${name}`);
    await press(`Edit ${name}`);
    await page.getByLabel(/^Value for/).fill(value);
  }

  async function startCluster(properties: Record<string, string>): Promise<Nodes> {
    const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], properties);
    onTestFinished(async () => {
      await page.close();
      await nodes.remove();
    });
    await nodes.startAll();
    return nodes;
  }

  beforeAll(async () => void (browser = await startChromium()));

  afterEach(() => expect(complaints.splice(0).filter((line) => !/status of (403|409|503)/.test(line))).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await Program.killAll();
    rmSync(root, { recursive: true, force: true });
  });

  describe("on a machine with two brokers", () => {
    let program: Program;
    let healthPort: number;
    const valueOn = async (name: string, setting: string) =>
      (await site.call("settings", { kind: "broker", name })).find((one) => one.name === setting)!.value;

    beforeAll(async () => {
      const [port, , furtherPort, , health] = freePorts(5);
      healthPort = health;
      const own = { ...QUICK_GROUPS, "machine.port.step": String(furtherPort - port), "node.id": "1" };
      const args = [
        "--brokers",
        "2",
        "--port",
        String(port),
        "--page-port",
        "0",
        "--health-port",
        String(health),
        ...settings(own),
      ];
      const started = await startSite(join(root, "machine"), args);
      program = started.program;
      await open(started.site);
      await site.untilBrokers(2);
    });

    afterAll(async () => {
      await page.close();
      await program.stop();
    });

    test("a setting that deletes messages says how many, and asks", async () => {
      await site.create("week");
      await site.write("week", [Array.from({ length: 1_200 }, () => ({ value: "v", timestamp: String(BEGAN) }))]);
      await edit("topics/week/settings", "retention.ms", "7");
      await see("From 7 d to 7 ms.");
      await see("Messages older than 7 ms are deleted. This deletes up to 1,200 messages now");
      await look("retention");
      await page.keyboard.press("Enter");
      await page.getByLabel(/^Value for/).fill("14 d");
      await see("From 7 d to 14 d.");
      await page.keyboard.press("Enter");
      await see("retention.ms is saved");
      expect(await command("configs --describe --topic week")).toContain("retention.ms=1209600000 ");
      expect(program.output.match(/a change was made in the web UI \(set\)/g)).toHaveLength(1);

      await edit("topics/week/settings", "retention.bytes", "1 KiB");
      await see(/A partition above 1 KiB loses its oldest messages. This deletes up to [\d.]+ KiB/);
      await edit("topics/week/settings", "cleanup.policy", "compact");
      await see("Only the newest message of each key is kept, and none without a key. This affects up to 1,200");
      await site.create("inheriting");
      await site.write("inheriting", [[{ value: "old", timestamp: String(BEGAN) }, { value: "new" }]]);
      await edit("settings", "log.retention.ms", "5 min");
      await see("Messages older than 5 min are deleted. This deletes up to 1 message in 1 topic now");

      const change = { kind: "topic", name: "week", setting: "retention.ms", value: "7" } as const;
      expect(await site.refusal("set", change)).toStartWith("409");
      await edit("topics/week/settings", "retention.ms", "1 h");
      await accept();
      await press("Save");
      await see("· 1 h");
    });

    test("taking a setting back asks too, if the default deletes more", async () => {
      await site.create("kept");
      await site.write("kept", [[{ value: "v", timestamp: String(BEGAN - 30 * 86_400_000) }]]);
      await site.call("set", { kind: "topic", name: "kept", setting: "retention.ms", value: "-1" });
      await go("topics/kept/settings?filter=retention.ms");
      await press("Edit retention.ms");
      await page.getByLabel("Reset to default").check();
      await see("Messages older than 7 d are deleted. This deletes up to 1 message");
    });

    test("a setting that has changed since the preview is shown again before it is saved", async () => {
      await site.create("raced");
      await edit("topics/raced/settings", "retention.ms", "10 d");
      await see("From 7 d to 10 d.");
      await command("configs --alter --topic raced --add-config retention.ms=-1");
      await press("Save");
      await see("has changed since this preview");
      await see("From -1 to 10 d.");
      await see("Messages older than 10 d are deleted. Nothing is affected now.");
      await accept();
      await press("Save");
      await see("· 10 d");
    });

    test("confirming the clock asks, because it releases retention", async () => {
      await edit("settings", "log.retention.confirmed.timestamp", String(Date.now()));
      await see("Retention then deletes the messages that it holds back");
    });

    test("a reset is refused if the topic is created again, and a commit beyond the end is marked", async () => {
      await site.create("anchor");
      await site.create("again");
      await site.write("again", [[{ value: "v" }]]);
      await site.commit("ahead", "anchor", [5]);
      await go("groups/ahead");
      await see("A commit lies beyond the end of its partition");
      await press("Reset offsets");
      await field("Topic").fill("again");
      await field("To").selectOption("latest");
      await see("again · 0");
      await site.call("deleteTopic", { topic: "again" });
      await site.create("again");
      await press("Reset");
      await see("again was created anew since this preview");
    });

    test("settings apply to the cluster unless a node is picked", async () => {
      await edit("settings", "message.max.bytes", "2 MiB");
      await press("Save");
      await see("cluster", "table");
      expect(await command("configs --describe --broker-defaults")).toContain("message.max.bytes=2097152 ");
      await eventually(
        () => valueOn("1001", "message.max.bytes"),
        (value) => value === "2097152",
      );
      await edit("settings/1001", "message.max.bytes", "3 MiB");
      await press("Save");
      await see("is saved");
      await edit("settings", "message.max.bytes", "4 MiB");
      await see("It does not apply to node 1001");
      await page.getByLabel("Reset to default").check();
      await accept();
      await press("Save");
      await see("default", "table");
      await look("cluster-settings");
      await page.setViewportSize(PHONE);
      await see("node 1001", "table");
      await see("default", "table");
      await page.setViewportSize(DESK);

      await edit("settings", "min.insync.replicas", "2");
      await accept();
      await press("Save");
      await see("min.insync.replicas is saved");
      await go("settings/1?filter=listeners");
      await button("Edit advertised.listeners").or(page.getByText("at start")).first().waitFor();
      expect(await button("Edit listeners").count()).toBe(0);
    });

    test("a connection limit that excludes the operator is refused, by the commands too", async () => {
      await edit("settings", "max.connections.per.ip", "1");
      await see("would lock out the commands and the web UI");
      expect(await button("Save").isDisabled()).toBe(true);
      await look("lockout");
      const alter = (config: string) =>
        millrace(["configs", "-b", site.broker, "--alter", "--broker", "1", "--add-config", config]);
      for (const config of [
        "max.connections.per.ip=1",
        "max.connections=2",
        "max.connections.per.ip.overrides=localhost:1",
        "listener.name.plaintext.max.connections=1",
      ]) {
        expect((await alter(config)).error, config).toContain("would lock out");
      }
      expect((await alter("max.connections.per.ip=1,max.connections.per.ip.overrides=127.0.0.1:500")).code).toBe(0);
      await go("settings/1?filter=max.connections.per.ip.overrides");
      await press("Edit max.connections.per.ip.overrides");
      await page.getByLabel("Reset to default").check();
      await see("max.connections.per.ip: a limit of 1 would lock out");
    });

    test("a reset of a topic moves all of its partitions, as the command does", async () => {
      await site.create("thirds", 3);
      const message = (n: number) => ({ value: "v", partition: n % 3, timestamp: String(BEGAN + n * 1000) });
      await site.write("thirds", [Array.from({ length: 60 }, (_, n) => message(n))]);
      await site.commit("partial", "thirds", [20]);
      await go("groups/partial");
      await see("The lag leaves out 2 partitions with neither a commit nor a consumer.");
      await press("Reset offsets");
      await field("To").selectOption("offset");
      await see("Enter a whole number.");
      expect(await button("Reset").isDisabled()).toBe(true);
      await field("To").selectOption("time");
      const time = new Date(BEGAN + 29_000).toISOString().slice(0, 19);
      await field("Local time").fill(time.replace(/:00$/, ""));
      await see(`at or after ${time.replace("T", " ")}`);
      await see("no commit", "dialog");
      expect((await field("Local time").boundingBox())!.width).toBeGreaterThan(300);
      await look("reset-time");
      await field("Topic").fill("");
      await see("partitions without a commit are not reset (2 of 3 in thirds)");
      const reset = ["groups", "-b", site.broker, "--reset-offsets", "--group", "partial", "--json"];
      const ofAll = await millrace([...reset, "--all-topics", "--to-earliest"]);
      expect(ofAll.error).toContain("partitions without a commit are not reset (2 of 3 in thirds)");
      const planned = await printed([...reset, "--topic", "thirds", "--to-datetime", `${time}Z`]);
      await field("Topic").fill("thirds");
      await see("no commit", "dialog");
      await press("Reset");
      await see("3 offsets moved");
      const { lag, offsets } = await site.call("group", { group: "partial" });
      expect(offsets.map(({ committed }) => committed)).toEqual([10, 10, 9]);
      expect(JSON.parse(planned)).toMatchObject([{ offset: 10 }, { offset: 10 }, { offset: 9 }]);
      expect(lag).toBe(31);
    });

    test("a group without commits can be reset", async () => {
      await site.create("fresh", 2);
      await site.write("fresh", [[{ value: "v", partition: 1 }]]);
      const consumer = site.kafka().consumer({ groupId: "newcomer", maxWaitTimeInMs: 100 });
      await consumer.subscribe({ topic: "fresh" });
      await consumer.run({ autoCommit: false, eachBatch: async () => {} });
      await consumer.disconnect();
      await go("groups/newcomer");
      await press("Reset offsets");
      await see("the group has no offsets that you may see: enter a topic");
      await field("Topic").fill("fresh");
      await press("Reset");
      await see("2 offsets moved");
    });

    test("the overview has the traffic of both brokers, and names one that is silent", async () => {
      await command("topics --create --topic second --replica-assignment 1001");
      await go("overview");
      await see("Live on nodes 1, 1001");
      await see("millrace.brokers/2");
      const isListed = () => page.getByRole("link", { name: "second" }).isVisible();
      await eventually(() => site.write("second", [[{ value: "v" }]]).then(isListed), Boolean);
      await look("machine");
      const health = await fetch(`http://127.0.0.1:${healthPort}/health`);
      const further = ((await health.json()) as { brokers: { pid: number }[] }).brokers[1].pid;
      process.kill(further, "SIGSTOP");
      onTestFinished(() => void process.kill(further, "SIGCONT"));
      await see("node 1001 does not respond: its traffic, volumes and problems are missing here");
      await see("1 of 2");
    });
  });

  test("share and streams groups show their members and lag", async () => {
    const quick = settings({ ...QUICK_GROUPS, "group.streams.initial.rebalance.delay.ms": "0" });
    await open((await startSite(join(root, "groups"), ["--port", "0", ...quick])).site);
    await site.create("input", 2);
    await site.write("input", [[0, 1, 1].map((partition) => ({ partition, value: "v" }))]);
    const client = await Client.connect({ host: "127.0.0.1", port: +site.broker.split(":")[1], clientId: "worker" });
    onTestFinished(() => client.close());
    await findGroup(client, "flow");
    const streams = { request: streamsGroupHeartbeatRequest, response: streamsGroupHeartbeatResponse };
    const member = { groupId: "flow", memberId: "m1", endpointInformationEpoch: 0 };
    const joining = { topology: topologyOf({ reads: ["input"] }), rebalanceTimeoutMs: 60_000, processId: "p" };
    const { memberEpoch } = await client.call(streams, { ...member, memberEpoch: 0, ...joining });
    await commit(client, "flow", "input", { 1: 1 }, { memberId: "m1", epoch: memberEpoch });
    await client.call(
      { request: shareGroupHeartbeatRequest, response: shareGroupHeartbeatResponse },
      { groupId: "pool", memberId: "m2", memberEpoch: 0, subscribedTopicNames: ["input"] },
    );
    await go("groups");
    await see("streams", "table");
    await see("share", "table");
    await go("groups/pool");
    await see("m2");
    await see("The offsets of a share group cannot be reset here.");
    expect(await site.refusal("reset", { group: "pool", moves: [] })).toContain("share group");
    await go("groups/flow");
    await see("m1");
    await see(/^2$/, ".chart");
    await client.call(streams, { ...member, memberEpoch: -1 });
    await see("No consumer is connected");
    await press("Reset offsets");
    await see("read 1 message again and skip 0");
    await press("Reset");
    await see(/^3$/, ".chart");
  });

  test("a change for the cluster is judged by what each node has started with", async () => {
    const nodes = new Nodes(["broker,controller", "broker"], PATIENT);
    onTestFinished(async () => {
      await page.close();
      await nodes.remove();
    });
    await Promise.all([nodes.node(1).start(), nodes.node(2).start(["--set", "log.retention.hours=-1"])]);
    await open(new Site(nodes.node(1).log));
    await site.untilBrokers(2);
    await command("topics --create --topic forever --replica-assignment 2");
    await site.write("forever", [[{ value: "v", timestamp: String(BEGAN - 40 * 86_400_000) }]]);
    await edit("settings", "log.retention.ms", "30 d");
    await see("Messages older than 30 d are deleted. This deletes up to 1 message in 1 topic now");
    await edit("topics/forever/settings", "retention.ms", "30 d");
    await see("This deletes up to 1 message now");
    await nodes.node(2).kill();
    await edit("settings", "log.retention.ms", "30 d");
    await see("The defaults of node 2 are unknown");
  });

  test("a drained node, and two dead ones of three, are named as by the command", async () => {
    const nodes = await startCluster(PATIENT);
    await open(new Site(nodes.node(1).log));
    await site.untilBrokers(3);
    await site.create("copied", 3, 2);
    await millrace(["rebalance", "-b", site.broker, "--drain", "3"]);
    await go("cluster");
    await see("drained", "table");
    await go("overview");
    await see("3 of 3");
    await Promise.all([nodes.node(2).kill(), nodes.node(3).kill()]);
    await see("1 of 3");
    await see("node 2: no response");
    await see("node 3: no response");
    await look("two-down");
    const { out } = await millrace(["cluster", "-b", site.broker, "--json"]);
    const { nodes: rows, risks } = await site.call("cluster", {});
    expect(rows.map(({ status }) => status)).toEqual(["in service", "no response", "no response"]);
    expect(JSON.parse(out)).toMatchObject({ nodes: rows, risks });
    await go("topics");
    await see("no response", "table");
    await edit("topics/copied/settings", "segment.ms", "1 h");
    await see("no controller responds, so nothing can be changed now");
  });

  test("a frozen coordinator is named, before and after it is fenced", async () => {
    const single = { "offsets.topic.replication.factor": "1", "broker.session.timeout.ms": "25000" };
    const nodes = await startCluster({ ...QUICK_GROUPS, ...single });
    await open(new Site(nodes.node(1).log));
    await site.untilBrokers(3);
    await site.create("read", 1, 3);
    for (const group of ["a", "b", "c"]) await site.commit(group, "read", [0]);
    const views = await Promise.all(["a", "b", "c"].map((group) => site.call("group", { group })));
    const ofThird = ["a", "b", "c"][
      views.findIndex(({ coordinator }) => coordinator.endsWith(`:${nodes.node(3).port}`))
    ];
    const other = await browser.newPage();
    onTestFinished(() => other.close());
    await other.goto(`${site.url}#/groups/${ofThird}`);
    await other.getByText("No consumer is connected").waitFor();
    await go("groups");
    await page.getByRole("link", { name: ofThird, exact: true }).waitFor();
    nodes.node(3).signal("SIGSTOP");
    await see("Node 3 does not respond: its groups are missing.");
    await other.getByText(/What is shown is from \d\d:/).waitFor();
    await see("1 of 3 partitions of __consumer_offsets have no leader: their groups are missing.");
    await look("frozen-coordinator");
    expect((await site.call("groups", LIST)).total).toBe(2);
  });

  test("a user who may describe only the cluster sees the risk, and that topics are hidden", async () => {
    const nodes = await startCluster({
      "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
      "sasl.enabled.mechanisms": "PLAIN",
      "sasl.mechanism.inter.broker.protocol": "PLAIN",
      "listener.name.plaintext.plain.sasl.jaas.config": USERS,
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:alice;User:ANONYMOUS;User:node",
    });
    const alice = await new Site(nodes.node(1).log).as("alice", "wonder land");
    await alice.untilBrokers(3);
    await alice.create("confidential", 81, 1);
    const who = { principal: "User:bob", host: "*", permission: "allow", pattern: "literal" };
    const what = { type: "cluster", name: "kafka-cluster", operations: ["describe"] };
    await alice.call("changeAcls", { action: "add", ...who, ...what, acceptsLockout: true });
    await nodes.node(3).kill();
    await open(await alice.as("bob", 'b"ob'));
    await go("cluster");
    await see("27 partitions (in topics that you may not describe) have no leader");
    await see("No topics that you may see.");
    await look("hidden-topics");
    expect(await page.locator("main").innerText()).not.toMatch(/confidential|Nothing is at risk/);
    await go("topics");
    await see("You may not describe some topics.");
    await go("topics/confidential/settings");
    await see("which needs DESCRIBE on TOPIC confidential");

    const config = join(root, "bob.properties");
    await Bun.write(
      config,
      'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=bob\nsasl.password=b"ob\n',
    );
    const { error, out } = await millrace(["cluster", "-b", site.broker, "--command-config", config]);
    expect(error).toContain("this user may not describe all topics");
    expect(out).toMatch(/3 +- +not there/);
  });
});
