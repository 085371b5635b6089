/** Dynamic security configs are validated first, take effect immediately and cannot break the next startup. */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { readClientSecurity } from "../../../../engine/cluster/client/client_security.ts";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { incrementalAlterConfigs } from "../../../../engine/cluster/store/metadata_changes.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { certificatePath } from "../../../support/certificates.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { TRUST, USERS, connectAs, credentials, portOf, startSecured } from "../../../support/broker/secured.ts";

const folder = mkdtempSync(join(tmpdir(), "millrace-live-"));
afterAll(() => rmSync(folder, { recursive: true }));
let running: TestBroker;
let lines: string[] = [];
afterEach(() => running.stop());

async function start(properties: Record<string, string> = {}, dir?: string) {
  lines = [];
  const tell = (message: string, fields?: object) => void lines.push(`${message} ${JSON.stringify(fields ?? {})}`);
  const logger = { debug() {}, info() {}, warn: tell, error: tell };
  running = await startSecured(properties, { logger, ...(dir !== undefined && { dir }) });
}

async function restart(properties: Record<string, string> = {}) {
  await running.stop(true);
  await start(properties, running.dir);
}

/** Alters the broker's configs. Returns the error message, or null on success. */
async function alter(values: Record<string, string | null>): Promise<string | null> {
  const configs = Object.entries(values).map(([name, value]) => ({
    name,
    value,
    configOperation: value === null ? 1 : 0,
  }));
  const [result] = await incrementalAlterConfigs(running.store, [{ resourceType: 4, resourceName: "1", configs }], {
    validateOnly: false,
  });
  return result!.errorMessage;
}

/** Stores configs without validation, as an earlier release or Kafka may have done. */
const store = (values: Record<string, string>) =>
  running.store.change(() => ({
    records: Object.entries(values).map(([name, value]) => configRecord(4, "1", name, value)),
    results: [],
  }));

const getsIn = (listener: string, properties: Record<string, string>) =>
  connectAs(running, listener, properties).then(
    (client) => (client.close(), true),
    () => false,
  );
const SSL = { "security.protocol": "SSL", ...TRUST };
const showing = (name: string) => ({ ...SSL, "ssl.keystore.location": certificatePath(name) });
const plain = (user: string, password: string) => ({
  "security.protocol": "SASL_PLAINTEXT",
  ...credentials("PLAIN", user, password),
});

function shownName(listener: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const peer = connect({ host: "127.0.0.1", port: portOf(running, listener), rejectUnauthorized: false }, () => {
      resolve(String(peer.getPeerCertificate().subject.CN));
      peer.destroy();
    }).on("error", reject);
  });
}

const problems = () =>
  running.store.problems
    .list(100)
    .problems.map(({ kind, reason }) => `${kind}: ${reason}`)
    .join("\n");

describe("a change is in force for the next connection", () => {
  test("users of PLAIN, and mechanisms", async () => {
    await start();
    expect(await getsIn("LOGIN", plain("alice", "wonder land"))).toBe(true);
    expect(
      await alter({ "listener.name.login.plain.sasl.jaas.config": USERS.replace("user_alice", "user_carol") }),
    ).toBeNull();
    expect([
      await getsIn("LOGIN", plain("alice", "wonder land")),
      await getsIn("LOGIN", plain("carol", "wonder land")),
    ]).toEqual([false, true]);
    expect(await alter({ "listener.name.login.sasl.enabled.mechanisms": "SCRAM-SHA-512" })).toBeNull();
    expect(await getsIn("LOGIN", plain("carol", "wonder land"))).toBe(false);
  });

  test("client certificates, which the listener's own chain does not vouch for", async () => {
    await start({
      "listener.name.tls.ssl.client.auth": "none",
      "ssl.keystore.location": certificatePath("server.p12"),
      "ssl.keystore.password": "secret",
      "ssl.truststore.location": certificatePath("stranger"),
    });
    const all = async () => [
      await getsIn("TLS", SSL),
      await getsIn("TLS", showing("client")),
      await getsIn("TLS", showing("stranger")),
    ];
    expect(await all()).toEqual([true, true, true]);
    expect(await alter({ "listener.name.tls.ssl.client.auth": "required" })).toBeNull();
    expect(await all()).toEqual([false, false, true]);
    expect(await alter({ "listener.name.tls.ssl.truststore.location": certificatePath("authority") })).toBeNull();
    expect(await all()).toEqual([false, true, false]);
  });
});

test.each([
  [{ "listener.name.tls.ssl.keystore.location": "/sevrer.pem" }, "cannot be read (ENOENT)"],
  [
    {
      "listener.name.tls.ssl.keystore.location": certificatePath("locked"),
      "listener.name.tls.ssl.key.password": "hidden",
    },
    "password is wrong or missing",
  ],
  [{ "listener.name.tls.ssl.truststore.location": certificatePath("trusted.p12") }, "password is wrong or missing"],
  [{ "listener.name.tls.ssl.keystore.type": "BKS" }, "there are PEM, PKCS12 and JKS"],
  [{ "ssl.cipher.suites": "TLS_NONE" }, "is not available"],
  [{ "listener.name.login.plain.sasl.jaas.config": 'module required user_a="hidden"' }, "the ; at its end is missing"],
  [{ "listener.name.login.sasl.enabled.mechanisms": "GSSAPI" }, "there is no GSSAPI"],
  [{ "listener.name.tls.ssl.principal.mapping.rules": "RULE:(.*)/${user}/" }, "no group named user"],
  [{ "listener.name.tls.ssl.clientauth": "required" }, "did you mean listener.name.tls.ssl.client.auth?"],
  [
    { "listener.name.login.plain.sasl.jaas.config": USERS.replace("wonder land", "${file:/secrets:alice}") },
    "set the value itself",
  ],
])("%j is refused, and nothing is stored", async (values, reason) => {
  await start({ "config.providers": "file" });
  const message = await alter(values);
  expect(message).toContain(reason);
  expect(message).not.toContain("hidden");
  expect(running.store.image.configs(4, "1").size).toBe(0);
});

describe("a stored value that is of no use", () => {
  test.each([
    ["ssl.keystore.location", "/sevrer.pem", "cannot be read (ENOENT)"],
    ["ssl.cipher.suites", "TLS_NONE", "is not available"],
  ])("%s=%s stops no start and drops no other", async (name, value, reason) => {
    await start();
    await store({
      [`listener.name.tls.${name}`]: value,
      "listener.name.tls.ssl.client.auth": "required",
      "listener.name.tls.ssl.truststore.location": certificatePath("stranger"),
    });
    await restart();
    expect([
      await getsIn("TLS", SSL),
      await getsIn("TLS", showing("client")),
      await getsIn("TLS", showing("stranger")),
    ]).toEqual([false, false, true]);
    expect(lines.join("\n")).toContain(reason);
    expect(problems()).toContain(reason);
    expect(await alter({ "listener.name.tls.ssl.truststore.location": certificatePath("authority") })).toBeNull();
    expect(await alter({ [`listener.name.tls.${name}`]: null })).toBeNull();
    expect(problems()).toBe("");
  });

  test("a trust store that is gone lets nobody in until it is back", async () => {
    const none = { "ssl.truststore.location": "", "listener.name.tls.ssl.client.auth": "none" };
    const path = join(folder, "trust.pem");
    await start(none);
    await store({ "listener.name.tls.ssl.client.auth": "required", "listener.name.tls.ssl.truststore.location": path });
    await restart(none);
    for (const client of [SSL, showing("client"), showing("server")]) expect(await getsIn("TLS", client)).toBe(false);
    copyFileSync(certificatePath("authority"), path);
    while (!(await getsIn("TLS", showing("client"))));
    expect(await getsIn("TLS", SSL)).toBe(false);
  }, 30_000);
});

test("a key store that was set at run time replaces one of the properties that is gone", async () => {
  const path = join(folder, "first.pem");
  copyFileSync(certificatePath("server"), path);
  await start({ "listener.name.tls.ssl.keystore.location": path });
  expect(await alter({ "listener.name.tls.ssl.keystore.location": certificatePath("renewed") })).toBeNull();
  expect(await shownName("TLS")).toBe("renewed");
  rmSync(path);
  expect(await alter({ "listener.name.tls.ssl.keystore.location": null })).toContain("cannot be read");
  await restart({ "listener.name.tls.ssl.keystore.location": path });
  expect(await shownName("TLS")).toBe("renewed");
});

test("an expired certificate is named until it is replaced", async () => {
  await start({ "listener.name.tls.ssl.keystore.location": certificatePath("expired") });
  const text = "the certificate CN=expired of listener TLS expired at 2021-01-01T00:00:00.000Z";
  expect(lines).toEqual([expect.stringContaining(text)]);
  expect(problems()).toContain(`certificate_expired: ${text}`);
  expect(await alter({ "listener.name.tls.ssl.keystore.location": certificatePath("server") })).toBeNull();
  expect(problems()).toBe("");
});

test.each([
  [{ "listener.name.tls.ssl.clientauth": "required" }, "did you mean listener.name.tls.ssl.client.auth?"],
  [
    { "listener.name.tsl.ssl.client.auth": "required" },
    'there is no listener "tsl", in small letters; did you mean tls?',
  ],
  [{ "listener.name.TLS.ssl.client.auth": "required" }, "did you mean tls?"],
  [{ "listener.name.open.ssl.client.auth": "required" }, "the listener's protocol is PLAINTEXT"],
  [{ "listener.name.both.plain.ssl.client.auth": "required" }, "write listener.name.both.ssl.client.auth"],
  [{ "listener.name.login.sasl.jaas.config": USERS }, "write listener.name.login.MECHANISM.sasl.jaas.config"],
  [{ "listener.name.login.super.users": "User:a" }, "cannot be set for one listener"],
  [{ "listener.name.open.num.network.threads": "2" }, "cannot be set for one listener"],
  [{ "ssl.client.auth": "required" }, "no effect on the SASL_SSL listener BOTH"],
  [
    { "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384" },
    "cannot restrict TLS 1.3, which also allows TLS_AES_128_GCM_SHA256",
  ],
  [
    { "ssl.cipher.suites": "TLS_OTHER,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384" },
    "not available, and skipped: TLS_OTHER",
  ],
  [
    { listeners: "OPEN://127.0.0.1:0" },
    "ssl.keystore.location has no effect: no listener has the protocol SSL or SASL_SSL",
  ],
  [{ "ssl.key.password": "${file:/secrets:key}" }, "name its provider in config.providers"],
])("the operator is told that %j is not in force", async (properties, text) => {
  await start(properties);
  expect(lines.join("\n").replaceAll('\\"', '"')).toContain(text);
  expect(problems()).toContain(text);
});

test.each([
  ["127.0.0.1", "localhost", "server", "localhost"],
  ["127.0.0.1", "127.0.0.1", "server", "127.0.0.1"],
  // The broker does not advertise a name that the certificate lacks.
  ["127.0.0.1", "localhost", "elsewhere", "127.0.0.1"],
])(
  "a TLS listener on %s, reached as %s with the certificate %s, advertises %s",
  async (bound, host, certificate, told) => {
    await start({
      listeners: `TLS://${bound}:0`,
      "inter.broker.listener.name": "TLS",
      "ssl.keystore.location": certificatePath(certificate),
    });
    const properties: Record<string, string> = { ...SSL, "ssl.endpoint.identification.algorithm": "" };
    const client = await Client.connect({
      host,
      port: running.port,
      clientId: "test",
      ...readClientSecurity((name) => properties[name] ?? null),
    });
    const { brokers } = await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [] });
    client.close();
    expect(brokers.map((broker) => broker.host)).toEqual([told]);
  },
);
