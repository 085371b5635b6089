/** The one parser of numeric IP addresses. */
const V4_ADDRESS = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/;
const V4_BYTES = 4;
const V6_BYTES = 16;
const V6_GROUPS = 8;

/** The 4 or 16 bytes of an address as it is written, or null. A zone, as in fe80::1%eth0, is not part of it. */
export function parseIpAddress(text: string): Uint8Array<ArrayBuffer> | null {
  const bytes = text.includes(":") ? v6Bytes(text.replace(/%.+$/, "")) : v4Bytes(text);
  return bytes && Uint8Array.from(bytes);
}

/** The four numbers of a dotted address, which may be too large for bytes. */
export function octetsOf(text: string): number[] | null {
  return V4_ADDRESS.exec(text)?.slice(1).map(Number) ?? null;
}

/** Whether it lies in ::ffff:0:0/96. A client with such an address counts as an IPv4 client. */
export function isV4Mapped(bytes: Uint8Array): boolean {
  return bytes.length === V6_BYTES && bytes.subarray(0, -V4_BYTES).every((byte, at) => byte === (at < 10 ? 0 : 0xff));
}

/** The bytes of a peer's address. A peer without one, as on a Unix socket, gets 0.0.0.0. */
export function addressBytes(remoteAddress: string): Uint8Array {
  const bytes = parseIpAddress(remoteAddress) ?? new Uint8Array(V4_BYTES);
  return isV4Mapped(bytes) ? bytes.slice(-V4_BYTES) : bytes;
}

/** The address that `addressBytes` gave. */
export function addressOfBytes(bytes: Uint8Array): string {
  if (bytes.length !== 2 * V6_GROUPS) return bytes.join(".");
  const groups = Array.from({ length: V6_GROUPS }, (_, at) => (bytes[2 * at]! << 8) | bytes[2 * at + 1]!);
  return groups.map((group) => group.toString(16)).join(":");
}

/** An address as Java prints it: IPv6 with all eight groups, each without leading zeros. Other text stays. */
export function inFull(address: string): string {
  if (parseIpAddress(address) === null) return address;
  return addressOfBytes(addressBytes(address)) + (/%.*/.exec(address)?.[0] ?? "");
}

function v4Bytes(text: string): number[] | null {
  const octets = octetsOf(text);
  return octets?.every((octet) => octet <= 0xff) ? octets : null;
}

function v6Bytes(text: string): number[] | null {
  const halves = text.split("::");
  const [front, back] = halves.map((half, at) => groupBytes(half, at === halves.length - 1));
  if (halves.length > 2 || front === null || back === null) return null;
  if (back === undefined) return front.length === V6_BYTES ? front : null;
  const zeros = V6_BYTES - front.length - back.length;
  return zeros > 0 ? [...front, ...new Uint8Array(zeros), ...back] : null;
}

/** Only the end of an address may be written as IPv4. */
function groupBytes(text: string, isEnd: boolean): number[] | null {
  const groups = text === "" ? [] : text.split(":");
  const bytes = groups.flatMap((group, at): number[] | null => {
    if (/^0*[\da-f]{1,4}$/i.test(group)) return [parseInt(group, 16) >> 8, parseInt(group, 16) & 0xff];
    return isEnd && at === groups.length - 1 ? v4Bytes(group) : null;
  });
  return bytes.every((byte) => byte !== null) ? bytes : null;
}
