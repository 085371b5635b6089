/** With --founders, empty controllers do not found a second cluster while a node with data is late. */
import { afterEach, expect, setDefaultTimeout, test } from "bun:test";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { millrace, printed } from "../../support/cli/harness.ts";
import { Nodes } from "../../support/node/nodes.ts";
import { freePorts } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";

setDefaultTimeout(300_000);

const BOTH = "broker,controller";
const ports = freePorts(3);
const founders = ports.map((port) => `127.0.0.1:${port}`).join();
let nodes: Nodes;
afterEach(() => nodes.remove());

const start = (id: number) => nodes.node(id).start(["--health-port", String(ports[id - 1]), "--founders", founders]);
const topics = (...args: string[]) => printed(["topics", "-b", `127.0.0.1:${nodes.node(1).port}`, ...args]);

function wipe(id: number): void {
  const { dir } = nodes.node(id);
  for (const name of readdirSync(dir)) if (name !== "meta.properties") rmSync(join(dir, name), { recursive: true });
}

/** Starts a node that must not come into service, and resolves when it has logged why. */
async function waitsFor(id: number, other: number, state: string): Promise<void> {
  let isReady = false;
  start(id).then(
    () => (isReady = true),
    () => {},
  );
  await until(state, () => isReady || nodes.node(id).log.includes(`127.0.0.1:${ports[other - 1]} ${state}`));
  expect(isReady).toBe(false);
}

test("one empty controller copies from the quorum, and two wait for the third", async () => {
  nodes = new Nodes([BOTH, BOTH, BOTH]);
  await Promise.all([1, 2, 3].map(start));
  await topics("--create", "--topic", "kept", "--replication-factor", "3");
  await nodes.node(1).stop();
  wipe(1);
  await start(1);
  expect(await topics("--list")).toBe("kept\n");
  await Promise.all(nodes.all.map((node) => node.stop()));
  [1, 2].forEach(wipe);
  await Promise.all([1, 2].map((id) => waitsFor(id, 3, "does not respond")));
  start(3).catch(() => {});
  await until("the third responds", () => nodes.node(1).log.includes(`${ports[2]} has data`));
  expect(await (await fetch(`http://127.0.0.1:${ports[0]}/readyz`)).text()).toContain("has data");
  await expect(nodes.node(1).stop()).rejects.toThrow("ended by SIGTERM");
});

test("the only controller does not start anew beside brokers that have data", async () => {
  nodes = new Nodes([BOTH, "broker", "broker"]);
  await Promise.all([1, 2, 3].map(start));
  await nodes.node(1).stop();
  wipe(1);
  await waitsFor(1, 2, "has data");
  const { error } = await millrace(["serve", "--config", nodes.node(1).config, "--founders", founders]);
  expect(error).toContain("add --health-port");
});
