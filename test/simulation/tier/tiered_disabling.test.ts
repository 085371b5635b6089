/** Turning tiering off deletes a topic's objects, whatever follows, and nothing else is taken for that request. */
import { expect, test } from "bun:test";
import { TierHarness } from "./tier_harness.ts";
import { TieredNode } from "./tiered_node.ts";

const ON = { "remote.storage.enable": "true" };
const OFF = { "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" };
const DEFAULTS = { "remote.storage.enable": null, "remote.log.delete.on.disable": null };
const METADATA = "/data/__cluster_metadata-0";

function offloadedCluster(): TierHarness {
  const harness = new TierHarness(6, [1, 2]);
  harness.write(60);
  harness.untilOffloaded([1, 2]);
  return harness;
}

test.each([
  ["its brokers run", []],
  ["its leader is down", [1]],
  ["all brokers are down", [1, 2, 3]],
])("the objects go if the overrides are removed at once while %s", (_, down) => {
  const harness = offloadedCluster();
  for (const id of down) harness.node(id).kill();
  expect([harness.configure(OFF), harness.configure(DEFAULTS)]).toEqual([null, null]);
  if (down.length === 3) harness.world.wait(Promise.all(down.map((id) => harness.node(id).start())));
  harness.untilBucketEmpty();
});

test("tiering can then be turned on again", () => {
  const harness = offloadedCluster();
  const { localStartOffset } = harness.log;
  for (const configs of [OFF, DEFAULTS]) harness.configure(configs);
  harness.untilBucketEmpty();
  harness.configure(ON);
  harness.write(30);
  harness.untilOffloaded();
  harness.restart(1);
  harness.world.time.advance(3_000);
  expect(harness.read(localStartOffset)).toEqual(harness.written.slice(localStartOffset));
});

test.each([
  ["with", {}, OFF],
  ["long after", { "remote.log.delete.on.disable": "true" }, { "remote.storage.enable": null }],
])("a killed node deletes them if tiering was turned off %s remote.log.delete.on.disable", (_, configs, off) => {
  const node = TieredNode.withTopic(configs).write(40).offload();
  node.world.bucket.onStep = () => "fail";
  node.configure(off);
  node.kill();
  node.start();
  node.configure(DEFAULTS);
  node.kill();
  node.world.bucket.onStep = () => 1;
  node.start();
  node.until(() => node.segmentKeys.length === 0);
});

test("the store remembers the request when the metadata log no longer has it", () => {
  const node = untieredNode();
  const rewind = metadataOf(node);
  node.configure(ON);
  node.write(40).offload();
  node.world.bucket.onStep = ({ operation }) => (operation === "remove" ? "fail" : 1);
  for (const configs of [OFF, DEFAULTS]) node.configure(configs);
  node.until(() => node.problems.includes("deleting segments"));
  rewind();
  node.world.bucket.onStep = () => 1;
  node.until(() => node.segmentKeys.length === 0);
});

test.each([
  ["before tiering was turned on", []],
  ["after an earlier time that it was turned off", [ON, OFF, DEFAULTS]],
])("metadata from %s deletes no object", (_, earlier) => {
  const node = untieredNode();
  for (const configs of earlier) node.configure(configs);
  const rewind = metadataOf(node);
  node.configure(ON);
  const keys = node.write(40).offload().segmentKeys;
  rewind();
  node.configure({ "remote.storage.enable": "false" });
  node.until(() => /remote_data_unused.*remote.log.delete.on.disable=true/.test(node.problems));
  expect(node.segmentKeys).toEqual(keys);
  node.configure(OFF);
  node.until(() => node.segmentKeys.length === 0);
});

test("a copy of the node that turns tiering off deletes none of the original's objects", () => {
  const original = TieredNode.withTopic().write(40).offload();
  const keys = original.segmentKeys;
  const copy = original.copy("files");
  copy.start();
  for (const configs of [OFF, DEFAULTS]) copy.configure(configs);
  copy.until(() => copy.problems.includes("remote_read_only"));
  expect([original.segmentKeys, original.read()]).toEqual([keys, original.written]);
});

/** Another topic is tiered, so the node has a catalog and owns the store. */
function untieredNode(): TieredNode {
  const node = TieredNode.withTopic({ "remote.storage.enable": "false" });
  const configs = [{ name: "remote.storage.enable", value: "true" }];
  const other = { name: "other", numPartitions: 1, replicationFactor: 1, assignments: [], configs };
  const [created] = node.world.wait(node.store!.createTopics([other], { validateOnly: false }));
  node.until(() => node.world.bucket.objects.has(`millrace/topics/${created!.topicId}.json`));
  return node;
}

/** Returns a function that restarts the node with the metadata that it has now. */
function metadataOf(node: TieredNode): () => void {
  node.stop();
  const old = node.disk.kill();
  node.start();
  return () => {
    node.stop();
    node.disk.removeTree(METADATA);
    for (const name of old.list(METADATA))
      node.disk.install(`${METADATA}/${name}`, old.readAll(`${METADATA}/${name}`)!);
    node.start();
  };
}
