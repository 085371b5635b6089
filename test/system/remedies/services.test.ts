/** The remedies for the schema registry, the znodes and a database. */
import { expect, test } from "bun:test";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { openDatabase } from "../../../engine/embed/index.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { ZNODE_LOG_DIRECTORY } from "../../../engine/storage/log/directory_names.ts";
import { Program, freePort } from "../../support/programs/process.ts";
import { SERVER_ENTRY } from "../../support/programs/server_entry.ts";
import { commandIn, flagsIn, manual, match, succeeds } from "../../support/remedies/advice.ts";
import { untilMatch } from "../../support/remedies/operated_node.ts";
import { Site } from "../../support/remedies/site.ts";
import { ZooClient } from "../../support/zookeeper/client.ts";

/** Resolves to the response's text, which is an id or an error. */
async function register(port: number, subject: string, type: string): Promise<string> {
  const body = JSON.stringify({ schema: JSON.stringify(type) });
  const headers = { "content-type": "application/json" };
  return (
    await fetch(`http://127.0.0.1:${port}/subjects/${subject}/versions`, { method: "POST", headers, body })
  ).text();
}

test("the registry's topic is made compacted, released and deleted, and its old ids are skipped", async () => {
  await using site = new Site();
  const node = site.add();
  const port = freePort();
  const registry = ["--registry-port", String(port)];
  await node.start();
  await node.says("topics --create --topic _schemas --config cleanup.policy=delete");
  await node.restart(...registry);
  const refusal = await untilMatch(() => register(port, "first", "int"), /lets retention delete/);
  await node.succeeds(commandIn(refusal, "configs"));
  await untilMatch(() => register(port, "first", "int"), /"id":1\b/);

  const advice = await node.fails("millrace topics --delete --topic _schemas");
  await node.restart();
  await node.succeeds(commandIn(advice, "configs"));
  await node.says("topics --delete --topic _schemas");

  await node.restart(...registry);
  await untilMatch(async () => (await fetch(`http://127.0.0.1:${port}/subjects`)).text(), /^\[\]$/);
  const requests = match(manual("operate/schema-registry.md", "Ids"), /```text\n([^]*?)```/);
  await succeeds(requests.replaceAll("localhost:8081", `--noproxy '*' 127.0.0.1:${port}`));
  expect(JSON.parse(await register(port, "second", "long"))).toMatchObject({ id: 100_001 });
});

test("a node that has lost its only znodes starts with an empty tree as its message says", async () => {
  await using site = new Site();
  const node = site.add();
  const znodes = ["--zookeeper-port", String(freePort())];
  await node.start(...znodes);
  await site.create("orders", "1");
  await node.stop();
  rmSync(join(node.dir, ZNODE_LOG_DIRECTORY), { recursive: true });
  const refusal = await node.refusal(...znodes);
  expect(flagsIn(refusal, /start without (--[\w-]+)/)).toEqual([znodes[0]!]);
  await node.start();
  await node.succeeds(commandIn(refusal, "configs"));
  await node.restart(...znodes);
  const client = await ZooClient.connect(Number(znodes[1]));
  expect((await client.create("/new")).error).toBe(0);
  client.drop();
  await site.expectServed();
});

test("a database's lost positions are given up with the command in its error", async () => {
  await using site = new Site();
  const dir = join(site.root, "database");
  async function readOn(): Promise<number> {
    await using db = await openDatabase(dir, { logger: { ...SILENT_LOGGER } });
    const orders = await db.topic("orders");
    const position = await orders.position("worker");
    const [offset] = position.offsets;
    await orders.append({ value: "order" });
    await position.save(await Array.fromAsync(orders.read()));
    return offset!;
  }
  expect([await readOn(), await readOn()]).toEqual([0, 1]);
  rmSync(
    join(
      dir,
      readdirSync(dir).find((name) => name.startsWith("__consumer_offsets"))!,
    ),
    { recursive: true },
  );
  await succeeds(commandIn(await readOn().then(String, String), "recover"));
  expect([await readOn(), await readOn()]).toEqual([0, 3]);
});

test("stored SCRAM passwords are changed with the commands in a container's warnings", async () => {
  await using site = new Site();
  const port = freePort();
  const start = async (variables: Record<string, string>): Promise<Program> => {
    const env = {
      KAFKA_LOG_DIRS: join(site.root, "data"),
      KAFKA_CFG_LISTENERS: `PLAINTEXT://127.0.0.1:${port},SASL_PLAINTEXT://127.0.0.1:${freePort()}`,
      ...variables,
    };
    const node = Program.start([process.execPath, SERVER_ENTRY, "serve", "--from-environment"], { env });
    await node.waitFor(/^millrace ready/m, 120_000);
    return node;
  };
  await (await start({ KAFKA_CLIENT_PASSWORDS: "bitnami" })).stop();
  const variables = { KAFKA_CLIENT_USERS: "app", KAFKA_CLIENT_PASSWORDS: "made-up" };
  const node = await start(variables);
  try {
    for (const warning of [/the stored SCRAM user "user".*/, /the password of "app".*/]) {
      const [line] = await node.waitFor(warning, 120_000);
      await succeeds(`${commandIn(line, "configs").replaceAll("NEW", "made-up")} -b 127.0.0.1:${port}`);
    }
  } finally {
    await node.stop();
  }
  const again = await start(variables);
  await again.stop();
  expect(again.output).not.toContain("stored SCRAM");
});
