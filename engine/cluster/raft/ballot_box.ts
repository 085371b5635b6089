import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { Disk } from "../../io/disk.ts";
import { QUORUM_STATE_FILE, formatQuorumState, parseQuorumState } from "./quorum_state.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { NOBODY } from "./election.ts";
import type { Ballot } from "./election.ts";

/** How the quorum is written down beside the ballot. */
export interface BallotFormat {
  readonly version: 0 | 1;
  readonly voterIds: readonly number[];
}

/**
 * BallotBox: the ballot of one voter on its device. Whatever follows from a ballot is told to others when
 * `settled` has resolved: after a loss of power the node would vote anew.
 *
 * Owner: one RaftVoter. Concurrency: one write at a time; ballots that come meanwhile are written as one,
 * for the last says all that the others said. Errors: `settled` rejects with a DiskFault, for good.
 */
export class BallotBox {
  readonly #disk: Disk;
  readonly #path: string;
  #next: Uint8Array | null = null;
  #writing: Promise<void> | null = null;

  /** The directory `dir` is made, should it not be there. */
  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#path = `${dir}/${QUORUM_STATE_FILE}`;
    if (disk.exists(dir)) return;
    disk.makeDirectory(dir);
    disk.syncDirectory(dir.slice(0, dir.lastIndexOf("/")));
  }

  /** `lastEpoch`: that of the log, which may have been written where the file was lost. */
  read(lastEpoch: number): Ballot {
    const bytes = this.#disk.readAll(this.#path);
    const stored = bytes === null ? null : parseQuorumState(bytes);
    if (stored === null || stored.leaderEpoch < lastEpoch) {
      return { epoch: lastEpoch, leaderId: NOBODY, voted: null };
    }
    const { leaderEpoch, leaderId, votedDirectoryId, votedId } = stored;
    const voted = votedId === NOBODY ? null : { id: votedId, directoryId: votedDirectoryId };
    return { epoch: leaderEpoch, leaderId, voted };
  }

  keep({ epoch, leaderId, voted }: Ballot, { version, voterIds }: BallotFormat): void {
    this.#next = formatQuorumState({
      leaderId,
      leaderEpoch: epoch as LeaderEpoch,
      votedId: voted?.id ?? NOBODY,
      votedDirectoryId: voted?.directoryId ?? ZERO_UUID,
      currentVoters: voterIds,
      version,
    });
    this.#writing ??= this.#write();
    this.#writing.catch(() => {}); // whoever waits hears of it
  }

  get isStoring(): boolean {
    return this.#writing !== null;
  }

  /** Resolves when the last ballot that was given is on the device. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    while (this.#next !== null) {
      const bytes = this.#next;
      this.#next = null;
      await this.#disk.replaceFileLater(this.#path, bytes);
    }
    this.#writing = null;
  }
}
