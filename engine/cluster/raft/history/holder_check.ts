import type { Uuid } from "../../../core/base/uuid.ts";
import { formatHostAndPort } from "../../../core/config/listener.ts";
import { DataDirectoryError } from "../../../core/model/errors.ts";
import { decode, encode } from "../../../core/wire/codec.ts";
import { raftHolderMessage } from "../../../core/wire/records/raft_history.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Random } from "../../../io/random.ts";
import { NO_REPLICA, fetchLog, partitionOf } from "../log/fetch_log.ts";
import type { FetchResponse } from "../log/fetch_log.ts";
import { hasLeftBehind, haveSameOrigin, relate } from "./history.ts";
import type { History } from "./history.ts";
import { isPeerError } from "../peers.ts";
import type { Peers, ServerAddress } from "../peers.ts";
import { foreignHistory } from "../log/raft_log.ts";
import { voterOf } from "../voters/voter_set.ts";
import type { VoterSet } from "../voters/voter_set.ts";

export interface HolderCheckOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly clusterId: string;
  readonly nodeId: number;
  /** Of the log. */
  readonly folder: string;
  readonly peers: Peers;
  /** How often unanswered questions are repeated. The first verdict takes at most half of it. */
  readonly periodMs: number;
  readonly history: () => History;
  readonly voters: () => VoterSet;
  readonly addressOf: (id: number) => ServerAddress | null;
  /** The other voters, and the bootstrap servers. */
  readonly servers: () => readonly ServerAddress[];
  readonly hasLeader: () => boolean;
  readonly heard: (epoch: number, leaderId: number) => void;
  /** Called once, when `isHolder` becomes true. */
  readonly confirmed: () => void;
  /** Another process holds this node's ID, or another quorum its history. */
  readonly failed: (error: Error) => void;
}

/** A process's description of itself. */
interface Holder {
  readonly nodeId: number;
  readonly processId: Uuid;
  readonly history: History;
  /** Where its quorum reaches the node that the request named. */
  readonly addresses: readonly ServerAddress[];
}

/**
 * HolderCheck: finds out whether this process holds its node ID. Every ID on a disk can be copied, so the holder is the
 * process that responds at the address where the quorum reaches that node. It is recognized by an ID in memory only.
 *
 *   this process or nobody responds there  -> this process is the holder
 *   another process of the same history    -> `failed`
 *
 * After a rescue, the former voters could still form a majority. So one of them leaves when it finds the rescued node,
 * and the rescued node does not start beside a leader of theirs.
 *
 * The check continues until this process has found itself at that address, and resumes if the address changes. So one
 * of two processes also leaves if the other was frozen or cut off at first.
 *
 * Owner: one RaftVoter, from `start` to `stop`. Errors: `failed`.
 */
export class HolderCheck {
  /** Until then the node fetches without its ID, and is no candidate. */
  isHolder = false;
  /** Every first question has had its response or failed. On a slow link, that is later than `isHolder`. */
  isDecided = false;
  /** This node has a quorum of its own, and the node that its directory was copied from still runs. */
  isClone = false;
  readonly #options: HolderCheckOptions;
  readonly #lifetime: Lifetime;
  readonly #processId: Uuid;
  /** The addresses at which this process has responded. */
  readonly #own = new Set<string>();
  /** Where the peers' static voters have this node. Its own configuration may differ. */
  readonly #reported = new Map<string, ServerAddress>();
  readonly #requests = new Map<string, Promise<FetchResponse | null>>();
  #hasPeerResponded = false;

  constructor(options: HolderCheckOptions) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.clock);
    this.#processId = options.random.uuid();
  }

  /** The value of the field `holder` in a response. */
  describe(askedId: number): Uint8Array {
    const { addressOf, history, nodeId } = this.#options;
    const addresses = [addressOf(askedId) ?? []].flat();
    return encode(raftHolderMessage, 0, { nodeId, processId: this.#processId, history: history(), addresses });
  }

  /** `former` is where the directory's last process listened, if this one listens elsewhere. */
  start(former: ServerAddress | null): void {
    const { periodMs, servers } = this.#options;
    this.#lifetime.after(periodMs, () => this.#repeat());
    this.isDecided = former === null && servers().length === 0;
    if (this.isDecided) return this.#confirm();
    const checks = Promise.all([this.#round(true), former && this.#visitFormer(former)]);
    checks.then(() => (this.isDecided = !this.#lifetime.isStopped), ignore);
    this.#lifetime.within(periodMs / 2, checks, ignore).then(() => this.#confirm(), this.#options.failed);
  }

  stop(): void {
    this.#lifetime.stop();
  }

  #confirm(): void {
    if (this.#lifetime.isStopped) return;
    this.isHolder = true;
    this.#options.confirmed();
  }

  #repeat(): void {
    const { failed, hasLeader, periodMs } = this.#options;
    this.#round(!hasLeader() || !(this.#hasPeerResponded || this.#isSoleVoter)).catch(failed);
    this.#lifetime.after(periodMs, () => this.#repeat());
  }

  get #isSoleVoter(): boolean {
    const { nodeId, voters } = this.#options;
    return voters().voters.length === 1 && voterOf(voters(), nodeId) !== undefined;
  }

  /** Waits for one peer only, so that a machine that is down delays no start. */
  async #round(asksPeers: boolean): Promise<void> {
    const { addressOf, nodeId, servers } = this.#options;
    const known = this.#isSoleVoter ? [] : [addressOf(nodeId) ?? [], ...this.#reported.values()].flat();
    const asked = asksPeers ? servers().map((server) => this.#askPeer(server)) : [];
    const first = new Promise<unknown>((resolve, reject) => {
      for (const each of asked) each.then((hasResponded) => hasResponded && resolve(true), reject);
      Promise.all(asked).then(resolve, reject);
    });
    await Promise.all([first, ...known.map((address) => this.#visit(address))]);
  }

  /** A peer may know a newer address of this node, and of the leader, than this directory does. */
  async #askPeer(server: ServerAddress): Promise<boolean> {
    const { heard, history, peers, voters } = this.#options;
    const response = await this.#ask(server);
    if (response === null) return false;
    this.#hasPeerResponded = true;
    const peer = this.#relativeIn(response);
    const leader = partitionOf(response)?.currentLeader;
    if (this.#isDouble(peer)) this.#refuseDouble(server);
    else this.#refuseSplit(server, holderIn(response), leader?.leaderId);
    if (peer === null || this.#lifetime.isStopped) return true;
    if (leader !== undefined && relate(history(), peer.history) === "same") {
      peers.learn(response.nodeEndpoints);
      heard(leader.leaderEpoch, leader.leaderId);
    }
    for (const address of peer.addresses) {
      if (voters().version === 0) this.#reported.set(nameOf(address), address);
      await this.#visit(address);
    }
    return true;
  }

  async #visit(address: ServerAddress): Promise<void> {
    if (this.#own.has(nameOf(address))) return;
    const holder = this.#relativeIn(await this.#ask(address));
    if (holder?.processId === this.#processId) this.#own.add(nameOf(address));
    else if (this.#isDouble(holder)) this.#refuseDouble(address);
  }

  async #visitFormer(address: ServerAddress): Promise<void> {
    this.isClone = this.#isDouble(this.#relativeIn(await this.#ask(address)));
  }

  #isDouble(holder: Holder | null): boolean {
    return holder?.nodeId === this.#options.nodeId && holder.processId !== this.#processId;
  }

  /** Null for another cluster with the same ID. */
  #relativeIn(response: FetchResponse | null): Holder | null {
    const holder = holderIn(response);
    return holder !== null && haveSameOrigin(this.#options.history(), holder.history) ? holder : null;
  }

  /** Resolves to null if nobody responds. */
  #ask(address: ServerAddress): Promise<FetchResponse | null> {
    const name = nameOf(address);
    const request = this.#requests.get(name) ?? this.#send(address).finally(() => this.#requests.delete(name));
    this.#requests.set(name, request);
    return request;
  }

  async #send(address: ServerAddress): Promise<FetchResponse | null> {
    const { clusterId, nodeId, peers } = this.#options;
    const fetch = { clusterId, replica: NO_REPLICA, leaderEpoch: 0, fetchOffset: 0, lastFetchedEpoch: 0, maxBytes: 1 };
    try {
      const client = await peers.dial(address);
      const response = await fetchLog(client, { ...fetch, askedId: nodeId }).finally(() => client.close());
      return this.#lifetime.isStopped ? null : response;
    } catch (error) {
      if (!isPeerError(error)) throw error;
      return null;
    }
  }

  #refuseDouble(address: ServerAddress): void {
    const text =
      `node ${this.#options.nodeId} already runs at ${nameOf(address)}, so this process stops. If that one is a ` +
      "copy or is to be replaced, stop it first. To inspect a backup, restore it with `millrace restore --standalone`";
    this.#refuse(new DataDirectoryError("FOREIGN", text));
  }

  #refuseSplit(address: ServerAddress, peer: Holder | null, leaderId: number | undefined): void {
    if (peer === null) return;
    const { folder, history } = this.#options;
    const who = `node ${peer.nodeId} at ${nameOf(address)}`;
    if (!this.#isSoleVoter) {
      if (hasLeftBehind(peer.history, history())) this.#refuse(foreignHistory(folder, `${who} was rescued without it`));
    } else if (peer.nodeId === leaderId && hasLeftBehind(history(), peer.history)) {
      const advice = "stop them all, start this node, and then start them";
      const text = `${folder} was rescued, but ${who} leads the former voters: ${advice}`;
      this.#refuse(new DataDirectoryError("FOREIGN", text));
    }
  }

  #refuse(error: Error): void {
    this.stop();
    this.#options.failed(error);
  }
}

/** Apache Kafka does not describe itself. */
function holderIn(response: FetchResponse | null): Holder | null {
  return response?.holder == null ? null : decode(raftHolderMessage, 0, response.holder);
}

function nameOf({ host, port }: ServerAddress): string {
  return formatHostAndPort(host, port);
}
