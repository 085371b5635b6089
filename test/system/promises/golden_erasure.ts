/**
 * Packs a database of a release with erasures, expiries and closures, and a stream that was written over HTTP.
 *
 *   bun test/system/promises/golden_erasure.ts RELEASE OUT      as for golden.ts
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pack } from "./golden.ts";

type Library = typeof import("../../../engine/embed/index.ts");

const MINUTE = 60_000;
const KEYS = ["purged", "erased", "team/a", "team/b", "trimmed", "dated", "idle", "closed", "kept"];

async function write(release: string, dir: string): Promise<void> {
  const { openDatabase, streamHandler } = (await import(join(release, "engine/embed/index.ts"))) as Library;
  await using database = await openDatabase(dir);
  const topic = await database.topic<string>("streams");
  await topic.append(KEYS.map((key) => ({ key, value: `first of ${key}` })));
  await topic.erase("purged");
  await topic.purge();
  const { offset } = await topic.append({ key: "trimmed", value: "second of trimmed" });
  await topic.erase("erased");
  await topic.erase({ prefix: "team/" });
  await topic.erase("trimmed", { before: offset });
  await topic.expire("dated", { at: Date.now() + 10 * MINUTE });
  await topic.expire("idle", { after: 20 * MINUTE });
  await topic.closeStream("closed");

  const streams = streamHandler(database, { authorize: () => true });
  const url = "http://localhost/streams/chat/room";
  const headers = { "Content-Type": "text/plain" };
  const producer = { ...headers, "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };
  for (const request of [
    new Request(url, { method: "PUT", headers, body: "hello " }),
    new Request(url, { method: "POST", headers: producer, body: "world" }),
  ]) {
    const response = await streams.fetch(request);
    if (!response.ok) throw new Error(`${request.method}: ${await response.text()}`);
  }
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  await write(release, join(root, "erasure"));
  mkdirSync(out, { recursive: true });
  pack(out, "erasure", join(root, "erasure"), { writtenMs: Date.now() });
} finally {
  rmSync(root, { recursive: true, force: true });
}
