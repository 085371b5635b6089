import { needText } from "../../server/security/authorizer.ts";
import type { Need, Permissions } from "../../server/security/authorizer.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import type { Clock } from "../../io/clock.ts";
import type { MetadataImage, TopicImage } from "../../cluster/metadata/image.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Link } from "./link.ts";
import type { Pulse } from "./pulse.ts";
import type { UserRegistry } from "./registry_access.ts";
import { Refusal } from "./refusal.ts";

/** The context of one API request. */
export interface RequestContext {
  readonly broker: Broker;
  readonly clock: Clock;
  readonly image: MetadataImage;
  readonly link: Link;
  readonly cluster: Cluster;
  readonly pulse: Pulse;
  /** The browser's address. */
  readonly peer: string;
  /** Null if there is no schema registry. */
  readonly registry: UserRegistry | null;
  /**
   * The user's permissions at the browser's address, or null without an authorizer. The web UI checks ACLs itself,
   * because brokers see only this node's address and reads from `image` bypass them.
   */
  readonly permissions: Permissions | null;
}

export function may({ permissions }: Pick<RequestContext, "permissions">, need: Need, name?: string): boolean {
  return permissions?.has(need, name) ?? true;
}

/** Throws Refusal. */
export function requirePermission({ permissions }: RequestContext, need: Need, name?: string): void {
  if (permissions === null || permissions.allow(need, name)) return;
  const permission = name === undefined ? needText(need) : `${needText(need)} ${name}`;
  const what = `${permissions.principal.name} is not authorized to do this, which needs ${permission}`;
  throw new Refusal("forbidden", `${what}: see \`millrace acls\``);
}

/** Throws Refusal. Checks permissions first, so an unauthorized user cannot tell whether the topic exists. */
export function topicFor(context: RequestContext, need: Need, name: string, partition?: number | null): TopicImage {
  requirePermission(context, need, name);
  const topic = context.image.topic(name);
  if (topic === undefined) throw new Refusal("missing", `there is no topic ${name}`);
  const { length } = topic.partitions;
  if ((partition ?? 0) < length) return topic;
  throw new Refusal("missing", `${name} has ${length} partitions, numbered from 0`);
}

/** A `catch` handler that keeps one unreachable or failing broker from failing the whole view. */
export function unheard(error: unknown): null {
  if (error instanceof ConnectionLost || error instanceof KafkaError) return null;
  throw error;
}
