import { probe } from "../../core/base/probes.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import type { Successor } from "../../storage/partition/partition.ts";
import type { FollowedPartition } from "./followed_partition.ts";
import type { Mode, ModeEvent } from "./partition_mode.ts";
import { PartitionProgress } from "./partition_progress.ts";
import type { ProgressContext } from "./partition_progress.ts";
import { ReplicaFetcher } from "./replica_fetcher.ts";
import type { FetcherOptions } from "./replica_fetcher.ts";
import { StandstillReport } from "./standstill.ts";
import { StreamConnection } from "./stream/stream_connection.ts";

/** A standstill has no event, so only a timer can log it. */
const LOG_CHECK_MS = 10_000;
/** A sick leader gets this long to read an announcement before its stream may be closed. */
const LINGER_MS = 5_000;

/** One connection to the leader, with the partitions that it serves. */
interface ModeConnection {
  /** It is connected, and the leader has responded on it lately. */
  readonly isWorking: boolean;
  /** Starts to connect, if necessary. */
  open(): void;
  follow(partition: FollowedPartition): void;
  forget(partition: FollowedPartition): void;
  stop(): void;
}

interface ModeConnections extends Readonly<Record<Mode, ModeConnection>> {
  readonly fetching: ReplicaFetcher;
  readonly "catching up": ReplicaFetcher;
  readonly "streaming light": StreamConnection;
  readonly "streaming heavy": StreamConnection;
}

/**
 * LeaderConnections: follows one leader. Partitions that lag far behind, and heavy ones, use separate connections, so
 * that a light partition's record does not wait behind their megabytes. The connections report events,
 * partition_mode.ts decides, and this class moves the partitions.
 *
 * Invariant: a partition is in the connection that its mode names, and in no other.
 *
 * Owner: Replication. Errors: none.
 */
export class LeaderConnections {
  readonly #options: FetcherOptions;
  readonly #connections: ModeConnections;
  readonly #context: ProgressContext;
  readonly #progress = new Map<FollowedPartition, PartitionProgress>();
  readonly #stopChecks: Cancel;
  #loggedCauses: ReadonlySet<string> = new Set();
  #announcedMs = -Infinity;

  constructor(options: FetcherOptions) {
    const { clock, settings } = options;
    const took = (partition: FollowedPartition): void => this.#on(this.#progress.get(partition)!, "fetched");
    this.#options = options;
    this.#connections = {
      fetching: new ReplicaFetcher({ ...options, took }),
      "catching up": new ReplicaFetcher({ ...options, took }),
      "streaming light": this.#newStreamConnection(),
      "streaming heavy": this.#newStreamConnection(),
    };
    this.#context = { clock, settings, connections: this.#connections, streamsTo: (disk) => this.#streamsTo(disk) };
    this.#stopChecks = clock.every(LOG_CHECK_MS, () => this.#logStandstills());
  }

  get isIdle(): boolean {
    return this.#progress.size === 0;
  }

  /** A stream that fails hands its partitions to a fetcher, so only the fetchers have problems. */
  *problems(): Generator<Problem, void, undefined> {
    const outage = this.#connections.fetching.problem ?? this.#connections["catching up"].problem;
    if (outage !== null) yield outage;
    yield* this.#standstills().values();
  }

  follow(partition: FollowedPartition): void {
    this.#progress.set(partition, new PartitionProgress(partition, this.#context));
    this.#connections.fetching.follow(partition);
  }

  /** Tells the leader who has replaced it, if the partition is streamed. Others have no producer waiting. */
  announce(partition: FollowedPartition, successor: Successor): void {
    const mode = this.#progress.get(partition)?.mode;
    if (mode !== "streaming light" && mode !== "streaming heavy") return;
    this.#connections[mode].announce(partition, successor);
    this.#announcedMs = this.#options.clock.monotonicMs();
  }

  /** How much longer the connections are needed, even without partitions. */
  get lingerMs(): number {
    return Math.ceil(this.#announcedMs + LINGER_MS - this.#options.clock.monotonicMs());
  }

  forget(partition: FollowedPartition): void {
    const mode = this.#progress.get(partition)?.mode;
    this.#progress.delete(partition);
    if (mode !== undefined) this.#connections[mode].forget(partition);
  }

  stop(): void {
    this.#stopChecks();
    for (const connection of Object.values<ModeConnection>({ ...this.#connections })) connection.stop();
  }

  #newStreamConnection(): StreamConnection {
    return new StreamConnection(this.#options, {
      took: (partition, bytes) => {
        const progress = this.#progress.get(partition)!;
        progress.weigh(bytes);
        this.#on(progress, "streamed");
      },
      onStalled: (partition) => this.#on(this.#progress.get(partition)!, "stalled"),
      handBack: (partition) => this.#on(this.#progress.get(partition)!, "detached"),
      onEnd: (error) => this.#streamEnded(error),
    });
  }

  #on(progress: PartitionProgress, event: ModeEvent): void {
    const { mode, partition } = progress;
    const next = progress.step(event);
    if (next === mode) return;
    if (event === "streamed") probe("partition changes its stream");
    if (event === "stalled") probe("stalled partition leaves the stream");
    if (next === "catching up") probe("partition starts to catch up");
    if (next === "streaming light" || next === "streaming heavy") probe("partition enters a stream");
    this.#connections[mode].forget(partition);
    this.#connections[next].follow(partition);
  }

  #streamsTo(disk: Disk): boolean {
    const connections = this.#connections;
    if (this.#options.settings.streamWindowBytes === null || !connections.fetching.isStreamOffered) return false;
    return !connections["streaming light"].isStalled(disk) && !connections["streaming heavy"].isStalled(disk);
  }

  #standstills(): Map<string, Problem> {
    const { clock, leaderId } = this.#options;
    const report = new StandstillReport(leaderId, clock.monotonicMs());
    for (const fetcher of [this.#connections.fetching, this.#connections["catching up"]]) {
      // What the leader said before an outage is no longer the cause.
      if (fetcher.problem === null) fetcher.reportStandstills(report);
    }
    return report.problems();
  }

  #logStandstills(): void {
    const problems = this.#standstills();
    for (const [cause, { reason }] of problems) {
      if (!this.#loggedCauses.has(cause)) this.#options.logger.warn("replicas do not advance", { reason });
    }
    this.#loggedCauses = new Set(problems.keys());
  }

  #streamEnded(error: Error): void {
    const { leaderId, lostLeaders } = this.#options;
    const { fetching } = this.#connections;
    // A fetcher with a request in flight notices a lost leader by itself.
    if (!fetching.isIdle || !(error instanceof ConnectionLost)) return;
    lostLeaders.add(leaderId);
    fetching.verifyConnection();
  }
}
