/** The advice of `millrace cluster`, `cluster remove` and `rebalance` about which nodes a cluster has. */
import { expect, test } from "bun:test";
import { metaOf } from "../../../engine/tools/shell/node_directory.ts";
import { commandIn, flagsIn, match, quoted, succeeds } from "../../support/remedies/advice.ts";
import { CLUSTERS, Site } from "../../support/remedies/site.ts";
import type { Role } from "../../support/remedies/site.ts";
import { sampled } from "../../support/runner/form.ts";

const COMBINED = "broker,controller";
const SERVERS = /all three in (\S+)/;
const JOIN = /`millrace serve (--join HOST:PORT)`/;

/** Starts a new controller in one of the two ways that its first start names, and returns its id. */
async function addVoter(site: Site, advice: string, role: Role, way: "format" | "join"): Promise<number> {
  const first = site.node(1);
  const broker = site.node(2);
  const node = site.add();
  site.configure(node, role, { [match(advice, SERVERS)]: `127.0.0.1:${first.port + 1}` });
  const config = quoted([site.configOf(node)]);
  const placeholders = { FILE: config, ID: metaOf(first.dir)!.clusterId!, "HOST:PORT": broker.address };
  const refusal = await node.refusal();
  if (way === "format") {
    const same = refusal.includes("with the same --config") ? `--config ${config}` : "";
    await succeeds(`${commandIn(refusal, "format", placeholders)} ${same}`);
  }
  await node.start(...(way === "format" ? [] : flagsIn(refusal, /add (--join \S+)/, placeholders)));
  await broker.until("quorum describe --replication", new RegExp(`^${node.id} +\\S+ +\\d+ +0 `, "m"));
  await broker.succeeds(commandIn(advice, "quorum add-controller", placeholders));
  return node.id;
}

// Both mostly wait for sessions to expire.
test.concurrent.each(sampled(CLUSTERS))(
  "%s: a node that is lost for good is removed, following each refusal",
  async (name, start) => {
    await using site = new Site();
    await start(site);
    const first = site.node(1);
    const lost = site.node(3);
    await site.create("orders", "3:2:1");
    await site.create("single", "2");
    await first.succeeds(commandIn(await first.until("cluster", /has one replica/), "topics"));
    await first.untilWell();
    await site.create("alone", "3");
    await lost.lose();
    const status = await first.until("cluster", /^3 .* not there +silent/m);
    let remove = commandIn(status, "cluster remove");
    expect(commandIn(await first.fails("millrace rebalance"), "cluster remove")).toBe(remove);

    if (name === "static voters") {
      const refusal = await first.fails(remove);
      await lost.start(...flagsIn(refusal, /(--join \S+ --replace \S+)/, { "HOST:PORT": first.address, ID: "3" }));
      await first.untilVoters(1, 2, 3);
      await first.succeeds(commandIn(refusal, "quorum upgrade"));
      await first.until("features describe", /^kraft\.version +1 /m);
      await lost.lose();
      await first.until("cluster", /^3 .* not there/m);
    }
    for (let refusals = 0; refusals < 2; refusals++) {
      remove += ` ${flagsIn(await first.fails(remove), /or add (--\S+)/).join(" ")}`;
    }
    await first.succeeds(remove);
    site.acknowledged.set("alone-0", []);
    await first.untilVoters(1, 2);
    await first.restart();
    await site.expectServed();

    const advice = await first.until("cluster", /there are two controllers/);
    if (name === "static voters")
      return void (await first.untilVoters(1, 2, await addVoter(site, advice, COMBINED, "join")));
    await site.add().start(...flagsIn(advice, JOIN, { "HOST:PORT": first.address }));
    await first.untilVoters(1, 2, 3);
  },
);

test.each([
  ["one static voter beside a broker", [COMBINED, "broker"]],
  ["one dedicated controller", ["controller", "broker", "broker"]],
] as const)("a quorum of %s gets the voters that it lacks, and then survives a lost disk", async (_, roles) => {
  await using site = new Site();
  await site.startStatic(roles);
  const first = site.node(1);
  const broker = site.node(2);
  await site.create("orders", "2", 1, broker);
  const advice = await broker.until("cluster", /is the only controller/);
  await broker.succeeds(commandIn(advice, "quorum upgrade"));
  const added = [await addVoter(site, advice, roles[0], "format"), await addVoter(site, advice, roles[0], "join")];
  await broker.untilVoters(1, ...added);
  const servers = [1, ...added].map((id) => `127.0.0.1:${site.node(id).port + 1}`).join();
  site.configure(first, roles[0], { [match(advice, SERVERS)]: servers });
  site.configure(broker, "broker", { [match(advice, SERVERS)]: servers });
  await broker.restart();
  await first.lose();
  await first.start(...flagsIn(await broker.until("cluster", /--replace 1/), /add (--join .*)/));
  const { directoryId } = metaOf(first.dir)!;
  await broker.until("quorum describe --replication", new RegExp(`^1 +${directoryId} .*(Follower|Leader)`, "m"));
  await site.expectServed(undefined, broker);
});

test("a removal that has only drained brokers to go to succeeds when one is undrained", async () => {
  await using site = new Site();
  await site.startStatic([COMBINED, "broker"]);
  await site.create("orders", "2");
  await site.any.succeeds("millrace rebalance --drain 1");
  const refusal = await site.any.fails("millrace cluster remove 2");
  await site.any.succeeds(commandIn(refusal, "rebalance"));
  await site.any.succeeds("millrace cluster remove 2");
  await site.expectServed();
});

test("a node that has adopted its topics lets another join after a start without the flag", async () => {
  await using site = new Site();
  const first = site.add();
  await first.start("--adopt");
  await site.create("orders", "1");
  const second = site.add(...first.join);
  expect(await second.refusal()).toContain("start it without --adopt first");
  await first.restart();
  await second.start();
  await site.expectServed(["orders-0"], second);
});
