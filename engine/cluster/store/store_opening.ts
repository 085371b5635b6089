/** The two ways to open a node's data directories: as a single node, and as a broker of a cluster. */
import type { Uuid } from "../../core/base/uuid.ts";
import { NO_BROKER_EPOCH } from "../../storage/directory/clean_shutdown.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { MetadataLog } from "../metadata/log/metadata_log.ts";
import { slicesOf } from "../metadata/slices.ts";
import { UsageError } from "../../core/model/errors.ts";
import { highestLeaderEpoch } from "./forgotten_epoch.ts";
import { holdAll, makeDirectories } from "./held_directories.ts";
import { hasMetadataFiles, refuseDamage, refuseLost, topicsWithoutMetadata } from "./lost_metadata.ts";
import type { ReplicasAtStart } from "./served_topics.ts";
import { appendStart, checkServable, openIdentity, startRecords } from "./store_start.ts";
import { hasForeignReplica, isCountedOn, isDamagedReplica, keepCrashNotes, lacksCommitted } from "./crash_claim.ts";
import { CrashNotes } from "./crash_notes.ts";
import { WitnessNotes } from "./witness_notes.ts";
import {
  firstMeta,
  identifyDirectories,
  missingDirectories,
  refuseMisplaced,
  refuseNew,
} from "./several_directories.ts";
import type { BrokerDirectories } from "./several_directories.ts";
import { Store } from "./store.ts";
import { OwnMetadata } from "./store_metadata.ts";
import type { Joined, Joining, StoreOptions } from "./store_parts.ts";
import { metadataLogSettings } from "./store_settings.ts";
import { readStoredPartitions } from "./stored_partitions.ts";
import { isUnclean } from "../../storage/log/run_end.ts";

/**
 * Opens a data directory, which is created and formatted if it is missing. Throws DataDirectoryError with one line that
 * says what to do, UsageError, or DiskFault.
 */
export async function openAlone(options: StoreOptions): Promise<Store> {
  const { adopt, clock, config, dir, disk, logger, random } = options;
  makeDirectories(disk, dir);
  let store: Store | null = null;
  const nodeId = config.isSet("node.id") ? config.nodeId : null;
  const expected = { clusterId: null, nodeId, mayAdopt: adopt !== undefined };
  refuseMisplaced(dir, options.others ?? []);
  if (adopt === undefined && disk.isWritable(dir)) refuseLost(dir, topicsWithoutMetadata(disk, dir));
  const held = { ...options, expected, configNow: () => store?.config ?? config };
  const { directory, environment, first, others, places } = holdAll(held);
  let metadata: MetadataLog | null = null;
  let missing: readonly Uuid[] = [];
  let isUnchanged = true;
  try {
    if (adopt !== undefined && others.length + 1 < places.length) {
      throw new UsageError("--adopt would miss the partitions of a data directory that cannot be opened");
    }
    // Only an adoption gets here with a new first directory beside formatted ones.
    const owner = first.meta === null ? firstMeta(others) : null;
    const identity = openIdentity({ directory: first, config, disk, clock, random, owner });
    metadata = MetadataLog.open({
      environment,
      logger,
      dir,
      nodeId: identity.nodeId,
      // Adoption continues despite damage, so recovery must run and truncate it.
      runEnd: adopt === undefined ? (config.isMetadataApart ? directory : first).runEnd : "unknown",
      acceptsLoss: adopt !== undefined,
      settings: metadataLogSettings(config),
      check: (image) => {
        const directoryId = config.isMetadataApart ? null : identity.directoryId; // not registered then
        checkServable(dir, image, { ...identity, directoryId }, places.length > 1);
        missing = missingDirectories(image, identity, dir, others);
        if (adopt === undefined) refuseDamage(disk, directory, image);
      },
    });
    directory.recall(metadata.epoch - 1);
    const directories = identifyDirectories(directory, others, identity, missing, options);
    const records = startRecords({
      metadata,
      directory,
      config: identity.config,
      disk,
      incarnationId: random.uuid(),
      directories,
    });
    const isClusterNew = metadata.image.metadataVersion === 0 && adopt === undefined;
    isUnchanged = false;
    metadata.lead();
    const start = records(metadata.nextOffset);
    if (adopt === undefined) await appendStart(metadata, start);
    else {
      const members = [{ directory: first, disk }, ...others];
      await adopt(start, { ...options, config: identity.config, members, placeOf: directories.placeOf, metadata });
    }
    const own = new OwnMetadata({
      log: metadata,
      nodeId: identity.nodeId,
      clock,
      slices: slicesOf(options.tuning),
      logger,
      random,
      config: () => store!.config,
      placeOf: directories.placeOf,
    });
    const alone = { roles: null, peers: null, isClusterNew };
    const held = { environment, directory, places };
    store = new Store({ options, ...held, metadata: own, ...alone, ...identity });
    return store;
  } catch (error) {
    metadata?.discard();
    directory.abandon(isUnchanged);
    throw error;
  }
}

/**
 * Opens the data directory of a broker in a cluster. `join` registers the broker and resolves when its metadata has
 * caught up with that. Rejects as `openAlone` does, and with what `join` rejects with.
 */
export async function openMember(
  options: StoreOptions & { readonly clusterId: string },
  join: (joining: Joining) => Promise<Joined>,
): Promise<Store> {
  const { clock, clusterId, config, dir, disk, random } = options;
  makeDirectories(disk, dir);
  let store: Store | null = null;
  const expected = { clusterId, nodeId: config.nodeId };
  const held = { ...options, hasPeers: true, expected, configNow: () => store?.config ?? config };
  const { directory, environment, first, others, places } = holdAll(held);
  const isMetadataNew = !hasMetadataFiles(disk, `${dir}/${METADATA_LOG_DIRECTORY}`);
  const members = [{ directory: first, disk }, ...others];
  const notes = new CrashNotes(members);
  const killedEpoch = isUnclean(directory.dataRunEnd) ? notes.read() : NO_BROKER_EPOCH;
  const witnessNotes = new WitnessNotes(members);
  const fsyncedEpoch = isUnclean(directory.dataRunEnd) ? witnessNotes.read() : NO_BROKER_EPOCH;
  const noteEpoch = (epoch: number): void => [notes, witnessNotes].forEach((each) => each.write(epoch));
  try {
    const identity = openIdentity({ directory: first, config, disk, clock, random, clusterId });
    const { directoryId } = identity;
    refuseNew(dir, others);
    // Replicas that a missing directory had are copied from other brokers.
    const directories: BrokerDirectories = {
      ...identifyDirectories(directory, others, identity, [], options),
      failedIds: () => directory.failedIds(),
      places,
    };
    const previousEpoch = Math.max(directory.previousBrokerEpoch, killedEpoch);
    const forgottenEpoch = highestLeaderEpoch(isMetadataNew ? members : []);
    const epochs = { previousEpoch, fsyncedEpoch, forgottenEpoch };
    const joined = await join({ ...epochs, directoryId, directory, environment, directories });
    let retractedEpoch = NO_BROKER_EPOCH;
    const vouchForStop = (epoch: number | undefined) => {
      noteEpoch(NO_BROKER_EPOCH); // from here on the clean-shutdown marker alone decides
      return epoch === retractedEpoch ? NO_BROKER_EPOCH : epoch;
    };
    const parts = { options, environment, directory, places, vouchForStop, isMetadataNew };
    const claimsWhole = previousEpoch !== NO_BROKER_EPOCH;
    const wasKilled = killedEpoch !== NO_BROKER_EPOCH;
    const stored = await readStoredPartitions(directory, clock);
    const claimsFsynced = fsyncedEpoch !== NO_BROKER_EPOCH;
    const hasForeign =
      (claimsWhole || claimsFsynced) && hasForeignReplica(joined.metadata.image, config.nodeId, stored);
    let hasLoss = hasForeign;
    let isWitness = claimsFsynced && !hasForeign;
    const inspect: ReplicasAtStart["inspect"] = (topic, index, log) => {
      hasLoss ||= claimsWhole && isDamagedReplica(directory, topic, index, { log, wasKilled });
      isWitness &&= !lacksCommitted(directory, topic, index, log);
    };
    store = new Store({ ...parts, ...identity, ...joined, atStart: { stored, inspect } });
    await store.followed;
    // A broker that is in no ISR, and no witness anywhere, has nothing to take back.
    hasLoss ||= claimsFsynced && !isWitness && isCountedOn(store.image, config.nodeId);
    if (hasLoss) retractedEpoch = joined.retractCleanShutdown(isWitness);
    keepCrashNotes(store, noteEpoch);
    return store;
  } catch (error) {
    // The first node back after an outage may give up waiting for a quorum: its notes stay valid.
    directory.abandon(false, killedEpoch !== NO_BROKER_EPOCH);
    throw error;
  }
}
