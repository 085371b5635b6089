/**
 * Ack leases in the metadata. A leader may acknowledge `acks=1` writes to a topic before its followers have them only
 * while it holds that topic's lease, and the controller takes no partition from a leaseholder before its session ends.
 *
 * They are stored as configs of a broker ID that cannot exist. Apache Kafka and earlier releases replay those and
 * ignore them, and no config request can read or change them.
 */
import type { Uuid } from "../../core/base/uuid.ts";
import { configRecord } from "./configs/topic_configs.ts";
import { ConfigResourceType } from "./image.ts";
import type { BrokerImage, ConfigResourceImage, FeatureRange, MetadataImage } from "./image.ts";
import type { MetadataRecord } from "./records.ts";

/** All leases that one broker process asks for. */
export interface LeaseRequest {
  /** Rises with each change, so that a heartbeat that arrives late cannot end a newer lease. */
  readonly version: number;
  readonly topicIds: readonly Uuid[];
}

export interface Lease {
  readonly brokerId: number;
  readonly topicId: Uuid;
}

/** Registered by a broker that asks for leases. Any other, such as Kafka's, may acknowledge early at any time. */
export const LEASE_FEATURE: FeatureRange = {
  name: "millrace.ack.leases",
  minSupportedVersion: 0,
  maxSupportedVersion: 0,
};

export function takesLeases({ features }: BrokerImage): boolean {
  return features.some(({ name }) => name === LEASE_FEATURE.name);
}

/** Beside one entry for each topic ID. A broker without leases has no entries at all. */
const EPOCH_ENTRY = "broker.epoch";
const VERSION_ENTRY = "version";

/** Kafka's controllers parse the name as an integer. */
function resourceOf(brokerId: number): string {
  return String(-1 - brokerId);
}

function entriesOf(image: MetadataImage, brokerId: number): ReadonlyMap<string, string> {
  return image.configs(ConfigResourceType.BROKER, resourceOf(brokerId));
}

export function isLeaseResource({ name, type }: ConfigResourceImage): boolean {
  return type === ConfigResourceType.BROKER && name.startsWith("-");
}

/** The broker epoch of the process that holds or last held this lease, or null. */
export function leaseEpoch(image: MetadataImage, { brokerId, topicId }: Lease): number | null {
  const entries = entriesOf(image, brokerId);
  return entries.has(topicId) ? Number(entries.get(EPOCH_ENTRY)) : null;
}

/** Whether the broker's registered process holds the lease. */
export function isHeld(image: MetadataImage, lease: Lease): boolean {
  return leaseEpoch(image, lease) === image.brokers.get(lease.brokerId)?.epoch;
}

/** The version of this process's request that the metadata has, or -1. */
export function grantedVersion(image: MetadataImage, brokerId: number, brokerEpoch: number): number {
  const entries = entriesOf(image, brokerId);
  return entries.get(EPOCH_ENTRY) === String(brokerEpoch) ? Number(entries.get(VERSION_ENTRY)) : -1;
}

/** Whether the metadata is as new as the request. */
export function isRecorded(image: MetadataImage, brokerId: number, epoch: number, request: LeaseRequest): boolean {
  if (request.topicIds.length === 0 && entriesOf(image, brokerId).size === 0) return true;
  return grantedVersion(image, brokerId, epoch) >= request.version;
}

/** They must be written as one atomic step. */
export function leaseRecords(
  image: MetadataImage,
  brokerId: number,
  brokerEpoch: number,
  { topicIds, version }: LeaseRequest,
): MetadataRecord[] {
  const wanted = new Map<string, string>(topicIds.map((topicId) => [topicId, "held"]));
  if (wanted.size > 0) wanted.set(EPOCH_ENTRY, String(brokerEpoch)).set(VERSION_ENTRY, String(version));
  const stored = entriesOf(image, brokerId);
  return [...new Set([...stored.keys(), ...wanted.keys()])]
    .filter((name) => stored.get(name) !== wanted.get(name))
    .map((name) => configRecord(ConfigResourceType.BROKER, resourceOf(brokerId), name, wanted.get(name) ?? null));
}
