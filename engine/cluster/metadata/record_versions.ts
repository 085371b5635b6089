/**
 * metadata.version levels that matter here, and what each allows to be written: a record in a later
 * version than the finalized level would stop an older Kafka of the cluster (KIP-584).
 */

/** 4.4-IV2: the highest level that is understood. */
export const METADATA_VERSION_LATEST = 33;
/** 4.3-IV0: the level of a new directory, which Kafka 4.3 and every earlier release of Millrace can open. */
export const METADATA_VERSION_DEFAULT = 30;
/** 3.3-IV3: what Kafka 4 needs at least. */
export const METADATA_VERSION_MIN = 7;

/** How producers end transactions: with level 2 each end raises their epoch (KIP-890). */
export const TRANSACTION_VERSION_FEATURE = "transaction.version";
export const TRANSACTION_VERSION_LATEST = 2;

/** Which groups there are: with level 1 those of the consumer protocol (KIP-848). */
export const GROUP_VERSION_FEATURE = "group.version";
export const CONSUMER_PROTOCOL_GROUP_VERSION = 1;

/** With level 1 replicas that were in sync may lead without loss, and are remembered (KIP-966). */
export const ELR_FEATURE = "eligible.leader.replicas.version";
export const ELR_VERSION_LATEST = 1;
/** What the lowest metadata.version for it is. */
export const ELR_METADATA_VERSION_MIN = 23;

/** With level 1 there are share groups (KIP-932), and with level 2 their dead-letter queues (KIP-1191). */
export const SHARE_VERSION_FEATURE = "share.version";
export const SHARE_VERSION_LATEST = 2;
export const DEAD_LETTER_SHARE_VERSION = 2;

/** With level 1 there are groups of Kafka Streams' own protocol (KIP-1071). */
export const STREAMS_VERSION_FEATURE = "streams.version";
export const STREAMS_VERSION_LATEST = 1;

/**
 * The features that clients are told of, with the levels that are served. A directory of a later Kafka may
 * have others finalized, which a client that sees them would use.
 */
export const SERVED_FEATURES: ReadonlyMap<string, { readonly min: number; readonly max: number }> =
  new Map([
    ["metadata.version", { min: METADATA_VERSION_MIN, max: METADATA_VERSION_LATEST }],
    [TRANSACTION_VERSION_FEATURE, { min: 0, max: TRANSACTION_VERSION_LATEST }],
    [GROUP_VERSION_FEATURE, { min: 0, max: CONSUMER_PROTOCOL_GROUP_VERSION }],
    [ELR_FEATURE, { min: 0, max: ELR_VERSION_LATEST }],
    [SHARE_VERSION_FEATURE, { min: 0, max: SHARE_VERSION_LATEST }],
    [STREAMS_VERSION_FEATURE, { min: 0, max: STREAMS_VERSION_LATEST }],
  ]);

/** Levels that brought records, or versions of records, which the level before does not know. */
const LEVELS_OF_NEW_RECORDS: ReadonlySet<number> = new Set([7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33]);

/** Whether what `higher` may have written could be unknown to `lower`. */
export function changesMetadata(lower: number, higher: number): boolean {
  for (let level = higher; level > lower; level--) {
    if (LEVELS_OF_NEW_RECORDS.has(level)) return true;
  }
  return false;
}

const VERSION_3_4_IV0 = 8;
const VERSION_3_7_IV0 = 15;
const VERSION_3_7_IV2 = 17;
const VERSION_4_0_IV1 = 23;
const VERSION_4_3_IV0 = 30;
const VERSION_4_4_IV1 = 32;
const VERSION_4_4_IV2 = 33;

export function registerBrokerVersion(metadataVersion: number): number {
  if (metadataVersion >= VERSION_4_3_IV0) return 4;
  if (metadataVersion >= VERSION_3_7_IV2) return 3;
  return metadataVersion >= VERSION_3_4_IV0 ? 2 : 1;
}

export function brokerRegistrationChangeVersion(metadataVersion: number): number {
  if (metadataVersion >= VERSION_4_3_IV0) return 3;
  return metadataVersion >= VERSION_3_7_IV2 ? 2 : 1;
}

/** Of PartitionRecord and PartitionChangeRecord. */
export function partitionVersion(metadataVersion: number): number {
  if (metadataVersion >= VERSION_4_0_IV1) return 2;
  return metadataVersion >= VERSION_3_7_IV2 ? 1 : 0;
}

/** KIP-919: RegisterControllerRecord. */
export function allowsControllerRegistration(metadataVersion: number): boolean {
  return metadataVersion >= VERSION_3_7_IV0;
}

/** KIP-1312: UnregisterControllerRecord. */
export function allowsControllerUnregistration(metadataVersion: number): boolean {
  return metadataVersion >= VERSION_4_4_IV2;
}

/** KIP-1276: the host of an ACL may be a CIDR range. */
export function allowsCidrAcls(metadataVersion: number): boolean {
  return metadataVersion >= VERSION_4_4_IV1;
}

/** KIP-858: brokers register their log directories, and partitions name those of their replicas. */
export function recordsDirectories(metadataVersion: number): boolean {
  return metadataVersion >= VERSION_3_7_IV2;
}
