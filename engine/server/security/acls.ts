import { eachSteps, filterSteps, finishNow, mapSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import type { Acl } from "../../core/model/acl.ts";
import { CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD } from "../../core/model/acl.ts";
import { isCidr, parseRange } from "../../core/model/cidr.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Outcome, Plan, PlanContext } from "../../cluster/metadata/plans/plan.ts";
import { DONE, refused } from "../../cluster/metadata/plans/plan.ts";
import type { StoredAcl } from "../../cluster/metadata/preserved.ts";
import { allowsCidrAcls } from "../../cluster/metadata/record_versions.ts";
import type { MetadataRecord } from "../../cluster/metadata/records.ts";
import { AclLookup } from "./acl_lookup.ts";
import { SettingsBudget } from "../../cluster/metadata/plans/settings_budget.ts";

/** Selects ACLs. Null and ANY match everything. */
export interface AclFilter {
  readonly resourceTypeFilter: number;
  readonly resourceNameFilter: string | null;
  readonly patternTypeFilter: number;
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

export interface AclDeletion extends Outcome {
  readonly deleted: readonly Acl[];
}

/** The limit per request, as in Kafka's controller. */
export const ACL_CHANGES_MAX = 10_000;

export function planAclCreation(
  context: PlanContext,
  creations: readonly Acl[],
  lookup: AclLookup = new AclLookup(),
): Plan<Outcome> {
  return finishNow(aclCreationSteps(context, creations, lookup));
}

/** CreateAcls (30). Each ACL has its own result. An existing ACL succeeds without being written again. */
export function* aclCreationSteps(
  context: PlanContext,
  creations: readonly Acl[],
  lookup: AclLookup,
): Stepwise<Plan<Outcome>> {
  const { image, newId } = context;
  const budget = new SettingsBudget(context);
  yield* lookup.followInSteps(image);
  const seen = new Set<Iterable<StoredAcl>>();
  const known = new Set<string>();
  for (const { principal, resourceName } of creations) {
    const similar = lookup.candidates(image, resourceName, principal);
    // Between two steps, another request may take the lookup to another image.
    if (seen.size < seen.add(similar).size) yield* eachSteps([...similar], (acl) => known.add(aclText(acl)));
    yield;
  }
  const records: MetadataRecord[] = [];
  const results = yield* mapSteps(creations, (acl) => {
    const reason = creationRefusal(acl);
    if (reason !== null) return refused(ErrorCode.INVALID_REQUEST, reason);
    const badHost = hostRefusal(acl.host, image.metadataVersion);
    if (badHost !== null) return badHost;
    const text = aclText(acl);
    if (known.has(text)) return DONE;
    const record = { kind: "accessControlEntry", version: 0, value: { ...fieldsOf(acl), id: newId() } } as const;
    const full = budget.addRecords([record]);
    if (full !== null) return full;
    known.add(text);
    records.push(record);
    return DONE;
  });
  if (records.length <= ACL_CHANGES_MAX) return { records, results };
  const text = `A request creates at most ${ACL_CHANGES_MAX} ACLs.`;
  return { records: [], results: creations.map(() => refused(ErrorCode.POLICY_VIOLATION, text)) };
}

export function planAclDeletion(
  context: PlanContext,
  filters: readonly AclFilter[],
  lookup: AclLookup = new AclLookup(),
): Plan<AclDeletion> {
  return finishNow(aclDeletionSteps(context, filters, lookup));
}

/** DeleteAcls (31). Throws a KafkaError if too many ACLs match, since a partial deletion would go unnoticed. */
export function* aclDeletionSteps(
  { image }: PlanContext,
  filters: readonly AclFilter[],
  lookup: AclLookup,
): Stepwise<Plan<AclDeletion>> {
  yield* lookup.followInSteps(image);
  const removed = new Set<string>();
  const records: MetadataRecord[] = [];
  const results: AclDeletion[] = [];
  for (const filter of filters) {
    yield;
    if (!isKnownFilter(filter)) {
      results.push({ ...refused(ErrorCode.INVALID_REQUEST, "Unknown filter."), deleted: [] });
      continue;
    }
    const deleted = yield* filterSteps(aclCandidates(image, filter, lookup), (acl) => matches(filter, acl));
    yield* eachSteps(deleted, ({ id }) => {
      if (removed.has(id)) return;
      removed.add(id);
      records.push({ kind: "removeAccessControlEntry", version: 0, value: { id } });
    });
    results.push({ ...DONE, deleted });
  }
  if (records.length <= ACL_CHANGES_MAX) return { records, results };
  throw new KafkaError(ErrorCode.INVALID_REQUEST, `A request deletes at most ${ACL_CHANGES_MAX} ACLs.`);
}

/** DescribeAcls (29). */
export function findAcls(image: MetadataImage, filter: AclFilter, lookup: AclLookup = new AclLookup()): StoredAcl[] {
  return aclCandidates(image, filter, lookup).filter((acl) => matches(filter, acl));
}

/** All ACLs that the filter matches, and perhaps others. */
export function aclCandidates(image: MetadataImage, filter: AclFilter, lookup: AclLookup): StoredAcl[] {
  // MATCH also finds the wildcard and prefixes, which are stored under other names.
  const name = filter.patternTypeFilter === PatternType.MATCH ? null : filter.resourceNameFilter;
  return [...lookup.candidates(image, name, filter.principalFilter)];
}

/** Whether this release knows every enum code in the filter. */
export function isKnownFilter(filter: AclFilter): boolean {
  const { operation, patternTypeFilter, permissionType, resourceTypeFilter } = filter;
  return (
    isBetween(resourceTypeFilter, ResourceType.ANY, ResourceType.USER) &&
    isBetween(patternTypeFilter, PatternType.ANY, PatternType.PREFIXED) &&
    isBetween(operation, Operation.ANY, Operation.TWO_PHASE_COMMIT) &&
    isBetween(permissionType, Permission.ANY, Permission.ALLOW)
  );
}

/** Whether this release knows every enum code in the ACL. */
export function isKnownAcl({ operation, patternType, permissionType, resourceType }: Acl): boolean {
  return (
    isBetween(resourceType, ResourceType.ANY, ResourceType.USER) &&
    isBetween(patternType, PatternType.ANY, PatternType.PREFIXED) &&
    isBetween(operation, Operation.ANY, Operation.TWO_PHASE_COMMIT) &&
    isBetween(permissionType, Permission.ANY, Permission.ALLOW)
  );
}

function isBetween(code: number, first: number, last: number): boolean {
  return code >= first && code <= last;
}

export function matches(filter: AclFilter, acl: Acl): boolean {
  const { hostFilter, operation, permissionType, principalFilter, resourceTypeFilter } = filter;
  return (
    (resourceTypeFilter === ResourceType.ANY || resourceTypeFilter === acl.resourceType) &&
    (principalFilter === null || principalFilter === acl.principal) &&
    (hostFilter === null || hostFilter === acl.host) &&
    (operation === Operation.ANY || operation === acl.operation) &&
    (permissionType === Permission.ANY || permissionType === acl.permissionType) &&
    matchesPattern(filter, acl)
  );
}

function matchesPattern({ patternTypeFilter, resourceNameFilter: name }: AclFilter, acl: Acl): boolean {
  const { patternType, resourceName } = acl;
  switch (patternTypeFilter) {
    case PatternType.ANY:
      return name === null || name === resourceName;
    case PatternType.MATCH:
      if (name === null || name === resourceName) return true;
      return patternType === PatternType.LITERAL ? resourceName === WILDCARD : name.startsWith(resourceName);
    default:
      return patternTypeFilter === patternType && (name === null || name === resourceName);
  }
}

function creationRefusal(acl: Acl): string | null {
  const { operation, patternType, permissionType, principal, resourceName, resourceType } = acl;
  if (resourceType === ResourceType.CLUSTER && resourceName !== CLUSTER_NAME) {
    return `The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`;
  }
  if (resourceName === "") return "Resource name should not be empty";
  if (resourceType === ResourceType.ANY) return "Invalid resourceType ANY";
  if (patternType !== PatternType.LITERAL && patternType !== PatternType.PREFIXED) {
    return `Invalid patternType ${patternType}: an ACL is for a literal name or for a prefix.`;
  }
  if (operation === Operation.ANY) return "Invalid operation ANY";
  if (permissionType === Permission.ANY) return "Invalid permissionType ANY";
  return principal.includes(":")
    ? null
    : `Could not parse principal from \`${principal}\`: write it as Type:name, such as User:alice.`;
}

function hostRefusal(host: string, metadataVersion: number): Outcome | null {
  if (host === "") return refused(ErrorCode.INVALID_REQUEST, "Host pattern cannot be null or empty");
  if (!isCidr(host)) return null;
  if (!allowsCidrAcls(metadataVersion)) {
    return refused(
      ErrorCode.UNSUPPORTED_VERSION,
      "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher. " +
        "Once all nodes are upgraded, raise it with `millrace features upgrade --release-version 4.4`.",
    );
  }
  const range = parseRange(host);
  return "bits" in range
    ? null
    : refused(ErrorCode.INVALID_REQUEST, `Invalid CIDR notation '${host}': ${range.problem}`);
}

function fieldsOf(acl: Acl): Acl {
  const { host, operation, patternType, permissionType, principal, resourceName, resourceType } = acl;
  return { resourceType, resourceName, patternType, principal, host, operation, permissionType };
}

function aclText(acl: Acl): string {
  return JSON.stringify(Object.values(fieldsOf(acl)));
}
