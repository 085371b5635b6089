import {
  CLUSTER_NAME,
  Operation,
  PatternType,
  Permission,
  ResourceType,
  SUBJECT_ACL_PREFIX,
  WILDCARD,
} from "../../../core/model/acl.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { OPERATION_NAMES } from "../../client/acl_check.ts";
import type { Flag, Flags } from "../../shell/command.ts";

export const ACL_FLAGS: Record<string, Flag> = {
  list: { kind: "switch", help: "list ACLs, optionally filtered by resource" },
  add: { kind: "switch", help: "add ACLs" },
  remove: { kind: "switch", help: "remove ACLs; without --force, only list the matches" },
  topic: { kind: "list", value: "NAME", help: "a topic, or * for all; repeatable" },
  subject: { kind: "list", value: "NAME", help: "a subject of the schema registry, or * for all; repeatable" },
  group: { kind: "list", value: "ID", help: "a group, or * for all; repeatable" },
  cluster: { kind: "switch", help: "the cluster resource: create topics, alter configs, etc." },
  "transactional-id": { kind: "list", value: "ID", help: "a transactional ID, or * for all; repeatable" },
  "delegation-token": { kind: "list", value: "ID", help: "a delegation token, or * for all" },
  "user-principal": { kind: "list", value: "TYPE:NAME", help: "a user, for ACLs on that user's delegation tokens" },
  "resource-pattern-type": {
    kind: "text",
    value: "TYPE",
    help: "literal (default) or prefixed; to list or remove, also any or match (all that apply)",
  },
  "allow-principal": { kind: "list", value: "TYPE:NAME", help: "principal to allow: User:alice, or User:* for all" },
  "deny-principal": { kind: "list", value: "TYPE:NAME", help: "principal to deny; overrides any allow" },
  "allow-host": { kind: "list", value: "ADDRESS", help: "host or CIDR range to allow access from (default *)" },
  "deny-host": { kind: "list", value: "ADDRESS", help: "host or CIDR range to deny access from (default *)" },
  operation: { kind: "list", value: "NAME", help: "operation to allow or deny (default All); repeatable" },
  producer: { kind: "switch", help: "producer permissions on --topic, and on --transactional-id if given" },
  consumer: { kind: "switch", help: "consumer permissions on --topic and --group" },
  idempotent: { kind: "switch", help: "with --producer: add IdempotentWrite (implied by WRITE on a topic)" },
  principal: { kind: "list", value: "TYPE:NAME", help: "with --list: only this principal's ACLs" },
  force: { kind: "switch", help: "with --remove: confirm the removal" },
  json: { kind: "switch", help: "print JSON" },
};

export interface Resource {
  readonly type: ResourceType;
  /** Null matches any name. */
  readonly name: string | null;
  readonly patternType: PatternType;
}

export interface Rule {
  readonly resource: Resource;
  readonly principal: string;
  readonly host: string;
  readonly operation: Operation;
  readonly permissionType: Permission;
}

const { CREATE, DESCRIBE, READ, WRITE } = Operation;

const NAMED_RESOURCES = [
  ["topic", ResourceType.TOPIC],
  ["group", ResourceType.GROUP],
  ["transactional-id", ResourceType.TRANSACTIONAL_ID],
  ["delegation-token", ResourceType.DELEGATION_TOKEN],
  ["user-principal", ResourceType.USER],
] as const;

export function resourcesOf(flags: Flags): Resource[] {
  const patternType = patternOf(flags);
  const named = NAMED_RESOURCES.flatMap(([flag, type]) =>
    flags.list(flag).map((name): Resource => ({ type, name, patternType })),
  ).concat(flags.list("subject").map((subject) => subjectResource(subject, patternType)));
  if (!flags.switch("cluster")) return named;
  return [...named, { type: ResourceType.CLUSTER, name: CLUSTER_NAME, patternType: PatternType.LITERAL }];
}

/** All subjects are a prefix, because the wildcard would also cover every topic. */
function subjectResource(subject: string, patternType: PatternType): Resource {
  const type = ResourceType.TOPIC;
  if (subject === "") throw new UsageError("--subject: give a name, or * for all subjects");
  if (subject !== WILDCARD) return { type, name: SUBJECT_ACL_PREFIX + subject, patternType };
  return { type, name: SUBJECT_ACL_PREFIX, patternType: PatternType.PREFIXED };
}

/** Returns the rules to add or, with `isFilter`, to remove. */
export function rulesOf(flags: Flags, isFilter: boolean): Rule[] {
  const resources = resourcesOf(flags);
  if (resources.length === 0)
    throw new UsageError("name what the ACLs are about: --topic, --group, --cluster and so on");
  const bad = resources.find(({ patternType }) => patternType < PatternType.LITERAL);
  if (bad !== undefined && !isFilter) {
    throw new UsageError(
      "an ACL is for a literal name or for a prefix: leave --resource-pattern-type out, or give prefixed",
    );
  }
  const parties = [...partiesOf(flags, "allow", Permission.ALLOW), ...partiesOf(flags, "deny", Permission.DENY)];
  if (parties.length === 0) throw new UsageError("say who: --allow-principal User:NAME, or --deny-principal");
  return resourceOperationsOf(flags, resources).flatMap(({ operations, resource }) =>
    parties.flatMap((party) => operations.map((operation) => ({ resource, ...party, operation }))),
  );
}

interface ResourceOperations {
  readonly resource: Resource;
  readonly operations: readonly Operation[];
}

function resourceOperationsOf(flags: Flags, resources: readonly Resource[]): ResourceOperations[] {
  const isProducer = flags.switch("producer");
  const isConsumer = flags.switch("consumer");
  if (!isProducer && !isConsumer) {
    const operations = operationsOf(flags);
    return resources.map((resource) => ({ resource, operations }));
  }
  if (flags.has("operation") || flags.has("deny-principal") || flags.has("deny-host")) {
    throw new UsageError("--producer and --consumer say what is allowed: leave out --operation and --deny-*");
  }
  const of = (type: ResourceType, operations: readonly Operation[]): ResourceOperations[] =>
    resources.filter((resource) => resource.type === type).map((resource) => ({ resource, operations }));
  if (!flags.has("topic")) throw new UsageError("--producer and --consumer need --topic");
  if (isConsumer && !flags.has("group")) throw new UsageError("--consumer needs --group");
  const cluster: Resource = { type: ResourceType.CLUSTER, name: CLUSTER_NAME, patternType: PatternType.LITERAL };
  return [
    ...(isProducer ? of(ResourceType.TOPIC, [WRITE, DESCRIBE, CREATE]) : []),
    ...(isProducer ? of(ResourceType.TRANSACTIONAL_ID, [WRITE, DESCRIBE]) : []),
    ...(flags.switch("idempotent") ? [{ resource: cluster, operations: [Operation.IDEMPOTENT_WRITE] }] : []),
    ...(isConsumer ? of(ResourceType.TOPIC, [READ, DESCRIBE]) : []),
    ...(isConsumer ? of(ResourceType.GROUP, [READ]) : []),
  ];
}

function partiesOf(flags: Flags, kind: "allow" | "deny", permissionType: Permission) {
  const principals = flags.list(`${kind}-principal`);
  const hosts = flags.list(`${kind}-host`);
  if (principals.length === 0 && hosts.length > 0) throw new UsageError(`--${kind}-host needs --${kind}-principal`);
  for (const principal of principals) {
    if (!principal.includes(":")) {
      throw new UsageError(`--${kind}-principal ${principal}: write it as Type:name, such as User:${principal}`);
    }
  }
  return principals.flatMap((principal) =>
    (hosts.length === 0 ? [WILDCARD] : hosts).map((host) => ({ principal, host, permissionType })),
  );
}

function patternOf(flags: Flags): PatternType {
  const text = flags.text("resource-pattern-type") ?? "literal";
  const code = Object.entries(PatternType).find(([name]) => name === text.toUpperCase())?.[1];
  if (code === undefined) throw new UsageError(`--resource-pattern-type ${text}: give literal, prefixed, any or match`);
  return code;
}

function operationsOf(flags: Flags): Operation[] {
  const given = flags.list("operation");
  if (given.length === 0) return [Operation.ALL];
  const plain = (name: string) => name.toLowerCase().replace(/[-_ ]/g, "");
  return given.map((text) => {
    const found = [...OPERATION_NAMES].find(([, name]) => plain(name) === plain(text))?.[0];
    if (found === undefined) {
      throw new UsageError(`--operation ${text}: there are ${[...OPERATION_NAMES.values()].join(", ")}`);
    }
    return found;
  });
}
