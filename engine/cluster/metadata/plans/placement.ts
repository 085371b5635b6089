import { assert } from "../../../core/base/assert.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { CORDON_CONFIG, cordonsBroker } from "../../../core/config/rebalance_config.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { LeaderEpoch } from "../../../core/model/offsets.ts";
import type { BrokerImage, MetadataImage, PartitionImage } from "../image.ts";
import { ConfigResourceType } from "../image.ts";
import type { PartitionBudget } from "./partition_budget.ts";
import { Refusal } from "./plan.ts";
import type { PlanContext } from "./plan.ts";
import { ReplicaPlacer } from "./replica_placer.ts";
import { machineOf } from "./machines.ts";

/** The log directory of a replica whose broker has several and has not chosen yet (KIP-858). */
const UNASSIGNED_DIRECTORY = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;

/** Why a controller, Kafka's or ours, refuses a replica on a broker. No error code tells this reason from others. */
export const CORDONED = "all its log directories are cordoned";

/** Registered, not fenced, not going down: may lead and be in sync. */
export function isActive(broker: BrokerImage | undefined): broker is BrokerImage {
  return broker !== undefined && !broker.fenced && !broker.inControlledShutdown;
}

/**
 * Where the replicas of new partitions go when the request leaves that to us. Full brokers are avoided unless that
 * would put a partition on fewer racks or machines; the budget then refuses it.
 */
export function placeReplicas(
  { below, image }: PlanContext,
  budget: PartitionBudget,
  { count, factor }: { readonly count: number; readonly factor: number },
): number[][] {
  const all = [...image.brokers.values()].filter((broker) => takesReplicas(image, broker));
  const room = new Map(all.map(({ id }) => [id, budget.roomOn(id)]));
  const newPlacer = (): ReplicaPlacer => {
    const withRoom = all.filter(({ id }) => room.get(id)! > 0);
    const isEnough =
      withRoom.length === all.length || (withRoom.some(isActive) && spreadsAsWell(withRoom, all, factor));
    const brokers = isEnough ? withRoom : all;
    const usable = brokers.map((one) => ({
      id: one.id,
      rack: one.rack,
      machine: machineOf(one),
      isFenced: one.fenced,
    }));
    return new ReplicaPlacer(usable, below);
  };
  let placer = newPlacer();
  return Array.from({ length: count }, () => {
    const replicas = placer.place(factor);
    for (const id of replicas) room.set(id, room.get(id)! - 1);
    if (replicas.some((id) => room.get(id) === 0)) placer = newPlacer();
    return replicas;
  });
}

function spreadsAsWell(some: readonly BrokerImage[], all: readonly BrokerImage[], factor: number): boolean {
  const units: ((broker: BrokerImage) => unknown)[] = [({ id }) => id, ({ rack }) => rack, machineOf];
  return units.every((unitOf) => new Set(some.map(unitOf)).size >= Math.min(factor, new Set(all.map(unitOf)).size));
}

/** One that has finished its stop is a last resort, as any fenced one: topics are made during restarts. */
function takesReplicas(image: MetadataImage, broker: BrokerImage): boolean {
  return !isCordoned(image, broker) && (broker.fenced || !broker.inControlledShutdown);
}

/** The config holds across a broker's restart and at every metadata.version, which its heartbeats' report does not. */
export function isCordoned(image: MetadataImage, { cordonedLogDirs, id, logDirs }: BrokerImage): boolean {
  if (hasCordonConfig(image, id)) return true;
  return logDirs.length > 0 && logDirs.every((directory) => cordonedLogDirs?.includes(directory) === true);
}

export function hasCordonConfig(image: MetadataImage, brokerId: number): boolean {
  return cordonsBroker(CORDON_CONFIG, image.configs(ConfigResourceType.BROKER, String(brokerId)).get(CORDON_CONFIG));
}

/**
 * Throws Refusal INVALID_REPLICA_ASSIGNMENT unless these replicas can be a partition's. A cordoned broker may keep one
 * of the `current` replicas, or the partition's other replicas could not be moved.
 */
export function checkAssignment(
  image: MetadataImage,
  replicas: readonly number[],
  replicationFactor: number | null,
  current: readonly number[] = [],
): void {
  const refuse = (what: string): never => {
    const text = `The manual partition assignment includes ${what}`;
    throw new Refusal(ErrorCode.INVALID_REPLICA_ASSIGNMENT, text);
  };
  if (replicas.length === 0) refuse("an empty replica list.");
  const sorted = [...replicas].sort((one, other) => one - other);
  for (const [index, id] of sorted.entries()) {
    if (!image.brokers.has(id)) refuse(`broker ${id}, but no such broker is registered.`);
    if (!current.includes(id) && isCordoned(image, image.brokers.get(id)!)) refuse(`broker ${id}, but ${CORDONED}.`);
    if (index > 0 && sorted[index - 1] === id) refuse(`the broker ${id} more than once.`);
  }
  if (replicationFactor !== null && replicas.length !== replicationFactor) {
    refuse(
      `a partition with ${replicas.length} replica(s), but this is not consistent with previous ` +
        `partitions, which have ${replicationFactor} replica(s).`,
    );
  }
}

/** At least one replica of an assignment must be able to lead at once. */
export function checkSomeActive(
  image: MetadataImage,
  partition: number,
  brokerIds: readonly number[],
): void {
  if (brokerIds.some((id) => isActive(image.brokers.get(id)))) return;
  throw new Refusal(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    `All brokers specified in the manual partition assignment for partition ${partition} ` +
      "are fenced or in controlled shutdown.",
  );
}

/** A partition on these replicas, led by the first active one. At least one of them must be active. */
export function newPartition(image: MetadataImage, replicas: readonly number[]): PartitionImage {
  const isr = replicas.filter((id) => isActive(image.brokers.get(id)));
  assert(isr.length > 0, "a new partition needs an active replica");
  return {
    replicas,
    directories: replicas.map((id) => directoryFor(image.brokers.get(id))),
    isr,
    removingReplicas: [],
    addingReplicas: [],
    leader: isr[0]!,
    leaderRecoveryState: 0,
    leaderEpoch: 0 as LeaderEpoch,
    partitionEpoch: 0,
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
  };
}

/** True while replicas come or go. */
export function isReassigning({ addingReplicas, removingReplicas }: PartitionImage): boolean {
  return addingReplicas.length + removingReplicas.length > 0;
}

/** The broker's only directory; the broker decides when it has several. */
function directoryFor(broker: BrokerImage | undefined): Uuid {
  const directories = broker?.logDirs ?? [];
  return directories.length === 1 ? directories[0]! : UNASSIGNED_DIRECTORY;
}
