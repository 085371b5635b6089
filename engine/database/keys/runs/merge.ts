/** Size-tiered merging, which keeps the number of runs logarithmic in the number of records. */
import type { BinaryKey } from "../index_part.ts";
import type { RecordLocation } from "../record_location.ts";
import { compareBytes } from "./block.ts";
import type { Run, RunSummary } from "./run.ts";
import type { RunCursor } from "./run_cursor.ts";
import type { RunStore } from "./run_store.ts";
import { RunWriter } from "./run_writer.ts";

const RUNS_MAX = 16;
/** A merge makes its largest input grow by at least this factor, which bounds how often an entry is rewritten. */
const GROWTH_MIN = 3.5;
/** Positions within a run have 32 bits. */
const MERGED_BYTES_MAX = 1 << 30;
const ENTRIES_PER_STEP = 512;

/** Returns the range of adjacent runs to merge next. `runs` is oldest first, with null for those being merged. */
export function planMerge(runs: readonly (RunSummary | null)[], logStartOffset: number): [number, number] | null {
  for (let end = runs.length; end > 0; end--) {
    let found = end;
    let bytes = 0;
    let largest = 0;
    for (let start = end - 1; start >= end - RUNS_MAX && runs[start] != null; start--) {
      bytes += runs[start]!.sizeBytes;
      largest = Math.max(largest, runs[start]!.sizeBytes);
      if (bytes <= MERGED_BYTES_MAX && bytes >= GROWTH_MIN * largest) found = start;
    }
    if (found < end) return [found, end];
  }
  const [oldest] = runs;
  return oldest != null && 2 * logStartOffset > oldest.firstOffset + oldest.lastOffset ? [0, 1] : null;
}

/** Returns the entry's new location, or null to leave it out. */
export type EntryChange = (key: BinaryKey, location: RecordLocation) => RecordLocation | null;

/** Leaves out the entries below `logStartOffset`, and yields after each short step. Returns null if none is left. */
export function* mergeRuns(
  runs: readonly Run[],
  logStartOffset: number,
  store: RunStore,
  change?: EntryChange,
): Generator<void, Run | null> {
  const writer = new RunWriter(
    store,
    runs.reduce((sum, { summary }) => sum + summary.keyCount, 0),
  );
  // The cursor whose entry is next comes last.
  const queue = runs.map((run, age) => ({ cursor: run.newCursor(), age })).filter(({ cursor }) => cursor.next());
  queue.sort((one, other) => compare(other, one));
  while (queue.length > 0) {
    for (let count = 0; count < ENTRIES_PER_STEP && queue.length > 0; count++) {
      takeNext(queue, logStartOffset, writer, change);
    }
    yield;
  }
  return writer.isEmpty ? null : writer.finish();
}

interface Input {
  readonly cursor: RunCursor;
  readonly age: number;
}

function takeNext(queue: Input[], logStartOffset: number, writer: RunWriter, change: EntryChange | undefined): void {
  let at = queue.length - 1;
  const input = queue[at]!;
  const { block, entry, location } = input.cursor;
  const kept = location.offset < logStartOffset ? null : change ? change(input.cursor.key, location) : location;
  if (kept !== null) writer.add(block.bytes, block.keyStart(entry), block.keyEnd(entry), kept);
  if (!input.cursor.next()) return void queue.pop();
  for (; at > 0 && compare(queue[at - 1]!, input) < 0; at--) queue[at] = queue[at - 1]!;
  queue[at] = input;
}

function compare(one: Input, other: Input): number {
  const { block: a, entry: i } = one.cursor;
  const { block: b, entry: j } = other.cursor;
  return compareBytes(a.bytes, a.keyStart(i), a.keyEnd(i), b.bytes, b.keyStart(j), b.keyEnd(j)) || one.age - other.age;
}
