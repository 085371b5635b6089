/** Invariants of a quorum, checked whenever a controller votes, becomes leader or commits. */
import { METADATA_LOG_DIRECTORY } from "../../engine/storage/log/directory_names.ts";
import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import { QUORUM_STATE_FILE, parseQuorumState } from "../../engine/cluster/raft/election/quorum_state.ts";
import type { MetadataQuorum } from "../../engine/cluster/quorum/metadata_quorum.ts";
import type { QuorumRequests } from "../../engine/cluster/raft/quorum_requests.ts";
import { DATA_DIR } from "../support/log_harness.ts";
import { Violation } from "./history.ts";
import type { WholeNode } from "./whole_node.ts";

/**
 * Invariants:
 *  OneLeaderAnEpoch   all controllers name the same leader for an epoch
 *  OneVoteAnEpoch     a directory votes for one candidate per epoch, even across restarts
 *  VoteIsStored       a vote is fsynced before the response that grants it is sent
 *  OnePast            all nodes have the same metadata at an offset, whether from the log or from a snapshot
 *  CommitsOwnEpoch    the last record that a leader reports as committed is from its own epoch
 *  LeaderHasAll       a controller becomes active with everything that was committed in earlier epochs
 *  SoundPartitions    a leader is in the ISR and unfenced, the ISR holds only replicas, and no epoch decreases
 */
export class QuorumInvariants {
  readonly #failed: (error: Error) => void;
  readonly #leaders = new Map<number, number>();
  readonly #votes = new Map<string, number>();
  /** By offset. */
  readonly #images = new Map<number, MetadataImage>();
  readonly #epochs = new Map<number, number>();
  readonly #seen = new WeakSet<MetadataImage>();
  #latest: MetadataImage | null = null;

  /** Violations go to `failed`, because the engine would catch an exception. */
  constructor(failed: (error: Error) => void) {
    this.#failed = failed;
  }

  get elections(): number {
    return this.#leaders.size;
  }

  watch(node: WholeNode, quorum: MetadataQuorum): void {
    const isAlive = () => node.quorum === quorum;
    quorum.onImage((image) => isAlive() && this.saw(node.name, image));
    quorum.onLeader((leaderId, epoch) => {
      if (isAlive() && leaderId >= 0)
        this.#agree(this.#leaders, epoch, leaderId, "OneLeaderAnEpoch: the leader of epoch");
    });
    quorum.onLeadership({ begin: (epoch, log) => isAlive() && this.#began(node, epoch, log.latest), end() {} });
    const requests: { -readonly [Name in keyof QuorumRequests]: QuorumRequests[Name] } = quorum.requests;
    const vote = requests.vote.bind(requests);
    const fetch = requests.fetch.bind(requests);
    requests.vote = async (request, version) => {
      const response = await vote(request, version);
      const { preVote, replicaEpoch, replicaId } = request.topics[0]!.partitions[0]!;
      const isGranted = response.topics[0]?.partitions[0]?.voteGranted === true;
      if (isAlive() && isGranted && !preVote) this.#voted(node, replicaEpoch, replicaId);
      return response;
    };
    requests.fetch = async (request, version) => {
      const response = await fetch(request, version);
      const { errorCode, highWatermark = 0 } = response.responses[0]?.partitions[0] ?? {};
      const { currentLeaderEpoch } = request.topics[0]!.partitions[0]!;
      if (isAlive() && errorCode === 0 && highWatermark > 0) this.#committed(highWatermark - 1, currentLeaderEpoch);
      return response;
    };
  }

  /** Checks an image that a node considers committed. */
  saw(name: string, image: MetadataImage): void {
    if (this.#seen.has(image)) return;
    this.#seen.add(image);
    const { epoch, offset } = image.position;
    const known = this.#images.get(offset);
    if (known === undefined) this.#images.set(offset, image);
    else if (!Bun.deepEquals(contentOf(known), contentOf(image))) {
      this.#fail(
        `OnePast: at ${offset} ${name} has ${Bun.inspect(contentOf(image))}, and another had ${Bun.inspect(contentOf(known))}`,
      );
    }
    this.#committed(offset, epoch);
    if (offset <= (this.#latest?.position.offset ?? -1)) return;
    this.#checkPartitions(image);
    this.#latest = image;
  }

  #committed(offset: number, epoch: number): void {
    this.#agree(this.#epochs, offset, epoch, "CommitsOwnEpoch: the epoch of offset");
  }

  #began({ name }: WholeNode, epoch: number, { position }: MetadataImage): void {
    const latest = this.#latest?.position;
    if (latest === undefined || latest.epoch >= epoch || latest.offset < position.offset) return;
    this.#fail(`LeaderHasAll: ${name} begins epoch ${epoch} at ${position.offset}, and ${latest.offset} was committed`);
  }

  #voted({ directoryId, disk, name }: WholeNode, epoch: number, candidate: number): void {
    this.#agree(this.#votes, `${name} (${directoryId}) in epoch ${epoch}`, candidate, "OneVoteAnEpoch: the vote of");
    const bytes = disk.crash({}).readAll(`${DATA_DIR}/${METADATA_LOG_DIRECTORY}/${QUORUM_STATE_FILE}`);
    const { leaderEpoch = -1, votedId } = (bytes === null ? null : parseQuorumState(bytes)) ?? {};
    if (leaderEpoch > epoch || (leaderEpoch === epoch && votedId === candidate)) return;
    this.#fail(`VoteIsStored: ${name} tells of its vote for ${candidate} in epoch ${epoch}, which its device lacks`);
  }

  #checkPartitions(image: MetadataImage): void {
    for (const { id, name, partitions } of image.topics()) {
      for (const [index, now] of partitions.entries()) {
        const { isr, leader, leaderEpoch, partitionEpoch, replicas } = now;
        const was = this.#latest?.topicById(id)?.partitions[index] ?? now;
        const mayLead = leader < 0 || (isr.includes(leader) && image.brokers.get(leader)?.fenced === false);
        const goesOn =
          partitionEpoch >= was.partitionEpoch && leaderEpoch >= was.leaderEpoch + Number(leader !== was.leader);
        if (mayLead && goesOn && isr.every((each) => replicas.includes(each))) continue;
        this.#fail(`SoundPartitions: ${name}-${index} was ${JSON.stringify(was)}, and is ${JSON.stringify(now)}`);
      }
    }
  }

  #agree<Key extends number | string>(known: Map<Key, number>, key: Key, value: number, what: string): void {
    const before = known.get(key) ?? value;
    if (before !== value) this.#fail(`${what} ${key} was ${before}, and is ${value}`);
    known.set(key, value);
  }

  #fail(text: string): void {
    this.#failed(new Violation(text));
  }
}

function contentOf(image: MetadataImage) {
  const topics = new Map(Array.from(image.topics(), ({ id, partitions }) => [id, partitions]));
  return { epoch: image.position.epoch, brokers: image.brokers, features: image.features, topics };
}
