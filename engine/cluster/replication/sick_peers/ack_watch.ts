import { probe } from "../../../core/base/probes.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { majorityOf } from "../../../core/model/sickness.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Leadership } from "../../../storage/partition/leadership.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { Pace } from "./pace.ts";
import type { Debt } from "./pace.ts";

export interface AckWatchOptions {
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  readonly nodeId: number;
  /** How long a broker may stall for reasons that are no sickness. */
  readonly allowanceMs: (brokerId: number) => number;
  readonly isOnProbation: (brokerId: number) => boolean;
  /** Called after each round of verdicts. */
  readonly onTick: () => void;
}

/** An append for which somebody waits. */
interface Sample {
  readonly leadership: Leadership;
  readonly endOffset: Offset;
  readonly appendedMs: number;
  /** False with acks=1: the followers delay nobody, and serve only for comparison. */
  readonly awaitsFollowers: boolean;
  /** When a majority of the replicas was seen to have it. */
  majorityMs: number | null;
}

const TICK_MS = 25;
/** A tick that is later than this has found the event loop paused, with acks still unread. */
const PAUSE_MS = 50;
/** Bounds the work of a tick, whatever the number of partitions. */
const SAMPLES_MAX = 256;
/** A sample that some replica never stores must not keep its place. */
const SAMPLE_AGE_MS_MAX = 10_000;
/** A follower may learn of a new epoch late, and Apache Kafka's then backs off for a second. */
const FIRST_FETCH_MS = 2_000;
/** A replica trails if it lacks a record that a majority has had for this long. That is reported for a while. */
const TRAILING_MS = 50;
const TRAILED_MS = 1_000;
const NO_DEBT: Debt = { appendedMs: null, overdueMs: null };

/**
 * AckWatch: compares the replicas of the partitions that this node leads, itself included.
 *
 *   a producer waits -> sample -> a majority has it -> each other replica is overdue -> its Pace evaluates the stall
 *
 * Invariants:
 *  W1  a broker is late only with a record that a majority of the replicas has, so slowness everywhere accuses nobody
 *  W2  time in which this node's own event loop was paused counts against nobody
 *  W3  no timer runs while nobody waits for an ack
 *
 * Owner: SickPeers. Errors: none.
 */
export class AckWatch {
  readonly #options: AckWatchOptions;
  readonly #paces = new Map<number, Pace>();
  readonly #samples = new Map<Partition, Sample>();
  /** By broker: when it was last seen to trail. */
  readonly #trailedMs = new Map<number, number>();
  /** Null while no tick is planned. */
  #tickDueMs: number | null = null;
  #resumedMs = -Infinity;

  constructor(options: AckWatchOptions) {
    this.#options = options;
  }

  get paces(): ReadonlyMap<number, Pace> {
    return this.#paces;
  }

  paceOf(brokerId: number): Pace {
    let pace = this.#paces.get(brokerId);
    if (pace === undefined) this.#paces.set(brokerId, (pace = new Pace()));
    return pace;
  }

  /** The brokers that are behind the majority, whether they stall or not. This alone is no sickness. */
  trailingIds(nowMs: number): number[] {
    return [...this.#trailedMs].filter(([, atMs]) => nowMs - atMs < TRAILED_MS).map(([id]) => id);
  }

  /** Called for every append that waits for its ack. */
  awaited(partition: Partition, endOffset: Offset, awaitsFollowers: boolean): void {
    const known = this.#samples.get(partition);
    if (known === undefined ? this.#samples.size >= SAMPLES_MAX : known.awaitsFollowers || !awaitsFollowers) return;
    const leadership = partition.leadership!;
    const appendedMs = this.#options.clock.monotonicMs();
    this.#samples.set(partition, { leadership, endOffset, appendedMs, awaitsFollowers, majorityMs: null });
    this.#planTick(appendedMs);
  }

  /**
   * Called when this node learns that it no longer leads the partition. Followers that knew sooner have stopped
   * fetching from it, which is not their fault. Returns whether a verdict may have changed.
   */
  deposed(partition: Partition): boolean {
    const sample = this.#samples.get(partition);
    if (sample === undefined) return false;
    this.#samples.delete(partition);
    const { leadership } = sample;
    for (const id of leadership.replicas) if (id !== this.#options.nodeId) this.#paces.get(id)?.reset();
    return true;
  }

  #planTick(nowMs: number): void {
    if (this.#tickDueMs !== null) return;
    this.#tickDueMs = nowMs + TICK_MS;
    this.#options.lifetime.after(TICK_MS, this.#tick);
  }

  readonly #tick = (): void => {
    const { clock, nodeId, onTick } = this.#options;
    const nowMs = clock.monotonicMs();
    const pausedMs = nowMs - this.#tickDueMs!;
    this.#tickDueMs = null;
    if (pausedMs > PAUSE_MS) {
      this.#resumedMs = nowMs; // W2
      this.paceOf(nodeId).noteStall(pausedMs, nowMs);
    }
    const debts = new Map<number, Debt>();
    for (const [partition, sample] of this.#samples) {
      if (!this.#collectDebts(partition, sample, debts, nowMs)) this.#samples.delete(partition);
    }
    this.#evaluate(debts, nowMs);
    if (this.#samples.size > 0) this.#planTick(nowMs); // W3
    onTick();
  };

  /** Returns whether the sample is still worth keeping. */
  #collectDebts(partition: Partition, sample: Sample, debts: Map<number, Debt>, nowMs: number): boolean {
    const { appendedMs, endOffset, leadership } = sample;
    const isCurrent = partition.leadership === leadership && !partition.isGone;
    if (!isCurrent || endOffset > partition.log.logEndOffset || nowMs - appendedMs > SAMPLE_AGE_MS_MAX) return false;
    const ends = partition.logEnds;
    const lacking = leadership.replicas.filter((id) => leadership.offsetOf(id, ends) < endOffset);
    const storing = leadership.replicas.length - lacking.length;
    if (storing >= leadership.majority) sample.majorityMs ??= nowMs; // W1
    const debtors = lacking.filter((id) => leadership.isDueToKeepPace(id, ends));
    for (const id of debtors) {
      const graceMs = leadership.hasFetched(id) ? 0 : FIRST_FETCH_MS;
      if (nowMs - (sample.majorityMs ?? nowMs) >= TRAILING_MS) this.#trailedMs.set(id, nowMs);
      const dueMs = sample.awaitsFollowers || id === this.#options.nodeId ? sample.majorityMs : null;
      const overdueMs = dueMs === null ? null : Math.max(dueMs + graceMs, this.#resumedMs);
      const debt = debts.get(id) ?? NO_DEBT;
      debts.set(id, {
        appendedMs: earlier(debt.appendedMs, appendedMs),
        overdueMs: earlier(debt.overdueMs, overdueMs),
      });
    }
    return debtors.length > 0;
  }

  #evaluate(debts: ReadonlyMap<number, Debt>, nowMs: number): void {
    for (const [id, pace] of this.#paces) {
      if (pace.lateness(nowMs) === "none") pace.observe(debts.get(id) ?? NO_DEBT, nowMs);
      else pace.forgetStalls();
    }
    const { allowanceMs, isOnProbation } = this.#options;
    const commonMs = this.#commonStallMs(debts.size);
    for (const [id, debt] of debts) {
      const yardstick = {
        othersPeakMs: Math.max(commonMs, this.#othersPeakMs(id, nowMs)),
        allowanceMs: allowanceMs(id),
        isOnProbation: isOnProbation(id),
      };
      if (this.paceOf(id).evaluate(debt, yardstick, nowMs)) probe("a replica delays acks");
    }
  }

  /** For how long most brokers have been stalling. When all slow down at once, no such stall has ended yet. */
  #commonStallMs(debtorCount: number): number {
    const majority = Math.max(2, majorityOf(this.#paces.size));
    if (debtorCount < majority) return 0;
    const stallsMs = Array.from(this.#paces.values(), ({ stallMs }) => stallMs);
    return stallsMs.toSorted((one, other) => other - one)[majority - 1] ?? 0;
  }

  #othersPeakMs(brokerId: number, nowMs: number): number {
    let peakMs = 0;
    for (const [id, pace] of this.#paces) if (id !== brokerId) peakMs = Math.max(peakMs, pace.peakMs(nowMs));
    return peakMs;
  }
}

function earlier(one: number | null, other: number | null): number | null {
  return one === null || other === null ? (one ?? other) : Math.min(one, other);
}
