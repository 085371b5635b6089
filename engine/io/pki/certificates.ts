import { X509Certificate, createPublicKey, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import * as asn1js from "asn1js";
import * as pki from "pkijs";
import { parseIpAddress } from "../../core/base/ip_address.ts";
import { derOf, pemOf } from "./pem.ts";

/** A certificate and its private key, both as PEM. */
export interface Identity {
  readonly certificate: string;
  readonly key: string;
}

export interface CertificateOptions {
  readonly commonName: string;
  /** The subject's host names and IP addresses. Empty for a CA. */
  readonly hosts: readonly string[];
  readonly days: number;
  /** The current wall-clock time. */
  readonly nowMs: number;
  /** The issuing CA. Null creates a self-signed CA certificate. */
  readonly authority: Identity | null;
}

/** An ECDSA handshake costs a tenth as much as an RSA handshake. */
const KEY = { name: "ECDSA", namedCurve: "P-256" };
const HASH = "SHA-256";
const DAY_MS = 86_400_000;
/** Certificates are backdated because client clocks may be behind. */
const BACKDATED_MS = DAY_MS;

const COMMON_NAME = "2.5.4.3";
const SUBJECT_KEY_ID = "2.5.29.14";
const KEY_USAGE = "2.5.29.15";
const ALTERNATIVE_NAMES = "2.5.29.17";
const BASIC_CONSTRAINTS = "2.5.29.19";
const AUTHORITY_KEY_ID = "2.5.29.35";
const DNS_NAME = 2;
const IP_ADDRESS = 7;
/** The keyCertSign and cRLSign bits. */
const AUTHORITY_USAGE = { bytes: [0b0000_0110], unusedBits: 1 };
const SERVER_USAGE = { bytes: [0b1000_0000], unusedBits: 7 };

/** Generates a key and issues a certificate for it. */
export async function makeIdentity(options: CertificateOptions): Promise<Identity> {
  const { authority, commonName, days, hosts, nowMs } = options;
  const keys = await webcrypto.subtle.generateKey(KEY, true, ["sign", "verify"]);
  const spki = new Uint8Array(await webcrypto.subtle.exportKey("spki", keys.publicKey));
  const certificate = new pki.Certificate();
  certificate.version = 2; // X.509 v3
  certificate.serialNumber = new asn1js.Integer({ valueHex: serialNumber() });
  certificate.subject.typesAndValues.push(nameOf(commonName));
  const issuer = authority === null ? null : readCertificate(authority.certificate);
  if (issuer === null) certificate.issuer.typesAndValues.push(nameOf(commonName));
  else certificate.issuer = issuer.subject;
  certificate.notBefore.value = new Date(nowMs - BACKDATED_MS);
  certificate.notAfter.value = new Date(nowMs + days * DAY_MS);
  await certificate.subjectPublicKeyInfo.importKey(keys.publicKey);
  const keyId = await keyIdOf(spki);
  const issuerSpki = authority === null ? spki : publicKeyOf(authority.certificate);
  certificate.extensions = [
    extension(BASIC_CONSTRAINTS, true, new pki.BasicConstraints({ cA: authority === null }).toSchema()),
    extension(KEY_USAGE, true, bitsOf(authority === null ? AUTHORITY_USAGE : SERVER_USAGE)),
    extension(SUBJECT_KEY_ID, false, new asn1js.OctetString({ valueHex: keyId })),
    extension(
      AUTHORITY_KEY_ID,
      false,
      new pki.AuthorityKeyIdentifier({
        keyIdentifier: new asn1js.OctetString({ valueHex: await keyIdOf(issuerSpki) }),
      }).toSchema(),
    ),
  ];
  if (hosts.length > 0) {
    const names = new pki.GeneralNames({ names: hosts.map(alternativeName) });
    certificate.extensions.push(extension(ALTERNATIVE_NAMES, false, names.toSchema()));
  }
  await certificate.sign(authority === null ? keys.privateKey : await readKey(authority.key), HASH);
  return {
    certificate: pemOf("CERTIFICATE", new Uint8Array(certificate.toSchema(true).toBER(false))),
    key: pemOf("PRIVATE KEY", new Uint8Array(await webcrypto.subtle.exportKey("pkcs8", keys.privateKey))),
  };
}

/** Returns the certificate's subject alternative names. */
export function hostsOf(certificate: string): string[] {
  const names = new X509Certificate(certificate).subjectAltName ?? "";
  const hosts = names.split(", ").map((name) => name.replace(/^(DNS|IP Address):/, ""));
  return hosts
    .filter((host) => host !== "")
    .map((host) => (isIP(host) === 6 ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host));
}

export function endOf(certificate: string): Date {
  return new Date(new X509Certificate(certificate).validTo);
}

function nameOf(value: string): pki.AttributeTypeAndValue {
  return new pki.AttributeTypeAndValue({ type: COMMON_NAME, value: new asn1js.Utf8String({ value }) });
}

function extension(extnID: string, critical: boolean, content: asn1js.BaseBlock): pki.Extension {
  return new pki.Extension({ extnID, critical, extnValue: content.toBER(false) });
}

function bitsOf({ bytes, unusedBits }: typeof AUTHORITY_USAGE): asn1js.BitString {
  return new asn1js.BitString({ valueHex: new Uint8Array(bytes).buffer, unusedBits });
}

function alternativeName(host: string): pki.GeneralName {
  const address = parseIpAddress(host);
  if (address === null) return new pki.GeneralName({ type: DNS_NAME, value: host });
  return new pki.GeneralName({ type: IP_ADDRESS, value: new asn1js.OctetString({ valueHex: address.buffer }) });
}

/** A serial number must be positive and unique. */
function serialNumber(): ArrayBuffer {
  const bytes = webcrypto.getRandomValues(new Uint8Array(16));
  bytes[0] = (bytes[0]! & 0x7f) | 0x40;
  return bytes.buffer;
}

async function keyIdOf(spki: Uint8Array<ArrayBuffer>): Promise<ArrayBuffer> {
  return (await webcrypto.subtle.digest(HASH, spki)).slice(0, 20);
}

function publicKeyOf(certificate: string): Uint8Array<ArrayBuffer> {
  const key = createPublicKey(certificate).export({ type: "spki", format: "der" });
  return new Uint8Array(key);
}

function readCertificate(text: string): pki.Certificate {
  return pki.Certificate.fromBER(derOf(text));
}

function readKey(text: string): Promise<CryptoKey> {
  return webcrypto.subtle.importKey("pkcs8", derOf(text), KEY, false, ["sign"]);
}
