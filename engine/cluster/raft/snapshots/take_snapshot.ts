import { probe } from "../../../core/base/probes.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Client } from "../../client/client.ts";
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import { fetchSnapshotRequest, fetchSnapshotResponse } from "../../../core/wire/api/59_fetch_snapshot.ts";
import type { ReplicaKey } from "../election/election.ts";
import { isPeerError } from "../peers.ts";
import type { SnapshotId } from "./snapshot_file.ts";

export interface SnapshotTaking {
  /** Called before each chunk. Rejects with ConnectionLost. */
  readonly connected: () => Promise<Client>;
  readonly clusterId: string;
  readonly replica: ReplicaKey;
  readonly leaderEpoch: () => number;
  readonly snapshotId: SnapshotId;
  /** The size limit of one chunk. */
  readonly bytesMax: number;
  /** Called after each chunk. */
  readonly progressed?: () => void;
}

const FETCH_SNAPSHOT = { request: fetchSnapshotRequest, response: fetchSnapshotResponse };

/** Downloads a snapshot from the leader. Rejects with ConnectionLost, KafkaError. */
export async function takeSnapshot(taking: SnapshotTaking): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for (let position = 0, size = Infinity; position < size;) {
    const response = await fetchPiece(taking, position);
    const part = response.topics[0]?.partitions[0];
    const errorCode = response.errorCode || (part?.errorCode ?? ErrorCode.SNAPSHOT_NOT_FOUND);
    if (part === undefined || errorCode !== ErrorCode.NONE) {
      const text = `the controller refuses the snapshot fetch (${errorName(errorCode as ErrorCode)})`;
      throw new KafkaError(errorCode as ErrorCode, text);
    }
    const bytes = part.unalignedRecords as Uint8Array;
    if (part.position !== position || bytes.length === 0) {
      const text = "the controller sent a piece of a snapshot that was not asked for";
      throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, text);
    }
    taking.progressed?.();
    pieces.push(bytes);
    position += bytes.length;
    size = part.size;
  }
  if (pieces.length > 1) probe("Raft snapshot fetched in pieces");
  return Buffer.concat(pieces);
}

/** Tells the leader that the replica is alive, by asking for a snapshot that is never served. */
export async function sendHeartbeat(sender: Omit<SnapshotTaking, "bytesMax" | "snapshotId">): Promise<void> {
  try {
    await fetchPiece({ ...sender, snapshotId: { endOffset: 0, epoch: 0 } as SnapshotId, bytesMax: 1 }, 0);
  } catch (error) {
    if (!isPeerError(error)) throw error;
  }
}

async function fetchPiece(
  { bytesMax, clusterId, connected, leaderEpoch, replica, snapshotId }: SnapshotTaking,
  position: number,
): Promise<ValueOf<typeof fetchSnapshotResponse>> {
  const client = await connected();
  const partition = {
    partition: 0,
    currentLeaderEpoch: leaderEpoch(),
    snapshotId,
    position,
    replicaDirectoryId: replica.directoryId,
  };
  return client.call(FETCH_SNAPSHOT, {
    clusterId,
    replicaId: replica.id,
    maxBytes: bytesMax,
    topics: [{ name: METADATA_TOPIC_NAME, partitions: [partition] }],
  });
}
