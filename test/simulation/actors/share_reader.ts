/** A share group member that checks that no record is redelivered after the cluster has confirmed its acceptance. */
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/76_share_group_heartbeat.ts";
import { shareFetchRequest, shareFetchResponse } from "../../../engine/core/wire/api/78_share_fetch.ts";
import {
  shareAcknowledgeRequest,
  shareAcknowledgeResponse,
} from "../../../engine/core/wire/api/79_share_acknowledge.ts";
import type { Chance } from "../../support/chance.ts";
import { TOPIC } from "./actors.ts";
import { NoResponse } from "./caller.ts";
import type { Caller } from "./caller.ts";
import { Violation } from "../history.ts";

const METADATA = { request: metadataRequest, response: metadataResponse } as const;
const HEARTBEAT = { request: shareGroupHeartbeatRequest, response: shareGroupHeartbeatResponse } as const;
const FETCH = { request: shareFetchRequest, response: shareFetchResponse } as const;
const ACKNOWLEDGE = { request: shareAcknowledgeRequest, response: shareAcknowledgeResponse } as const;
const GROUP = "shared";
const ACCEPT = 1;
const RELEASE = 2;
const LAST = -1;

interface Range {
  readonly firstOffset: number;
  readonly lastOffset: number;
}

export class ShareReader {
  readonly #caller: Caller;
  readonly #member = { groupId: GROUP, memberId: "reader-of-shares" };
  #memberEpoch = 0;
  #topicId: Uuid | null = null;
  /** The offsets whose acceptance the broker has confirmed, by partition. */
  readonly #done = new Map<number, Set<number>>();
  /** How many records were accepted: a group that gets nothing proves nothing. */
  accepted = 0;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  async act(chance: Chance, partition: number): Promise<void> {
    await this.#heartbeat();
    this.#topicId ??= (await this.#caller.anybody(METADATA, { topics: [{ name: TOPIC }] })).topics[0]!.topicId;
    const host = await this.#caller.leaderOf(TOPIC, partition);
    try {
      await this.#read(host, this.#topicId, partition, chance.is(0.7) ? ACCEPT : RELEASE);
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
      this.#caller.forgetLeader(TOPIC, partition);
    }
  }

  async #heartbeat(): Promise<void> {
    const host = await this.#caller.coordinatorOf("group", GROUP);
    const subscribedTopicNames = this.#memberEpoch === 0 ? [TOPIC] : null;
    try {
      const response = await this.#caller.ask(host, HEARTBEAT, {
        ...this.#member,
        memberEpoch: this.#memberEpoch,
        subscribedTopicNames,
      });
      if (response.errorCode === ErrorCode.NONE) {
        this.#memberEpoch = response.memberEpoch;
        return;
      }
      if (response.errorCode === ErrorCode.UNKNOWN_MEMBER_ID || response.errorCode === ErrorCode.FENCED_MEMBER_EPOCH)
        this.#memberEpoch = 0;
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
    }
    this.#caller.forgetCoordinator("group", GROUP);
  }

  /** Runs one share session, and accepts or releases the records that it acquires. */
  async #read(host: string, topicId: Uuid, partitionIndex: number, type: number): Promise<void> {
    const about = (acknowledgementBatches: readonly (Range & { acknowledgeTypes: number[] })[]) => [
      { topicId, partitions: [{ partitionIndex, acknowledgementBatches }] },
    ];
    const limits = {
      maxWaitMs: 300,
      minBytes: 1,
      maxBytes: 4096,
      maxRecords: 10,
      batchSize: 10,
      forgottenTopicsData: [],
    };
    const fetched = await this.#caller.ask(host, FETCH, {
      ...this.#member,
      ...limits,
      shareSessionEpoch: 0,
      topics: about([]),
    });
    const found = fetched.responses[0]?.partitions[0];
    if (fetched.errorCode !== ErrorCode.NONE || found === undefined || found.errorCode !== ErrorCode.NONE) {
      return this.#caller.forgetLeader(TOPIC, partitionIndex);
    }
    const acquired = found.acquiredRecords.map(({ firstOffset, lastOffset }) => ({ firstOffset, lastOffset }));
    const done = this.#done.get(partitionIndex) ?? new Set<number>();
    this.#done.set(partitionIndex, done);
    for (const offset of acquired.flatMap(offsetsOf)) {
      if (done.has(offset))
        throw new Violation(`${partitionIndex}:${offset} was done, and is delivered to the share group again`);
    }
    const said = acquired.map((range) => ({ ...range, acknowledgeTypes: [type] }));
    const response = await this.#caller.ask(host, ACKNOWLEDGE, {
      ...this.#member,
      shareSessionEpoch: LAST,
      topics: about(said),
    });
    const isDone =
      response.errorCode === ErrorCode.NONE && response.responses[0]?.partitions[0]?.errorCode === ErrorCode.NONE;
    if (!isDone || type !== ACCEPT) return;
    for (const offset of acquired.flatMap(offsetsOf)) done.add(offset);
    this.accepted = [...this.#done.values()].reduce((sum, { size }) => sum + size, 0);
  }
}

function offsetsOf({ firstOffset, lastOffset }: Range): number[] {
  return Array.from({ length: lastOffset - firstOffset + 1 }, (_, index) => firstOffset + index);
}
