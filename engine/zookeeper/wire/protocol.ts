/** The numbers and types of ZooKeeper's client protocol, version 3.9. */

export const Op = {
  CREATE: 1,
  DELETE: 2,
  EXISTS: 3,
  GET_DATA: 4,
  SET_DATA: 5,
  GET_ACL: 6,
  SET_ACL: 7,
  GET_CHILDREN: 8,
  SYNC: 9,
  PING: 11,
  GET_CHILDREN2: 12,
  CHECK: 13,
  MULTI: 14,
  CREATE2: 15,
  RECONFIG: 16,
  CHECK_WATCHES: 17,
  REMOVE_WATCHES: 18,
  CREATE_CONTAINER: 19,
  DELETE_CONTAINER: 20,
  CREATE_TTL: 21,
  MULTI_READ: 22,
  AUTH: 100,
  SET_WATCHES: 101,
  SASL: 102,
  GET_EPHEMERALS: 103,
  GET_ALL_CHILDREN_NUMBER: 104,
  SET_WATCHES2: 105,
  ADD_WATCH: 106,
  WHO_AM_I: 107,
  CLOSE_SESSION: -11,
  ERROR: -1,
} as const;

export const ZkError = {
  OK: 0,
  RUNTIME_INCONSISTENCY: -2,
  MARSHALLING: -5,
  UNIMPLEMENTED: -6,
  BAD_ARGUMENTS: -8,
  NO_NODE: -101,
  NO_AUTH: -102,
  BAD_VERSION: -103,
  NO_CHILDREN_FOR_EPHEMERALS: -108,
  NODE_EXISTS: -110,
  NOT_EMPTY: -111,
  INVALID_ACL: -114,
  AUTH_FAILED: -115,
  NO_WATCHER: -121,
  RECONFIG_DISABLED: -123,
  SASL_REQUIRED: -124,
  QUOTA_EXCEEDED: -125,
} as const;
export type ZkError = (typeof ZkError)[keyof typeof ZkError];

export const EventType = { CREATED: 1, DELETED: 2, DATA_CHANGED: 3, CHILDREN_CHANGED: 4 } as const;
export type EventType = (typeof EventType)[keyof typeof EventType];

export const Permission = { READ: 1, WRITE: 2, CREATE: 4, DELETE: 8, ADMIN: 16, ALL: 31 } as const;

/** An authenticated identity of a client, or the subject of an ACL entry. */
export interface Identity {
  readonly scheme: string;
  readonly id: string;
}

export interface AclEntry extends Identity {
  readonly permissions: number;
}

export type Acl = readonly AclEntry[];

/** In a request: any version will do. */
export const ANY_VERSION = -1;
export const PASSWORD_BYTES = 16;

export const OPEN_ACL: Acl = [{ permissions: Permission.ALL, scheme: "world", id: "anyone" }];
