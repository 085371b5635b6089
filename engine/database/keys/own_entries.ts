/**
 * What a key index notes besides the keys of committed records. Listings leave all of it out.
 *
 *   \xff\0millrace.erase/OFFSET JSON   an erasure that has not been purged here
 *   \xff\0millrace.due/TIME KEY        the companion KEY sets an expiry at TIME
 *   KEY\0millrace.aborted              an aborted record, which an erasure has to find too
 */
import { COMPANION_MARK } from "../../storage/erasure/companions.ts";
import type { ErasureNote } from "../../storage/erasure/erasure_record.ts";
import type { Erasures } from "../../storage/erasure/erasures.ts";
import { prefixEnd } from "./index_part.ts";
import type { BinaryKey, KeyRange } from "./index_part.ts";

/** It sorts after every key that is text. */
export const OWN_KEYS = `\xff${COMPANION_MARK}`;
export const ABORTED = "aborted";
const ERASURES = `${OWN_KEYS}erase/`;
const DUE_TIMES = `${OWN_KEYS}due/`;
const ABORTED_SUFFIX = COMPANION_MARK + ABORTED;
const DIGITS = 16;

export const ERASURE_ENTRIES: KeyRange = { from: ERASURES, to: prefixEnd(ERASURES), isReverse: false };

export function erasureEntry(note: ErasureNote): BinaryKey {
  return ERASURES + padded(note.offset) + JSON.stringify(note);
}

export function noteOfEntry(key: BinaryKey): ErasureNote {
  return JSON.parse(key.slice(ERASURES.length + DIGITS)) as ErasureNote;
}

export function isErasureEntry(key: BinaryKey): boolean {
  return key.startsWith(ERASURES);
}

export function dueEntry(atMs: number, companion: BinaryKey): BinaryKey {
  return DUE_TIMES + padded(atMs) + companion;
}

export function dueEntriesFrom(atMs: number): KeyRange {
  return { from: dueEntry(atMs, ""), to: prefixEnd(DUE_TIMES), isReverse: false };
}

export function dueOfEntry(key: BinaryKey): { readonly atMs: number; readonly companion: BinaryKey } {
  const end = DUE_TIMES.length + DIGITS;
  return { atMs: Number(key.slice(DUE_TIMES.length, end)), companion: key.slice(end) };
}

/** The entries of an index key below this offset are of erased records. */
export function erasedEndOf(erasures: Erasures, key: BinaryKey): number {
  if (erasures.isEmpty || isErasureEntry(key)) return 0;
  if (key.startsWith(DUE_TIMES)) return erasures.endOf(dueOfEntry(key).companion);
  return erasures.endOf(key.endsWith(ABORTED_SUFFIX) ? key.slice(0, -ABORTED_SUFFIX.length) : key);
}

function padded(count: number): string {
  return String(count).padStart(DIGITS, "0");
}
