import { METADATA_TOPIC_ID } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import type { Clock } from "../../io/clock.ts";
import type { EpochLag } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import { hasChangeableVoters } from "../metadata/metadata_log.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { DataDirectoryError, KafkaError } from "../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import type { ServerAddress } from "../raft/peers.ts";
import type { SnapshotId } from "../raft/snapshot_file.ts";
import { ConnectAttempts } from "./connect_attempts.ts";
import { FollowedLog } from "./followed_log.ts";
import type { RaftLogOptions } from "../raft/raft_log.ts";
import type { MetadataSource } from "./metadata_source.ts";
import type { QuorumLeader } from "./quorum_leader.ts";
import { takeSnapshot } from "../raft/take_snapshot.ts";

export interface ObserverSettings {
  /** controller.quorum.fetch.max.bytes and controller.quorum.fetch.snapshot.max.bytes */
  readonly fetchBytesMax: number;
  readonly snapshotBytesMax: number;
  /** controller.quorum.retry.backoff.ms */
  readonly backoffMs: number;
}

export interface ObserverOptions extends RaftLogOptions {
  readonly clock: Clock;
  readonly leader: QuorumLeader;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  readonly observer: ObserverSettings;
  /** Rejects with ConnectionLost. */
  readonly connect: (address: ServerAddress) => Promise<Client>;
}

interface Waiting {
  readonly isWanted: (image: MetadataImage) => boolean;
  readonly resolve: () => void;
}

type PartitionAnswer = ValueOf<typeof fetchResponse>["responses"][number]["partitions"][number];

/** How long the leader may hold an answer back while nothing happens. */
const WAIT_MS_MAX = 500;
/** Before that a replica only says its id. */
const REPLICA_STATE_SINCE = 15;
/** Nobody was reached, or nobody leads: the others are asked a little later. */
const ASK_AGAIN_MS = 100;

/** What is asked of who does not lead, or leads in another epoch. */
const LEADER_ELSEWHERE: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.BROKER_NOT_AVAILABLE,
]);

/**
 * QuorumObserver: follows the metadata log of a cluster without a vote in it (KIP-595, KIP-630).
 *
 *   Fetch from the leader -> records: into the log -> high watermark: replayed into the image
 *     `-> other records than ours: cut | too far behind: take its snapshot | not the leader: find it
 *
 * Owner: a broker on its way into a cluster, from `start` to `close`. Errors: `failed`; whatever
 * may pass is tried again.
 */
export class QuorumObserver implements MetadataSource {
  readonly #options: ObserverOptions;
  readonly #log: FollowedLog;
  readonly #attempts: ConnectAttempts;
  #client: { readonly connection: Client; readonly address: ServerAddress } | null = null;
  #listener: (image: MetadataImage, delta: ImageDelta) => void = () => {};
  #waiting: Waiting[] = [];
  readonly #failure = Promise.withResolvers<never>();
  #isStopped = false;
  #notedEpoch = -1;
  #ended: Promise<void> = Promise.resolve();
  /** Told once for each time that nobody leads. */
  #isLost = false;

  constructor(options: ObserverOptions) {
    this.#options = options;
    this.#log = new FollowedLog(options, (image, delta) => this.#committed(image, delta));
    this.#attempts = new ConnectAttempts(options.clock, options.connect);
    this.failed.catch(() => {}); // it is logged, whether or not somebody waits
  }

  get image(): MetadataImage {
    return this.#log.image;
  }

  get kraftVersion(): number {
    return hasChangeableVoters(this.#log.committedControls) ? 1 : 0;
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }

  /** Rejects when this node cannot follow that cluster. */
  get failed(): Promise<never> {
    return this.#failure.promise;
  }

  start(): void {
    this.#ended = this.#run();
  }

  /** Called after every commit from now on. One listener. */
  onCommit(listener: (image: MetadataImage, delta: ImageDelta) => void): void {
    this.#listener = listener;
  }

  /** Resolves when the image is as wanted. */
  until(isWanted: (image: MetadataImage) => boolean): Promise<void> {
    if (isWanted(this.image)) return Promise.resolve();
    const here = new Promise<void>((resolve) => this.#waiting.push({ isWanted, resolve }));
    return Promise.race([here, this.failed]);
  }

  raiseEpochs(lags: readonly EpochLag[]): void {
    if (!this.#isStopped) this.#log.raiseEpochs(lags);
  }

  /** Resolves to false when not all could be written. */
  async close(): Promise<boolean> {
    this.#isStopped = true;
    this.#client?.connection.close();
    await this.#ended;
    this.#attempts.discard();
    return this.#log.close();
  }

  #committed(image: MetadataImage, delta: ImageDelta): void {
    this.#listener(image, delta);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const each of waiting) {
      if (each.isWanted(image)) each.resolve();
      else this.#waiting.push(each);
    }
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.#fetch();
      } catch (error) {
        if (error instanceof DataDirectoryError || isForGood(error)) return this.#giveUp(error);
        if (!(error instanceof ConnectionLost || error instanceof KafkaError)) throw error;
        await this.#lost(error);
      }
    }
  }

  #giveUp(error: Error): void {
    const fields = { reason: error.message };
    this.#options.logger.error("this node has stopped fetching the cluster's metadata", fields);
    this.#failure.reject(error);
  }

  async #lost(error: Error): Promise<void> {
    const { clock, leader, logger } = this.#options;
    if (!this.#isLost && !this.#isStopped) {
      logger.warn("no controller to fetch metadata from: trying the others", { reason: error.message });
    }
    this.#isLost = true;
    this.#client?.connection.close();
    this.#client = null;
    leader.lose(error.message);
    if (!this.#isStopped) await new Promise<void>((resolve) => clock.after(ASK_AGAIN_MS, resolve));
  }

  async #fetch(): Promise<void> {
    const { clusterId, directoryId, leader, nodeId, observer } = this.#options;
    const { connection, address } = await this.#connected();
    const isStateful = connection.versionOf(fetchRequest) >= REPLICA_STATE_SINCE;
    const answer = await connection.call({ request: fetchRequest, response: fetchResponse }, {
      clusterId,
      ...(isStateful ? { replicaState: { replicaId: nodeId, replicaEpoch: -1 } } : { replicaId: nodeId }),
      maxWaitMs: WAIT_MS_MAX,
      minBytes: 0,
      maxBytes: observer.fetchBytesMax,
      topics: [{
        topic: METADATA_TOPIC_NAME,
        topicId: METADATA_TOPIC_ID,
        partitions: [{
          partition: 0,
          // Older ones than that of our last record cannot be.
          currentLeaderEpoch: Math.max(leader.epoch, this.#log.lastEpoch),
          fetchOffset: this.#log.endOffset,
          lastFetchedEpoch: this.#log.lastEpoch,
          logStartOffset: -1,
          partitionMaxBytes: 0,
          replicaDirectoryId: directoryId,
          highWatermark: this.image.position.offset + 1,
        }],
      }],
      forgottenTopicsData: [],
    });
    const name = formatHostAndPort(address.host, address.port);
    if (answer.errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID) {
      const text = `the controller at ${name} belongs to another cluster than this directory, ${clusterId}`;
      throw new KafkaError(ErrorCode.INCONSISTENT_CLUSTER_ID, text);
    }
    refuse(answer.errorCode, `the controller at ${name} refuses this node's metadata fetch`);
    const partition = answer.responses[0]?.partitions[0];
    if (partition === undefined) throw unexpected("a response without metadata");
    const { currentLeader: { leaderEpoch, leaderId }, errorCode } = partition;
    const endpoints = answer.nodeEndpoints;
    if (leaderEpoch >= 0) leader.heard({ leaderId, leaderEpoch, endpoints });
    if (LEADER_ELSEWHERE.has(errorCode)) return this.#goElsewhere(address, errorCode);
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_ID || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
      const text = `${name} is a broker: give the address of the controllers' own listener`;
      throw new KafkaError(errorCode, text);
    }
    refuse(errorCode, `the controller at ${name} does not return its metadata`);
    leader.confirm(address);
    this.#attempts.discard();
    this.#isLost = false;
    await this.#take(partition);
    if (leader.epoch === this.#notedEpoch) return;
    if (this.#log.noteLeader(leader.leaderId, leader.epoch, leader.voterIds)) this.#notedEpoch = leader.epoch;
  }

  /** To the leader that was named; it may be the one that was asked, which only told its epoch. */
  async #goElsewhere(asked: ServerAddress, errorCode: number): Promise<void> {
    const { clock, leader, observer } = this.#options;
    leader.deny();
    const { named } = leader;
    const isSame = named?.host === asked.host && named.port === asked.port;
    if (isSame && errorCode === ErrorCode.FENCED_LEADER_EPOCH) return;
    this.#client?.connection.close();
    this.#client = null;
    await new Promise<void>((resolve) => clock.after(observer.backoffMs, resolve));
  }

  async #take({ divergingEpoch, highWatermark, records, snapshotId }: PartitionAnswer): Promise<void> {
    if (snapshotId.endOffset >= 0) {
      return this.#fetchSnapshot({
        endOffset: snapshotId.endOffset as Offset,
        epoch: snapshotId.epoch as LeaderEpoch,
      });
    }
    if (divergingEpoch.endOffset >= 0) {
      const { endOffset, epoch } = divergingEpoch;
      return this.#log.cutAt({ endOffset: endOffset as Offset, epoch: epoch as LeaderEpoch });
    }
    if (records !== null) this.#log.append(records as Uint8Array);
    this.#log.commitTo(highWatermark as Offset);
  }

  async #fetchSnapshot(snapshotId: SnapshotId): Promise<void> {
    const { clusterId, directoryId, leader, logger, nodeId, observer } = this.#options;
    logger.info("metadata is too far behind: fetching a snapshot", { endOffset: snapshotId.endOffset });
    const bytes = await takeSnapshot({
      connected: async () => (await this.#connected()).connection,
      clusterId,
      replica: { id: nodeId, directoryId },
      leaderEpoch: () => leader.epoch,
      snapshotId,
      bytesMax: observer.snapshotBytesMax,
    });
    await this.#log.beginWith(snapshotId, bytes);
  }

  async #connected() {
    if (this.#client !== null && !this.#client.connection.isLost) return this.#client;
    const { leader } = this.#options;
    while (!this.#isStopped) {
      const address = leader.next();
      const connection = await this.#attempts.take(address);
      if (connection !== null) {
        if (this.#isStopped) connection.close();
        this.#client = { address, connection };
        return this.#client;
      }
      leader.skip();
    }
    throw new ConnectionLost("this broker is stopping");
  }
}

function unexpected(what: string): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, `the controller sent ${what}`);
}

function refuse(errorCode: number, text: string): void {
  if (errorCode === ErrorCode.NONE) return;
  throw new KafkaError(errorCode as ErrorCode, `${text} (${errorName(errorCode as ErrorCode)})`);
}

/** Asked again, the answer would be the same. */
function isForGood(error: unknown): error is KafkaError {
  return error instanceof KafkaError && error.errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID;
}
