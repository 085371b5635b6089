/**
 * The files of a key index, in its partition's directory. Apache Kafka ignores them, and they can be deleted while
 * the database is closed.
 *
 *   millrace.keys        the checkpoint: CRC-32C of the rest | header length | JSON header | entries | keys | slots
 *   millrace.keys-SEED   the history file of the build with that hash seed
 */
import { readInt32, readUint32, writeInt32 } from "../../../core/base/int64.ts";
import type { DiskFile } from "../../../io/disk.ts";
import type { Random } from "../../../io/random.ts";
import { scans } from "../../../io/scans.ts";
import type { Log } from "../../../storage/log/log.ts";
import { HISTORY_ENTRY_BYTES, HistoryFile } from "./history_file.ts";
import { IndexState } from "./index_state.ts";
import type { IndexProgress } from "./index_state.ts";
import { newHashSeed } from "./key_hash.ts";
import type { HashSeed } from "./key_hash.ts";
import { ENTRY_BYTES, KeyTable, SLOT_BYTES } from "./key_table.ts";
import { KEY_INDEX_FILE } from "../../../storage/log/directory_names.ts";

const FORMAT = 1;
const PREFIX_BYTES = 8;
const HEADER_BYTES_MAX = 1_024;

type IndexedLog = Pick<Log, "dir" | "disk" | "topicId">;

interface Header extends IndexProgress {
  readonly format: number;
  readonly topicId: string;
  readonly seed: HashSeed;
  readonly keyCount: number;
  readonly keyBytes: number;
  readonly slotCount: number;
  readonly historyCount: number;
}

export function emptyState(log: IndexedLog, random: Random): IndexState {
  const seed = newHashSeed(random);
  return new IndexState(new KeyTable(seed), new HistoryFile(log.disk.file(historyPath(log, seed)), seed, 0));
}

/** Resolves to null if the checkpoint is missing, corrupt, or of another topic or format. */
export async function loadCheckpoint(log: IndexedLog): Promise<IndexState | null> {
  const path = `${log.dir}/${KEY_INDEX_FILE}`;
  const size = log.disk.fileSize(path);
  if (size < PREFIX_BYTES) return null;
  const file = log.disk.file(path);
  try {
    if (!file.isResident(0, size)) await file.warm(0, size);
    return readCheckpoint(log, file, size);
  } finally {
    file.close();
  }
}

function readCheckpoint(log: IndexedLog, file: DiskFile, size: number): IndexState | null {
  const start = new Uint8Array(PREFIX_BYTES + HEADER_BYTES_MAX);
  file.read(start, 0, start.length, 0);
  const headerEnd = PREFIX_BYTES + readInt32(start, 4);
  const header = parseHeader(start.subarray(PREFIX_BYTES, headerEnd));
  if (header?.format !== FORMAT || header.topicId !== log.topicId) return null;
  const { historyCount, keyBytes, keyCount, lastBatch, logBytes, seed, slotCount } = header;
  if (![keyCount, keyBytes, slotCount].every((count) => Number.isSafeInteger(count) && count >= 0)) return null;
  if (headerEnd + keyCount * ENTRY_BYTES + keyBytes + slotCount * SLOT_BYTES !== size) return null;
  const table = new KeyTable(seed, keyCount, keyBytes, slotCount);
  const { contents } = table;
  let position = headerEnd;
  for (const part of contents) {
    file.read(part, 0, part.length, position);
    position += part.length;
  }
  if (scans().crc32cPieces([start.subarray(4, headerEnd), ...contents]) !== readUint32(start, 0)) return null;
  const path = historyPath(log, seed);
  if (historyCount > 0 && log.disk.fileSize(path) < historyCount * HISTORY_ENTRY_BYTES) return null;
  return new IndexState(table, new HistoryFile(log.disk.file(path), seed, historyCount), { lastBatch, logBytes });
}

function parseHeader(bytes: Uint8Array): Header | null {
  try {
    return JSON.parse(Buffer.from(bytes).toString()) as Header | null;
  } catch {
    return null;
  }
}

/** The state may change meanwhile. `isWanted` is false once the directory may belong to another topic. */
export async function saveCheckpoint(log: IndexedLog, state: IndexState, isWanted: () => boolean): Promise<void> {
  const { history, progress, table } = state;
  const [entries, keys, slots] = table.contents;
  history.writeBuffered();
  const header: Header = {
    format: FORMAT,
    topicId: log.topicId,
    seed: table.seed,
    keyCount: table.count,
    keyBytes: keys.length,
    slotCount: slots.length / SLOT_BYTES,
    historyCount: history.count,
    ...progress,
  };
  const text = Buffer.from(JSON.stringify(header));
  const bytes = Buffer.concat([new Uint8Array(PREFIX_BYTES), text, entries, keys, slots]);
  writeInt32(bytes, 4, text.length);
  writeInt32(bytes, 0, scans().crc32c(bytes, 4, bytes.length) | 0);
  if (history.count > 0) await history.file.sync();
  if (isWanted()) await log.disk.replaceFileLater(`${log.dir}/${KEY_INDEX_FILE}`, bytes);
}

/** Removes all files of the index except those of `kept`. */
export function removeIndexFiles({ dir, disk }: IndexedLog, kept: IndexState | null): void {
  if (!disk.isDirectory(dir)) return;
  const keptPaths = kept === null ? [] : [`${dir}/${KEY_INDEX_FILE}`, kept.history.file.path];
  for (const name of disk.list(dir)) {
    const path = `${dir}/${name}`;
    if (name.startsWith(KEY_INDEX_FILE) && !keptPaths.includes(path)) disk.remove(path);
  }
}

function historyPath({ dir }: IndexedLog, seed: HashSeed): string {
  return `${dir}/${KEY_INDEX_FILE}-${seed.map((word) => word.toString(16).padStart(8, "0")).join("")}`;
}
