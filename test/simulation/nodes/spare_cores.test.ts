/** With spare cores, threads verify batches in any order, and receive buffers are reused as early as possible. */
import { expect, test } from "bun:test";
import { watchProbes } from "../../../engine/core/base/probes.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { Chance } from "../../support/chance.ts";
import { EAGER_JOURNAL, makeBatch } from "../../support/log_harness.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { PATIENT, PRODUCE } from "../stream_harness.ts";

const PARTITIONS = [0, 1, 2];
const JOURNAL = { ...EAGER_JOURNAL, entryBytesMax: 128 * 1024, fileBytes: 8 << 20, fileBytesMax: 8 << 20 };

function started(seed: number, streams = true) {
  const options = { hasSpareCores: true, syncMsMax: 3, tuning: { journal: JOURNAL } };
  // With this fetch size, no burst of these tests moves a partition to the stream for heavy ones.
  const properties = { ...PATIENT, "replica.stream.enable": String(streams), "replica.fetch.max.bytes": "1048576" };
  const harness = new ClusterHarness(seed, 3, properties, options);
  const assignments = PARTITIONS.map(() => [1, 2, 3]);
  harness.createTopic("t", assignments);
  for (let round = 0; round < 3; round++) {
    for (const index of PARTITIONS) expect(harness.produce("t", "warm", index).errorCode).toBe(0);
    harness.world.time.advance(300);
  }
  const client = harness.world.connect("n1");
  const send = async (
    topicData: { name: string; partitionData: { index: number; records: Uint8Array | null }[] }[],
  ) => {
    const { responses } = await client.call(PRODUCE, { acks: -1, timeoutMs: 60_000, topicData }, 9);
    return responses.flatMap(({ partitionResponses }) => partitionResponses.map(({ errorCode }) => errorCode));
  };
  const valuesAt = (id: number) => PARTITIONS.map((index) => harness.valuesAt(id, "t", index)?.slice(3));
  return { harness, send, valuesAt };
}

test.each([
  [1, "kill"],
  [2, "kill"],
  [3, "powerOff"],
  [4, "powerOff"],
] as const)("pipelined requests keep their order on every replica, seed %p, also after a %s", (seed, fault) => {
  const { harness, send, valuesAt } = started(seed);
  const probes = new Set<string>();
  using _ = watchProbes((name) => probes.add(name));
  const chance = new Chance(seed);
  const sent = PARTITIONS.map((): string[] => []);
  const responses = Array.from({ length: 40 }, (_, request) => {
    const partitionData = PARTITIONS.map((index) => {
      const value = `${request} ${index}`.padEnd(chance.one([10, 5_000, 30_000]), String(request % 10));
      sent[index]!.push(value);
      return { index, records: makeBatch([value]) };
    });
    harness.world.time.advance(request % 8 === 0 ? 500 : chance.one([0, 0, 2]));
    return send([{ name: "t", partitionData }]);
  });
  expect(new Set(harness.world.wait(Promise.all(responses)).flat())).toEqual(new Set([0]));
  expect([...probes]).toContainValues([
    "produce request is verified on a thread",
    "frame is verified on a thread",
    "write-behind pins a receive buffer",
  ]);
  // A follower would get over an overwritten frame by fetching, and enter the stream again after a pause.
  expect([...probes]).not.toContain("partition enters a stream");
  const { nodes } = harness.cluster;
  for (const node of nodes) node[fault](chance);
  for (const node of nodes) node.powerOn();
  harness.world.wait(Promise.all(nodes.map((node) => node.start())));
  harness.until(() => PARTITIONS.every((index) => harness.isLed("t", index)));
  harness.until(() => nodes.every(({ id }) => valuesAt(id).every((values) => values?.length === 40)));
  for (const { id } of nodes) expect(valuesAt(id)).toEqual(sent);
  expect(nodes.flatMap((node) => node.checkErrors())).toEqual([]);
});

test("each batch of a request gets its own verdict, also behind batches that are never appended", () => {
  const { harness, send, valuesAt } = started(1);
  const batchOf = (letter: string) => makeBatch([letter.repeat(5_000)]);
  const damaged = batchOf("d");
  damaged[4_000]! ^= 1;
  const own = [null, damaged, batchOf("g")].map((records, index) => ({ index, records }));
  const errors = harness.world.wait(
    send([
      { name: "unknown", partitionData: [{ index: 0, records: batchOf("u") }] },
      { name: "t", partitionData: [{ index: 9, records: batchOf("n") }, ...own] },
    ]),
  );
  const { CORRUPT_MESSAGE, INVALID_RECORD, UNKNOWN_TOPIC_OR_PARTITION: UNKNOWN } = ErrorCode;
  expect(errors).toEqual([UNKNOWN, UNKNOWN, INVALID_RECORD, CORRUPT_MESSAGE, 0]);
  for (const id of [1, 2, 3]) expect(valuesAt(id)).toEqual([[], [], ["g".repeat(5_000)]]);
});

test.each([true, false])("a batch that is damaged on its way to a follower is not stored; streams: %p", (streams) => {
  const { harness, send, valuesAt } = started(1, streams);
  let damagedFrames = 0;
  harness.world.network.onResponse = (to, _, bytes) => {
    const at = Buffer.from(bytes).indexOf("v".repeat(100));
    if (to === "n2" && at >= 0 && damagedFrames++ === 0) bytes[at]! ^= 1;
  };
  const value = "v".repeat(10_000);
  const partitionData = PARTITIONS.map((index) => ({ index, records: makeBatch([value]) }));
  expect(harness.world.wait(send([{ name: "t", partitionData }]))).toEqual([0, 0, 0]);
  expect(damagedFrames).toBeGreaterThan(1);
  for (const id of [1, 2, 3]) expect(valuesAt(id)).toEqual([[value], [value], [value]]);
});

test("a follower that catches up has each fetched batch verified on a thread, and refetches a damaged one", () => {
  const { harness, send, valuesAt } = started(1);
  harness.world.wait(harness.node(2).stop());
  const sent = PARTITIONS.map((index) => [..."abcde"].map((letter) => `${letter}${index}`.repeat(5_000)));
  for (let at = 0; at < 5; at++) {
    const partitionData = PARTITIONS.map((index) => ({ index, records: makeBatch([sent[index]![at]!]) }));
    expect(harness.world.wait(send([{ name: "t", partitionData }]))).toEqual([0, 0, 0]);
  }
  let copies = 0;
  let scans = 0;
  using _ = watchProbes((name) => void (name === "fetch response is verified on a thread" && scans++));
  harness.world.network.onResponse = (to, _from, bytes) => {
    const at = Buffer.from(bytes).indexOf("c1".repeat(100));
    if (to === "n2" && at >= 0 && copies++ === 0) bytes[at]! ^= 1;
  };
  harness.world.wait(harness.node(2).start());
  harness.until(() => PARTITIONS.every((index) => harness.partition("t", index).isr.length === 3));
  expect(copies).toBeGreaterThan(1);
  // One response has everything, and a second the damaged batch and those behind it.
  expect(scans).toBe(2);
  expect(valuesAt(2)).toEqual(sent);
});

test("a follower drops a fetch response if it has become the leader during the scan", () => {
  const { harness, valuesAt } = started(1, false);
  const scan = Promise.withResolvers<void>();
  let scans = 0;
  (harness.logAt(2, "t").disk as SimulatedDisk).whileScanning = () => (scans++ === 0 ? scan.promise : null);
  expect(harness.produce("t", "never committed", 0, 1).errorCode).toBe(0);
  harness.until(() => scans === 1);
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader === 2 && harness.isLed("t"), 200_000);
  scan.resolve();
  expect(harness.produce("t", "new").errorCode).toBe(0);
  for (const id of [2, 3]) expect(valuesAt(id)[0]).toEqual(["new"]);
});
