/** A topic with unclean elections. It may lose only records acknowledged in an epoch before such an election. */
import { RecoveryState } from "../../engine/cluster/controller/partition_change.ts";
import { planCreateTopics } from "../../engine/cluster/metadata/plans/plan_topics.ts";
import { ErrorCode, errorName } from "../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { committedRecords } from "../support/committed_view.ts";
import { makeBatch } from "../support/log_harness.ts";
import { COME_AGAIN } from "./actors/actors.ts";
import { NoResponse } from "./actors/caller.ts";
import type { Caller } from "./actors/caller.ts";
import { Violation } from "./history.ts";
import type { SteadyCluster } from "./steady_cluster.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const PRODUCE_BY_NAME = 12;
const NAME = "loose";

interface Acknowledged {
  readonly offset: number;
  readonly value: string;
  /** The leader's epoch at the time of the write, or an older one. */
  readonly epoch: number;
}

export class LooseTopic {
  readonly #caller: Caller;
  readonly #cluster: SteadyCluster;
  readonly #acknowledged: Acknowledged[] = [];
  /** The last epoch that began with an unclean election. */
  #lossyEpoch = -1;
  #count = 0;
  /** The numbers of acknowledged records that survived and that were lost. */
  kept = 0;
  lost = 0;

  constructor(caller: Caller, cluster: SteadyCluster) {
    this.#caller = caller;
    this.#cluster = cluster;
  }

  async produce(): Promise<void> {
    if (this.#count === 0) await this.#begin();
    const value = `loose ${this.#count++}`;
    const epoch = this.#partition?.leaderEpoch ?? -1;
    const host = await this.#caller.leaderOf(NAME, 0);
    const partitionData = [{ index: 0, records: [makeBatch([value])] }];
    const body = { acks: -1, timeoutMs: 1_500, topicData: [{ name: NAME, partitionData }] };
    try {
      const response = await this.#caller.ask(host, PRODUCE, body, PRODUCE_BY_NAME);
      const { baseOffset, errorCode } = response.responses[0]!.partitionResponses[0]!;
      if (errorCode === ErrorCode.NONE) this.#acknowledged.push({ offset: baseOffset, value, epoch });
      else if (!COME_AGAIN.has(errorCode))
        throw new Violation(`topic ${NAME} answers ${errorName(errorCode as ErrorCode)}`);
      else this.#caller.forgetLeader(NAME, 0);
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
      this.#caller.forgetLeader(NAME, 0);
    }
  }

  /** Validates the leader's log. All replicas must be in sync. */
  check(): void {
    const state = this.#partition;
    if (state === undefined) return;
    const partition = this.#cluster.nodes[state.leader - 1]!.store!.partitions.find(NAME, 0)!;
    const found = new Map(committedRecords(partition).map(({ offset, value }) => [offset as number, value]));
    for (const { epoch, offset, value } of this.#acknowledged) {
      const isThere = found.get(offset) === value;
      if (isThere) this.kept++;
      else this.lost++;
      if (isThere || epoch < this.#lossyEpoch) continue;
      const instead = found.get(offset) ?? "nothing";
      throw new Violation(
        `${value} was acknowledged at ${offset} in epoch ${epoch}; there is ${instead}, and no election since has lost records`,
      );
    }
  }

  get #partition() {
    return this.#cluster.image.topic(NAME)?.partitions[0];
  }

  async #begin(): Promise<void> {
    const before = this.#cluster.onCommit;
    this.#cluster.onCommit = (image, delta) => {
      before(image, delta);
      const partition = image.topic(NAME)?.partitions[0];
      if (partition?.leaderRecoveryState === RecoveryState.RECOVERING) this.#lossyEpoch = partition.leaderEpoch;
    };
    const configs = [
      { name: "unclean.leader.election.enable", value: "true" },
      { name: "min.insync.replicas", value: "1" },
    ];
    const assignments = [{ partitionIndex: 0, brokerIds: [3, 1, 2] }];
    const topic = { name: NAME, numPartitions: -1, replicationFactor: -1, configs, assignments };
    for (;;) {
      // Topic creation needs a live broker.
      const { results } = await this.#cluster.controller.change((context) => planCreateTopics(context, [topic]));
      if (results[0]!.errorCode === ErrorCode.NONE) return;
      await this.#caller.pause();
    }
  }
}
