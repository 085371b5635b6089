/** Missing data never causes a node to delete anything, move a log start offset or serve a wrong record. */
import { expect, test } from "bun:test";
import { DiskFault } from "../../../engine/core/model/errors.ts";
import { isOfSegment } from "./settings.ts";
import { TieredNode } from "./tiered_node.ts";

const TAKE_OVER = { "rsm.config.take.over": "true" };
const offloaded = (configs = {}) => TieredNode.withTopic(configs).write(40).offload();

test.each(["t-0", "t-0 __remote_log"])("a node that has lost %s reuses no offset once that is accepted", (lost) => {
  const node = offloaded();
  const { copiedUpTo } = node.partition.log.tiering;
  node.stop();
  for (const name of lost.split(" ")) node.removeFolders(name);
  node.start();
  expect(node.problems).toMatch(/^log_damaged: .*t-0 had records/);
  expect(node.store!.partitions.find("t", 0)).toBeUndefined();
  node.stop();
  node.acceptLoss();
  node.start();
  expect<number>(node.partition.log.logEndOffset).toBe(40);
  expect(node.write(40, "new").offload().read()).toEqual(node.written.toSpliced(copiedUpTo, 40 - copiedUpTo));
});

test("a flipped bit in the store's log start offset is not believed", () => {
  const node = offloaded();
  node.stop();
  const [key, bytes] = node.world.bucket.objects.entries().find(([name]) => name.includes("millrace/partitions/"))!;
  node.world.bucket.objects.set(
    key,
    Buffer.from(Buffer.from(bytes).toString().replace('"logStartOffset":0', '"logStartOffset":8')),
  );
  node.removeFolders("t-0");
  node.acceptLoss();
  node.start();
  node.until(() => node.problems.includes(`${key} is damaged`));
});

test("a copy of old records is not deleted from the store at once", () => {
  const node = TieredNode.withTopic({ "retention.ms": "-1" }).write(40, "old", { timestamp: 1 }).offload();
  node.configure({ "retention.ms": "86400000" });
  node.until(() => node.problems.includes("retention_held"));
  node.world.time.advance(60_000);
  expect(node.read()).toEqual(node.written);
});

test("it stays offline while the store cannot say where those end", () => {
  const node = offloaded();
  node.stop();
  node.removeFolders("t-0");
  node.acceptLoss();
  node.start({ "rsm.config.key.prefix": "typo/" });
  node.until(() => node.problems.includes("it is offline until its end is found"));
  expect(node.store!.partitions.find("t", 0)).toBeUndefined();
});

test("a lost catalog is rebuilt, and no segment is copied twice", () => {
  const node = offloaded();
  const keys = node.segmentKeys;
  node.stop();
  node.removeFolders("__remote_log");
  node.start();
  expect(node.offload().read()).toEqual(node.written);
  expect(node.segmentKeys).toEqual(keys);
});

test("missing objects move no log start, and are served when they are back", () => {
  const node = offloaded();
  const { objects } = node.world.bucket;
  const taken = node.segmentKeys.slice(0, 3).map((key) => [key, objects.get(key)!] as const);
  node.stop();
  node.removeFolders("__remote_log");
  for (const [key] of taken) objects.delete(key);
  node.start();
  node.until(() => node.problems.includes("the store lacks offsets 0 to 8"));
  for (const [key, bytes] of taken) objects.set(key, bytes);
  expect(node.read()).toEqual(node.written);
});

test("a local segment whose copy has vanished is copied again", () => {
  const node = TieredNode.withTopic({ "local.retention.bytes": "-1" }).write(40);
  node.until(() => node.partition.log.tiering.copiedUpTo === 36);
  node.stop();
  for (const key of node.segmentKeys.slice(3, 6)) node.world.bucket.objects.delete(key);
  node.start();
  node.configure({ "local.retention.bytes": "500" });
  expect(node.offload().read()).toEqual(node.written);
});

test.each(["files", "snapshot"] as const)(
  "a copy (%s) only reads, until it takes over and the original does",
  (kind) => {
    const original = offloaded();
    const keys = original.segmentKeys;
    const copy = original.copy(kind);
    copy.start();
    expect(copy.write(20, "new").read()).toEqual(copy.written);
    copy.partition.deleteRecordsBefore(20 as never);
    copy.until(() => /remote_read_only.*--take-over/.test(copy.problems));
    expect([original.segmentKeys, original.problems]).toEqual([keys, ""]);
    copy.stop();
    copy.start(TAKE_OVER);
    expect(copy.offload().read()).toEqual(copy.written.slice(20));
    original.until(() => original.problems.includes("remote_read_only"));
  },
);

test("a snapshot whose original is gone becomes the owner by itself, and reports no problem meanwhile", () => {
  const original = offloaded();
  const copy = original.copy("snapshot");
  original.stop();
  copy.start({ "remote.log.manager.task.interval.ms": "30000" });
  copy.write(40, "new").world.time.advance(50_000);
  expect([copy.partition.log.tiering.copiedUpTo > original.written.length, copy.problems]).toEqual([false, ""]);
  expect(copy.offload().read()).toEqual(copy.written);
});

test("an old copy that takes over never serves what the original wrote later in the same epoch", () => {
  const original = offloaded();
  original.stop();
  const copy = original.copy("files");
  original.start();
  original.write(40).offload().stop();
  copy.start(TAKE_OVER);
  expect(copy.write(60, "new").offload().read()).toEqual(copy.written);
  copy.stop();
  copy.removeFolders("__remote_log");
  copy.start();
  expect(copy.read()).toEqual(copy.written);
});

test("an old copy starts where the original has deleted records since", () => {
  const original = offloaded();
  const { length } = original.segmentKeys;
  const copy = original.copy("files");
  original.partition.deleteRecordsBefore(18 as never);
  original.until(() => original.segmentKeys.length === length - 6);
  copy.start();
  copy.until(() => copy.partition.log.logStartOffset === 18);
  expect(copy.read()).toEqual(copy.written.slice(18));
});

test.each([{}, TAKE_OVER])("a mistyped prefix gets nothing, and costs no local segment (%j)", (more) => {
  const node = offloaded();
  const { localStartOffset } = node.partition.log;
  node.stop();
  node.start({ ...more, "rsm.config.key.prefix": "typo/" });
  node.write(40).until(() => /remote_read_only.*orrect the bucket/.test(node.problems));
  expect(node.partition.log.localStartOffset).toBe(localStartOffset);
  expect(node.segmentKeys.filter((key) => key.startsWith("typo"))).toEqual([]);
  node.stop();
  node.start();
  expect(node.offload().read()).toEqual(node.written);
});

test.each(["put", "get", "list", "remove"])(
  "a store that refuses %s is reported before any topic needs it",
  (refused) => {
    const node = new TieredNode();
    node.world.bucket.onStep = ({ operation }) => (operation === refused ? "fail" : 1);
    node.start();
    node.until(() => node.problems !== "");
    expect(node.problems).toContain(`checking the store: ${refused}`);
  },
);

test("metadata from before a topic existed deletes none of its objects", () => {
  const node = offloaded();
  const folder = "/data/__cluster_metadata-0";
  node.stop();
  const old = node.disk.kill();
  node.start();
  const configs = Object.entries({ "remote.storage.enable": "true" }).map(([name, value]) => ({ name, value }));
  const [later] = node.world.wait(
    node.store!.createTopics([{ name: "later", numPartitions: 1, replicationFactor: 1, assignments: [], configs }], {
      validateOnly: false,
    }),
  );
  const note = `millrace/topics/${later!.topicId}.json`;
  node.until(() => node.world.bucket.objects.has(note));
  node.stop();
  node.disk.removeTree(folder);
  for (const name of old.list(folder)) node.disk.install(`${folder}/${name}`, old.readAll(`${folder}/${name}`)!);
  node.start();
  node.until(() => /remote_data_unused.*recover-topics/.test(node.problems));
  expect(node.world.bucket.objects.has(note)).toBe(true);
});

test("refused deletions do not hold up copying", () => {
  const node = offloaded();
  const { bucket } = node.world;
  bucket.onStep = ({ key, operation }) =>
    operation === "remove" || (operation === "put" && isOfSegment(key)) ? "fail" : 1;
  node.write(20).until(() => node.problems.includes("remote_copy_failed"));
  bucket.onStep = ({ operation }) => (operation === "remove" ? "fail" : 1);
  expect(node.offload().read()).toEqual(node.written);
  node.until(() => node.problems.startsWith("upkeep_failed"));
});

test("retention frees the disk while the store hangs", () => {
  const node = offloaded();
  node.world.bucket.onStep = () => 1e9;
  node.write(60).configure({ "retention.bytes": "1000" });
  node.until(() => node.partition.log.sizeBytes < 2000);
  expect(node.read()).toEqual(node.written.slice(90));
});

test("a timestamp in the future keeps no copied segment on the disk", () => {
  const node = TieredNode.withTopic({ "local.retention.bytes": "-2", "local.retention.ms": "1000" });
  node.write(1, "ahead", { timestamp: node.store!.clock.wallMs() + 3_000_000 }).write(40);
  expect(node.offload().read()).toEqual(node.written);
});

test("segments that compaction has emptied are covered by the next copy", () => {
  const node = TieredNode.withTopic({
    "remote.storage.enable": "false",
    "cleanup.policy": "compact",
    "min.compaction.lag.ms": "9999999",
  });
  for (let at = 0; at < 60; at++) node.write(1, "old", { key: Buffer.from(at < 5 || at > 40 ? `k${at}` : "same") });
  node.configure({ "min.compaction.lag.ms": "0" });
  node.until(() => node.partition.log.sizeBytes < 3000);
  expect(node.partition.log.sealedSegments.map(({ readableBytes }) => readableBytes)).toContain(0);
  const before = node.read();
  node.configure({ "cleanup.policy": "delete", "remote.storage.enable": "true" });
  expect(node.offload().read()).toEqual(before);
  expect(node.segmentKeys.map((key) => node.world.bucket.objects.get(key)!.length)).not.toContain(0);
});

test("objects that no catalog lists go with retention", () => {
  const original = offloaded();
  const copy = original.copy("files");
  original.write(60).offload().stop();
  copy.start(TAKE_OVER);
  copy.configure({ "retention.ms": "1" });
  copy.until(() => copy.segmentKeys.length === 0);
  expect<number>(copy.partition.log.logStartOffset).toBe(40);
});

test("after the original has taken the store back, a lost log continues its history and not the copy's", () => {
  const original = offloaded();
  const copy = original.copy("files");
  original.write(60).offload().stop();
  for (let starts = 0; starts < 3; starts++) {
    copy.start(TAKE_OVER);
    copy.write(10, "test").offload().stop();
  }
  original.start(TAKE_OVER);
  const { copiedUpTo } = original.write(20).offload().partition.log.tiering;
  original.stop();
  original.removeFolders("t-0");
  original.acceptLoss();
  original.start();
  expect(original.read()).toEqual(original.written.slice(0, copiedUpTo));
});

test.each([
  [0, "lacks the latest remote segments"],
  [20_000, "is an old copy"],
])("an old copy of the store gets no upload (%i ms old)", (ms, reason) => {
  const node = offloaded();
  const { objects } = node.world.bucket;
  for (const [key, bytes] of [...objects]) objects.set(`old/${key}`, bytes);
  node.write(30).offload().world.time.advance(ms);
  node.stop();
  const keys = node.segmentKeys;
  node.start({ "rsm.config.key.prefix": "old/" });
  node.write(30).until(() => node.problems.includes(reason));
  expect(node.segmentKeys).toEqual(keys);
});

test("segments that reach a half-copied store after a recovery are not taken for deleted ones", () => {
  const node = offloaded();
  const keys = node.segmentKeys;
  const { objects } = node.world.bucket;
  const late = keys.slice(0, 6).map((key) => [key, objects.get(key)!] as const);
  node.stop();
  for (const key of [...objects.keys()])
    if (key.includes("partitions/") || keys.slice(0, 6).includes(key)) objects.delete(key);
  for (const name of ["t-0", "__remote_log"]) node.removeFolders(name);
  node.acceptLoss();
  node.start();
  expect(node.read()).toEqual(node.written.slice(18, 36));
  for (const [key, bytes] of late.slice(1)) objects.set(key, bytes);
  node.world.time.advance(60_000);
  expect(node.segmentKeys).toEqual(keys.slice(1));
  expect(node.problems).toContain("records before this log's start");
});

test("an old copy of one partition's directory is reported", () => {
  const node = offloaded();
  const old = node.disk.kill();
  node.write(40).offload().kill();
  node.removeFolders("t-0");
  for (const name of old.list("/data/t-0")) node.disk.install(`/data/t-0/${name}`, old.readAll(`/data/t-0/${name}`)!);
  node.start();
  node.until(() => node.problems !== "");
  expect(node.problems).toContain("the store has later records than this log");
});

test("a node that knows of no store begins no second ownership of its topics", () => {
  const node = offloaded();
  node.stop();
  for (const name of ["__remote_log", "millrace.remote"]) node.removeFolders(name);
  node.start();
  node.until(() => node.problems !== "");
  expect([...node.world.bucket.objects.keys()].filter((key) => key.includes("owners/"))).toHaveLength(1);
  expect(node.read()).toEqual(node.written);
});

test("a crash after retention has deleted uncopied segments leaves no gap", () => {
  const node = offloaded();
  node.world.bucket.onStep = () => "fail";
  node.write(60).configure({ "retention.bytes": "1000" });
  node.until(() => node.partition.log.sizeBytes < 2000);
  node.configure({ "retention.bytes": "-1" });
  node.kill();
  node.start();
  expect(node.read()).toEqual(node.written.slice(90));
});

test.each(["before", "during"])("a leader epoch that is damaged %s an upload does not reach the store", (when) => {
  const node = TieredNode.withTopic().write(12);
  let isFlipped = false;
  node.world.bucket.onStep = ({ key }) => {
    if (isFlipped || (when === "during" && !key.endsWith(".log"))) return 1;
    node.disk.flip(`/data/t-0/${"0".repeat(20)}.log`, 14, 1);
    isFlipped = true;
    return 1;
  };
  node.until(() => node.problems !== "" || node.partition.log.localStartOffset > 0);
  const stored = node.segmentKeys
    .filter((key) => key.endsWith("manifest"))
    .map((key) => node.world.bucket.objects.get(key.replace("rsm-manifest", "log"))![14]);
  expect(stored).not.toContain(1);
});

test("a node becomes the first owner only once it can remember that", () => {
  const node = TieredNode.withTopic().write(40);
  const replace = node.disk.replaceFileLater.bind(node.disk);
  node.disk.replaceFileLater = (path, bytes) =>
    path.endsWith("millrace.remote") ? Promise.reject(new DiskFault("write", path, "ENOSPC")) : replace(path, bytes);
  node.until(() => node.problems !== "" || node.segmentKeys.length > 0);
  node.kill();
  node.start();
  expect(node.offload().read()).toEqual(node.written);
});
