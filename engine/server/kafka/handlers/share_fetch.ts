/**
 * ShareFetch (78), versions 1-2: acquires records for a member of a share group (KIP-932), and carries out
 * what the member says of others that it holds.
 *
 * - In a share session: epoch 0 begins one, each later request names what changed, -1 ends it and frees what
 *   the member holds; so does the end of the connection. SHARE_SESSION_NOT_FOUND,
 *   INVALID_SHARE_SESSION_EPOCH, SHARE_SESSION_LIMIT_REACHED (told after `maxWaitMs`).
 * - A session keeps only partitions that exist: of another the error is told once.
 * - Answered when there are `minBytes` and something of it could be acquired, or a partition has an error, or
 *   after `maxWaitMs`; and once what was acknowledged is stored.
 * - `maxRecords` is reached with a whole batch, unless the acquire mode (version 2, KIP-1206) limits records.
 * - A request that renews locks (version 2, KIP-1222) acquires nothing, and must not ask for anything.
 * - Records go from the page cache to the socket as with Fetch: whole batches, of which the acquired ranges
 *   say which records are the member's.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { queueOf } from "../../../core/model/queue_names.ts";
import { endOfTick } from "../../../io/async/turn.ts";
import { within } from "../../../io/async/wait.ts";
import type { Cancel } from "../../../io/clock.ts";
import { LOOKS_MAX, type PendingRead } from "../../../storage/segment/pending_read.ts";
import type { SharePartition, Taken } from "../../coordinators/share/share_partition.ts";
import { FINAL_EPOCH, INITIAL_EPOCH } from "../../coordinators/share/share_sessions.ts";
import type {
  SessionPartition, ShareSession, ShareTopicPartition,
} from "../../coordinators/share/share_sessions.ts";
import { RECORD_LIMIT_MODE, shareFetchRequest, shareFetchResponse } from "../../../core/wire/api/78_share_fetch.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { encodeInto } from "../../../core/wire/codec.ts";
import type { InputOf, ValueOf } from "../../../core/wire/schema.ts";
import type { Writer } from "../../../core/wire/writer.ts";
import { decodeBody, failCall } from "../call.ts";
import type { Call, Reply, ServedApi } from "../call.ts";
import { leadersOf, whyMissing } from "../cluster_view.ts";
import { LOADS_AT_ONCE, loadFor } from "../fetch/load.ts";
import { diskTimeoutMs } from "../fetch/stage.ts";
import { GatheredRecords } from "../gathered_records.ts";
import { READ_GROUP } from "../../security/needs.ts";
import {
  acknowledgeAll,
  byTopic,
  hasShareGroups,
  isLeaderError,
  isMemberId,
  leaderHint,
  mayRead,
} from "../share_requests.ts";
import type { AcknowledgedPartition } from "../share_requests.ts";
import { requestTurn } from "../turns.ts";

type Request = ValueOf<typeof shareFetchRequest>;
type PartitionAnswer = InputOf<typeof shareFetchResponse>["responses"][number]["partitions"][number];

/** A load does its work after an await, where no turn can measure it. Each costs some tens of microseconds. */
const LOADS_PER_TURN = 128;
const NO_LEADER = { leaderId: 0, leaderEpoch: 0 } as const;
const NO_ACKNOWLEDGEMENTS = Promise.resolve<AcknowledgedPartition[]>([]);

export const shareFetch: ServedApi = {
  api: findApi(shareFetchRequest.apiKey)!,
  isPipelined: false,
  serve(call, frame, bodyAt) {
    const request = decodeBody(shareFetchRequest, call, frame, bodyAt);
    new ShareFetchCall(call, request).run().catch((error: unknown) => failCall(call, error));
  },
};

/** One partition of the answer. */
interface Fetched {
  readonly asked: SessionPartition;
  errorCode: ErrorCode;
  readonly share: SharePartition | null;
  taken: Taken | null;
}

class ShareFetchCall implements Reply {
  readonly #call: Call;
  readonly #request: Request;
  #errorCode: ErrorCode = ErrorCode.NONE;
  #errorMessage: string | null = null;
  #fetched: readonly Fetched[] = [];
  #acknowledged: readonly AcknowledgedPartition[] = [];
  #isAbandoned = false;
  #isHurried = false;
  /** Something may have become available since it was looked at. */
  #hasProgress = false;
  /** Ends the wait for that. */
  #wake: (() => void) | null = null;
  /** Those whose records are being read from the disk. */
  readonly #loading = new Set<Fetched>();
  #loadCount = 0;

  constructor(call: Call, request: Request) {
    this.#call = call;
    this.#request = request;
    // A worker acknowledges a job on the connection on which it waits for the next.
    call.givesWay = queueOf(request.groupId ?? "") !== null;
    call.onHurry = () => {
      this.#isHurried = true;
      this.#onProgress();
    };
    call.onAbandoned = () => {
      this.#isAbandoned = true;
      this.#wake?.();
    };
  }

  async run(): Promise<void> {
    const refusal = this.#refusal();
    if (refusal !== null) return this.#fail(...refusal);
    const session = this.#session();
    if (session === ErrorCode.SHARE_SESSION_LIMIT_REACHED) await this.#progress(this.#request.maxWaitMs);
    if (typeof session === "number") return this.#fail(session);
    const acknowledged = this.#acknowledge();
    const isFinal = this.#request.shareSessionEpoch === FINAL_EPOCH;
    if (isFinal) void this.#call.services.shares.releaseSession(session);
    else if (!this.#isRenewal) await this.#fetch(session);
    this.#acknowledged = await acknowledged;
    this.#answer();
  }

  get #isRenewal(): boolean {
    return this.#request.isRenewAck;
  }

  #refusal(): [ErrorCode, string?] | null {
    const { groupId, maxBytes, maxRecords, maxWaitMs, memberId, minBytes } = this.#request;
    if (!hasShareGroups(this.#call)) return [ErrorCode.UNSUPPORTED_VERSION];
    if (groupId === null) return [ErrorCode.INVALID_REQUEST, "Invalid group id in the request."];
    const { access } = this.#call.services;
    if (access !== null && !access.permissionsOf(this.#call).allow(READ_GROUP, groupId)) {
      return [ErrorCode.GROUP_AUTHORIZATION_FAILED];
    }
    if (!isMemberId(memberId)) return [ErrorCode.INVALID_REQUEST, "Invalid member id in the request."];
    if (!this.#isRenewal) return null;
    const limits = Object.entries({ maxBytes, minBytes, maxRecords, maxWaitMs });
    const asked = limits.filter(([, value]) => value !== 0);
    if (asked.length === 0) return null;
    const names = asked.map(([name]) => `${name} must be set to 0, `).join("");
    return [ErrorCode.INVALID_REQUEST, `${names}if isRenewAck is true.`];
  }

  #hasAcknowledgements(): boolean {
    return this.#request.topics.some(({ partitions }) =>
      partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)
    );
  }

  #session(): ShareSession | ErrorCode {
    const { forgottenTopicsData, shareSessionEpoch, topics } = this.#request;
    const groupId = this.#request.groupId!;
    const memberId = this.#request.memberId!;
    const { services: { shares }, caller } = this.#call;
    const isInitial = shareSessionEpoch === INITIAL_EPOCH;
    if (isInitial && this.#hasAcknowledgements()) return ErrorCode.INVALID_REQUEST;
    const session = isInitial
      ? shares.sessions.create(groupId, memberId, caller)
      : shares.sessions.goOn(groupId, memberId, shareSessionEpoch);
    if (session === null) return ErrorCode.SHARE_SESSION_LIMIT_REACHED;
    if (typeof session === "number" || shareSessionEpoch === FINAL_EPOCH) return session;
    caller.onceClosed("share sessions", () => shares.endConnection(caller));
    for (const { partitions, topicId } of topics) {
      for (const { partitionIndex } of partitions) session.add({ topicId, partition: partitionIndex }, true);
    }
    for (const { partitions, topicId } of forgottenTopicsData) {
      for (const partition of partitions) session.forget({ topicId, partition });
    }
    return session;
  }

  #acknowledge(): Promise<AcknowledgedPartition[]> {
    if (!this.#hasAcknowledgements()) return NO_ACKNOWLEDGEMENTS;
    const groupId = this.#request.groupId!;
    const memberId = this.#request.memberId!;
    const topics = this.#request.topics.map(({ partitions, topicId }) => ({
      topicId,
      partitions: partitions.filter(({ acknowledgementBatches }) => acknowledgementBatches.length > 0),
    }));
    return acknowledgeAll(this.#call, topics, { groupId, memberId, isRenewal: this.#isRenewal });
  }

  // Fetching

  async #fetch(session: ShareSession): Promise<void> {
    const { maxBytes, maxRecords, maxWaitMs, shareSessionEpoch } = this.#request;
    const partitions = rotated([...session.partitions], shareSessionEpoch);
    const { clock, store } = this.#call.services;
    const sinceMs = clock.monotonicMs();
    const diskDeadline = sinceMs + diskTimeoutMs(maxWaitMs, false);
    const opening = store.partitions.openLongLogs(
      partitions.values().map(({ partition, topicId }) => [store.image.topicById(topicId), partition]),
    );
    if (opening !== null && (await within(clock, diskDeadline - sinceMs, opening, () => "late")) === "late") return;
    // What is opened after the connection has ended would stay until the group's next session ends.
    const wanted = partitions.values().filter(() => !this.#isAbandoned);
    this.#fetched = await requestTurn(clock).map(wanted, (asked) => this.#open(asked));
    for (const { asked, errorCode } of this.#fetched) if (isUnknown(errorCode)) session.forget(asked);
    let ready = await this.#loadFirst(diskDeadline);
    if (maxRecords <= 0 || maxBytes <= 0 || this.#fetched.length === 0) return;
    // A new connection must not get around the wait.
    if ((this.#call.services.quotas?.chargeAcquired(this.#call, 0) ?? 0) > 0) return;
    const stopListening = this.#listen();
    try {
      while (!this.#isAbandoned) {
        const nowMs = clock.monotonicMs();
        const deadline = sinceMs + (this.#isHurried ? 0 : maxWaitMs);
        this.#hasProgress = false;
        if (nowMs >= deadline || this.#isEnough(ready)) this.#take(ready);
        const leftMs = (this.#loading.size > 0 ? diskDeadline : deadline) - nowMs;
        if (leftMs <= 0 || this.#fetched.some(hasNews)) break;
        await this.#progress(leftMs);
        ready = this.#fetched.filter(isReady);
      }
    } finally {
      stopListening();
    }
  }

  readonly #onProgress = (): void => {
    this.#hasProgress = true;
    this.#wake?.();
  };

  #listen(): Cancel {
    const onProgress = this.#onProgress;
    const cancels = this.#fetched.flatMap(({ share }) =>
      share === null ? [] : [share.wait(onProgress), share.partition.wait({ onProgress })]
    );
    return () => cancels.forEach((cancel) => cancel());
  }

  #open(asked: SessionPartition): Fetched {
    const { shares, store } = this.#call.services;
    const { partition, topicId } = asked;
    const topic = store.image.topicById(topicId);
    const failed = (errorCode: ErrorCode): Fetched => ({ asked, errorCode, share: null, taken: null });
    if (topic === undefined) return failed(ErrorCode.UNKNOWN_TOPIC_ID);
    if (!mayRead(this.#call, topic.name)) return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
    if (topic.partitions[partition] === undefined) return failed(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    const share = shares.partitions.open({ groupId: this.#request.groupId!, topicId, partition });
    if (share === null) return failed(whyMissing(this.#call.services, topic, partition));
    return { asked, errorCode: ErrorCode.NONE, share, taken: null };
  }

  /**
   * Partitions that are loaded; if none is, the one that is loaded first, for it can be read at once. The
   * others come with a later look. None if the deadline passes first.
   */
  async #loadFirst(deadline: number): Promise<readonly Fetched[]> {
    const { clock } = this.#call.services;
    const load = async (fetched: Fetched): Promise<Fetched> => {
      fetched.errorCode = await fetched.share!.load();
      this.#onProgress();
      return fetched;
    };
    const loads: Promise<Fetched>[] = [];
    for (const fetched of this.#fetched.filter((one) => !isReady(one))) {
      if (loads.push(load(fetched)) % LOADS_PER_TURN === 0) await endOfTick(clock);
    }
    const ready = this.#fetched.filter(isReady);
    if (ready.length > 0 || loads.length === 0) return ready;
    const first = await within(clock, Math.max(0, deadline - clock.monotonicMs()), Promise.race(loads));
    return first === undefined ? [] : [first];
  }

  #isEnough(ready: readonly Fetched[]): boolean {
    const { minBytes } = this.#request;
    // Counting would read the same headers as taking.
    if (minBytes <= 1) return true;
    const maxBytes = this.#maxBytes;
    let available = 0;
    for (const { errorCode, share } of ready) {
      if (errorCode !== ErrorCode.NONE) return true;
      available += share!.availableBytes(maxBytes);
      if (available > 0 && available >= Math.min(minBytes, maxBytes)) return true;
    }
    return false;
  }

  get #maxBytes(): number {
    const { quotas, store: { config } } = this.#call.services;
    const ofQuota = quotas?.fetchBytesMax(this.#call) ?? Infinity;
    return Math.max(0, Math.min(this.#request.maxBytes, config.number("fetch.max.bytes"), ofQuota));
  }

  #take(ready: readonly Fetched[]): void {
    const { batchSize, maxRecords, shareAcquireMode } = this.#request;
    const perPartition = Math.floor(this.#maxBytes / Math.max(1, ready.length));
    let recordsLeft = maxRecords;
    for (const fetched of ready) {
      if (fetched.errorCode !== ErrorCode.NONE || recordsLeft <= 0 || this.#loading.has(fetched)) continue;
      const taking = {
        memberId: this.#request.memberId!,
        recordsMax: recordsLeft,
        batchSize,
        isStrict: shareAcquireMode === RECORD_LIMIT_MODE,
        maxBytes: perPartition,
      };
      const outcome = fetched.share!.take(taking);
      if (outcome.kind === "cold") this.#load(fetched, outcome.pending);
      if (outcome.kind === "failed") fetched.errorCode = outcome.errorCode;
      if (outcome.kind !== "taken") continue;
      fetched.taken = outcome.taken;
      recordsLeft -= outcome.taken.count;
    }
  }

  /** The request does not wait for it if another partition has records, but the next one finds them loaded. */
  #load(fetched: Fetched, pending: PendingRead): void {
    // Pages may be evicted as fast as they are read.
    if (this.#loading.size === LOADS_AT_ONCE || ++this.#loadCount > LOOKS_MAX) return;
    this.#loading.add(fetched);
    this.#call.services.requestMeter?.readCold();
    loadFor(this.#call, fetched.share!.partition, pending).then((isLoaded) => {
      if (!isLoaded) fetched.errorCode = ErrorCode.KAFKA_STORAGE_ERROR;
      this.#loading.delete(fetched);
      this.#onProgress();
    }, (error: unknown) => failCall(this.#call, error));
  }

  /** Until something may be available, the time is over, or the client is. */
  #progress(waitMs: number): Promise<void> {
    if (this.#isAbandoned || this.#hasProgress || waitMs <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#wake = null;
        cancel();
        resolve();
      };
      const cancel = this.#call.services.clock.after(waitMs, wake);
      this.#wake = wake;
    });
  }

  // Answering

  #fail(errorCode: ErrorCode, errorMessage: string | null = null): void {
    this.#errorCode = errorCode;
    this.#errorMessage = errorMessage;
    this.#fetched = [];
    this.#answer();
  }

  #answer(): void {
    if (this.#isAbandoned) return;
    this.#call.answer(this);
  }

  writeBody(writer: Writer, call: Call): void {
    const isFailed = this.#errorCode !== ErrorCode.NONE;
    const { shares } = call.services;
    const answers = isFailed ? [] : this.#answers();
    const misled = answers.filter(([, { errorCode }]) => isLeaderError(errorCode));
    const { quotas } = call.services;
    if (quotas !== null) {
      // What was acquired goes to the client, whatever it has to wait for then.
      const byteCount = this.#fetched.reduce((sum, { taken }) => sum + (taken?.byteCount ?? 0), 0);
      call.throttle(quotas.chargeAcquired(call, byteCount));
    }
    encodeInto(writer, shareFetchResponse, call.version, {
      throttleTimeMs: call.throttleMs,
      errorCode: this.#errorCode,
      errorMessage: this.#errorMessage,
      acquisitionLockTimeoutMs: isFailed ? 0 : shares.partitions.lockMsOf(this.#request.groupId!),
      responses: byTopic(answers),
      nodeEndpoints: leadersOf(call, new Set(misled.map(([, one]) => one.currentLeader.leaderId))),
    });
  }

  /** Partitions without news are left out, but in the first answer of a session. */
  #answers(): (readonly [SessionPartition["topicId"], PartitionAnswer])[] {
    const gathered = new GatheredRecords(this.#call.services.scratch);
    const codes = new Map(this.#acknowledged.map((one) => [keyOf(one), one.errorCode]));
    const isFirst = this.#request.shareSessionEpoch === INITIAL_EPOCH;
    const answers: (readonly [SessionPartition["topicId"], PartitionAnswer])[] = [];
    for (const fetched of this.#fetched) {
      const { asked, errorCode, taken } = fetched;
      const hasError = errorCode !== ErrorCode.NONE;
      const isTold = isFirst || asked.isToBeTold || hasError || taken !== null;
      asked.isToBeTold = hasError;
      const acknowledged = codes.get(keyOf(asked));
      if (!isTold && acknowledged === undefined) continue;
      codes.delete(keyOf(asked));
      answers.push([asked.topicId, this.#answerOf(fetched, acknowledged ?? ErrorCode.NONE, gathered)]);
    }
    for (const one of this.#acknowledged) {
      if (codes.has(keyOf(one))) answers.push([one.topicId, plainAnswer(one.partition, one.errorCode)]);
    }
    return answers;
  }

  #answerOf(
    { asked, errorCode, share, taken }: Fetched,
    acknowledgeErrorCode: ErrorCode,
    gathered: GatheredRecords,
  ): PartitionAnswer {
    const answer = { ...plainAnswer(asked.partition, acknowledgeErrorCode), errorCode };
    if (isLeaderError(errorCode)) {
      return { ...answer, currentLeader: leaderHint(this.#call, asked, errorCode) };
    }
    if (taken === null) return answer;
    const { traffic } = this.#call.services.store.partitions;
    (traffic.find(asked.topicId) ?? traffic.others).bytesOut += taken.byteCount;
    return {
      ...answer,
      records: gathered.recordsOf(taken.ranges, taken.byteCount),
      acquiredRecords: taken.acquired.map(({ deliveryCount, first, last }) =>
        ({ firstOffset: first, lastOffset: last, deliveryCount })
      ),
    };
  }
}

function keyOf({ partition, topicId }: ShareTopicPartition): string {
  return `${topicId}:${partition}`;
}

function plainAnswer(partitionIndex: number, acknowledgeErrorCode: ErrorCode): PartitionAnswer {
  return {
    partitionIndex,
    errorCode: ErrorCode.NONE,
    acknowledgeErrorCode,
    currentLeader: NO_LEADER,
    records: new Uint8Array(0),
    acquiredRecords: [],
  };
}

/** It can be read, or is answered with an error. */
function isReady({ errorCode, share }: Fetched): boolean {
  return errorCode !== ErrorCode.NONE || share === null || share.isLoaded || share.isGone;
}

function isUnknown(errorCode: ErrorCode): boolean {
  return errorCode === ErrorCode.UNKNOWN_TOPIC_ID || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
}

function hasNews({ errorCode, taken }: Fetched): boolean {
  return errorCode !== ErrorCode.NONE || taken !== null;
}

/** Another partition comes first each time, so that all have their turn. */
function rotated<One>(partitions: readonly One[], epoch: number): One[] {
  if (partitions.length === 0 || epoch < 0) return [...partitions];
  const first = epoch % partitions.length;
  return [...partitions.slice(first), ...partitions.slice(0, first)];
}
