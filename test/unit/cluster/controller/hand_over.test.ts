/** Leader and ISR changes for an impaired replica. Broker 1 reports the impairment, and min.insync.replicas is 2. */
import { expect, test } from "bun:test";
import { ImpairedReplicas, planHandOvers } from "../../../../engine/cluster/controller/hand_over.ts";
import type { PartitionImage } from "../../../../engine/cluster/metadata/image.ts";
import { Impairment } from "../../../../engine/core/model/impairment.ts";
import { broker, clusterView, partition, partitionsAfter } from "../../../support/clusters.ts";
import { wholePlan } from "../../../support/whole_plans.ts";

type Report = readonly [impairment: Impairment, isBlocked: boolean];
type Case = [
  name: string,
  before: Partial<PartitionImage>,
  reports: Record<number, Report>,
  leader: number,
  isr: number[],
];

const DAMAGED: Report = [Impairment.DAMAGED, false];
const FULL: Report = [Impairment.DISK_FULL, false];
const HUNG: Report = [Impairment.DISK_STALLED, true];

const CASES: Case[] = [
  ["a full leader becomes a follower in the ISR", {}, { 1: FULL }, 2, [1, 2, 3]],
  ["the successor is a healthy replica", {}, { 1: FULL, 2: DAMAGED }, 3, [1, 2, 3]],
  ["or else the least impaired", {}, { 1: HUNG, 2: FULL, 3: DAMAGED }, 3, [2, 3]],
  ["equally impaired replicas do not pass leadership around", {}, { 1: FULL, 2: FULL, 3: FULL }, 1, [1, 2, 3]],
  ["a blocked follower leaves the ISR", { leader: 2 }, { 1: HUNG }, 2, [2, 3]],
  ["but not below the minimum", { leader: 2, isr: [1, 2] }, { 1: HUNG }, 2, [1, 2]],
  ["to which blocked replicas do not count", { leader: 2 }, { 1: HUNG, 3: HUNG }, 2, [1, 2, 3]],
  ["a blocked leader at the minimum gives up only leadership", { isr: [1, 3] }, { 1: HUNG }, 3, [1, 3]],
  ["the last replica in the ISR keeps leading", { isr: [1] }, { 1: HUNG }, 1, [1]],
];

test.each(CASES)("%s", (_, before, reports, leader, isr) => {
  const configs = { "min.insync.replicas": "2", "unclean.leader.election.enable": "true" };
  const view = clusterView({
    brokers: [1, 2, 3].map((id) => broker(id)),
    partitions: [partition([1, 2, 3], before)],
    configs,
  });
  const topicId = view.image.topic("t")!.id;
  const impaired = new ImpairedReplicas();
  for (const [id, [impairment, isBlocked]] of Object.entries(reports)) {
    impaired.report(Number(id), [{ topicId, partitionIndex: 0, impairment, isBlocked }]);
  }
  const { records } = wholePlan(planHandOvers(view, { impaired, isSick: () => false }, 1));
  expect(partitionsAfter(view, records)[0]).toMatchObject({ leader, isr });
});
