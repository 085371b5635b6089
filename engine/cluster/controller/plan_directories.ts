import type { Uuid } from "../../core/base/uuid.ts";
import { hasCordonConfig } from "../metadata/plans/placement.ts";
import type { BrokerImage, MetadataImage, PartitionImage } from "../metadata/image.ts";
import { isReassigning } from "../metadata/plans/placement.ts";
import { stepOf } from "../metadata/plans/plan.ts";
import type { Steps } from "../metadata/plans/plan.ts";
import { brokerRegistrationChangeVersion, recordsDirectories } from "../metadata/record_versions.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { ClusterView } from "./cluster_view.ts";
import { LOST_DIRECTORY, isUndecidedDirectory } from "./directories.ts";
import { NO_LEADER } from "./election.ts";
import { fenceBrokers } from "./membership.ts";
import { PartitionDrafts } from "./partition_drafts.ts";
import { changes } from "./partition_search.ts";
import { withoutReplicas } from "../metadata/last_known.ts";

/** A replica and the log directory that holds it (KIP-858). */
export interface PlacedReplica {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly directoryId: Uuid;
}

/**
 * Plans AssignReplicasToDirs (73). A replica assigned to a failed directory leaves the ISR. The results are in
 * the order of the replicas. Throws KafkaError if metadata.version cannot record directories.
 */
export function planDirectories(
  view: ClusterView,
  brokerId: number,
  replicas: readonly PlacedReplica[],
): Steps<ErrorCode> {
  if (!recordsDirectories(view.image.metadataVersion)) {
    throw new KafkaError(ErrorCode.UNSUPPORTED_VERSION, "directories need metadata.version 3.7-IV2 or later");
  }
  const drafts = new PartitionDrafts(view.image);
  const online = view.broker(brokerId)!.logDirs;
  return drafts.steps(replicas, ({ directoryId, partitionIndex, topicId }) => {
    const topic = view.image.topicById(topicId);
    if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
    const partition = drafts.find(topic, partitionIndex);
    if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    if (!partition.replicas.includes(brokerId)) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    const directories = new Map([[brokerId, directoryId]]);
    // The other replicas would truncate their logs to that of a last leader which starts empty.
    const isEmptied = partition.replicas.length > 1 && hasLostDirectory(partition, brokerId, online);
    const lastKnownElr = withoutReplicas(partition.lastKnownElr, (id) => id === brokerId && isEmptied);
    drafts.change(view, topic, partitionIndex, { directories, lastKnownElr });
    // A broker that registered before metadata.version 3.7-IV2 has named no directories.
    if (directoryId === LOST_DIRECTORY || (online.length > 0 && !online.includes(directoryId))) {
      const isr = drafts.find(topic, partitionIndex)!.isr.filter((id) => id !== brokerId);
      drafts.change(view, topic, partitionIndex, { isr });
    } else if (partition.leader === NO_LEADER || isReassigning(partition)) {
      // The change above checked the replica's old directory, which may be that of a replaced disk.
      drafts.change(view, topic, partitionIndex, {});
    }
    return ErrorCode.NONE;
  });
}

function hasLostDirectory(partition: PartitionImage, brokerId: number, online: readonly Uuid[]): boolean {
  const directory = partition.directories[partition.replicas.indexOf(brokerId)]!;
  return online.length > 0 && !isUndecidedDirectory(directory) && !online.includes(directory);
}

/** The first record version with cordoned directories. */
const CORDONS_SINCE = 3;

/** What a broker's heartbeat reports, because Apache Kafka's controllers do not read the config. Null: nothing. */
export function cordonReport(image: MetadataImage, brokerId: number): readonly Uuid[] | null {
  const broker = image.brokers.get(brokerId);
  if (broker === undefined || brokerRegistrationChangeVersion(image.metadataVersion) < CORDONS_SINCE) return null;
  if (hasCordonConfig(image, brokerId)) return broker.logDirs;
  return (broker.cordonedLogDirs ?? []).length > 0 ? [] : null;
}

/** KIP-1066. A broker repeats them in every heartbeat. */
export function cordonDirectories(
  metadataVersion: number,
  { cordonedLogDirs: before, epoch: brokerEpoch, id: brokerId }: BrokerImage,
  cordoned: readonly Uuid[],
): readonly MetadataRecord[] {
  const version = brokerRegistrationChangeVersion(metadataVersion);
  if (version < CORDONS_SINCE || new Set(before).symmetricDifference(new Set(cordoned)).size === 0) return [];
  const same = { brokerId, brokerEpoch, fenced: 0, inControlledShutdown: 0, logDirs: [] };
  return [{ kind: "brokerRegistrationChange", version, value: { ...same, cordonedLogDirs: [...cordoned] } }];
}

/**
 * Moves leadership of the partitions in a broker's failed directories to other brokers. The directories are dropped
 * last: until then, the broker's next heartbeat repeats the change.
 */
export function* loseDirectories(view: ClusterView, broker: BrokerImage, failed: readonly Uuid[]): Steps {
  const logDirs = broker.logDirs.filter((directory) => !failed.includes(directory));
  if (logDirs.length === broker.logDirs.length) return;
  if (logDirs.length === 0) return yield* broker.fenced ? [] : fenceBrokers(view, [broker.id]);
  const isLost = ({ directories, isr, replicas }: PartitionImage) =>
    isr.includes(broker.id) && failed.includes(directories[replicas.indexOf(broker.id)]!);
  yield* changes(view.with({ ...broker, logDirs }), isLost, ({ isr }) => ({
    isr: isr.filter((id) => id !== broker.id),
  }));
  yield stepOf({
    kind: "brokerRegistrationChange",
    version: brokerRegistrationChangeVersion(view.image.metadataVersion),
    value: {
      brokerId: broker.id,
      brokerEpoch: broker.epoch,
      fenced: 0,
      inControlledShutdown: 0,
      logDirs,
      cordonedLogDirs: null,
    },
  });
}
