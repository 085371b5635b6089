import type { Call } from "../client/client.ts";
import { refuseError } from "../client/coordinators.ts";
import { describeLogDirsRequest, describeLogDirsResponse } from "../../core/wire/api/35_describe_log_dirs.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../core/wire/schema.ts";
import { ENDLESS_TURN } from "../../io/async/turn.ts";
import type { Turn } from "../../io/async/turn.ts";
import { keyOf } from "./layout.ts";
import type { BalanceBroker, Move, PartitionName } from "./layout.ts";
import type { VolumeSpace } from "./plan_space.ts";

export interface CurrentPartition extends PartitionName {
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly leader: number;
}

export interface RunningReassignment extends PartitionName {
  /** Both the old and the new replicas. */
  readonly replicas: readonly number[];
  readonly addingReplicas: readonly number[];
  readonly removingReplicas: readonly number[];
}

export interface BrokerConnection {
  call<Q extends Fields, S extends Fields>(call: Call<Q, S>, value: InputOfFields<Q>): Promise<ValueOfFields<S>>;
}

/** What a rebalance needs from a cluster. The command uses the admin API for it, and the controller its metadata. */
export interface BalanceAdmin {
  /** All registered brokers. `isCordoned` may be false for a cordoned broker: `survey` also asks the broker itself. */
  brokers(): Promise<readonly BalanceBroker[]>;
  /** Null selects all topics. Topics that do not exist are omitted. */
  partitions(topics: readonly string[] | null): Promise<readonly CurrentPartition[]>;
  reassignments(): Promise<readonly RunningReassignment[]>;
  /** Asks a broker for the sizes of these replicas, or of all for null. */
  stored(brokerId: number, wanted: readonly PartitionName[] | null): Promise<StoredReplicas>;
  reassign(moves: readonly Move[]): Promise<void>;
  /** Skips partitions whose preferred leader is not available. */
  electPreferred(partitions: readonly PartitionName[]): Promise<void>;
  /** Returns a config's value by topic, "" if it is not set. Topics that do not exist are omitted. */
  topicConfig(name: string, topics: readonly string[]): Promise<ReadonlyMap<string, string>>;
  /** "" deletes the override. */
  setTopicConfig(name: string, values: ReadonlyMap<string, string>): Promise<void>;
  /** The names of the dynamic configs that are set for this broker alone. */
  brokerConfigNames(brokerId: number): Promise<ReadonlySet<string>>;
  /** Null deletes the override. */
  setBrokerConfigs(brokerId: number, values: Readonly<Record<string, string | null>>): Promise<void>;
}

export interface StoredReplicas {
  readonly isCordoned: boolean;
  /** Bytes by `keyOf`. */
  readonly sizes: ReadonlyMap<string, number>;
  /** Of the log directories that take new replicas. Absent: the broker has not responded. */
  readonly volumes?: readonly VolumeSpace[];
}

/** Implements `BalanceAdmin.stored` with DescribeLogDirs. */
export async function storedReplicas(
  broker: BrokerConnection,
  wanted: readonly PartitionName[] | null,
  turn: Turn = ENDLESS_TURN,
): Promise<StoredReplicas> {
  const topics =
    wanted &&
    Array.from(
      Map.groupBy(wanted, ({ topic }) => topic),
      ([topic, some]) => ({ topic, partitions: some.map(({ partition }) => partition) }),
    );
  const { errorCode, results } = await broker.call(
    { request: describeLogDirsRequest, response: describeLogDirsResponse },
    { topics },
  );
  refuseError(errorCode, "the partition sizes");
  const sizes = new Map<string, number>();
  for (const { name: topic, partitions } of results.flatMap((result) => result.topics)) {
    if (turn.isOver) await turn.next();
    for (const { isFutureKey, partitionIndex: partition, partitionSize } of partitions) {
      if (!isFutureKey) sizes.set(keyOf({ topic, partition }), partitionSize);
    }
  }
  const working = results.filter((result) => result.errorCode === 0);
  const volumes = working
    .filter(({ isCordoned, usableBytes }) => !isCordoned && usableBytes >= 0)
    .map(({ totalBytes, usableBytes }) => ({ totalBytes, usableBytes }));
  return { isCordoned: working.length > 0 && working.every(({ isCordoned }) => isCordoned), sizes, volumes };
}
