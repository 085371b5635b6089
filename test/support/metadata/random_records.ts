/** Generates random metadata logs with every kind of record. Each record is valid at its position. */
import { EMPTY_IMAGE } from "../../../engine/cluster/metadata/image.ts";
import type { MetadataImage } from "../../../engine/cluster/metadata/image.ts";
import { featureLevelRecord } from "../../../engine/cluster/metadata/image_records.ts";
import { storedAcls } from "../../../engine/cluster/metadata/preserved.ts";
import {
  ELR_FEATURE,
  ELR_METADATA_VERSION_MIN,
  allowsControllerRegistration,
  allowsControllerUnregistration,
  brokerRegistrationChangeVersion,
  partitionVersion,
  registerBrokerVersion,
} from "../../../engine/cluster/metadata/record_versions.ts";
import { decodeMetadataRecord, encodeMetadataRecord } from "../../../engine/cluster/metadata/records.ts";
import type { InputOfRecord, MetadataRecord, RecordKind } from "../../../engine/cluster/metadata/records.ts";
import type { Chance } from "../chance.ts";
import { numberedId, replayed } from "../images.ts";

/** Transaction markers are not applied to an image: they decide whether other records are. */
type ReplayedKind = Exclude<RecordKind, "beginTransaction" | "endTransaction" | "abortTransaction">;
/** A maker returns null if no record of its kind applies to the image. */
type Makers = { readonly [Kind in ReplayedKind]: () => InputOfRecord<Kind> | null };

const IDS = [1, 2, 3, 4];
const NAMES = ["a", "b", "c.d"];
const SCRAM_SINCE = 11;
const TOKENS_SINCE = 14;

function versionOf(kind: RecordKind, level: number): number {
  if (kind === "partition" || kind === "partitionChange") return partitionVersion(level);
  if (kind === "registerBroker") return registerBrokerVersion(level);
  return kind === "brokerRegistrationChange" ? brokerRegistrationChangeVersion(level) : 0;
}

function makersFor(image: MetadataImage, { below, is, one }: Chance): Makers {
  const level = image.metadataVersion;
  const someOf = (ids: readonly number[]): number[] => ids.filter(() => is(0.5));
  const newId = () => numberedId(below(1e9));
  const maybe = <Value>(value: Value): Value | null => (is(0.5) ? value : null);
  const topic = one([...image.topics()]);
  const broker = one([...image.brokers.values()]);
  const acl = one([...storedAcls(image)]);
  const name = one(NAMES);
  const index = below(topic?.partitions.length ?? 0);
  const replicas = [...someOf(IDS), 5];
  const hasDirectories = partitionVersion(level) >= 1;
  const hasElr = partitionVersion(level) >= 2;
  const endPoints = ["ONE", "TWO"].map((listener) => ({
    name: listener,
    host: name,
    port: below(65_536),
    securityProtocol: below(4),
  }));
  const features = [{ name: "metadata.version", minSupportedVersion: 7, maxSupportedVersion: 30 }];
  const bytes = (): Uint8Array => Uint8Array.from(IDS, () => below(256));
  const ofBroker = broker === undefined ? null : { brokerId: broker.id, brokerEpoch: broker.epoch };
  const fencing = () => (broker === undefined ? null : { id: broker.id, epoch: broker.epoch });
  return {
    topic: () => (image.topic(name) === undefined ? { name, topicId: newId() } : null),
    removeTopic: () => (topic !== undefined && is(0.2) ? { topicId: topic.id } : null),
    partition: () =>
      topic === undefined
        ? null
        : {
            topicId: topic.id,
            partitionId: below(topic.partitions.length + 1),
            replicas,
            isr: someOf(replicas),
            removingReplicas: someOf(replicas),
            addingReplicas: someOf(replicas),
            leader: one([-1, ...replicas]),
            leaderRecoveryState: below(2),
            leaderEpoch: below(9),
            partitionEpoch: below(9),
            directories: hasDirectories ? replicas.map(newId) : [],
            ...(hasElr && { eligibleLeaderReplicas: maybe(someOf(IDS)), lastKnownElr: maybe(someOf(IDS)) }),
          },
    partitionChange: () =>
      topic?.partitions[index] === undefined
        ? null
        : {
            topicId: topic.id,
            partitionId: index,
            isr: maybe(someOf(IDS)),
            leader: one([-2, -2, -1, ...IDS]),
            removingReplicas: maybe(someOf(IDS)),
            addingReplicas: maybe(someOf(IDS)),
            leaderRecoveryState: below(3) - 1,
            ...(hasDirectories && is(0.3) && { replicas, directories: replicas.map(newId) }),
            ...(hasElr && { eligibleLeaderReplicas: maybe(someOf(IDS)), lastKnownElr: maybe(someOf(IDS)) }),
          },
    clearElr: () => (hasElr ? { topicName: maybe(topic?.name) ?? "" } : null),
    config: () => ({
      ...(topic !== undefined && is(0.6)
        ? { resourceType: 2, resourceName: topic.name }
        : { resourceType: one([4, 16, 32]), resourceName: one(["", "1"]) }),
      name: one(["min.insync.replicas", "retention.ms"]),
      value: maybe(String(below(9))),
    }),
    featureLevel: () => ({
      name: one(["group.version", "kraft.version", "transaction.version"]),
      featureLevel: below(2),
    }),
    producerIds: () => ofBroker && { ...ofBroker, nextProducerId: image.nextProducerId + 1_000 },
    registerBroker: () => ({
      brokerId: one(IDS),
      incarnationId: newId(),
      brokerEpoch: image.position.offset,
      endPoints,
      features,
      rack: maybe(name),
      fenced: is(0.5),
      inControlledShutdown: is(0.2),
      isMigratingZkBroker: registerBrokerVersion(level) >= 2 && is(0.2),
      logDirs: hasDirectories ? [newId(), newId()] : [],
      cordonedLogDirs: registerBrokerVersion(level) >= 4 ? maybe(someOf(IDS).map(numberedId)) : null,
    }),
    unregisterBroker: () => ofBroker,
    fenceBroker: fencing,
    unfenceBroker: fencing,
    brokerRegistrationChange: () =>
      ofBroker && {
        ...ofBroker,
        fenced: below(3) - 1,
        inControlledShutdown: below(2),
        logDirs: hasDirectories ? someOf([1]).map(newId) : [],
        cordonedLogDirs: brokerRegistrationChangeVersion(level) >= 3 ? maybe(someOf(IDS).map(numberedId)) : null,
      },
    registerController: () =>
      allowsControllerRegistration(level)
        ? { controllerId: one(IDS), incarnationId: newId(), zkMigrationReady: is(0.5), endPoints, features }
        : null,
    unregisterController: () => {
      const [controllerId] = image.controllers.keys();
      return allowsControllerUnregistration(level) && controllerId !== undefined ? { controllerId } : null;
    },
    accessControlEntry: () => ({
      id: newId(),
      resourceType: 2 + below(4),
      resourceName: name,
      patternType: 3 + below(2),
      principal: `User:${name}`,
      host: "*",
      operation: 2 + below(9),
      permissionType: 2 + below(2),
    }),
    removeAccessControlEntry: () => (acl === undefined ? null : { id: acl.id }),
    clientQuota: () => ({
      entity: one([["user"], ["client-id"], ["user", "client-id"], ["client-id", "user"]]).map((entityType) => ({
        entityType,
        entityName: maybe("a"),
      })),
      key: one(["producer_byte_rate", "consumer_byte_rate"]),
      value: below(99),
      remove: is(0.4),
    }),
    userScramCredential: () =>
      level < SCRAM_SINCE
        ? null
        : { name, mechanism: 1 + below(2), salt: bytes(), storedKey: bytes(), serverKey: bytes(), iterations: 4_096 },
    removeUserScramCredential: () => (level < SCRAM_SINCE ? null : { name, mechanism: 1 + below(2) }),
    delegationToken: () =>
      level < TOKENS_SINCE
        ? null
        : {
            tokenId: name,
            owner: "User:a",
            requester: "User:b",
            renewers: someOf(IDS).map((id) => `User:${id}`),
            issueTimestamp: below(9),
            maxTimestamp: below(9),
            expirationTimestamp: below(9),
          },
    removeDelegationToken: () => (level < TOKENS_SINCE ? null : { tokenId: name }),
    zkMigrationState: () => ({ zkMigrationState: 0 }),
    noOp: () => ({}),
  };
}

/** `level` is the log's metadata.version. */
export function randomLog(chance: Chance, level: number, length: number): MetadataRecord[] {
  const log = [featureLevelRecord("metadata.version", level)];
  if (level >= ELR_METADATA_VERSION_MIN) log.push(featureLevelRecord(ELR_FEATURE, 1));
  for (let image = replayed(EMPTY_IMAGE, log); log.length < length;) {
    const makers = makersFor(image, chance);
    const kind = chance.one([
      ...(Object.keys(makers) as ReplayedKind[]),
      "partition",
      "partitionChange",
      "partitionChange",
    ] as const);
    const value = makers[kind]();
    if (value === null) continue;
    // The round trip fills in the defaults.
    const record = decodeMetadataRecord(
      encodeMetadataRecord({ kind, version: versionOf(kind, level), value } as MetadataRecord),
    );
    log.push(record);
    image = replayed(image, [record]);
  }
  return log;
}
