/** An idle topic costs no requests, and is still checked before the node acts as its owner. */
import { expect, test } from "bun:test";
import { StoreNotes } from "../../../engine/cluster/tier/ownership/store_notes.ts";
import { DirectTransfers } from "../../../engine/cluster/tier/transfer/transfers.ts";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { TIERED, TIERING, isOfSegment } from "./settings.ts";
import { TieredNode } from "./tiered_node.ts";

const INTERVAL_MS = Number(TIERING["remote.log.manager.task.interval.ms"]);
const FOREIGN = "AAAAAAAAAAAAAAAAAAAAAg" as Uuid;

/** All its sealed segments are copied, and stay on the disk for 20 s. */
function idleNode(): TieredNode {
  const node = TieredNode.withTopic({ "local.retention.bytes": "-1", "local.retention.ms": "20000" });
  node.write(40, "old", { timestamp: node.store!.clock.wallMs() });
  node.until(() => node.partition.log.tiering.copiedUpTo === 36);
  node.world.time.advance(30 * INTERVAL_MS);
  return node;
}

function noteKey(node: TieredNode): string {
  return `millrace/topics/${node.partition.topicId}.json`;
}

function noteOf(node: TieredNode) {
  return JSON.parse(Buffer.from(node.world.bucket.objects.get(noteKey(node))!).toString());
}

function requestsWhileIdle(moreTopics: number): number {
  const node = TieredNode.withTopic().write(20).offload();
  const configs = Object.entries(TIERED).map(([name, value]) => ({ name, value }));
  const shape = { numPartitions: 2, replicationFactor: 1, assignments: [], configs };
  const topics = Array.from({ length: moreTopics }, (_, at) => ({ ...shape, name: `more${at}` }));
  node.world.wait(node.store!.createTopics(topics, { validateOnly: false }));
  node.world.time.advance(60 * INTERVAL_MS);
  let requests = 0;
  node.world.bucket.onStep = ({ isDone, key }) => {
    if (isDone && !/^millrace\/(owners|challenges|topics\/$)/.test(key)) requests++;
    return 1;
  };
  node.world.time.advance(240 * INTERVAL_MS);
  return requests;
}

test("the requests of an idle node do not grow with its topics", () => {
  // Two partitions have had their turn, with three requests each.
  expect(requestsWhileIdle(10)).toBeLessThanOrEqual(6);
});

test.each<[string, (node: TieredNode) => unknown]>([
  ["local retention", () => {}],
  ["an upload", (node) => node.write(20)],
  ["a deletion", (node) => node.partition.deleteRecordsBefore(2 as never)],
])("a takeover that nobody has announced is noticed before %s", (_, act) => {
  const node = idleNode();
  const { objects } = node.world.bucket;
  objects.set(noteKey(node), Buffer.from(JSON.stringify({ ...noteOf(node), storeId: FOREIGN })));
  const ofTopic = () => [...objects].filter(([key]) => isOfSegment(key) || key.includes(node.partition.topicId));
  const before = ofTopic();
  act(node);
  node.world.time.advance(30_000);
  expect(node.problems).toContain("another cluster owns");
  expect([ofTopic(), node.partition.log.sealedSegments[0]!.baseOffset as number]).toEqual([before, 0]);
});

test("a takeover tells the former owner of an idle topic", () => {
  const node = TieredNode.withTopic();
  node.world.time.advance(40 * INTERVAL_MS);
  const { clock } = node.store!;
  const notes = new StoreNotes(new DirectTransfers(node.world.bucket.clientOf("heir", clock), clock), "");
  const note = node.world.wait(notes.topic(node.partition.topicId).read())!;
  node.world.wait(notes.handOver(node.partition.topicId, { ...note, storeId: FOREIGN }, note.storeId, FOREIGN));
  node.world.time.advance(30 * INTERVAL_MS);
  expect(node.problems).toContain("another cluster owns");
});

test("a change of an idle topic's configs reaches its note, and a note that has vanished returns", () => {
  const node = idleNode();
  node.configure({ "retention.ms": "999999999" });
  node.world.time.advance(4 * INTERVAL_MS);
  expect(noteOf(node).configs["retention.ms"]).toBe("999999999");
  node.world.bucket.objects.delete(noteKey(node));
  node.world.time.advance(5 * INTERVAL_MS);
  expect(noteOf(node).name).toBe("t");
});

test("objects that vanish from an idle partition are reported without a reader", () => {
  const node = TieredNode.withTopic().write(40).offload();
  node.world.time.advance(30 * INTERVAL_MS);
  for (const key of node.segmentKeys.slice(0, 3)) node.world.bucket.objects.delete(key);
  node.until(() => node.problems.includes("the store lacks offsets 0 to 8"));
  expect(node.problems).toStartWith("remote_read_failed");
});

test("local retention frees the disk of an idle partition while the store hangs", () => {
  const node = idleNode();
  node.world.bucket.onStep = () => 1e9;
  node.world.time.advance(20_000);
  expect<number>(node.partition.log.localStartOffset).toBe(36);
});
