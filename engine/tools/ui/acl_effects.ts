/** Says in words what a change of ACLs does. All ACLs of one change differ only in their operation. No I/O. */
import type { AuthorizerSettings } from "../../core/config/authorizer_settings.ts";
import { ANY_PRINCIPAL, Operation, PatternType, Permission, WILDCARD } from "../../core/model/acl.ts";
import type { Acl } from "../../core/model/acl.ts";
import { rowOf } from "./acl_rows.ts";
import type { AclChange } from "./browser/access_api.ts";

export interface PlannedAcls {
  readonly action: AclChange["action"];
  readonly changed: readonly Acl[];
  /** All ACLs of the resource type. */
  readonly before: readonly Acl[];
  readonly after: readonly Acl[];
}

const LIST = new Intl.ListFormat("en-GB");

export function effectOf({ action, after, before, changed }: PlannedAcls): string {
  if (before.length === after.length) {
    return action === "add" ? "This changes nothing: the ACL exists already." : "This ACL no longer exists.";
  }
  const [acl] = changed;
  const { host, permissionType, principal } = acl;
  const operations = changed.some(({ operation }) => operation === Operation.ALL)
    ? "every operation"
    : LIST.format(changed.map((each) => spaced(rowOf(each).operation)));
  const who = principal === ANY_PRINCIPAL ? "Everyone" : principal;
  const what = `${operations} on ${resourceOf(acl)} from ${host === WILDCARD ? "any host" : host}`;
  const isAllow = permissionType === Permission.ALLOW;
  if (action === "add") {
    return isAllow
      ? `${who} will be allowed ${what}, unless another ACL denies it.`
      : `${who} will be denied ${what}, whatever other ACLs allow.`;
  }
  return isAllow
    ? `${who} will no longer be allowed ${what}, unless another ACL allows it.`
    : `${who} will no longer be denied ${what}, unless another ACL denies it.`;
}

/** What the change does to others than its principal, or fails to do. */
export function surprisesOf(plan: PlannedAcls, { isAllowedWithoutAcl, superUsers }: AuthorizerSettings): string[] {
  const [acl] = plan.changed;
  const isNewDenial = plan.action === "add" && acl.permissionType === Permission.DENY;
  return [
    isAllowedWithoutAcl && opennessChange(plan),
    isNewDenial && acl.principal === ANY_PRINCIPAL && "This denies it to all but super users, also to administrators.",
    isNewDenial && superUsers.has(acl.principal) && `${acl.principal} is a super user, whom no ACL can deny anything.`,
  ].filter((text) => text !== false);
}

/** Under allow.everyone.if.no.acl.found, a resource is open exactly while no ACL names it. */
function opennessChange({ after, before, changed }: PlannedAcls): string | false {
  const [acl] = changed;
  const isOpen = (acls: readonly Acl[]): boolean => !acls.some((each) => covers(each, acl));
  if (isOpen(before) === isOpen(after)) return false;
  const isOfMany = acl.patternType === PatternType.PREFIXED || acl.resourceName === WILDCARD;
  const which = isOfMany ? "each one that has no other ACL" : "it";
  // The registry also applies a topic's ACLs to TOPIC-key and TOPIC-value.
  const unless = rowOf(acl).type === "subject" ? ", unless its topic has ACLs" : "";
  const rule = "(allow.everyone.if.no.acl.found)";
  if (isOpen(after)) {
    return `This is the last ACL on ${resourceOf(acl)}. Without it, ${which} is open to everyone${unless} ${rule}.`;
  }
  if (changed.some(allowsEverything)) return false;
  const now = `Until now, ${which} is open to everyone${unless} ${rule}`;
  const then = "After this change, all but super users are shut out, except where an ACL allows them";
  return `This is the first ACL on ${resourceOf(acl)}. ${now}. ${then}.`;
}

function allowsEverything({ host, operation, permissionType, principal }: Acl): boolean {
  const isForAll = principal === ANY_PRINCIPAL && host === WILDCARD;
  return isForAll && operation === Operation.ALL && permissionType === Permission.ALLOW;
}

/** Whether `wide` applies to every resource that `acl` applies to. */
function covers(wide: Acl, acl: Acl): boolean {
  if (wide.patternType === PatternType.PREFIXED) return acl.resourceName.startsWith(wide.resourceName);
  const isSame = acl.patternType === PatternType.LITERAL && acl.resourceName === wide.resourceName;
  return isSame || wide.resourceName === WILDCARD;
}

function resourceOf(acl: Acl): string {
  const { name, pattern, type } = rowOf(acl);
  const kind = spaced(type);
  if (type === "cluster") return "the cluster";
  if (pattern !== "prefixed") return acl.resourceName === WILDCARD ? `every ${kind}` : `the ${kind} "${name}"`;
  return name === "" ? `every ${kind}` : `every ${kind} that starts with "${name}"`;
}

function spaced(name: string): string {
  return name.replaceAll("_", " ");
}
