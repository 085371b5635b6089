import { readInt16 } from "../../core/base/int64.ts";
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from "../coordinators/runtime/internal_topic.ts";
import type { InternalTopic } from "../coordinators/runtime/internal_topic.ts";
import { partitionCountOf } from "../coordinators/runtime/partition_count.ts";
import type { PlacedKey } from "../coordinators/runtime/partition_count.ts";
import { storedKeys } from "../coordinators/runtime/stored_keys.ts";
import type { FoundFolder, KnownTopic } from "../../cluster/metadata/plans/plan_adoption.ts";
import { shareKeyText } from "../coordinators/share/share_state.ts";
import { appendAdopting } from "../../cluster/store/adoption.ts";
import type { AdoptionSource, AppendStart } from "../../cluster/store/adoption.ts";
import { holderOf } from "../../cluster/store/several_directories.ts";
import { decode } from "../../core/wire/codec.ts";
import { shareSnapshotKey } from "../../core/wire/records/share_group_records.ts";
import { WireError } from "../../core/wire/wire_error.ts";

/** The scan limit per partition. It covers thousands of keys, although a few groups would suffice. */
const KEY_BYTES_MAX = 4 * 1024 * 1024;

const TYPE_BYTES = 2;
const LENGTH_BYTES = 2;

const utf8 = new TextDecoder();

interface Keyed {
  readonly topic: InternalTopic;
  /** Extracts the name that determines a record's partition, or null if it is unknown. */
  readonly nameIn: (key: Uint8Array) => string | null;
}

const KEYED: readonly Keyed[] = [
  { topic: OFFSETS_TOPIC, nameIn: firstString },
  { topic: TRANSACTION_STATE_TOPIC, nameIn: firstString },
  { topic: SHARE_STATE_TOPIC, nameIn: sharePartition },
];

/** Adopts partition directories as topics at startup, restoring the settings of internal topics. */
export const adoptFolders: AppendStart = (start, parts) => appendAdopting(start, parts, knownTopic);

/**
 * Recovers an internal topic's configs and partition count when only its directories remain. The count must be the
 * original one, so that groups and transactional ids hash to the partitions that hold them.
 */
function knownTopic(
  { codecs, config, members }: AdoptionSource,
  name: string,
  folders: readonly FoundFolder[],
): KnownTopic | null {
  const keyed = KEYED.find(({ topic }) => topic.name === name);
  if (keyed === undefined) return null;
  function* placed(): Generator<PlacedKey, void, undefined> {
    for (const { partition, topic, topicId } of folders) {
      if (topicId === null) continue;
      const { directory, disk } = holderOf(members, { topic, partition });
      for (const bytes of storedKeys({ disk, codecs, dir: directory.dir, topic, partition, topicId }, KEY_BYTES_MAX)) {
        const key = keyed!.nameIn(bytes);
        if (key !== null) yield { key, partition };
      }
    }
  }
  const highest = Math.max(...folders.map(({ partition }) => partition));
  const partitionCount = partitionCountOf(placed(), highest, keyed.topic.partitionCount(config));
  return { configs: keyed.topic.configs(config, true), partitionCount };
}

/** The group or the transactional id: the first field of every key of these topics. */
function firstString(key: Uint8Array): string | null {
  const start = TYPE_BYTES + LENGTH_BYTES;
  if (key.length < start) return null;
  const end = start + readInt16(key, TYPE_BYTES);
  return end < start || end > key.length ? null : utf8.decode(key.subarray(start, end));
}

function sharePartition(key: Uint8Array): string | null {
  try {
    return shareKeyText(decode(shareSnapshotKey, 0, key, TYPE_BYTES));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return null;
  }
}
