import { readInt16 } from "../../core/base/int64.ts";
import {
  OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
} from "../coordinators/runtime/internal_topic.ts";
import type { InternalTopic } from "../coordinators/runtime/internal_topic.ts";
import { partitionCountOf } from "../coordinators/runtime/partition_count.ts";
import type { PlacedKey } from "../coordinators/runtime/partition_count.ts";
import { storedKeys } from "../coordinators/runtime/stored_keys.ts";
import type { FoundFolder, KnownTopic } from "../../cluster/metadata/plans/plan_adoption.ts";
import { shareKeyText } from "../coordinators/share/share_state.ts";
import { appendAdopting } from "../../cluster/store/adoption.ts";
import type { AdoptionSource, AppendStart } from "../../cluster/store/adoption.ts";
import { decode } from "../../core/wire/codec.ts";
import { shareSnapshotKey } from "../../core/wire/records/share_group_records.ts";
import { WireError } from "../../core/wire/wire_error.ts";

/** Of each partition: some thousands of keys, of which a few groups would do. */
const KEY_BYTES_MAX = 4 * 1024 * 1024;

const TYPE_BYTES = 2;
const LENGTH_BYTES = 2;

const utf8 = new TextDecoder();

interface Keyed {
  readonly topic: InternalTopic;
  /** What decides the partition of a record; null: not known. */
  readonly nameIn: (key: Uint8Array) => string | null;
}

const KEYED: readonly Keyed[] = [
  { topic: OFFSETS_TOPIC, nameIn: firstString },
  { topic: TRANSACTION_STATE_TOPIC, nameIn: firstString },
  { topic: SHARE_STATE_TOPIC, nameIn: sharePartition },
];

/** For a start that makes topics of folders: those of the broker itself go on as they were. */
export const adoptFolders: AppendStart = (start, parts) => appendAdopting(start, parts, knownTopic);

/**
 * What the broker knows of a topic that only folders are left of: the configs of its own topics, and how many
 * partitions these had, since groups and transactional ids must be found where they are.
 */
function knownTopic(
  { codecs, config, dir, disk }: AdoptionSource,
  name: string,
  folders: readonly FoundFolder[],
): KnownTopic | null {
  const keyed = KEYED.find(({ topic }) => topic.name === name);
  if (keyed === undefined) return null;
  function* placed(): Generator<PlacedKey, void, undefined> {
    for (const { partition, topic, topicId } of folders) {
      if (topicId === null) continue;
      for (const bytes of storedKeys({ disk, codecs, dir, topic, partition, topicId }, KEY_BYTES_MAX)) {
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
