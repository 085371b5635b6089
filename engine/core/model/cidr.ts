/** CIDR ranges as the hosts of ACLs (KIP-1276), with the syntax and the error texts of Kafka's parser. */
import { isV4Mapped, octetsOf, parseIpAddress } from "../base/ip_address.ts";

/**
 * An address or a range: "4" or "6", then a "0" or "1" for each significant bit. A range contains the addresses that
 * start with it.
 */
export type AddressBits = string;

export type ParsedRange = { readonly bits: AddressBits } | { readonly problem: string };

const V4_BITS = 32;
const V6_BITS = 128;
const INT_LIMIT = 2 ** 31;

/** Whether the host is meant as a range, valid or not. */
export function isCidr(host: string): boolean {
  return host.includes("/");
}

/** `host` contains a slash. Address bits beyond the prefix length are ignored. */
export function parseRange(host: string): ParsedRange {
  const slash = host.indexOf("/");
  const address = host.slice(0, slash);
  const length = host.slice(slash + 1);
  return host.includes(":") ? parseV6Range(address, length) : parseV4Range(address, length);
}

/** Null for a host that is not a valid range. */
export function rangeBits(host: string): AddressBits | null {
  const range = isCidr(host) ? parseRange(host) : null;
  return range !== null && "bits" in range ? range.bits : null;
}

/** Null for anything but a numeric address. */
export function addressBits(address: string): AddressBits | null {
  const bytes = parseIpAddress(address);
  return bytes && bitsOf(bytes);
}

export function isInRange(address: string, host: string): boolean {
  const range = rangeBits(host);
  return range !== null && addressBits(address)?.startsWith(range) === true;
}

function parseV4Range(address: string, length: string): ParsedRange {
  const octets = octetsOf(address);
  if (octets === null || !/^\d{1,2}$/.test(length)) return { problem: unparsable(`${address}/${length}`) };
  const tooLarge = octets.find((octet) => octet > 255);
  if (tooLarge !== undefined) return { problem: `Value [${tooLarge}] not in range [0,255]` };
  if (Number(length) > V4_BITS) return { problem: `Value [${Number(length)}] not in range [0,${V4_BITS}]` };
  return { bits: addressBits(address)!.slice(0, 1 + Number(length)) };
}

function parseV6Range(address: string, length: string): ParsedRange {
  const whole = unparsable(`${address}/${length}`);
  const count = Number(length);
  const isInt = /^[+-]?\d+$/.test(length) && count >= -INT_LIMIT && count < INT_LIMIT;
  if (!isInt) return { problem: `${whole} - invalid prefix length` };
  if (count < 0 || count > V6_BITS) return { problem: `${whole} - prefix length must be between 0 and ${V6_BITS}` };
  const bytes = parseIpAddress(/^\[(.*)\]$/.exec(address)?.[1] ?? address);
  if (bytes?.length !== V6_BITS / 8) return { problem: unparsable(address) };
  if (isV4Mapped(bytes)) return { problem: `${unparsable(address)} - not an IPv6 address` };
  return { bits: bitsOf(bytes).slice(0, 1 + count) };
}

function unparsable(text: string): string {
  return `Could not parse [${text}]`;
}

function bitsOf(bytes: Uint8Array): AddressBits {
  const family = bytes.length === V4_BITS / 8 ? "4" : "6";
  return family + Array.from(bytes, (byte) => byte.toString(2).padStart(8, "0")).join("");
}
