/**
 * DescribeAcls (29), CreateAcls (30), DeleteAcls (31), versions 1-3: the rules of the authorizer.
 *
 * - Without an authorizer each is answered SECURITY_DISABLED: rules that nobody obeys would deceive.
 * - A number that this release does not know ends the connection, as in Kafka; a rule or a filter that
 *   contradicts itself is INVALID_REQUEST.
 * - Answered when the change is durable and in force on this node.
 */
import {
  findAcls,
  isKnownAcl,
  isKnownFilter,
  planAclCreation,
  planAclDeletion,
} from "../../security/acls.ts";
import { DONE } from "../../../cluster/metadata/plans/plan.ts";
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
import type { Access, AnswerOf, NodeCall } from "../call.ts";
import { AclLookup } from "../../security/acl_lookup.ts";

const DISABLED = {
  errorCode: ErrorCode.SECURITY_DISABLED,
  errorMessage: "No Authorizer is configured on the broker",
} as const;

const LOOKUPS = new WeakMap<Access, AclLookup>();

/** One for each node, from its first request about ACLs. */
function lookupOf(access: Access): AclLookup {
  if (!LOOKUPS.has(access)) LOOKUPS.set(access, new AclLookup());
  return LOOKUPS.get(access)!;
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

function describe(
  filter: ValueOf<typeof describeAclsRequest>,
  { services: { access, store } }: NodeCall,
): AnswerOf<typeof describeAclsResponse> {
  if (access === null) return { ...DISABLED, resources: [] };
  requireKnown(isKnownFilter(filter));
  const found = findAcls(store.image, filter, lookupOf(access));
  const byPattern = Map.groupBy(found, ({ patternType, resourceName, resourceType }) =>
    JSON.stringify([resourceType, resourceName, patternType]));
  const resources = Array.from(byPattern.values(), (acls) => {
    const { patternType, resourceName, resourceType } = acls[0]!;
    return { resourceType, resourceName, patternType, acls };
  });
  return { ...DONE, resources };
}

async function create(
  { creations }: ValueOf<typeof createAclsRequest>,
  { services: { access, store } }: NodeCall,
): Promise<AnswerOf<typeof createAclsResponse>> {
  if (access === null) return { results: creations.map(() => DISABLED) };
  const acls = creations.map(({ resourcePatternType: patternType, ...acl }): Acl =>
    ({ ...acl, patternType }));
  requireKnown(acls.every(isKnownAcl));
  return { results: await store.change((context) => planAclCreation(context, acls, lookupOf(access))) };
}

async function remove(
  { filters }: ValueOf<typeof deleteAclsRequest>,
  { services: { access, store } }: NodeCall,
): Promise<AnswerOf<typeof deleteAclsResponse>> {
  if (access === null) return { filterResults: filters.map(() => ({ ...DISABLED, matchingAcls: [] })) };
  requireKnown(filters.every(isKnownFilter));
  try {
    const results = await store.change((context) => planAclDeletion(context, filters, lookupOf(access)));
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
