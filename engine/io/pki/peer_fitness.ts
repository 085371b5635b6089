/**
 * Predicts whether other nodes accept this node's certificate, as if they had its truststore. Theirs may differ, so a
 * check counts against a new certificate only if the one in use passes it.
 */
import { X509Certificate } from "node:crypto";
import type { PeerDemands } from "../../core/config/peer_certificate.ts";
import { elementAt, identifierOf, partsOf } from "../../core/model/der.ts";
import { subjectOf } from "../../core/model/distinguished_name.ts";
import { chainProblem } from "./certificate_policy.ts";
import { ClientVerifier } from "./client_verifier.ts";
import { readCertificates } from "./x509.ts";
import type { Certificate } from "./x509.ts";

/** A node's own chain and its trust anchors, as PEM. */
export interface Stores {
  readonly chain: readonly string[];
  readonly anchors: readonly string[];
}

const EXTENDED_KEY_USAGE = "2.5.29.37";
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** Why peers would reject `next` although they accept `current`, or null. */
export function newFault(current: Stores, next: Stores, demands: PeerDemands): string | null {
  const before = faultsOf(current, demands);
  return faultsOf(next, demands).find((fault, check) => fault !== null && before[check] === null) ?? null;
}

/** Whether a peer that verifies host names accepts the certificate for this name or address. */
export function isValidFor(certificate: X509Certificate, host: string): boolean {
  if (!/^[\w:][\w.:-]*$/.test(host)) return false;
  try {
    return certificate.checkIP(host) !== undefined;
  } catch {
    return certificate.checkHost(host) !== undefined; // not an IP address
  }
}

/** One entry for each check: null if it passes. */
function faultsOf({ anchors, chain }: Stores, { host, isClient, isServer }: PeerDemands): (string | null)[] {
  const [own] = readCertificates(chain.slice(0, 1));
  if (own === undefined) return [];
  const path = new ClientVerifier(anchors).pathOf(chain);
  const isForHost = host === null || isValidFor(new X509Certificate(own.der), host);
  return [
    path === null ? "this node's truststore does not accept it: first add its CA to every node's truststore" : null,
    isForHost ? null : `it is not valid for ${host}: install one that is`,
    (path ?? [own]).map(dateFault).find((fault) => fault !== null) ?? null,
    isServer ? usageFault(own, SERVER_AUTH, "serverAuth") : null,
    isClient ? usageFault(own, CLIENT_AUTH, "clientAuth") : null,
    isClient && path !== null ? policyFault(path) : null,
  ];
}

function dateFault({ der, expiresAtMs }: Certificate): string | null {
  const beginsAtMs = Date.parse(new X509Certificate(der).validFrom);
  const timeOf = (ms: number): string => new Date(ms).toISOString();
  if (expiresAtMs < Date.now()) return `${subjectOf(der)} expired at ${timeOf(expiresAtMs)}: install a current one`;
  if (beginsAtMs > Date.now()) return `${subjectOf(der)} is not valid before ${timeOf(beginsAtMs)}: check the clocks`;
  return null;
}

function usageFault({ extensions }: Certificate, usage: string, name: string): string | null {
  const value = extensions.get(EXTENDED_KEY_USAGE);
  return orMalformed(() => {
    const isAllowed = value === undefined || partsOf(elementAt(value, 0)).map(identifierOf).includes(usage);
    return isAllowed ? null : `its extended key usage lacks ${name}: install one that has it`;
  });
}

function policyFault(path: readonly Certificate[]): string | null {
  return orMalformed(() => chainProblem(path));
}

function orMalformed(check: () => string | null): string | null {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return `it is not valid DER (${error.message}): install another`;
  }
}
