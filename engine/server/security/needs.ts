import { Operation, ResourceType } from "../../core/model/acl.ts";
import type { Need } from "./authorizer.ts";

/** The permissions that requests require. Cluster permissions need no resource name. */

const need =
  (type: ResourceType) =>
  (operation: Operation): Need => ({ type, operation });
const topic = need(ResourceType.TOPIC);
const group = need(ResourceType.GROUP);
const cluster = need(ResourceType.CLUSTER);
const id = need(ResourceType.TRANSACTIONAL_ID);
const token = need(ResourceType.DELEGATION_TOKEN);
const user = need(ResourceType.USER);

export const READ_TOPIC = topic(Operation.READ);
export const WRITE_TOPIC = topic(Operation.WRITE);
export const CREATE_TOPIC = topic(Operation.CREATE);
export const DELETE_TOPIC = topic(Operation.DELETE);
export const ALTER_TOPIC = topic(Operation.ALTER);
export const DESCRIBE_TOPIC = topic(Operation.DESCRIBE);
export const DESCRIBE_TOPIC_CONFIGS = topic(Operation.DESCRIBE_CONFIGS);
export const ALTER_TOPIC_CONFIGS = topic(Operation.ALTER_CONFIGS);
export const READ_GROUP = group(Operation.READ);
export const DELETE_GROUP = group(Operation.DELETE);
export const DESCRIBE_GROUP = group(Operation.DESCRIBE);
export const DESCRIBE_GROUP_CONFIGS = group(Operation.DESCRIBE_CONFIGS);
export const ALTER_GROUP_CONFIGS = group(Operation.ALTER_CONFIGS);
export const WRITE_ID = id(Operation.WRITE);
export const DESCRIBE_ID = id(Operation.DESCRIBE);
export const TWO_PHASE_ID = id(Operation.TWO_PHASE_COMMIT);
export const CREATE_IN_CLUSTER = cluster(Operation.CREATE);
export const DELETE_IN_CLUSTER = cluster(Operation.DELETE);
export const ALTER_CLUSTER = cluster(Operation.ALTER);
export const DESCRIBE_CLUSTER = cluster(Operation.DESCRIBE);
export const ACT_IN_CLUSTER = cluster(Operation.CLUSTER_ACTION);
export const DESCRIBE_CLUSTER_CONFIGS = cluster(Operation.DESCRIBE_CONFIGS);
export const ALTER_CLUSTER_CONFIGS = cluster(Operation.ALTER_CONFIGS);
export const IDEMPOTENT_WRITE = cluster(Operation.IDEMPOTENT_WRITE);
export const DESCRIBE_TOKEN = token(Operation.DESCRIBE);
export const CREATE_TOKENS_OF_USER = user(Operation.CREATE_TOKENS);
export const DESCRIBE_TOKENS_OF_USER = user(Operation.DESCRIBE_TOKENS);
