/** Assignment of replicas to log directories, and the effects of a directory failure. */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TOPIC_ID, broker, clusterView, directoryOf, partition, partitionsAfter } from "../../../support/clusters.ts";
import { numberedId, replayed } from "../../../support/images.ts";
import { loseDirectories, planDirectories } from "../../../support/whole_plans.ts";

const first = directoryOf(1);
const second = numberedId(900);
const failed = numberedId(901);
const one = broker(1, { logDirs: [first, second] });
const view = clusterView({
  brokers: [one, broker(2), broker(3)],
  partitions: [partition([1, 2, 3]), partition([2, 1, 3]), partition([2, 3])],
});
const replica = (partitionIndex: number, directoryId = second, topicId = TOPIC_ID) => ({
  topicId,
  partitionIndex,
  directoryId,
});

describe("a broker", () => {
  test("tells where its replicas are, and each is answered by itself", () => {
    const { records, results: errorCodes } = planDirectories(view, 1, [
      replica(1),
      replica(2),
      replica(7),
      replica(0, second, numberedId(5)),
      replica(0),
    ]);
    expect(errorCodes).toEqual([
      ErrorCode.NONE,
      ErrorCode.NOT_LEADER_OR_FOLLOWER,
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      ErrorCode.UNKNOWN_TOPIC_ID,
      ErrorCode.NONE,
    ]);
    const after = partitionsAfter(view, records);
    expect(after.map(({ directories }) => directories)).toEqual([
      [second, directoryOf(2), directoryOf(3)],
      [directoryOf(2), second, directoryOf(3)],
      [directoryOf(2), directoryOf(3)],
    ]);
    expect(after.map(({ leader, leaderEpoch }) => [leader, leaderEpoch])).toEqual([
      [1, 3],
      [2, 3],
      [2, 3],
    ]);
  });

  test("is not in sync with what it puts into a directory that has failed", () => {
    const [led, followed] = partitionsAfter(
      view,
      planDirectories(view, 1, [replica(0, failed), replica(1, failed)]).records,
    );
    expect(led).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 4 });
    expect(followed).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 3 });
  });

  test("goes on without a directory that fails, and others lead what was in it", () => {
    const records = loseDirectories(view, one, [first]);
    const image = replayed(view.image, records);
    expect(image.brokers.get(1)).toMatchObject({ fenced: false, logDirs: [second] });
    expect(partitionsAfter(view, records)[0]).toMatchObject({ leader: 2, isr: [2, 3] });
    expect(loseDirectories(view, image.brokers.get(1)!, [first])).toEqual([]);
  });

  test("is fenced when all of them fail", () => {
    const records = loseDirectories(view, one, [second, first]);
    expect(replayed(view.image, records).brokers.get(1)).toMatchObject({ fenced: true });
    expect(partitionsAfter(view, records)[1]).toMatchObject({ leader: 2, isr: [2, 3] });
  });
});

test("a leaderless partition gets its leader as soon as the replica is assigned to the disk that replaced its own", () => {
  const waiting = partition([1], { directories: [failed], leader: -1, isr: [], lastKnownElr: [1] });
  const replaced = clusterView({ brokers: [one], partitions: [waiting] });
  const { records } = planDirectories(replaced, 1, [{ topicId: TOPIC_ID, partitionIndex: 0, directoryId: first }]);
  expect(partitionsAfter(replaced, records)[0]).toMatchObject({
    leader: 1,
    isr: [1],
    directories: [first],
    leaderEpoch: 4,
  });
});

test("the last leader is not elected with an empty disk while another replica has records", () => {
  const offline = { leader: -1, isr: [], lastKnownElr: [1] };
  const assigned = (replicas: number[], directory: typeof first) => {
    const directories = replicas.map((id) => (id === 1 ? directory : directoryOf(id)));
    const before = clusterView({
      brokers: [one, broker(2)],
      partitions: [partition(replicas, { ...offline, directories })],
    });
    return partitionsAfter(before, planDirectories(before, 1, [replica(0, first)]).records)[0];
  };
  expect(assigned([1, 2], failed)).toMatchObject({ leader: -1, lastKnownElr: [] });
  expect(assigned([1], failed)).toMatchObject({ leader: 1 });
  expect(assigned([1, 2], second)).toMatchObject({ leader: 1 }); // moved between two disks that are there
});
