import { afterAll, expect, test } from "bun:test";
import type { LocalBackend } from "../../../../engine/embed/database/local/local_backend.ts";
import { TopicHandle } from "../../../../engine/embed/database/topic.ts";
import type { Topic } from "../../../../engine/embed/index.ts";
import { newFolder, open, range, removeFolders } from "./helpers.ts";

afterAll(removeFolders);

const WEEK_MS = 7 * 24 * 3_600_000;

function ownerOf(topic: Topic<unknown>) {
  return (TopicHandle.partitionsOf(topic as never).session.backend as LocalBackend).owner;
}

/** How many of a group's offsets a broker with Kafka's default would delete after two weeks. */
async function expiredOf(topic: Topic<unknown>, name: string): Promise<number> {
  const { coordinators } = ownerOf(topic);
  const { groups, offsets } = (await coordinators.groups.shardFor(name)).state;
  return offsets.expire(groups.get(name)!, Date.now() + 2 * WEEK_MS, WEEK_MS).tombstones.length;
}

test("a position does not expire after an ordinary commit has moved it, and a group's offset does", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t", { partitions: 2 });
  const records = await topic.append(
    range(0, 5).map((value) => ({ value })),
    { partition: 0 },
  );
  for (const name of ["saved", "rewound"]) await (await topic.position(name)).save(records);
  await (await topic.position("rewound")).reset();
  const { id } = TopicHandle.partitionsOf(topic as never).stored;
  const partitions = [3, 0].map((offset, partition) => ({ partition, offset, leaderEpoch: -1, metadata: "" }));
  const claim = { memberId: "", groupInstanceId: null, epoch: -1, isTransactional: false, apiVersion: 9 };
  const names = ["saved", "rewound", "group"];
  for (const groupId of names) {
    await topic.position(groupId); // loads the coordinator, and stores nothing
    const topics = [{ name: "t", id, partitions }];
    await ownerOf(topic).coordinators.groups.commitOffsets({ ...claim, groupId, retentionMs: -1, topics });
  }
  expect(await Promise.all(names.map((name) => expiredOf(topic, name)))).toEqual([0, 0, 2]);
  expect((await topic.position("saved")).offsets).toEqual([3, 0]);
  const { config } = ownerOf(topic).store;
  expect(config.number("offsets.retention.minutes") * 60_000).toBeGreaterThan(52_000 * WEEK_MS);
});
