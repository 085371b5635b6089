import type { Store } from "../cluster/store/store.ts";
import { KafkaError } from "../core/model/errors.ts";
import { SCHEMAS_TOPIC } from "../core/model/topic_name.ts";
import { ignore, within } from "../io/async/wait.ts";
import type { Cancel } from "../io/clock.ts";
import type { RegistryCaller, RegistryRequest, RegistryResponse } from "../server/kafka/registry_service.ts";
import type { RegistryPermissions } from "./api/permissions.ts";
import { confirmIsr } from "./confirm_leader.ts";
import { forward } from "./forward.ts";
import { ReplicaCopy, needsLeader } from "./replica_copy.ts";
import type { CopyParts, Standing } from "./replica_copy.ts";
import { topicProblem } from "./schemas_topic.ts";

export interface FallbackParts extends Omit<CopyParts, "partition" | "clusterId"> {
  readonly store: Store;
  readonly permissionsOf: (caller: RegistryCaller | null) => Promise<RegistryPermissions>;
  /** This node leads, and has committed all that earlier leaders wrote. */
  readonly isLeading: () => boolean;
}

/** A healthy leader responds much sooner. */
const LEADER_WAIT_MS = 250;
const REPLICA_WAIT_MS = 1_000;
const UNUSED_COPY_MS = 60_000;

/**
 * ReadFallback: serves a request from a replica of `_schemas` if the leader is slow, gone or unable to commit. It uses
 * this node's replica, or else another broker's. A healthy cluster builds no copy.
 *
 * Owner: the Registry. Errors: KafkaError.
 */
export class ReadFallback {
  readonly #parts: FallbackParts;
  #copy: ReplicaCopy | null = null;
  #keepCopy: Cancel = ignore;
  /** While the leader owes a late response, other requests try the replica first. */
  #overdue: Promise<unknown> | null = null;
  /** The highest high watermark that a leader has shown to this node's clients. */
  #seenOffset = 0;
  #lastReplica = -1;

  constructor(parts: FallbackParts) {
    this.#parts = parts;
  }

  async respond(
    request: RegistryRequest,
    caller: RegistryCaller | null,
    askLeader: () => Promise<RegistryResponse>,
  ): Promise<RegistryResponse> {
    // A POST is a lookup, or a registration that may find its schema.
    const mayBeRead = request.method !== "PUT" && request.method !== "DELETE";
    const early = mayBeRead && this.#overdue !== null ? await this.#fromReplica(request, caller) : undefined;
    if (early !== undefined) return early;
    const asked = askLeader().then((response) => {
      this.#seenOffset = Math.max(this.#seenOffset, response.highWatermark ?? 0);
      this.#overdue = null;
      return response;
    });
    if (!mayBeRead) return asked;
    const settled = asked.catch(() => undefined);
    const prompt = await within(this.#parts.clock, LEADER_WAIT_MS, settled);
    if (prompt !== undefined) return prompt;
    this.#overdue ??= settled.then(() => (this.#overdue = null));
    const copied = this.#fromReplica(request, caller);
    return (await Promise.race([settled, copied])) ?? (await copied) ?? asked;
  }

  /** See RegistryService. */
  async respondAsReplica(
    request: RegistryRequest,
    caller: RegistryCaller | null,
    seenOffset: number,
  ): Promise<RegistryResponse> {
    const { isLeading, lifetime, permissionsOf, store } = this.#parts;
    const permissions = await permissionsOf(caller);
    const placed = store.image.topic(SCHEMAS_TOPIC)?.partitions[0];
    if (placed?.replicas.includes(store.nodeId) !== true || topicProblem(store) !== null) needsLeader();
    const partition = store.partitions.find(SCHEMAS_TOPIC, 0) ?? needsLeader();
    if (this.#copy?.isValid !== true)
      this.#copy = new ReplicaCopy({ ...this.#parts, partition, clusterId: store.clusterId });
    this.#keepCopy();
    this.#keepCopy = lifetime.after(UNUSED_COPY_MS, () => (this.#copy = null));
    const isInSync = placed.isr.includes(store.nodeId) && partition.log.stableOffset >= seenOffset;
    const standing: Standing = !isInSync ? "behind" : isLeading() ? "leading" : "in sync";
    return this.#copy.respond(request, permissions, standing, () => confirmIsr(store, lifetime, placed.partitionEpoch));
  }

  /** The topic was created anew or taken over. */
  reset(): void {
    this.#copy = null;
    this.#seenOffset = 0;
  }

  async #fromReplica(request: RegistryRequest, caller: RegistryCaller | null): Promise<RegistryResponse | undefined> {
    const { lifetime, store } = this.#parts;
    const { leader = -1, replicas = [] } = store.image.topic(SCHEMAS_TOPIC)?.partitions[0] ?? {};
    const rank = (id: number): number => (id === this.#lastReplica ? 0 : id === leader ? 2 : 1);
    const live = replicas.filter((id) => store.image.brokers.get(id)?.fenced === false);
    const seenOffset = this.#seenOffset;
    for (const brokerId of replicas.includes(store.nodeId)
      ? [store.nodeId]
      : live.sort((one, other) => rank(one) - rank(other))) {
      try {
        const response = await (brokerId === store.nodeId
          ? this.respondAsReplica(request, caller, seenOffset)
          : forward(store, lifetime, { brokerId, request, caller, seenOffset, waitMs: REPLICA_WAIT_MS }));
        this.#lastReplica = brokerId;
        return response;
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
      }
    }
    return undefined;
  }
}
