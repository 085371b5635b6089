import type { LeaderEpoch } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { scans } from "../../io/scans.ts";
import type { EpochLag } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { LedMetadata } from "../metadata/led_metadata.ts";
import { FollowedLog } from "./followed_log.ts";
import type { ImageListener } from "./followed_log.ts";
import type { Leader, WriteBatch } from "../raft/leading.ts";
import type { LeadershipListener, MetadataQuorum } from "./metadata_quorum.ts";
import type { ServerAddress } from "../raft/peers.ts";
import { RaftVoter } from "../raft/raft_voter.ts";
import type { VoterOptions } from "../raft/raft_voter.ts";

/** QuorumVoter: the RaftVoter of the metadata log. Owner: a controller. */
export class QuorumVoter extends RaftVoter<FollowedLog> implements MetadataQuorum {
  readonly #options: VoterOptions;
  readonly #imageListeners: ImageListener[];
  readonly #leadershipListeners: LeadershipListener[] = [];

  /** Reads the directory. Throws DataDirectoryError, DiskFault. */
  constructor(options: VoterOptions) {
    const listeners: ImageListener[] = [];
    const notify: ImageListener = (image, delta) => listeners.forEach((listener) => listener(image, delta));
    super(options, (ofLog) => new FollowedLog(ofLog, notify));
    this.#options = options;
    this.#imageListeners = listeners;
  }

  get image(): MetadataImage {
    return this.log.image;
  }

  raiseEpochs(lags: readonly EpochLag[]): void {
    if (this.isRunning && !this.isLeader) this.log.raiseEpochs(lags);
  }

  missesObserver(nodeId: number): boolean {
    return this.leading?.progress.missesObserver(nodeId) === true;
  }

  problems(): readonly Problem[] {
    if (this.isLeader || !this.isRunning) return [];
    const cause = this.#options.environment.stall.reason ?? this.peers.failures;
    return this.progress.problems(cause === "" ? "no active controller is known" : cause);
  }

  onImage(listener: ImageListener): void {
    this.#imageListeners.push(listener);
  }

  onLeadership(listener: LeadershipListener): void {
    this.#leadershipListeners.push(listener);
  }

  protected override formerAddress(): ServerAddress | null {
    return this.log.registrations().get(this.#options.nodeId)?.[0] ?? null;
  }

  protected override lead(epoch: LeaderEpoch, write: WriteBatch): Leader {
    const { log } = this;
    const { clock } = this.#options;
    const metadata = new LedMetadata({ clock, crc32c: scans().crc32c, log, epoch, write });
    log.setLeader(metadata);
    let isActive = false;
    return {
      begin: () => {
        if (log.isInTransaction) this.#abortTransaction(metadata);
        isActive = true;
        const predecessor = this.takePredecessor();
        for (const listener of this.#leadershipListeners) listener.begin(epoch, metadata, predecessor);
      },
      committed: () => metadata.committed(log.image.position.offset),
      revoked: (lastOffset, error) => metadata.takeBack(lastOffset, error),
      end: () => {
        log.setLeader(null);
        metadata.end();
        if (isActive) for (const listener of this.#leadershipListeners) listener.end();
      },
    };
  }

  /** Aborts the transaction that the previous leader left open. */
  #abortTransaction(metadata: LedMetadata): void {
    const value = { reason: "the active controller was replaced" };
    const aborted = metadata.append([{ kind: "abortTransaction", version: 0, value }]);
    aborted.catch((error: Error) => this.#options.logger.warn(error.message)); // the next leader aborts it
  }
}
