/**
 * Tests ACL compatibility with Apache Kafka: kafka-acls works against Millrace, and each broker loads the ACLs
 * that the other stored in a data directory.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startTestBroker } from "../../../support/broker/harness.ts";
import { millrace } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { Kafka, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 600_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: ACLs between Kafka and Millrace: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-acls-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const GUARDED = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
};

async function kafkaAcls(port: number, ...args: string[]): Promise<string> {
  const { stdout } = await kafkaTool("org.apache.kafka.tools.AclCommand", [
    "--bootstrap-server",
    `127.0.0.1:${port}`,
    ...args,
  ]);
  return stdout;
}

/** Extracts the rules from either tool's listing and sorts them, because the order differs. */
const rulesIn = (text: string): string[] =>
  text
    .split("\n")
    .filter((line) => line.startsWith("\t") || line.startsWith("Current"))
    .map((line) => line.trim())
    .sort();

async function ownList(port: number): Promise<string[]> {
  const { stdout } = await millrace(["acls", "--bootstrap-server", `127.0.0.1:${port}`, "--list"]);
  return rulesIn(stdout);
}

test.skipIf(WHY_NOT !== null)(
  "are set with kafka-acls, and found by the next broker of either kind",
  async () => {
    const dir = join(root, "data");
    const first = await startTestBroker({ dir, properties: GUARDED });
    await kafkaAcls(
      first.port,
      "--add",
      "--allow-principal",
      "User:alice",
      "--producer",
      "--topic",
      "orders",
      "--idempotent",
    );
    await kafkaAcls(
      first.port,
      "--add",
      "--deny-principal",
      "User:eve",
      "--deny-host",
      "10.0.0.1",
      "--topic",
      "o",
      "--resource-pattern-type",
      "prefixed",
      "--operation",
      "Read",
    );
    await kafkaAcls(
      first.port,
      "--remove",
      "--allow-principal",
      "User:alice",
      "--operation",
      "Create",
      "--topic",
      "orders",
      "--force",
    );
    const stored = await ownList(first.port);
    expect(stored.length).toBe(3 + 4);
    expect(rulesIn(await kafkaAcls(first.port, "--list"))).toEqual(stored);
    await first.stop(true);

    const kafka = await Kafka.start({ dataDir: dir, properties: GUARDED });
    expect(await ownList(kafka.port)).toEqual(stored);
    const added = await millrace([
      "acls",
      "--bootstrap-server",
      kafka.address,
      "--add",
      "--allow-principal",
      "User:bob",
      "--consumer",
      "--topic",
      "orders",
      "--group",
      "billing",
    ]);
    expect(added.code).toBe(0);
    const all = rulesIn(await kafkaAcls(kafka.port, "--list"));
    expect(all.length).toBe(stored.length + 1 + 3);
    await kafka.stop();

    const last = await startTestBroker({ dir, properties: GUARDED });
    expect(await ownList(last.port)).toEqual(all);
    await last.stop();
  },
  TIMEOUT_MS,
);
