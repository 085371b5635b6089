/** What the log and the health endpoint report about startup. */
import { expect, test } from "bun:test";
import { readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { millrace } from "../../support/cli/harness.ts";
import { until } from "../../support/broker/harness.ts";
import { servingWorld } from "../../support/broker/serving.ts";
import { freePort } from "../../support/programs/process.ts";
import type { Serving } from "../../support/broker/serving.ts";

const { newFolder, serve } = servingWorld();
const { version } = JSON.parse(readFileSync(join(import.meta.dir, "../../../package.json"), "utf8")) as {
  version: string;
};

async function line(serving: Serving, message: string): Promise<Record<string, unknown>> {
  const find = () => serving.logged.find((one) => one["message"] === message);
  await until(() => find() !== undefined, message);
  return find()!;
}

test("a start says which version starts on what", async () => {
  const dir = newFolder();
  const serving = serve("--port", "0", "--dir", dir, "--json-log");
  await serving.ready();
  expect(await line(serving, "millrace starts")).toMatchObject({
    level: "info",
    version,
    bun: Bun.version,
    platform: `${process.platform}-${process.arch}`,
    dir: realpathSync(dir),
    lastStop: "none",
    tookMs: expect.any(Number),
  });
  serving.process.kill("SIGTERM");
  await serving.end();
  const next = serve("--port", "0", "--dir", dir, "--json-log");
  expect(await line(next, "millrace starts")).toMatchObject({ lastStop: "clean" });
}, 60_000);

test("the health page names the version, and settings that were left out", async () => {
  const port = freePort();
  const unknown = ["--set", "no.such.thing=1"];
  const serving = serve("--port", "0", "--dir", newFolder(), "--health-port", String(port), ...unknown);
  await serving.ready();
  const response = await fetch(`http://127.0.0.1:${port}/health`);
  expect(await response.json()).toMatchObject({
    status: "ok",
    version,
    problemCount: 1,
    problems: [{ kind: "config_not_in_force", level: "warn", reason: "unknown property: no.such.thing" }],
  });
}, 60_000);

test("a start after a kill says what it recovered, and how long that took", async () => {
  const dir = newFolder();
  const killed = serve("--port", "0", "--dir", dir);
  const at = ["--bootstrap-server", `127.0.0.1:${await killed.ready()}`];
  for (const topic of ["one", "two"]) {
    expect((await millrace(["produce", ...at, "--topic", topic], "hello\n")).code).toBe(0);
  }
  killed.process.kill("SIGKILL");
  await killed.end();
  const next = serve("--port", "0", "--dir", dir, "--json-log");
  await next.ready();
  expect(await line(next, "millrace starts")).toMatchObject({ lastStop: "unclean" });
  expect(await line(next, "logs recovered")).toMatchObject({
    level: "info",
    logs: 2,
    left: 0,
    truncatedBytes: 0,
    tookMs: expect.any(Number),
  });
}, 60_000);
