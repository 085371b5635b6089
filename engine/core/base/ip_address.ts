const V6_GROUPS = 8;

/** An IPv6 address with all eight groups, each without leading zeros. */
export function inFull(address: string): string {
  const [front = "", back] = address.toLowerCase().split("::");
  const left = groupsOf(front);
  const right = groupsOf(back ?? "");
  const zeros = back === undefined ? 0 : Math.max(0, V6_GROUPS - left.length - right.length);
  return [...left, ...new Array<string>(zeros).fill("0"), ...right].join(":");
}

function groupsOf(part: string): string[] {
  return part === "" ? [] : part.split(":").map((group) => group.replace(/^0+(?=.)/, ""));
}

/** The address that `addressBytes` gave. */
export function addressOfBytes(bytes: Uint8Array): string {
  if (bytes.length !== 2 * V6_GROUPS) return bytes.join(".");
  const groups = Array.from({ length: V6_GROUPS }, (_, at) => (bytes[2 * at]! << 8) | bytes[2 * at + 1]!);
  return groups.map((group) => group.toString(16)).join(":");
}

/** The 4 or 16 bytes of a numeric address. */
export function addressBytes(remoteAddress: string): Uint8Array {
  const [, v4] = /(?:^|:)(\d+\.\d+\.\d+\.\d+)$/.exec(remoteAddress) ?? [];
  if (v4 !== undefined) return Uint8Array.from(v4.split("."), Number);
  const [address = ""] = remoteAddress.split("%"); // without the interface
  const groups = inFull(address).split(":").map((group) => parseInt(group, 16));
  return Uint8Array.from(groups.flatMap((group) => [group >> 8, group & 0xff]));
}
