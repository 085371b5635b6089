import type { keyLookupRequest, keyLookupResponse } from "../../core/wire/api/1004_key_lookup.ts";
import type { databaseWriteRequest, databaseWriteResponse } from "../../core/wire/api/1005_database_write.ts";
import type {
  maintainPartitionRequest,
  maintainPartitionResponse,
} from "../../core/wire/api/1006_maintain_partition.ts";
import type { InputOf, ValueOf } from "../../core/wire/schema.ts";
import type { Erasures } from "../../storage/erasure/erasures.ts";
import type { Partition } from "../../storage/partition/partition.ts";

type Handler<Request, Response, Call> = (
  request: ValueOf<Request>,
  call: Call,
) => Promise<Omit<InputOf<Response>, "throttleTimeMs">>;

/** What the library's `connect` needs beyond Kafka's protocol. The handlers check their own permissions. */
export interface DatabaseService<Call> {
  readonly lookUp: Handler<typeof keyLookupRequest, typeof keyLookupResponse, Call>;
  readonly write: Handler<typeof databaseWriteRequest, typeof databaseWriteResponse, Call>;
  readonly maintain: Handler<typeof maintainPartitionRequest, typeof maintainPartitionResponse, Call>;
  /** For job queues: how many keys begin with an ASCII prefix. It takes turns, and rejects with KafkaError. */
  countKeys(partition: Partition, prefix: string): Promise<number>;
  /** Those that this replica has not purged. Rejects with KafkaError, also while its key index is being built. */
  pendingErasures(partition: Partition): Promise<Erasures>;
  /** Ends the waits of requests. */
  stop(): void;
  /** After the last response. */
  close(): Promise<void>;
}
