import { uuidToBytes } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { assert } from "../../core/base/assert.ts";
import { integer } from "../segment/checkpoint_lines.ts";

/**
 * Names inside a data directory, made and read side by side.
 *
 *   orders-0                                       a partition
 *   orders-0.<32 hex>-delete                       deleted; its files follow after a delay
 *   orders-0.<32 hex>-stray                        on disk, but not this node's by the metadata
 *   orders-0.<32 hex>-future                       being moved in from another directory
 *
 * and three that are no partition's, below.
 */
export interface PartitionDirectoryName {
  /** Cut short in names of kind "delete" and "stray" that would be longer than a name may be. */
  readonly topic: string;
  readonly partition: number;
  readonly kind: PartitionDirectoryKind;
}

export type PartitionDirectoryKind = "live" | "delete" | "stray" | "future";

/** The metadata log: opened on its own, in no checkpoint file. */
export const METADATA_LOG_DIRECTORY = "__cluster_metadata-0";
/** The log of the znodes. Apache Kafka leaves a folder of this name alone. */
export const ZNODE_LOG_DIRECTORY = "__cluster_metadata-1";
/** In that folder, on a node of a Kafka cluster: which tree it holds, and as which replica. */
export const ZNODE_REPLICA_FILE = "replica.properties";
/** In the folder of each Raft log. Apache Kafka ignores them. */
export const RAFT_HISTORY_FILE = "quorum-history";
export const COMMIT_MARK_FILE = "committed-offset";
export const REWOUND_FILE = "rewound";
export const SET_ASIDE_FOLDER = "set-aside";
/** Tiered storage's cache, ignored. */
export const REMOTE_INDEX_DIRECTORY = "remote-log-index-cache";

/**
 * What many logs share while they are written to, gone after a clean stop. Kafka refuses to start beside a
 * directory of such a name, which is right: after a power loss it holds what their files lack.
 */
export const JOURNAL_DIRECTORY = "millrace.journal";

/** Begins the names of the files of a damaged journal, which are kept after their replay. */
export const KEPT_JOURNAL_PREFIX = "millrace.journal-damaged-";

/** Marks a directory that `millrace restore` has not finished. Kafka, too, refuses to start beside it. */
export const RESTORING_DIRECTORY = "millrace.restoring";

/** See storage/directory/machine_directory.ts. Kafka and older releases refuse to start beside it. */
export const BROKERS_DIRECTORY = "millrace.brokers";

/** Of a node that has joined others, or was joined (node/member_state.ts). */
export const MEMBER_STATE_FILE = "cluster.properties";

export const LOCK_FILE = ".lock";

/** What a file system puts at the top of a volume. It belongs to root, and is never opened. */
export const LOST_AND_FOUND = "lost+found";

/** What file systems allow. */
const NAME_BYTES_MAX = 255;

const SUFFIXED = /^(\S+)-(\S+)\.(\S+)-(delete|stray|future)$/;

export function partitionDirectoryName(topic: string, partition: number): string {
  return `${topic}-${partition}`;
}

/** `unique` tells apart several directories of one partition. */
export function suffixedDirectoryName(
  topic: string,
  partition: number,
  kind: "delete" | "stray" | "future",
  unique: Uuid,
): string {
  const suffix = `-${partition}.${hexOf(unique)}-${kind}`;
  const name = topic.slice(0, NAME_BYTES_MAX - suffix.length) + suffix;
  assert(parsePartitionDirectory(name)?.kind === kind, "name does not read back", name);
  return name;
}

/** Whether the directory holds a replica of the topic that is stray, or not deleted yet. Its name may be cut short. */
export function isSetAsideFrom(name: string, topic: string): boolean {
  const parsed = parsePartitionDirectory(name);
  if (parsed?.kind !== "stray" && parsed?.kind !== "delete") return false;
  return parsed.topic === topic || (name.length === NAME_BYTES_MAX && topic.startsWith(parsed.topic));
}

/** Null: not the name of a partition's directory, which at start means: refuse the data directory. */
export function parsePartitionDirectory(name: string): PartitionDirectoryName | null {
  const suffixed = endsWithDigit(name) ? null : SUFFIXED.exec(name);
  // A name that only looks suffixed is nothing: Kafka refuses it, too.
  if (suffixed === null && !endsWithDigit(name)) return null;
  const kind = (suffixed?.[4] ?? "live") as PartitionDirectoryKind;
  const plain = suffixed === null ? name : name.slice(0, name.lastIndexOf("."));
  const dash = plain.lastIndexOf("-");
  if (dash <= 0) return null;
  const digits = plain.slice(dash + 1);
  const partition = integer(digits);
  if (partition === null || partition < 0 || partition > PARTITION_MAX) return null;
  if (String(partition) !== digits) return null; // "orders-00" would be a second "orders-0"
  const topic = plain.slice(0, dash);
  // No topic's, and with a suffix it would not read back.
  return /\s/.test(topic) ? null : { topic, partition, kind };
}

/** As the name of every partition in use does, and no other. */
function endsWithDigit(name: string): boolean {
  const last = name.charCodeAt(name.length - 1);
  return last >= 0x30 && last <= 0x39;
}

/** Partition numbers are 32-bit. */
const PARTITION_MAX = 0x7fff_ffff;

function hexOf(id: Uuid): string {
  const bytes = new Uint8Array(16);
  uuidToBytes(id, bytes);
  return Buffer.from(bytes).toString("hex");
}

/** See cluster/store/crash_notes.ts. Kafka ignores a file of this name. */
export const CRASH_NOTE_FILE = "millrace.epoch";

/** See cluster/store/witness_notes.ts. Kafka ignores a file of this name. */
export const WITNESS_NOTE_FILE = "millrace.fsynced";

/** Begins the names of a key index's files in a partition's directory: see database/keys/index_files.ts. */
export const KEY_INDEX_FILE = "millrace.keys";

/** See deleted_keys.ts. What ignores or removes the files of a key index does the same with this one. */
export const DELETED_KEYS_FILE = `${KEY_INDEX_FILE}.skipped`;

/** See io/runtime/directory_socket.ts. Kafka ignores a file of this name. */
export const SOCKET_FILE = "millrace.socket";

/** See database/space/reserve.ts. Kafka ignores a file of this name. */
export const RESERVE_FILE = "millrace.reserve";

/** See storage/directory/volume_trial.ts. A crash can leave it behind, empty. Kafka ignores it. */
export const TRIAL_FILE = "millrace.trial";

/** See cluster/tier/ownership/owner_file.ts. Kafka ignores a file of this name. */
export const REMOTE_OWNER_FILE = "millrace.remote";

/** See cli/serve/secured_directory.ts. Kafka ignores a file of this name. */
export const SECURED_FILE = "millrace.secured";

/** See cli/data/directory_ages.ts. Kafka ignores a file of this name. */
export const AGE_FILE = "millrace.age";

/** See io/system/shared_links.ts. Kafka ignores a file of this name. */
export const LINKS_FILE = "millrace.links";

/** Where the data is when neither --dir nor log.dirs names a directory. */
export const DEFAULT_DIRECTORY = "./data";
