/** Finds the ACLs that a broker would store although they do nothing. Each message says what to type. No I/O. */
import { inFull } from "../../core/base/ip_address.ts";
import { ANY_PRINCIPAL, CLUSTER_NAME, Operation, PatternType, ResourceType } from "../../core/model/acl.ts";
import { SUBJECT_ACL_PREFIX, WILDCARD } from "../../core/model/acl.ts";
import type { Acl } from "../../core/model/acl.ts";
import { addressBits, isCidr, parseRange } from "../../core/model/cidr.ts";
import { USER, parsePrincipal } from "../../core/model/principal.ts";
import { topicNameInvalidReason } from "../../core/model/topic_name.ts";

/** Operation names as kafka-acls spells them, such as `DescribeConfigs`. */
export const OPERATION_NAMES: ReadonlyMap<Operation, string> = new Map(
  Object.entries(Operation)
    .filter(([, code]) => code !== Operation.ANY)
    .map(([name, code]) => [
      code,
      name.toLowerCase().replace(/(^|_)(\w)/g, (_, _line, letter: string) => letter.toUpperCase()),
    ]),
);

const { ALTER, ALTER_CONFIGS, CLUSTER_ACTION, CREATE, DELETE, DESCRIBE, DESCRIBE_CONFIGS, READ, WRITE } = Operation;

/** The operations that apply to each resource type. An ACL for any other operation would never be checked. */
const OPERATIONS_OF: Readonly<Partial<Record<number, readonly Operation[]>>> = {
  [ResourceType.TOPIC]: [READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS],
  [ResourceType.GROUP]: [READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS],
  [ResourceType.CLUSTER]: [
    CREATE,
    ALTER,
    DESCRIBE,
    CLUSTER_ACTION,
    DESCRIBE_CONFIGS,
    ALTER_CONFIGS,
    Operation.IDEMPOTENT_WRITE,
  ],
  [ResourceType.TRANSACTIONAL_ID]: [WRITE, DESCRIBE, Operation.TWO_PHASE_COMMIT],
  [ResourceType.DELEGATION_TOKEN]: [DESCRIBE],
  [ResourceType.USER]: [Operation.CREATE_TOKENS, Operation.DESCRIBE_TOKENS],
};

/** Why the ACL can never match a request, or null. It is for new ACLs: any stored one may be removed. */
export function aclRefusal(acl: Acl): string | null {
  return principalRefusal(acl.principal) ?? hostRefusal(acl.host) ?? nameRefusal(acl) ?? operationRefusal(acl);
}

/** What is legal in the ACL but probably a mistake. */
export function aclDoubts(acl: Acl): string[] {
  return [principalDoubt(acl.principal), nameDoubt(acl)].filter((doubt) => doubt !== null);
}

export function operationRefusal({ operation, resourceType }: Acl): string | null {
  const supported = [Operation.ALL, ...(OPERATIONS_OF[resourceType] ?? [])];
  if (supported.some((each) => each === operation)) return null;
  const names = supported.map((each) => OPERATION_NAMES.get(each)).join(", ");
  const what = Object.entries(ResourceType)
    .find(([, code]) => code === resourceType)![0]
    .toLowerCase()
    .replaceAll("_", " ");
  return `${OPERATION_NAMES.get(operation as Operation)} means nothing for a ${what}: there are ${names}`;
}

function principalRefusal(principal: string): string | null {
  const { name, type } = parsePrincipal(principal);
  const refusal = (advice: string): string => `the principal "${principal}" matches nobody: ${advice}`;
  const hasType = principal.includes(":") && /^[\w.-]*$/.test(type.trim());
  const user = (hasType ? name : principal).trim();
  if (user === "") return refusal(`write ${USER}:NAME, or ${ANY_PRINCIPAL} for everyone`);
  if (/[,;\s]user:/i.test(user)) return refusal("add one ACL for each principal");
  const isOfUser = !hasType || ["", USER.toLowerCase()].includes(type.trim().toLowerCase());
  const wanted = `${isOfUser ? USER : type.trim()}:${user}`;
  return wanted === principal ? null : refusal(`write ${wanted}`);
}

/** Apache Kafka can have principals of other types, and a certificate's subject can have any character. */
function principalDoubt(principal: string): string | null {
  const { name, type } = parsePrincipal(principal);
  if (type !== USER) return `logins to Millrace have the type ${USER}, not ${type}: for a user, write ${USER}:${name}`;
  if (name.includes("=")) {
    const compact = principal.replace(/(?<!\\), +/g, ",");
    return compact === principal ? null : `a certificate's subject has no space after a comma: write ${compact}`;
  }
  if (name.includes(",")) return `"${name}" is one user: for several, add one ACL for each`;
  if (name === WILDCARD || !name.includes(WILDCARD)) return null;
  return `the * in "${name}" is an ordinary character: name each user, or write ${ANY_PRINCIPAL} for everyone`;
}

/** A broker compares a single address as text, and resolves no names. */
function hostRefusal(host: string): string | null {
  if (host === WILDCARD) return null;
  const refusal = (advice: string): string => `the host "${host}" matches no client: ${advice}`;
  if (/\S[,;\s]+\S/.test(host)) return refusal("add one ACL for each address or range");
  if (isCidr(host)) {
    const range = parseRange(host);
    return "bits" in range ? null : `Invalid CIDR notation '${host}': ${range.problem}: write it like 10.0.0.0/8`;
  }
  if (host.toLowerCase() === "localhost") return refusal("write 127.0.0.1, or 0:0:0:0:0:0:0:1 for IPv6");
  const bits = addressBits(host);
  if (bits === null) return refusal("give an IP address such as 10.0.0.1, a range such as 10.0.0.0/8, or * for all");
  if (!bits.includes("1")) return refusal("write * for all");
  const wanted = inFull(host);
  return wanted === host ? null : refusal(`write ${wanted}`);
}

function nameRefusal({ patternType, resourceName: name, resourceType }: Acl): string | null {
  const isPrefix = patternType === PatternType.PREFIXED;
  if (name === "" || (name === SUBJECT_ACL_PREFIX && !isPrefix))
    return "the resource has no name: give one, or * for all";
  if (name === WILDCARD) return isPrefix ? "a prefix has no wildcard: for all, give * as a literal (exact) name" : null;
  if (resourceType === ResourceType.USER) return isPrefix ? null : principalRefusal(name);
  if (resourceType === ResourceType.CLUSTER) {
    return (isPrefix ? CLUSTER_NAME.startsWith(name) : name === CLUSTER_NAME)
      ? null
      : `name the cluster ${CLUSTER_NAME}`;
  }
  if (resourceType !== ResourceType.TOPIC || name.startsWith(SUBJECT_ACL_PREFIX)) return null;
  // "." is no topic, but some start with it.
  const reason = isPrefix && /^\.\.?$/.test(name) ? null : topicNameInvalidReason(name);
  if (reason === null) return null;
  return `"${name}" matches no topic: ${patternAdvice(name) ?? `give a topic's name: ${reason}`}`;
}

/** Groups, transactional IDs and subjects can have any name. */
function nameDoubt({ patternType, resourceName, resourceType }: Acl): string | null {
  if (resourceName === WILDCARD) return null;
  if (resourceType === ResourceType.USER && patternType === PatternType.LITERAL) return principalDoubt(resourceName);
  const name = resourceName.replace(SUBJECT_ACL_PREFIX, "");
  const advice = patternAdvice(name);
  return advice === null ? null : `"${name}" is taken character for character: ${advice}`;
}

function patternAdvice(name: string): string | null {
  const start = /^([^*]+)\*$/.exec(name)?.[1];
  if (start !== undefined)
    return `for all names that start with "${start}", give ${start} as a prefix (pattern type prefixed)`;
  if (name.includes(WILDCARD)) return "* is a wildcard only as the whole name, so give one name, a prefix, or *";
  return name.includes(",") ? "for several names, add one ACL for each" : null;
}
