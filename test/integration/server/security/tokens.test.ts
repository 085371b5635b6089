/** OAUTHBEARER authenticates only clients with a token signed by a trusted key, and only until it expires. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createHmac, generateKeyPairSync, sign } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { Kafka, logLevel } from "kafkajs";
import { OauthExchange } from "../../../../engine/server/security/oauth_exchange.ts";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { saslHandshakeRequest, saslHandshakeResponse } from "../../../../engine/core/wire/api/17_sasl_handshake.ts";
import {
  saslAuthenticateRequest,
  saslAuthenticateResponse,
} from "../../../../engine/core/wire/api/36_sasl_authenticate.ts";
import { keysAt } from "../../../support/identity_provider.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { connectAs, portOf, startSecured } from "../../../support/broker/secured.ts";

const RSA = generateKeyPairSync("rsa", { modulusLength: 2048 });
const EC = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
const OTHER = generateKeyPairSync("rsa", { modulusLength: 2048 });
const jwk = (key: KeyObject, kid: string) => ({ ...key.export({ format: "jwk" }), kid, use: "sig" });

const provider = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch: (request) =>
    new URL(request.url).pathname === "/token"
      ? makeToken(request)
      : Response.json({ keys: [{ kty: "oct", k: "c2VjcmV0" }, jwk(RSA.publicKey, "r"), jwk(EC.publicKey, "e")] }),
});
let running: TestBroker;

beforeAll(async () => {
  running = await startSecured({
    "listener.name.login.sasl.enabled.mechanisms": "OAUTHBEARER",
    "listener.name.login.oauthbearer.sasl.server.callback.handler.class":
      "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "sasl.oauthbearer.jwks.endpoint.url": `http://127.0.0.1:${provider.port}/keys`,
    "sasl.oauthbearer.expected.issuer": "https://issuer.example",
    "sasl.oauthbearer.expected.audience": "kafka,other",
  });
});

afterAll(async () => {
  await running.stop();
  await provider.stop(true);
});

/** The token endpoint issues a token in exchange for the correct client secret. */
async function makeToken(request: Request): Promise<Response> {
  const isGood = request.headers.get("authorization") === `Basic ${btoa("app:s3cret")}`;
  const body = await request.formData();
  if (!isGood || body.get("grant_type") !== "client_credentials" || body.get("scope") !== "kafka")
    return new Response("", { status: 401 });
  return Response.json({ access_token: rsa({ ...claims(), sub: "app" }), token_type: "Bearer" });
}

const now = () => Math.floor(Date.now() / 1000);
const claims = () => ({
  sub: "alice",
  iss: "https://issuer.example",
  aud: ["x", "kafka"],
  iat: now(),
  exp: now() + 3600,
  scope: "a b",
});

function token(header: object, body: object, signer: (signed: Buffer) => Buffer): string {
  const parts = [header, body].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${parts}.${signer(Buffer.from(parts)).toString("base64url")}`;
}

const rsa = (body: object, header: object = { alg: "RS256", kid: "r" }, key = RSA.privateKey) =>
  token(header, body, (signed) => sign("sha256", signed, key));

/** Returns the final SaslAuthenticate result. After an error challenge, it sends the required acknowledgement byte. */
async function logIn(
  value: string,
  user = "",
  at = running,
): Promise<{ code: number; text: string; lifetimeMs: number }> {
  const client = await Client.connect({ host: "127.0.0.1", port: portOf(at, "LOGIN"), clientId: "t" });
  const handshake = { request: saslHandshakeRequest, response: saslHandshakeResponse };
  const step = { request: saslAuthenticateRequest, response: saslAuthenticateResponse };
  await client.call(handshake, { mechanism: "OAUTHBEARER" });
  const message = `n,${user},\x01host=a\x01auth=Bearer ${value}\x01\x01`;
  let response = await client.call(step, { authBytes: Buffer.from(message) });
  if (response.authBytes.length > 0) {
    expect(Buffer.from(response.authBytes).toString()).toBe('{"status":"invalid_token"}');
    response = await client.call(step, { authBytes: Buffer.from([1]) });
  }
  client.close();
  return { code: response.errorCode, text: response.errorMessage ?? "", lifetimeMs: response.sessionLifetimeMs };
}

describe("is taken", () => {
  test.each([
    ["signed with RSA", () => rsa(claims())],
    ["of 500 KB", () => rsa({ ...claims(), groups: "g".repeat(375_000) })],
    ["that does not name its key", () => rsa(claims(), { alg: "RS256" })],
    [
      "signed with an elliptic curve",
      () =>
        token({ alg: "ES256", kid: "e" }, claims(), (signed) =>
          sign("sha256", signed, { key: EC.privateKey, dsaEncoding: "ieee-p1363" }),
        ),
    ],
  ])("a token %s", async (_, make) => {
    const { code, lifetimeMs } = await logIn(make());
    expect(code).toBe(0);
    expect(lifetimeMs).toBeGreaterThan(3_500_000);
    expect(lifetimeMs).toBeLessThanOrEqual(3_600_000);
  });

  test("for its subject as Java trims it", async () => {
    expect((await logIn(rsa({ ...claims(), sub: " \talice\n" }), "a=alice")).code).toBe(0);
    expect((await logIn(rsa({ ...claims(), sub: "\u00a0alice" }), "a=alice")).code).not.toBe(0);
  });

  test("only up to sasl.server.max.receive.size", async () => {
    await expect(logIn(rsa({ ...claims(), groups: "g".repeat(400_000) }))).rejects.toThrow();
  });

  test("by our own commands, which fetch it", async () => {
    const properties = {
      "security.protocol": "SASL_PLAINTEXT",
      "sasl.mechanism": "OAUTHBEARER",
      "sasl.oauthbearer.token.endpoint.url": `http://127.0.0.1:${provider.port}/token`,
      "sasl.oauthbearer.scope": "kafka",
      "sasl.jaas.config": 'a.OAuthBearerLoginModule required clientId="app" clientSecret="s3cret";',
    };
    (await connectAs(running, "LOGIN", properties)).close();
    const wrong = { ...properties, "sasl.oauthbearer.client.credentials.client.secret": "hidden" };
    await expect(connectAs(running, "LOGIN", wrong)).rejects.toThrow("returned no token: status 401");
    const path = join(tmpdir(), `millrace-token-${process.pid}`);
    writeFileSync(path, rsa(claims(), undefined, OTHER.privateKey));
    const stored = { ...properties, "sasl.oauthbearer.token.endpoint.url": `file://${path}` };
    await expect(connectAs(running, "LOGIN", stored)).rejects.toThrow("invalid credentials");
    writeFileSync(path, rsa(claims()));
    (await connectAs(running, "LOGIN", stored)).close();
    rmSync(path);
  });

  test("by KafkaJS", async () => {
    const admin = new Kafka({
      brokers: [`127.0.0.1:${portOf(running, "LOGIN")}`],
      logLevel: logLevel.NOTHING,
      sasl: { mechanism: "oauthbearer", oauthBearerProvider: () => Promise.resolve({ value: rsa(claims()) }) },
    }).admin();
    await admin.connect();
    expect(await admin.listTopics()).toEqual([]);
    await admin.disconnect();
  });
});

describe("is refused", () => {
  const RULES = {
    issuer: "https://issuer.example",
    audiences: ["kafka"],
    subjectClaim: "sub",
    scopeClaim: "scope",
    clockSkewMs: 30_000,
  };
  const keys = keysAt(new URL(`http://127.0.0.1:${provider.port}/keys`));

  test.each([
    ["signed by somebody else", () => rsa(claims(), undefined, OTHER.privateKey), "not signed by a trusted key"],
    ["signed by nobody", () => `${token({ alg: "none" }, claims(), () => Buffer.alloc(0))}`, "no signed token"],
    [
      "that calls its signature none",
      () => token({ alg: "none", kid: "r" }, claims(), () => Buffer.from("x")),
      "not signed by a trusted key",
    ],
    [
      "signed with the public key as a secret",
      () =>
        token({ alg: "HS256", kid: "r" }, claims(), (signed) =>
          createHmac("sha256", RSA.publicKey.export({ type: "spki", format: "pem" }))
            .update(signed)
            .digest(),
        ),
      "not signed by a trusted key",
    ],
    [
      "whose claims were changed",
      () => {
        const [header, , signature] = rsa(claims()).split(".");
        return [
          header,
          Buffer.from(JSON.stringify({ ...claims(), sub: "admin" })).toString("base64url"),
          signature,
        ].join(".");
      },
      "not signed by a trusted key",
    ],
    [
      "with rules that nobody knows",
      () => rsa(claims(), { alg: "RS256", kid: "r", crit: ["x"], x: 1 }),
      "no signed token",
    ],
    ["that has ended", () => rsa({ ...claims(), exp: now() - 60 }), "it has expired"],
    ["that ended within the skew of clocks", () => rsa({ ...claims(), exp: now() - 5 }), "the credential has expired"],
    ["that does not end", () => rsa({ ...claims(), exp: undefined }), "expiry time"],
    ["that is not valid yet", () => rsa({ ...claims(), nbf: now() + 600 }), "is not valid yet"],
    ["of another issuer", () => rsa({ ...claims(), iss: "https://other.example" }), "its issuer is not"],
    ["for somebody else", () => rsa({ ...claims(), aud: "web" }), "its audience is not"],
    ["for nobody", () => rsa({ ...claims(), aud: undefined }), "its audience is not"],
    ["that names nobody", () => rsa({ ...claims(), sub: " " }), "names nobody"],
  ])("a token %s", async (_, make, reason) => {
    const value = make();
    expect(await logIn(value)).toMatchObject({ code: 58, text: expect.stringContaining("Authentication failed") });
    if (reason === "the credential has expired") return; // by the guard, after the exchange
    const exchange = new OauthExchange(keys, RULES, new SystemClock());
    expect(await exchange.take(Buffer.from(`n,,\x01auth=Bearer ${value}\x01\x01`))).toMatchObject({ kind: "goesOn" });
    expect(await exchange.take(Buffer.from([1]))).toMatchObject({ detail: expect.stringContaining(reason) });
  });

  test("a token from the future, by which the broker's clock is far behind", async () => {
    const refusal = await logIn(rsa({ ...claims(), iat: now() + 86_400, exp: now() + 90_000 }));
    expect(refusal.text).toContain("a clock is far off");
  });

  test("who would act for somebody else", async () => {
    expect(await logIn(rsa(claims()), "a=alice")).toMatchObject({ code: 0 });
    expect(await logIn(rsa(claims()), "a=bob")).toMatchObject({ code: 58 });
  });

  test("a listener that would take unsigned tokens", async () => {
    const started = startSecured({ "sasl.enabled.mechanisms": "OAUTHBEARER" });
    await expect(started).rejects.toThrow("only signed tokens are taken");
    await expect(started).rejects.toThrow("sasl.oauthbearer.jwks.endpoint.url: set it to");
  });
});

test("unsigned tokens are taken where their handler is named", async () => {
  const open = await startSecured({
    "listener.name.login.sasl.enabled.mechanisms": "OAUTHBEARER",
    "listener.name.login.oauthbearer.sasl.server.callback.handler.class":
      "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
  });
  const body = { ...claims(), aud: undefined };
  expect(
    await logIn(
      token({ alg: "none" }, body, () => Buffer.alloc(0)),
      "",
      open,
    ),
  ).toMatchObject({ code: 0 });
  expect(await logIn(rsa(body), "", open)).toMatchObject({ code: 58 });
  await open.stop();
});

test.each([
  { allows: "false", expected: "", code: 58, warnings: ["audience"] },
  { allows: "true", expected: "", code: 0, warnings: [] },
  { allows: "true", expected: "other", code: 58, warnings: [] },
])("allow.unverified=$allows with the expected audience '$expected'", async ({ allows, code, expected, warnings }) => {
  const warned: string[] = [];
  const warn = (text: string): void =>
    void warned.push(...(/allow\.unverified\.(\w+)=true/.exec(text)?.slice(1) ?? []));
  const properties = {
    "listener.name.login.sasl.enabled.mechanisms": "OAUTHBEARER",
    "listener.name.login.oauthbearer.sasl.server.callback.handler.class":
      "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "sasl.oauthbearer.jwks.endpoint.url": `http://127.0.0.1:${provider.port}/keys`,
    "sasl.oauthbearer.expected.audience": expected,
    "sasl.oauthbearer.allow.unverified.issuer": "true",
    "listener.name.login.oauthbearer.sasl.oauthbearer.allow.unverified.audience": allows,
  };
  const broker = await startSecured(properties, { logger: { ...SILENT_LOGGER, warn } });
  expect((await logIn(rsa(claims()), "", broker).finally(() => broker.stop())).code).toBe(code);
  expect(warned).toEqual([...warnings]);
});

const NO_ISSUER: Record<string, string>[] = [{}, { "sasl.oauthbearer.expected.issuer": "" }];

test.each(NO_ISSUER)("a listener without an issuer is refused: %j", async (issuer) => {
  const started = startSecured({
    "listener.name.login.sasl.enabled.mechanisms": "OAUTHBEARER",
    "listener.name.login.oauthbearer.sasl.server.callback.handler.class":
      "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "sasl.oauthbearer.jwks.endpoint.url": `http://127.0.0.1:${provider.port}/keys`,
    "sasl.oauthbearer.expected.audience": "kafka",
    ...issuer,
  });
  await expect(started.then((broker) => broker.stop())).rejects.toThrow("sasl.oauthbearer.expected.issuer: set it");
});
