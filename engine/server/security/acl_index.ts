import type { OperationSet } from "../../core/model/acl.ts";
import {
  ALL_OPERATIONS,
  ANY_PRINCIPAL,
  Operation,
  Permission,
  ResourceType,
  WILDCARD,
  includesOperation,
} from "../../core/model/acl.ts";
import { addressBits, rangeBits } from "../../core/model/cidr.ts";
import { Grants, allowedBy, deniedBy } from "./acl_grants.ts";
import type { Verdict } from "./acl_grants.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { PatternTable } from "./pattern_table.ts";
import { RangeMap } from "./range_map.ts";
import { allowsCidrAcls } from "../../cluster/metadata/record_versions.ts";
import type { StoredAcl } from "../../cluster/metadata/preserved.ts";
import { aclOfFrame, isAclKey } from "../../cluster/metadata/preserved.ts";
import type { SharedMap } from "../../cluster/metadata/shared_map.ts";

/** The client to authorize: its principal as `Type:name`, and its address in Kafka's format. */
export interface ClientIdentity {
  readonly principal: string;
  readonly host: string;
}

/**
 * AclIndex: which operations the ACLs of the metadata allow, as Kafka's StandardAuthorizer decides it.
 *
 *   type of resource -> principal -> literal   "orders-eu"  "*"      what alice may do with "orders-eu":
 *                                    prefixed  "orders-"    "o"      these four, and the same of User:*
 *
 * Invariants:
 *  X1  it holds the ACLs of the image that it was given last, each once
 *  X2  DENY overrides ALLOW, regardless of their patterns
 *  X3  if resources without ACLs are open to all, `#patterns` holds the patterns of every principal's ACLs
 *  X4  a CIDR range matches only at a metadata.version that allows creating one. Earlier releases stored any text as a
 *      host and matched nobody with a range, so installing this release must not put such an ACL in force
 *
 * Owner: an authorizer. Concurrency: none. Errors: none.
 */
export class AclIndex {
  readonly #byType = new Map<number, Map<string, Grants>>();
  readonly #patterns = new Map<number, Grants>();
  readonly #isAllowedWithoutAcl: boolean;
  readonly #table = new PatternTable();
  #nextId = 0;
  #matchesRanges = false;
  #rangeCount = 0;
  #followed: SharedMap<Uint8Array> | null = null;

  constructor({ isAllowedWithoutAcl }: { readonly isAllowedWithoutAcl: boolean }) {
    this.#isAllowedWithoutAcl = isAllowedWithoutAcl;
  }

  /** How many ACLs have a CIDR range that is not in force (X4). */
  get dormantCount(): number {
    return this.#matchesRanges ? 0 : this.#rangeCount;
  }

  /** Applies the changes since the last image. Returns whether any ACL changed. */
  follow(image: MetadataImage): boolean {
    let isChanged = false;
    for (const hasChanged of this.followInSteps(image)) isChanged ||= hasChanged;
    return isChanged;
  }

  /**
   * `follow`, one ACL at a time; each step says whether it changed the index. It must end before the next one begins.
   * In this order, no state in between allows what both images deny.
   */
  *followInSteps({ metadataVersion, parts: { preserved } }: MetadataImage): Generator<boolean, void, undefined> {
    const matchesRanges = allowsCidrAcls(metadataVersion);
    if (this.#rangeCount === 0) this.#matchesRanges = matchesRanges;
    // No order is safe when stored ranges come into force together with other changes, so that takes one step.
    const isOneStep = matchesRanges !== this.#matchesRanges;
    if (preserved === this.#followed && !isOneStep) return;
    const newDenies: StoredAcl[] = [];
    const newAllows: StoredAcl[] = [];
    const oldAllows: StoredAcl[] = [];
    const oldDenies: StoredAcl[] = [];
    const isAllow = ({ permissionType }: StoredAcl): boolean => permissionType === Permission.ALLOW;
    for (const { before, key, now } of preserved.differencesFrom(this.#followed)) {
      yield false;
      if (!isAclKey(key)) continue;
      const removed = before && aclOfFrame(before);
      const added = now && aclOfFrame(now);
      if (removed !== undefined) (isAllow(removed) ? oldAllows : oldDenies).push(removed);
      if (added !== undefined) (isAllow(added) ? newAllows : newDenies).push(added);
    }
    for (const acl of newDenies.concat(newAllows)) {
      this.#add(acl);
      if (!isOneStep) yield true;
    }
    for (const acl of oldAllows.concat(oldDenies)) {
      this.#remove(acl);
      if (!isOneStep) yield true;
    }
    this.#followed = preserved;
    this.#matchesRanges = matchesRanges;
    if (isOneStep) yield true;
  }

  /** Returns the operations that `client` may perform on the named resource. */
  allowed(client: ClientIdentity, type: ResourceType, name: string): OperationSet {
    if (this.#isAllowedWithoutAcl && !this.#hasPattern(type, name)) return ALL_OPERATIONS;
    return allowedBy(this.#verdictOf(client, type, name));
  }

  /** Like `allowed`, for a resource to which the ACLs of several names apply. */
  allowedUnderNames(client: ClientIdentity, type: ResourceType, names: readonly string[]): OperationSet {
    if (this.#isAllowedWithoutAcl && !names.some((name) => this.#hasPattern(type, name))) return ALL_OPERATIONS;
    return allowedBy(names.reduce((verdict, name) => verdict | this.#verdictOf(client, type, name), 0));
  }

  #verdictOf({ host, principal }: ClientIdentity, type: ResourceType, name: string): Verdict {
    const byPrincipal = this.#byType.get(type);
    const own = this.#verdictAt(byPrincipal?.get(principal), host, name);
    return own | this.#verdictAt(byPrincipal?.get(ANY_PRINCIPAL), host, name);
  }

  #verdictAt(grants: Grants | undefined, host: string, name: string): Verdict {
    if (grants === undefined) return 0;
    const verdict = grants.about(name) | (grants.hosts?.get(host)?.about(name) ?? 0);
    if (grants.ranges === null) return verdict;
    return this.#ofRanges(grants, host).reduce((sum, ofRange) => sum | ofRange.about(name), verdict);
  }

  #ofRanges({ ranges }: Grants, host: string): Grants[] {
    const address = this.#matchesRanges && ranges !== null ? addressBits(host) : null;
    return address === null ? [] : ranges!.containing(address);
  }

  /**
   * Whether `client` may perform the operation on some resource of the type, existing or not. An idempotent producer
   * needs this before it names a topic (KIP-679). Only ACLs for the operation itself, or ALL, count.
   */
  isAllowedOnAny({ host, principal }: ClientIdentity, type: ResourceType, operation: Operation): boolean {
    // An arbitrary name probes for rules that apply to every resource.
    if (includesOperation(this.allowed({ host, principal }, type, "hardcode"), operation)) return true;
    const byPrincipal = this.#byType.get(type);
    const sides = [principal, ANY_PRINCIPAL]
      .flatMap((one) => byPrincipal?.get(one) ?? [])
      .flatMap((grants) => [grants, grants.hosts?.get(host) ?? [], this.#ofRanges(grants, host)].flat());
    const isAllowing = (acl: StoredAcl): boolean =>
      acl.permissionType === Permission.ALLOW && (acl.operation === operation || acl.operation === Operation.ALL);
    const isOverruled = (acl: StoredAcl): boolean =>
      sides.some((side) => includesOperation(deniedBy(side.aboutAllOf(acl)), operation));
    return sides.some((side) => side.hasSome((acl) => isAllowing(acl) && !isOverruled(acl)));
  }

  #hasPattern(type: ResourceType, name: string): boolean {
    return (this.#patterns.get(type)?.about(name) ?? 0) !== 0;
  }

  #add(acl: StoredAcl): void {
    this.#change(acl, 1, (grants) => grants.add(acl));
  }

  #remove(acl: StoredAcl): void {
    this.#change(acl, -1, (grants) => grants.remove(acl));
  }

  /** Applies `change` to every index entry that the ACL belongs to. */
  #change({ host, principal, resourceType }: StoredAcl, count: 1 | -1, change: (grants: Grants) => void): void {
    const range = rangeBits(host);
    if (range !== null) this.#rangeCount += count;
    const byPrincipal = this.#byType.get(resourceType) ?? new Map<string, Grants>();
    this.#byType.set(resourceType, byPrincipal);
    this.#changeIn(byPrincipal, principal, (grants) => {
      if (host === WILDCARD) change(grants);
      else if (range !== null) this.#changeIn((grants.ranges ??= new RangeMap<Grants>()), range, change);
      else this.#changeIn((grants.hosts ??= new Map<string, Grants>()), host, change);
    });
    if (this.#isAllowedWithoutAcl) this.#changeIn(this.#patterns, resourceType, change);
  }

  #changeIn<Key>(all: GrantsByKey<Key>, key: Key, change: (grants: Grants) => void): void {
    const grants = all.get(key) ?? new Grants(this.#table, this.#nextId++);
    change(grants);
    if (grants.isEmpty) all.delete(key);
    else all.set(key, grants);
  }
}

interface GrantsByKey<Key> {
  get(key: Key): Grants | undefined;
  set(key: Key, grants: Grants): void;
  delete(key: Key): void;
}
