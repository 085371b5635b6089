/** The enums of an ACL, with their wire protocol codes. */

export const ResourceType = {
  ANY: 1,
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7,
} as const;
export type ResourceType = (typeof ResourceType)[keyof typeof ResourceType];

export const PatternType = { ANY: 1, MATCH: 2, LITERAL: 3, PREFIXED: 4 } as const;
export type PatternType = (typeof PatternType)[keyof typeof PatternType];

export const Permission = { ANY: 1, DENY: 2, ALLOW: 3 } as const;
export type Permission = (typeof Permission)[keyof typeof Permission];

export const Operation = {
  ANY: 1,
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15,
} as const;
export type Operation = (typeof Operation)[keyof typeof Operation];

/** Matches every resource name or every host. */
export const WILDCARD = "*";
/** Matches every principal, of any type. */
export const ANY_PRINCIPAL = "User:*";
/** The one resource of type CLUSTER. */
export const CLUSTER_NAME = "kafka-cluster";

/** Kafka has no resource type for subjects, so their ACLs are topic ACLs under names that no topic can have. */
export const SUBJECT_ACL_PREFIX = ":subject:";

/** One ACL. It may contain codes that this release does not know. */
export interface Acl {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly patternType: number;
  /** `Type:name`. */
  readonly principal: string;
  /** An address as Kafka writes it, a CIDR range, or `*`. */
  readonly host: string;
  readonly operation: number;
  readonly permissionType: number;
}

/** A bit set in which bit n is operation n, as in the protocol's authorized operations fields. */
export type OperationSet = number;

export const NO_OPERATIONS: OperationSet = 0;
/** All concrete operations: READ through TWO_PHASE_COMMIT. */
export const ALL_OPERATIONS: OperationSet = operationSet(
  ...Object.values(Operation).filter((code) => code > Operation.ALL),
);

export function operationSet(...operations: readonly Operation[]): OperationSet {
  return operations.reduce((set, operation) => set | (1 << operation), NO_OPERATIONS);
}

export function includesOperation(set: OperationSet, operation: Operation): boolean {
  return (set & (1 << operation)) !== 0;
}

const IMPLY_DESCRIBE = operationSet(Operation.READ, Operation.WRITE, Operation.DELETE, Operation.ALTER);
const DESCRIBE = operationSet(Operation.DESCRIBE);
const IMPLY_DESCRIBE_CONFIGS = operationSet(Operation.ALTER_CONFIGS);
const DESCRIBE_CONFIGS = operationSet(Operation.DESCRIBE_CONFIGS);

/** Returns the operations that an ACL covers. ALLOW may imply DESCRIBE or DESCRIBE_CONFIGS; DENY implies nothing. */
export function coveredBy(operation: number, permissionType: number): OperationSet {
  if (operation === Operation.ALL) return ALL_OPERATIONS;
  if (operation < Operation.READ || operation > Operation.TWO_PHASE_COMMIT) return NO_OPERATIONS;
  const own = 1 << operation;
  if (permissionType !== Permission.ALLOW) return own;
  const describe = (own & IMPLY_DESCRIBE) === 0 ? NO_OPERATIONS : DESCRIBE;
  return own | describe | ((own & IMPLY_DESCRIBE_CONFIGS) === 0 ? NO_OPERATIONS : DESCRIBE_CONFIGS);
}
