/**
 * Fuzzes the authentication parsers with seeded mutations of valid input. MILLRACE_ROUNDS sets the length of the run,
 * and MILLRACE_SEED its first seed.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OauthExchange } from "../../../../engine/server/security/oauth_exchange.ts";
import { PlainUsers, ScramExchange } from "../../../../engine/server/security/sasl_exchange.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { clientKeyOf, keptKeysOf, maskedKey } from "../../../../engine/io/crypto/scram_keys.ts";
import { trustedOf } from "../../../../engine/io/pki/trust_store.ts";
import { parseJaas } from "../../../../engine/core/config/jaas.ts";
import { validateClaims } from "../../../../engine/core/model/jwt.ts";
import { parsePrincipalRules } from "../../../../engine/core/config/principal_rules.ts";
import { escapedName } from "../../../../engine/core/model/scram_message.ts";
import { Chance } from "../../../support/chance.ts";
import { identityProvider, keysAt } from "../../../support/identity_provider.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 1_000);
const SEED = Number(process.env["MILLRACE_SEED"] ?? 1);
const SIGNS = [
  ..."\0\x01,=.;\"'\\/*$()[]{}|^+? \n7aZé😀",
  "=2C",
  "=3D",
  "/*",
  "//",
  "RULE:",
  "DEFAULT",
  ",p=",
  "__proto__",
];
const RULES = { issuer: null, audiences: [], subjectClaim: "sub", scopeClaim: "scope", clockSkewMs: 0 };

const dir = mkdtempSync(join(tmpdir(), "millrace-fuzz-"));
afterAll(() => rmSync(dir, { recursive: true }));

function fuzz(title: string, round: (chance: Chance) => void | Promise<void>): void {
  test(
    title,
    async () => {
      for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
        try {
          await round(new Chance(seed));
        } catch (error) {
          throw new Error(`MILLRACE_SEED=${seed} MILLRACE_ROUNDS=1: ${String(error)}`, { cause: error });
        }
      }
    },
    60_000 + 100 * ROUNDS,
  );
}

function anyText(chance: Chance): string {
  return Array.from({ length: 1 + chance.below(6) }, () => chance.one(SIGNS)).join("");
}

/** Applies up to three mutations. One input in four gets none. */
function changed(chance: Chance, good: string | Buffer): Buffer {
  let bytes = Buffer.from(good);
  for (let left = chance.below(4); left > 0; left--) {
    const at = chance.below(bytes.length + 1);
    const from = chance.below(bytes.length);
    const put = chance.one([
      Buffer.alloc(0),
      Buffer.from(chance.one(SIGNS)),
      Buffer.of(chance.below(256)),
      bytes.subarray(from, from + 9),
    ]);
    bytes = Buffer.concat([bytes.subarray(0, at), put, bytes.subarray(at + chance.one([0, 1, 1, 5, 50]))]);
  }
  return bytes;
}

fuzz("PLAIN lets in by the right message alone", (chance) => {
  const right = ["\0al\0secret", "al\0al\0secret"];
  const message = changed(chance, chance.one(right));
  const { kind } = new PlainUsers(new Map([["al", "secret"]])).begin().take(message);
  expect(kind).toBe(right.includes(message.toString()) ? "done" : "failed");
});

fuzz("SCRAM lets in a user of any name, and nobody after a change on the way", (chance) => {
  const user = anyText(chance).replaceAll("\0", "0");
  const salted = Buffer.alloc(32, 7);
  const credential = { ...keptKeysOf("sha256", salted), salt: salted, iterations: 4096 };
  const exchange = new ScramExchange("SCRAM-SHA-256", (name) => (name === user ? credential : null));
  const bare = `n=${escapedName(user)},r=nonce${chance.one(["", ",tokenauth=true"])}`;
  const first = changed(chance, `n,,${bare}`);
  const isFirstRight = first.toString() === `n,,${bare}`;
  const step = exchange.take(first);
  if (step.kind !== "goesOn") return expect([step.kind, isFirstRight]).toEqual(["failed", false]);
  const challenge = Buffer.from(step.token).toString();
  const head = `c=biws,${challenge.split(",")[0]}`;
  const proof = maskedKey(
    "sha256",
    credential.storedKey,
    `${bare},${challenge},${head}`,
    clientKeyOf("sha256", salted),
  );
  const right = `${head},p=${Buffer.from(proof).toString("base64")}`;
  const final = changed(chance, right);
  const isIn = exchange.take(final).kind === "done";
  // The last base64 character has unused bits, so a mutation there can be harmless.
  if (isIn) expect([isFirstRight, final.toString().slice(0, -2)]).toEqual([true, right.slice(0, -2)]);
  else expect(isFirstRight && final.toString() === right).toBe(false);
});

test("SCRAM takes its nonce, also behind the client's as old librdkafka sends it, and no other", () => {
  const salted = Buffer.alloc(32, 7);
  const credential = { ...keptKeysOf("sha256", salted), salt: salted, iterations: 4096 };
  const outcome = (nonceOf: (combined: string) => string, key = salted): string => {
    const exchange = new ScramExchange("SCRAM-SHA-256", () => credential);
    const challenge = Buffer.from(
      (exchange.take(Buffer.from("n,,n=a,r=own")) as { token: Uint8Array }).token,
    ).toString();
    const head = `c=biws,r=${nonceOf(challenge.split(",")[0]!.slice("r=".length))}`;
    const proof = maskedKey(
      "sha256",
      credential.storedKey,
      `n=a,r=own,${challenge},${head}`,
      clientKeyOf("sha256", key),
    );
    return exchange.take(Buffer.from(`${head},p=${Buffer.from(proof).toString("base64")}`)).kind;
  };
  let earlier = "";
  expect(outcome((nonce) => (earlier = nonce))).toBe("done");
  expect(outcome((nonce) => `own${nonce}`)).toBe("done");
  expect(outcome((nonce) => `own${nonce}`, Buffer.alloc(32, 8))).toBe("failed");
  expect(outcome((nonce) => `any${nonce}`)).toBe("failed");
  expect(outcome(() => `own${earlier}`)).toBe("failed");
});

const provider = identityProvider(dir);
const keys = keysAt(provider.keysUrl);
const tokens = [provider.tokenOf("alice", "RS256"), provider.tokenOf("alice", "ES256")];

fuzz("OAUTHBEARER lets in by what was signed alone", async (chance) => {
  const token = chance.one(tokens);
  const right = `n,a=alice,\x01host=h\x01auth=Bearer ${token}\x01\x01`;
  const message = changed(chance, right);
  const exchange = new OauthExchange(keys, RULES, new SystemClock());
  if ((await exchange.take(message)).kind === "done") {
    // The broker accepts both base64 alphabets, as Kafka does, so one signature has several spellings.
    const signed = token.slice(0, token.lastIndexOf(".") + 1);
    const signatureIn = (text: string) => Buffer.from(text.split(signed)[1]?.split("\x01")[0] ?? "", "base64url");
    return expect(signatureIn(message.toString())).toEqual(signatureIn(token));
  }
  expect(message.toString()).not.toBe(right);
  expect((await exchange.take(Buffer.from(right))).kind).toBe("failed");
});

fuzz("claims of any type name somebody for a time to come, or are refused", (chance) => {
  const values = [undefined, null, true, -1, 0, 2_000, 1e308, "", " ", "2000", anyText(chance), [], ["a"], [1], {}];
  const claims: Record<string, unknown> = { sub: "alice", iat: 1, exp: 2_000 };
  for (const name of ["sub", "iat", "exp", "nbf", "aud", "iss", "scope"])
    if (chance.is(0.2)) claims[name] = chance.one(values);
  const holder = validateClaims(claims, RULES, 1_000_000);
  if (typeof holder === "string") return;
  expect(holder.subject.trim()).not.toBe("");
  expect(holder.expiresAtMs).toBeGreaterThan(1_000_000);
});

fuzz("a JAAS line gives back any password, and no complaint holds it", (chance) => {
  const password = `SECRET${anyText(chance)}`;
  const quote = chance.one(["'", '"']);
  const quoted = quote + password.replace(/["'\\]/g, "\\$&").replaceAll("\n", "\\n") + quote;
  const line = ["m.M", "required", "password", "=", quoted, ";"].join(
    chance.one([" ", "\n\t", " /* ; */ ", " // '\n"]),
  );
  expect(parseJaas(line)).toEqual({ module: "m.M", options: new Map([["password", password]]) });
  const other = parseJaas(changed(chance, line).toString());
  if (typeof other === "string") expect(other).not.toContain("SECRET");
});

fuzz("a mapping rule fits whole names alone, and takes them as text", (chance) => {
  const name = anyText(chance);
  const right = parsePrincipalRules("RULE:CN=(.*),O=x/$1@x/,DEFAULT");
  // In Java a dot matches no line break.
  const wanted = /[\n\r\x85\u2028\u2029]/.test(name) ? `CN=${name},O=x` : `${name}@x`;
  expect(typeof right === "string" ? right : right(`CN=${name},O=x`)).toBe(wanted);
  const pattern = changed(chance, "(CN=a)|(CN=b)").toString();
  const mapping = parsePrincipalRules(`RULE:${pattern}/${changed(chance, "$1$2").toString()}/L`);
  if (typeof mapping === "string") return;
  const ofLonger = mapping(`CN=a${"#".repeat(40)}CN=b`);
  if (!/[*+{]/.test(pattern)) expect(ofLonger).toBeNull();
});

const JKS = readFileSync(join(import.meta.dir, "../../../support/certificates/trusted.jks"));

fuzz("a damaged trust store of Java is read or refused", (chance) => {
  try {
    trustedOf(changed(chance, JKS), "");
  } catch (error) {
    expect(error).toBeInstanceOf(RangeError);
  }
});

const BER = readFileSync(join(import.meta.dir, "../../../support/certificates/trusted_ber.p12"));

test("a truncated PKCS12 store is refused", () => {
  for (let end = 0; end < BER.length; end++)
    expect(() => trustedOf(BER.subarray(0, end), "secret")).toThrow(RangeError);
});
