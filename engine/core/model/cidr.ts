/** CIDR ranges as the hosts of ACLs (KIP-1276), with the syntax and the error texts of Kafka's parser. */

/**
 * An address or a range: "4" or "6", then a "0" or "1" for each significant bit. A range contains the addresses that
 * start with it.
 */
export type AddressBits = string;

export type ParsedRange = { readonly bits: AddressBits } | { readonly problem: string };

const V4_ADDRESS = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/;
const V4_BITS = 32;
const V6_BITS = 128;
const GROUP_BITS = 16;
const INT_LIMIT = 2 ** 31;
/** ::ffff:0:0/96. A client with such an address counts as an IPv4 client. */
const V4_MAPPED = `6${"0".repeat(80)}${"1".repeat(16)}`;

/** Whether the host is meant as a range, valid or not. */
export function isCidr(host: string): boolean {
  return host.includes("/");
}

/** `host` contains a slash. Address bits beyond the prefix length are ignored. */
export function parseRange(host: string): ParsedRange {
  const slash = host.indexOf("/");
  const [address, length] = [host.slice(0, slash), host.slice(slash + 1)];
  return host.includes(":") ? parseV6Range(address, length) : parseV4Range(address, length);
}

/** Null for a host that is not a valid range. */
export function rangeBits(host: string): AddressBits | null {
  const range = isCidr(host) ? parseRange(host) : null;
  return range !== null && "bits" in range ? range.bits : null;
}

/** Null for anything but a numeric address. */
export function addressBits(address: string): AddressBits | null {
  if (address.includes(":")) return v6Bits(address);
  const bits = octetBits(address);
  return bits === null ? null : `4${bits}`;
}

export function isInRange(address: string, host: string): boolean {
  const range = rangeBits(host);
  return range !== null && addressBits(address)?.startsWith(range) === true;
}

function parseV4Range(address: string, length: string): ParsedRange {
  const octets = V4_ADDRESS.exec(address)?.slice(1).map(Number);
  if (octets === undefined || !/^\d{1,2}$/.test(length)) return { problem: unparsable(`${address}/${length}`) };
  const tooLarge = octets.find((octet) => octet > 255);
  if (tooLarge !== undefined) return { problem: `Value [${tooLarge}] not in range [0,255]` };
  if (Number(length) > V4_BITS) return { problem: `Value [${Number(length)}] not in range [0,${V4_BITS}]` };
  return { bits: addressBits(address)!.slice(0, 1 + Number(length)) };
}

function parseV6Range(address: string, length: string): ParsedRange {
  const [whole, count] = [unparsable(`${address}/${length}`), Number(length)];
  const isInt = /^[+-]?\d+$/.test(length) && count >= -INT_LIMIT && count < INT_LIMIT;
  if (!isInt) return { problem: `${whole} - invalid prefix length` };
  if (count < 0 || count > V6_BITS) return { problem: `${whole} - prefix length must be between 0 and ${V6_BITS}` };
  const bits = v6Bits(/^\[(.*)\]$/.exec(address)?.[1] ?? address);
  if (bits === null) return { problem: unparsable(address) };
  if (bits.startsWith(V4_MAPPED)) return { problem: `${unparsable(address)} - not an IPv6 address` };
  return { bits: bits.slice(0, 1 + count) };
}

function unparsable(text: string): string {
  return `Could not parse [${text}]`;
}

function octetBits(address: string): string | null {
  const octets = V4_ADDRESS.exec(address)?.slice(1).map(Number);
  if (octets === undefined || octets.some((octet) => octet > 255)) return null;
  return octets.map((octet) => octet.toString(2).padStart(8, "0")).join("");
}

/** A zone, as in fe80::1%eth0, is not part of the address. */
function v6Bits(address: string): AddressBits | null {
  const halves = address.replace(/%.+$/, "").split("::");
  const [front, back] = halves.map((half, at) => groupBits(half, at === halves.length - 1));
  if (halves.length > 2 || front === null || back === null) return null;
  if (back === undefined) return front!.length === V6_BITS ? `6${front}` : null;
  const zeros = V6_BITS - front!.length - back.length;
  return zeros < GROUP_BITS ? null : `6${front}${"0".repeat(zeros)}${back}`;
}

/** Only the end of an address may be written as IPv4. */
function groupBits(text: string, isEnd: boolean): string | null {
  const groups = text === "" ? [] : text.split(":");
  const bits = groups.map((group, at) => {
    if (/^0*[\da-f]{1,4}$/i.test(group)) return parseInt(group, 16).toString(2).padStart(GROUP_BITS, "0");
    return isEnd && at === groups.length - 1 ? octetBits(group) : null;
  });
  return bits.includes(null) ? null : bits.join("");
}
