/** Tests authentication, the limits on unauthenticated clients, and that secrets are never exposed. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import type { Socket as Peer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { saltedPassword } from "../../../../engine/io/crypto/scram_keys.ts";
import { ErrorCode, errorName } from "../../../../engine/core/model/error_code.ts";
import { formatPrincipal } from "../../../../engine/core/model/principal.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { saslHandshakeRequest, saslHandshakeResponse } from "../../../../engine/core/wire/api/17_sasl_handshake.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../../engine/core/wire/api/18_api_versions.ts";
import {
  describeConfigsRequest,
  describeConfigsResponse,
} from "../../../../engine/core/wire/api/32_describe_configs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  alterUserScramCredentialsRequest,
  alterUserScramCredentialsResponse,
} from "../../../../engine/core/wire/api/51_alter_user_scram_credentials.ts";
import { Router } from "../../../../engine/server/kafka/router.ts";
import { certificatePath } from "../../../support/certificates.ts";
import { LeapingClock } from "../../../support/leaping_clock.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { startTestBroker, until } from "../../../support/broker/harness.ts";
import { SECURED, TRUST, connectAs, credentials, portOf, startSecured } from "../../../support/broker/secured.ts";

const logged: string[] = [];
const take = (message: string, fields: object = {}) => void logged.push(`${message} ${JSON.stringify(fields)}`);
const logger = { debug: take, info: take, warn: take, error: take };
const clock = new LeapingClock();
const folder = mkdtempSync(join(tmpdir(), "millrace-login-"));
let running: TestBroker;

const SESSION_MS = 600_000;
const METADATA = { request: metadataRequest, response: metadataResponse };

beforeAll(async () => {
  running = await startSecured(
    { "listener.name.login.scram-sha-512.connections.max.reauth.ms": String(SESSION_MS) },
    { logger, clock },
  );
  const admin = await connectAs(running, "OPEN", {});
  const upsertions = (["sha256", "sha512"] as const).map((hash, index) => {
    const salt = new Uint8Array(20).fill(index);
    const user = index === 0 ? "carol" : "d=a,v é";
    return {
      name: user,
      mechanism: index + 1,
      iterations: 4096,
      salt,
      saltedPassword: saltedPassword(hash, "s3cret", salt, 4096),
    };
  });
  const call = { request: alterUserScramCredentialsRequest, response: alterUserScramCredentialsResponse };
  const { results } = await admin.call(call, { deletions: [], upsertions });
  expect(results.map(({ errorCode }) => errorCode)).toEqual([0, 0]);
  admin.close();
});

afterAll(async () => {
  await running.stop();
  rmSync(folder, { recursive: true });
});

const PLAIN = { "security.protocol": "SASL_PLAINTEXT" };
const BOTH = { "security.protocol": "SASL_SSL", ...TRUST };

/** Sends a request, and returns the principal that the broker attributes it to. */
async function principalOf(client: Client): Promise<string> {
  const dispatch = spyOn(Router.prototype, "dispatch");
  await client.call(METADATA, { topics: [] });
  const principal = formatPrincipal(dispatch.mock.lastCall![0].principal);
  dispatch.mockRestore();
  client.close();
  return principal;
}

describe("gets in", () => {
  test.each([
    ["anybody on a PLAINTEXT listener", "OPEN", {}, "User:ANONYMOUS"],
    [
      "anybody with TLS, where a certificate is only requested",
      "TLS",
      { "security.protocol": "SSL", ...TRUST },
      "User:ANONYMOUS",
    ],
    [
      "whom a certificate names, as the rules say",
      "TLS",
      {
        "security.protocol": "SSL",
        ...TRUST,
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": certificatePath("client"),
      },
      "User:ALICE",
    ],
    ["with PLAIN", "LOGIN", { ...PLAIN, ...credentials("PLAIN", "alice", "wonder land") }, "User:alice"],
    [
      "with PLAIN and a quote in the password",
      "LOGIN",
      { ...PLAIN, ...credentials("PLAIN", "bob", 'b"ob') },
      "User:bob",
    ],
    ["with PLAIN over TLS", "BOTH", { ...BOTH, ...credentials("PLAIN", "alice", "wonder land") }, "User:alice"],
    ["with SCRAM-SHA-256", "BOTH", { ...BOTH, ...credentials("SCRAM-SHA-256", "carol", "s3cret") }, "User:carol"],
    [
      "with SCRAM-SHA-512 and an odd name",
      "LOGIN",
      { ...PLAIN, ...credentials("SCRAM-SHA-512", "d=a,v é", "s3cret") },
      "User:d=a,v é",
    ],
  ])("%s", async (_, listener, properties, principal) => {
    expect(await principalOf(await connectAs(running, listener, properties))).toBe(principal);
  });
});

describe("is told why not", () => {
  test.each([
    [
      "a wrong password",
      "LOGIN",
      { ...PLAIN, ...credentials("PLAIN", "alice", "other") },
      /Invalid username or password/,
    ],
    [
      "a user that nobody knows",
      "LOGIN",
      { ...PLAIN, ...credentials("PLAIN", "eve", "other") },
      /Invalid username or password/,
    ],
    [
      "a wrong password of SCRAM",
      "BOTH",
      { ...BOTH, ...credentials("SCRAM-SHA-256", "carol", "other") },
      /invalid credentials/,
    ],
    [
      "a user whom only the other SCRAM knows",
      "BOTH",
      { ...BOTH, ...credentials("SCRAM-SHA-512", "carol", "s3cret") },
      /invalid credentials/,
    ],
    [
      "a listener without logins",
      "OPEN",
      { ...PLAIN, ...credentials("PLAIN", "alice", "wonder land") },
      /no SASL mechanism/,
    ],
    [
      "an authority that is not trusted",
      "BOTH",
      { "security.protocol": "SASL_SSL", ...credentials("PLAIN", "alice", "other") },
      /not trusted/,
    ],
  ])("%s", async (_, listener, properties, reason) => {
    await expect(connectAs(running, listener, properties)).rejects.toThrow(reason);
  });

  test("who wants a mechanism that is not offered", async () => {
    const running = await startSecured({ "sasl.enabled.mechanisms": "PLAIN" });
    const properties = { ...PLAIN, ...credentials("SCRAM-SHA-256", "carol", "s3cret") };
    await expect(connectAs(running, "LOGIN", properties)).rejects.toThrow("has no SCRAM-SHA-256 there, but PLAIN");
    await running.stop();
  });
});

/** An unauthenticated client that sends arbitrary bytes. */
class RawClient {
  readonly #peer: Peer;
  #received = Buffer.alloc(0);
  isClosed = false;

  constructor(listener: string) {
    this.#peer = connect(portOf(running, listener), "127.0.0.1");
    this.#peer.on("data", (bytes: Buffer) => void (this.#received = Buffer.concat([this.#received, bytes])));
    this.#peer.on("error", () => {});
    this.#peer.on("close", () => void (this.isClosed = true));
  }

  /** Sends `body` with a length prefix. */
  send(body: Uint8Array): void {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(body.length);
    this.#peer.write(Buffer.concat([length, body]));
  }

  /** Sends a request with a minimal version 1 header. */
  ask(apiKey: number, version: number, body: Uint8Array): void {
    const header = Buffer.alloc(10);
    header.writeInt16BE(apiKey, 0);
    header.writeInt16BE(version, 2);
    header.writeInt32BE(7, 4);
    header.writeInt16BE(-1, 8);
    this.send(Buffer.concat([header, body]));
  }

  raw(bytes: Uint8Array): void {
    this.#peer.write(bytes);
  }

  async response(): Promise<Buffer> {
    await until(
      () => this.#received.length >= 4 && this.#received.length >= 4 + this.#received.readUInt32BE(0),
      "an answer",
    );
    const end = 4 + this.#received.readUInt32BE(0);
    const response = this.#received.subarray(4, end);
    this.#received = this.#received.subarray(end);
    return response;
  }

  closed(): Promise<void> {
    return until(() => this.isClosed, "the broker hangs up");
  }

  close(): void {
    this.#peer.destroy();
  }
}

const text = (value: string): Uint8Array => Buffer.concat([Buffer.from([0, value.length]), Buffer.from(value)]);

describe("an unauthenticated client", () => {
  test.each([
    ["asks for something else", (rawClient: RawClient) => rawClient.ask(3, 0, Buffer.alloc(4))],
    ["sends a token before a handshake", (rawClient: RawClient) => rawClient.ask(36, 0, Buffer.alloc(4))],
    ["announces a large request", (rawClient: RawClient) => rawClient.raw(Buffer.from([0, 1, 0, 1]))],
    [
      "sends much at once",
      (rawClient: RawClient) => {
        for (let index = 0; index < 40; index++) rawClient.ask(18, 0, new Uint8Array(4000));
        rawClient.raw(new Uint8Array(200_000));
      },
    ],
    ["sends what is no request", (rawClient: RawClient) => rawClient.send(Buffer.from([1]))],
  ])("who %s is shown out", async (_, act) => {
    const rawClient = new RawClient("LOGIN");
    act(rawClient);
    await rawClient.closed();
  });

  test("has half a minute", async () => {
    const rawClient = new RawClient("LOGIN");
    rawClient.ask(18, 0, Buffer.alloc(0));
    await rawClient.response();
    clock.leap(29_000);
    rawClient.ask(18, 0, Buffer.alloc(0));
    await rawClient.response();
    clock.leap(2_000);
    await rawClient.closed();
  });

  test("of old sends bare tokens after a handshake of version 0", async () => {
    const old = new RawClient("LOGIN");
    old.ask(17, 0, text("PLAIN"));
    expect((await old.response()).readInt16BE(4)).toBe(0);
    old.send(Buffer.from("\0alice\0wonder land"));
    expect(await old.response()).toHaveLength(0);
    old.ask(3, 0, Buffer.alloc(4));
    expect((await old.response()).readInt32BE(0)).toBe(7);
    old.close();
    const wrong = new RawClient("LOGIN");
    wrong.ask(17, 0, text("PLAIN"));
    await wrong.response();
    wrong.send(Buffer.from("\0alice\0other"));
    await wrong.closed();
  });
});

describe("a session that ends", () => {
  const properties = { ...PLAIN, ...credentials("SCRAM-SHA-512", "d=a,v é", "s3cret") };

  test("closes the connection of who does not log in again", async () => {
    const client = await connectAs(running, "LOGIN", properties);
    await client.call(METADATA, { topics: [] });
    clock.leap(SESSION_MS + 1);
    await expect(client.call(METADATA, { topics: [] })).rejects.toThrow("is closed");
  });

  test("is renewed by our own client, between its requests", async () => {
    const client = await connectAs(running, "LOGIN", properties, clock);
    for (let round = 0; round < 3; round++) {
      clock.leap(SESSION_MS * 0.9);
      const responses = Array.from({ length: 5 }, () => client.call(METADATA, { topics: [] }));
      for (const { brokers } of await Promise.all(responses)) expect(brokers).toHaveLength(1);
    }
    client.close();
  });

  test("cannot be renewed at once, nor where it has no end", async () => {
    const handshake = { request: saslHandshakeRequest, response: saslHandshakeResponse };
    for (const [listener, mechanism, user, password] of [
      ["LOGIN", "SCRAM-SHA-512", "d=a,v é", "s3cret"],
      ["LOGIN", "PLAIN", "alice", "wonder land"],
    ] as const) {
      const client = await connectAs(running, listener, { ...PLAIN, ...credentials(mechanism, user, password) });
      const { errorCode } = await client.call(handshake, { mechanism });
      expect(errorName(errorCode as ErrorCode)).toBe("ILLEGAL_SASL_STATE");
      client.close();
    }
  });
});

describe("a start is refused with one line", () => {
  const { "ssl.keystore.location": key } = SECURED;
  test.each([
    ["without a key", { "ssl.keystore.location": "" }, /listeners: TLS asks for SSL: set ssl.keystore.location/],
    ["with a key that is not there", { "ssl.keystore.location": "/none.pem" }, /none.pem: it cannot be read/],
    ["without users", { "listener.name.both.plain.sasl.jaas.config": "a.B required;" }, /login module of PLAIN is/],
    [
      "with users in a text that is wrong",
      { "listener.name.both.plain.sasl.jaas.config": 'a.B required x="hidden"' },
      /the ; at its end/,
    ],
    [
      "with a mechanism that is not there",
      { "sasl.enabled.mechanisms": "GSSAPI" },
      /there is no GSSAPI; set some of PLAIN/,
    ],
    ["with a wrong word for certificates", { "listener.name.tls.ssl.client.auth": "yes" }, /ssl.client.auth/],
    ["asking for certificates of nobody", { "ssl.truststore.location": "" }, /name the authorities of your clients/],
    [
      "with rules that are none",
      { "listener.name.tls.ssl.principal.mapping.rules": "RULE:(/x/" },
      /no regular expression/,
    ],
  ])("%s", async (_, properties, reason) => {
    const started = startSecured({ "ssl.keystore.location": key, ...properties });
    await expect(started).rejects.toThrow(reason);
    await expect(started).rejects.not.toThrow(/hidden|\n/);
  });

  test("though nobody minds them where all is in the clear", async () => {
    const plain = await startTestBroker({
      properties: { "ssl.client.auth": "yes", "ssl.keystore.location": "/none.pem" },
    });
    await plain.stop();
  });
});

test("a certificate that no rule is about names nobody", async () => {
  const strict = await startSecured({ "listener.name.tls.ssl.principal.mapping.rules": "RULE:^CN=x$/x/" });
  const properties = {
    "security.protocol": "SSL",
    ...TRUST,
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": certificatePath("client"),
  };
  await expect(connectAs(strict, "TLS", properties)).rejects.toThrow("is closed");
  await strict.stop();
});

test("a new certificate is taken over while the broker runs", async () => {
  const path = join(folder, "key.pem");
  copyFileSync(certificatePath("elsewhere"), path);
  const changing = await startSecured({ "ssl.keystore.location": path }, { logger: SILENT_LOGGER });
  const visit = () => connectAs(changing, "TLS", { "security.protocol": "SSL", ...TRUST });
  await expect(visit()).rejects.toThrow("its certificate is not for 127.0.0.1");
  copyFileSync(certificatePath("server"), path);
  await until(async () => {
    try {
      (await visit()).close();
      return true;
    } catch {
      return false;
    }
  }, "the new certificate");
  await changing.stop();
});

test("a key store is changed as tools change configs, and stays changed", async () => {
  const first = await startSecured();
  const alter = async (running: TestBroker, configOperation: number, value: string | null) => {
    const admin = await connectAs(running, "OPEN", {});
    const call = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
    const configs = [{ name: "listener.name.tls.ssl.keystore.location", configOperation, value }];
    const { responses } = await admin.call(call, {
      resources: [{ resourceType: 4, resourceName: "1", configs }],
      validateOnly: false,
    });
    admin.close();
    expect(responses[0]!.errorCode).toBe(0);
  };
  const isGood = (running: TestBroker) =>
    connectAs(running, "TLS", { "security.protocol": "SSL", ...TRUST }).then(
      (client) => (client.close(), true),
      (error: Error) => !error.message.includes("is not for 127.0.0.1"),
    );
  expect(await isGood(first)).toBe(true);
  await alter(first, 0, certificatePath("elsewhere"));
  await until(async () => !(await isGood(first)), "the other certificate");
  await first.stop(true);
  const second = await startSecured({}, { dir: first.dir });
  expect(await isGood(second)).toBe(false);
  await alter(second, 1, null);
  await until(() => isGood(second), "the first certificate");
  await second.stop();
});

test("who speaks in the clear where TLS is spoken is hung up on, and told of", async () => {
  await expect(connectAs(running, "TLS", {})).rejects.toThrow("is closed");
  expect(logged.join("\n")).toContain("a TLS handshake failed: it does not use TLS");
});

test("who only looks whether a TLS port is open is not told of", async () => {
  const lines: string[] = [];
  const quiet = await startSecured({}, { logger: { ...SILENT_LOGGER, warn: (line) => void lines.push(line) } });
  await new Promise((resolve) =>
    connect(portOf(quiet, "TLS"), "127.0.0.1").end().on("error", resolve).on("close", resolve).resume(),
  );
  await expect(connectAs(quiet, "TLS", {})).rejects.toThrow("is closed");
  await quiet.stop();
  expect(lines.filter((line) => line.includes("a TLS handshake failed"))).toHaveLength(1);
});

test("passwords are in no log line and no description", async () => {
  const admin = await connectAs(running, "OPEN", {});
  const call = { request: describeConfigsRequest, response: describeConfigsResponse };
  const { results } = await admin.call(call, {
    resources: [{ resourceType: 4, resourceName: "1", configurationKeys: null }],
    includeSynonyms: true,
  });
  admin.close();
  const described = results[0]!.configs;
  expect(described.find(({ name }) => name === "listener.name.login.plain.sasl.jaas.config")).toMatchObject({
    value: null,
    isSensitive: true,
  });
  expect(`${JSON.stringify(described)}${logged.join("\n")}`).not.toMatch(/wonder|s3cret|b.?"ob/);
  expect(logged.join("\n")).toContain("a login failed");
});

test("a client learns that it reached another node only after it has authenticated", async () => {
  const call = { request: apiVersionsRequest, response: apiVersionsResponse };
  const request = { clientSoftwareName: "test", clientSoftwareVersion: "1", clusterId: "other", nodeId: 1 };
  const codes: string[] = [];
  for (const settings of [{}, { ...PLAIN, ...credentials("SCRAM-SHA-256", "carol", "s3cret") }]) {
    const client = await connectAs(running, "LOGIN", settings);
    codes.push(errorName((await client.call(call, request)).errorCode));
    client.close();
  }
  expect(codes).toEqual(["NONE", "REBOOTSTRAP_REQUIRED"]);
});
