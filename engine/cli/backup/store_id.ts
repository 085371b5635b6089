import type { Cluster } from "../../cluster/client/cluster.ts";
import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { describeClusterRequest, describeClusterResponse } from "../../core/wire/api/60_describe_cluster.ts";
import { pause } from "../../io/clock.ts";

const DESCRIBE_CLUSTER = { request: describeClusterRequest, response: describeClusterResponse };
const POLL_MS = 100;
/** A cluster claims an ID within seconds of getting its first tiered topic. */
const CLAIM_MS_MAX = 30_000;

/** Waits once for a cluster's store ID, which unlike its cluster ID is random. */
export class StoreIdLookup {
  readonly #cluster: Cluster;
  #found: Uuid | null | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Null: the cluster may not write to its store, or runs an earlier release. Rejects with KafkaError. */
  async find(): Promise<Uuid | null> {
    for (let waitedMs = 0; this.#found === undefined; waitedMs += POLL_MS) {
      const { storeId } = await this.#cluster.any(DESCRIBE_CLUSTER, { includeClusterAuthorizedOperations: false });
      if (storeId !== ZERO_UUID) this.#found = storeId;
      else if (waitedMs >= CLAIM_MS_MAX) this.#found = null;
      else await pause(POLL_MS);
    }
    return this.#found;
  }
}
