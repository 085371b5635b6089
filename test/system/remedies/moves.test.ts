/** The remedies that reassignments and removals print. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Program, freePort } from "../../support/programs/process.ts";
import { SERVER_ENTRY } from "../../support/programs/server_entry.ts";
import { flagsIn, match, quoted } from "../../support/remedies/advice.ts";
import { testUsuallyIf } from "../../support/runner/form.ts";
import { untilMatch } from "../../support/remedies/operated_node.ts";
import { produce } from "../../support/remedies/records.ts";
import { Site } from "../../support/remedies/site.ts";
import { ZooClient } from "../../support/zookeeper/client.ts";

test("a reassignment that waits for a broker is joined by another, and verified again when that is back", async () => {
  await using site = new Site(2);
  await site.startJoined(2, "--set", "broker.session.timeout.ms=120000");
  const first = site.node(1);
  const second = site.node(2);
  await site.create("orders", "1");
  await site.create("shared", "1:2");
  await site.create("more", "1");
  const plan = (topic: string, place: object): string => {
    const path = join(site.root, `${topic}.json`);
    writeFileSync(path, JSON.stringify({ version: 1, partitions: [{ topic, partition: 0, ...place }] }));
    return `millrace reassign --reassignment-json-file ${quoted([path])}`;
  };
  const shared = plan("shared", { replicas: [1, 2] });
  await first.succeeds(`${shared} --execute --throttle 1000000`);
  const isThrottled = async () =>
    (await first.says("configs --describe --entity-type brokers --entity-name 2")).includes("throttled.rate");
  expect(await isThrottled()).toBe(true);

  // A frozen broker is still listed, but creates no replica.
  second.program!.signal("SIGSTOP");
  await first.succeeds(`${plan("orders", { replicas: [1, 2] })} --execute`);
  const more = `${plan("more", { replicas: [1], log_dirs: [first.dirs[1]] })} --execute`;
  await first.succeeds(`${more} ${flagsIn(await first.fails(more), /or give (--\w+)/).join(" ")}`);
  second.program!.signal("SIGCONT");
  await first.until("reassign --list", /No partition reassignments/);
  await second.stop();
  const verify = match(await first.succeeds(`${shared} --verify`), /Broker 2 is not in service: run (--\w+) again/);
  await second.start();
  await first.succeeds(`${shared} ${verify}`);
  expect(await isThrottled()).toBe(false);
  await site.expectServed();
});

testUsuallyIf(false)("a standby's znodes get a tree as its warning says", async () => {
  await using site = new Site();
  await site.startJoined(3);
  const port = freePort();
  await site.node(2).restart("--zookeeper-port", String(port));
  const [warning] = await site.node(2).program!.waitFor(/there is no tree yet.*/, 120_000);
  const flags = flagsIn(warning, /start every controller with (--\S+)/);
  for (const id of [1, 3]) await site.node(id).restart(...flags, String(freePort()));
  const create = async () => {
    const client = await ZooClient.connect(port);
    return String((await client.create("/new").finally(() => client.drop())).error);
  };
  expect(await untilMatch(create, /^0$/)).toBe("0");
});

testUsuallyIf(false)("the only node with znodes is removed with the flag in the refusal", async () => {
  await using site = new Site();
  const first = site.add("--zookeeper-port", String(freePort()));
  await first.start();
  for (let count = 0; count < 2; count++) await site.add(...first.join).start();
  await first.untilVoters(1, 2, 3);
  await site.create("orders", "2:3");
  const remove = "millrace cluster remove 1 --fewer-replicas";
  const via = site.node(2);
  await via.succeeds(`${remove} ${flagsIn(await via.fails(remove), /or add (--\S+)/).join(" ")}`);
  await via.untilVoters(2, 3);
  await site.expectServed(undefined, via);
});

testUsuallyIf(false)("a drain that producers outrun ends with a higher throttle", async () => {
  await using site = new Site();
  await site.startJoined(2, "--set", "replica.fetch.max.bytes=10000");
  await site.create("orders", "1");
  const write = async (): Promise<void> => {
    const values = ["x".repeat(100_000)];
    await produce(site.node(1), "orders-0", values);
    site.acknowledged.get("orders-0")!.push(...values);
  };
  for (let count = 0; count < 20; count++) await write();
  const words = [process.execPath, SERVER_ENTRY, "rebalance", "--drain", "1", "-b", site.node(2).address];
  const slow = Program.start([...words, "--throttle", "20000"]);
  for (let count = 0; count < 300 && !slow.output.includes("producers write"); count++) {
    await Promise.all([write(), Bun.sleep(200)]);
  }
  slow.signal("SIGINT");
  await slow.exited;
  const flags = flagsIn(slow.output, /again with a higher (--\w+)/);
  await site.node(2).succeeds(`millrace rebalance --drain 1 ${flags.join(" ")} 100000000`);
  expect(await site.node(2).says("topics --describe --topic orders")).toContain("Leader: 2");
  await site.expectServed();
});
