/** The share group APIs as tests say them: one member over one connection of its own. */
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { batchesIn, recordsOfBatch } from "../../../engine/core/model/batch_run.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { shareGroupHeartbeatRequest, shareGroupHeartbeatResponse } from "../../../engine/core/wire/api/76_share_group_heartbeat.ts";
import { shareFetchRequest, shareFetchResponse } from "../../../engine/core/wire/api/78_share_fetch.ts";
import { shareAcknowledgeRequest, shareAcknowledgeResponse } from "../../../engine/core/wire/api/79_share_acknowledge.ts";
import type { InputOf, ValueOf } from "../../../engine/core/wire/schema.ts";
import { codecs, until } from "../broker/harness.ts";

export const ACCEPT = 1;
export const RELEASE = 2;
export const REJECT = 3;
export const RENEW = 4;

type FetchInput = InputOf<typeof shareFetchRequest>;
type FetchAnswer = ValueOf<typeof shareFetchResponse>;

/** Offsets, both ends included, and what is said of them. */
export type Said = readonly [first: number, last: number, ...types: number[]];

export interface Got {
  readonly partition: number;
  readonly errorCode: number;
  readonly acknowledgeErrorCode: number;
  /** "first-last*deliveries" */
  readonly acquired: string[];
  /** Of the acquired records alone. */
  readonly values: string[];
  readonly offsets: number[];
}

export function rangeTexts(
  ranges: readonly { readonly firstOffset: number; readonly lastOffset: number; readonly deliveryCount: number }[],
): string[] {
  return ranges.map(({ deliveryCount, firstOffset, lastOffset }) => `${firstOffset}-${lastOffset}*${deliveryCount}`);
}

function acquiredRecords(
  records: Uint8Array,
  ranges: readonly { readonly firstOffset: number; readonly lastOffset: number }[],
): { offset: number; value: string }[] {
  const found: { offset: number; value: string }[] = [];
  for (const span of batchesIn(records, 0, records.length)) {
    for (const { offset, value } of recordsOfBatch(records, span, 0 as Offset, codecs)) {
      if (!ranges.some(({ firstOffset, lastOffset }) => offset >= firstOffset && offset <= lastOffset)) continue;
      found.push({ offset, value: value === null ? "null" : Buffer.from(value).toString() });
    }
  }
  return found;
}

export class ShareMemberClient {
  readonly client: Client;
  readonly groupId: string;
  readonly memberId: string;
  memberEpoch = 0;
  sessionEpoch = 0;

  constructor(client: Client, groupId: string, memberId: string) {
    this.client = client;
    this.groupId = groupId;
    this.memberId = memberId;
  }

  async heartbeat(topicNames: string[] | null = null, memberEpoch = this.memberEpoch) {
    const calls = { request: shareGroupHeartbeatRequest, response: shareGroupHeartbeatResponse };
    const { groupId, memberId } = this;
    const answer = await this.client.call(calls, { groupId, memberId, memberEpoch, subscribedTopicNames: topicNames });
    if (answer.errorCode === 0) this.memberEpoch = answer.memberEpoch;
    return answer;
  }

  /** Joins, and sends heartbeats until there is something to read. */
  async join(...topicNames: string[]) {
    let answer = await this.heartbeat(topicNames, 0);
    await until(async () => {
      if ((answer.assignment?.topicPartitions ?? []).length > 0) return true;
      if (answer.errorCode !== 0) throw new Error(`not assigned: ${answer.errorCode}`);
      answer = await this.heartbeat();
      return false;
    }, "an assignment");
    return answer;
  }

  /** The whole answer. The session's epoch goes on by itself. */
  async ask(fields: Partial<FetchInput>, version = 2): Promise<FetchAnswer> {
    const calls = { request: shareFetchRequest, response: shareFetchResponse };
    const shareSessionEpoch = fields.shareSessionEpoch ?? this.sessionEpoch;
    const answer = await this.client.call(calls, {
      groupId: this.groupId,
      memberId: this.memberId,
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: 1 << 20,
      maxRecords: 500,
      batchSize: 500,
      topics: [],
      forgottenTopicsData: [],
      ...fields,
      shareSessionEpoch,
    }, version);
    if (answer.errorCode === 0) this.sessionEpoch = shareSessionEpoch + 1;
    return answer;
  }

  /** Of one topic: partitions by number, with what is said of records of theirs. */
  async fetch(
    topicId: Uuid,
    said: Readonly<Record<number, readonly Said[]>> = {},
    fields: Partial<FetchInput> = {},
    version = 2,
  ): Promise<Got[]> {
    const topics = topicsOf(topicId, said);
    const answer = await this.ask({ topics, ...fields }, version);
    if (answer.errorCode !== 0) throw new Error(`ShareFetch: ${answer.errorCode} ${answer.errorMessage}`);
    return answer.responses.flatMap(({ partitions }) => partitions.map((one): Got => {
      const found = acquiredRecords(one.records ?? new Uint8Array(0), one.acquiredRecords);
      return {
        partition: one.partitionIndex,
        errorCode: one.errorCode,
        acknowledgeErrorCode: one.acknowledgeErrorCode,
        acquired: rangeTexts(one.acquiredRecords),
        values: found.map(({ value }) => value),
        offsets: found.map(({ offset }) => offset),
      };
    }));
  }

  /** The code of each partition, or of the request. */
  async acknowledge(
    topicId: Uuid,
    said: Readonly<Record<number, readonly Said[]>>,
    fields: Partial<InputOf<typeof shareAcknowledgeRequest>> = {},
    version = 2,
  ): Promise<number[] | number> {
    const calls = { request: shareAcknowledgeRequest, response: shareAcknowledgeResponse };
    const shareSessionEpoch = fields.shareSessionEpoch ?? this.sessionEpoch;
    const { groupId, memberId } = this;
    const topics = topicsOf(topicId, said);
    const answer = await this.client.call(calls, { groupId, memberId, topics, ...fields, shareSessionEpoch }, version);
    if (answer.errorCode !== 0) return answer.errorCode;
    this.sessionEpoch = shareSessionEpoch + 1;
    return answer.responses.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
  }
}

function topicsOf(topicId: Uuid, said: Readonly<Record<number, readonly Said[]>>) {
  const partitions = Object.entries(said).map(([index, batches]) => ({
    partitionIndex: Number(index),
    acknowledgementBatches: batches.map(([firstOffset, lastOffset, ...acknowledgeTypes]) =>
      ({ firstOffset, lastOffset, acknowledgeTypes })
    ),
  }));
  return partitions.length === 0 ? [] : [{ topicId, partitions }];
}
