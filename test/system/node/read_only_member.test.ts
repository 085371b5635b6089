import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openDatabase, openLog } from "../../../engine/embed/index.ts";
import { printed } from "../../support/cli/harness.ts";
import { Millrace } from "../../support/programs/millrace.ts";
import { freePorts } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";
import { producerAt } from "../../support/testing/clients.ts";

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
  const one = join(root, "one");
  const two = join(root, "two");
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
  await using log = await openLog({ dir: one, topic: "users", readOnly: true });
  const follower = log.follow();
  expect((await follower.next()).value).toMatchObject({ offset: 0 });
  await printed(["topics", "--alter", "--topic", "users", "--replication-factor", "2", "--bootstrap-server", at]);
  await until("the refusal", async () => (await codeOf(users.get("ann"))) === REFUSED);
  await using producer = await producerAt([at]);
  await producer.send({ topic: "users", messages: [{ value: "replicated" }] });
  expect(await codeOf(follower.next())).toBe(REFUSED);
  await using replica = await openLog({ dir: two, topic: "users", readOnly: true });
  await until("the copy", () => replica.highWatermark >= 2);
  expect(await codeOf(Array.fromAsync(replica.read({ from: 2 })))).toBe(REFUSED);
  expect(await Array.fromAsync(replica.read({ isolation: "uncommitted" }))).toHaveLength(2);
}, 180_000);

test("a reader refuses a replica in another data directory of its node", async () => {
  const first = join(root, "first");
  const second = join(root, "second");
  const [port] = freePorts(2);
  await serve(`${first},${second}`, port!);
  const at = `127.0.0.1:${port}`;
  await printed(["topics", "--create", "--topic", "t", "--partitions", "2", "--bootstrap-server", at]);
  await using producer = await producerAt([at]);
  await producer.send({ topic: "t", messages: [0, 1].map((partition) => ({ partition, value: "x" })) });
  const elsewhere = existsSync(join(second, "t-0")) ? 0 : 1;
  const open = (partition: number) => openLog({ dir: first, topic: "t", partition, readOnly: true });
  await expect(open(elsewhere)).rejects.toThrow("another data directory");
  await using local = await open(1 - elsewhere);
  expect(await Array.fromAsync(local.read())).toHaveLength(1);
  await using db = await openDatabase(first, { readOnly: true });
  await expect(db.topic("t")).rejects.toThrow("another data directory");
}, 180_000);
