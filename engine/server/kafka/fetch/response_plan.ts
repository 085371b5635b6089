import { ErrorCode } from "../../../core/model/error_code.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { PRESSED_FETCH_PARTITIONS_MAX } from "../../net/broker_limits.ts";
import type { FetchPartition } from "../fetch_session.ts";
import { hasNews, isClosed, isUrgent, planPartition } from "./plan_partition.ts";
import type { Look, Planned } from "./plan_partition.ts";
import type { Findings } from "./stage.ts";
import { isPressed } from "./terms.ts";
import type { FetchTerms } from "./terms.ts";

export interface PlanOptions extends Look {
  /** A follower's offsets are news only until its fetch is parked. */
  readonly notesFollower: boolean;
  /** Cold partitions keep their share of `maxBytes`, so that nothing is loaded for those that it leaves nothing. */
  readonly awaitsCold: boolean;
}

/**
 * ResponsePlan: shares the limits of one response among its partitions, in their order. The first with records gives
 * one whole batch at least (KIP-74), and later ones get what is left.
 *
 * Owner: one FetchCall, which makes a new one after each wait. Errors: DiskFault.
 */
export class ResponsePlan implements Findings {
  /** Without those that were left to rest in their session. */
  readonly planned: Planned[] = [];
  hasOutcome = false;
  hasClosed = false;
  hasCold = false;
  hasDownload = false;
  readonly #terms: FetchTerms;
  readonly #options: PlanOptions;
  #isUrgent: boolean;
  /** The records so far leave no room for a partition's next batch, and waiting would not make any. */
  #isFull = false;
  #byteCount = 0;
  #bytesLeft: number;
  #partitionsLeft: number;
  #counts: Map<FetchPartition, number> | null = null;

  constructor(terms: FetchTerms, options: PlanOptions) {
    this.#terms = terms;
    this.#options = options;
    this.#isUrgent = terms.context.errorCode !== ErrorCode.NONE;
    this.#bytesLeft = terms.maxBytes;
    this.#partitionsLeft = isPressed(terms) ? PRESSED_FETCH_PARTITIONS_MAX : Infinity;
  }

  get isDue(): boolean {
    const { context, minBytes } = this.#terms;
    const asksForNothing = this.planned.length === 0 && context.session === null;
    const hasEnough = this.#isFull || this.#partitionsLeft <= 0 || this.#byteCount >= minBytes;
    return this.#isUrgent || asksForNothing || hasEnough;
  }

  /** Plans the next partitions. Returns the index in `planned` at which they begin. */
  add(partitions: Iterable<FetchPartition>): number {
    const { planned } = this;
    const first = planned.length;
    for (const fetched of partitions) planned.push(this.#plan(fetched));
    if (!this.#terms.context.isIncremental) return first;
    // Only now, because a follower's offset for one partition can wake the session.
    let kept = first;
    for (let index = first; index < planned.length; index++) {
      if (!this.#rests(planned[index]!)) planned[kept++] = planned[index]!;
    }
    planned.length = kept;
    return first;
  }

  /** For a parked fetch of which few partitions have moved: counts only those again. True: a new plan is worth it. */
  recount(moved: Iterable<FetchPartition>, nowMs: number): boolean {
    const { maxBytes, minBytes } = this.#terms;
    const counts = (this.#counts ??= new Map(this.planned.map((one) => [one.fetched, one.plan?.byteCount ?? 0])));
    const look = { ...this.#options, nowMs };
    for (const fetched of moved) {
      const one = planPartition(this.#terms, look, fetched, maxBytes, true);
      if (one.plan === null || isUrgent(one) || one.plan.pending?.source === "disk") return true;
      this.#byteCount += one.plan.byteCount - (counts.get(fetched) ?? 0);
      counts.set(fetched, one.plan.byteCount);
    }
    return this.#byteCount >= Math.max(1, minBytes);
  }

  #plan(fetched: FetchPartition): Planned {
    const { awaitsCold, notesFollower } = this.#options;
    const isFirst = this.#byteCount === 0 && !(awaitsCold && this.hasCold);
    const one = planPartition(this.#terms, this.#options, fetched, this.#bytesLeft, isFirst);
    const { partition, plan } = one;
    const count = plan?.byteCount ?? 0;
    const source = plan?.pending?.source;
    const isReserved = source === "disk" && awaitsCold;
    const taken = isReserved
      ? Math.max(count, Math.min(fetched.asked.partitionMaxBytes, partition!.log.sizeBytes))
      : count;
    if (taken > 0) this.#partitionsLeft--;
    this.#bytesLeft = this.#partitionsLeft > 0 ? Math.max(0, this.#bytesLeft - taken) : 0;
    this.#isFull ||= this.#byteCount > 0 && count === 0 && source === undefined && this.#isBehind(one);
    this.#byteCount += count;
    this.#isUrgent ||= isUrgent(one);
    this.hasOutcome ||= count > 0 || isUrgent(one);
    this.hasClosed ||= isClosed(one);
    this.hasCold ||= source === "disk";
    this.hasDownload ||= source === "remote";
    if (notesFollower && plan !== null && !isUrgent(one)) this.#noteFollower(one);
    return one;
  }

  /** A follower acknowledges by its offset what is below. */
  #noteFollower({ fetched, partition }: Planned): void {
    const { brokerEpoch, replicaId } = this.#terms;
    const offset = fetched.asked.fetchOffset as Offset;
    const logStartOffset = fetched.asked.logStartOffset as Offset;
    partition!.fetchedBy({ source: fetched, brokerId: replicaId, brokerEpoch, offset, logStartOffset });
  }

  /** Whether the partition has records that this reader may see. */
  #isBehind({ fetched, partition, plan }: Planned): boolean {
    if (plan === null) return false;
    const { isolation } = this.#terms;
    const ofConsumer = isolation === "committed" ? plan.lastStableOffset : plan.highWatermark;
    return fetched.asked.fetchOffset < (isolation === "written" ? partition!.log.writtenOffset : ofConsumer);
  }

  /** One without news is not looked at again before its partition moves. */
  #rests(planned: Planned): boolean {
    const { context, replicaId } = this.#terms;
    const { fetched, partition, plan } = planned;
    if (plan === null || hasNews(planned)) return false;
    // Before the end, a limit of the request was in the way.
    if (this.#isBehind(planned)) return false;
    // The leader may have this follower's offset from another session, such as that of an abandoned connection.
    if (replicaId >= 0 && partition!.leadership?.isReportedBy(replicaId, fetched) !== true) return false;
    return context.session!.rest(fetched, partition!);
  }
}
