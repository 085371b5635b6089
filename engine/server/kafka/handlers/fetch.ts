/**
 * Fetch (1), versions 4-18: batches from the given offsets on, as they lie in the segment files.
 *
 * Planned, then executed: planning looks up file ranges and does no IO; the answer's head is encoded
 * around the ranges when its turn to leave has come, and the ranges go from the page cache to the
 * socket. Small ones are read and sent with the head.
 *
 * - Partitions are served in order: the first with records gives one whole batch at least, whatever the
 *   limits (KIP-74); later ones get what is left of `maxBytes`, itself at most `fetch.max.bytes`.
 * - While the response memory is full, a consumer gets the records of only a few partitions at a time.
 * - A fetch is answered at once when
 *     A  it asks for nothing, or for no waiting (maxWaitMs 0, minBytes 0)
 *     B  a partition has an error, or diverged from the client (KIP-595)
 *     C  there are minBytes
 *   and else is parked (storage/partition/fetch_wait.ts) until B or C holds, or
 *     D  maxWaitMs have passed, the peer ended its side, or the broker stops: then with what there is.
 * - A partition whose records are on their way from remote storage gives none. A fetch that has no others
 *   waits for them, for at least remote.fetch.max.wait.ms.
 * - Sessions (KIP-227) from version 7: an incremental answer leaves out partitions without news. Topic
 *   ids instead of names from version 13.
 * - Thousands of partitions are decoded, planned and encoded in turns. A fetch that opens such a session is not parked.
 * - read_committed ends at the last stable offset and names aborted transactions.
 * - A leader epoch that is not this broker's is FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH (KIP-320).
 * - From version 11 on a consumer may read from a follower, too. Where `replica.selector.class` says so, a
 *   leader sends it to one in its rack, with `preferredReadReplica` in the place of records (KIP-392).
 * - A follower is given what is written, committed or not, and acknowledges by its offset what is below.
 *   One that is no replica of the partition is UNKNOWN_LEADER_EPOCH: its metadata may be newer than ours.
 *   Its next fetch on the same connection ends the wait of the one before: it has more partitions to name.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { NamedPartition } from "../../../cluster/store/lazy_partitions.ts";
import type { Cancel } from "../../../io/clock.ts";
import { COLD_LOOKS_MAX, type PendingRead } from "../../../storage/segment/pending_read.ts";
import type { EpochEnd } from "../../../storage/log/epoch_history.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { TOPIC_NAME_LENGTH_MAX } from "../../../core/model/limits.ts";
import { NO_EPOCH } from "../../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import { ANSWER_NOW, parkFetch } from "../../../storage/partition/fetch_wait.ts";
import type { FetchPlan, Isolation, Partition } from "../../../storage/partition/partition.ts";
import { DEBUGGING_REPLICA_ID, fetchRequest, fetchResponse } from "../../../core/wire/api/01_fetch.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { encodeInto } from "../../../core/wire/codec.ts";
import type { InputOf, ValueOf } from "../../../core/wire/schema.ts";
import type { Writer } from "../../../core/wire/writer.ts";
import type { Rights } from "../../security/authorizer.ts";
import { answerInTurns, decodeBody, failCall } from "../call.ts";
import type { Call, Caller, Reply, ServedApi } from "../call.ts";
import { checkLeaderEpoch, checkReplicaEpoch, currentLeaderOf, leadersOf, whyMissing } from "../cluster_view.ts";
import type { NodeAnswer } from "../cluster_view.ts";
import type { AskedPartition, FetchContext, FetchPartition, FetchSession, IsReadable } from "../fetch_session.ts";
import {
  DECODED_AT_ONCE_BYTES_MAX,
  FETCHED_AT_ONCE_PARTITIONS_MAX,
  PRESSED_FETCH_PARTITIONS_MAX,
  TURN_MS_MAX,
} from "../../net/broker_limits.ts";
import { FetchWatch } from "../fetch_watch.ts";
import { GatheredRecords } from "../gathered_records.ts";
import { replicaInRack } from "../nearest_replica.ts";
import { ACT_IN_CLUSTER, READ_TOPIC } from "../../security/needs.ts";
import { FileHole } from "../../net/exchange.ts";
import { requestTurn } from "../turns.ts";
import { copyFrame } from "../../../core/wire/frame_splitter.ts";
import { decodeInSteps } from "../../../core/wire/step_codec.ts";

type Request = ValueOf<typeof fetchRequest>;
type Response = InputOf<typeof fetchResponse>;
type TopicAnswer = Response["responses"][number];
type LeaderAnswer = NonNullable<PartitionAnswer["currentLeader"]>;
type PartitionAnswer = TopicAnswer["partitions"][number];

const NEAREST_REPLICA_SINCE = 11;
const TOPIC_IDS_SINCE = 13;
const REPLICA_STATE_SINCE = 15;
const LEADER_ENDPOINTS_SINCE = 16;
const LEADER_HINT_SINCE = 12;
const READ_COMMITTED = 1;
/** More partitions than these are looked up before anything is planned. */
const OPENED_AT_ONCE = 32;
/** Headers read in at one time, for one request. */
const WARMED_AT_ONCE = 4;
/** The heap that a parked fetch takes for each partition that it watches. */
const PARKED_PARTITION_BYTES = 1024;
/** How late a consumer may see records while there is no memory to park its fetch. */
const POLL_MS_MAX = 500;
/** Partitions that are planned, or put into the response, between two looks at the clock. */
const PARTITIONS_PER_STEP = 128;
const NO_RECORDS = new Uint8Array(0);
const NOWHERE_ELSE: readonly NodeAnswer[] = [];
/** The last fetch on each connection of a follower. */
const LAST_OF_FOLLOWER = new WeakMap<Caller, Call>();

export const fetch: ServedApi = {
  api: findApi(fetchRequest.apiKey)!,
  isPipelined: true,
  serve(call, frame, bodyAt) {
    call.holdsBytes = false;
    const isAtOnce = frame.length <= DECODED_AT_ONCE_BYTES_MAX && call.caller.fetchHold === undefined;
    if (isAtOnce) new FetchCall(call, decodeBody(fetchRequest, call, frame, bodyAt)).begin();
    else beginInTurns(call, copyFrame(frame).bytes.subarray(bodyAt - frame.start));
  },
};

/** For a large request, and those behind it: they must reach their session in order. */
function beginInTurns(call: Call, body: Uint8Array): void {
  const { caller, services: { clock, sessions }, version } = call;
  let [isHurried, isAbandoned] = [false, false];
  call.onHurry = () => void (isHurried = true);
  call.onAbandoned = () => void (isAbandoned = true);
  const begin = async (): Promise<void> => {
    const request = await requestTurn(clock).finish(decodeInSteps(fetchRequest, version, body, 0, body.length));
    const isOfFollower = isFollower(call, replicaIdOf(call, request));
    const steps = sessions.draft(request, version >= TOPIC_IDS_SINCE, isOfFollower, readableBy(call, isOfFollower));
    const draft = await requestTurn(clock).finish(steps);
    if (!isAbandoned) new FetchCall(call, isHurried ? { ...request, maxWaitMs: 0 } : request, draft).begin();
  };
  const hold: Promise<void> = (caller.fetchHold ?? Promise.resolve())
    .then(begin)
    .catch((error: unknown) => failCall(call, error))
    .then(() => {
      if (caller.fetchHold === hold) caller.fetchHold = undefined;
    });
  caller.fetchHold = hold;
}

function replicaIdOf({ version }: Call, request: Request): number {
  return version >= REPLICA_STATE_SINCE ? request.replicaState.replicaId : request.replicaId;
}

function isFollower(call: Call, replicaId: number): boolean {
  return replicaId >= 0 && call.services.access?.rightsOf(call).has(ACT_IN_CLUSTER) !== false;
}

function readableBy(call: Call, isOfFollower: boolean): IsReadable {
  return ({ topic, topicId }) => {
    // A follower may hear of a topic before this node does.
    if (isOfFollower) return topic.length <= TOPIC_NAME_LENGTH_MAX;
    const { access, store: { image } } = call.services;
    const found = call.version >= TOPIC_IDS_SINCE ? image.topicById(topicId) : image.topic(topic);
    return found !== undefined && access?.rightsOf(call).has(READ_TOPIC, found.name) !== false;
  };
}

/** One partition of the answer: what was planned, or what is wrong. */
interface Planned {
  readonly fetched: FetchPartition;
  readonly errorCode: ErrorCode;
  readonly plan: FetchPlan | null;
  readonly partition: Partition | null;
  readonly diverging: EpochEnd | null;
  readonly mustStartOver?: boolean;
  /** The broker to read from instead; null: this one. */
  readonly preferred: number | null;
}

/** What the partitions that are planned so far have taken of the response, and what they leave. */
interface Budget {
  bytes: number;
  left: number;
  partitionsLeft: number;
}

type TopicAnswers = { topic: string; topicId: typeof ZERO_UUID; partitions: PartitionAnswer[] }[];
type RecordSource = Pick<GatheredRecords, "recordsOf">;

/** For a response that is encoded in turns, because records in memory are valid for only one. */
const FROM_FILES: RecordSource = {
  recordsOf: (ranges, byteCount) => (byteCount === 0 ? NO_RECORDS : new FileHole(ranges, byteCount)),
};

class FetchCall implements Reply {
  readonly #call: Call;
  /** Null: everybody may read everything. */
  readonly #rights: Rights | null;
  readonly #byId: boolean;
  readonly #context: FetchContext;
  readonly #isolation: Isolation;
  /** -1: a consumer asks. */
  readonly #replicaId: number;
  /** It states a replica id, and its principal may act as a broker. Only that lifts the limits for clients. */
  readonly #isOfFollower: boolean;
  readonly #brokerEpoch: number;
  /** It may read from a follower. */
  readonly #isNearReader: boolean;
  readonly #rack: string;
  #isParked = false;
  #parkedCount = 0;
  readonly #maxBytes: number;
  #minBytes: number;
  #maxWaitMs: number;
  #isDownloading = false;
  #planned: readonly Planned[] = [];
  /** What was found when a partition of a parked fetch moved: the answer follows at once, mostly. */
  #looked: Planned | null = null;
  #cancel: Cancel | null = null;
  /** What is named here; null once all of it was looked up. */
  #named: Iterator<FetchPartition> | null;
  readonly #sessionlessCount: number;
  /** While a fetch without a session is planned in turns, or parked on such a plan. */
  #watch: FetchWatch | null = null;
  #isHurried = false;
  /** Where the last look would have had to wait for the disk. */
  #cold: PendingRead[] = [];
  #looks = 0;

  constructor(call: Call, request: Request, draft?: FetchSession) {
    const { access, quotas, store, sessions } = call.services;
    this.#call = call;
    this.#rights = access === null ? null : access.rightsOf(call);
    this.#byId = call.version >= TOPIC_IDS_SINCE;
    const isV15 = call.version >= REPLICA_STATE_SINCE;
    this.#replicaId = replicaIdOf(call, request);
    const isOfFollower = isFollower(call, this.#replicaId);
    this.#isOfFollower = isOfFollower;
    call.isOfConsumer = !isOfFollower;
    this.#context = sessions.open(request, this.#byId, isOfFollower, readableBy(call, isOfFollower), draft);
    this.#brokerEpoch = isV15 ? request.replicaState.replicaEpoch : -1;
    if (isOfFollower) hurryFetchBefore(call);
    this.#isNearReader = this.#replicaId < 0 && call.version >= NEAREST_REPLICA_SINCE;
    this.#rack = this.#isNearReader ? request.rackId : "";
    this.#isolation = this.#replicaId >= 0
      ? "written"
      : request.isolationLevel === READ_COMMITTED ? "committed" : "uncommitted";
    this.#context.session?.lookAs(this.#isolation, this.#brokerEpoch);
    const maxBytes = Math.min(request.maxBytes, store.config.number("fetch.max.bytes"));
    const isLimited = quotas !== null && !isOfFollower;
    this.#maxBytes = Math.max(0, isLimited ? Math.min(maxBytes, quotas.fetchBytesMax(call)) : maxBytes);
    this.#minBytes = Math.max(0, Math.min(request.minBytes, this.#maxBytes));
    this.#maxWaitMs = request.maxWaitMs;
    const namedCount = request.topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
    const { errorCode, session } = this.#context;
    this.#sessionlessCount = session === null && errorCode === ErrorCode.NONE ? namedCount : 0;
    this.#named = namedCount > OPENED_AT_ONCE ? this.#context.partitions[Symbol.iterator]() : null;
  }

  begin(): void {
    const { partitions } = this.#call.services.store;
    const opening = partitions.mayHaveLongLogsToOpen ? partitions.openLongLogs(this.#namedPartitions()) : null;
    if (opening === null) return this.#openAndStart();
    const goOn = this.#unlessAbandoned(() => this.#openAndStart());
    opening.then(goOn).catch((error: unknown) => failCall(this.#call, error));
  }

  *#namedPartitions(): Generator<NamedPartition> {
    const { store } = this.#call.services;
    for (const { index, topic, topicId } of this.#context.partitions) {
      yield [this.#byId ? store.image.topicById(topicId) : store.image.topic(topic), index];
    }
  }

  /** A partition is opened when it is first looked up: thousands of them, after a start, in slices. */
  #openAndStart(): void {
    if (this.#named === null || this.#isOpened(this.#named)) return this.#start();
    this.#call.services.clock.atEndOfTick(this.#unlessAbandoned(() => this.#openAndStart()));
  }

  /** For what goes on later, before anything is parked. */
  #unlessAbandoned(goOn: () => void): () => void {
    let isAbandoned = false;
    this.#call.onHurry = () => {
      this.#isHurried = true;
    };
    this.#call.onAbandoned = () => {
      isAbandoned = true;
    };
    return () => {
      if (!isAbandoned) goOn();
    };
  }

  /** False: time to give way. */
  #isOpened(named: Iterator<FetchPartition>): boolean {
    const { clock } = this.#call.services;
    const untilMs = clock.monotonicMs() + TURN_MS_MAX;
    for (let next = named.next(); next.done !== true; next = named.next()) {
      this.#partitionOf(next.value);
      if (clock.monotonicMs() >= untilMs) return false;
    }
    return true;
  }

  #partitionOf(fetched: FetchPartition): Partition | undefined {
    const { partitions } = this.#call.services.store;
    return this.#byId
      ? partitions.findById(fetched.topicId, fetched.index)
      : partitions.find(fetched.topic, fetched.index);
  }

  #start(): void {
    if (!this.#hasManyAwake) return this.#startAtOnce();
    if (this.#context.session === null) this.#watch = new FetchWatch();
    this.#planInTurns((isDue) => this.#onPlannedInTurns(isDue));
  }

  get #hasManyAwake(): boolean {
    return (this.#context.session?.awakeCount ?? this.#sessionlessCount) > FETCHED_AT_ONCE_PARTITIONS_MAX;
  }

  #planInTurns(onPlanned: (isDue: boolean) => void): void {
    let [isDue, hasSome] = [false, false];
    const goOn = this.#unlessAbandoned(() => onPlanned(isDue));
    const { isIncremental, partitions } = this.#context;
    const [budget, planned] = [this.#newBudget(), [] as Planned[]];
    this.#looked = null;
    requestTurn(this.#call.services.clock).map(chunksOf([...partitions]), (chunk) => {
      // A later request may have forgotten some.
      isDue = this.#plan(isIncremental ? chunk.filter(({ session }) => session !== null) : chunk, budget) || isDue;
      planned.push(...this.#planned);
      // With records or an error in hand, it is not parked for a download either.
      hasSome ||= this.#planned.some(hasOutcome);
      if (!isDue || !hasSome) this.#watchPlanned();
    })
      .then(() => {
        this.#planned = planned;
        goOn();
        if (!this.#isParked) this.#stopWatching();
      })
      .catch((error: unknown) => {
        this.#stopWatching();
        failCall(this.#call, error);
      });
  }

  #watchPlanned(): void {
    for (const { fetched, partition, plan } of this.#planned) {
      if (plan !== null) this.#watch?.add(fetched, partition!, plan.byteCount > 0);
    }
  }

  #stopWatching(): void {
    if (this.#watch !== null) void requestTurn(this.#call.services.clock).finish(this.#watch.stop());
    this.#watch = null;
  }

  /** A plan from earlier turns can be sent, but parked on only with a watch: its partitions may have moved since. */
  #onPlannedInTurns(isDue: boolean): void {
    if (this.#watch !== null) return this.#answerOrWait(isDue);
    if (this.#cold.length > 0) return this.#warm();
    if (isDue && !(this.#isDownloading && this.#hasNothingToSay)) return this.#finish();
    // Most of them rest by now, so planning again costs little.
    if (this.#context.isIncremental) return this.#startAtOnce();
    // A consumer that opens a session with every fetch must not spin.
    if (!this.#isOfFollower && this.#maxWaitMs > 0) this.#call.caller.mute(Math.min(this.#maxWaitMs, POLL_MS_MAX));
    this.#finish();
  }

  #startAtOnce(): void {
    this.#answerOrWait(this.#context.errorCode !== ErrorCode.NONE || this.#plan());
  }

  #answerOrWait(isDue: boolean): void {
    const mayWait = this.#maxWaitMs > 0 && !this.#isHurried;
    if (this.#cold.length > 0) this.#warm();
    else if (this.#isDownloading && this.#hasNothingToSay) this.#parkForDownload();
    else if (isDue || !mayWait) this.#finish();
    else this.#parkOrPoll();
  }

  #parkOrPoll(): void {
    if (this.#hasMemoryToPark) return this.#park();
    // The client's next fetch waits in its socket instead, where it takes no memory.
    this.#call.caller.mute(Math.min(this.#maxWaitMs, POLL_MS_MAX));
    this.#finish();
  }

  get #hasMemoryToPark(): boolean {
    const { memory, parkedPartitions } = this.#call.services;
    const count = this.#planned.length;
    if (count <= PRESSED_FETCH_PARTITIONS_MAX || this.#isOfFollower) return true;
    return (parkedPartitions + count) * PARKED_PARTITION_BYTES <= memory.budget.responseBytes;
  }

  #unpark(): void {
    this.#cancel?.();
    this.#stopWatching();
    this.#call.services.parkedPartitions -= this.#parkedCount;
    this.#parkedCount = 0;
  }

  get #hasNothingToSay(): boolean {
    return !this.#isHurried && !this.#planned.some(hasOutcome);
  }

  #parkForDownload(): void {
    const waitMs = Number(this.#call.services.store.config.effectiveText("remote.fetch.max.wait.ms"));
    this.#minBytes = Math.max(1, this.#minBytes);
    this.#maxWaitMs = Math.max(waitMs, this.#maxWaitMs);
    this.#parkOrPoll();
  }

  /** Reads in the headers that are on the disk alone, off the loop, and looks again. */
  #warm(): void {
    const cold = this.#cold.values();
    this.#call.services.requestMeter?.readCold();
    this.#cold = [];
    this.#looks++;
    const warmNext = async () => {
      for (const header of cold) await header.load();
    };
    const lookAgain = this.#unlessAbandoned(() => this.#start());
    Promise.all(Array.from({ length: WARMED_AT_ONCE }, warmNext))
      .then(lookAgain)
      .catch((error: unknown) => failCall(this.#call, error));
  }

  #park(): void {
    this.#isParked = true;
    this.#parkedCount = this.#planned.length;
    this.#call.services.parkedPartitions += this.#parkedCount;
    this.#looks = COLD_LOOKS_MAX; // what comes is in memory
    // Before it is parked, for it may be answered while it is: then nobody may hurry it any more.
    this.#call.onHurry = () => this.#finishAnew(false);
    this.#call.onAbandoned = () => this.#unpark();
    this.#cancel = parkFetch(this.#call.services.clock, {
      partitions: (this.#watch === null ? this.#planned : []).map(({ fetched, partition, plan }) => ({
        partition: partition!,
        counted: plan!.byteCount,
        available: () => this.#available(fetched),
      })),
      joining: (add) => (this.#watch ?? this.#context.session)?.onWake((fetched, partition) => {
        add({ partition, counted: 0, available: () => this.#available(fetched) });
      }) ?? nothing,
      minBytes: this.#minBytes,
      maxWaitMs: this.#maxWaitMs,
      answer: (isFresh) => this.#finishAnew(isFresh),
    });
  }

  /** What one partition would give by now. */
  #available(fetched: FetchPartition): number {
    this.#looked = this.#planOne(fetched, this.#maxBytes, true);
    return isUrgent(this.#looked) ? ANSWER_NOW : this.#looked.plan!.byteCount;
  }

  get #isPressed(): boolean {
    return !this.#isOfFollower && this.#call.services.memory.isResponseMemoryFull;
  }

  #newBudget(): Budget {
    const partitionsLeft = this.#isPressed ? PRESSED_FETCH_PARTITIONS_MAX : Infinity;
    return { left: this.#maxBytes, bytes: 0, partitionsLeft };
  }

  /** Plans partitions anew, by default all. True when the answer need not wait (A, B, C). */
  #plan(partitions: Iterable<FetchPartition> = this.#context.partitions, budget: Budget = this.#newBudget()): boolean {
    const planned: Planned[] = [];
    let { bytes, left, partitionsLeft } = budget;
    let isDue = false;
    for (const fetched of partitions) {
      // Planned in the same way, if it is the first with records.
      const isKnown = bytes === 0 && this.#looked?.fetched === fetched;
      const coldBefore = this.#cold.length;
      const one = isKnown ? this.#looked! : this.#planOne(fetched, left, bytes === 0 && coldBefore === 0);
      planned.push(one);
      const count = one.plan?.byteCount ?? 0;
      bytes += count;
      // What a cold one will give is not known yet. No header is read in for those that it leaves nothing.
      const taken = this.#cold.length > coldBefore
        ? Math.min(fetched.asked.partitionMaxBytes, one.partition!.log.sizeBytes)
        : count;
      if (taken > 0) partitionsLeft--;
      left = partitionsLeft > 0 ? Math.max(0, left - taken) : 0;
      if (isUrgent(one) || partitionsLeft === 0) isDue = true;
    }
    budget.left = left;
    budget.bytes = bytes;
    budget.partitionsLeft = partitionsLeft;
    this.#planned = planned;
    if (this.#context.isIncremental) this.#letRest();
    // A session without partitions is none.
    const asksForNothing = planned.length === 0 && this.#context.session === null;
    return isDue || asksForNothing || bytes >= this.#minBytes;
  }

  /** Those without news are not looked at again before their partitions move. */
  #letRest(): void {
    this.#planned = this.#planned.filter((planned) => {
      if (hasNews(planned) || !isAtEnd(planned, this.#isolation) || this.#mustReport(planned)) return true;
      return !this.#context.session!.rest(planned.fetched, planned.partition!);
    });
  }

  /** The leader has this follower's offset from another session, such as that of an abandoned connection. */
  #mustReport({ fetched, partition }: Planned): boolean {
    return this.#replicaId >= 0 && partition!.leadership?.isReportedBy(this.#replicaId, fetched) !== true;
  }

  #planOne(fetched: FetchPartition, maxBytes: number, isFirst: boolean): Planned {
    const { asked } = fetched;
    const partition = this.#partitionOf(fetched);
    if (this.#rights !== null && !this.#isAllowed(this.#rights, fetched, partition)) {
      return failed(fetched, ErrorCode.TOPIC_AUTHORIZATION_FAILED, null);
    }
    if (partition === undefined) return failed(fetched, this.#whyMissing(fetched), null);
    const checkEpoch = this.#isNearReader ? checkReplicaEpoch : checkLeaderEpoch;
    const epochError = checkEpoch(partition, asked.currentLeaderEpoch as LeaderEpoch);
    if (epochError !== ErrorCode.NONE) return failed(fetched, epochError, partition);
    if (this.#replicaId >= 0 && partition.leadership?.hasFollower(this.#replicaId) !== true) {
      const knowsEpoch = asked.currentLeaderEpoch !== NO_EPOCH;
      const errorCode = knowsEpoch ? ErrorCode.UNKNOWN_LEADER_EPOCH : ErrorCode.NOT_LEADER_OR_FOLLOWER;
      return failed(fetched, errorCode, partition);
    }
    const end = endOfLastFetched(partition, asked);
    if (end === "unknown") return failed(fetched, ErrorCode.OFFSET_OUT_OF_RANGE, partition);
    if (end === "same" && this.#hasMissedPurge(partition, asked)) return this.#startOver(fetched, partition);
    const limit = Math.max(0, Math.min(asked.partitionMaxBytes, maxBytes));
    const preferred = this.#rack === "" || end !== "same"
      ? null
      : replicaInRack(this.#call, partition, asked.fetchOffset as Offset, this.#rack);
    const plan = end === "same" && preferred === null && !this.#isHeldBack(partition)
      ? this.#readUnlessDeferred(partition, asked.fetchOffset as Offset, limit, isFirst)
      : this.#readNothing(partition);
    if (plan.pending?.source === "disk") this.#cold.push(plan.pending);
    else if (plan.pending !== undefined) this.#isDownloading = true;
    if (plan.errorCode !== ErrorCode.NONE) {
      const refused = failed(fetched, errorOf(plan, partition), partition);
      // Kafka's followers take the log start offset from this response.
      return plan.errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE ? { ...refused, plan } : refused;
    }
    const diverging = end === "same" ? null : end;
    if (diverging === null && this.#replicaId >= 0 && !this.#isParked) this.#noteFollower(partition, fetched);
    return { fetched, errorCode: ErrorCode.NONE, plan, partition, diverging, preferred };
  }

  /** At each look: who loses the right in the middle of a session gets nothing more. */
  #isAllowed(rights: Rights, { topic, topicId }: FetchPartition, partition: Partition | undefined): boolean {
    if (this.#replicaId >= 0) return rights.allow(ACT_IN_CLUSTER);
    if (this.#replicaId === DEBUGGING_REPLICA_ID && rights.allow(ACT_IN_CLUSTER)) return true;
    const { image } = this.#call.services.store;
    const name = partition?.topic ?? (this.#byId ? image.topicById(topicId)?.name : topic);
    return name === undefined || rights.allow(READ_TOPIC, name);
  }

  #hasMissedPurge(partition: Partition, { fetchOffset, lastFetchedEpoch }: AskedPartition): boolean {
    if (this.#replicaId < 0 || !partition.mayPurge) return false;
    const isEmpty = lastFetchedEpoch === NO_EPOCH || fetchOffset <= partition.log.logStartOffset;
    const offset = fetchOffset as Offset;
    return !partition.admitsCopy({ brokerId: this.#replicaId, brokerEpoch: this.#brokerEpoch, offset, isEmpty });
  }

  /** Apache Kafka and earlier releases truncate to the log start, which has the same effect. */
  #startOver(fetched: FetchPartition, partition: Partition): Planned {
    const { isDamaged, logStartOffset: endOffset } = partition.log;
    // The follower may have the last good copy of what is damaged here.
    if (isDamaged) return failed(fetched, ErrorCode.KAFKA_STORAGE_ERROR, partition);
    const diverging = { epoch: fetched.asked.lastFetchedEpoch as LeaderEpoch, endOffset };
    const plan = this.#readNothing(partition);
    return { fetched, errorCode: ErrorCode.NONE, plan, partition, diverging, preferred: null, mustStartOver: true };
  }

  #isHeldBack(partition: Partition): boolean {
    const { replicationThrottle } = this.#call.services;
    return this.#replicaId >= 0 && replicationThrottle.holdsBack(partition, this.#replicaId);
  }

  /** Once a request: later looks say nothing new of the follower. */
  #noteFollower(partition: Partition, source: FetchPartition): void {
    const { fetchOffset, logStartOffset } = source.asked;
    partition.fetchedBy({
      source,
      brokerId: this.#replicaId,
      brokerEpoch: this.#brokerEpoch,
      offset: fetchOffset as Offset,
      logStartOffset: logStartOffset as Offset,
    });
  }

  #readUnlessDeferred(partition: Partition, from: Offset, maxBytes: number, isFirst: boolean): FetchPlan {
    const plan = this.#read(partition, from, maxBytes, isFirst);
    const isDeferred = this.#replicaId >= 0 &&
      this.#call.services.coldCopies.defers(partition, this.#replicaId, from, plan);
    return isDeferred ? this.#readNothing(partition) : plan;
  }

  #read(partition: Partition, from: Offset, maxBytes: number, isFirst: boolean): FetchPlan {
    const mayWait = this.#looks === COLD_LOOKS_MAX;
    return this.#isNearReader
      ? partition.planReplicaRead(from, maxBytes, this.#isolation, isFirst, mayWait)
      : partition.planRead(from, maxBytes, this.#isolation, isFirst, mayWait);
  }

  #readNothing(partition: Partition): FetchPlan {
    return partition.planReplicaRead(partition.highWatermark, 0, this.#isolation, false);
  }

  #whyMissing({ index, topic: name, topicId }: FetchPartition): ErrorCode {
    const { image } = this.#call.services.store;
    const topic = this.#byId ? image.topicById(topicId) : image.topic(name);
    if (this.#byId && topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
    return whyMissing(this.#call.services, topic, index);
  }

  #finishAnew(isFresh: boolean): void {
    if (this.#hasManyAwake) {
      this.#unpark();
      return this.#planInTurns(() => this.#finish());
    }
    if (!isFresh) this.#looked = null;
    this.#plan();
    this.#finish();
  }

  #finish(): void {
    this.#unpark();
    if (this.#planned.length <= FETCHED_AT_ONCE_PARTITIONS_MAX) return this.#call.answer(this);
    this.#call.onHurry = null;
    this.#answerInTurns(this.#call).catch((error: unknown) => failCall(this.#call, error));
  }

  async #answerInTurns(call: Call): Promise<void> {
    if (this.#isThrottled(call)) return answerInTurns(call, fetchResponse, this.#throttledResponse(call));
    const topics: TopicAnswers = [];
    const turn = requestTurn(call.services.clock);
    await turn.each(chunksOf(this.#planned), (some) => this.#addTopics(topics, some, FROM_FILES));
    return answerInTurns(call, fetchResponse, this.#response(call, topics));
  }

  writeBody(writer: Writer, call: Call): void {
    if (this.#isThrottled(call)) return encodeInto(writer, fetchResponse, call.version, this.#throttledResponse(call));
    const topics: TopicAnswers = [];
    this.#addTopics(topics, this.#planned, new GatheredRecords(this.#isPressed ? NO_RECORDS : call.services.scratch));
    encodeInto(writer, fetchResponse, call.version, this.#response(call, topics));
  }

  /** The client asks for the same again, after its wait; a session that it does not know yet begins anew. */
  #throttledResponse(call: Call): Response {
    const { errorCode, isIncremental, sessionId } = this.#context;
    return { throttleTimeMs: call.throttleMs, errorCode, sessionId: isIncremental ? sessionId : 0, responses: [] };
  }

  #response(call: Call, responses: readonly TopicAnswer[]): Response {
    const { errorCode, sessionId } = this.#context;
    const isHinted = call.version >= LEADER_ENDPOINTS_SINCE && this.#planned.some(isMisled);
    const nodeEndpoints = isHinted ? leadersOf(call, leadersIn(responses)) : NOWHERE_ELSE;
    const offersStream = this.#isOfFollower && call.services.store.config.flag("replica.stream.enable");
    return { throttleTimeMs: call.throttleMs, errorCode, sessionId, responses, nodeEndpoints, offersStream };
  }

  /** Whether its records are for later. */
  #isThrottled(call: Call): boolean {
    const { quotas } = call.services;
    if (quotas === null || this.#isOfFollower) return false;
    let byteCount = 0;
    for (const { plan } of this.#planned) byteCount += plan?.byteCount ?? 0;
    const waitMs = quotas.chargeFetched(call, byteCount);
    call.throttle(Math.abs(waitMs));
    return waitMs > 0;
  }

  /** KIP-951: who leads instead, as far as this node knows. */
  #leaderOf({ index, topic: name, topicId }: FetchPartition): LeaderAnswer | undefined {
    const { image } = this.#call.services.store;
    return currentLeaderOf(this.#call.services, this.#byId ? image.topicById(topicId) : image.topic(name), index);
  }

  #addTopics(topics: TopicAnswers, some: readonly Planned[], gathered: RecordSource): void {
    const { session, isIncremental } = this.#context;
    for (const planned of some) {
      const { fetched } = planned;
      if (isIncremental && !hasNews(planned)) continue;
      if (session !== null) {
        fetched.toldHighWatermark = planned.plan?.highWatermark ?? -1;
        fetched.toldLogStartOffset = planned.plan?.logStartOffset ?? -1;
        if (isIncremental) session.rotate(fetched);
      }
      const { topic, topicId } = fetched;
      const last = topics.at(-1);
      const isSame = last !== undefined && last.topic === topic && last.topicId === topicId;
      const partitions = isSame ? last.partitions : [];
      if (!isSame) topics.push({ topic, topicId, partitions });
      partitions.push(this.#answerPartition(planned, gathered));
    }
  }

  #answerPartition(planned: Planned, gathered: RecordSource): PartitionAnswer {
    const { plan, diverging, errorCode, fetched, partition, preferred } = planned;
    const { replicationThrottle, store } = this.#call.services;
    if (this.#replicaId < 0) {
      const traffic = partition?.traffic ?? store.partitions.traffic.others;
      traffic.fetches++;
      traffic.bytesOut += plan?.byteCount ?? 0;
      if (errorCode !== ErrorCode.NONE) traffic.failedFetches++;
    } else if (plan !== null) replicationThrottle.sent(partition!, plan.byteCount, this.#replicaId);
    const answer: PartitionAnswer = {
      partitionIndex: fetched.index,
      errorCode,
      highWatermark: plan?.highWatermark ?? -1,
      lastStableOffset: plan?.lastStableOffset ?? -1,
      logStartOffset: plan?.logStartOffset ?? -1,
      abortedTransactions: plan?.abortedTransactions ?? null,
      records: plan === null ? NO_RECORDS : gathered.recordsOf(plan.ranges, plan.byteCount),
      preferredReadReplica: preferred ?? -1,
    };
    if (this.#call.version < LEADER_HINT_SINCE) return answer;
    const currentLeader = isMisled(planned) ? this.#leaderOf(fetched) : undefined;
    if (currentLeader === undefined && diverging === null) return answer;
    return { ...answer, currentLeader, divergingEpoch: diverging ?? undefined, mustStartOver: planned.mustStartOver };
  }
}

function leadersIn(responses: readonly TopicAnswer[]): ReadonlySet<number> {
  const leaders = new Set<number>();
  for (const { partitions } of responses) {
    for (const { currentLeader } of partitions) leaders.add(currentLeader?.leaderId ?? -1);
  }
  return leaders;
}

function* chunksOf<Item>(items: readonly Item[]): Generator<Item[], void, undefined> {
  for (let at = 0; at < items.length; at += PARTITIONS_PER_STEP) yield items.slice(at, at + PARTITIONS_PER_STEP);
}

function hurryFetchBefore(call: Call): void {
  LAST_OF_FOLLOWER.get(call.caller)?.onHurry?.();
  LAST_OF_FOLLOWER.set(call.caller, call);
}

function failed(
  fetched: FetchPartition,
  errorCode: ErrorCode,
  partition: Partition | null,
): Planned {
  return { fetched, errorCode, plan: null, partition, diverging: null, preferred: null };
}

/**
 * Whether the epoch of what the client fetched last (if it told) is the one that this log has there; if
 * not, where the logs part. "unknown": an epoch that this log has not had, or has forgotten.
 */
function endOfLastFetched(
  partition: Partition,
  { lastFetchedEpoch, fetchOffset }: AskedPartition,
): "same" | "unknown" | EpochEnd {
  if (lastFetchedEpoch === NO_EPOCH) return "same";
  const end = partition.endOffsetFor(lastFetchedEpoch as LeaderEpoch);
  if (end === null) return "unknown";
  const isSame = end.epoch === lastFetchedEpoch && end.endOffset >= fetchOffset;
  return isSame ? "same" : end;
}

/** A follower may lag: only the leader can tell a consumer to begin anew. */
function errorOf({ errorCode }: FetchPlan, { isFollowing }: Partition): ErrorCode {
  const isForLeader = isFollowing && errorCode === ErrorCode.OFFSET_OUT_OF_RANGE;
  return isForLeader ? ErrorCode.NOT_LEADER_OR_FOLLOWER : errorCode;
}

/** What a client is told at once. */
function isUrgent({ diverging, errorCode, preferred }: Planned): boolean {
  return errorCode !== ErrorCode.NONE || diverging !== null || preferred !== null;
}

function hasOutcome(planned: Planned): boolean {
  return isUrgent(planned) || planned.plan!.byteCount > 0;
}

function hasNews(planned: Planned): boolean {
  const { fetched, plan } = planned;
  if (plan === null || isUrgent(planned)) return true;
  return plan.byteCount > 0 || plan.highWatermark !== fetched.toldHighWatermark ||
    plan.logStartOffset !== fetched.toldLogStartOffset;
}

/** Whether more comes only once the partition moves; else a limit of the request was in the way. */
function isAtEnd({ fetched, partition, plan }: Planned, isolation: Isolation): boolean {
  if (isolation === "written") return fetched.asked.fetchOffset >= partition!.log.writtenOffset;
  const end = isolation === "committed" ? plan!.lastStableOffset : plan!.highWatermark;
  return fetched.asked.fetchOffset >= end;
}

function nothing(): void {}

function isMisled({ errorCode }: Planned): boolean {
  return errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH;
}
