/** What a broker needs of the schema registry. The node supplies it, so that it loads only when it is used. */
import type { Principal } from "../../core/model/principal.ts";
import type { BatchRefusal } from "../../storage/log/append_result.ts";
import type { Partition } from "../../storage/partition/partition.ts";

/** A request to the REST API. The path and query are not decoded. */
export interface RegistryRequest {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly body: string;
}

export interface RegistryResponse {
  readonly status: number;
  readonly body: string;
  /** Of `_schemas`, if its leader has responded. */
  readonly highWatermark?: number;
  /** A later leader may have changed it: it shows neither a commit nor one fixed version. */
  readonly mayBeOutdated?: boolean;
}

/** An authenticated user, whose ACLs apply. */
export interface RegistryCaller {
  readonly principal: Principal;
  readonly host: string;
}

export interface RegistryService {
  /** Forwards the request if another broker leads `_schemas`. A null caller is the broker itself. Never rejects. */
  respond(request: RegistryRequest, caller: RegistryCaller | null): Promise<RegistryResponse>;
  /** Rejects with a KafkaError if the request may be retried at the leader. */
  respondAsLeader(request: RegistryRequest, caller: RegistryCaller | null): Promise<RegistryResponse>;
  /**
   * Responds from the committed records of this broker's replica. The client may have seen all below `seenOffset`.
   * Rejects with a KafkaError if only the leader can respond.
   */
  respondAsReplica(
    request: RegistryRequest,
    caller: RegistryCaller | null,
    seenOffset: number,
  ): Promise<RegistryResponse>;
  /** Checks the schema ids in a batch, as the topic's config requires. */
  validate(partition: Partition, records: readonly Uint8Array[]): Promise<BatchRefusal | null>;
  /** Creates or takes over `_schemas`, retrying in the background. Resolves after the first attempt. */
  claimTopic(): Promise<void>;
  stop(): void;
}
