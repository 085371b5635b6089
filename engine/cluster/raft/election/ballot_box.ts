import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { DataDirectoryError } from "../../../core/model/errors.ts";
import type { Disk } from "../../../io/disk.ts";
import { QUORUM_STATE_FILE, formatQuorumState, parseQuorumState } from "./quorum_state.ts";
import type { QuorumState } from "./quorum_state.ts";
import type { LeaderEpoch } from "../../../core/model/offsets.ts";
import { NOBODY } from "./election.ts";
import type { Ballot } from "./election.ts";
import { ReplacedFile } from "../replaced_file.ts";

/** The file version and voter list that are stored with the ballot. */
export interface BallotFormat {
  readonly version: 0 | 1;
  readonly voterIds: readonly number[];
}

/** Returns null if the file is missing. Throws DataDirectoryError. */
export function readBallotFile(disk: Disk, dir: string): QuorumState | null {
  const path = `${dir}/${QUORUM_STATE_FILE}`;
  const bytes = disk.readAll(path);
  try {
    return bytes === null ? null : parseQuorumState(bytes);
  } catch (error) {
    if (!(error instanceof DataDirectoryError) || error.code !== "DAMAGED") throw error;
    const advice = "delete it, and start this node while the other voters, if there are any, have a leader";
    throw new DataDirectoryError("DAMAGED", `${path} is damaged: ${advice}`, error);
  }
}

/**
 * BallotBox: persists one voter's ballot. Messages that depend on the ballot must wait for `persisted`, or the node
 * could vote twice after a power loss.
 *
 * Owner: one RaftVoter. Errors: `persisted` rejects with a DiskFault from the first failure on.
 */
export class BallotBox {
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #file: ReplacedFile;

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#dir = dir;
    this.#file = new ReplacedFile(disk, `${dir}/${QUORUM_STATE_FILE}`);
  }

  /** `lastEpoch` is the log's last epoch, which applies if the file is missing or older. */
  read(lastEpoch: number): Ballot {
    const stored = readBallotFile(this.#disk, this.#dir);
    if (stored === null || stored.leaderEpoch < lastEpoch) {
      return { epoch: lastEpoch, leaderId: NOBODY, voted: null };
    }
    const { leaderEpoch, leaderId, votedDirectoryId, votedId } = stored;
    const voted = votedId === NOBODY ? null : { id: votedId, directoryId: votedDirectoryId };
    return { epoch: leaderEpoch, leaderId, voted };
  }

  keep({ epoch, leaderId, voted }: Ballot, { version, voterIds }: BallotFormat): void {
    this.#file.replace(
      formatQuorumState({
        leaderId,
        leaderEpoch: epoch as LeaderEpoch,
        votedId: voted?.id ?? NOBODY,
        votedDirectoryId: voted?.directoryId ?? ZERO_UUID,
        currentVoters: voterIds,
        version,
      }),
    );
  }

  get isStoring(): boolean {
    return this.#file.isWriting;
  }

  /** Resolves when the latest ballot is durable. */
  async persisted(): Promise<void> {
    await this.#file.persisted();
  }
}
