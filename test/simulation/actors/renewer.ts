/** A client that repeatedly deletes and recreates a topic, and checks that each incarnation has its own records. */
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { ErrorCode, errorName } from "../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../engine/core/wire/api/20_delete_topics.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import type { Chance } from "../../support/chance.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { COME_AGAIN, readCommitted } from "./actors.ts";
import { NoResponse } from "./caller.ts";
import type { Caller } from "./caller.ts";
import { Violation } from "../history.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const FETCH = { request: fetchRequest, response: fetchResponse } as const;
const CREATE = { request: createTopicsRequest, response: createTopicsResponse } as const;
const DELETE = { request: deleteTopicsRequest, response: deleteTopicsResponse } as const;
const METADATA = { request: metadataRequest, response: metadataResponse } as const;
const NAME = "renewed";

interface Topic {
  readonly topicId: Uuid;
  /** The prefix of the topic's record values. */
  readonly mark: string;
  readonly acknowledged: Map<number, string>;
}

export class Renewer {
  readonly #caller: Caller;
  #topic: Topic | null = null;
  #count = 0;
  /** Brokers with stale metadata may still report these topics. */
  readonly #deleted = new Set<Uuid>();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  async act(chance: Chance): Promise<void> {
    const topic = this.#topic ?? (this.#topic = await this.#create());
    if (chance.is(0.7)) return this.#produce(topic, `${topic.mark}${this.#count++}`);
    await this.#check(topic);
    if (chance.is(0.5)) return;
    this.#topic = null;
    this.#deleted.add(topic.topicId);
    await this.#delete(topic);
  }

  async #create(): Promise<Topic> {
    const configs = [{ name: "min.insync.replicas", value: "2" }];
    for (;;) {
      const topics = [{ name: NAME, numPartitions: 1, replicationFactor: 3, assignments: [], configs }];
      await this.#caller.anybody(CREATE, { topics, timeoutMs: 3_000 }); // or it is there already
      const found = (await this.#caller.anybody(METADATA, { topics: [{ name: NAME }] })).topics[0]!;
      if (found.errorCode === ErrorCode.NONE && !this.#deleted.has(found.topicId)) {
        return { topicId: found.topicId, mark: `${found.topicId} `, acknowledged: new Map() };
      }
      await this.#caller.pause();
    }
  }

  async #delete({ topicId }: Topic): Promise<void> {
    for (;;) {
      const response = await this.#caller.anybody(DELETE, { topics: [{ name: null, topicId }], timeoutMs: 3_000 });
      const { errorCode } = response.responses[0]!;
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.UNKNOWN_TOPIC_ID) return;
      await this.#caller.pause();
    }
  }

  async #produce({ acknowledged, topicId }: Topic, value: string): Promise<void> {
    const partitionData = [{ index: 0, records: [makeBatch([value])] }];
    const body = { acks: -1, timeoutMs: 1_500, topicData: [{ topicId, partitionData }] };
    const response = await this.#askLeader((host) => this.#caller.ask(host, PRODUCE, body));
    const { baseOffset, errorCode } = response?.responses[0]!.partitionResponses[0] ?? NOTHING;
    if (errorCode === ErrorCode.NONE) acknowledged.set(baseOffset, value);
    else if (errorCode !== NOTHING.errorCode) this.#checkError(errorCode);
  }

  /** Checks that the topic has every acknowledged record, and none from an earlier incarnation. */
  async #check({ acknowledged, mark, topicId }: Topic): Promise<void> {
    const last = Math.max(-1, ...acknowledged.keys());
    for (let fetchOffset = 0; fetchOffset <= last;) {
      const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 16 }];
      const body = { maxWaitMs: 100, minBytes: 1, topics: [{ topicId, partitions }] };
      const response = await this.#askLeader((host) => this.#caller.ask(host, FETCH, body));
      const found = response?.responses[0]?.partitions[0];
      if (found === undefined || found.errorCode !== ErrorCode.NONE) {
        if (found !== undefined) this.#checkError(found.errorCode);
        await this.#caller.pause();
        continue;
      }
      const { next, records } = readCommitted(found.records ?? new Uint8Array(), [], fetchOffset);
      for (const { offset, value } of records) {
        const expected = acknowledged.get(offset) ?? value;
        if (value === expected && value.startsWith(mark)) continue;
        throw new Violation(`topic ${mark} has ${value} at ${offset}, and should have ${expected}`);
      }
      if (next === fetchOffset) this.#caller.forgetLeader(NAME, 0);
      fetchOffset = next;
    }
  }

  #checkError(errorCode: number): void {
    this.#caller.forgetLeader(NAME, 0);
    if (COME_AGAIN.has(errorCode) || errorCode === ErrorCode.UNKNOWN_TOPIC_ID) return;
    throw new Violation(`the topic that is made anew answers ${errorName(errorCode as ErrorCode)}`);
  }

  /** Resolves to null if there is no response. */
  async #askLeader<Response>(ask: (host: string) => Promise<Response>): Promise<Response | null> {
    const host = await this.#caller.leaderOf(NAME, 0);
    try {
      return await ask(host);
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
      this.#caller.forgetLeader(NAME, 0);
      return null;
    }
  }
}

const NOTHING = { baseOffset: -1, errorCode: -2 };
