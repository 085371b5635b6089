/** A run has an entry for each record, so a walk seeks past the older entries of a key that has several. */
import { bytesOf } from "../index_part.ts";
import type { BinaryKey, KeyWalk } from "../index_part.ts";
import type { RecordLocation } from "../record_location.ts";
import type { RunCursor } from "./run_cursor.ts";

/** The cursor is on the oldest entry of `key`. */
export class ForwardWalk implements KeyWalk {
  key: BinaryKey | null;
  readonly #cursor: RunCursor;

  constructor(cursor: RunCursor, from: BinaryKey) {
    this.#cursor = cursor;
    this.key = cursor.seek(bytesOf(from), 0) ? cursor.key : null;
  }

  take(): RecordLocation {
    const cursor = this.#cursor;
    const { key } = this;
    const { location } = cursor;
    this.key = cursor.next() ? cursor.key : null;
    if (this.key !== key) return location;
    cursor.seekBefore(bytesOf(key!), Infinity);
    return this.take();
  }
}

/** The cursor is on the latest entry of `key`. */
export class BackwardWalk implements KeyWalk {
  key: BinaryKey | null;
  readonly #cursor: RunCursor;

  constructor(cursor: RunCursor, to: BinaryKey | null) {
    this.#cursor = cursor;
    this.key = (to === null ? cursor.seekLast() : cursor.seekBefore(bytesOf(to), 0)) ? cursor.key : null;
  }

  take(): RecordLocation {
    const cursor = this.#cursor;
    const { key } = this;
    const { location } = cursor;
    this.key = cursor.previous() ? cursor.key : null;
    if (this.key === key) this.key = cursor.seekBefore(bytesOf(key!), 0) ? cursor.key : null;
    return location;
  }
}
