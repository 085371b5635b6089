/**
 * Tests TLS and SASL with Apache Kafka. Kafka's tools authenticate to a cluster with a Kafka controller, in which
 * a Kafka broker and a Millrace broker replicate from each other.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { TRUST, USERS, connectAt, credentials } from "../../../support/broker/secured.ts";
import { CREATE, OWN_TOKEN, WITH_TOKENS, overTls, tellTokenScenario } from "../../../support/broker/token_scenario.ts";
import { certificatePath } from "../../../support/certificates.ts";
import { Member, brokerProperties, startController, startNode } from "../../../support/programs/kafka_cluster.ts";
import { Program, freePorts } from "../../../support/programs/process.ts";
import { TOOLS, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 600_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: kafka with TLS and logins: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-security-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const SECURED = {
  "offsets.topic.replication.factor": "2",
  "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL,OPEN:PLAINTEXT",
  "ssl.keystore.type": "PEM",
  "ssl.keystore.location": certificatePath("server"),
  ...TRUST,
  ...WITH_TOKENS,
  "super.users": "User:node;User:carol",
  "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
  "sasl.mechanism.inter.broker.protocol": "PLAIN",
  "sasl.mechanism.controller.protocol": "PLAIN",
  "listener.name.plaintext.plain.sasl.jaas.config": USERS,
  "listener.name.controller.plain.sasl.jaas.config": USERS,
  "listener.name.plaintext.scram-sha-512.sasl.jaas.config":
    "org.apache.kafka.common.security.scram.ScramLoginModule required;",
  "listener.name.controller.scram-sha-512.sasl.jaas.config":
    "org.apache.kafka.common.security.scram.ScramLoginModule required;",
};

function client(name: string, mechanism: string, user: string, password: string): string {
  const path = join(root, `${name}.properties`);
  const texts = { "security.protocol": "SASL_SSL", ...TRUST, ...credentials(mechanism, user, password) };
  writeFileSync(path, formatProperties(Object.entries(texts)));
  return path;
}

const [port, ourPort, openPort] = freePorts(3);

beforeAll(async () => {
  if (WHY_NOT !== null) return;
  const controller = await startController(root, SECURED);
  const kafka = startNode(join(root, "kafka"), { ...brokerProperties(controller, 1, port!), ...SECURED });
  const listeners = `PLAINTEXT://127.0.0.1:${ourPort},OPEN://127.0.0.1:${openPort}`;
  const member = await Member.create(root, controller, 2, { ...SECURED, listeners, "advertised.listeners": listeners });
  await Promise.all([kafka, member.start()]);
}, TIMEOUT_MS);

test.skipIf(WHY_NOT !== null)(
  "delegation tokens of each kind of broker hold at the other, and both answer alike",
  async () => {
    await tellTokenScenario(overTls(port!), overTls(ourPort!));
    await tellTokenScenario(overTls(ourPort!), overTls(port!));
    const nameless = await connectAt(openPort!, {});
    expect((await nameless.call(CREATE, OWN_TOKEN)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    nameless.close();
  },
  TIMEOUT_MS,
);

test.skipIf(WHY_NOT !== null)(
  "nodes of both kinds, and clients with passwords",
  async () => {
    const ours = ["--bootstrap-server", `127.0.0.1:${ourPort}`];
    const admin = client("admin", "PLAIN", "node", "n");
    const scram = "SCRAM-SHA-512=[password=s3cret]";
    await kafkaTool(TOOLS.configs, [
      ...ours,
      "--command-config",
      admin,
      "--alter",
      "--entity-type",
      "users",
      "--entity-name",
      "carol",
      "--add-config",
      scram,
    ]);
    await kafkaTool(TOOLS.topics, [
      ...ours,
      "--command-config",
      admin,
      "--create",
      "--topic",
      "both",
      "--partitions",
      "4",
      "--replication-factor",
      "2",
      "--config",
      "min.insync.replicas=2",
    ]);
    const carol = client("carol", "SCRAM-SHA-512", "carol", "s3cret");
    const lines = Array.from({ length: 200 }, (_, index) => `line ${index}`);
    await kafkaTool(
      TOOLS.consoleProducer,
      [...ours, "--command-config", carol, "--topic", "both", "--command-property", "acks=all"],
      { input: `${lines.join("\n")}\n` },
    );
    for (const server of [ourPort!, port!]) {
      const { stdout } = await kafkaTool(TOOLS.consoleConsumer, [
        "--bootstrap-server",
        `127.0.0.1:${server}`,
        "--command-config",
        carol,
        "--topic",
        "both",
        "--from-beginning",
        "--max-messages",
        "200",
      ]);
      expect(stdout.trim().split("\n").sort()).toEqual([...lines].sort());
    }
    const wrong = await kafkaTool(
      TOOLS.topics,
      [...ours, "--command-config", client("wrong", "PLAIN", "alice", "x"), "--list"],
      { mayFail: true },
    );
    expect(wrong.code).not.toBe(0);
    expect(wrong.stdout + wrong.stderr).toContain("Invalid username or password");
  },
  TIMEOUT_MS,
);
