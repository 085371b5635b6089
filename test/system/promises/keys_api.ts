/**
 * A program that uses `keys`, `reset`, `readOnly`, and conflicts of positions.
 *
 *   bun test/system/promises/keys_api.ts DIR
 */
import { deepStrictEqual as same, rejects } from "node:assert";
import { ConflictError, openDatabase, UsageError } from "millrace";
import type { Database, DatabaseOptions, KeysOptions, PositionResetOptions, TopicPosition } from "millrace";

/** In the order of their UTF-8 bytes, which for the last two is not that of JavaScript's strings. */
const KEYS = ["a/1", "a/2", "b/1", "\uFF21", "\u{1F600}"];

async function useKeys(database: Database): Promise<void> {
  const users = await database.topic<number | null>("users", { partitions: 2 });
  const addresses = await users.append(KEYS.map((key, value) => ({ key, value })));
  await users.append({ key: "deleted", value: 1 });
  await users.append({ key: "deleted", value: null });
  const all: AsyncGenerator<string, void, undefined> = users.keys();
  same(await Array.fromAsync(all), KEYS);
  const list = (options: KeysOptions): Promise<string[]> => Array.fromAsync(users.keys(options));
  same(await list({ prefix: "a/" }), ["a/1", "a/2"]);
  same(await list({ after: "a/1", limit: 2 }), ["a/2", "b/1"]);
  same(await list({ before: "b/1", reverse: true }), ["a/2", "a/1"]);
  for (const partition of [0, 1]) {
    same(
      await list({ partition }),
      KEYS.filter((_, at) => addresses[at]!.partition === partition),
    );
  }
  const reason = new Error("no longer needed");
  await rejects(list({ signal: AbortSignal.abort(reason) }), (error) => error === reason);
}

async function usePositions(database: Database): Promise<void> {
  const events = await database.topic<number>("events", { partitions: 2 });
  const [, second] = await events.append([{ value: 0 }, { value: 1 }], { partition: 0 });
  await events.append({ value: 2 }, { partition: 1 });
  const position: TopicPosition = await events.position("reader");
  const moves: [PositionResetOptions, number[]][] = [
    [{ to: "end" }, [2, 1]],
    [{ to: "start", partition: 1 }, [2, 0]],
    [{ to: 1, partition: 0 }, [1, 0]],
  ];
  for (const [options, offsets] of moves) {
    await position.reset(options);
    same([position.offsets, (await events.position("reader")).offsets], [offsets, offsets]);
  }
  const stale = await events.position("reader");
  await position.reset();
  same(position.offsets, [0, 0]);
  const write = database.atomic().append(events, { value: 3 }, { partition: 0 }).save(stale, second!);
  await rejects(write.commit(), (error) => error instanceof ConflictError && error.actual === null);
  same(events.endOffset(0), 2);

  const follower = events.follow({ from: "end" });
  const waiting = follower.next();
  await follower.return();
  same((await waiting).done, true);
}

async function useReadOnly(dir: string): Promise<void> {
  const options: DatabaseOptions = { readOnly: true };
  await using reader = await openDatabase(dir, options);
  same(reader.listTopics(), ["events", "users"]);
  const users = await reader.topic<number>("users");
  same(await Array.fromAsync(users.keys()), KEYS);
  same((await users.get("b/1"))?.value, 2);
  same(await Array.fromAsync(users.read({ key: "a/2" }), ({ value }) => value), [1]);
  same(await Array.fromAsync(users.follow({ key: "a/2", limit: 1 }), ({ value }) => value), [1]);
  await rejects(users.append({ value: 1 }), UsageError);
}

const dir = process.argv[2]!;
{
  await using database = await openDatabase(dir, { readOnly: false });
  await useKeys(database);
  await usePositions(database);
  await useReadOnly(dir);
}
await useReadOnly(dir);
console.log("all as it was");
