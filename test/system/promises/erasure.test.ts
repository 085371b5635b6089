/** The erasures, expiries and HTTP streams of a release stay in force. `golden_erasure.ts` makes the database. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { readFileSync } from "node:fs";
import { openOn } from "../../../engine/embed/database/database.ts";
import { checkDatabase, streamHandler } from "../../../engine/embed/index.ts";
import { systemMachine } from "../../../engine/embed/machine.ts";
import { MovedClock } from "../../../engine/embed/testing/moved_clock.ts";
import { until } from "../../support/programs/until.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

const MINUTE = 60_000;
setDefaultTimeout(300_000);

const filesWith = (dir: string, text: string): string[] =>
  [...new Bun.Glob("**").scanSync({ cwd: dir, absolute: true })].filter((path) => readFileSync(path).includes(text));

describe.each(releasesSince(7))("the streams of %s", (release) => {
  const golden = unpacked<{ writtenMs: number }>(release, "erasure");
  const open = (clock: MovedClock) => openOn(golden.dir, {}, { ...systemMachine(undefined), clock });

  test("one over HTTP keeps its type, and knows its producer", async () => {
    expect(await checkDatabase(golden.dir)).toEqual([]);
    await using database = await open(new MovedClock(golden.found.writtenMs));
    const { fetch } = streamHandler(database, { authorize: () => true });
    const url = "http://localhost/streams/chat/room";
    const headers = { "Content-Type": "text/plain", "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };
    expect((await fetch(new Request(url, { method: "POST", headers, body: "world" }))).status).toBe(204);
    const read = await fetch(new Request(url));
    expect([read.headers.get("Content-Type"), await read.text()]).toEqual(["text/plain", "hello world"]);
  });

  test("erased records stay hidden until they are purged, and expiries and closures take effect", async () => {
    const clock = new MovedClock(golden.found.writtenMs);
    await using database = await open(clock);
    const topic = await database.topic<string>("streams");
    const values = () => Array.fromAsync(topic.read(), ({ value }) => value);
    const lasting = ["first of closed", "first of kept", "second of trimmed"];
    expect(await values()).toEqual(["first of dated", "first of idle", ...lasting]);
    expect(await Array.fromAsync(topic.follow({ key: "closed" }), ({ value }) => value)).toEqual(["first of closed"]);

    const pending = ["first of erased", "first of team/", "first of trimmed"];
    for (const text of pending) expect(filesWith(golden.dir, text), text).not.toEqual([]);
    expect((await topic.purge()).left).toEqual([]);
    expect(["first of purged", ...pending].flatMap((text) => filesWith(golden.dir, text))).toEqual([]);

    for (const [key, rest] of [
      ["dated", ["first of idle", ...lasting]],
      ["idle", lasting],
    ] as const) {
      await clock.advance(11 * MINUTE, () => false);
      await until(`${key} has expired`, async () => (await topic.get(key)) === null);
      expect(await values()).toEqual([...rest]);
    }
  });
});
