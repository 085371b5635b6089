/** Messages that name a feature level. A cluster starts with the levels of Kafka 4.3, and keeps them. */
import { expect, test } from "bun:test";
import { commandIn, manual } from "../../support/remedies/advice.ts";
import { Site } from "../../support/remedies/site.ts";

const NAME_QUEUE =
  "millrace configs --alter --entity-type groups --entity-name g --add-config errors.deadletterqueue.topic.name=dlq.g";

test("a dead-letter queue works after the command in its refusal, and the level can go back", async () => {
  await using site = new Site();
  const node = site.add();
  await node.start();
  await node.succeeds(commandIn(await node.fails(NAME_QUEUE), "features upgrade"));
  await node.succeeds(NAME_QUEUE);
  await node.succeeds(commandIn(manual("operate/upgrade.md", "Feature levels"), "features downgrade"));
  await node.restart();
  expect(await node.succeeds("millrace features describe")).toMatch(/metadata.version +30 [^]*share.version +1 /);
});

test("a removed controller is unregistered after the command in the refusal", async () => {
  await using site = new Site();
  await site.startJoined(3);
  const node = site.node(1);
  const removed = site.node(3);
  await site.create("orders", "1:2");
  await removed.stop();
  const remove = "millrace quorum remove-controller --controller-id 3 --unregister";
  await node.succeeds(commandIn(await node.fails(remove), "features upgrade"));
  await node.succeeds(remove);
  await node.restart();
  expect(await node.succeeds("millrace features describe")).toMatch(/metadata.version +33 [^]*share.version +2 /);
  expect(await node.fails(remove)).toContain("not currently registered");
  await site.expectServed();
});
