import { afterAll, expect, spyOn, test } from "bun:test";
import { KeyIndex } from "../../../../engine/database/keys/key_index.ts";
import { openLog } from "../../../../engine/embed/index.ts";
import { until } from "../../../support/programs/until.ts";
import { newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

test("return() ends every kind of waiting follower", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  await using log = await openLog({ dir, topic: "t" });
  const followers = [
    topic.follow(),
    topic.follow({ key: "a" }),
    topic.followMany(),
    log.follow(),
    log.followMany(),
    log.followBatches(),
  ];
  for (const follower of followers) {
    const waiting = follower.next();
    await new Promise(setImmediate);
    expect([(await follower.return()).done, (await waiting).done]).toEqual([true, true]);
  }
});

test.each(["commit", "os"] as const)("the follower of a key sleeps through other keys: flush %s", async (flush) => {
  await using db = await open(newFolder(), { flush });
  const topic = await db.topic("t");
  const other = await db.topic("other");
  using watch = spyOn(KeyIndex.prototype, "watch");
  const values = valuesOf(topic.follow({ key: "mine", limit: 3 }));
  await until("the follower waits", () => watch.mock.calls.length > 0);
  for (const value of range(0, 20)) await topic.append({ key: `other${value}`, value });
  await topic.deleteBefore(20);
  expect(watch.mock.calls.map(([key]) => key.binary)).toEqual(["mine", "mine\0millrace.stream"]);
  const large = "x".repeat(100_000);
  await topic.append({ key: "mine", value: large });
  await until(
    "the follower waits again",
    () => watch.mock.calls.length > 2 && watch.mock.results.at(-2)!.value !== null,
  );
  await topic.dropIndex();
  await db.atomic().append(topic, { key: "mine", value: 2 }).append(other, { value: 2 }).commit();
  await topic.append({ key: "mine", value: 3 });
  expect(await values).toEqual([large, 2, 3]);
});
