/** A History as bytes: in requests, and in the file `quorum-history` (a CRC-32C, then the message). */
import { readUint32, writeInt32 } from "../../../core/base/int64.ts";
import { decode, encode } from "../../../core/wire/codec.ts";
import { raftHistoryFile, raftHistoryMessage } from "../../../core/wire/records/raft_history.ts";
import type { Disk } from "../../../io/disk.ts";
import { scans } from "../../../io/scans.ts";
import { RAFT_HISTORY_FILE } from "../../../storage/log/directory_names.ts";
import { listLogFiles } from "../snapshots/find_snapshot.ts";
import { EMPTY_HISTORY } from "./history.ts";
import type { History } from "./history.ts";
import { LogOutline } from "../log/log_outline.ts";
import { flawOfBatch } from "../log/raft_batch.ts";
import type { VoterStatus } from "../voters/voter_status.ts";

export interface StoredHistory extends History {
  /** The replica that `voterStatus` is true of. A copy of the folder on another node has no vote. */
  readonly owner: string;
  readonly voterStatus: VoterStatus;
  /** The replica has caught up, and has yet to ask for the vote that its static voters give it. */
  readonly lacksVote?: boolean;
}

export const ANY_OWNER = "";

/** Marks a folder that a tool has filled, whichever replica opens it. */
export const NEW_REPLICA: StoredHistory = { ...EMPTY_HISTORY, owner: ANY_OWNER, voterStatus: "new" };

const CRC_BYTES = 4;
const FIRST_BATCH_BYTES_MAX = 64 * 1024;

export function encodeHistory(history: History): Uint8Array {
  return encode(raftHistoryMessage, 0, history);
}

/** Null: the peer is Apache Kafka, and sends none. Throws WireError. */
export function decodeHistory(bytes: Uint8Array | null): History | null {
  return bytes === null ? null : decode(raftHistoryMessage, 0, bytes);
}

export function historyPath(folder: string): string {
  return `${folder}/${RAFT_HISTORY_FILE}`;
}

export function formatHistoryFile(stored: StoredHistory): Uint8Array {
  const bytes = Buffer.concat([new Uint8Array(CRC_BYTES), encode(raftHistoryFile, 0, stored)]);
  writeInt32(bytes, 0, scans().crc32c(bytes, CRC_BYTES, bytes.length) | 0);
  return bytes;
}

/**
 * For a single node, which keeps no history: stores how its log begins, before a snapshot lets retention
 * delete that. A quorum that the node meets later can then tell the two apart. Rejects with DiskFault.
 */
export async function storeBeginning(disk: Disk, folder: string, nodeId: number): Promise<void> {
  if ((await disk.statSoon(historyPath(folder))) !== null) return;
  const [segment] = listLogFiles(disk, folder).logs;
  if (segment === undefined) return;
  const file = disk.file(`${folder}/${segment}`);
  const bytes = new Uint8Array(FIRST_BATCH_BYTES_MAX);
  const outline = new LogOutline();
  try {
    const length = file.read(bytes, 0, bytes.length, 0);
    if (flawOfBatch(bytes, 0, length, scans().crc32c) === null) outline.add(bytes, 0);
  } finally {
    file.close();
  }
  const committed = outline.spans.map((span) => ({ ...span, voterIds: [nodeId] }));
  const history = { ...NEW_REPLICA, committed, voterIds: [nodeId] };
  await disk.replaceFileLater(historyPath(folder), formatHistoryFile({ ...history, voterStatus: "member" }));
}

export function readHistoryFile(disk: Disk, folder: string): StoredHistory | "missing" | "damaged" {
  const bytes = disk.readAll(historyPath(folder));
  if (bytes === null) return "missing";
  if (bytes.length <= CRC_BYTES) return "damaged";
  if (readUint32(bytes, 0) !== scans().crc32c(bytes, CRC_BYTES, bytes.length)) return "damaged";
  return decode(raftHistoryFile, 0, bytes.subarray(CRC_BYTES)) as StoredHistory;
}
