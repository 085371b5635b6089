import type { LogFields } from "../../io/logger.ts";
import { ConfigResourceType } from "../../cluster/metadata/image.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";

/** These errors require a config or application change. Most other codes are part of normal operation. */
const ACTIONABLE_ERRORS: ReadonlySet<number | undefined> = new Set([
  ErrorCode.FENCED_INSTANCE_ID,
  ErrorCode.GROUP_MAX_SIZE_REACHED,
  ErrorCode.INCONSISTENT_CLUSTER_ID,
  ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
  ErrorCode.INVALID_CONFIG,
  ErrorCode.INVALID_GROUP_ID,
  ErrorCode.INVALID_PARTITIONS,
  ErrorCode.INVALID_REGULAR_EXPRESSION,
  ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.INVALID_SESSION_TIMEOUT,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  ErrorCode.INVALID_TRANSACTION_TIMEOUT,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.NON_EMPTY_GROUP,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.TOPIC_DELETION_DISABLED,
  ErrorCode.UNRELEASED_INSTANCE_ID,
  ErrorCode.UNSUPPORTED_ASSIGNOR,
]);

/** Fields that many protocol messages share. */
export interface CommonFields {
  readonly errorCode?: number;
  readonly errorMessage?: string | null;
  readonly name?: string | null;
  readonly resourceName?: string;
  readonly resourceType?: number;
  readonly groupId?: string;
  readonly transactionalId?: string | null;
  readonly topics?: readonly CommonFields[] | null;
  readonly results?: readonly CommonFields[] | null;
  readonly responses?: readonly CommonFields[] | null;
}

const isRefused = ({ errorCode }: CommonFields): boolean => errorCode !== 0 && ACTIONABLE_ERRORS.has(errorCode);

/** Returns the first error in a response that an operator should see, or null. */
export function refusalIn(response: CommonFields, request: CommonFields): LogFields | null {
  const parts = response.topics ?? response.results ?? response.responses;
  const refused = isRefused(response) ? response : parts?.find(isRefused);
  if (refused === undefined) return null;
  // A broker config error may quote a password.
  const isSecret = refused.resourceType === ConfigResourceType.BROKER;
  return {
    code: errorName(refused.errorCode!),
    name: refused.name ?? refused.resourceName,
    group: refused.groupId ?? request.groupId,
    transactionalId: request.transactionalId ?? undefined,
    reason: isSecret ? undefined : (refused.errorMessage ?? undefined),
  };
}
