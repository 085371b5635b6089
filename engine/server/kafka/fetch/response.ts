import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { fetchResponse } from "../../../core/wire/api/01_fetch.ts";
import { encodeInto } from "../../../core/wire/codec.ts";
import type { InputOf } from "../../../core/wire/schema.ts";
import type { Writer } from "../../../core/wire/writer.ts";
import { NO_RANGES } from "../../../storage/read/log_source.ts";
import { PRESSED_FETCH_PARTITIONS_MAX } from "../../net/broker_limits.ts";
import { FileHole } from "../../net/exchange.ts";
import { encodeReplyInTurns } from "../call.ts";
import type { Reply } from "../call.ts";
import { currentLeaderOf, leadersOf } from "../cluster_view.ts";
import type { NodeAnswer } from "../cluster_view.ts";
import { GatheredRecords } from "../gathered_records.ts";
import { requestTurn } from "../turns.ts";
import { hasNews } from "./plan_partition.ts";
import type { Planned } from "./plan_partition.ts";
import { isPressed, topicOf } from "./terms.ts";
import type { FetchTerms } from "./terms.ts";

type Response = InputOf<typeof fetchResponse>;
type PartitionResponse = Response["responses"][number]["partitions"][number];
type RecordSource = Pick<GatheredRecords, "recordsOf">;

const LEADER_HINT_SINCE = 12;
const LEADER_ENDPOINTS_SINCE = 16;
/** Partitions that are planned, or put into the response, between two looks at the clock. */
const PARTITIONS_PER_STEP = 128;
const NO_RECORDS = new Uint8Array(0);
const NOWHERE_ELSE: readonly NodeAnswer[] = [];

/** For a response that is encoded in turns, because records in memory are valid for only one. */
const FROM_FILES: RecordSource = {
  recordsOf: (ranges, byteCount) => (byteCount === 0 ? NO_RECORDS : new FileHole(ranges, byteCount)),
};

/** FetchResponse: encodes the last plan of a fetch around its file ranges, and notes what the client was told. */
export class FetchResponse implements Reply {
  readonly #terms: FetchTerms;
  #planned: readonly Planned[];
  readonly #topics: { topic: string; topicId: Uuid; partitions: PartitionResponse[] }[] = [];

  constructor(terms: FetchTerms, planned: readonly Planned[]) {
    this.#terms = terms;
    this.#planned = planned;
  }

  writeBody(writer: Writer): void {
    const { call } = this.#terms;
    this.#fitMemory();
    const isThrottled = this.#chargeQuota();
    const scratch = isPressed(this.#terms) ? NO_RECORDS : call.services.scratch;
    if (!isThrottled) this.#add(this.#planned, new GatheredRecords(scratch));
    encodeInto(writer, fetchResponse, call.version, this.#response(isThrottled));
  }

  async encodeInTurns(): Promise<Reply> {
    const { call } = this.#terms;
    this.#fitMemory();
    const isThrottled = this.#chargeQuota();
    const chunks = chunksOf(isThrottled ? [] : this.#planned);
    await requestTurn(call.services.clock).each(chunks, (chunk) => this.#add(chunk, FROM_FILES));
    return encodeReplyInTurns(call, fetchResponse, this.#response(isThrottled));
  }

  /** Fetches that one read or append has woken are all planned before the first of them counts for the memory. */
  #fitMemory(): void {
    if (!isPressed(this.#terms)) return;
    let partitionsLeft = PRESSED_FETCH_PARTITIONS_MAX;
    this.#planned = this.#planned.map((planned) => {
      const { plan } = planned;
      if (plan === null || plan.byteCount === 0 || partitionsLeft-- > 0) return planned;
      const abortedTransactions = plan.abortedTransactions === null ? null : [];
      return { ...planned, plan: { ...plan, ranges: NO_RANGES, byteCount: 0, abortedTransactions } };
    });
  }

  /** True: its records are for later. */
  #chargeQuota(): boolean {
    const { call, isOfFollower } = this.#terms;
    const { quotas } = call.services;
    if (quotas === null || isOfFollower) return false;
    let byteCount = 0;
    for (const { plan } of this.#planned) byteCount += plan?.byteCount ?? 0;
    const waitMs = quotas.chargeFetched(call, byteCount);
    call.throttle(Math.abs(waitMs));
    return waitMs > 0;
  }

  #response(isThrottled: boolean): Response {
    const { call, context, isOfFollower } = this.#terms;
    const { errorCode, isIncremental, sessionId } = context;
    const throttleTimeMs = call.throttleMs;
    // The client asks for the same again, after its wait; a session that it does not know yet begins anew.
    if (isThrottled) return { throttleTimeMs, errorCode, sessionId: isIncremental ? sessionId : 0, responses: [] };
    const isHinted = call.version >= LEADER_ENDPOINTS_SINCE && this.#planned.some(isMisled);
    const nodeEndpoints = isHinted ? leadersOf(call, this.#leaders()) : NOWHERE_ELSE;
    const offersStream = isOfFollower && call.services.store.config.flag("replica.stream.enable");
    return { throttleTimeMs, errorCode, sessionId, responses: this.#topics, nodeEndpoints, offersStream };
  }

  #leaders(): ReadonlySet<number> {
    const partitionResponses = this.#topics.values().flatMap(({ partitions }) => partitions);
    return new Set(partitionResponses.map(({ currentLeader }) => currentLeader?.leaderId ?? -1));
  }

  #add(some: readonly Planned[], gathered: RecordSource): void {
    const { isIncremental, session } = this.#terms.context;
    for (const planned of some) {
      const { fetched } = planned;
      if (isIncremental && !hasNews(planned)) continue;
      if (session !== null) {
        fetched.toldHighWatermark = planned.plan?.highWatermark ?? -1;
        fetched.toldLogStartOffset = planned.plan?.logStartOffset ?? -1;
        if (isIncremental) session.rotate(fetched);
      }
      const { topic, topicId } = fetched;
      const partitionResponse = this.#responseOf(planned, gathered);
      const last = this.#topics.at(-1);
      if (last?.topic === topic && last.topicId === topicId) last.partitions.push(partitionResponse);
      else this.#topics.push({ topic, topicId, partitions: [partitionResponse] });
    }
  }

  #responseOf(planned: Planned, gathered: RecordSource): PartitionResponse {
    const { diverging, errorCode, fetched, partition, plan, preferred } = planned;
    const { call, replicaId } = this.#terms;
    const { replicationThrottle, store } = call.services;
    if (replicaId < 0) {
      const traffic = partition?.traffic ?? store.partitions.traffic.others;
      traffic.fetches++;
      traffic.bytesOut += plan?.byteCount ?? 0;
      if (errorCode !== ErrorCode.NONE) traffic.failedFetches++;
    } else if (plan !== null) replicationThrottle.sent(partition!, plan.byteCount, replicaId);
    const partitionResponse: PartitionResponse = {
      partitionIndex: fetched.index,
      errorCode,
      highWatermark: plan?.highWatermark ?? -1,
      lastStableOffset: plan?.lastStableOffset ?? -1,
      logStartOffset: plan?.logStartOffset ?? -1,
      abortedTransactions: plan?.abortedTransactions ?? null,
      records: plan === null ? NO_RECORDS : gathered.recordsOf(plan.ranges, plan.byteCount),
      preferredReadReplica: preferred ?? -1,
    };
    if (call.version < LEADER_HINT_SINCE || (!isMisled(planned) && diverging === null)) return partitionResponse;
    // KIP-951: who leads instead, as far as this node knows.
    const topic = topicOf(call, fetched);
    const currentLeader = isMisled(planned) ? currentLeaderOf(call.services, topic, fetched.index) : undefined;
    return {
      ...partitionResponse,
      currentLeader,
      divergingEpoch: diverging ?? undefined,
      mustStartOver: planned.mustStartOver,
    };
  }
}

export function* chunksOf<Item>(items: readonly Item[]): Generator<Item[], void, undefined> {
  for (let at = 0; at < items.length; at += PARTITIONS_PER_STEP) yield items.slice(at, at + PARTITIONS_PER_STEP);
}

function isMisled({ errorCode }: Planned): boolean {
  return errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH;
}
