/** A misconfigured controller fails to start with a one-line error, and does not affect the other controllers. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { millrace, printed } from "../../support/cli/harness.ts";
import { Program, freePorts } from "../../support/programs/process.ts";
import { Nodes } from "../../support/node/nodes.ts";

const TIMEOUT_MS = 300_000;
const root = mkdtempSync(join(tmpdir(), "millrace-bad-"));
const nodes = new Nodes(["controller", "controller"]);
afterAll(async () => {
  await nodes.remove();
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

function propertiesFile(name: string, voters: string, port: number, more: Record<string, string> = {}): string {
  const path = join(root, `${name}.properties`);
  const properties = {
    "process.roles": "controller",
    "node.id": "3",
    "controller.quorum.voters": voters,
    "controller.listener.names": "CONTROLLER",
    listeners: `CONTROLLER://127.0.0.1:${port}`,
    "log.dirs": join(root, name),
    ...more,
  };
  mkdirSync(join(root, name));
  writeFileSync(
    path,
    Object.entries(properties)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(""),
  );
  return path;
}

test(
  "a controller says what is wrong with its place",
  async () => {
    const [port] = freePorts(1) as [number];
    const others = nodes.all.map(({ id, port: each }) => `${id}@127.0.0.1:${each}`).join(",");
    const serve = (config: string) =>
      millrace(["serve", "--config", config]).then(({ code, error }) => `${code}: ${error.trim().split("\n").at(-1)}`);

    expect(await serve(propertiesFile("left-out", others, port))).toContain(
      "this node, 3, is not there: add 3@HOST:PORT",
    );
    const config = propertiesFile("stranger", `${others},3@127.0.0.1:${port}`, port);
    expect(await serve(config)).toMatch(
      /^1: millrace: .*stranger is not formatted for node 3 of a cluster: run `millrace format/,
    );
    const formatted = await printed(["format", "--config", config]);
    const [, id] = /of cluster (\S+)\nformat the other nodes of this cluster with --cluster-id \1\n$/.exec(formatted)!;
    await nodes.startAll();
    expect(await serve(config)).toMatch(
      new RegExp(
        `^1: millrace: the controller at \\S+ belongs to another cluster, \\S+, than this data directory, ${id}`,
      ),
    );

    const taken = propertiesFile("taken", `3@127.0.0.1:${nodes.node(1).port}`, nodes.node(1).port);
    await printed(["format", "--config", taken]);
    expect(await serve(taken)).toContain("is in use: stop what listens there, or choose another port for CONTROLLER");
  },
  TIMEOUT_MS,
);
