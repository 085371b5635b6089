/** Where one record of a key is. Memory holds each key's latest location, and the history file all earlier ones. */
export interface RecordLocation {
  offset: number;
  timestamp: number;
  /** The record's place in its segment. It is only a hint, because compaction moves records. */
  position: number;
  /** 0 if there is no hint, as for a compressed batch. */
  length: number;
  /** The CRC-32C of the record's bytes, which validates the hint and the record. */
  checksum: number;
  /** The number of the key's previous location in the history file, counted from 1. 0 if there is none. */
  previous: number;
}

/** A location takes two doubles and four words. It must start at an even word. */
export const LOCATION_WORDS = 8;

export function writeLocation(words: Uint32Array, doubles: Float64Array, at: number, location: RecordLocation): void {
  doubles[at >>> 1] = location.offset;
  doubles[(at >>> 1) + 1] = location.timestamp;
  words[at + 4] = location.position;
  words[at + 5] = location.length;
  words[at + 6] = location.checksum;
  words[at + 7] = location.previous;
}

export function readLocation(words: Uint32Array, doubles: Float64Array, at: number): RecordLocation {
  return {
    offset: doubles[at >>> 1]!,
    timestamp: doubles[(at >>> 1) + 1]!,
    position: words[at + 4]!,
    length: words[at + 5]!,
    checksum: words[at + 6]!,
    previous: words[at + 7]!,
  };
}
