import { sizeOfRecord } from "../../../core/model/records.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import { KeyPrefix, binaryOf } from "../../../database/keys/index_part.ts";
import { streamOf } from "../../../storage/erasure/companions.ts";
import type { PlannedWrite, Target } from "../backend.ts";
import type { RemoteTarget } from "./remote_target.ts";

/** `sizeOfRecord` counts one byte for each delta, and the record's length may grow with them. */
const DELTAS_BYTES_MAX = 14;
/** Far below what one request may have. */
const CONDITIONS_MAX = 1_000;
/** A change's record takes less beside its key. */
const CHANGE_BYTES = 160;
/** They are encoded later, and should still fit one batch. */
const CHANGES_BYTES_MAX = 256 << 10;
/** Stands for the streams of a prefix. */
const ANY_STREAM = "";

export function recordBytesOf(input: RecordInput): number {
  return sizeOfRecord(input, 0) + DELTAS_BYTES_MAX;
}

/** The same in all partitions of a topic. */
export function keyName(target: Target, key: Uint8Array): string {
  return `${(target as RemoteTarget).route.topic.place.id} ${binaryOf(key)}`;
}

export function writtenKeys({ records }: PlannedWrite): string[] {
  return records.flatMap(({ input: { key }, target }) => (key == null ? [] : keyName(target, key)));
}

/** The keys whose state decides what the write does. */
function readKeys({ conditions, deletions }: PlannedWrite): string[] {
  return [
    ...conditions.flatMap(({ key, target }) => (key === null ? [] : keyName(target, key.bytes))),
    ...deletions.map(({ key, target }) => keyName(target, key)),
  ];
}

function streamName(target: Target, key: Uint8Array): string {
  return streamOf(keyName(target, key));
}

function streamsOf(write: PlannedWrite): string[] {
  const changed = (write.changes ?? []).map(({ key, target }) => keyName(target, key.bytes));
  return [...changed, ...writtenKeys(write), ...readKeys(write)].map(streamOf);
}

/**
 * Writes that are sent as one, and so share a round trip and an fsync. All conditions are verified against the state
 * before the group, so no member may depend on another.
 */
export class WriteGroup {
  readonly #writes: PlannedWrite[] = [];
  readonly #read = new Set<string>();
  /** Null until a write reads a key. */
  #written: Set<string> | null = null;
  /** The streams that members change, and all that they touch. Undefined until one has a change. */
  #changed: Set<string> | undefined;
  #streams: Set<string> | undefined;
  #bytesMax = Infinity;
  #bytes = 0;
  #conditionCount = 0;
  /** Null: no write moves a position. */
  #saves: { readonly name: string; readonly isShareable: boolean } | null = null;

  /** Returns false instead if the write has to wait for the next group. */
  add(write: PlannedWrite): boolean {
    const { changes, conditions, deletions, records, saves } = write;
    if (this.#writes.length > 0 && (changes ?? this.#changed) !== undefined && !this.#fitsWithChanges(write)) {
      return false;
    }
    let bytes = this.#bytes;
    let bytesMax = this.#bytesMax;
    for (const { input, target } of records) {
      bytes += recordBytesOf(input);
      bytesMax = Math.min(bytesMax, (target as RemoteTarget).topic.recordBytesMax);
    }
    const reads = conditions.length + deletions.length > 0;
    if (this.#writes.length > 0) {
      if (bytes > bytesMax || this.#conditionCount + conditions.length > CONDITIONS_MAX) return false;
      if (saves.length > 0 && !this.#takesSaves(write)) return false;
      if ((reads || this.#written !== null) && this.#dependsOnOthers(write)) return false;
    }
    if (reads) {
      this.#written ??= new Set(this.#writes.flatMap(writtenKeys));
      for (const key of readKeys(write)) this.#read.add(key);
    }
    if (this.#written !== null) for (const key of writtenKeys(write)) this.#written.add(key);
    if (saves.length > 0) this.#saves = { name: saves[0]!.position.name, isShareable: isPlainSave(write) };
    for (const { key, target } of changes ?? []) {
      (this.#changed ??= new Set()).add(key instanceof KeyPrefix ? ANY_STREAM : streamName(target, key.bytes));
      bytes += key.bytes.length + CHANGE_BYTES;
    }
    if (this.#changed !== undefined) this.#streams ??= new Set(this.#writes.flatMap(streamsOf));
    if (this.#streams !== undefined) for (const stream of streamsOf(write)) this.#streams.add(stream);
    [this.#bytes, this.#bytesMax] = [bytes, bytesMax];
    this.#conditionCount += conditions.length;
    this.#writes.push(write);
    return true;
  }

  /** The records of a change come first in the group, so it must not share a stream with another member. */
  #fitsWithChanges(write: PlannedWrite): boolean {
    const streams = (this.#streams ??= new Set(this.#writes.flatMap(streamsOf)));
    const changed = (write.changes ?? []).map(({ key, target }) => streamName(target, key.bytes));
    return (
      this.#changed?.has(ANY_STREAM) !== true &&
      this.#bytes < CHANGES_BYTES_MAX &&
      write.changes?.some(({ key }) => key instanceof KeyPrefix) !== true &&
      write.conditions.every(({ key }) => key !== null) &&
      !changed.some((stream) => streams.has(stream)) &&
      !streamsOf(write).some((stream) => this.#changed?.has(stream))
    );
  }

  #takesSaves(write: PlannedWrite): boolean {
    const own = this.#saves;
    return own === null || (own.isShareable && isPlainSave(write) && write.saves[0]!.position.name === own.name);
  }

  #dependsOnOthers(write: PlannedWrite): boolean {
    const written = (this.#written ??= new Set(this.#writes.flatMap(writtenKeys)));
    return (
      write.conditions.some(({ key }) => key === null) ||
      readKeys(write).some((key) => written.has(key)) ||
      writtenKeys(write).some((key) => this.#read.has(key))
    );
  }
}

function isPlainSave({ saves }: PlannedWrite): boolean {
  return saves.length === 1 && saves[0]!.guarded.length === 0;
}
