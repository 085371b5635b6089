import { printable } from "../../../core/base/printable.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import type { Acl } from "../../../core/model/acl.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../../core/model/acl.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { describeAclsRequest, describeAclsResponse } from "../../../core/wire/api/29_describe_acls.ts";
import { createAclsRequest, createAclsResponse } from "../../../core/wire/api/30_create_acls.ts";
import { deleteAclsRequest, deleteAclsResponse } from "../../../core/wire/api/31_delete_acls.ts";
import { OPERATION_NAMES, aclDoubts, aclRefusal, operationRefusal } from "../../client/acl_check.ts";
import type { Rule } from "./acl_flags.ts";
import { ACL_FLAGS, resourcesOf, rulesOf } from "./acl_flags.ts";
import type { Resource } from "./acl_flags.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";

/** `millrace acls`: the flags of kafka-acls. */
export const aclsCommand: Command = {
  name: "acls",
  summary: "List, add and remove ACLs on topics, groups, transactional IDs and the cluster.",
  positionals: "",
  flags: { ...CONNECTION_FLAGS, ...ACL_FLAGS },
  notes: `
Deny overrides allow. Anything that no ACL allows is denied, except to super.users.
Operations: ${[...OPERATION_NAMES.values()].join(", ")}

Examples:
  millrace acls --add --allow-principal User:alice --producer --topic events
  millrace acls --add --allow-principal User:bob --consumer --topic events --group billing
  millrace acls --add --allow-principal User:eve --topic logs- --resource-pattern-type prefixed
  millrace acls --add --allow-principal User:app --allow-host 10.0.0.0/8 --topic events
  millrace acls --list --topic events --resource-pattern-type match
  millrace acls --remove --topic events --force`,
  async run(flags, _positionals, terminal) {
    const given = Object.keys(ACTIONS).filter((name) => flags.switch(name));
    if (given.length !== 1) throw new UsageError(`give exactly one of --${Object.keys(ACTIONS).join(", --")}`);
    if (flags.has("principal") && !flags.switch("list")) {
      throw new UsageError("--principal is for --list: name the principal of an ACL with --allow-principal");
    }
    const action = ACTIONS[given[0]!]!(flags, terminal);
    return withCluster(flags, action);
  },
};

type Action = (cluster: Cluster) => Promise<number>;

/** Each action validates its flags before any request is sent. */
const ACTIONS: Record<string, (flags: Flags, terminal: Terminal) => Action> = { list, add, remove };

const ANYTHING: Resource = { type: ResourceType.ANY, name: null, patternType: PatternType.ANY };
const ANY_RULE = { principalFilter: null, hostFilter: null, operation: Operation.ANY, permissionType: Permission.ANY };

function list(flags: Flags, terminal: Terminal): Action {
  const named = resourcesOf(flags);
  const principals = flags.list("principal");
  return async (cluster) => {
    const found = await Promise.all(
      (named.length === 0 ? [ANYTHING] : named).map((resource) => find(cluster, resource)),
    );
    // One prefixed ACL may match several names, so the results need deduplication.
    const all = new Map(found.flat().map((acl) => [JSON.stringify(acl), acl]));
    const acls = [...all.values()].filter(({ principal }) => principals.length === 0 || principals.includes(principal));
    if (flags.script === null || principals.length === 0) printAcls(acls, flags, terminal);
    for (const wanted of flags.script === null ? [] : principals) {
      terminal.out(`ACLs for principal \`${printable(wanted)}\`\n`);
      printAcls(
        acls.filter(({ principal }) => principal === wanted),
        flags,
        terminal,
      );
    }
    return 0;
  };
}

function add(flags: Flags, terminal: Terminal): Action {
  const acls = wantedAcls(flags, false);
  checkNew(acls, flags, terminal);
  return async (cluster) => {
    if (flags.script !== null) await announceAdding(cluster, acls, terminal);
    const creations = acls.map(({ patternType: resourcePatternType, ...acl }) => ({ ...acl, resourcePatternType }));
    const { results } = await cluster.any({ request: createAclsRequest, response: createAclsResponse }, { creations });
    results.forEach(({ errorCode, errorMessage }, at) => refuseError(errorCode, aclText(acls[at]!), errorMessage));
    if (flags.switch("json")) printAcls(acls, flags, terminal);
    else if (flags.script === null) for (const text of groupTexts("Added ACLs", acls)) terminal.out(text);
    return 0;
  };
}

/** A script that was written for kafka-acls fails only where Kafka's tool does. */
function checkNew(acls: readonly Acl[], { script }: Flags, terminal: Terminal): void {
  const [refusal] = acls.flatMap((acl) => (script === null ? aclRefusal : operationRefusal)(acl) ?? []);
  if (refusal !== undefined) throw new UsageError(printable(refusal));
  const warnings = new Set(acls.flatMap((acl) => aclRefusal(acl) ?? aclDoubts(acl)));
  for (const warning of warnings) terminal.error(`warning: ${printable(warning)}\n`);
}

/** kafka-acls tells the ACLs that exist already from those that it adds. */
async function announceAdding(cluster: Cluster, acls: readonly Acl[], terminal: Terminal): Promise<void> {
  const binding = (acl: Acl): string => `(pattern=${patternText(acl)}, entry=${aclText(acl)})`;
  const existing = new Set((await find(cluster, ANYTHING)).map(binding));
  for (const text of acls.map(binding))
    if (existing.has(text)) terminal.out(`Acl ${printable(text)} already exists.\n`);
  const added = acls.filter((acl) => !existing.has(binding(acl)));
  for (const text of groupTexts("Adding ACLs", added, ": \n ")) terminal.out(text);
}

function remove(flags: Flags, terminal: Terminal): Action {
  const resources = resourcesOf(flags);
  if (resources.length === 0)
    throw new UsageError("name what the ACLs are about: --topic, --group, --cluster and so on");
  const hasRules = ["allow-principal", "deny-principal"].some((name) => flags.has(name));
  const filters = hasRules
    ? wantedAcls(flags, true).map((acl) => ({
        ...filterOf({ type: acl.resourceType, name: acl.resourceName, patternType: acl.patternType }),
        principalFilter: acl.principal,
        hostFilter: acl.host,
        operation: acl.operation,
        permissionType: acl.permissionType,
      }))
    : resources.map((resource) => ({ ...filterOf(resource), ...ANY_RULE }));
  return async (cluster) => {
    if (!flags.switch("force")) {
      const found = await Promise.all(filters.map((filter) => findBy(cluster, filter)));
      const count = new Set(found.flat().map((acl) => JSON.stringify(acl))).size;
      for (const text of groupTexts("Would remove ACLs", found.flat())) terminal.out(text);
      throw new UsageError(
        `nothing was removed: give --force to remove ${count === 1 ? "this ACL" : `these ${count} ACLs`}`,
      );
    }
    const call = { request: deleteAclsRequest, response: deleteAclsResponse };
    const { filterResults } = await cluster.any(call, { filters });
    for (const { errorCode, errorMessage } of filterResults) refuseError(errorCode, "ACLs", errorMessage);
    const removed = new Map(
      filterResults.flatMap(({ matchingAcls }) => matchingAcls).map((acl) => [aclText(acl), acl]),
    );
    if (flags.switch("json")) printAcls([...removed.values()], flags, terminal);
    else if (flags.script === null) terminal.out(groupTexts("Removed ACLs", [...removed.values()]).join(""));
    return 0;
  };
}

/** Every rule for every resource that the flags name. */
function wantedAcls(flags: Flags, isFilter: boolean): Acl[] {
  const acls = rulesOf(flags, isFilter).map(({ resource, ...rule }: Rule) => ({
    resourceType: resource.type,
    resourceName: resource.name!,
    patternType: resource.patternType,
    ...rule,
  }));
  const unique = new Map(acls.map((acl) => [JSON.stringify(acl), acl]));
  return [...unique.values()];
}

type Filter = ReturnType<typeof filterOf> & {
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
};

function filterOf({
  name,
  patternType,
  type,
}: {
  readonly type: number;
  readonly name: string | null;
  readonly patternType: number;
}) {
  return { resourceTypeFilter: type, resourceNameFilter: name, patternTypeFilter: patternType };
}

function find(cluster: Cluster, resource: Resource): Promise<Acl[]> {
  return findBy(cluster, { ...filterOf(resource), ...ANY_RULE });
}

async function findBy(cluster: Cluster, filter: Filter): Promise<Acl[]> {
  const response = await cluster.any({ request: describeAclsRequest, response: describeAclsResponse }, filter);
  refuseError(response.errorCode, "ACLs", response.errorMessage);
  return response.resources.flatMap(({ acls, ...resource }) => acls.map((acl) => ({ ...resource, ...acl })));
}

function printAcls(acls: readonly Acl[], flags: Flags, terminal: Terminal): void {
  if (flags.switch("json")) terminal.out(`${JSON.stringify(sorted(acls).map(named))}\n`);
  else for (const text of groupTexts("Current ACLs", acls)) terminal.out(text);
}

function sorted(acls: readonly Acl[]): Acl[] {
  const keyOf = (acl: Acl) => `${acl.resourceType} ${acl.resourceName} ${acl.patternType} ${aclText(acl)}`;
  return [...acls].sort((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1));
}

const nameOf = (codes: Readonly<Record<string, number>>, code: number): string =>
  Object.entries(codes).find(([, known]) => known === code)?.[0] ?? `UNKNOWN(${code})`;

function named({ host, operation, patternType, permissionType, principal, resourceName, resourceType }: Acl) {
  return {
    resourceType: nameOf(ResourceType, resourceType),
    resourceName,
    patternType: nameOf(PatternType, patternType),
    principal,
    host,
    operation: nameOf(Operation, operation),
    permissionType: nameOf(Permission, permissionType),
  };
}

function aclText(acl: Acl): string {
  const { host, operation, permissionType, principal } = named(acl);
  return `(principal=${principal}, host=${host}, operation=${operation}, permissionType=${permissionType})`;
}

function patternText(acl: Acl): string {
  const { patternType, resourceName, resourceType } = named(acl);
  return `ResourcePattern(resourceType=${resourceType}, name=${resourceName}, patternType=${patternType})`;
}

/** Matches the output of kafka-acls, because scripts parse these lines. */
function groupTexts(title: string, acls: readonly Acl[], titleEnd = ":\n"): string[] {
  const byResource = Map.groupBy(sorted(acls), patternText);
  return Array.from(
    byResource,
    ([resource, rules]) =>
      `${title} for resource \`${printable(resource)}\`${titleEnd}` +
      `${rules.map((acl) => `\t${printable(aclText(acl))}\n`).join("")}\n`,
  );
}
