/** The remedies for replicas and controllers that share a machine. Each loopback address stands for a machine. */
import { expect, test } from "bun:test";
import { commandIn, manual } from "../../support/remedies/advice.ts";
import { Site } from "../../support/remedies/site.ts";

test("replicas and controllers that share a host are moved apart", async () => {
  await using site = new Site();
  await site.startJoined(2, "--host", "127.0.0.1");
  const first = site.node(1);
  await site.add("--host", "127.0.0.2", ...first.join).start();
  await first.untilVoters(1, 2, 3);
  await site.create("old", "1:2:3,2:1:3", 2);
  await first.until("cluster", /whose loss leaves fewer than min.insync.replicas/);

  await site.add("--host", "127.0.0.3", ...first.join).start();
  const report = await first.until("cluster", /although another host has none/);
  expect(report).toContain("controllers 1, 2 share a host");
  await first.says("topics --create --topic new --partitions 8 --replication-factor 3");
  const described = await first.until("topics --describe --topic new", /Partition: 7/);
  const placed = Array.from(described.matchAll(/Replicas: (\S+)/g), ([, ids]) => ids!.split(",").sort().join());
  expect(new Set(placed)).toEqual(new Set(["1,3,4", "2,3,4"]));

  await first.succeeds(commandIn(report, "rebalance"));
  const steps = manual("operate/sizing.md", "Several brokers on a machine");
  await first.succeeds(commandIn(steps, "quorum remove-controller", { ID: "2" }));
  await first.untilVoters(1, 3, 4);
  expect(await first.until("cluster", /Nothing is at risk/)).not.toContain("share a host");

  await Promise.all([site.node(1), site.node(2)].map((node) => node.program!.kill()));
  Object.assign(site.node(3), { address: `127.0.0.2:${site.node(3).port}` });
  await site.node(3).until("topics --describe --topic old", /^(?![^]*Isr: \S*[12])[^]*Partition: 1/);
  await site.expectServed();
}, 300_000);
