import type { Uuid } from "../../core/base/uuid.ts";
import { FIRST_SLOT } from "../../core/config/machine_config.ts";
import { sha256 } from "../../io/crypto/sha256.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import type { SkippedRange } from "../../storage/log/skipped_note.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import { topicNameInvalidReason } from "../../core/model/topic_name.ts";
import type { History } from "../../cluster/raft/history/history.ts";
import type { StoreLocation } from "../../cluster/tier/ownership/owner_file.ts";
import type { GivenUp } from "../../storage/log/salvage_note.ts";

/** Bytes that are stored once, under their SHA-256. */
export interface Chunk {
  readonly hash: string;
  readonly bytes: number;
}

/** Whole batches of one segment. */
export interface BatchChunk extends Chunk {
  readonly endOffset: number;
}

export interface SavedSegment {
  readonly baseOffset: number;
  readonly chunks: readonly BatchChunk[];
  readonly modifiedMs: number;
  /** Identifies the source file. */
  readonly identity: string;
  /** As long as the source file has this header (base64) at this position, `chunks` is a prefix of it. */
  readonly lastBatch: { readonly position: number; readonly header: string } | null;
}

/** Describes the part of a log that precedes its first local segment. */
export interface RemoteFront {
  readonly logStartOffset: number;
  readonly localStartOffset: number;
  /** The producer snapshot at the local start, in base64: a transaction may be open there. */
  readonly producers: string | null;
}

export interface SavedLog {
  readonly topic: string;
  readonly partition: number;
  readonly topicId: Uuid | null;
  /** The index of the data directory that held the log. */
  readonly directory: number;
  readonly startOffset: number;
  /** The log started here at the backup time, but deleted these records before they were copied. */
  readonly lostFrom?: number;
  /** From the partition's `millrace.skipped`. */
  readonly skipped?: SkippedRange | undefined;
  /** From the partition's `millrace.salvaged`. */
  readonly givenUp?: readonly GivenUp[] | undefined;
  /** Set only for tiered topics. */
  readonly remote?: RemoteFront | undefined;
  /** Records below this offset were written before the backup time, regardless of their timestamps. */
  readonly settledOffset: number;
  /** The offset up to which the log may have been compacted, or null if it never was. */
  readonly cleanedOffset: number | null;
  readonly segments: readonly SavedSegment[];
  /** In a machine's backup: of its brokers' copies of the partition, a restore uses this one. */
  readonly isChosen?: true;
}

export interface SavedFile extends Chunk {
  readonly name: string;
}

export interface SavedMetadata {
  /** Snapshots, and the state of the quorum. */
  readonly files: readonly SavedFile[];
  readonly segments: readonly SavedSegment[];
  /** Absent in backups of earlier releases. */
  readonly history?: History;
}

export interface SavedZnodes extends SavedMetadata {
  /** Null for `millrace zookeeper`. */
  readonly treeId: string | null;
}

export interface SavedDirectory {
  readonly path: string;
  readonly id: Uuid | null;
  readonly files: readonly SavedFile[];
}

/** One backup. It lists all its chunks, so it depends on no other backup. */
export interface Manifest {
  /** Every log contains at least the records written by this time. */
  readonly timeMs: number;
  readonly clusterId: string;
  readonly nodeId: number;
  /** Whether the node belongs to a multi-node cluster. */
  readonly isMember: boolean;
  /** The first directory holds the metadata log. */
  readonly directories: readonly SavedDirectory[];
  readonly metadata: SavedMetadata;
  readonly logs: readonly SavedLog[];
  readonly znodes?: SavedZnodes;
  /** The tiered store that holds the remote segments. */
  readonly store?: StoreLocation;
  /** The earlier backups that have data which this node has lost or never had. See lineage.ts. */
  readonly lacks?: readonly number[];
  /** The topics that existed at the backup time, but were deleted before the copy ended. */
  readonly deletedTopics?: readonly string[];
  /** Set if the machine has further brokers. The other fields then describe its first broker. */
  readonly machine?: SavedMachine;
}

export interface SavedMachine {
  /** The cluster has no node elsewhere, so nobody can complete or contradict the restored logs. */
  readonly isWholeCluster: boolean;
  readonly further: readonly SavedBroker[];
}

export interface SavedBroker extends Manifest {
  readonly slot: number;
}

/** A release that knows no znodes, or no further brokers, would not restore them and would delete their chunks. */
const VERSION = 1;
const VERSION_WITH_ZNODES = 2;
const VERSION_OF_MACHINE = 3;

/** The format has two lines: the SHA-256 of the JSON, then the JSON. */
export function formatManifest(manifest: Manifest): Uint8Array {
  const ofNode = manifest.znodes === undefined ? VERSION : VERSION_WITH_ZNODES;
  const version = manifest.machine === undefined ? ofNode : VERSION_OF_MACHINE;
  const json = JSON.stringify({ version, ...manifest });
  return Buffer.from(`${sha256(json)}\n${json}\n`);
}

/** Throws DataDirectoryError: DAMAGED, NEWER_FORMAT. */
export function parseManifest(path: string, bytes: Uint8Array): Manifest {
  const [hash, json = ""] = new TextDecoder().decode(bytes).split("\n");
  if (hash !== sha256(json)) throw new DataDirectoryError("DAMAGED", `${path} does not match its checksum`);
  const manifest = JSON.parse(json) as Manifest & { readonly version: number };
  if (![VERSION, VERSION_WITH_ZNODES, VERSION_OF_MACHINE].includes(manifest.version)) {
    throw new DataDirectoryError("NEWER_FORMAT", `${path} was written by a later release: use that release`);
  }
  if (brokersOf(manifest).every(hasPlainNames)) return manifest;
  throw new DataDirectoryError("DAMAGED", `${path} names files that no data directory has`);
}

/** Prevents path traversal, since these names are used in file paths. */
function hasPlainNames(manifest: SavedBroker): boolean {
  return (
    Number.isInteger(manifest.slot) &&
    filesOf(manifest).every(({ name }) => !name.includes("/")) &&
    manifest.logs.every((log) => topicNameInvalidReason(log.topic) === null) &&
    manifest.logs.every((log) => Number.isInteger(log.partition)) &&
    ownChunksOf(manifest).every(({ hash }) => /^[0-9a-f]{64}$/.test(hash))
  );
}

function raftLogsOf({ metadata, znodes }: Manifest): SavedMetadata[] {
  return znodes === undefined ? [metadata] : [metadata, znodes];
}

function filesOf(manifest: Manifest): SavedFile[] {
  return [...raftLogsOf(manifest), ...manifest.directories].flatMap(({ files }) => files);
}

/** The first broker, then the further ones. */
export function brokersOf(manifest: Manifest): SavedBroker[] {
  return [{ ...manifest, slot: FIRST_SLOT }, ...(manifest.machine?.further ?? [])];
}

/** One log for each partition. */
export function partitionLogsOf(manifest: Manifest): readonly SavedLog[] {
  if (manifest.machine === undefined) return manifest.logs;
  return brokersOf(manifest).flatMap(({ logs }) => logs.filter(({ isChosen }) => isChosen === true));
}

export function chunksOf(manifest: Manifest): Chunk[] {
  return brokersOf(manifest).flatMap(ownChunksOf);
}

function ownChunksOf(manifest: Manifest): Chunk[] {
  return [...filesOf(manifest), ...[...raftLogsOf(manifest), ...manifest.logs].flatMap(batchChunksOf)];
}

export function batchChunksOf({ segments }: Pick<SavedLog, "segments">): BatchChunk[] {
  return segments.flatMap(({ chunks }) => chunks);
}

export function bytesOf(chunks: readonly Chunk[]): number {
  return chunks.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function endOfSegment({ baseOffset, chunks }: SavedSegment): number {
  return chunks.at(-1)?.endOffset ?? baseOffset;
}

export function endOfLog({ segments }: Pick<SavedLog, "segments">): number {
  return segments.length === 0 ? 0 : endOfSegment(segments.at(-1)!);
}

export function nameOf({ partition, topic }: Pick<SavedLog, "topic" | "partition">): string {
  return partitionDirectoryName(topic, partition);
}

/** Includes the remote part. */
export function logStartOf({ remote, startOffset }: SavedLog): number {
  return remote?.logStartOffset ?? startOffset;
}
