/**
 * DescribeAcls (29), CreateAcls (30), DeleteAcls (31), versions 1-3: the rules of the authorizer.
 *
 * - Without an authorizer each is answered SECURITY_DISABLED: rules that nobody obeys would deceive.
 * - A number that this release does not know ends the connection, as in Kafka; a rule or a filter that
 *   contradicts itself is INVALID_REQUEST.
 * - A request is atomic, as in Kafka: an ALLOW is never in force without the DENY that came with it.
 * - Answered when the change is durable and in force on this node.
 */
import {
  aclCandidates,
  aclCreationSteps,
  aclDeletionSteps,
  isKnownAcl,
  isKnownFilter,
  matches,
} from "../../security/acls.ts";
import { DONE, atomicStep } from "../../../cluster/metadata/plans/plan.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Acl } from "../../../core/model/acl.ts";
import { describeAclsRequest, describeAclsResponse } from "../../../core/wire/api/29_describe_acls.ts";
import { createAclsRequest, createAclsResponse } from "../../../core/wire/api/30_create_acls.ts";
import { deleteAclsRequest, deleteAclsResponse } from "../../../core/wire/api/31_delete_acls.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { WireError } from "../../../core/wire/wire_error.ts";
import { sharedApi } from "../call.ts";
import type { Access, AnswerOf, NodeCall, NodeServices } from "../call.ts";
import { AclLookup } from "../../security/acl_lookup.ts";
import { requestTurn } from "../turns.ts";

const DISABLED = {
  errorCode: ErrorCode.SECURITY_DISABLED,
  errorMessage: "No Authorizer is configured on the broker",
} as const;

const LOOKUPS = new WeakMap<Access, AclLookup>();

/** One for each node, from its first request about ACLs. It has followed the store's image when this resolves. */
async function lookupOf(access: Access, { clock, store }: NodeServices): Promise<AclLookup> {
  if (!LOOKUPS.has(access)) LOOKUPS.set(access, new AclLookup());
  const lookup = LOOKUPS.get(access)!;
  await requestTurn(clock).finish(lookup.followInSteps(store.image));
  return lookup;
}

export const describeAcls = sharedApi(
  findApi(describeAclsRequest.apiKey),
  describeAclsRequest,
  describeAclsResponse,
  describe,
);

export const createAcls = sharedApi(
  findApi(createAclsRequest.apiKey),
  createAclsRequest,
  createAclsResponse,
  create,
);

export const deleteAcls = sharedApi(
  findApi(deleteAclsRequest.apiKey),
  deleteAclsRequest,
  deleteAclsResponse,
  remove,
);

async function describe(
  filter: ValueOf<typeof describeAclsRequest>,
  { services }: NodeCall,
): Promise<AnswerOf<typeof describeAclsResponse>> {
  const { access, clock, store } = services;
  if (access === null) return { ...DISABLED, resources: [] };
  requireKnown(isKnownFilter(filter));
  const lookup = await lookupOf(access, services);
  const byPattern = new Map<string, Pick<Acl, "patternType" | "resourceName" | "resourceType"> & { acls: Acl[] }>();
  await requestTurn(clock).each(aclCandidates(store.image, filter, lookup), (acl) => {
    if (!matches(filter, acl)) return;
    const { patternType, resourceName, resourceType } = acl;
    const key = `${resourceType} ${patternType} ${resourceName}`;
    if (!byPattern.has(key)) byPattern.set(key, { resourceType, resourceName, patternType, acls: [] });
    byPattern.get(key)!.acls.push(acl);
  });
  return { ...DONE, resources: [...byPattern.values()] };
}

async function create(
  { creations }: ValueOf<typeof createAclsRequest>,
  { services }: NodeCall,
): Promise<AnswerOf<typeof createAclsResponse>> {
  const { access, clock, store } = services;
  if (access === null) return { results: creations.map(() => DISABLED) };
  const acls = await requestTurn(clock).map(creations, ({ resourcePatternType: patternType, ...acl }): Acl =>
    ({ ...acl, patternType }));
  requireKnown(acls.every(isKnownAcl));
  const lookup = await lookupOf(access, services);
  const results = await store.change((context) => atomicStep(aclCreationSteps(context, acls, lookup)));
  await access.authorizer.catchUp(clock);
  return { results };
}

async function remove(
  { filters }: ValueOf<typeof deleteAclsRequest>,
  { services }: NodeCall,
): Promise<AnswerOf<typeof deleteAclsResponse>> {
  const { access, clock, store } = services;
  if (access === null) return { filterResults: filters.map(() => ({ ...DISABLED, matchingAcls: [] })) };
  requireKnown(filters.every(isKnownFilter));
  const lookup = await lookupOf(access, services);
  try {
    const results = await store.change((context) => atomicStep(aclDeletionSteps(context, filters, lookup)));
    await access.authorizer.catchUp(clock);
    const filterResults = results.map(({ deleted = [], ...outcome }) =>
      ({ ...outcome, matchingAcls: deleted.map((acl) => ({ ...DONE, ...acl })) }));
    return { filterResults };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const { errorCode, message: errorMessage } = error;
    return { filterResults: filters.map(() => ({ errorCode, errorMessage, matchingAcls: [] })) };
  }
}

function requireKnown(isKnown: boolean): void {
  if (!isKnown) throw new WireError("MALFORMED", "an ACL with a number that is not known");
}
