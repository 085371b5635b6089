import type { IsrResponse, IsrProposal } from "../controller/alter_partition.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Client, Traffic } from "../client/client.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { CopyRate } from "../metadata/configs/copy_rate.ts";
import type { ThrottledNode } from "../metadata/configs/copy_rate.ts";
import type { PartitionImage } from "../metadata/image.ts";
import type { Partition, Successor } from "../../storage/partition/partition.ts";
import { Follower } from "./follower.ts";
import type { LogTruncator, Standing } from "./follower.ts";
import { IsrKeeper } from "./isr_keeper.ts";
import { LeaderConnections } from "./leader_connections.ts";
import { LinkedStart } from "./linked_start.ts";
import type { LostLeaders } from "./lost_leaders.ts";
import type { FetcherSettings } from "./replica_fetcher.ts";
import { SickPeers } from "./sick_peers/sick_peers.ts";

export interface ReplicationOptions {
  /** Its configs may change. */
  readonly node: ThrottledNode;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly settings: FetcherSettings & { readonly lagMsMax: number };
  readonly truncator: LogTruncator;
  /** The epoch of this broker's registration. */
  readonly brokerEpoch: () => number;
  /** A new connection to another broker. Rejects with ConnectionLost. */
  readonly connect: (brokerId: number, traffic?: Traffic) => Promise<Client>;
  readonly lostLeaders: LostLeaders;
  /** See LinkedStartOptions. */
  readonly neighborDirs: () => readonly string[];
  readonly alterPartitions: (proposals: readonly IsrProposal[]) => Promise<readonly IsrResponse[]>;
  readonly isInService: (brokerId: number) => boolean;
  /** Called when what `sickPeers` knows has changed. Null: sick brokers are not avoided. */
  readonly onSickness: (() => void) | null;
}

/**
 * Replication: fetches the replicated partitions that others lead, and maintains the ISRs of those that it leads.
 *
 * Owner: the store, which notifies it of each change of a partition's role. Errors: none.
 */
export class Replication {
  readonly sickPeers: SickPeers | null;
  readonly #options: ReplicationOptions;
  readonly #isrs: IsrKeeper;
  readonly #rate: CopyRate;
  readonly #links: LinkedStart;
  /** By leader id. */
  readonly #fetchers = new Map<number, LeaderConnections>();
  readonly #followed = new Map<Partition, Follower>();
  readonly #lifetime: Lifetime;

  constructor(options: ReplicationOptions) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.clock);
    const {
      alterPartitions: alter,
      clock,
      logger,
      node,
      settings: { lagMsMax },
    } = options;
    this.#isrs = new IsrKeeper({ alter, clock, logger, lagMsMax });
    this.#rate = new CopyRate("follower", node, clock);
    this.#links = new LinkedStart({ ...options, nodeId: node.nodeId, lifetime: this.#lifetime });
    this.sickPeers = options.onSickness === null ? null : this.#watchPeers(options.onSickness);
  }

  #watchPeers(onChange: () => void): SickPeers {
    return new SickPeers({
      ...this.#options,
      lifetime: this.#lifetime,
      nodeId: this.#options.node.nodeId,
      leaderIds: () => this.#fetchers.keys(),
      reviewIsrs: (partitions) => {
        if (partitions === null) this.lookAtAll();
        else for (const partition of partitions) this.look(partition);
      },
      onChange,
    });
  }

  lead(partition: Partition): void {
    const before = this.#followed.get(partition);
    if (before !== undefined && !partition.leadership!.isr.includes(before.leaderId)) {
      this.#announce(before, { leaderId: this.#options.node.nodeId, leaderEpoch: partition.leaderEpoch });
      this.sickPeers?.tookOverFrom(before.leaderId);
    }
    this.#unfollow(partition);
    this.#isrs.lead(partition);
  }

  /** A replica outside of the ISR has fetched. */
  look(partition: Partition): void {
    this.#isrs.look(partition);
  }

  lookAtAll(): void {
    this.#isrs.lookAtAll();
  }

  follow(partition: Partition, state: PartitionImage, standing: Standing): void {
    const { isr, leader: leaderId, leaderEpoch } = state;
    const before = this.#followed.get(partition);
    if (before?.leaderId === leaderId && before.leaderEpoch === leaderEpoch) return;
    if (before !== undefined && !isr.includes(before.leaderId)) this.#announce(before, { leaderId, leaderEpoch });
    this.#unfollow(partition);
    this.#isrs.forget(partition);
    this.sickPeers?.deposed(partition);
    const {
      clock,
      truncator,
      settings: { backoffMs },
    } = this.#options;
    const lifetime = this.#lifetime;
    const rate = this.#rate;
    const nowMs = (): number => clock.monotonicMs();
    const follower = new Follower({ partition, leaderId, truncator, ...standing, rate, nowMs, lifetime, backoffMs });
    this.#followed.set(partition, follower);
    const fetch = (): void => {
      if (this.#followed.get(partition) === follower) this.#fetcherOf(leaderId).follow(follower);
    };
    const linking = this.#links.prepare(follower, partition.log, state);
    if (linking === null) fetch();
    else void linking.then(fetch);
  }

  /** Called when the partition has no leader, or no longer has a replica on this node. */
  forget(partition: Partition): void {
    this.#unfollow(partition);
    this.#isrs.forget(partition);
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const fetcher of this.#fetchers.values()) yield* fetcher.problems();
    if (this.sickPeers !== null) yield* this.sickPeers.problems();
  }

  stop(): void {
    this.#lifetime.stop();
    this.#isrs.stop();
    for (const fetcher of this.#fetchers.values()) fetcher.stop();
    this.#fetchers.clear();
    this.#followed.clear();
  }

  /** A leader that has also left the ISR may be too sick to learn that from the metadata. */
  #announce(follower: Follower, successor: Successor): void {
    if (this.sickPeers !== null) this.#fetchers.get(follower.leaderId)?.announce(follower, successor);
  }

  #unfollow(partition: Partition): void {
    const follower = this.#followed.get(partition);
    if (follower === undefined) return;
    this.#followed.delete(partition);
    const fetcher = this.#fetchers.get(follower.leaderId);
    fetcher?.forget(follower);
    // The same metadata change may bring another epoch or partition of that leader, which needs the connections.
    if (fetcher?.isIdle === true) queueMicrotask(() => this.#stopIfIdle(follower.leaderId));
  }

  #stopIfIdle(leaderId: number): void {
    const fetcher = this.#fetchers.get(leaderId);
    if (fetcher?.isIdle !== true) return;
    const { lingerMs } = fetcher;
    if (lingerMs > 0) return void this.#lifetime.after(lingerMs, () => this.#stopIfIdle(leaderId));
    fetcher.stop();
    this.#fetchers.delete(leaderId);
    this.sickPeers?.traffic.forget(leaderId);
  }

  #fetcherOf(leaderId: number): LeaderConnections {
    const known = this.#fetchers.get(leaderId);
    if (known !== undefined) return known;
    const {
      brokerEpoch,
      clock,
      connect,
      logger,
      lostLeaders,
      node: { nodeId },
      settings,
    } = this.#options;
    const fetcher = new LeaderConnections({
      brokerEpoch,
      clock,
      logger,
      lostLeaders,
      nodeId,
      settings,
      leaderId,
      connect: async (traffic) => {
        const client = await connect(leaderId, traffic);
        this.sickPeers?.traffic.connected(leaderId, client);
        return client;
      },
    });
    this.#fetchers.set(leaderId, fetcher);
    return fetcher;
  }
}
