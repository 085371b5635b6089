import type { EpochLag } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { ReplicaKey } from "../raft/election.ts";
import type { ServerAddress } from "../raft/peers.ts";
import type { LeaderListener, Predecessor } from "../raft/raft_voter.ts";
import type { ImageListener } from "./followed_log.ts";
import type { QuorumRequests } from "../raft/quorum_requests.ts";

/** The metadata log as the leader of the quorum has it. */
export interface LedLog {
  /** All operations so far, those on their way included: what the next one is planned on. */
  readonly latest: MetadataImage;
  readonly nextOffset: Offset;
  /**
   * One operation, one batch. Resolves when a majority has it on its devices; rejects with KafkaError
   * NOT_CONTROLLER when this node leads no more, and the records may be committed or not.
   */
  append(records: readonly MetadataRecord[]): Promise<MetadataImage>;
  /** The same for all operations so far. */
  settled(): Promise<MetadataImage>;
}

/** Who decides for the cluster while this node leads. */
export interface LeadershipListener {
  /** Everything committed before is in `log.latest`. */
  begin(epoch: number, log: LedLog, predecessor?: Predecessor): void;
  end(): void;
}

/** The quorum that keeps the metadata log, as one of its voters sees it; that may be the only one. */
export interface MetadataQuorum {
  /** Who leads, as far as is known here; -1: nobody. */
  readonly leaderId: number;
  readonly epoch: number;
  /** All that is known to be committed. */
  readonly image: MetadataImage;
  /** Bytes of the log. */
  readonly sizeBytes: number;
  /** What other voters, and those who follow without a vote, ask of this one. */
  readonly requests: QuorumRequests;
  /** Rejects when this node can be no part of the quorum any more, with the reason. */
  readonly failed: Promise<never>;
  /** Those who have a vote, by their ids, and where they listen. */
  readonly controllers: ReadonlyMap<number, ServerAddress>;
  /** The same with their directories. */
  readonly voters: readonly ReplicaKey[];
  /** Null: nobody leads, or it is not known where. */
  readonly leaderAddress: ServerAddress | null;
  /** The level of the feature kraft.version: from 1 on the log says who has a vote. */
  readonly kraftVersion: number;
  /** Raises it to 1, for good. Rejects with KafkaError. */
  makeVotersChangeable(): Promise<void>;
  /** See MetadataSource. No effect on the leader, whose epochs are the reference. */
  raiseEpochs(lags: readonly EpochLag[]): void;
  onImage(listener: ImageListener): void;
  onLeadership(listener: LeadershipListener): void;
  /** Called after each change of `leaderId` or `epoch`. */
  onLeader(listener: LeaderListener): void;
  start(): void;
  /** Resolves to false when not all could be written. */
  close(): Promise<boolean>;
}
