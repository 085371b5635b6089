/** Which internal topics get more replicas when brokers join. */
import { expect, test } from "bun:test";
import { missingCopies } from "../../../../engine/cluster/member/internal_copies.ts";
import { partitionRecord } from "../../../../engine/cluster/metadata/image_records.ts";
import { broker, clusterImage, directoryOf, partition } from "../../../support/clusters.ts";
import { numberedId, replayed } from "../../../support/images.ts";

function image(brokers: ReturnType<typeof broker>[], replicas: readonly number[][], more = {}) {
  const topicId = numberedId(800);
  return replayed(clusterImage({ brokers, partitions: [partition([1])] }), [
    { kind: "topic", version: 0, value: { name: "__consumer_offsets", topicId } },
    ...replicas.map((each, index) => partitionRecord(topicId, index, partition(each, more), 30)),
  ]);
}

test.each<[string, Parameters<typeof image>, number[][]]>([
  ["none on a node that is alone", [[broker(1)], [[1]]], []],
  [
    "two with two brokers",
    [
      [broker(1), broker(2)],
      [[1], [1, 2]],
    ],
    [[1, 2]],
  ],
  [
    "three with more",
    [[1, 2, 3, 4].map((id) => broker(id)), [[1], [2, 3]]],
    [
      [1, 4, 2],
      [2, 3, 4],
    ],
  ],
  ["none on a broker that is out of service", [[broker(1), broker(2, { fenced: true })], [[1]]], []],
  ["none on a cordoned broker", [[broker(1), broker(2, { cordonedLogDirs: [directoryOf(2)] })], [[1]]], []],
  ["none while they move", [[broker(1), broker(2)], [[1]], { addingReplicas: [2] }], []],
])("%s", (_, parts, expected) => {
  expect(missingCopies(image(...parts)).map(({ replicas }) => [...replicas])).toEqual(expected);
});
