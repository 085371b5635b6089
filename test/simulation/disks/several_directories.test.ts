/** Brokers of a cluster with two data directories each: replicas are spread, move, and outlive kills. */
import { expect, test } from "bun:test";
import { directoryOf } from "../../../engine/cluster/store/replica_moves.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import {
  alterReplicaLogDirsRequest,
  alterReplicaLogDirsResponse,
} from "../../../engine/core/wire/api/34_alter_replica_log_dirs.ts";
import { SECOND_DIR } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const ALL = [1, 2, 3];
const TWO = { hasSecondDirectory: true };

const placeAt = (harness: ClusterHarness, id: number, index = 0) =>
  directoryOf(harness.node(id).store!.partitions.openedAt("t", index)!);

function move(harness: ClusterHarness, id: number, dir: string): void {
  const { moves, partitions } = harness.node(id).store!;
  moves!.request(partitions.openedAt("t", 0)!, dir);
}

test("replicas are spread over both, and there after a kill", () => {
  const harness = new ClusterHarness(71, 3, {}, TWO);
  harness.createTopic("t", [ALL, ALL, ALL, ALL], { "min.insync.replicas": "2" });
  for (const index of [0, 1, 2, 3]) expect(harness.produce("t", `in ${index}`, index).errorCode).toBe(0);
  for (const id of ALL) {
    const places = [0, 1, 2, 3].map((index) => placeAt(harness, id, index));
    expect(places.filter((place) => place === SECOND_DIR).length).toBe(2);
  }
  harness.node(2).kill();
  harness.world.wait(harness.node(2).start());
  harness.until(() => harness.partition("t").isr.length === 3);
  for (const index of [0, 1, 2, 3]) expect(harness.valuesAt(2, "t", index)).toEqual([`in ${index}`]);
});

test("the replicas of a leader and of a follower move while records are written, and all stay equal", () => {
  const harness = new ClusterHarness(72, 3, {}, TWO);
  harness.createTopic("t", [ALL], { "min.insync.replicas": "2" });
  const values: string[] = [];
  const write = () => {
    const value = `${values.length}`;
    if (harness.produce("t", value).errorCode === 0) values.push(value);
  };
  for (let count = 0; count < 5; count++) write();
  for (const id of [1, 3, 1, 2]) {
    const target = placeAt(harness, id) === SECOND_DIR ? "/data" : SECOND_DIR;
    move(harness, id, target);
    for (let count = 0; count < 5; count++) write();
    harness.until(() => placeAt(harness, id) === target);
    write();
  }
  expect(values.length).toBeGreaterThan(15);
  harness.until(() => harness.partition("t").isr.length === 3);
  harness.until(() => ALL.every((id) => harness.valuesAt(id, "t")!.length === values.length));
  for (const id of ALL) expect(harness.valuesAt(id, "t")).toEqual(values);
});

test("a follower that has to cut its log can do so after its move", () => {
  const harness = new ClusterHarness(73, 3, {}, TWO);
  harness.createTopic("t", [ALL]);
  harness.produce("t", "one");
  const { network } = harness.world;
  for (const id of [2, 3]) network.cut("n1", `n${id}`);
  expect(harness.produce("t", "of nobody else", 0, 1).errorCode).toBe(0);
  for (const id of [2, 3]) network.resetConnections("n1", `n${id}`);
  harness.node(1).kill();
  network.mendAll();
  harness.until(() => harness.partition("t").leader > 1);
  expect(harness.produce("t", "two").errorCode).toBe(0);
  void harness.node(1).start();
  harness.until(() => harness.node(1).store?.partitions.openedAt("t", 0) !== undefined);
  move(harness, 1, placeAt(harness, 1) === SECOND_DIR ? "/data" : SECOND_DIR);
  harness.until(() => harness.partition("t").isr.length === 3);
  expect(harness.valuesAt(1, "t")).toEqual(["one", "two"]);
});

test.each([false, true])("a broker without the replica cannot move it (second directory: %p)", (hasSecondDirectory) => {
  const harness = new ClusterHarness(1, 2, {}, { hasSecondDirectory });
  harness.createTopic("t", [[1]]);
  harness.until(() => harness.node(2).store!.image.topic("t") !== undefined);
  const call = { request: alterReplicaLogDirsRequest, response: alterReplicaLogDirsResponse };
  const { results } = harness.call(2, call, { dirs: [{ path: "/data", topics: [{ name: "t", partitions: [0] }] }] });
  expect(results[0]!.partitions[0]!.errorCode).toBe(ErrorCode.REPLICA_NOT_AVAILABLE);
});
