import type { Need, Rights } from "../../server/security/authorizer.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import type { Clock } from "../../io/clock.ts";
import type { MetadataImage, TopicImage } from "../../cluster/metadata/image.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Link } from "./link.ts";
import type { Pulse } from "./pulse.ts";
import { Refusal } from "./refusal.ts";

/** What one call of the browser works with. */
export interface Visit {
  readonly broker: Broker;
  readonly clock: Clock;
  readonly image: MetadataImage;
  readonly link: Link;
  readonly cluster: Cluster;
  readonly pulse: Pulse;
  /**
   * Of the user at the browser's address; null without an authorizer. Brokers see the address of this node,
   * and what is read from `image` passes no broker: so the page asks, too.
   */
  readonly rights: Rights | null;
}

export function may({ rights }: Pick<Visit, "rights">, need: Need, name?: string): boolean {
  return rights?.has(need, name) ?? true;
}

/** Throws Refusal. */
export function demand({ rights }: Visit, need: Need, name?: string): void {
  if (rights === null || rights.allow(need, name)) return;
  const what = `${rights.principal.name} is not authorized to do this with ${name ?? "the cluster"}`;
  throw new Refusal("forbidden", `${what}: see \`millrace acls\``);
}

/** Throws Refusal; without the right, the same whether there is such a topic or not. */
export function topicFor(visit: Visit, need: Need, name: string, partition?: number | null): TopicImage {
  demand(visit, need, name);
  const topic = visit.image.topic(name);
  if (topic === undefined) throw new Refusal("missing", `there is no topic ${name}`);
  const { length } = topic.partitions;
  if ((partition ?? 0) < length) return topic;
  throw new Refusal("missing", `${name} has ${length} partitions, numbered from 0`);
}

/** For `catch`: one broker that is away or refuses must not take the whole view with it. */
export function unheard(error: unknown): null {
  if (error instanceof ConnectionLost || error instanceof KafkaError) return null;
  throw error;
}
