import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../core/wire/api/44_incremental_alter_configs.ts";
import { CONFIG_RESOURCES } from "../configs/config_entities.ts";
import type { PartitionName } from "./reassignment_file.ts";

/** A moving partition: `destinations` replicate its records from `sources`. */
export interface Move extends PartitionName {
  readonly sources: readonly number[];
  readonly destinations: readonly number[];
}

/** New config values by name. Null deletes the override. */
type Changes = Readonly<Record<string, string | null>>;

const SET = 0;
const DELETE = 1;
const LEADER_RATE = "leader.replication.throttled.rate";
const FOLLOWER_RATE = "follower.replication.throttled.rate";
const MOVE_RATE = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADER_REPLICAS = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS = "follower.replication.throttled.replicas";

/** Limits these moves to `rate` bytes per second. Returns the brokers skipped because they are not in service. */
export async function throttleMoves(
  cluster: Cluster,
  moves: readonly Move[],
  rate: number,
  inService: readonly number[],
): Promise<number[]> {
  for (const [topic, some] of Map.groupBy(moves, (move) => move.topic)) {
    await alter(cluster, "topics", topic, throttledReplicas(some));
  }
  const brokers = new Set(moves.flatMap(({ destinations, sources }) => [...sources, ...destinations]));
  for (const broker of inService.filter((id) => brokers.has(id))) {
    await alter(cluster, "brokers", broker, { [LEADER_RATE]: String(rate), [FOLLOWER_RATE]: String(rate) });
  }
  return [...brokers].filter((id) => !inService.includes(id));
}

/** Returns the topic configs that mark these replicas as throttled, in the form PARTITION:BROKER,... */
export function throttledReplicas(moves: readonly Move[]): Changes {
  const list = (brokersOf: (move: Move) => readonly number[]) =>
    moves.flatMap((move) => brokersOf(move).map((broker) => `${move.partition}:${broker}`)).join(",");
  return {
    [LEADER_REPLICAS]: list(({ sources }) => sources),
    [FOLLOWER_REPLICAS]: list(({ destinations }) => destinations),
  };
}

/** Limits moves between the log directories of each broker to `rate` bytes per second. */
export async function throttleDirectories(cluster: Cluster, brokers: ReadonlySet<number>, rate: number): Promise<void> {
  for (const broker of brokers) await alter(cluster, "brokers", broker, { [MOVE_RATE]: String(rate) });
}

/** The brokers in `movingDirectories` keep their throttle for moves between log directories. */
export async function clearBrokerThrottles(
  cluster: Cluster,
  brokers: readonly number[],
  movingDirectories: readonly number[],
): Promise<void> {
  for (const broker of brokers) {
    const move = movingDirectories.includes(broker) ? {} : { [MOVE_RATE]: null };
    await alter(cluster, "brokers", broker, { [LEADER_RATE]: null, [FOLLOWER_RATE]: null, ...move });
  }
}

export async function clearTopicThrottles(cluster: Cluster, topics: readonly string[]): Promise<void> {
  const changes = { [LEADER_REPLICAS]: null, [FOLLOWER_REPLICAS]: null };
  for (const topic of topics) await alter(cluster, "topics", topic, changes);
}

/** Sends a broker config change to that broker, because a broker alters only its own configs. */
async function alter(
  cluster: Cluster,
  type: "topics" | "brokers",
  name: string | number,
  changes: Changes,
): Promise<void> {
  const call = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
  const request = {
    resources: [
      {
        resourceType: CONFIG_RESOURCES.get(type)!,
        resourceName: String(name),
        configs: Object.entries(changes).map(([key, value]) => ({
          name: key,
          configOperation: value === null ? DELETE : SET,
          value,
        })),
      },
    ],
    validateOnly: false,
  };
  const response =
    typeof name === "number"
      ? await (await cluster.broker(name)).call(call, request)
      : await cluster.any(call, request);
  for (const { errorCode, errorMessage } of response.responses) {
    refuseError(errorCode, `the throttle of ${type.slice(0, -1)} ${name}`, errorMessage);
  }
}
