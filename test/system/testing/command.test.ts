/** `millrace test-broker` and its control API. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../support/broker/harness.ts";
import { MAIN } from "../../support/cli/harness.ts";
import { Program } from "../../support/programs/process.ts";
import { producerAt } from "../../support/testing/clients.ts";

const folder = mkdtempSync(join(tmpdir(), "millrace-command-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(folder, { recursive: true, force: true });
});

test("every call works, mistakes get their status, and the stop leaves nothing", async () => {
  const program = Program.start([process.execPath, MAIN, "test-broker", "--brokers", "2"], { env: { TMPDIR: folder } });
  const { bootstrapServers, control } = JSON.parse((await program.waitFor(/^\{.*\}$/m, 120_000))[0]) as Record<
    string,
    string
  >;
  const get = async (path: string) => (await fetch(control + path)).json() as Promise<object[]>;
  const post = async (path: string, body: unknown = {}, headers = {}) =>
    (
      await fetch(control + path, {
        method: "POST",
        headers,
        body: typeof body === "string" ? body : JSON.stringify(body),
      })
    ).status;
  await post("/topics", { t: ["one"] });
  await post("/move-leader", { topic: "t", to: 2 });
  expect(await get("/leader?topic=t")).toMatchObject({ leader: 2 });
  await post("/fail-next-produce", { error: "NOT_LEADER_OR_FOLLOWER" });
  await post("/lose-next-answer");
  expect(await get("/")).toMatchObject({ pendingFaults: 2 });
  await using producer = await producerAt(bootstrapServers!.split(","));
  await producer.send({ topic: "t", messages: [{ value: "twice" }] });
  await post("/slow-disk", { ms: 1e9 });
  const slow = post("/records", { topic: "t", records: ["slow"] });
  expect(await get("/records?topic=t")).toMatchObject([{ value: "one" }, { value: "twice" }, { value: "twice" }]);
  await post("/heal");
  expect(await slow).toBe(200);
  await post("/clock/advance", { ms: 1e9 });
  await until(async () => (await get("/records?topic=t")).length === 0, "retention");
  const call = async (path: string, body = {}) =>
    (await fetch(control + path, { method: "POST", body: JSON.stringify(body) })).json() as Promise<{ url: string }>;
  expect([await post("/stop-broker", { id: 2 }), await get("/leader?topic=t")]).toMatchObject([200, { leader: 1 }]);
  expect([await post("/start-broker", { id: 2 }), await post("/reset")]).toEqual([200, 200]);
  const waiting = call("/wait-for-records", { topic: "t", count: 1, timeoutMs: 120_000 });
  await post("/topics", { t: ["new"] });
  expect(await waiting).toMatchObject([{ offset: 0, value: "new" }]);
  expect(await post("/wait-for-commit", { group: "g", topic: "t", offset: 1, timeoutMs: 0 })).toBe(409);
  expect((await fetch((await call("/web-ui")).url)).status).toBe(200);
  for (const path of [
    "/wait-for-records",
    "/wait-for-commit",
    "/stop-broker",
    "/start-broker",
    "/topics",
    "/records",
    "/clock/advance",
    "/fail-next-produce",
    "/lose-next-answer",
    "/slow-disk",
    "/move-leader",
  ]) {
    for (const body of ["{", "null", { topic: null }, { ms: "soon" }]) expect(await post(path, body), path).toBe(400);
  }
  expect([await post("/nothing"), await post("/stop", {}, { origin: "http://localhost:1" })]).toEqual([404, 403]);
  const data = () => readdirSync(folder).filter((name) => name.startsWith("millrace-test-"));
  expect(data()).toHaveLength(3);
  expect([await post("/stop"), await program.exited, data()]).toEqual([200, 0, []]);
}, 240_000);
