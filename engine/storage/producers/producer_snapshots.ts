import { probe } from "../../core/base/probes.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { Crc32c } from "../../core/model/records.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { ProducerEntry } from "./producer_entry.ts";
import { SnapshotEncoder, outlineProducerSnapshot, parseProducerSnapshot } from "./producer_snapshot.ts";
import type { ProducerState } from "./producer_state.ts";
import { DELETED_SUFFIX, SNAPSHOT_SUFFIX, segmentPath } from "../segment/segment_names.ts";

/** The producers at one offset. They are encoded when the file is written. */
export interface FrozenProducers {
  readonly offset: Offset;
  readonly entries: readonly ProducerEntry[];
  /** With what Kafka's snapshots forget. */
  readonly isWhole: boolean;
}

/**
 * ProducerSnapshots: the `.snapshot` files of one log.
 *
 * Invariants:
 *  N1  `#offsets` ascends and names exactly the snapshot files in use; doubted ones are not in use
 *  N2  a file that cannot be read is removed and an older one used: the rest is replayed from the log
 *
 * Owner: one Log.
 */
export class ProducerSnapshots {
  readonly #environment: LogEnvironment;
  readonly #dir: string;
  readonly #crc32c: Crc32c;
  #offsets: Offset[];
  /** Files of a crashed run: only when the same is to be written are they used again. */
  #doubted: Set<Offset> | null = null;
  /** The one within the active segment, if any. */
  #checkpointed: Offset | null = null;
  /** Handles of the files written here: each may still wait for a sync when its file goes. */
  #handles: Map<Offset, DiskFile> | null = null;
  #writing: DiskFile | null = null;

  constructor(environment: LogEnvironment, dir: string, offsets: readonly Offset[], crc32c: Crc32c) {
    this.#environment = environment;
    this.#dir = dir;
    this.#crc32c = crc32c;
    this.#offsets = [...offsets].sort((one, other) => one - other);
  }

  get #disk(): Disk {
    return this.#environment.disk;
  }

  get #written(): Map<Offset, DiskFile> {
    return (this.#handles ??= new Map());
  }

  get offsets(): readonly Offset[] {
    return this.#offsets;
  }

  get latestOffset(): Offset | undefined {
    return this.#offsets.at(-1);
  }

  /**
   * Loads the newest readable snapshot in (above, upTo] into `producers`; without one they start empty
   * at `above`. Returns the notes of what was unreadable.
   */
  load(producers: ProducerState, above: Offset, upTo: Offset, nowMs: TimestampMs): string[] {
    const notes: string[] = [];
    for (let index = this.#offsets.length - 1; index >= 0; index--) {
      const offset = this.#offsets[index]!;
      if (offset > upTo) continue;
      if (offset <= above) break;
      const path = this.#path(offset);
      const snapshot = parseProducerSnapshot(this.#disk.readAll(path) ?? NOTHING, this.#crc32c);
      if (snapshot.ok) {
        producers.load(snapshot.value, offset, nowMs);
        return notes;
      }
      notes.push(`${path} removed: ${snapshot.reason}`);
      this.#remove(offset);
      this.#offsets.splice(index, 1);
    }
    producers.load([], above, nowMs);
    return notes;
  }

  /** The state of this moment, for `take`. */
  freezeFinal(producers: ProducerState): FrozenProducers {
    return { offset: producers.endOffset, entries: producers.freeze(), isWhole: this.#environment.hasPeers };
  }

  /**
   * Writes it, unless there is a snapshot of that offset. Returns the file, which may still need a sync even
   * if it was found: a killed process may have written it.
   */
  *take(frozen: FrozenProducers): Steps<DiskFile | null> {
    const { offset } = frozen;
    const latest = this.latestOffset;
    if (latest !== undefined && latest >= offset) {
      if (this.#checkpointed === offset) this.#checkpointed = null; // from now on it belongs here
      return this.#offsets.includes(offset) ? this.#handleOf(offset) : null;
    }
    const bytes = yield* this.#encode(frozen);
    if (this.#doubted?.delete(offset) === true) {
      const stored = this.#disk.readAll(this.#path(offset));
      if (stored !== null && Buffer.compare(stored, bytes) === 0) {
        this.#offsets.push(offset);
        return this.#handleOf(offset);
      }
    }
    return yield* this.#write(offset, bytes);
  }

  #handleOf(offset: Offset): DiskFile {
    if (!this.#written.has(offset)) this.#written.set(offset, this.#disk.file(this.#path(offset)));
    return this.#written.get(offset)!;
  }

  *#write(offset: Offset, bytes: Uint8Array): Steps<DiskFile> {
    const file = this.#disk.file(this.#path(offset));
    // From the start, so that `close` finds it whatever becomes of the steps.
    this.#writing?.close();
    this.#writing = file;
    yield* step.create(file, "keep");
    yield* step.truncate(file, 0);
    yield* step.write(file, [bytes], 0);
    this.#writing = null;
    this.#offsets.push(offset);
    this.#written.set(offset, file);
    return file;
  }

  /**
   * The state of this moment, to be written by `checkpoint` later; null when it is on disk already.
   * It is whole, for a start after an unclean stop, when clients send again what was not answered.
   */
  freeze(producers: ProducerState): FrozenProducers | null {
    const offset = producers.endOffset;
    const latest = this.latestOffset;
    if (latest !== undefined && latest >= offset) return null;
    return { offset, entries: producers.freeze(), isWhole: true };
  }

  *#encode({ entries, isWhole }: FrozenProducers): Steps<Uint8Array> {
    let earlierBatches = 0;
    if (isWhole) yield* this.#inSlices(entries, (entry) => (earlierBatches += entry.earlierCount));
    const encoder = new SnapshotEncoder(entries.length, isWhole ? earlierBatches : null);
    yield* this.#inSlices(entries, (entry) => encoder.add(entry.toSnapshot(isWhole)));
    return encoder.finish(this.#crc32c);
  }

  *#inSlices(entries: readonly ProducerEntry[], action: (entry: ProducerEntry) => unknown): Steps {
    const { clock, thresholds: { producersPerSlice } } = this.#environment;
    for (let from = 0; from < entries.length; from += producersPerSlice) {
      if (from > 0) {
        probe("producer snapshot is encoded in slices");
        yield* step.pause(clock);
      }
      entries.slice(from, from + producersPerSlice).forEach(action);
    }
  }

  /**
   * Writes a snapshot within the active segment; it replaces the last one of this kind. Whoever finds it
   * may believe the index entries below it, so the caller has synced those.
   */
  *checkpoint(snapshot: FrozenProducers): Steps {
    const latest = this.latestOffset;
    if (latest !== undefined && latest >= snapshot.offset) return; // a roll was faster
    yield* this.#write(snapshot.offset, yield* this.#encode(snapshot));
    const before = this.#checkpointed;
    this.#checkpointed = snapshot.offset;
    if (before === null) return;
    this.#offsets = this.#offsets.filter((each) => each !== before);
    const file = this.#handleOf(before);
    this.#written.delete(before);
    yield* step.remove(file);
  }

  /** The newest offset in (above, upTo] whose file can be read, or null. */
  newestReadable(above: Offset, upTo: Offset): Offset | null {
    for (const offset of this.#offsets.toReversed()) {
      if (offset > upTo) continue;
      if (offset <= above) break;
      const bytes = this.#disk.readAll(this.#path(offset)) ?? NOTHING;
      if (outlineProducerSnapshot(bytes, this.#crc32c).ok) return offset;
    }
    return null;
  }

  /** The newest from which producers are known as well as they were; null: none is. */
  newestWhole(): Offset | null {
    for (const offset of this.#offsets.toReversed()) {
      const bytes = this.#disk.readAll(this.#path(offset)) ?? NOTHING;
      const outline = outlineProducerSnapshot(bytes, this.#crc32c);
      if (outline.ok && outline.value.isWhole) return offset;
    }
    return null;
  }

  /** Takes the files above `offset` out of use: they may describe what is no longer there. */
  doubtAbove(offset: Offset): void {
    for (const doubtful of this.#offsets) if (doubtful > offset) (this.#doubted ??= new Set()).add(doubtful);
    this.#offsets = this.#offsets.filter((each) => each <= offset);
  }

  /** Removes the doubted files that were not written again. */
  removeDoubted(): void {
    for (const offset of this.#doubted ?? []) this.#remove(offset);
    this.#doubted = null;
  }

  /** Removes the files above `offset`: they describe what is no longer there. */
  removeAbove(offset: Offset): void {
    for (const stale of this.#offsets.filter((each) => each > offset)) {
      this.#remove(stale);
    }
    this.#offsets = this.#offsets.filter((each) => each <= offset);
  }

  /** Removes the files that are of no use any more once the log starts at `offset`. */
  removeUpTo(offset: Offset): void {
    for (const stale of this.#offsets.filter((each) => each <= offset)) {
      this.#remove(stale);
    }
    this.#offsets = this.#offsets.filter((each) => each > offset);
  }

  /** Removes the files that belong to no segment, but keeps the newest beyond the last base offset. */
  removeStrays(baseOffsets: ReadonlySet<Offset>, lastBaseOffset: Offset): void {
    const newest = this.latestOffset;
    for (const offset of [...this.#offsets]) {
      if (baseOffsets.has(offset)) continue;
      if (offset === newest && offset > lastBaseOffset) continue;
      this.#remove(offset);
      this.#offsets.splice(this.#offsets.indexOf(offset), 1);
    }
  }

  /** The handle that `take` returned for this offset, which may still wait for its sync. */
  writtenFile(offset: Offset): DiskFile | undefined {
    return this.#written.get(offset);
  }

  /**
   * The snapshot that goes with a deleted segment gets its `.deleted` name, and is the caller's from now on;
   * null when there is none.
   */
  *markDeleted(offset: Offset): Steps<DiskFile | null> {
    if (!this.#offsets.includes(offset)) return null;
    const path = this.#path(offset);
    const file = this.#written.get(offset) ?? this.#disk.file(path);
    // An operator may have removed it with its segment.
    if ((yield* step.stat(this.#disk, path)) === null) file.moved(path + DELETED_SUFFIX);
    else yield* step.rename(file, path + DELETED_SUFFIX);
    this.#offsets = this.#offsets.filter((each) => each !== offset);
    if (this.#checkpointed === offset) this.#checkpointed = null;
    this.#written.delete(offset);
    return file;
  }

  /** Lets go of the descriptors. */
  close(): void {
    this.#writing?.close();
    for (const file of this.#handles?.values() ?? []) file.close();
    this.#handles = null;
  }

  #remove(offset: Offset): void {
    const file = this.#written.get(offset);
    this.#written.delete(offset);
    if (file === undefined) this.#disk.remove(this.#path(offset));
    else file.remove();
  }

  #path(offset: Offset): string {
    return segmentPath(this.#dir, offset, SNAPSHOT_SUFFIX);
  }
}

const NOTHING = new Uint8Array(0);
