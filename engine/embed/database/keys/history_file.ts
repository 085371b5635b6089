import { DiskFault } from "../../../core/model/errors.ts";
import type { DiskFile } from "../../../io/disk.ts";
import { hashKey } from "./key_hash.ts";
import type { HashSeed } from "./key_hash.ts";
import { LOCATION_WORDS, readLocation, writeLocation } from "./record_location.ts";
import type { RecordLocation } from "./record_location.ts";

/** A location, its own number, and a hash of both. */
const ENTRY_WORDS = LOCATION_WORDS + 2;
export const HISTORY_ENTRY_BYTES = 4 * ENTRY_WORDS;
const BUFFERED_ENTRIES = 2_048;

/** Three views of the same entries. */
class Entries {
  readonly words: Uint32Array;
  readonly doubles: Float64Array;
  readonly bytes: Uint8Array;

  constructor(count: number) {
    this.words = new Uint32Array(count * ENTRY_WORDS);
    this.doubles = new Float64Array(this.words.buffer);
    this.bytes = new Uint8Array(this.words.buffer);
  }
}

/** The append-only file of locations that newer records have superseded. Each links to its key's previous one. */
export class HistoryFile {
  readonly file: DiskFile;
  readonly #seed: HashSeed;
  readonly #scratch = new Entries(1);
  #buffer = new Entries(16);
  #writtenCount: number;
  #count: number;

  constructor(file: DiskFile, seed: HashSeed, count: number) {
    this.file = file;
    this.#seed = seed;
    this.#writtenCount = this.#count = count;
  }

  get count(): number {
    return this.#count;
  }

  /** Returns the location's number, counted from 1. */
  add(location: RecordLocation): number {
    if ((this.#count - this.#writtenCount) * ENTRY_WORDS === this.#buffer.words.length) this.#makeRoom();
    const { bytes, doubles, words } = this.#buffer;
    const at = (this.#count - this.#writtenCount) * ENTRY_WORDS;
    writeLocation(words, doubles, at, location);
    words[at + LOCATION_WORDS] = ++this.#count;
    words[at + LOCATION_WORDS + 1] = this.#hashAt(bytes, at);
    return this.#count;
  }

  /** Returns "cold" if `warm` must be called first, and "corrupt" if the index must be rebuilt. */
  read(number: number, isWarm: boolean): RecordLocation | "cold" | "corrupt" {
    if (number > this.#writtenCount) {
      const { doubles, words } = this.#buffer;
      return readLocation(words, doubles, (number - this.#writtenCount - 1) * ENTRY_WORDS);
    }
    const { bytes, doubles, words } = this.#scratch;
    const position = (number - 1) * HISTORY_ENTRY_BYTES;
    const count = this.file[isWarm ? "read" : "readCached"](bytes, 0, bytes.length, position);
    if (count < bytes.length) return isWarm ? "corrupt" : "cold";
    const isValid = words[LOCATION_WORDS] === number && words[LOCATION_WORDS + 1] === this.#hashAt(bytes, 0);
    return isValid ? readLocation(words, doubles, 0) : "corrupt";
  }

  warm(number: number): Promise<void> {
    return this.file.warm((number - 1) * HISTORY_ENTRY_BYTES, HISTORY_ENTRY_BYTES);
  }

  /** Throws DiskFault. */
  writeBuffered(): void {
    if (this.#count === this.#writtenCount) return;
    if (this.#writtenCount === 0) this.file.create("keep");
    const bytes = this.#buffer.bytes.subarray(0, (this.#count - this.#writtenCount) * HISTORY_ENTRY_BYTES);
    this.file.write([bytes], this.#writtenCount * HISTORY_ENTRY_BYTES);
    this.#writtenCount = this.#count;
  }

  #makeRoom(): void {
    const buffered = this.#count - this.#writtenCount;
    try {
      if (buffered >= BUFFERED_ENTRIES) return this.writeBuffered();
    } catch (error) {
      // Lookups must keep working on a full disk, so the entries stay in memory until a later write succeeds.
      if (!(error instanceof DiskFault)) throw error;
    }
    const larger = new Entries(2 * buffered);
    larger.words.set(this.#buffer.words);
    this.#buffer = larger;
  }

  #hashAt(bytes: Uint8Array, word: number): number {
    return hashKey(bytes, 4 * word, 4 * (word + LOCATION_WORDS + 1), this.#seed) >>> 0;
  }
}
