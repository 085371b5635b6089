import { latin1Of } from "../../io/text_bytes.ts";
import { COMPANION_MARK } from "../../storage/erasure/companions.ts";
import { hashKey } from "./key_hash.ts";
import type { RecordLocation } from "./record_location.ts";

/** The bytes of a key as Latin-1 characters. Such strings sort like the bytes, and can be the keys of a Map. */
export type BinaryKey = string;

export function binaryOf(bytes: Uint8Array): BinaryKey {
  return latin1Of(bytes, 0, bytes.length);
}

/** `bytes` is the UTF-8 of `text`. ASCII needs no conversion. */
export function binaryOfText(text: string, bytes: Uint8Array): BinaryKey {
  return text.length === bytes.length ? text : binaryOf(bytes);
}

export function bytesOf(key: BinaryKey): Uint8Array {
  return Buffer.from(key, "latin1");
}

/** A key in the forms that a lookup needs. */
export class SearchKey {
  readonly bytes: Uint8Array;
  readonly binary: BinaryKey;
  readonly hash: number;

  /** `bytes` is the UTF-8 of `text`. */
  constructor(bytes: Uint8Array, text?: string) {
    this.bytes = bytes;
    this.binary = text === undefined ? binaryOf(bytes) : binaryOfText(text, bytes);
    this.hash = hashKey(bytes, 0, bytes.length);
  }
}

/** Selects the keys that begin with a text. */
export class KeyPrefix extends SearchKey {}

/** The key of a companion, which is looked up far more often than it is written. */
export class CompanionKey extends SearchKey {}

export function searchKeyOf(bytes: Uint8Array): SearchKey {
  const key = new SearchKey(bytes);
  return key.binary.includes(COMPANION_MARK) ? new CompanionKey(bytes) : key;
}

/** At most `count` records of a key in [from, to). */
export interface HistoryQuery {
  readonly key: SearchKey;
  readonly from: number;
  readonly to: number;
  readonly isReverse: boolean;
  readonly count: number;
}

/** The keys in [from, to). */
export interface KeyRange {
  readonly from: BinaryKey;
  readonly to: BinaryKey | null;
  readonly isReverse: boolean;
}

/** The first key after all that have this prefix, or null if there is none. */
export function prefixEnd(prefix: BinaryKey): BinaryKey | null {
  let last = prefix.length - 1;
  while (prefix[last] === "\xff") last--;
  return last < 0 ? null : prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}

export type LatestOfKey = readonly [key: BinaryKey, location: RecordLocation];

/** Visits the keys of one part in the direction of a range. It is valid until the part's next use. */
export interface KeyWalk {
  /** Null after the last one. */
  readonly key: BinaryKey | null;
  /** Returns the latest location of `key`, and moves to the next key. */
  take(): RecordLocation;
}

/** Indexes one range of offsets. A run's methods throw PendingRead and CorruptIndex. */
export interface IndexPart {
  latest(key: SearchKey): RecordLocation | null;
  /** Adds to `found` until that has `query.count` locations. */
  history(query: HistoryQuery, found: RecordLocation[]): void;
  /** Begins at the near end of the range, and may pass the other. Null if it has no key in the range. */
  keys(range: KeyRange, fillsCache: boolean): KeyWalk | null;
}
