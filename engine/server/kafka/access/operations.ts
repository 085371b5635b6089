import { ResourceType } from "../../../core/model/acl.ts";
import type { OperationSet } from "../../../core/model/acl.ts";
import type { Permissions } from "../../security/authorizer.ts";
import { OPERATIONS_NOT_ASKED } from "../cluster_view.ts";

/** Restricts an authorized operations field, which the handler fills with all operations, to the permitted ones. */
export function narrowed(
  all: OperationSet | undefined,
  permissions: Permissions,
  type: ResourceType,
  name: string,
): OperationSet {
  return all === undefined || all === OPERATIONS_NOT_ASKED
    ? OPERATIONS_NOT_ASKED
    : all & permissions.operations(type, name);
}

export interface DescribedGroup {
  readonly groupId: string;
  readonly authorizedOperations?: number | undefined;
}

export function withGroupOperations<Group extends DescribedGroup>(group: Group, permissions: Permissions): Group {
  const { authorizedOperations: all, groupId } = group;
  return { ...group, authorizedOperations: narrowed(all, permissions, ResourceType.GROUP, groupId) };
}
