/** The brokers of one `millrace serve` are one service, and a machine stops with all its brokers. */
import { expect, test } from "bun:test";
import type { DescribedVoters } from "../../../../engine/cluster/client/described_quorum.ts";
import { missingCopies } from "../../../../engine/cluster/member/internal_copies.ts";
import { partitionRisks, quorumRisks } from "../../../../engine/cluster/member/stop_safety.ts";
import { Turn } from "../../../../engine/io/async/turn.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { voterMachine } from "../../../../engine/cluster/member/vote_giver.ts";
import type { BrokerImage } from "../../../../engine/cluster/metadata/image.ts";
import { partitionRecord } from "../../../../engine/cluster/metadata/image_records.ts";
import { firstBrokersOf, machineFeatures } from "../../../../engine/cluster/metadata/plans/machines.ts";
import { usableBrokers } from "../../../../engine/tools/admin/replicas/reassign_generate.ts";
import { risksOf } from "../../../../engine/tools/client/cluster_risks.ts";
import { broker, clusterImage, partition } from "../../../support/clusters.ts";
import { numberedId, replayed } from "../../../support/images.ts";

/** A word is a service, with its machine's letter for each broker. IDs count from 1. */
function brokersOf(services: string): BrokerImage[] {
  const all = services.split(" ").flatMap((word) => word.split("").map((name, rank) => machineFeatures(name, rank)));
  return all.map((features, at) => broker(at + 1, { features }));
}

test("a further broker belongs to the first whose ports it follows", () => {
  const { brokers } = clusterImage({ brokers: brokersOf("aa aaa b") });
  expect(Object.fromEntries(firstBrokersOf(brokers))).toEqual({ 2: 1, 4: 3, 5: 3 });
});

test.each([
  ["aaa", []],
  ["aaa bbb", [[1, 4]]],
  ["aaa bbb ccc", [[1, 4, 7]]],
  ["a a a", [[1, 2, 3]]],
  ["aa aa aa", [[1, 3, 5]]],
])("with the services %s, an internal topic gets the replicas %j", (services, expected) => {
  const topicId = numberedId(800);
  const image = replayed(clusterImage({ brokers: brokersOf(services) }), [
    { kind: "topic", version: 0, value: { name: "__consumer_offsets", topicId } },
    partitionRecord(topicId, 0, partition([1]), 30),
  ]);
  expect(missingCopies(image).map(({ replicas }) => [...replicas])).toEqual(expected);
});

test.each([
  ["aa b", [1, 2], ["t-0 has 2 of the 3 in-sync replicas that it needs"]],
  ["aa b", [1, 3], []],
  ["aa b", [1, 2, 3], []],
  ["aaa", [1, 2], ["t-0 has 2 of the 3 in-sync replicas that it needs"]],
  ["aaa", [1, 2, 3], []],
  ["a a a", [1, 2], []],
])("with the services %s and the ISR %j, a stop risks %j", async (services, isr, expected) => {
  const partitions = [partition([1, 2, 3], { isr })];
  const image = clusterImage({ brokers: brokersOf(services), partitions });
  expect(await partitionRisks(image, new Turn(new SystemClock()))).toEqual(expected);
});

test.each([
  ["a b c d e", []],
  ["a a b c d", ["controller 5 is down or catching up"]],
  ["a b c d d", []],
])("with voters on %s and the last one down, a stop risks %j", (services, expected) => {
  const brokers = brokersOf(services).map((each) => ({ ...each, fenced: each.id === 5 }));
  const voters = brokers.map(({ id }) => ({ id, logEndOffset: 9, lastFetchTimestamp: 1, lastCaughtUpTimestamp: 1 }));
  const quorum = { leaderId: 1, highWatermark: 9, voters } as unknown as DescribedVoters;
  expect(quorumRisks(clusterImage({ brokers }), quorum)).toEqual(expected);
});

test("votes go by machine.name, and otherwise by the controller's host", () => {
  const rules = {
    brokerOf: (id: number) => brokersOf("a")[id - 1],
    endpointsOf: () => [{ name: "C", host: "h", port: 1 }],
  };
  expect([1, 2].map((id) => voterMachine(rules, id))).toEqual(["a", "h"]);
});

test("a reassignment that ignores racks ignores machines too", () => {
  const listed = [{ id: 1, host: "h", port: 1, rack: "r", machine: "a", isFenced: false }];
  expect([true, false].map((byRack) => usableBrokers(listed, [1], byRack)[0]!.machine)).toEqual(["a", undefined]);
});

test.each([
  [["a", "h"], ["set machine.name on node 2 too"]],
  [["a", "b"], []],
  [["h", "h"], []],
])("brokers of the host h on the machines %j get the advice %j", (names, expected) => {
  const brokers = names.map((machine, at) => ({ id: at + 1, host: "h", machine, isInService: true }));
  const risks = risksOf({ brokers, partitions: [], quorum: null, isQuorumHidden: true });
  expect(risks.map(({ advice }) => advice)).toEqual(expected);
});
