/** Random ACLs and requests, with few names so that rules overlap, and a reference authorizer with Kafka's rules. */
import type { Acl } from "../../../engine/core/model/acl.ts";
import type { Chance } from "../chance.ts";

const NAMES = ["a", "ab", "abc", "abd", "b", "ba", "*", "*a", "a*", "kafka-cluster", "é", "ab-c"];
const PRINCIPALS = ["User:alice", "User:bob", "User:*", "Group:alice", "User:a:b"];
const HOSTS = ["*", "10.0.0.1", "10.0.0.2", "0:0:0:0:0:0:0:1"];

/** Each range, with the clients that it contains. */
const RANGES: Readonly<Record<string, readonly string[]>> = {
  "0.0.0.0/0": ["10.0.0.1", "10.0.0.2", "10.0.0.255", "200.1.2.3"],
  "10.0.0.0/24": ["10.0.0.1", "10.0.0.2", "10.0.0.255"],
  "10.0.0.77/24": ["10.0.0.1", "10.0.0.2", "10.0.0.255"],
  "10.0.0.2/31": ["10.0.0.2"],
  "10.0.0.1/32": ["10.0.0.1"],
  "128.0.0.0/1": ["200.1.2.3"],
  "::/0": ["0:0:0:0:0:0:0:1", "2001:db8:0:0:0:0:0:7", "2001:db9:0:0:0:0:0:7"],
  "::1/128": ["0:0:0:0:0:0:0:1"],
  "2001:DB8::/32": ["2001:db8:0:0:0:0:0:7"],
  "2001:db8::/31": ["2001:db8:0:0:0:0:0:7", "2001:db9:0:0:0:0:0:7"],
};
const CLIENTS = [...RANGES["0.0.0.0/0"]!, ...RANGES["::/0"]!];

export interface Question {
  readonly resourceType: number;
  readonly name: string;
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
}

export function randomAcl(chance: Chance): Acl {
  return {
    resourceType: 2 + chance.below(3),
    resourceName: chance.one(NAMES),
    patternType: 3 + chance.below(2),
    principal: chance.one(PRINCIPALS),
    host: chance.one(HOSTS),
    operation: chance.is(0.2) ? 2 : 3 + chance.below(13),
    permissionType: chance.is(0.3) ? 2 : 3,
  };
}

/** Half of these have a CIDR range as host. */
export function randomAclWithRanges(chance: Chance): Acl {
  const acl = randomAcl(chance);
  return chance.is(0.5) ? acl : { ...acl, host: chance.one(Object.keys(RANGES)) };
}

export function randomQuestionForRanges(chance: Chance): Question {
  return { ...randomQuestion(chance), host: chance.one(CLIENTS) };
}

function isOfHost(host: string, asked: Question): boolean {
  return host === "*" || host === asked.host || RANGES[host]?.includes(asked.host) === true;
}

export function randomQuestion(chance: Chance): Question {
  return {
    resourceType: 2 + chance.below(3),
    name: chance.one(NAMES),
    principal: chance.one(PRINCIPALS.filter((principal) => principal !== "User:*")),
    host: chance.one(HOSTS.slice(1)),
    operation: 3 + chance.below(13),
  };
}

const IMPLIED: Readonly<Record<number, readonly number[]>> = { 8: [8, 3, 4, 6, 7], 10: [10, 11] };

/** Authorizes one operation by a linear scan of the ACLs. */
export function decide(acls: readonly Acl[], asked: Question, isAllowedWithoutAcl = false): boolean {
  const about = acls.filter(
    ({ patternType, resourceName, resourceType }) =>
      resourceType === asked.resourceType &&
      (patternType === 4 ? asked.name.startsWith(resourceName) : resourceName === asked.name || resourceName === "*"),
  );
  if (about.length === 0) return isAllowedWithoutAcl;
  const ofAsker = about.filter(
    ({ host, principal }) => (principal === "User:*" || principal === asked.principal) && isOfHost(host, asked),
  );
  const isDenied = ofAsker.some(
    ({ operation, permissionType }) => permissionType === 2 && (operation === 2 || operation === asked.operation),
  );
  const enough = IMPLIED[asked.operation] ?? [asked.operation];
  return (
    !isDenied &&
    ofAsker.some(
      ({ operation, permissionType }) => permissionType === 3 && (operation === 2 || enough.includes(operation)),
    )
  );
}

/** Whether the principal may perform the operation on any resource of the type, by Kafka's algorithm (KIP-679). */
export function decideAny(acls: readonly Acl[], asked: Question): boolean {
  if (decide(acls, { ...asked, name: "hardcode" })) return true;
  const own = acls.filter(
    ({ host, operation, principal, resourceType }) =>
      resourceType === asked.resourceType &&
      (principal === "User:*" || principal === asked.principal) &&
      isOfHost(host, asked) &&
      (operation === 2 || operation === asked.operation),
  );
  const [denied, allowed] = [2, 3].map((permission) =>
    own.filter(({ permissionType }) => permissionType === permission),
  );
  const isEvery = ({ patternType, resourceName }: Acl) => patternType === 3 && resourceName === "*";
  if (denied!.some(isEvery)) return false;
  if (allowed!.some(isEvery)) return true;
  return allowed!.some(
    (acl) =>
      !denied!.some((other) =>
        other.patternType === 4
          ? acl.resourceName.startsWith(other.resourceName)
          : acl.patternType === 3 && acl.resourceName === other.resourceName,
      ),
  );
}
