/**
 * The newest deleted offset of each key, which proves that the reader of a quiet key has missed nothing. The key index
 * cannot tell, because it may be closed, or behind the log, when records are deleted.
 *
 * Only a partition that has the file pays for it: its records are read once more before they leave the disk.
 *
 *   millrace.keys.skipped   CRC-32C of the rest | JSON
 */
import { readUint32, writeInt32 } from "../../core/base/int64.ts";
import { batchesIn, recordsOfBatch } from "../../core/model/batch_run.ts";
import { CompressionError } from "../../core/model/compression.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen } from "../../io/file_steps.ts";
import { scans } from "../../io/scans.ts";
import { latin1Of } from "../../io/text_bytes.ts";
import { streamOf } from "../erasure/companions.ts";
import type { Erasures } from "../erasure/erasures.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { whenLoaded } from "../segment/pending_read.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import { DELETED_KEYS_FILE } from "./directory_names.ts";
import { isAborted } from "./next_record.ts";
import { readNoteFile } from "./skipped_note.ts";
import type { FrontedLog } from "./skipped_front.ts";

export const DELETED_KEYS_MAX = 20_000;
/** Keys that begin with the same bytes up to this length count as one. */
const KEY_BYTES_MAX = 128;
const READ_BYTES = 256 << 10;
const CRC_BYTES = 4;

/** Every key with a committed record in [from, to) is in `newest`, which is ordered by offset. */
interface Note {
  from: number;
  to: number;
  readonly newest: Map<string, number>;
}

const OF_LOGS = new WeakMap<FrontedLog, DeletedKeys>();

export class DeletedKeys {
  /** The log was never compacted, and its topic has an erasure ID. */
  lacksOnlyErased = false;
  readonly #log: FrontedLog;
  readonly #environment: LogEnvironment;
  readonly #path: string;
  /** Readers come in bursts, and the file has the same. */
  #cached: WeakRef<Note> | null = null;
  /** The file covers the offsets below it. -1 if that is not known. */
  #savedTo = -1;
  #updating: Promise<Note> | null = null;

  static of(log: FrontedLog, environment: LogEnvironment): DeletedKeys {
    return OF_LOGS.getOrInsertComputed(log, () => new DeletedKeys(log, environment));
  }

  private constructor(log: FrontedLog, environment: LogEnvironment) {
    this.#log = log;
    this.#environment = environment;
    this.#path = `${log.dir}/${DELETED_KEYS_FILE}`;
  }

  /** Creates the file, so that deletions are noted from now on. */
  async keep(): Promise<void> {
    if (this.#savedTo < 0) await this.#noteBelow(0);
  }

  /** Deletes the file. */
  async drop(): Promise<void> {
    while (this.#updating !== null) await this.#updating.catch(ignore);
    [this.#cached, this.#savedTo] = [null, -1];
    if (this.#log.isOpen) await this.#log.disk.removeLater(this.#path);
  }

  /** Removes erased keys from the file. Nobody misses an erased record. Rejects with KafkaError. */
  async forget(erasures: Erasures): Promise<void> {
    if (erasures.isEmpty || (await this.#log.disk.statSoon(this.#path)) === null) return;
    const note = await this.#noteBelow(this.#log.logStartOffset);
    const long = new Set(erasures.notes.flatMap((each) => ("key" in each ? each.key.slice(0, KEY_BYTES_MAX) : [])));
    for (const [name, offset] of note.newest) {
      // A name that was cut short may stand for other keys too.
      const isTruncated = name.length === KEY_BYTES_MAX && (long.has(name) || long.has(streamOf(name)));
      if (isTruncated) note.from = Math.max(note.from, offset + 1);
      if (isTruncated || erasures.hides(name, offset)) note.newest.delete(name);
    }
    while (this.#updating !== null) await this.#updating.catch(ignore);
    await (this.#updating = this.#save(note)
      .then(() => note)
      .finally(() => (this.#updating = null)));
  }

  /** Called before the batches below `end` leave the disk. A fault costs only the evidence, not the deletion. */
  beforeDeletion(end: number): Soon<void> {
    return andThen(this.#log.disk.statSoon(this.#path), (facts) =>
      facts === null && this.#updating === null ? undefined : this.#noteBelow(end).then(ignore),
    );
  }

  async has(key: Uint8Array): Promise<boolean> {
    if ((await this.#log.disk.statSoon(this.#path)) === null) return false;
    return (await this.#noteBelow(this.#log.logStartOffset)).newest.has(nameOf(key));
  }

  /** Whether it is certain that no deleted record from `offset` on had this key, or a key with this prefix. */
  async lacks(key: Uint8Array, isPrefix: boolean, offset: number): Promise<boolean> {
    const { logStartOffset } = this.#log;
    const { from, newest, to } = await this.#noteBelow(logStartOffset);
    if (offset < from || to < logStartOffset) return false;
    const name = nameOf(key);
    if (!isPrefix) return (newest.get(name) ?? -1) < offset;
    return !newest.entries().some(([each, at]) => at >= offset && each.startsWith(name));
  }

  async #noteBelow(end: number): Promise<Note> {
    for (;;) {
      const cached = this.#cached?.deref();
      if (cached !== undefined && this.#savedTo >= end) return cached;
      if (this.#updating === null) return (this.#updating = this.#update(end).finally(() => (this.#updating = null)));
      await this.#updating;
    }
  }

  async #update(end: number): Promise<Note> {
    const note = this.#cached?.deref() ?? (await this.#load());
    this.#cached = new WeakRef(note);
    while (note.to < end && this.#log.isOpen) {
      const before = note.to;
      await this.#readOn(note, end).catch(ignoreDamage);
      if (note.to === before) break;
    }
    if (note.to > this.#savedTo) await this.#save(note).catch(ignoreDamage);
    return note;
  }

  async #readOn(note: Note, end: number): Promise<void> {
    const log = this.#log;
    const { disk, scanner } = this.#environment;
    const found = await whenLoaded(log.dir, () => {
      const segment = log.readableSegments.find(({ readableEnd }) => readableEnd > note.to);
      if (segment === undefined) return null;
      segment.requireOpen?.(disk);
      const offset = Math.max(note.to, segment.baseOffset) as Offset;
      const position = scanner.run(false, () => positionOf(segment, offset, scanner));
      return { segment, position, batchBytes: scanner.sizeBytes };
    });
    if (found === null) return;
    const { batchBytes, position, segment } = found;
    if (position < 0) return void (note.from = note.to = Math.min(end, segment.readableEnd));
    const length = Math.min(Math.max(READ_BYTES, batchBytes), segment.readableBytes - position);
    await segment.file.readLater(position, length, (bytes) => this.#add(note, bytes, end));
  }

  /** Stops at a damaged batch. */
  #add(note: Note, bytes: Uint8Array, end: number): void {
    const { newest } = note;
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      const { start } = span;
      if (note.to >= end) return;
      if (scans().crc32c(bytes, start + batch.ATTRIBUTES_AT, span.end) !== batch.crcOf(bytes, start)) return;
      const baseOffset = batch.baseOffsetOf(bytes, start);
      const next = batch.nextOffsetOf(bytes, start);
      // The records of a gap may have had any key.
      if (baseOffset > note.to) note.from = baseOffset;
      const count = batch.recordsCountOf(bytes, start);
      // Unlike a purge, what stands for lost or trimmed records has one timestamp for both.
      const isFiller = count === 0 && batch.baseTimestampOf(bytes, start) === batch.maxTimestampOf(bytes, start);
      if (count !== next - baseOffset && (isFiller || !this.lacksOnlyErased)) note.from = next;
      const attributes = batch.attributesOf(bytes, start);
      const producerId = batch.producerIdOf(bytes, start);
      if (!isAborted(this.#log, { attributes, baseOffset, producerId })) {
        for (const { key, offset } of recordsOfBatch(bytes, span, note.to as Offset, this.#environment.codecs)) {
          if (key === null || offset >= end) continue;
          const name = nameOf(key);
          newest.delete(name);
          newest.set(name, offset);
        }
      }
      note.to = Math.min(next, end);
      if (newest.size > 2 * DELETED_KEYS_MAX) forgetOldest(note);
    }
  }

  async #load(): Promise<Note> {
    const bytes = (await readNoteFile(this.#log.disk, this.#path).catch(ignoreDamage)) ?? new Uint8Array(0);
    this.#savedTo = -1;
    if (bytes.length > CRC_BYTES && scans().crc32c(bytes, CRC_BYTES, bytes.length) === readUint32(bytes, 0)) {
      const text = Buffer.from(bytes.subarray(CRC_BYTES)).toString();
      const { from, keys, to } = JSON.parse(text) as { from: number; to: number; keys: [string, number][] };
      // A log that was truncated below the note's end has other records there.
      if (to <= this.#log.logEndOffset) return { from, to: (this.#savedTo = to), newest: new Map(keys) };
    }
    return { from: 0, to: 0, newest: new Map() };
  }

  async #save(note: Note): Promise<void> {
    forgetOldest(note);
    const { from, newest, to } = note;
    const text = JSON.stringify({ from, to, keys: [...newest] });
    const bytes = Buffer.concat([new Uint8Array(CRC_BYTES), Buffer.from(text)]);
    writeInt32(bytes, 0, scans().crc32c(bytes, CRC_BYTES, bytes.length) | 0);
    // Otherwise a power loss could give these offsets to other records.
    if (this.#log.isOpen && to > 0) await this.#log.flush();
    if (this.#log.isOpen) await this.#log.disk.replaceFileLater(this.#path, bytes);
    this.#savedTo = to;
  }
}

function nameOf(key: Uint8Array): string {
  return latin1Of(key, 0, Math.min(key.length, KEY_BYTES_MAX));
}

function forgetOldest(note: Note): void {
  for (const [name, offset] of note.newest) {
    if (note.newest.size <= DELETED_KEYS_MAX) return;
    note.newest.delete(name);
    note.from = Math.max(note.from, offset + 1);
  }
}

function ignoreDamage(error: unknown): null {
  if (error instanceof KafkaError || error instanceof CompressionError || error instanceof RecordsError) return null;
  throw error;
}
