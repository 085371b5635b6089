/** AlterPartition: every reason for rejection, and the effects of an accepted request. */
import { expect, test } from "bun:test";
import { planIsr } from "../../../../engine/cluster/controller/alter_partition.ts";
import type { IsrProposal } from "../../../../engine/cluster/controller/alter_partition.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TOPIC_ID, broker, clusterView, partition, partitionsAfter } from "../../../support/clusters.ts";
import { numberedId } from "../../../support/images.ts";

const view = clusterView({
  brokers: [broker(1), broker(2), broker(3), broker(4, { fenced: true }), broker(5)],
  partitions: [partition([1, 2, 3, 4], { isr: [1, 2] }), partition([1], { leaderRecoveryState: 1 })],
});
const member = (brokerId: number, brokerEpoch = 100 + brokerId) => ({ brokerId, brokerEpoch });
const GOOD: IsrProposal = {
  topicId: TOPIC_ID,
  partitionIndex: 0,
  leaderEpoch: 3,
  partitionEpoch: 5,
  newIsr: [member(1), member(2), member(3)],
  leaderRecoveryState: 0,
};

const REFUSED: readonly [what: string, proposal: Partial<IsrProposal>, code: ErrorCode, leader?: number][] = [
  ["another topic", { topicId: numberedId(1) }, ErrorCode.UNKNOWN_TOPIC_ID],
  ["no such partition", { partitionIndex: 9 }, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
  ["a later leader epoch", { leaderEpoch: 4 }, ErrorCode.NOT_CONTROLLER],
  ["a later partition epoch from a follower", { partitionEpoch: 6 }, ErrorCode.NOT_CONTROLLER, 2],
  ["a partition epoch far ahead", { partitionEpoch: 2 ** 31 - 1 }, ErrorCode.NOT_CONTROLLER],
  ["an older leader epoch", { leaderEpoch: 2 }, ErrorCode.FENCED_LEADER_EPOCH],
  ["somebody who follows", {}, ErrorCode.INVALID_REQUEST, 2],
  ["an older partition epoch", { partitionEpoch: 4 }, ErrorCode.INVALID_UPDATE_VERSION],
  ["a stranger", { newIsr: [member(1), member(5)] }, ErrorCode.INVALID_REQUEST],
  ["somebody twice", { newIsr: [member(1), member(2), member(2)] }, ErrorCode.INVALID_REQUEST],
  ["a set without its leader", { newIsr: [member(2)] }, ErrorCode.INVALID_REQUEST],
  ["a recovery that begins again", { leaderRecoveryState: 1, newIsr: [member(1)] }, ErrorCode.INVALID_REQUEST],
  ["a dead broker", { newIsr: [member(1), member(4)] }, ErrorCode.INELIGIBLE_REPLICA],
  ["the incarnation before", { newIsr: [member(1), member(3, 7)] }, ErrorCode.INELIGIBLE_REPLICA],
];

test.each(REFUSED)("refuses %s", (_what, proposal, code, leader = 1) => {
  expect(planIsr(view, leader, { ...GOOD, ...proposal })).toEqual({
    record: null,
    response: { errorCode: code, partition: null },
  });
});

test("grants a set of brokers in service, also when an epoch is not known", () => {
  const { response, record } = planIsr(view, 1, { ...GOOD, newIsr: [member(1), member(2), member(3, -1)] });
  expect(response).toMatchObject({
    errorCode: ErrorCode.NONE,
    partition: { isr: [1, 2, 3], partitionEpoch: 6, leaderEpoch: 3 },
  });
  expect<unknown>(partitionsAfter(view, [record!])[0]).toEqual(response.partition!);
});

test("a leader that recovers is alone until it says that it has", () => {
  const recovering = { ...GOOD, partitionIndex: 1, leaderRecoveryState: 1, newIsr: [member(1)] };
  expect(planIsr(view, 1, recovering)).toMatchObject({ record: null, response: { errorCode: ErrorCode.NONE } });
  expect(planIsr(view, 1, { ...recovering, leaderRecoveryState: 0 }).response.partition).toMatchObject({
    leaderRecoveryState: 0,
  });
});

test("a reassignment that becomes complete may take the leader away", () => {
  const moving = partition([3, 1], { isr: [1], leader: 1, addingReplicas: [3], removingReplicas: [1] });
  const busy = clusterView({ brokers: [broker(1), broker(3)], partitions: [moving] });
  const { response, record } = planIsr(busy, 1, { ...GOOD, newIsr: [member(1), member(3)] });
  expect(response.errorCode).toBe(ErrorCode.NEW_LEADER_ELECTED);
  expect(partitionsAfter(busy, [record!])[0]).toMatchObject({ replicas: [3], isr: [3], leader: 3, leaderEpoch: 4 });
});

test("restates a partition whose leader has counted a higher partition epoch, and changes nothing else", () => {
  const { response, record } = planIsr(view, 1, { ...GOOD, partitionEpoch: 6 });
  expect([response.errorCode, record?.kind]).toEqual([ErrorCode.INVALID_UPDATE_VERSION, "partition"]);
  expect(partitionsAfter(view, [record!])[0]).toEqual({ ...view.image.topic("t")!.partitions[0]!, partitionEpoch: 7 });
});
