/**
 * Drives a topic whose records are removed by retention and DeleteRecords, or by compaction. It reassigns the topic,
 * changes its configs, and checks that offsets only increase and that no record is removed prematurely.
 */
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { ErrorCode, errorName } from "../../../engine/core/model/error_code.ts";
import * as batch from "../../../engine/core/model/record_batch.ts";
import { readRecords } from "../../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../engine/core/wire/api/02_list_offsets.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import type { Chance } from "../../support/chance.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { COME_AGAIN, isIntact } from "./actors.ts";
import { configure, createTopic, reassign, someBrokers } from "./admin.ts";
import { NoResponse } from "./caller.ts";
import type { Caller } from "./caller.ts";
import { Violation } from "../history.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const FETCH = { request: fetchRequest, response: fetchResponse } as const;
const LIST_OFFSETS = { request: listOffsetsRequest, response: listOffsetsResponse } as const;
const DELETE_RECORDS = { request: deleteRecordsRequest, response: deleteRecordsResponse } as const;
const BY_NAME = 12;
const EARLIEST = -2;
const LATEST = -1;
const KEYS = ["a", "b", "c", "d", "e"];
const IDLE_MS_MAX = 3_000;
const utf8 = new TextDecoder();

export const TIERED_TOPIC = "tiered";

export type Policy = "compact" | "delete";

export interface HousekeeperOptions {
  readonly caller: Caller;
  readonly policy: Policy;
  /** With the policy "delete", records move to remote storage and only DeleteRecords removes them. */
  readonly isTiered?: boolean;
  readonly brokers: number;
  readonly replicasMin: number;
  /** Restarts the broker cleanly, unless the simulation run is over. */
  readonly restart: (brokerId: number) => void;
}

interface Stored {
  readonly offset: number;
  readonly key: string;
  readonly value: string;
}

export class Housekeeper {
  readonly #options: HousekeeperOptions;
  readonly #caller: Caller;
  readonly #topic: string;
  readonly #acknowledged: Stored[] = [];
  #isCreated = false;
  #count = 0;
  /** Records below this offset may be deleted. It is Infinity once a short retention has been set. */
  #deletableBelow = 0;
  /** The highest offset of a DeleteRecords that has failed. */
  #unconfirmedBelow = 0;

  constructor(options: HousekeeperOptions) {
    this.#options = options;
    this.#caller = options.caller;
    this.#topic = options.isTiered === true ? TIERED_TOPIC : options.policy === "compact" ? "compacted" : "expiring";
  }

  get deletableBelow(): number {
    return this.#deletableBelow;
  }

  /** Called when the only disk with the records from `offset` on is lost. */
  forgetFrom(offset: number): void {
    while ((this.#acknowledged.at(-1)?.offset ?? -1) >= offset) this.#acknowledged.pop();
  }

  async act(chance: Chance): Promise<void> {
    const { brokers, isTiered = false, policy, replicasMin } = this.#options;
    if (!this.#isCreated) {
      await createTopic(this.#caller, this.#topic, [someBrokers(chance, brokers, replicasMin)], {
        "cleanup.policy": policy,
        "min.insync.replicas": "2",
        "internal.segment.bytes": "400",
        "segment.ms": "1000",
        "min.cleanable.dirty.ratio": "0.01",
        "file.delete.delay.ms": "1000",
        ...(isTiered && {
          "remote.storage.enable": "true",
          "internal.segment.bytes": "200",
          "local.retention.bytes": "1",
          "retention.ms": "-1",
        }),
      });
      this.#isCreated = true;
    }
    for (let left = isTiered ? 3 : 1; left > 0; left--) await this.produce(chance);
    if (!isTiered && chance.is(0.15)) await this.#reconfigure(chance);
    if (policy === "delete" && chance.is(isTiered ? 0.15 : 0.4)) await this.#deleteRecords(chance);
    if (chance.is(0.35)) await this.#move(chance);
    if (chance.is(0.3)) await this.check();
  }

  async produce(chance: Chance): Promise<void> {
    const sent = Array.from({ length: 1 + chance.below(4) }, () => ({
      key: chance.one(KEYS),
      value: `v${this.#count++}`,
    }));
    const records = [makeBatch(sent.map(({ key, value }) => ({ key: Buffer.from(key), value: Buffer.from(value) })))];
    const body = {
      acks: -1,
      timeoutMs: 1_500,
      topicData: [{ name: this.#topic, partitionData: [{ index: 0, records }] }],
    };
    const response = await this.#ask(
      async (host) => (await this.#caller.ask(host, PRODUCE, body, BY_NAME)).responses[0]!.partitionResponses[0]!,
    );
    if (response === null) return;
    const last = this.#acknowledged.at(-1)?.offset ?? -1;
    if (response.baseOffset <= last)
      throw new Violation(`${this.#topic} gives out offset ${response.baseOffset} after ${last}`);
    this.#acknowledged.push(...sent.map((record, index) => ({ ...record, offset: response.baseOffset + index })));
  }

  async #reconfigure(chance: Chance): Promise<void> {
    const { policy, replicasMin } = this.#options;
    const [name, value] = chance.one([
      ["min.insync.replicas", String(replicasMin + chance.below(2))],
      ["internal.segment.bytes", chance.one(["200", "400", "100000"])],
      ...(policy === "delete"
        ? [
            ["retention.ms", chance.one(["1", "-1"])],
            ["retention.bytes", chance.one(["300", "-1"])],
          ]
        : []),
    ]);
    if (name!.startsWith("retention") && value !== "-1") this.#deletableBelow = Infinity;
    await configure(this.#caller, this.#topic, name!, value!);
  }

  /** Deletes all records, or those before an offset that may be inside a batch. */
  async #deleteRecords(chance: Chance): Promise<void> {
    const end = (this.#acknowledged.at(-1)?.offset ?? -1) + 1;
    const offset = Math.max(0, end - chance.one(this.#options.isTiered === true ? [0, 5, 12, 20] : [0, 0, 1, 2, 5]));
    this.#deletableBelow = Math.max(this.#deletableBelow, offset);
    if (!(await this.#deleteBefore(offset))) this.#unconfirmedBelow = Math.max(this.#unconfirmedBelow, offset);
  }

  /** A leader whose disk was too full for the checkpoint may have deleted the segments, and lost the new start. */
  async repeatFailedDeletion(): Promise<void> {
    if (this.#unconfirmedBelow > 0) await this.#deleteBefore(this.#unconfirmedBelow);
  }

  async #deleteBefore(offset: number): Promise<boolean> {
    const topics = [{ name: this.#topic, partitions: [{ partitionIndex: 0, offset }] }];
    const response = await this.#ask(
      async (host) =>
        (await this.#caller.ask(host, DELETE_RECORDS, { topics, timeoutMs: 1_500 })).topics[0]!.partitions[0]!,
      ErrorCode.OFFSET_OUT_OF_RANGE,
    );
    return response !== null;
  }

  /** Reassigns the partition and then idles, because a write would mask state that new replicas have not persisted. */
  async #move(chance: Chance): Promise<void> {
    const { brokers, replicasMin, restart } = this.#options;
    const replicas = someBrokers(chance, brokers, replicasMin);
    await reassign(this.#caller, this.#topic, 0, replicas);
    await this.#caller.pause(chance.below(IDLE_MS_MAX));
    if (chance.is(0.2)) restart(chance.one(replicas));
  }

  async check(): Promise<void> {
    await this.#verify();
  }

  /** Retries until it has verified every record. */
  async checkAll(): Promise<void> {
    while (!(await this.#verify())) await this.#caller.pause();
  }

  /** Reads the topic like a new consumer. Returns false if it could not read to the end. */
  async #verify(): Promise<boolean> {
    const end = (this.#acknowledged.at(-1)?.offset ?? -1) + 1;
    if (end === 0) return true;
    const start = await this.#offsetAt(EARLIEST);
    if (start === null) return false;
    if (start > this.#deletableBelow)
      throw new Violation(`${this.#topic} starts at ${start}, and may start at ${this.#deletableBelow}`);
    const read = await this.#readFrom(start, end);
    if (read === null) return false;
    const { found, position } = read;
    const values = new Map(found.map(({ offset, value }) => [offset, value]));
    const newest = new Map(found.map(({ key, offset }) => [key, offset]));
    for (const { key, offset, value } of this.#acknowledged) {
      if (offset < start || values.get(offset) === value) continue;
      const isCompacted = this.#options.policy === "compact" && !values.has(offset) && (newest.get(key) ?? -1) > offset;
      if (isCompacted) continue;
      // The newer value may be above a new leader's high watermark. Only the end offset proves the read complete.
      const mayFollow = this.#options.policy === "compact" && !values.has(offset);
      if (mayFollow && ((await this.#offsetAt(LATEST)) ?? Infinity) > position) return false;
      throw new Violation(
        `${this.#topic} has ${values.get(offset) ?? "nothing"} at ${offset}, and should have ${value}`,
      );
    }
    return true;
  }

  async #offsetAt(timestamp: number): Promise<number | null> {
    const topics = [{ name: this.#topic, partitions: [{ partitionIndex: 0, timestamp }] }];
    const response = await this.#ask(
      async (host) =>
        (await this.#caller.ask(host, LIST_OFFSETS, { replicaId: -1, isolationLevel: 0, topics })).topics[0]!
          .partitions[0]!,
    );
    return response?.offset ?? null;
  }

  /** Reads to the high watermark from one leader. Null if it fails, lags behind `end` or deletes records meanwhile. */
  async #readFrom(start: number, end: number): Promise<{ found: Stored[]; position: number } | null> {
    const found: Stored[] = [];
    const wait = this.#options.isTiered === true ? { maxWaitMs: 300, minBytes: 1 } : { maxWaitMs: 0, minBytes: 0 };
    for (let fetchOffset = start; ;) {
      const topics = [{ topic: this.#topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }];
      const response = await this.#ask(
        async (host) =>
          (await this.#caller.ask(host, FETCH, { ...wait, topics }, BY_NAME)).responses[0]!.partitions[0]!,
        ErrorCode.OFFSET_OUT_OF_RANGE,
      );
      if (response === null || response.highWatermark < end) return null;
      const bytes = response.records ?? new Uint8Array();
      const before = fetchOffset;
      for (const span of batchesIn(bytes, 0, bytes.length)) {
        if (!isIntact(bytes, span)) return null;
        for (const { key, offset, value } of readRecords(
          bytes,
          span.start,
          bytes.subarray(span.start + batch.RECORDS_AT, span.end),
        )) {
          found.push({ offset, key: utf8.decode(key!), value: utf8.decode(value!) });
        }
        fetchOffset = batch.nextOffsetOf(bytes, span.start);
      }
      if (fetchOffset >= response.highWatermark) return { found, position: fetchOffset };
      if (fetchOffset === before && this.#options.isTiered === true) return null; // a download is under way
      if (fetchOffset > before) continue;
      // A restarted leader's high watermark can lag in a compacted gap. Only the end offset proves it current.
      const mayLag = this.#options.policy === "compact";
      if (mayLag && ((await this.#offsetAt(LATEST)) ?? Infinity) > response.highWatermark) return null;
      throw new Violation(`${this.#topic} gives nothing at ${before}, below ${response.highWatermark}`);
    }
  }

  /** Sends one request to the leader. Returns null after no response, a retriable error or the error `possible`. */
  async #ask<Response extends { errorCode: number }>(
    ask: (host: string) => Promise<Response>,
    possible?: ErrorCode,
  ): Promise<Response | null> {
    try {
      const response = await ask(await this.#caller.leaderOf(this.#topic, 0));
      const { errorCode } = response;
      if (errorCode === ErrorCode.NONE) return response;
      if (!COME_AGAIN.has(errorCode) && errorCode !== possible)
        throw new Violation(`${this.#topic} answers ${errorName(errorCode as ErrorCode)}`);
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
    }
    this.#caller.forgetLeader(this.#topic, 0);
    return null;
  }
}
