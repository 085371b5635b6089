import { refuseError } from "../../cluster/client/coordinators.ts";
import { authorizerSettings } from "../../core/config/authorizer_settings.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../core/model/acl.ts";
import type { Acl } from "../../core/model/acl.ts";
import { formatPrincipal } from "../../core/model/principal.ts";
import { describeAclsRequest, describeAclsResponse } from "../../core/wire/api/29_describe_acls.ts";
import { createAclsRequest, createAclsResponse } from "../../core/wire/api/30_create_acls.ts";
import { deleteAclsRequest, deleteAclsResponse } from "../../core/wire/api/31_delete_acls.ts";
import { Turn } from "../../io/async/turn.ts";
import { plainAddress } from "../../io/net.ts";
import { allowsCidrAcls } from "../../cluster/metadata/record_versions.ts";
import { clientHostOf } from "../../server/net/client_host.ts";
import { ALTER_CLUSTER, DESCRIBE_CLUSTER } from "../../server/security/needs.ts";
import { aclDoubts, aclRefusal } from "../client/acl_check.ts";
import { effectOf, surprisesOf } from "./acl_effects.ts";
import { aclKey, aclsOf, managesAcls, rowOf } from "./acl_rows.ts";
import type { AclChange, AclRow } from "./browser/access_api.ts";
import type { ApiRequest, ApiResponse } from "./browser/api.ts";
import { pageOf } from "./listing.ts";
import { Refusal } from "./refusal.ts";
import { requirePermission } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { compareText, sortSteps } from "../../core/base/sort_steps.ts";
import { requestTurn } from "../../server/kafka/turns.ts";

export async function listAcls(context: RequestContext, query: ApiRequest<"acls">): Promise<ApiResponse<"acls">> {
  requirePermission(context, DESCRIBE_CLUSTER);
  if (context.permissions === null) return { ...pageOf([], 0), hasAuthorizer: false };
  const words = query.filter.toLowerCase().split(/\s+/);
  const turn = new Turn(context.clock);
  const rows = new Map<string, AclRow>();
  for (const acl of await describeAcls(context, ResourceType.ANY)) {
    if (turn.isOver) await turn.next();
    const row = rowOf(acl);
    const text = Object.values(row).join("\0");
    const isWanted = [row.type, ""].includes(query.type) && words.every((word) => text.toLowerCase().includes(word));
    if (isWanted) rows.set(text, row);
  }
  const page = pageOf(await requestTurn(context.clock).finish(sortSteps([...rows.keys()], compareText)), query.skip);
  return { ...page, rows: page.rows.map((text) => rows.get(text)!), hasAuthorizer: true };
}

export async function planAcls(context: RequestContext, change: AclChange): Promise<ApiResponse<"planAcls">> {
  requirePermission(context, ALTER_CLUSTER);
  const { broker, link, peer, permissions } = context;
  const settings = authorizerSettings(broker.store.config);
  if (permissions === null || settings === null)
    throw new Refusal("bad", "this broker has no authorizer, so it keeps no ACLs");
  const changed = aclsOf(change);
  const { action } = change;
  const added = action === "add" ? changed : [];
  const [refusal] = added.flatMap((acl) => aclRefusal(acl) ?? []);
  if (refusal !== undefined) throw new Refusal("bad", refusal);
  const before = await describeAcls(context, changed[0].resourceType as ResourceType);
  const keys = new Set(changed.map(aclKey));
  const after = [...before.filter((acl) => !keys.has(aclKey(acl))), ...added];
  const plan = { action, changed, before, after };
  const principal = formatPrincipal(permissions.principal);
  const manages = (acls: readonly Acl[], host: string): boolean =>
    managesAcls(acls, settings, principal, host, allowsCidrAcls(broker.store.image.metadataVersion));
  // The web UI checks the browser's address, and the broker checks that of the web UI.
  const locksOut = [peer, link.ownAddress]
    .map((address) => clientHostOf(plainAddress(address)).slice(1))
    .some((host) => manages(before, host) && !manages(after, host));
  const loss = `After this change you (${principal}) can no longer manage ACLs here.`;
  const warnings = [
    ...new Set(added.flatMap(aclDoubts).map((doubt) => `This may match nothing: ${doubt}.`)),
    ...surprisesOf(plan, settings),
    ...(locksOut ? [`${loss} Only a super user or another administrator could undo it.`] : []),
  ];
  return { effect: effectOf(plan), warning: warnings.length === 0 ? null : warnings.join("\n") };
}

export async function changeAcls(context: RequestContext, change: ApiRequest<"changeAcls">): Promise<void> {
  const { warning } = await planAcls(context, change);
  if (warning !== null && !change.acceptsLockout) throw new Refusal("conflict", warning);
  await (change.action === "add" ? create : remove)(context, aclsOf(change));
}

async function create({ cluster }: RequestContext, acls: readonly Acl[]): Promise<void> {
  const creations = acls.map(({ patternType: resourcePatternType, ...acl }) => ({ ...acl, resourcePatternType }));
  const { results } = await cluster.any({ request: createAclsRequest, response: createAclsResponse }, { creations });
  for (const { errorCode, errorMessage } of results) refuseError(errorCode, "ACL", errorMessage);
}

async function remove({ cluster }: RequestContext, acls: readonly Acl[]): Promise<void> {
  const filters = acls.map((acl) => ({
    resourceTypeFilter: acl.resourceType,
    resourceNameFilter: acl.resourceName,
    patternTypeFilter: acl.patternType,
    principalFilter: acl.principal,
    hostFilter: acl.host,
    operation: acl.operation,
    permissionType: acl.permissionType,
  }));
  const { filterResults } = await cluster.any(
    { request: deleteAclsRequest, response: deleteAclsResponse },
    { filters },
  );
  const matches = filterResults.flatMap(({ matchingAcls }) => matchingAcls);
  for (const { errorCode, errorMessage } of [...filterResults, ...matches]) refuseError(errorCode, "ACL", errorMessage);
  if (matches.length === 0) throw new Refusal("missing", "there is no such ACL");
}

async function describeAcls({ broker, cluster }: RequestContext, resourceTypeFilter: ResourceType): Promise<Acl[]> {
  const client = await cluster.broker(broker.store.nodeId);
  const { errorCode, errorMessage, resources } = await client.callInTurns(
    { request: describeAclsRequest, response: describeAclsResponse },
    {
      resourceTypeFilter,
      resourceNameFilter: null,
      patternTypeFilter: PatternType.ANY,
      principalFilter: null,
      hostFilter: null,
      operation: Operation.ANY,
      permissionType: Permission.ANY,
    },
    new Turn(broker.clock),
  );
  refuseError(errorCode, "ACLs", errorMessage);
  const lists = await requestTurn(broker.clock).map(resources, ({ acls, ...resource }) =>
    acls.map((acl) => ({ ...resource, ...acl })),
  );
  return lists.flat();
}
