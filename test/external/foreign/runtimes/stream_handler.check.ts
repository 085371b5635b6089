/** Mounts the handler of the library-only package in each server that the guide names. */
import { afterAll, beforeAll, expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program, freePort, mustFetch } from "../../../support/programs/process.ts";
import { BUN, DENO, NODE, RUNTIME_ENV, installLibrary, installRuntimes } from "../../../support/runtimes/runtimes.ts";
import { TEXT_BODY, eventsOf, nextData, requestsTo, statusOf } from "../../../support/streams/requests.ts";

setDefaultTimeout(900_000);

const cwd = mkdtempSync(join(tmpdir(), "millrace-handler-"));
const IN_HONO = `const [{ Hono }, { serve }] = [await import("hono"), await import("@hono/node-server")];
const app = new Hono().all("/streams/*", (c) => streams.fetch(c.req.raw));
await new Promise((resolve) => serve({ ...address, fetch: app.fetch }, resolve));`;

beforeAll(async () => {
  await installRuntimes();
  await installLibrary(cwd);
  await mustFetch(["npm", "install", "--no-audit", "--no-fund", "hono@5.0.10", "@hono/node-server@2.2.1"], { cwd });
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

test.each([
  ["Bun.serve", BUN, "Bun.serve({ ...address, fetch: streams.fetch });"],
  ["Deno.serve", DENO, "Deno.serve(address, streams.fetch);"],
  ["Hono on Node.js", NODE, IN_HONO],
] as const)("%s", async (name, runtime, mount) => {
  const port = freePort();
  const script = join(cwd, `${name}.mjs`);
  writeFileSync(
    script,
    `import { openDatabase, streamHandler } from "millrace";
const streams = streamHandler(await openDatabase("./${name}"), { tokenSecret: "s".repeat(32) });
const address = { hostname: "127.0.0.1", port: ${port} };
${mount}
console.log("token", streams.token({ topic: "chat", prefix: "", actions: ["create", "append", "read", "delete"] }));`,
  );
  const program = Program.start([...runtime.command, script], { cwd, env: RUNTIME_ENV });
  onTestFinished(() => program.kill());
  const [, token] = await program.waitFor(/^token (\S+)\n/m, 300_000);
  const always = { authorization: `Bearer ${token}` };
  const { call, get, post, put, text } = requestsTo(`http://127.0.0.1:${port}/streams`, fetch, always);
  expect(await statusOf(put("chat/a", "[1]"))).toBe(201);
  const events = eventsOf(await get("chat/a?offset=-1&live=sse"));
  expect((await nextData(events))!.data).toBe("[1]");
  expect(await statusOf(post("chat/a", "2", { "stream-closed": "true" }))).toBe(204);
  expect([(await nextData(events))!.data, await nextData(events)]).toEqual(["[2]", null]);
  await put("chat/large", "x".repeat(500_000), TEXT_BODY);
  expect(await text("chat/large")).toHaveLength(500_000);
  expect([await statusOf(call("DELETE", "chat/a")), await statusOf(get("chat/a"))]).toEqual([204, 404]);
});
