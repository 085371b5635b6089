import { CompanionKey, SearchKey, bytesOf } from "../../../database/keys/index_part.ts";
import { STATE, companionKey, companionRecord, objectOf } from "../../../storage/erasure/companions.ts";
import type { KeyCondition, PlacedRecord, Target } from "../backend.ts";
import { readRanges } from "../reads/read_ranges.ts";
import { encodeKey } from "../record_format.ts";
import type { TopicPartitions } from "../topic_partitions.ts";

export interface Companion {
  /** Of its latest record. */
  readonly offset: number;
  readonly value: Record<string, unknown>;
}

export function companionSearch({ binary }: SearchKey, name: string): SearchKey {
  return new CompanionKey(bytesOf(companionKey(binary, name)));
}

/** The companions of one key in one partition. See storage/erasure/companions.ts. */
export class KeyStream {
  readonly key: SearchKey;
  readonly target: Target;

  /** Throws UsageError. */
  constructor(topic: TopicPartitions, key: string, partition?: number) {
    this.key = new SearchKey(encodeKey("the key", key), key);
    this.target = topic.ofKey(this.key.bytes, partition);
  }

  /** The latest record. `name` is ASCII without COMPANION_MARK. */
  async companion(name: string): Promise<Companion | null> {
    this.target.refresh();
    const record = await this.target.latest(companionSearch(this.key, name), false);
    return record && { offset: record.offset, value: objectOf(record.value) };
  }

  async state(): Promise<Companion | null> {
    const latest = await this.companion(STATE);
    if (latest?.value["closed"] !== true) return latest;
    // `closeStream` writes without reading what the stream was created with.
    const { target } = this;
    const key = companionSearch(this.key, STATE);
    const to = latest.offset;
    const stop = { aborted: false };
    const range = { target, key, from: 0, to, end: to, skipsDeleted: true, wantsText: false, stop };
    const value = {};
    for await (const { records } of readRanges([range], false)) {
      Object.assign(value, ...records.map((record) => objectOf(record.value)));
    }
    return { offset: latest.offset, value: { ...value, ...latest.value } };
  }

  planCompanion(name: string, value: object): PlacedRecord {
    return { target: this.target, input: companionRecord(this.key.bytes, name, value) };
  }

  /** Holds while the companion's latest record has this offset, or with null while there is none. */
  condition(name: string, expected: number | null): KeyCondition {
    return { topic: null, target: this.target, key: companionSearch(this.key, name), expected };
  }
}
