/** The CLI applies or rejects `--command-config` and `--bootstrap-server`. It never uses plaintext by accident. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestBroker } from "../../support/broker/harness.ts";
import { USERS, portOf, startSecured } from "../../support/broker/secured.ts";
import { freePort } from "../../support/programs/process.ts";
import { certificatePath } from "../../support/certificates.ts";
import { millrace } from "../../support/cli/harness.ts";
import type { Outcome } from "../../support/cli/harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-client-file-"));
const ODD_PASSWORD = 'ä\\u"#x';
let running: TestBroker;

beforeAll(async () => {
  running = await startSecured({
    "listener.name.tls.ssl.client.auth": "required",
    "listener.name.both.plain.sasl.jaas.config": USERS.replace(";", ` user_odd=${JSON.stringify(ODD_PASSWORD)};`),
  });
});
afterAll(async () => {
  await running.stop();
  rmSync(root, { recursive: true, force: true });
});

const CA = certificatePath("authority");
const TRUST = `ssl.truststore.type=PEM\nssl.truststore.location=${CA}\n`;
const LOGIN = 'sasl.mechanism=PLAIN\nsasl.jaas.config=m.M required username="alice" password="wonder land";\n';
const KCAT_LOGIN = "sasl.mechanisms=PLAIN\nsasl.username=alice\nsasl.password=wonder land\n";
const KCAT_KEY = `ssl.key.location=${certificatePath("client")}\nssl.certificate.location=${certificatePath("client")}\n`;
const WORKS = { code: 0, out: "", error: "" };

let files = 0;

function configFlag(text: string | null): string[] {
  if (text === null) return [];
  const path = join(root, `${files++}.properties`);
  writeFileSync(path, text);
  return ["--command-config", path];
}

function list(listener: string, text: string | null, scheme = ""): Promise<Outcome> {
  return millrace(["topics", "--list", "-b", `${scheme}127.0.0.1:${portOf(running, listener)}`, ...configFlag(text)]);
}

function expectRefusal({ code, error, out }: Outcome, reason: string): void {
  expect(error).toContain(reason);
  expect([code, out]).toEqual([1, ""]);
  expect(error).not.toContain("wonder");
}

describe("a client file", () => {
  test.each([
    ["a byte-order mark", "BOTH", `\ufeffsecurity.protocol=SASL_SSL\r\n${LOGIN}${TRUST}`],
    ["a mark where two files were joined", "BOTH", `\ufeff# login\n${LOGIN}\ufeffsecurity.protocol=SASL_SSL\n${TRUST}`],
    ["librdkafka's login", "BOTH", `security.protocol=sasl_ssl\n${KCAT_LOGIN}ssl.ca.location=${CA}\n`],
    [
      "a password as librdkafka reads it",
      "BOTH",
      `security.protocol=sasl_ssl\nsasl.mechanism=PLAIN\nsasl.username=odd\nsasl.password=${ODD_PASSWORD}\r\n${TRUST}`,
    ],
    ["librdkafka's key files", "TLS", `security.protocol=ssl\nssl.ca.location=${CA}\n${KCAT_KEY}`],
    [
      "properties about other things",
      "OPEN",
      "acks=all\nqueue.buffering.max.ms=5\nschema.registry.url=https://registry\nkey.serializer=a.B\n",
    ],
  ])("works with %s", async (_what, listener, text) => {
    expect(await list(listener, text)).toEqual(WORKS);
  });

  test("works with a directory of certificates", async () => {
    const dir = join(root, "certs");
    mkdirSync(join(dir, "sub"), { recursive: true });
    copyFileSync(CA, join(dir, "1a2b3c4d.0"));
    expect(await list("BOTH", `security.protocol=sasl_ssl\n${KCAT_LOGIN}ssl.ca.location=${dir}\n`)).toEqual(WORKS);
  });

  // The listener is PLAINTEXT, so the command would succeed if it misread the file.
  test.each([
    ["a misspelt protocol", "security_protocol=SSL\nclient.id=x\n", "did you mean security.protocol?"],
    ["a protocol behind a prefix", "spring.kafka.security.protocol=SSL\nclient.id=x\n", "security.protocol"],
    ["a login without a protocol", LOGIN, "security.protocol is missing"],
    ["librdkafka's trust without a protocol", `ssl.ca.location=${CA}\n`, "add security.protocol=SSL"],
    ["no client property", "listeners=SSL://:9093\n", "nothing in it is a client property"],
    [
      "a broken escape in a password",
      `security.protocol=SASL_SSL\n${LOGIN.replace(" land", "\\uland")}`,
      "write a backslash as",
    ],
    [
      "a missing CA file",
      "security.protocol=ssl\nssl.ca.location=/none.pem\n",
      "ssl.ca.location=/none.pem: no such file",
    ],
    [
      "a key that is none",
      `security.protocol=ssl\nssl.key.location=${CA}\nssl.certificate.location=${CA}\n`,
      "ssl.key.location",
    ],
  ])("is refused with %s", async (_what, text, reason) => {
    expectRefusal(await list("OPEN", text), reason);
  });

  test("works, with a warning, where its protocol leaves a login unused", async () => {
    const { code, error } = await list("OPEN", `security.protocol=PLAINTEXT\n${LOGIN}`);
    expect(code).toBe(0);
    expect(error).toMatch(/^millrace: warning: --command-config \S+: sasl.jaas.config has no effect .*\n$/);
  });

  test("is read in the same way by bench", async () => {
    const at = ["-b", `127.0.0.1:${portOf(running, "OPEN")}`, "--warm-up", "0s", "--duration", "1s"];
    const outcome = await millrace(["bench", "latency", ...at, ...configFlag("security_protocol=SSL\n")]);
    expectRefusal(outcome, "did you mean security.protocol?");
  });
});

describe("a scheme before the address", () => {
  test.each([
    ["PLAINTEXT://", "OPEN", null],
    ["SASL_SSL://", "BOTH", `${LOGIN}${TRUST}`],
    ["PLAINTEXT://", "BOTH", `security.protocol=SASL_SSL\n${LOGIN}${TRUST}`],
    ["CLIENTS://", "BOTH", `security.protocol=SASL_SSL\n${LOGIN}${TRUST}`],
  ])("%s reaches the listener %s", async (scheme, listener, text) => {
    expect(await list(listener, text, scheme)).toEqual(WORKS);
  });

  test.each([
    ["ssl://", null, "security.protocol"],
    ["SSL://", "security.protocol=PLAINTEXT\n", "SSL:// asks for TLS"],
    ["SASL_PLAINTEXT://", null, "--command-config"],
    ["kafka+ssl://", null, "is not a security protocol"],
  ])("%s does not reach a PLAINTEXT listener", async (scheme, text, reason) => {
    expectRefusal(await list("OPEN", text, scheme), reason);
  });
});

test("cluster does not take controllers that the user may not see for dead", async () => {
  const guarded = await startSecured({
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  });
  const { code, error, out } = await millrace(["cluster", "-b", `127.0.0.1:${portOf(guarded, "OPEN")}`]);
  await guarded.stop();
  expect(out).not.toContain("no active controller");
  expect(error).toContain("this user may not describe the cluster");
  expect(code).toBe(0);
});

describe("the advice after a failed connection", () => {
  test.each([
    ["an unknown CA", "BOTH", `security.protocol=SASL_SSL\n${LOGIN}`, "ssl.truststore.location"],
    ["TLS to a PLAINTEXT listener", "OPEN", `security.protocol=SSL\n${TRUST}`, "security.protocol"],
    ["no client certificate", "TLS", `security.protocol=SSL\n${TRUST}`, "ssl.keystore.location"],
    ["no TLS", "BOTH", `security.protocol=SASL_PLAINTEXT\n${LOGIN}`, "security.protocol=SASL_SSL"],
    ["no login", "LOGIN", null, "may require SASL"],
    ["TLS without a login", "BOTH", `security.protocol=SSL\n${TRUST}`, "may require SASL"],
  ])("fits %s", async (_what, listener, text, advice) => {
    const outcome = await list(listener, text);
    expectRefusal(outcome, advice);
    expect(outcome.error).not.toContain("millrace serve");
  });

  test("is about the broker that answered, not about the last in the list", async () => {
    const servers = `127.0.0.1:${portOf(running, "BOTH")},127.0.0.1:${freePort()}`;
    const outcome = await millrace([
      "topics",
      "--list",
      "-b",
      servers,
      ...configFlag(`security.protocol=SASL_SSL\n${LOGIN}`),
    ]);
    expectRefusal(outcome, "ssl.truststore.location");
  });

  test("is to start a broker where the port is closed", async () => {
    expectRefusal(
      await millrace(["topics", "--list", "-b", `127.0.0.1:${freePort()}`]),
      "start one with `millrace serve`",
    );
  });
});
