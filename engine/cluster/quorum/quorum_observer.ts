import type { Uuid } from "../../core/base/uuid.ts";
import { scans } from "../../io/scans.ts";
import type { Client } from "../client/client.ts";
import type { Clock } from "../../io/clock.ts";
import type { EpochLag } from "../metadata/epoch_lag.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import { hasChangeableVoters } from "../metadata/log/metadata_log.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { Suspicions } from "../raft/election/challenger.ts";
import { NOBODY } from "../raft/election/election.ts";
import { Following } from "../raft/following.ts";
import { FOREIGN_HISTORY, HistoryGuard } from "../raft/history/history_guard.ts";
import { Peers } from "../raft/peers.ts";
import type { ServerAddress } from "../raft/peers.ts";
import { ProgressWatch } from "../raft/progress_watch.ts";
import { Searching } from "../raft/election/searching.ts";
import { FollowedLog } from "./followed_log.ts";
import { loggedControllers, withoutAddresses } from "./logged_controllers.ts";
import type { RaftLogOptions } from "../raft/log/raft_log.ts";
import type { MetadataSource } from "./metadata_source.ts";
import type { QuorumLeader } from "./quorum_leader.ts";
import type { ReplicaKey } from "../raft/election/election.ts";
import { isVoter, votersOf } from "../raft/voters/voter_set.ts";

export interface ObserverSettings {
  /** controller.quorum.fetch.max.bytes and controller.quorum.fetch.snapshot.max.bytes */
  readonly fetchBytesMax: number;
  readonly snapshotBytesMax: number;
  /** controller.quorum.retry.backoff.ms */
  readonly retryMs: number;
}

export interface ObserverOptions extends RaftLogOptions {
  readonly clock: Clock;
  readonly leader: QuorumLeader;
  /** The controllers to query, and the voters among them if those are static. */
  readonly servers: readonly ServerAddress[];
  readonly voters: ReadonlyMap<number, ServerAddress>;
  /** The name of the controller listener. */
  readonly listenerName: string;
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

/** Kafka reserves the lowest ids, so no directory has this one. The zero id would match any. */
const NO_VOTER_DIRECTORY = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;

/** The errors of a controller that is not the leader, or leads in another epoch. */
const LEADER_ELSEWHERE: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.BROKER_NOT_AVAILABLE,
]);

/**
 * QuorumObserver: a broker's replica of the metadata log, which has no vote (KIP-595, KIP-630). It follows the latest
 * known leader, and queries the configured controllers and those in its log for as long as that one does not respond.
 *
 * Owner: a broker that joins a cluster, from `start` to `close`. Errors: `failed`; transient errors are retried.
 */
export class QuorumObserver implements MetadataSource {
  readonly #options: ObserverOptions;
  readonly #log: FollowedLog;
  readonly #peers: Peers;
  readonly #guard: HistoryGuard;
  readonly #progress: ProgressWatch;
  #searching: Searching | null = null;
  #following: Following | null = null;
  #logWork: Promise<void> = Promise.resolve();
  /** The queried address at which this epoch's leader has responded. It may advertise another. */
  #reachedAt: ServerAddress | null = null;
  /** A leader has accepted this log since the start. */
  #wasServed = false;
  #hasWarned = false;
  #listener: (image: MetadataImage, delta: ImageDelta) => void = () => {};
  #waiting: Waiting[] = [];
  readonly #failure = Promise.withResolvers<never>();
  #isStopped = false;
  #notedEpoch = -1;

  constructor(options: ObserverOptions) {
    const { connect, servers, voters } = options;
    this.#options = options;
    const log = (this.#log = new FollowedLog(options, (image, delta) => this.#committed(image, delta)));
    this.#peers = new Peers(connect, (id) => this.#reachedAt ?? voters.get(id) ?? null);
    const failed = (error: Error): void => this.#fail(error);
    this.#guard = new HistoryGuard({ ...options, log, failed, voterCount: () => servers.length });
    this.#progress = new ProgressWatch(options);
    options.leader.heard(log.lastEpoch, NOBODY);
    this.failed.catch(() => {}); // the failure is logged even if no caller awaits it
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

  problems(): Problem[] {
    const { environment, leader } = this.#options;
    return this.#progress.problems(environment.stall.reason ?? `no active controller is known: ${leader.whyUnknown}`);
  }

  start(): void {
    this.#search();
  }

  /** Called after every commit from now on. One listener. */
  onCommit(listener: (image: MetadataImage, delta: ImageDelta) => void): void {
    this.#listener = listener;
  }

  /** Resolves when the local image satisfies `isWanted`. */
  until(isWanted: (image: MetadataImage) => boolean): Promise<void> {
    if (isWanted(this.image)) return Promise.resolve();
    const here = new Promise<void>((resolve) => this.#waiting.push({ isWanted, resolve }));
    return Promise.race([here, this.failed]);
  }

  raiseEpochs(lags: readonly EpochLag[]): void {
    if (!this.#isStopped) this.#log.raiseEpochs(lags);
  }

  /** The voters may be replacing a sick leader, which then cannot name its successor. */
  consider(suspicions: Suspicions): void {
    if (suspicions.isSuspect(this.#options.leader.leaderId)) this.#search();
  }

  /** Resolves to false if a write failed. */
  async close(): Promise<boolean> {
    this.#stop();
    await this.#logWork;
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

  #search(): void {
    if (this.#searching !== null || this.#isStopped) return;
    const { leader, observer } = this.#options;
    this.#searching = new Searching({
      ...this.#options,
      ...observer,
      possibleServers: this.#serversInLog(),
      epoch: () => leader.epoch,
      peers: this.#peers,
      guard: this.#guard,
      heard: (epoch, leaderId) => this.#heard(epoch, leaderId),
      asked: (server, outcome) => this.#onProbeResult(server, outcome),
    });
    this.#searching.run().catch((error: Error) => this.#fail(error));
  }

  /** A copied directory that is configured for other controllers must not find its way back to the original cluster. */
  #serversInLog(): readonly ServerAddress[] {
    const { listenerName, servers } = this.#options;
    const logged = loggedControllers(this.#log, listenerName);
    const further = withoutAddresses(logged, servers);
    return this.#wasServed || further.length < logged.length ? further : [];
  }

  #onProbeResult(server: ServerAddress, outcome: ErrorCode | Error): void {
    const { clusterId, leader, logger, servers } = this.#options;
    if (outcome === ErrorCode.NONE) this.#reachedAt = server;
    if (typeof outcome === "number" && (outcome === ErrorCode.NONE || LEADER_ELSEWHERE.has(outcome))) return;
    const reason = typeof outcome === "number" ? refusalText(server, outcome, clusterId) : outcome.message;
    // Once its own cluster has served this directory, another cluster at a controller's address is only a wrong name.
    const isMisconfigured = outcome === ErrorCode.INCONSISTENT_CLUSTER_ID && !this.#wasServed;
    if (isMisconfigured && servers.includes(server)) return this.#fail(new KafkaError(outcome, reason));
    if (!this.#hasWarned) logger.warn("no controller to fetch metadata from: trying the others", { reason });
    this.#hasWarned = true;
    leader.lose(reason);
  }

  #heard(epoch: number, leaderId: number): void {
    const { leader } = this.#options;
    if (!leader.heard(epoch, leaderId)) return;
    this.#following?.end();
    this.#reachedAt = null;
    leader.lose("an election is under way");
    this.#search();
    if (leaderId !== NOBODY) this.#follow(epoch, leaderId).catch((error: Error) => this.#fail(error));
  }

  /** Under a voter's key, the leader would count this node as a healthy controller, although it cannot vote. */
  #fetchingKey(): ReplicaKey {
    const { directoryId, logger, nodeId: id } = this.#options;
    const voters = votersOf(this.#log.controls, { version: 0, voters: [] });
    if (!isVoter(voters, { id, directoryId })) return { id, directoryId };
    logger.warn("this voter runs as a broker only: restart it with a controller port, or remove it from the quorum");
    return { id, directoryId: NO_VOTER_DIRECTORY };
  }

  async #follow(epoch: number, leaderId: number): Promise<void> {
    const { environment, leader, observer } = this.#options;
    await this.#logWork;
    if (this.#isStopped || leader.epoch !== epoch) return;
    this.#following = new Following({
      ...this.#options,
      ...observer,
      crc32c: scans().crc32c,
      self: this.#fetchingKey(),
      leaderId,
      epoch: epoch as LeaderEpoch,
      log: this.#log,
      peers: this.#peers,
      guard: this.#guard,
      stall: environment.stall,
      progress: this.#progress,
      epochStored: null,
      exclusively: (work) => {
        const done = work();
        this.#logWork = done.catch(() => {}); // Following handles it
        return done;
      },
      served: () => this.#served(leaderId),
      caughtUp: () => this.#noteLeader(epoch, leaderId),
      interrupted: ({ message }) => {
        leader.lose(message);
        this.#search(); // a silent leader never names its successor
      },
      heard: (heardEpoch, id) => this.#heard(heardEpoch, id),
      failed: (error) => this.#fail(error),
    });
    await this.#following.run();
  }

  #served(leaderId: number): void {
    this.#searching?.end();
    this.#searching = null;
    this.#hasWarned = false;
    this.#wasServed = true;
    this.#options.leader.confirm(this.#peers.addressOf(leaderId)!);
  }

  #noteLeader(epoch: number, leaderId: number): void {
    const { voters } = this.#options;
    if (epoch === this.#notedEpoch) return;
    if (this.#log.noteLeader(leaderId, epoch, [...voters.keys()])) this.#notedEpoch = epoch;
  }

  #fail(error: Error): void {
    if (this.#isStopped) return;
    const fields = { reason: error.message };
    this.#options.logger.error("this node has stopped fetching the cluster's metadata", fields);
    this.#stop();
    this.#failure.reject(error);
  }

  #stop(): void {
    this.#isStopped = true;
    this.#searching?.end();
    this.#following?.end();
    this.#peers.close();
  }
}

function refusalText({ host, port }: ServerAddress, errorCode: ErrorCode, clusterId: string): string {
  const name = formatHostAndPort(host, port);
  if (errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID) {
    return `the controller at ${name} belongs to another cluster than this directory, ${clusterId}`;
  }
  if (errorCode === ErrorCode.UNKNOWN_TOPIC_ID || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
    return `${name} is a broker: give the address of the controllers' own listener`;
  }
  if (errorCode === FOREIGN_HISTORY) return `the controller at ${name} has a different history`;
  return `the controller at ${name} refuses this node's metadata fetch (${errorName(errorCode)})`;
}
