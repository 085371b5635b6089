import { assert } from "../../../core/base/assert.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Disk } from "../../../io/disk.ts";
import type { Random } from "../../../io/random.ts";
import { CLEANER_FILE, OffsetCheckpoint, formatOffsetCheckpoint } from "../../../storage/log/checkpoint_file.ts";
import { METADATA_LOG_DIRECTORY } from "../../../storage/log/directory_names.ts";
import type { MetaProperties } from "../../../storage/directory/meta_properties.ts";
import {
  META_PROPERTIES_FILE,
  formatMetaProperties,
  isReservedDirectoryId,
  parseMetaProperties,
} from "../../../storage/directory/meta_properties.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { scans } from "../../../io/scans.ts";
import { snapshotFileName } from "../../raft/snapshots/snapshot_file.ts";
import { featureLevelRecord } from "../image_records.ts";
import { METADATA_VERSION_DEFAULT } from "../record_versions.ts";
import { releaseFeatures } from "../release_features.ts";
import type { ControlRecord } from "../../raft/log/raft_batch.ts";
import type { MetadataRecord } from "../records.ts";
import { bootstrapRecords, encodeSnapshot } from "./snapshot.ts";

/** What a new cluster begins with; Kafka reads it into its first metadata records. */
export const BOOTSTRAP_FILE = "bootstrap.checkpoint";

const FIRST_SNAPSHOT = snapshotFileName({ endOffset: 0 as Offset, epoch: 0 as LeaderEpoch });

export interface FormatOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly dir: string;
  readonly nodeId: number;
  /** Null: a new one. */
  readonly clusterId: string | null;
  /** What the cluster has from its first moment, beside the features; absent: nothing. */
  readonly records?: readonly MetadataRecord[];
  /** Absent: METADATA_VERSION_DEFAULT. The other features get the levels of that release. */
  readonly metadataVersion?: number;
  /** Absent: a new one. */
  readonly directoryId?: Uuid;
  /** Raft's records of voters that can change; absent: they stand in the properties. */
  readonly controls?: readonly ControlRecord[];
}

/**
 * Formats a data directory as Kafka's storage tool does for a controller quorum of one fixed voter:
 * `controller.quorum.voters=<node id>@localhost:9093` lets Apache Kafka open it. `meta.properties` comes
 * last, for it is what makes a directory a formatted one; everything before may be done again.
 *
 * Finalized is what is served: clients use the features that they are told of.
 */
export function formatDirectory(options: FormatOptions): MetaProperties {
  const { clock, dir, disk, random, records = [] } = options;
  const nowMs = clock.wallMs();
  const first = [...defaultRecords(options.metadataVersion), ...records];
  disk.replaceFile(`${dir}/${BOOTSTRAP_FILE}`, bootstrapFile(nowMs, first));
  const { controls = [] } = options;
  if (controls.length > 0) storeVoters(disk, dir, controls, nowMs);
  const cleanerPath = `${dir}/${CLEANER_FILE}`;
  // Beside folders of topics it says which of them were compacted.
  const nothingCleaned = formatOffsetCheckpoint(new OffsetCheckpoint());
  if (!disk.exists(cleanerPath)) disk.replaceFile(cleanerPath, nothingCleaned);
  const identified = { ...options, clusterId: options.clusterId ?? random.uuid() };
  return identify(identified, options.directoryId ?? newDirectoryId(random));
}

/** Formats a directory beside the one with the metadata log, whose cluster it belongs to. */
export function formatFurther(options: FurtherOptions): MetaProperties {
  return identify(options, newDirectoryId(options.random));
}

type FurtherOptions = FormatOptions & { readonly clusterId: string };

function identify(options: FurtherOptions, directoryId: Uuid): MetaProperties {
  const { clock, clusterId, dir, disk, nodeId } = options;
  const meta = { clusterId, nodeId, directoryId };
  const bytes = formatMetaProperties(meta, clock.wallMs());
  disk.replaceFile(`${dir}/${META_PROPERTIES_FILE}`, bytes);
  const parsed = parseMetaProperties(bytes);
  assert(parsed.ok, "what was just written reads back");
  return parsed.value;
}

/**
 * The id of a formatted directory. One that was formatted before Kafka 3.7 has none, and gets it: Kafka, too,
 * does so when it starts.
 */
export function directoryIdOf(
  { clusterId, directoryId, nodeId }: MetaProperties,
  { clock, dir, disk, random }: Pick<FormatOptions, "clock" | "dir" | "disk" | "random">,
): Uuid {
  if (directoryId !== null) return directoryId;
  const made = newDirectoryId(random);
  const meta = { clusterId: clusterId!, nodeId: nodeId!, directoryId: made };
  disk.replaceFile(`${dir}/${META_PROPERTIES_FILE}`, formatMetaProperties(meta, clock.wallMs()));
  return made;
}

/** The records that the first start of a formatted directory puts into its log. */
export function firstRecords(disk: Disk, dir: string): MetadataRecord[] {
  // Kafka 4.4 writes them into the snapshot at offset 0 (KIP-1170), which otherwise has only the voters.
  for (const path of [`${METADATA_LOG_DIRECTORY}/${FIRST_SNAPSHOT}`, BOOTSTRAP_FILE]) {
    const bytes = disk.readAll(`${dir}/${path}`);
    const records = bytes === null ? [] : bootstrapRecords(bytes, scans().crc32c);
    if (records.length > 0) return records;
  }
  return defaultRecords();
}

function bootstrapFile(nowMs: TimestampMs, records: MetadataRecord[]): Uint8Array {
  const content = {
    records,
    controls: [],
    epoch: 0 as LeaderEpoch,
    lastContainedLogTimestamp: 0 as TimestampMs,
  };
  return encodeSnapshot(content, nowMs, scans().crc32c);
}

function defaultRecords(metadataVersion = METADATA_VERSION_DEFAULT): MetadataRecord[] {
  return Array.from(releaseFeatures(metadataVersion), ([name, level]) => featureLevelRecord(name, level));
}

/** A snapshot of nothing but the voters, which the first leader writes into the log. */
function storeVoters(disk: Disk, dir: string, controls: readonly ControlRecord[], nowMs: TimestampMs): void {
  const metadataDir = `${dir}/${METADATA_LOG_DIRECTORY}`;
  disk.makeDirectory(metadataDir);
  disk.syncDirectory(dir);
  const epoch = 0 as LeaderEpoch;
  const content = { records: [], controls, epoch, lastContainedLogTimestamp: 0 as TimestampMs };
  const bytes = encodeSnapshot(content, nowMs, scans().crc32c);
  disk.replaceFile(`${metadataDir}/${FIRST_SNAPSHOT}`, bytes);
}

export function newDirectoryId(random: Random): Uuid {
  let id = random.uuid();
  while (isReservedDirectoryId(id)) id = random.uuid();
  return id;
}
