import type { Uuid } from "../../core/base/uuid.ts";
import { sha256 } from "../../io/crypto/sha256.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import { topicNameInvalidReason } from "../../core/model/topic_name.ts";
import type { StoreLocation } from "../../cluster/tier/owner_file.ts";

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
  /** Of the file that it was read from. */
  readonly identity: string;
  /** While that file has this header (base64) at this position, it begins with `chunks`. */
  readonly lastBatch: { readonly position: number; readonly header: string } | null;
}

/** What a log has of its records before the first local segment. */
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
  /** Which of the node's data directories had it. */
  readonly directory: number;
  readonly startOffset: number;
  /** Only of tiered topics. */
  readonly remote?: RemoteFront | undefined;
  /** All below was there before the time of the backup, whatever its timestamps say. */
  readonly settledOffset: number;
  /** Up to where it may have been compacted; null: it never was. */
  readonly cleanedOffset: number | null;
  readonly segments: readonly SavedSegment[];
}

export interface SavedFile extends Chunk {
  readonly name: string;
}

export interface SavedMetadata {
  /** Snapshots, and the state of the quorum. */
  readonly files: readonly SavedFile[];
  readonly segments: readonly SavedSegment[];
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

/** One backup. It names all its chunks, so it needs no other backup. */
export interface Manifest {
  /** Every log has all that was written by then, and perhaps more. */
  readonly timeMs: number;
  readonly clusterId: string;
  readonly nodeId: number;
  /** The node is one of several. */
  readonly isMember: boolean;
  /** The first has the metadata log. */
  readonly directories: readonly SavedDirectory[];
  readonly metadata: SavedMetadata;
  readonly logs: readonly SavedLog[];
  readonly znodes?: SavedZnodes;
  /** Where the remote parts of its logs are. */
  readonly store?: StoreLocation;
}

/** A release that knows no znodes would leave them out of a restore, and sweep their chunks. */
const [VERSION, VERSION_WITH_ZNODES] = [1, 2];

/** Two lines: the SHA-256 of the second, and JSON. */
export function formatManifest(manifest: Manifest): Uint8Array {
  const version = manifest.znodes === undefined ? VERSION : VERSION_WITH_ZNODES;
  const json = JSON.stringify({ version, ...manifest });
  return Buffer.from(`${sha256(json)}\n${json}\n`);
}

/** Throws DataDirectoryError: DAMAGED, NEWER_FORMAT. */
export function parseManifest(path: string, bytes: Uint8Array): Manifest {
  const [hash, json = ""] = new TextDecoder().decode(bytes).split("\n");
  if (hash !== sha256(json)) throw new DataDirectoryError("DAMAGED", `${path} does not match its checksum`);
  const manifest = JSON.parse(json) as Manifest & { readonly version: number };
  if (manifest.version !== VERSION && manifest.version !== VERSION_WITH_ZNODES) {
    throw new DataDirectoryError("NEWER_FORMAT", `${path} was written by a later release: use that release`);
  }
  if (hasPlainNames(manifest)) return manifest;
  throw new DataDirectoryError("DAMAGED", `${path} names files that no data directory has`);
}

/** Names become paths, and none may lead out of its directory. */
function hasPlainNames(manifest: Manifest): boolean {
  return filesOf(manifest).every(({ name }) => !name.includes("/")) &&
    manifest.logs.every((log) => topicNameInvalidReason(log.topic) === null) &&
    manifest.logs.every((log) => Number.isInteger(log.partition)) &&
    chunksOf(manifest).every(({ hash }) => /^[0-9a-f]{64}$/.test(hash));
}

function raftLogsOf({ metadata, znodes }: Manifest): SavedMetadata[] {
  return znodes === undefined ? [metadata] : [metadata, znodes];
}

function filesOf(manifest: Manifest): SavedFile[] {
  return [...raftLogsOf(manifest), ...manifest.directories].flatMap(({ files }) => files);
}

export function chunksOf(manifest: Manifest): Chunk[] {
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
