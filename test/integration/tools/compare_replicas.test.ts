/** Independent brokers stand in for the replicas of "t", so that a test decides exactly what each one holds. */
import { afterEach, expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { Cluster } from "../../../engine/cluster/client/cluster.ts";
import { Codec } from "../../../engine/core/model/compression.ts";
import type { LeaderEpoch, Offset } from "../../../engine/core/model/offsets.ts";
import { TRANSACTIONAL_BIT, stampBatch } from "../../../engine/core/model/record_batch.ts";
import type { ConfigValues } from "../../../engine/database/options.ts";
import { connect } from "../../../engine/embed/index.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { comparePartition } from "../../../engine/tools/client/compare/compare_partition.ts";
import type { PartitionComparison } from "../../../engine/tools/client/compare/compare_partition.ts";
import { digestClient } from "../../../engine/tools/client/compare/digest_client.ts";
import type { DigestClient, DigestRequest, Digests } from "../../../engine/tools/client/compare/digest_client.ts";
import { newPaths, startNode } from "../../support/backup/world.ts";
import type { Node } from "../../support/backup/world.ts";
import { batchOf, until } from "../../support/broker/harness.ts";
import type { BatchOptions } from "../../support/broker/harness.ts";
import { millrace, printed } from "../../support/cli/harness.ts";
import { oldLog } from "../../support/old_log.ts";

const COMPACTED = {
  "log.cleanup.policy": "compact",
  "log.cleaner.backoff.ms": 3_600_000,
  "log.cleaner.delete.retention.ms": 0,
};
const path = newPaths();
const clock = new SystemClock();
const nodes: Node[] = [];
afterEach(() => Promise.all(nodes.splice(0).map((node) => node[Symbol.asyncDispose]())));

/** Records are `KEY=VALUE`, or `KEY` for a tombstone. */
function batchAt(offset: number, records: readonly string[], options: BatchOptions = {}): Uint8Array {
  const inputs = records.map((text) => {
    const [key, value = null] = text.split("=").map((part) => Buffer.from(part));
    return { key: key!, value };
  });
  const bytes = batchOf(inputs, { timestamp: 1_750_000_000_000, ...options });
  stampBatch(bytes, 0, offset as Offset, 0 as LeaderEpoch);
  return bytes;
}

/** One batch for each word. `-` leaves its offset out. */
function batches(words: string, from = 0): Uint8Array[] {
  return words.split(" ").flatMap((word, index) => (word === "-" ? [] : [batchAt(from + index, [word])]));
}

async function append(node: Node, all: readonly Uint8Array[]): Promise<void> {
  const { log } = node.partition("t");
  for (const bytes of all) expect(log.appender.appendAsFollower([bytes])).toMatchObject({ ok: true });
  await log.settled();
}

async function replica(all: readonly Uint8Array[], properties: ConfigValues = {}): Promise<Node> {
  const node = await startNode(path(), { t: 1 }, properties);
  nodes.push(node);
  await append(node, all);
  return node;
}

async function compact(node: Node): Promise<void> {
  const { log } = node.partition("t");
  await log.roll();
  await until(() => node.store.compact(log), "the log is compacted");
}

async function digestsOf(node: Node, request: Partial<DigestRequest>): Promise<Digests | string> {
  const cluster = await Cluster.connect(node.brokers[0]!, "test");
  cluster.learn(1, "127.0.0.1", node.port);
  const defaults = { topic: "t", partition: 0, from: 0, to: 1e9, perRecord: false };
  const whole = { ...defaults, ...request, topicId: node.partition("t").topicId };
  return digestClient(cluster, [1], clock)(1, whole).finally(() => cluster.close());
}

/** `meanwhile` runs after the end offset is fixed, and before the first digests. */
function compare(meanwhile?: () => Promise<void>): Promise<PartitionComparison> {
  let running: Promise<void> | undefined;
  const client: DigestClient = async (broker, request) => {
    if (request.to > 0) await (running ??= meanwhile?.());
    return digestsOf(nodes[broker - 1]!, request);
  };
  const replicas = nodes.map((_, index) => index + 1);
  const { topicId } = nodes[0]!.partition("t");
  return comparePartition({ topic: "t", topicId, partition: 0, replicas, isr: [1] }, client, clock, () => {});
}

test("an erasure hides only its own records from the comparison", async () => {
  for (const last of ["b=1", "b=2"]) {
    const node = await replica(batches(`a=${last.at(-1)} ${last}`));
    await using db = await connect(`kafka://${node.brokers[0]}`);
    await (await db.topic("t")).erase("a");
  }
  const ofBoth = { groups: [[1], [2]], missing: [] };
  // Each of these brokers has its own erasure ID, so the erasure records differ too.
  expect((await compare()).differences).toEqual([{ firstOffset: 1, lastOffset: 2, offsetCount: 2, ...ofBoth }]);
});

test("each way of differing is named, with its offsets and the replicas that agree", async () => {
  await replica(batches("a=1 b=X c=X d=1 e=1 f=1 g=1"));
  await replica(batches("a=1 b=1 c=1 - - f=2 g=1"));
  await replica(batches("a=1 b=1 c=1 d=1 e=1 f=3 g=1"));
  expect((await compare()).differences).toEqual([
    { firstOffset: 1, lastOffset: 2, offsetCount: 2, groups: [[2, 3], [1]], missing: [] },
    { firstOffset: 3, lastOffset: 4, offsetCount: 2, groups: [[1, 3]], missing: [2] },
    { firstOffset: 5, lastOffset: 5, offsetCount: 1, groups: [[1], [2], [3]], missing: [] },
  ]);
});

test("segment boundaries, log starts and deletions during the comparison are no difference", async () => {
  const all = [batchAt(0, ["a=1", "b=1", "c=1"]), ...batches("d=1 e=1 f=1", 3)];
  const rolled = await replica(all.slice(0, 2));
  const trimmed = await replica(all);
  const overtaken = await replica(all);
  await rolled.partition("t").log.roll();
  await append(rolled, all.slice(2));
  trimmed.partition("t").deleteRecordsBefore(1 as Offset);
  const found = await compare(async () => {
    overtaken.partition("t").deleteRecordsBefore(4 as Offset);
    await append(rolled, batches("g=1", 6));
  });
  expect(found).toMatchObject({ verdict: "equal", compared: { from: 1, to: 6 } });
});

test("a response is bounded in bytes, and equal pages need no record digests", async () => {
  const all = Array.from({ length: 20 }, (_, offset) => batchAt(offset, ["k=".padEnd(1_000_000, ".")]));
  const node = await replica([...all, batchAt(20, ["a=1"])]);
  await replica([...all, batchAt(20, ["a=2"])]);
  expect(await digestsOf(node, {})).toMatchObject({ nextOffset: 17, records: [] });
  expect(await digestsOf(node, { perRecord: true })).toMatchObject({ nextOffset: 17 });
  expect((await compare()).differences).toMatchObject([{ firstOffset: 20, offsetCount: 1 }]);
});

test("a response is bounded in records, and the next one resumes inside a compressed batch", async () => {
  const records = Array.from({ length: 25_000 }, (_, index) => `k=${index}`);
  const node = await replica([batchAt(0, records, { codec: Codec.gzip })]);
  await replica([batchAt(0, records.with(10_000, "k=other"), { codec: Codec.zstd })]);
  expect(await digestsOf(node, { perRecord: true })).toMatchObject({ nextOffset: 10_000 });
  expect((await compare()).differences).toMatchObject([{ firstOffset: 10_000, offsetCount: 1 }]);
});

test("compaction progress is no difference, even after the cleanup policy has changed", async () => {
  const all = [batchAt(0, ["a=1", "b=1", "c=1", "c"], { codec: Codec.lz4 }), ...batches("a=2 d=1", 4)];
  await replica(all, COMPACTED);
  await compact(await replica(all, COMPACTED));
  const twice = await replica(all, COMPACTED);
  await compact(twice);
  for (const node of nodes) await append(node, batches("e=1", 6));
  await compact(twice);
  expect(nodes.map((node) => node.values("t").length)).toEqual([7, 5, 4]);
  expect(await compare()).toMatchObject({ verdict: "equal", compared: { from: 0, to: 7 } });
  const alter = ["--alter", "--entity-type", "topics", "--entity-name", "t", "--add-config", "cleanup.policy=delete"];
  for (const { brokers } of nodes) await printed(["configs", "-b", brokers[0]!, ...alter]);
  expect((await compare()).verdict).toBe("equal");
});

test("compaction by records that arrive during the comparison is no difference", async () => {
  await replica(batches("a=1 b=1"), COMPACTED);
  const cleaned = await replica(batches("a=1 b=1"), COMPACTED);
  const found = await compare(async () => {
    for (const node of nodes) await append(node, batches("a=2", 2));
    await compact(cleaned);
  });
  expect([found.verdict, cleaned.values("t")]).toEqual(["equal", ["1", "2"]]);
});

test("a compacted replica differs if it has another record, or lacks the latest of a key", async () => {
  await replica(batches("a=1 b=1 c=1 d=1 b=2"), COMPACTED);
  await replica(batches("a=1 - - d=X b=2"), COMPACTED);
  expect((await compare()).differences).toEqual([
    { firstOffset: 2, lastOffset: 2, offsetCount: 1, groups: [[1]], missing: [2] },
    { firstOffset: 3, lastOffset: 3, offsetCount: 1, groups: [[1], [2]], missing: [] },
  ]);
});

test.each([
  ["aborted", "equal"],
  ["committed", "different"],
] as const)("a compacted replica without a transaction that was %s is %s", async (outcome, verdict) => {
  const producer = { producerId: 7, producerEpoch: 0 };
  const data = batchAt(1, ["b=1"], { ...producer, baseSequence: 0, attributes: TRANSACTIONAL_BIT });
  const whole = await replica([...batches("a=1"), data], COMPACTED);
  whole
    .partition("t")
    .appendMarker({ ...producer, coordinatorEpoch: 0, transactionVersion: 0, committed: outcome === "committed" });
  await append(whole, batches("c=1", 3));
  await replica(batches("a=1 - - c=1"), COMPACTED);
  expect((await compare()).verdict).toBe(verdict);
});

test("messages of formats 0 and 1 are compared", async () => {
  const { endOffset, segments } = oldLog();
  for (const dir of [path(), path()]) {
    await (await startNode(dir, { t: 1 }))[Symbol.asyncDispose]();
    mkdirSync(`${dir}/t-0`, { recursive: true });
    for (const [base, bytes] of segments) writeFileSync(`${dir}/t-0/${String(base).padStart(20, "0")}.log`, bytes);
    nodes.push(await startNode(dir));
  }
  expect(await compare()).toMatchObject({ verdict: "equal", compared: { to: endOffset } });
  for (const [index, node] of nodes.entries()) await append(node, batches(`a=${index}`, endOffset));
  expect((await compare()).differences).toMatchObject([{ firstOffset: endOffset, offsetCount: 1 }]);
});

test("a lagging or corrupt replica is not compared", async () => {
  await replica(batches("a=1 b=1 c=1"));
  await replica(batches("a=1 b=1"));
  const { file } = (await replica(batches("a=1 b=1 c=1"))).partition("t").log.readableSegments[0]!;
  writeFileSync(file.path, readFileSync(file.path).fill(0xff, 67, 68), { flag: "r+" });
  const { notCompared, verdict } = await compare();
  expect(verdict).toBe("incomplete");
  expect(notCompared).toEqual([
    { broker: 3, reason: "the batch at offset 0 of t-0 is damaged: its CRC does not match" },
    { broker: 2, reason: "the replica lags, and was compared only below offset 2" },
  ]);
});

test("known damage excludes a replica until the log start has passed it", async () => {
  await replica(batches("a=1 b=1"));
  const partition = (await replica(batches("a=1 b=1"))).partition("t");
  const place = { position: 0, endPosition: batchAt(0, ["a=1"]).length, from: 0 as Offset, to: 1 as Offset };
  const { file } = partition.log.readableSegments[0]!;
  partition.log.damage.report([{ file, ranges: [{ ...place, reason: "test", isUnreadable: false }] }]);
  expect(await compare()).toMatchObject({ verdict: "incomplete", notCompared: [{ broker: 2 }] });
  partition.deleteRecordsBefore(1 as Offset);
  expect(await compare()).toMatchObject({ verdict: "equal", compared: { from: 1, to: 2 } });
});

test("invalid requests are refused, and digests need Describe on the cluster and Read on the topic", async () => {
  const node = await replica(batches("a=1"), {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": true,
  });
  expect(await digestsOf(node, { from: -1 })).toBe("the offsets are not a range");
  expect(await digestsOf(node, { partition: -1 })).toContain("no longer on this broker");
  const allow = ["acls", "-b", node.brokers[0]!, "--add", "--allow-principal", "User:ANONYMOUS", "--operation"];
  await printed([...allow, "Describe", "--topic", "t"]);
  expect(await digestsOf(node, {})).toBe("this user needs Read on the topic");
  await printed([...allow, "Read", "--topic", "t"]);
  expect(await digestsOf(node, {})).toMatchObject({ nextOffset: 1 });
  await millrace([...allow, "Create", "--cluster"]);
  expect(await digestsOf(node, {})).toBe("this user needs Describe on the cluster");
});

test("digests are the same in every release", async () => {
  const node = await replica(batches("a=1"));
  const page = (await digestsOf(node, {})) as Digests;
  const perRecord = (await digestsOf(node, { perRecord: true })) as Digests;
  expect([page!.digest, perRecord!.records[0]!.digest, perRecord!.records[0]!.keyDigest]).toEqual([
    1353872345961775, 3710799247538096, 4059822859348324,
  ]);
});
