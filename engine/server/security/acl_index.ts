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
import { Grants, allowedBy, deniedBy } from "./acl_grants.ts";
import type { Verdict } from "./acl_grants.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { PatternTable } from "./pattern_table.ts";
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
 *
 * Owner: an authorizer. Concurrency: none. Errors: none.
 */
export class AclIndex {
  readonly #byType = new Map<number, Map<string, Grants>>();
  readonly #patterns = new Map<number, Grants>();
  readonly #isAllowedWithoutAcl: boolean;
  readonly #table = new PatternTable();
  #nextId = 0;
  #followed: SharedMap<Uint8Array> | null = null;

  constructor({ isAllowedWithoutAcl }: { readonly isAllowedWithoutAcl: boolean }) {
    this.#isAllowedWithoutAcl = isAllowedWithoutAcl;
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
  *followInSteps({ parts: { preserved } }: MetadataImage): Generator<boolean, void, undefined> {
    if (preserved === this.#followed) return;
    const [newDenies, newAllows, oldAllows, oldDenies]: StoredAcl[][] = [[], [], [], []];
    const isAllow = ({ permissionType }: StoredAcl): boolean => permissionType === Permission.ALLOW;
    for (const { before, key, now } of preserved.differencesFrom(this.#followed)) {
      yield false;
      if (!isAclKey(key)) continue;
      const [removed, added] = [before && aclOfFrame(before), now && aclOfFrame(now)];
      if (removed !== undefined) (isAllow(removed) ? oldAllows : oldDenies).push(removed);
      if (added !== undefined) (isAllow(added) ? newAllows : newDenies).push(added);
    }
    for (const acl of newDenies.concat(newAllows)) {
      this.#add(acl);
      yield true;
    }
    for (const acl of oldAllows.concat(oldDenies)) {
      this.#remove(acl);
      yield true;
    }
    this.#followed = preserved;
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
    return verdictAt(byPrincipal?.get(principal), host, name) | verdictAt(byPrincipal?.get(ANY_PRINCIPAL), host, name);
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
      .flatMap((grants) => [grants, grants.hosts?.get(host) ?? []].flat());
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
    this.#change(acl, (grants) => grants.add(acl));
  }

  #remove(acl: StoredAcl): void {
    this.#change(acl, (grants) => grants.remove(acl));
  }

  /** Applies `change` to every index entry that the ACL belongs to. */
  #change({ host, principal, resourceType }: StoredAcl, change: (grants: Grants) => void): void {
    const byPrincipal = this.#byType.get(resourceType) ?? new Map<string, Grants>();
    this.#byType.set(resourceType, byPrincipal);
    this.#changeIn(byPrincipal, principal, (grants) => {
      if (host === WILDCARD) change(grants);
      else this.#changeIn((grants.hosts ??= new Map<string, Grants>()), host, change);
    });
    if (this.#isAllowedWithoutAcl) this.#changeIn(this.#patterns, resourceType, change);
  }

  #changeIn<Key>(all: Map<Key, Grants>, key: Key, change: (grants: Grants) => void): void {
    const grants = all.get(key) ?? new Grants(this.#table, this.#nextId++);
    change(grants);
    if (grants.isEmpty) all.delete(key);
    else all.set(key, grants);
  }
}

function verdictAt(grants: Grants | undefined, host: string, name: string): Verdict {
  return grants === undefined ? 0 : grants.about(name) | (grants.hosts?.get(host)?.about(name) ?? 0);
}
