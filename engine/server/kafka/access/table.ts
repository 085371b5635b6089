import { CLUSTER_ACCESS } from "./cluster.ts";
import { GROUP_ACCESS } from "./groups.ts";
import type { Guard } from "./guard.ts";
import { FREE, IN_HANDLER } from "./guard.ts";
import { NEW_GROUP_ACCESS } from "./new_groups.ts";
import { TOKEN_ACCESS } from "./tokens.ts";
import { TOPIC_ACCESS } from "./topics.ts";
import { TRANSACTION_ACCESS } from "./transactions.ts";

/** The access rule of every API, by name. `apis.ts` accepts only APIs listed here, so none is served without one. */
export const ACCESS = {
  ...TOPIC_ACCESS,
  ...GROUP_ACCESS,
  ...NEW_GROUP_ACCESS,
  ...TRANSACTION_ACCESS,
  ...CLUSTER_ACCESS,
  ...TOKEN_ACCESS,
  // WRITE on the topics; with a transactional id WRITE on that.
  Produce: IN_HANDLER,
  // READ on the topics; a follower needs CLUSTER_ACTION instead.
  Fetch: IN_HANDLER,
  // READ on the group and on the topics.
  ShareFetch: IN_HANDLER,
  // CLUSTER_ACTION; the registry then applies the ACLs of the user who is named in it.
  RegistryForward: IN_HANDLER,
  // DESCRIBE on the cluster, and READ on the topic.
  ReplicaDigests: IN_HANDLER,
  // CLUSTER_ACTION, checked for every request and every frame.
  ReplicaStream: IN_HANDLER,
  // CLUSTER_ACTION.
  SealedSegments: IN_HANDLER,
  // READ on the topics.
  KeyLookup: IN_HANDLER,
  // As Produce and OffsetCommit, and READ on the topic of a condition.
  DatabaseWrite: IN_HANDLER,
  // ALTER on the topic.
  MaintainPartition: IN_HANDLER,
  // READ on the topic.
  DescribeQueue: IN_HANDLER,
  // Clients need these before they have authenticated.
  ApiVersions: FREE,
  SaslHandshake: FREE,
  SaslAuthenticate: FREE,
  // The broker discards client metrics.
  GetTelemetrySubscriptions: FREE,
  PushTelemetry: FREE,
} as const satisfies Readonly<Record<string, Guard>>;

export type ApiWithAccess = keyof typeof ACCESS;
