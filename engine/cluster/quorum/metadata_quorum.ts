import type { EpochLag } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Suspicions } from "../raft/election/challenger.ts";
import type { ReplicaKey } from "../raft/election/election.ts";
import type { HolderCheck } from "../raft/history/holder_check.ts";
import type { ServerAddress } from "../raft/peers.ts";
import type { LeaderListener, Predecessor } from "../raft/raft_voter.ts";
import type { ImageListener } from "./followed_log.ts";
import type { QuorumRequests } from "../raft/quorum_requests.ts";

/** The quorum leader's view of the metadata log. */
export interface LedLog {
  /** The image including uncommitted operations. The next operation is planned on it. */
  readonly latest: MetadataImage;
  readonly nextOffset: Offset;
  /**
   * Appends one operation as one batch, and resolves when it is durable on a majority. Rejects with KafkaError
   * NOT_CONTROLLER if this node loses leadership; the records may or may not be committed then.
   */
  append(records: readonly MetadataRecord[]): Promise<MetadataImage>;
  /** The same for all operations so far. */
  drained(): Promise<MetadataImage>;
}

/** Acts as the active controller while this node leads the quorum. */
export interface LeadershipListener {
  /** Everything committed before is in `log.latest`. */
  begin(epoch: number, log: LedLog, predecessor?: Predecessor): void;
  end(): void;
}

/** The quorum that keeps the metadata log, as one of its voters sees it; that may be the only one. */
export interface MetadataQuorum {
  /** The leader id is -1 if no leader is known. */
  readonly leaderId: number;
  /** False once the leader has been silent for the fetch timeout. */
  readonly hasLiveLeader: boolean;
  readonly epoch: number;
  readonly holder: Pick<HolderCheck, "isClone" | "isHolder" | "isDecided">;
  /** The committed metadata. */
  readonly image: MetadataImage;
  /** Bytes of the log. */
  readonly sizeBytes: number;
  /** Handles requests from other voters and from observers. */
  readonly requests: QuorumRequests;
  /** Rejects, with the reason, when this node has to leave the quorum. */
  readonly failed: Promise<never>;
  /** The voters' addresses, by node id. */
  readonly controllers: ReadonlyMap<number, ServerAddress>;
  /** The voters' node ids and directory ids. */
  readonly voters: readonly ReplicaKey[];
  /** Null if the leader or its address is unknown. */
  readonly leaderAddress: ServerAddress | null;
  /** The level of kraft.version. From 1 on, the log defines the voters. */
  readonly kraftVersion: number;
  /** Raises kraft.version to 1, irreversibly. Rejects with KafkaError. */
  makeVotersChangeable(): Promise<void>;
  /** See MetadataSource. No effect on the leader, whose epochs are the reference. */
  raiseEpochs(lags: readonly EpochLag[]): void;
  /** Whether this node leads, and a broker without a vote has stopped fetching from it. */
  missesObserver(nodeId: number): boolean;
  problems(): readonly Problem[];
  /** Challenges the leader if this process's broker finds it sick. */
  consider(suspicions: Suspicions): void;
  onImage(listener: ImageListener): void;
  onLeadership(listener: LeadershipListener): void;
  /** Called after each change of `leaderId` or `epoch`. */
  onLeader(listener: LeaderListener): void;
  start(): void;
  /** Resolves to false if a write failed. */
  close(): Promise<boolean>;
}
