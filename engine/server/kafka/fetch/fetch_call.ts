import { assert } from "../../../core/base/assert.ts";
import type { Cancel } from "../../../io/clock.ts";
import { LOOKS_MAX } from "../../../storage/segment/pending_read.ts";
import { FETCHED_AT_ONCE_PARTITIONS_MAX, PRESSED_FETCH_PARTITIONS_MAX } from "../../net/broker_limits.ts";
import { failCall } from "../call.ts";
import type { Call, Caller, Reply } from "../call.ts";
import type { FetchPartition, FetchSession } from "../fetch_session.ts";
import { requestTurn } from "../turns.ts";
import { LOADS_AT_ONCE, loadFor } from "./load.ts";
import { isClosed } from "./plan_partition.ts";
import { FetchResponse, chunksOf } from "./response.ts";
import { ResponsePlan } from "./response_plan.ts";
import { NEXT_STAGES, stageAfterPlan, timeoutMsOf } from "./stage.ts";
import type { FetchStage, Patience, WaitStage } from "./stage.ts";
import { openTerms, topicOf } from "./terms.ts";
import type { FetchRequest, FetchTerms } from "./terms.ts";
import { FetchWatch } from "./watch.ts";

/** The heap that a parked fetch takes for each partition that it watches. */
const PARKED_PARTITION_BYTES = 1024;
/** How late a consumer may see records while there is no memory to park its fetch. */
const POLL_MS_MAX = 500;
/** The last fetch on each connection of a follower. */
const LAST_OF_FOLLOWER = new WeakMap<Caller, Call>();

/**
 * FetchCall: takes one fetch through its stages (stage.ts). It plans, waits for what the plan lacks, and plans again,
 * until a plan is good enough or the time is up.
 *
 * Invariants:
 *  C1  only `#enter` changes the stage, and what a stage has started does nothing once the stage is over
 *  C2  in each WaitStage a timer runs
 *  C3  while it is parked or downloading, each of its partitions is watched, or rests in its session
 *  C4  from "encoding" on, it has no timer, watches nothing, and counts for no parked memory
 *
 * Errors: any error abandons it, and closes its connection.
 */
export class FetchCall implements Patience {
  maxWaitMs = 0;
  isHurried = false;
  readonly #call: Call;
  #stage: FetchStage = "decoding";
  /** Counts the transitions, so that a continuation can tell that its stage is over. */
  #visit = 0;
  #terms!: FetchTerms;
  #plan!: ResponsePlan;
  #watch: FetchWatch | null = null;
  #timer: { readonly sinceMs: number; readonly timeoutMs: number; readonly cancel: Cancel } | null = null;
  /** The longest timeout that has passed. */
  #expiredMs = 0;
  #loadCount = 0;
  #hasOpened = false;
  #wasParked = false;
  #unreadable: Set<FetchPartition> | null = null;

  constructor(call: Call) {
    this.#call = call;
    call.onHurry = () => this.#guarded(() => this.#hurry());
    call.onAbandoned = () => this.#abandon();
  }

  get stage(): FetchStage {
    return this.#stage;
  }

  get remoteWaitMs(): number {
    return Number(this.#call.services.store.config.effectiveText("remote.fetch.max.wait.ms"));
  }

  /** Ends the stage "decoding". */
  begin(request: FetchRequest, draft?: FetchSession): void {
    const call = this.#call;
    this.#terms = openTerms(call, request, draft);
    this.maxWaitMs = request.maxWaitMs;
    call.isOfConsumer = !this.#terms.isOfFollower;
    if (this.#terms.isOfFollower) {
      LAST_OF_FOLLOWER.get(call.caller)?.onHurry?.();
      LAST_OF_FOLLOWER.set(call.caller, call);
    }
    this.#guarded(() => this.#startPlan());
  }

  /** C1, C4 */
  #enter(stage: FetchStage): void {
    const { services } = this.#call;
    assert(NEXT_STAGES[this.#stage].includes(stage), "a fetch skips a stage", this.#stage, stage);
    if (this.#isParked) services.parkedPartitions -= this.#plan.planned.length;
    this.#stage = stage;
    this.#visit++;
    if (this.#isParked) services.parkedPartitions += this.#plan.planned.length;
    if (stage !== "encoding" && stage !== "abandoned") return;
    this.#timer?.cancel();
    this.#watch?.stop(services.clock);
    this.#timer = this.#watch = null;
  }

  get #isParked(): boolean {
    return this.#stage === "parked" || this.#stage === "downloading";
  }

  #startPlan(): void {
    this.#enter("planning");
    this.#watch?.moved.clear();
    const { context, replicaId } = this.#terms;
    const plan = (this.#plan = new ResponsePlan(this.#terms, {
      nowMs: this.#call.services.clock.monotonicMs(),
      hasOpened: this.#hasOpened,
      unreadable: this.#unreadable,
      notesFollower: replicaId >= 0 && !this.#wasParked,
      awaitsCold: this.#expiredMs === 0,
    }));
    const count = context.session?.awakeCount ?? (context.partitions as readonly FetchPartition[]).length;
    if (count > FETCHED_AT_ONCE_PARTITIONS_MAX) return this.#after(this.#planInTurns(plan), () => this.#decide(true));
    plan.add(context.partitions);
    this.#decide(false);
  }

  async #planInTurns(plan: ResponsePlan): Promise<void> {
    const { isIncremental, partitions } = this.#terms.context;
    const turn = requestTurn(this.#call.services.clock);
    for (const chunk of chunksOf([...partitions])) {
      if (this.#stage !== "planning") return;
      // A later request may have forgotten some.
      const first = plan.add(isIncremental ? chunk.filter(({ session }) => session !== null) : chunk);
      if (!plan.isDue || !plan.hasOutcome) this.#watchFrom(first);
      if (turn.isOver) await turn.next();
    }
  }

  /** `isWatched`: the plan has taken several turns, and its partitions may have moved since. */
  #decide(isWatched: boolean): void {
    const stage = stageAfterPlan(this.#plan, this, this.#expiredMs);
    if (stage === "encoding") return this.#encode();
    if (stage === "opening" || stage === "loading") {
      this.#wait(stage);
      return stage === "opening" ? this.#open() : this.#after(this.#load(), () => this.#startPlan());
    }
    if (!this.#hasMemoryToPark) {
      // The client's next fetch waits in its socket instead, where it takes no memory.
      this.#call.caller.mute(Math.min(timeoutMsOf(stage, this.#plan, this), POLL_MS_MAX));
      return this.#encode();
    }
    if (!isWatched) this.#watchFrom(0);
    this.#wasParked = true;
    this.#wait(stage);
    if (isWatched) this.#onMoved();
  }

  /** C2. The timer goes on through later plans, and is replaced only by one for another timeout. */
  #wait(stage: WaitStage): void {
    const { clock } = this.#call.services;
    const timeoutMs = timeoutMsOf(stage, this.#plan, this);
    this.#enter(stage);
    if (this.#timer?.timeoutMs === timeoutMs) return;
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#timer?.sinceMs ?? nowMs;
    this.#timer?.cancel();
    const cancel = clock.after(Math.max(0, timeoutMs - (nowMs - sinceMs)), () => {
      this.#expiredMs = Math.max(this.#expiredMs, timeoutMs);
      if (this.#stage !== "planning") this.#guarded(() => this.#startPlan());
    });
    this.#timer = { sinceMs, timeoutMs, cancel };
  }

  #open(): void {
    const call = this.#call;
    const closed = this.#plan.planned.values().filter(isClosed);
    const opening = call.services.store.partitions.openAll(
      closed.map(({ fetched }) => [topicOf(call, fetched), fetched.index]),
    );
    const goOn = (): void => {
      this.#hasOpened = true;
      this.#startPlan();
    };
    if (opening === null) goOn();
    else this.#after(opening, goOn);
  }

  async #load(): Promise<void> {
    const cold = this.#plan.planned.filter(({ plan }) => plan?.pending?.source === "disk").values();
    const visit = this.#visit;
    this.#call.services.requestMeter?.readCold();
    // Pages may be evicted as fast as they are read, and loads that end at once would never let the timer fire.
    if (++this.#loadCount === LOOKS_MAX) this.#expiredMs = Infinity;
    const loadNext = async (): Promise<void> => {
      for (const { fetched, partition, plan } of cold) {
        if (!(await loadFor(this.#call, partition!, plan!.pending!))) (this.#unreadable ??= new Set()).add(fetched);
        if (this.#visit !== visit) return;
      }
    };
    await Promise.all(Array.from({ length: LOADS_AT_ONCE }, loadNext));
  }

  get #hasMemoryToPark(): boolean {
    const { memory, parkedPartitions } = this.#call.services;
    const count = this.#plan.planned.length;
    if (count <= PRESSED_FETCH_PARTITIONS_MAX || this.#terms.isOfFollower) return true;
    return (parkedPartitions + count) * PARKED_PARTITION_BYTES <= memory.budget.responseBytes;
  }

  /** C3 */
  #watchFrom(first: number): void {
    const { planned } = this.#plan;
    this.#watch ??= new FetchWatch(this.#terms.context.session, () => this.#guarded(() => this.#onMoved()));
    for (let index = first; index < planned.length; index++) {
      const { fetched, partition } = planned[index]!;
      if (partition !== null) this.#watch.add(fetched, partition);
    }
  }

  #onMoved(): void {
    if (!this.#isParked || this.#watch!.moved.size === 0) return;
    const { moved } = this.#watch!;
    const areFew = 2 * moved.size < this.#plan.planned.length;
    if (areFew && !this.#plan.recount(moved, this.#call.services.clock.monotonicMs())) moved.clear();
    else this.#startPlan();
  }

  #hurry(): void {
    this.isHurried = true;
    if (this.#isParked) this.#startPlan();
  }

  #encode(): void {
    this.#enter("encoding");
    const response = new FetchResponse(this.#terms, this.#plan.planned);
    if (this.#plan.planned.length <= FETCHED_AT_ONCE_PARTITIONS_MAX) this.#respond(response);
    else this.#after(response.encodeInTurns(), (reply) => this.#respond(reply));
  }

  #respond(reply: Reply): void {
    this.#enter("responded");
    this.#call.answer(reply);
  }

  /** The one way to cancel it. */
  #abandon(): void {
    if (NEXT_STAGES[this.#stage].includes("abandoned")) this.#enter("abandoned");
  }

  /** C1 */
  #after<Result>(work: Promise<Result>, goOn: (result: Result) => void): void {
    const visit = this.#visit;
    work.then(
      (result) => this.#visit === visit && this.#guarded(() => goOn(result)),
      (error: unknown) => this.#fail(error),
    );
  }

  #guarded(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    this.#abandon();
    failCall(this.#call, error);
  }
}
