/** The commands on a directory that programs share, and `consume --key`. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { connect, openDatabase } from "../../../engine/embed/index.ts";
import { MAIN, millrace, printed } from "../../support/cli/harness.ts";
import { newDirectory, nodes } from "../../support/connection/places.ts";
import { Program } from "../../support/programs/process.ts";

test("a command is served by the owner, and is the owner if there is none", async () => {
  await using place = newDirectory();
  const at = ["-b", place.target, "--topic", "notes"];
  {
    await using db = await connect(place.target);
    const notes = await db.topic("notes", { values: "text" });
    await printed(["produce", ...at, "-K", ":"], "a:first\n");
    expect(await notes.get("a")).toMatchObject({ value: "first" });
  }
  await printed(["produce", ...at], "second\n");
  expect(await printed(["consume", ...at, "--from-beginning", "-e"])).toBe("first\nsecond\n");
  expect(readdirSync(place.target)).toContain(".kafka_cleanshutdown");
  await using db = await openDatabase(place.target);
  expect(db.listTopics()).toEqual(["notes"]);
});

test("a topic that a command creates there keeps its records under any broker", async () => {
  await using place = newDirectory();
  await using _ = await connect(place.target);
  const topics = (...words: string[]) => printed(["topics", "-b", place.target, ...words]);
  await topics("--create", "--topic", "kept");
  await topics("--create", "--topic", "short", "--config", "retention.ms=5000");
  expect((await topics("--describe")).match(/retention.ms=-?\d+/g)).toEqual(["retention.ms=-1", "retention.ms=5000"]);
});

test("a misspelt path creates no directory", async () => {
  await using place = newDirectory();
  const { code, error } = await millrace(["topics", "--list", "-b", place.target]);
  expect([code, error]).toEqual([1, expect.stringContaining(`${place.target} is no data directory`)]);
  expect(existsSync(place.target)).toBe(false);
});

test("consume --key reads a key through the index, and follows it", async () => {
  await using place = newDirectory();
  await using db = await connect(place.target);
  const topic = await db.topic("users", { values: "text" });
  await topic.append(["ada:1", "bob:2", "ada:3"].map((text) => ({ key: text.slice(0, 3), value: text.slice(4) })));
  // Only an index of some size leaves files.
  await topic.append(Array.from({ length: 50_000 }, (_, at) => ({ key: `other-${at}`, value: "" })));
  const consume = ["consume", "-b", place.target, "-t", "users", "--key", "ada", "-K", ":"];
  expect(await printed([...consume, "--from-beginning", "-e"])).toBe("ada:1\nada:3\n");
  expect(await printed([...consume, "--offset", "1", "--timeout-ms", "50"])).toBe("ada:3\n");

  const follower = Program.start([process.execPath, MAIN, ...consume, "--offset", "2", "-c", "2"]);
  await follower.waitFor(/ada:3/, 60_000);
  await topic.append([
    { key: "bob", value: "4" },
    { key: "ada", value: "5" },
  ]);
  expect([await follower.exited, follower.output]).toEqual([0, "ada:3\nada:5\n"]);
  await db.close();
  expect(readdirSync(`${place.target}/users-0`).join()).toContain("millrace.keys");
});

test("consume --key finds a key in any partition, and goes with no group", async () => {
  await using place = await nodes(1);
  await place.kit.createTopics({ users: { partitions: 3, records: [{ key: "ada", value: "1", partition: 2 }] } });
  const consume = ["consume", "-b", place.target, "-t", "users", "--key", "ada", "--from-beginning"];
  expect(JSON.parse(await printed([...consume, "-e", "--json"]))).toMatchObject({
    partition: 2,
    key: "ada",
    value: "1",
  });
  expect((await millrace([...consume, "-g", "readers"])).error).toContain("leave out --group");
});
