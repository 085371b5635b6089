/** Converts between ACLs and the rows of the web UI, and predicts whether a change locks its author out. */
import { ANY_PRINCIPAL, CLUSTER_NAME, Operation, PatternType, Permission } from "../../core/model/acl.ts";
import { ResourceType, SUBJECT_ACL_PREFIX, WILDCARD, coveredBy, includesOperation } from "../../core/model/acl.ts";
import type { Acl } from "../../core/model/acl.ts";
import { isInRange } from "../../core/model/cidr.ts";
import type { AuthorizerSettings } from "../../core/config/authorizer_settings.ts";
import type { AclChange, AclRow } from "./browser/access_api.ts";
import { Refusal } from "./refusal.ts";

type Codes = Readonly<Record<string, number>>;

function nameOf(codes: Codes, code: number): string {
  return (
    Object.keys(codes)
      .find((name) => codes[name] === code)
      ?.toLowerCase() ?? `unknown (${code})`
  );
}

/** Refuses ANY and MATCH, with which one removal would match many ACLs. */
function codeOf(codes: Codes, name: string): number {
  const names = Object.keys(codes).filter((each) => each !== "ANY" && each !== "MATCH");
  if (names.includes(name.toUpperCase())) return codes[name.toUpperCase()];
  throw new Refusal("bad", `${name}: give one of ${names.join(", ").toLowerCase()}`);
}

export function rowOf(acl: Acl): AclRow {
  const isSubject = acl.resourceType === ResourceType.TOPIC && acl.resourceName.startsWith(SUBJECT_ACL_PREFIX);
  return {
    type: isSubject ? "subject" : nameOf(ResourceType, acl.resourceType),
    name: acl.resourceName.slice(isSubject ? SUBJECT_ACL_PREFIX.length : 0),
    pattern: nameOf(PatternType, acl.patternType),
    principal: acl.principal,
    host: acl.host,
    operation: nameOf(Operation, acl.operation),
    permission: nameOf(Permission, acl.permissionType),
  };
}

/** Throws Refusal. */
export function aclsOf({ action, host, name, operations, pattern, permission, principal, type }: AclChange): Acl[] {
  if (operations.length === 0) throw new Refusal("bad", "choose at least one operation");
  const isSubject = type === "subject";
  // Kafka's wildcard works only as a whole name, so all subjects are the empty prefix.
  const isAllSubjects = isSubject && action === "add" && name === WILDCARD;
  return operations.map((operation) => ({
    resourceType: isSubject ? ResourceType.TOPIC : codeOf(ResourceType, type),
    resourceName: isSubject ? SUBJECT_ACL_PREFIX + (isAllSubjects ? "" : name) : name,
    patternType: isAllSubjects ? PatternType.PREFIXED : codeOf(PatternType, pattern),
    principal,
    host,
    operation: codeOf(Operation, operation),
    permissionType: codeOf(Permission, permission),
  }));
}

export function aclKey({
  host,
  operation,
  patternType,
  permissionType,
  principal,
  resourceName,
  resourceType,
}: Acl): string {
  return JSON.stringify([resourceType, resourceName, patternType, principal, host, operation, permissionType]);
}

/** Whether the principal, at this address, could list and change ACLs if `acls` were all of them. */
export function managesAcls(
  acls: readonly Acl[],
  settings: AuthorizerSettings,
  principal: string,
  host: string,
  matchesRanges: boolean = true,
): boolean {
  if (settings.superUsers.has(principal)) return true;
  const ofCluster = acls.filter(
    ({ patternType, resourceName: name, resourceType }) =>
      resourceType === ResourceType.CLUSTER &&
      (patternType === PatternType.PREFIXED ? CLUSTER_NAME.startsWith(name) : [CLUSTER_NAME, WILDCARD].includes(name)),
  );
  if (ofCluster.length === 0) return settings.isAllowedWithoutAcl;
  const isOfHost = (acl: Acl): boolean =>
    [host, WILDCARD].includes(acl.host) || (matchesRanges && isInRange(host, acl.host));
  const own = ofCluster.filter((acl) => [principal, ANY_PRINCIPAL].includes(acl.principal) && isOfHost(acl));
  const has = (permission: Permission, operation: Operation): boolean =>
    own.some(
      (acl) => acl.permissionType === permission && includesOperation(coveredBy(acl.operation, permission), operation),
    );
  return [Operation.ALTER, Operation.DESCRIBE].every(
    (each) => has(Permission.ALLOW, each) && !has(Permission.DENY, each),
  );
}
