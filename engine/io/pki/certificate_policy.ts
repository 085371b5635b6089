/**
 * What a client's certificate chain must satisfy after a TLS library has verified it. The libraries differ in
 * these rules, so they are applied here for all of them. They follow the JVM's defaults, and thus Kafka's.
 */
import { contentOf, elementAt, identifierOf, numberOf, partsOf } from "../../core/model/der.ts";
import type { Element } from "../../core/model/der.ts";
import { subjectOf } from "../../core/model/distinguished_name.ts";
import type { Certificate } from "./x509.ts";

const RSA = "1.2.840.113549.1.1.1";
const RSA_PSS = "1.2.840.113549.1.1.10";
const DSA = "1.2.840.10040.4.1";
const EC = "1.2.840.10045.2.1";
const EDDSA: readonly string[] = ["1.3.101.112", "1.3.101.113"];
/** P-256, P-384, P-521. */
const CURVES: readonly string[] = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];
const KEY_BITS_MIN = 1024;

/** RSA, ECDSA and DSA with SHA-1 or SHA-2, and EdDSA. */
const SIGNATURES: ReadonlySet<string> = new Set([
  ...[5, 10, 11, 12, 13, 14, 15, 16].map((last) => `1.2.840.113549.1.1.${last}`),
  "1.3.14.3.2.29",
  ...["1", "3.1", "3.2", "3.3", "3.4"].map((last) => `1.2.840.10045.4.${last}`),
  ...["1.2.840.10040.4.3", "2.16.840.1.101.3.4.3.1", "2.16.840.1.101.3.4.3.2"],
  ...EDDSA,
]);

const KEY_USAGE = "2.5.29.15";
const BASIC_CONSTRAINTS = "2.5.29.19";
const POLICIES = "2.5.29.32";
const ANY_POLICY = "2.5.29.32.0";
const POLICY_MAPPINGS = "2.5.29.33";
const POLICY_CONSTRAINTS = "2.5.29.36";
const NETSCAPE_TYPE = "2.16.840.1.113730.1.1";
const TAG_BOOLEAN = 0x01;
const TAG_REQUIRE_EXPLICIT_POLICY = 0x80;

/** `chain` leads from the client's certificate to a trust anchor. Null: it passes. Throws RangeError. */
export function chainProblem(chain: readonly Certificate[]): string | null {
  for (const [depth, certificate] of chain.entries()) {
    const isAnchor = depth === chain.length - 1;
    const problem =
      keyProblem(certificate) ??
      (isAnchor ? null : signatureProblem(certificate)) ??
      (depth === 0 ? usageProblem(certificate) : authorityProblem(certificate, isAnchor)) ??
      (certificate.expiresAtMs < Date.now() ? "has expired" : null);
    if (problem !== null) return `${subjectOf(certificate.der)} ${problem}`;
  }
  return lacksRequiredPolicy(chain) ? "it lacks the certificate policy that its CA requires" : null;
}

function keyProblem({ publicKey }: Certificate): string | null {
  const [algorithm, key] = partsOf(publicKey);
  const [identifier, parameters] = partsOf(algorithm);
  const kind = identifierOf(identifier);
  if (EDDSA.includes(kind) || (kind === EC && CURVES.includes(identifierOf(parameters)))) return null;
  if (kind !== RSA && kind !== RSA_PSS && kind !== DSA) {
    return "has an unsupported key: use RSA, Ed25519, P-256, P-384 or P-521";
  }
  const [modulus] = partsOf(kind === DSA ? parameters : elementAt(contentOf(key), 1));
  const bits = BigInt(`0x0${Buffer.from(contentOf(modulus)).toString("hex")}`).toString(2).length;
  return bits >= KEY_BITS_MIN ? null : `has a key of ${bits} bits: at least ${KEY_BITS_MIN} are required`;
}

function signatureProblem({ signatureAlgorithm }: Certificate): string | null {
  if (SIGNATURES.has(signatureAlgorithm)) return null;
  return `has a weak or unsupported signature (${signatureAlgorithm}): sign it with SHA-256`;
}

function usageProblem({ extensions }: Certificate): string | null {
  const lacksFirstBit = (identifier: string): boolean => {
    const value = extensions.get(identifier);
    return value !== undefined && (contentOf(elementAt(value, 0))[1] ?? 0) < 0x80;
  };
  if (lacksFirstBit(KEY_USAGE)) return "lacks the key usage digitalSignature";
  return lacksFirstBit(NETSCAPE_TYPE) ? "lacks the Netscape certificate type of a client" : null;
}

function authorityProblem(certificate: Certificate, isAnchor: boolean): string | null {
  const [flag] = listOf(certificate, BASIC_CONSTRAINTS);
  const isAuthority = flag?.tag === TAG_BOOLEAN && numberOf(flag) !== 0;
  return isAuthority || (isAnchor && certificate.isVersion1) ? null : "lacks the basic constraint CA:TRUE";
}

/** requireExplicitPolicy of RFC 5280, section 6.1: one policy must then run through the whole chain. */
function lacksRequiredPolicy(chain: readonly Certificate[]): boolean {
  const issued = chain.slice(0, -1);
  const isRequired = issued.some((certificate, depth) => {
    const [skipped] = listOf(certificate, POLICY_CONSTRAINTS);
    return skipped?.tag === TAG_REQUIRE_EXPLICIT_POLICY && numberOf(skipped) <= depth;
  });
  if (!isRequired) return false;
  let valid = new Set([ANY_POLICY]);
  for (const certificate of issued.reverse()) {
    const own = listOf(certificate, POLICIES).map((policy) => identifierOf(partsOf(policy)[0]));
    const named = own.filter((policy) => valid.has(ANY_POLICY) || valid.has(policy));
    const kept = new Set(own.includes(ANY_POLICY) ? [...valid, ...named] : named);
    const mappings = listOf(certificate, POLICY_MAPPINGS).map((pair) => partsOf(pair).map(identifierOf));
    valid = new Set(kept);
    for (const [from] of mappings) valid.delete(from!);
    for (const [from, to] of mappings) if (kept.has(from!)) valid.add(to!);
  }
  return valid.size === 0;
}

/** The elements of an extension; none if it is absent. */
function listOf({ extensions }: Certificate, identifier: string): Element[] {
  const value = extensions.get(identifier);
  return value === undefined ? [] : partsOf(elementAt(value, 0));
}
