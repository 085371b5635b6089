/** Below metadata.version 3.7-IV2 neither registrations nor partitions name log directories. */
import { expect, test } from "bun:test";
import type { ClusterView } from "../../../../engine/cluster/controller/cluster_view.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TOPIC_ID, broker, clusterView, directoryOf, partition, partitionsAfter } from "../../../support/clusters.ts";
import { planDirectories, registerBroker } from "../../../support/whole_plans.ts";

const PLACED = [{ topicId: TOPIC_ID, partitionIndex: 0, directoryId: directoryOf(9) }];

function viewAt(level: number): ClusterView {
  const features = { "metadata.version": level, "eligible.leader.replicas.version": 0 };
  return clusterView({
    features,
    brokers: [1, 2].map((id) => broker(id, { logDirs: [] })),
    partitions: [partition([1, 2])],
  });
}

test("AssignReplicasToDirs is refused, as Kafka refuses it", () => {
  expect(() => planDirectories(viewAt(16), 1, PLACED)).toThrow(
    expect.objectContaining({ errorCode: ErrorCode.UNSUPPORTED_VERSION }),
  );
});

test("after the upgrade, a broker that registered without directories keeps leading what it assigns", () => {
  const view = viewAt(17);
  const [after] = partitionsAfter(view, planDirectories(view, 1, PLACED).records);
  expect(after).toMatchObject({ leader: 1, isr: [1, 2], directories: [directoryOf(9), directoryOf(2)] });
});

test("a repeated registration writes no record, until its directories can be recorded", () => {
  const { endpoints, features, incarnationId } = broker(1);
  const again = {
    brokerId: 1,
    clusterId: "c",
    incarnationId,
    endpoints,
    features,
    rack: null,
    logDirs: [directoryOf(1)],
    previousEpoch: -1,
  };
  const recordsAt = (level: number) =>
    registerBroker(viewAt(level), again, { clusterId: "c", isAlive: true, nextOffset: 200 }).records;
  expect(recordsAt(16)).toEqual([]);
  expect(recordsAt(17)).toMatchObject([{ value: { brokerEpoch: 101, fenced: false, logDirs: [directoryOf(1)] } }]);
});
