/** Tests JWKS fetching from an identity provider that rotates keys, hangs or sends an oversized response. */
import { afterAll, afterEach, expect, test } from "bun:test";
import { createHmac, generateKeyPairSync, sign } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { validateClaims, parseJwt } from "../../../engine/core/model/jwt.ts";
import { readTlsSettings } from "../../../engine/core/config/tls_settings.ts";
import { until } from "../../support/broker/harness.ts";
import { certificatePath, certificateText } from "../../support/certificates.ts";
import { keysAt } from "../../support/identity_provider.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const PAIRS = { one: generateKeyPairSync("ed25519"), two: generateKeyPairSync("ed25519") };
const document = (...ids: (keyof typeof PAIRS)[]) =>
  Response.json({ keys: ids.map((kid) => ({ ...PAIRS[kid].publicKey.export({ format: "jwk" }), kid })) });

function token(header: object, signer: (signed: Buffer) => Buffer, encoding: BufferEncoding = "base64url") {
  const signed = [header, { sub: "alice" }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return parseJwt(`${signed}.${signer(Buffer.from(signed)).toString(encoding)}`)!;
}
const signedBy = (kid: keyof typeof PAIRS) =>
  token({ alg: "EdDSA", kid }, (signed) => sign(null, signed, PAIRS[kid].privateKey));

const folder = mkdtempSync(join(tmpdir(), "millrace-jwks-"));
afterAll(() => rmSync(folder, { recursive: true }));
const servers: { stop(force: boolean): Promise<void> }[] = [];
afterEach(() => servers.splice(0).forEach((server) => void server.stop(true)));

const REFRESH_MS = 60_000;

async function world(first: (request: Request) => Response, certificate?: string, trust: Record<string, string> = {}) {
  const provider = { answer: first as (request: Request) => Response | Promise<Response>, asked: 0 };
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    ...(certificate !== undefined && {
      tls: { key: certificateText(certificate), cert: certificateText(certificate) },
    }),
    fetch: (request) => (provider.asked++, provider.answer(request)),
  });
  servers.push(server);
  const clock = new ManualClock();
  const problems = [] as string[];
  const tls = readTlsSettings((name) => trust[name] ?? null, []);
  const keys = keysAt(new URL("/keys", server.url), {
    clock,
    refreshMs: REFRESH_MS,
    tls,
    onProblem: (text) => void problems.push(text),
  });
  return { clock, isKnown: await keys.hasSigned(signedBy("one")), keys, problems, provider };
}

test("a withdrawn key stops working, also when it was the last, and without a login that asks", async () => {
  const { clock, isKnown, keys, problems, provider } = await world(() => document("one"));
  expect(isKnown).toBe(true);
  provider.answer = () => document();
  clock.advance(REFRESH_MS);
  keys.refresh();
  await until(() => problems.length > 0, "the empty document");
  expect(await keys.hasSigned(signedBy("one"))).toBe(false);
  expect(problems).toEqual([expect.stringContaining("no client can authenticate")]);
});

test("a provider that hangs or fails holds up no login with a known key", async () => {
  const { clock, keys, problems, provider } = await world(() => document("one"));
  const late = Promise.withResolvers<Response>();
  provider.answer = () => late.promise;
  clock.advance(REFRESH_MS);
  keys.refresh();
  await until(() => provider.asked === 2, "the refresh");
  expect(await keys.hasSigned(signedBy("one"))).toBe(true);
  expect(problems).toEqual([]);
  late.resolve(new Response("", { status: 503 }));
  await until(() => problems.length > 0, "the failure");
  expect(await keys.hasSigned(signedBy("one"))).toBe(true);
});

test("a new key is found within a second, and unknown ones cost one request a second", async () => {
  const { clock, keys, provider } = await world(() => document("one"));
  clock.advance(1_000);
  for (let turn = 0; turn < 10; turn++) expect(await keys.hasSigned(signedBy("two"))).toBe(false);
  expect(provider.asked).toBe(2);
  provider.answer = () => document("one", "two");
  clock.advance(1_000);
  expect(await keys.hasSigned(signedBy("two"))).toBe(true);
});

test("a document without end is not read to its end", async () => {
  let left = 400;
  const { problems } = await world(
    () =>
      new Response(
        new ReadableStream({
          pull: async (stream) => (
            await Bun.sleep(0),
            left-- > 0 ? stream.enqueue(new Uint8Array(1 << 20)) : stream.close()
          ),
        }),
      ),
  );
  expect(problems).toEqual([expect.stringContaining("longer than")]);
  expect(left).toBeGreaterThan(200);
});

test("a redirect is followed, but not for ever", async () => {
  const redirect = (location: string) => new Response(null, { status: 302, headers: { location } });
  const moved = await world(({ url }) => (url.endsWith("/keys") ? redirect("/new") : document("one")));
  expect(moved.isKnown).toBe(true);
  expect((await world(() => redirect("/keys"))).problems).toEqual([expect.stringContaining("status 302")]);
});

test.each([
  ["authority", "server", true],
  ["issuing", "employee", true],
  ["stranger", "server", false],
  ["authority", "elsewhere", false],
])(
  "with the trust store %s, a provider with the certificate %s is believed: %p",
  async (trusted, certificate, isBelieved) => {
    const { isKnown } = await world(() => document("one"), certificate, {
      "ssl.truststore.location": certificatePath(trusted),
    });
    expect(isKnown).toBe(isBelieved);
  },
);

test("what else Kafka accepts: padding, another algorithm of the only key, a shared secret from a file", async () => {
  const rsa = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const secret = Buffer.alloc(32, 7);
  const all = {
    keys: [
      { ...rsa.publicKey.export({ format: "jwk" }), alg: "RS256" },
      { kty: "oct", k: secret.toString("base64url") },
    ],
  };
  writeFileSync(join(folder, "keys.json"), JSON.stringify(all));
  const inFile = keysAt(pathToFileURL(join(folder, "keys.json")));
  const shared = (key: Buffer) =>
    token({ alg: "HS256" }, (signed) => createHmac("sha256", key).update(signed).digest());
  expect(
    await inFile.hasSigned(token({ alg: "RS512" }, (signed) => sign("sha512", signed, rsa.privateKey), "base64")),
  ).toBe(true);
  expect([await inFile.hasSigned(shared(secret)), await inFile.hasSigned(shared(Buffer.alloc(32)))]).toEqual([
    true,
    false,
  ]);
  // A symmetric key served over HTTP is ignored, because anyone who can read the URL would have the secret.
  expect(await (await world(() => Response.json(all))).keys.hasSigned(shared(secret))).toBe(false);
});

test.each([{ scope: 7 }, { scope: { read: true } }, { nbf: null }, { aud: null }])(
  "Kafka accepts the claim %j",
  (claim) => {
    const rules = { issuer: null, audiences: [], subjectClaim: "sub", scopeClaim: "scope", clockSkewMs: 0 };
    expect(validateClaims({ sub: "alice", iat: 1, exp: 9, ...claim }, rules, 2_000)).toMatchObject({
      subject: "alice",
    });
  },
);
