import type { EpochLag } from "../cluster/metadata/epoch_lag.ts";
import type { MetadataImage } from "../cluster/metadata/image.ts";
import type { ImageDelta } from "../cluster/metadata/image_delta.ts";
import type { MetadataSource } from "../cluster/quorum/metadata_source.ts";
import type { QuorumLeader } from "../cluster/quorum/quorum_leader.ts";
import type { Suspicions } from "../cluster/raft/election/challenger.ts";
import type { ControllerNode } from "./controller_node.ts";

const NOBODY_LEADS = "a majority of the controllers must run to elect the active one";

type CommitListener = (image: MetadataImage, delta: ImageDelta) => void;

/**
 * OwnSource: the metadata source of a broker that shares its process and metadata log with a controller. Requests to
 * the active controller still use the network, even if it is in this process.
 *
 * Owner: the connection to the cluster (join_cluster.ts), which starts and closes the controller with it.
 */
export class OwnSource implements MetadataSource {
  readonly #node: ControllerNode;
  #listener: CommitListener = () => {};
  #waiting: { readonly isWanted: (image: MetadataImage) => boolean; readonly resolve: () => void }[] = [];

  constructor(node: ControllerNode, leader: QuorumLeader) {
    this.#node = node;
    node.quorum.onImage((image, delta) => this.#committed(image, delta));
    const reportLeader = (leaderId: number, leaderEpoch: number): void => {
      leader.heard(leaderEpoch, leaderId);
      const address = node.quorum.leaderAddress;
      if (address === null) leader.lose(NOBODY_LEADS);
      else leader.confirm(address);
    };
    node.quorum.onLeader(reportLeader);
    // A restarted node remembers the last leader, and gets no event unless that changes.
    reportLeader(node.quorum.leaderId, node.quorum.epoch);
    // A node that lags may learn the leader's current address only as it catches up.
    node.quorum.onImage(() => {
      const known = leader.address;
      const current = node.quorum.leaderAddress;
      const isOutdated =
        known === null || (current !== null && (current.host !== known.host || current.port !== known.port));
      if (isOutdated) reportLeader(node.quorum.leaderId, node.quorum.epoch);
    });
  }

  get image(): MetadataImage {
    return this.#node.quorum.image;
  }

  get sizeBytes(): number {
    return this.#node.quorum.sizeBytes;
  }

  get kraftVersion(): number {
    return this.#node.quorum.kraftVersion;
  }

  get failed(): Promise<never> {
    return this.#node.failed;
  }

  start(): void {
    this.#node.start();
  }

  onCommit(listener: CommitListener): void {
    this.#listener = listener;
  }

  until(isWanted: (image: MetadataImage) => boolean): Promise<void> {
    if (isWanted(this.image)) return Promise.resolve();
    const here = new Promise<void>((resolve) => this.#waiting.push({ isWanted, resolve }));
    return Promise.race([here, this.failed]);
  }

  raiseEpochs(lags: readonly EpochLag[]): void {
    this.#node.quorum.raiseEpochs(lags);
  }

  consider(suspicions: Suspicions): void {
    this.#node.quorum.consider(suspicions);
  }

  close(): Promise<boolean> {
    return this.#node.stop();
  }

  #committed(image: MetadataImage, delta: ImageDelta): void {
    this.#listener(image, delta);
    const arrived = this.#waiting.filter(({ isWanted }) => isWanted(image));
    this.#waiting = this.#waiting.filter((each) => !arrived.includes(each));
    for (const { resolve } of arrived) resolve();
  }
}
