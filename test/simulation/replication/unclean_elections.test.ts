/** Unclean leader elections, and how replicas recover from them. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../engine/core/wire/api/43_elect_leaders.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const DELETE_RECORDS = { request: deleteRecordsRequest, response: deleteRecordsResponse } as const;
const ELECT = { request: electLeadersRequest, response: electLeadersResponse } as const;
const PREFERRED = 0;
const UNCLEAN = 1;
const MAY_LOSE = { "unclean.leader.election.enable": "true" };

test("a replica whose log starts behind the end of its new leader takes all that this one has", () => {
  const harness = new ClusterHarness(31, 2);
  harness.createTopic("t", [[1, 2]], MAY_LOSE);
  for (const value of ["a", "b", "c"]) harness.produce("t", value);
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader === 2);
  for (const value of ["lost", "lost too", "and this"]) expect(harness.produce("t", value).errorCode).toBe(0);
  const partitions = [{ partitionIndex: 0, offset: 5 }];
  harness.call(2, DELETE_RECORDS, { topics: [{ name: "t", partitions }], timeoutMs: 5_000 });
  harness.node(2).kill();
  harness.until(() => harness.partition("t").leader === -1);
  harness.world.wait(harness.node(1).start());
  harness.until(() => harness.partition("t").leader === 1);
  expect(harness.produce("t", "d")).toMatchObject({ errorCode: 0, baseOffset: 3 });
  harness.world.wait(harness.node(2).start());
  harness.until(() => harness.partition("t").isr.length === 2);
  expect(harness.valuesAt(2, "t")).toEqual(["a", "b", "c", "d"]);
  expect(harness.node(2).store!.partitions.find("t", 0)!.log.logStartOffset).toBe(0 as Offset);
});

test("an administrator has the preferred replica lead, or one that lacks records", () => {
  const harness = new ClusterHarness(32, 3);
  harness.createTopic("t", [[1, 2]]);
  harness.produce("t", "one");
  const elect = (electionType: number) => {
    const response = harness.call(3, ELECT, { electionType, topicPartitions: [{ topic: "t", partitions: [0] }] });
    return response.replicaElectionResults[0]!.partitionResult[0]!.errorCode;
  };
  expect(elect(PREFERRED)).toBe(ErrorCode.ELECTION_NOT_NEEDED);
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader === 2);
  expect(elect(PREFERRED)).toBe(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE);
  expect(harness.produce("t", "two").errorCode).toBe(0);
  harness.node(2).kill();
  harness.until(() => harness.partition("t").leader === -1);
  expect(elect(UNCLEAN)).toBe(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE);
  harness.world.wait(harness.node(1).start());
  expect(harness.partition("t").leader).toBe(-1);
  expect(elect(UNCLEAN)).toBe(ErrorCode.NONE);
  expect(harness.produce("t", "instead")).toMatchObject({ errorCode: 0, baseOffset: 1 });
  harness.world.wait(harness.node(2).start());
  harness.until(() => harness.partition("t").isr.length === 2);
  expect(harness.valuesAt(2, "t")).toEqual(["one", "instead"]);
});

const electUnclean = (harness: ClusterHarness, at: number) =>
  harness.call(at, ELECT, { electionType: UNCLEAN, topicPartitions: [{ topic: "t", partitions: [0] }] })
    .replicaElectionResults[0]!.partitionResult[0]!.errorCode;

const strayTextAt = (harness: ClusterHarness, id: number) => {
  const { disk } = harness.node(id);
  const folders = harness.foldersAt(id, "t").filter((name) => name.endsWith("-stray"));
  return Buffer.concat(
    folders.flatMap((name) => disk.list(`/data/${name}`).map((file) => disk.readAll(`/data/${name}/${file}`)!)),
  ).toString();
};

test.each([0, 1])(
  "a follower whose log starts at %i sets aside the committed records that its leader has lost",
  (offset) => {
    const harness = new ClusterHarness(33, 2);
    harness.createTopic("t", [[1, 2]], { "segment.ms": "1" });
    for (const value of ["first", "second", "third"]) harness.produce("t", value);
    harness.call(1, DELETE_RECORDS, {
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset }] }],
      timeoutMs: 5_000,
    });
    for (const id of [2, 1]) harness.world.wait(harness.node(id).stop());
    harness.node(1).disk.removeTree("/data/t-0");
    harness.node(1).watch.forgetEnds();
    harness.world.wait(harness.node(1).start());
    expect(electUnclean(harness, 1)).toBe(ErrorCode.NONE);
    harness.world.wait(harness.node(2).start());
    harness.until(() => harness.partition("t").isr.length === 2);
    expect(strayTextAt(harness, 2)).toMatch(/second.*third/s);
  },
);

test("a broker without its own metadata log deletes no replica on the word of another", () => {
  const harness = new ClusterHarness(34, 2);
  harness.createTopic("t", [[1, 2]]);
  harness.produce("t", "kept");
  harness.world.wait(harness.node(2).stop());
  harness.reassign("t", [1]);
  harness.node(2).disk.removeTree("/data/__cluster_metadata-0");
  harness.world.wait(harness.node(2).start());
  expect(strayTextAt(harness, 2)).toContain("kept");
});

/** Broker 1 stops last, so it is the only eligible leader. */
function stoppedPair(seed: number) {
  const harness = new ClusterHarness(seed, 2);
  harness.createTopic("t", [[1, 2]]);
  for (const value of ["a", "b", "c"]) harness.produce("t", value);
  for (const id of [2, 1]) harness.world.wait(harness.node(id).stop());
  harness.node(1).watch.forgetEnds();
  return harness;
}

test("a last leader that lost the partition's directory is not elected, and an unclean election passes it over", () => {
  const harness = stoppedPair(35);
  harness.node(1).disk.removeTree("/data/t-0");
  harness.world.wait(harness.node(1).start());
  harness.restart(1);
  harness.world.wait(harness.node(2).start());
  expect(harness.partition("t").leader).toBe(-1);
  expect(electUnclean(harness, 1)).toBe(ErrorCode.NONE);
  harness.untilIsr("t", [1, 2]);
  expect(harness.valuesAt(1, "t")).toEqual(["a", "b", "c"]);
});

test("a last leader with an old copy of the log yields to a replica that has more", () => {
  const harness = stoppedPair(36);
  const { disk } = harness.node(1);
  const path = `/data/t-0/${"0".repeat(20)}.log`;
  disk.replaceFile(path, disk.readAll(path)!.slice(0, disk.fileSize(path) / 3));
  disk.remove("/data/.kafka_cleanshutdown");
  harness.world.wait(Promise.all([1, 2].map((id) => harness.node(id).start())));
  harness.untilIsr("t", [1, 2]);
  expect(harness.valuesAt(1, "t")).toEqual(["a", "b", "c"]);
});

test("a directory that was set aside under other metadata is taken back", () => {
  const harness = stoppedPair(37);
  harness.node(1).disk.rename("/data/t-0", `/data/t-0.${"0".repeat(32)}-stray`);
  for (const id of [1, 2]) harness.world.wait(harness.node(id).start());
  harness.untilIsr("t", [1, 2]);
  expect(harness.valuesAt(1, "t")).toEqual(["a", "b", "c"]);
  expect(harness.foldersAt(1, "t")).toEqual(["t-0"]);
});

test("the last eligible replica is compared with the last leader when it returns unclean", () => {
  const harness = new ClusterHarness(38, 2);
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
  harness.produce("t", "kept");
  for (const id of [2, 1]) {
    harness.world.wait(harness.node(id).stop());
    harness.node(id).disk.remove("/data/.kafka_cleanshutdown");
  }
  harness.node(1).disk.replaceFile(`/data/t-0/${"0".repeat(20)}.log`, new Uint8Array(0));
  harness.world.wait(harness.node(1).start());
  harness.world.time.advance(10_000);
  harness.world.wait(harness.node(2).start());
  harness.untilIsr("t", [1, 2]);
  expect(harness.valuesAt(1, "t")).toEqual(["kept"]);
});
