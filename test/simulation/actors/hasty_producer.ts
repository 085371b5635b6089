/** A producer with acks=1, whose records may exist on a single replica. */
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import type { Chance } from "../../support/chance.ts";
import { makeBatch } from "../../support/log_harness.ts";
import type { LeaderAck } from "../leader_acks.ts";
import { TOPIC } from "./actors.ts";
import { NoResponse } from "./caller.ts";
import type { Caller } from "./caller.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const PRODUCE_BY_NAME = 12;

export class HastyProducer {
  readonly #caller: Caller;
  readonly #acknowledged: LeaderAck[];
  #count = 0;

  constructor(caller: Caller, acknowledged: LeaderAck[] = []) {
    this.#acknowledged = acknowledged;
    this.#caller = caller;
  }

  /** Sends one record, without retries. */
  async produce(partition: number, chance: Chance): Promise<void> {
    // Without a metadata refresh, a deposed leader would keep accepting the records for a long time.
    if (chance.is(0.3)) this.#caller.lookElsewhere(TOPIC, partition);
    const host = await this.#caller.leaderOf(TOPIC, partition);
    const epoch = this.#caller.epochOf(TOPIC, partition);
    const value = `h-${this.#count++}`;
    const partitionData = [{ index: partition, records: [makeBatch([value])] }];
    const body = { acks: 1, timeoutMs: 1_500, topicData: [{ name: TOPIC, partitionData }] };
    try {
      const response = await this.#caller.ask(host, PRODUCE, body, PRODUCE_BY_NAME);
      const { baseOffset: offset, errorCode } = response.responses[0]!.partitionResponses[0]!;
      if (errorCode === 0) return void this.#acknowledged.push({ partition, offset, value, epoch });
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
    }
    this.#caller.forgetLeader(TOPIC, partition);
  }
}
