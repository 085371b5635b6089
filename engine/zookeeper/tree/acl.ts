/** Access control for znodes. ACLs are not inherited. */
import { addressBytes, addressOfBytes } from "../../core/base/ip_address.ts";
import { addressBits } from "../../core/model/cidr.ts";
import type { AddressBits } from "../../core/model/cidr.ts";
import { OPEN_ACL, Permission } from "../wire/protocol.ts";
import type { Acl, AclEntry, Identity } from "../wire/protocol.ts";

export const READABLE_ACL: Acl = [{ permissions: Permission.READ, scheme: "world", id: "anyone" }];

/** Passes every check. */
export const SUPER: Identity = { scheme: "super", id: "" };

/** In ZooKeeper, the SASL user of this name matches every `sasl` entry. */
export const SASL_SUPER_NAME = "super";

/**
 * The login of that user adds this identity. The name alone must not decide: ACLs are checked when a write is
 * applied, so a logged write that was refused without it has to be refused again at every replay.
 */
export const SASL_SUPER: Identity = { scheme: "sasl-super", id: "" };

/** The schemes that `auth` expands to. An IP address does not count as authentication. */
const AUTHENTICATED: ReadonlySet<string> = new Set(["digest", "sasl", "x509"]);
/** Limits the stored ACL, in which each `auth` entry has expanded to one entry per identity. */
const ENTRIES_MAX = 10_000;
const SHARED_MAX = 1_000;
const SHARED_LENGTH_MAX = 500;

const shared = new Map<string, Acl>();

/** Caches permissions, because a multi may check the same long ACL ten thousand times. */
const granted = new WeakMap<readonly Identity[], WeakMap<Acl, number>>();

/** `wanted` may have several bits, of which one is enough. */
export function permits(acl: Acl, wanted: number, identities: readonly Identity[]): boolean {
  if (acl === OPEN_ACL) return true;
  let known = granted.get(identities);
  if (known === undefined) granted.set(identities, (known = new WeakMap()));
  let permissions = known.get(acl);
  if (permissions === undefined) known.set(acl, (permissions = permissionsOf(acl, identities)));
  return (permissions & wanted) !== 0;
}

function permissionsOf(acl: Acl, identities: readonly Identity[]): number {
  if (identities.some(({ scheme }) => scheme === SUPER.scheme)) return Permission.ALL;
  const applies = (entry: AclEntry) => entry.scheme === "world" || identities.some((own) => names(entry, own));
  return acl.filter(applies).reduce((bits, { permissions }) => bits | permissions, 0);
}

function names(entry: Identity, identity: Identity): boolean {
  if (identity.scheme === SASL_SUPER.scheme) return entry.scheme === "sasl";
  if (entry.scheme !== identity.scheme) return false;
  if (entry.scheme !== "ip") return entry.id === identity.id;
  const network = networkOf(entry.id);
  return network !== null && addressBits(addressOfBytes(addressBytes(identity.id)))!.startsWith(network);
}

/** `address` or `address/bits`. Null: it is neither. The syntax must stay, because logged writes are checked again. */
function networkOf(text: string): AddressBits | null {
  const [, address = "", length] = /^(?!.*[\da-f]{5})([\d.]+|[\da-f:]{2,39})(?:\/(\d{1,3}))?$/i.exec(text) ?? [];
  const bits = addressBits(address);
  if (bits === null || length === undefined) return bits;
  return Number(length) < bits.length ? bits.slice(0, 1 + Number(length)) : null;
}

/** Deduplicates a client's ACL and expands its `auth` entries. Returns null if it is invalid. */
export function storedAcl(given: Acl, identities: readonly Identity[]): Acl | null {
  if (isOpen(given)) return OPEN_ACL;
  const stored: AclEntry[] = [];
  for (const entry of new Map(given.map((each) => [JSON.stringify(each), each])).values()) {
    const own = entry.scheme === "auth" ? identities.filter(({ scheme }) => AUTHENTICATED.has(scheme)) : [];
    if (own.length > 0) stored.push(...own.map(({ id, scheme }) => ({ ...entry, scheme, id })));
    else if (isValid(entry)) stored.push(entry);
    else return null;
    if (stored.length > ENTRIES_MAX) return null;
  }
  return stored.length === 0 ? null : sharedAcl(stored);
}

function isValid({ id, scheme }: Identity): boolean {
  switch (scheme) {
    case "world":
      return id === "anyone";
    case "digest":
      return /^[^:]*:[^:]+:*$/.test(id);
    case "ip":
      return networkOf(id) !== null;
    case "x509":
      return id.includes("=");
    default:
      return scheme === "sasl";
  }
}

function isOpen(acl: Acl): boolean {
  const [first] = acl;
  return (
    acl.length === 1 && first!.permissions === Permission.ALL && first!.scheme === "world" && first!.id === "anyone"
  );
}

/** Interns the ACL, because most znodes use one of a few. */
export function sharedAcl(acl: Acl): Acl {
  if (isOpen(acl)) return OPEN_ACL;
  if (acl.reduce((sum, { id }) => sum + id.length + 1, 0) > SHARED_LENGTH_MAX) return acl;
  const key = JSON.stringify(acl);
  if (shared.size >= SHARED_MAX) shared.clear();
  if (!shared.has(key)) shared.set(key, acl);
  return shared.get(key)!;
}

/** Only an administrator of the znode sees the hashes of passwords. */
export function shownAcl(acl: Acl, identities: readonly Identity[]): Acl {
  if (permits(acl, Permission.ADMIN, identities)) return acl;
  return acl.map((entry) => (entry.scheme === "digest" ? { ...entry, id: `${entry.id.split(":", 1)[0]}:x` } : entry));
}

const ENTRY_BYTES = 100;

/** Estimates the memory beyond a first, short entry. Most znodes have one such entry, and share it. */
export function aclBytes(acl: Acl): number {
  return Math.max(0, acl.reduce((sum, { id }) => sum + ENTRY_BYTES + id.length, 0) - 2 * ENTRY_BYTES);
}
