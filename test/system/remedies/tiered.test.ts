/** The remedies for a node with tiered storage in a folder. The tests must run in order. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { SOON, linesOf } from "../../support/objects/tiered_topic.ts";
import { commandIn, flagsIn, manual, match, quoted, succeeds } from "../../support/remedies/advice.ts";
import { testUsuallyIf } from "../../support/runner/form.ts";
import { untilMatch } from "../../support/remedies/operated_node.ts";
import { consume, produce } from "../../support/remedies/records.ts";
import { Site } from "../../support/remedies/site.ts";

const CONFIGS = ["remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1"];
/** These fill more than one segment. */
const LINE_COUNT = 1_200;

const site = new Site();
const store = join(site.root, "store");
const backups = join(site.root, "backups");
const node = site.add(...SOON, "--remote", store);
afterAll(() => site[Symbol.asyncDispose]());

/** Resolves when the node has uploaded a further segment, which only the store's owner does. */
async function offload(topic: string): Promise<void> {
  if (!site.acknowledged.has(`${topic}-0`)) {
    await node.says(`topics --create --topic ${topic} --config ${CONFIGS.join(" --config ")}`);
  }
  const before = site.acknowledged.get(`${topic}-0`) ?? [];
  const lines = linesOf(before.length, LINE_COUNT);
  await produce(node, `${topic}-0`, lines);
  site.acknowledged.set(`${topic}-0`, [...before, ...lines]);
  const isPast = async (): Promise<string> => {
    const text = await node.succeeds(`millrace get-offsets --topic ${topic} --time earliest-local`);
    return String(Number(text.split(":")[2]) > before.length);
  };
  await untilMatch(isPast, /true/);
}

/** The records that were not uploaded are lost. */
async function expectUploaded(topic: string, atLeast: number): Promise<void> {
  const found = await consume(node, `${topic}-0`);
  expect(found.length).toBeGreaterThan(atLeast);
  expect(found).toEqual(site.acknowledged.get(`${topic}-0`)!.slice(0, found.length));
  site.acknowledged.set(`${topic}-0`, found);
}

test("a node that was started without its store serves again with the flag in /health", async () => {
  await node.start();
  await offload("orders");
  const usual = node.usual;
  node.usual = usual.slice(0, -2);
  await node.stop();
  await node.start();
  await node.restart(...flagsIn(await node.untilProblem(/topic_not_supported/), /start it with (--\w+)/), store);
  node.usual = usual;
  await site.expectServed();
});

test("a store that has moved is used as the manual says", async () => {
  await node.stop();
  cpSync(store, `${store}-old`, { recursive: true });
  rmSync(store, { recursive: true });
  const usual = node.usual;
  node.usual = usual.slice(0, -2);
  await node.start(
    ...flagsIn(manual("operate/tiered-storage.md", "Ownership"), /start them with the new `(.*?)`/),
    `${store}-old`,
  );
  await offload("orders");
  await site.expectServed();
  await node.stop();
  cpSync(`${store}-old`, store, { recursive: true });
  node.usual = usual;
  await node.start();
});

test("a restored node takes over, and gets back a topic that its backup lacks", async () => {
  await succeeds(`millrace backup ${quoted([node.dir, backups])}`);
  await offload("later");
  await node.lose();
  const restored = await succeeds(`millrace restore ${quoted([backups, node.dir])}`);
  await node.start();
  const flags = flagsIn(await node.untilProblem(/remote_read_only/), /once with (--[\w-]+)/);
  expect(flagsIn(restored, /once with (--[\w-]+)/)).toEqual(flags);
  await node.restart(...flags);
  await node.program!.waitFor(/leave out --take-over/, 120_000);
  await node.restart();
  const problems = await node.untilProblem(/which the metadata lacks/);
  await node.succeeds(commandIn(problems, "recover-topics", { URL: quoted([store]) }));
  await expectUploaded("later", 0);
  await offload("orders");
  await site.expectServed();
});

test("records that were uploaded after a backup are recovered on an empty node, as the log and the manual say", async () => {
  await succeeds(`millrace backup ${quoted([node.dir, backups])}`);
  const backedUp = site.acknowledged.get("orders-0")!.length;
  await offload("orders");
  await node.lose();
  await succeeds(`millrace restore ${quoted([backups, node.dir])}`);
  await node.start();
  const [warning] = await node.program!.waitFor(/the store has later records.*/, 120_000);
  await node.lose();
  await node.start();
  const placeholders = { "s3://my-bucket/cluster-1": quoted([store]) };
  const command = commandIn(
    manual("operate/tiered-storage.md", "Recovery from the store"),
    "recover-topics",
    placeholders,
  );
  expect(command).toStartWith(commandIn(warning, "recover-topics", { URL: quoted([store]) }));
  await node.succeeds(command);
  await expectUploaded("orders", backedUp);
  await offload("orders");
  await site.expectServed(["orders-0"]);
});

testUsuallyIf(false)("a topic of a larger cluster is recovered by its ID, and with fewer replicas", async () => {
  await using larger = new Site();
  await larger.startJoined(2, ...SOON, "--remote", store);
  const lines = linesOf(0, LINE_COUNT);
  const { any } = larger;
  await any.says(`topics --create --topic orders --replication-factor 2 --config ${CONFIGS.join(" --config ")}`);
  const id = match(await any.says("topics --describe --topic orders"), /TopicId: (\S+)/);
  await produce(any, "orders-0", lines);
  await untilMatch(() => any.succeeds("millrace get-offsets --topic orders --time earliest-local"), /:0:[1-9]/);
  await Promise.all(larger.nodes.map((each) => each.lose()));
  await node.lose();
  await node.start();

  let command = `millrace recover-topics --remote ${quoted([store])} --take-over`;
  const listed = await node.fails(command);
  expect(listed).toContain(id);
  command += ` ${flagsIn(listed, /choose one with (--topic ID)/, { ID: id }).join("=")}`;
  command += ` ${flagsIn(await node.fails(command), /or give (--[\w-]+)/).join(" ")} 1`;
  await node.succeeds(command);
  site.acknowledged.set("orders-0", lines);
  await expectUploaded("orders", 0);
});
