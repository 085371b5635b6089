import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openDatabase, openLog } from "../../../engine/embed/index.ts";
import { printed } from "../../support/cli/harness.ts";
import { Millrace } from "../../support/programs/millrace.ts";
import { freePorts } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-member-"));
const nodes: Millrace[] = [];
afterAll(async () => {
  for (const node of nodes) await node.kill();
  rmSync(root, { recursive: true, force: true });
});

const REFUSED = "NOT_LEADER_OR_FOLLOWER";
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "nothing",
    ({ code }) => code,
  );

async function serve(dataDir: string, port: number, ...more: string[]): Promise<Millrace> {
  const args = ["--host", "127.0.0.1", "--port", String(port), "--page-port", "off", ...more];
  nodes.push(await Millrace.start({ dataDir, hasListeners: true, args }));
  return nodes.at(-1)!;
}

test("a reader refuses a topic whose records a cluster member may lack", async () => {
  const [one, two] = [join(root, "one"), join(root, "two")];
  {
    await using db = await openDatabase(one);
    await (await db.topic("users")).append({ key: "ann", value: "profile" });
  }
  const ports = freePorts(4); // a controller takes the port after its broker's
  await serve(one, ports[0]!);
  const at = `127.0.0.1:${ports[0]}`;
  await serve(two, ports[2]!, "--join", at);
  await until("two brokers", async () =>
    (await printed(["cluster", "--json", "--bootstrap-server", at]).catch(() => "")).includes(`${ports[2]}`),
  );
  await using holder = await openDatabase(one, { readOnly: true });
  await using other = await openDatabase(two, { readOnly: true });
  await until("the metadata", () => other.listTopics().includes("users"));
  await expect(other.topic("users")).rejects.toThrow("it is on node 1");
  expect(await codeOf(openLog({ dir: two, topic: "users", readOnly: true }))).toBe(REFUSED);
  const users = await holder.topic("users");
  expect((await users.get("ann"))?.value).toBe("profile");
  await printed(["topics", "--alter", "--topic", "users", "--replication-factor", "2", "--bootstrap-server", at]);
  await until("the refusal", async () => (await codeOf(users.get("ann"))) === REFUSED);
}, 180_000);
