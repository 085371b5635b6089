import { assert } from "../../core/base/assert.ts";
import { Symptom, majorityOf } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import type { BrokerImage } from "../metadata/image.ts";
import { failureUnitsOf } from "../metadata/plans/failure_domains.ts";
import { diagnose } from "./diagnosis.ts";
import type { Accusation } from "./diagnosis.ts";
import { WeakVolumes } from "./weak_volumes.ts";

const PROBATION_MS_FIRST = 5_000;
const PROBATION_MS_MAX = 600_000;
/** A broker that falls sick again within this time has relapsed. */
const RELAPSE_MS = 1_800_000;
/** A broker is still slow while its own delay is this long, and this many times that of every other broker. */
const SLOW_DELAY_MS = 100;
const SLOW_DELAY_FACTOR = 4;
/** A starved broker's heartbeats can be many seconds apart. */
const DELAY_AGE_MS_MAX = 15_000;
/** The controller as an accuser, which no broker can accuse in turn. */
const CONTROLLER = -1;

interface Verdict {
  /** A new process has to be found sick again. */
  readonly brokerEpoch: number;
  readonly probationMs: number;
  readonly beganMs: number;
  symptom: number;
  accusedMs: number;
  hasBeenUnreachable: boolean;
}

/** What one review has changed. */
export interface Review {
  readonly sickened: readonly SickBroker[];
  readonly recovered: readonly number[];
  /** Each broker once for a verdict, so that one that responds now and then is not fenced again and again. */
  readonly unreachable: readonly number[];
}

/**
 * SickBrokers: the active controller's verdicts. They are kept only in memory, because heartbeats repeat the evidence.
 *
 *   healthy -- accused --> sick -- a probation without accusation, twice as long after each relapse --> healthy
 *
 * Accusations also end when nobody waits for the broker any more, or has another replica to compare it with. So its
 * own delay counts as one too, but only against a broker that its peers have already found sick: heavy writes alone
 * can make one broker's fsyncs slow. The verdict on a weak volume likewise lasts while it cannot keep up.
 *
 * Invariant: the sick brokers are on a minority of the machines, or are a minority of the brokers and only a part of
 * one machine.
 *
 * Owner: one Controller. Concurrency: none; callers pass the time. Errors: none.
 */
export class SickBrokers {
  readonly volumes = new WeakVolumes();
  readonly #reports = new Map<number, { readonly brokerEpoch: number; readonly suspects: readonly SickBroker[] }>();
  /** By accuser: those that it has accused without a break since it was fenced. */
  readonly #voided = new Map<number, readonly number[]>();
  readonly #verdicts = new Map<number, Verdict>();
  readonly #ended = new Map<number, Verdict>();
  /** Verdicts that had to make room for a later one. */
  readonly #displaced = new Map<number, Verdict>();
  readonly #delays = new Map<number, { readonly delayMs: number; readonly atMs: number }>();
  readonly #isCutOffFrom: (brokerId: number) => boolean;
  #registered: ReadonlyMap<number, BrokerImage> | null = null;
  #units: ReadonlyMap<number, number> = new Map();
  #sickUnitsMax = 0;

  constructor(isCutOffFrom: (brokerId: number) => boolean = () => false) {
    this.#isCutOffFrom = isCutOffFrom;
  }

  get verdicts(): SickBroker[] {
    return Array.from(this.#verdicts, ([brokerId, { symptom }]) => ({ brokerId, symptom }));
  }

  has(brokerId: number): boolean {
    return this.#verdicts.has(brokerId);
  }

  sickSinceMs(brokerId: number): number {
    return this.#verdicts.get(brokerId)!.beganMs;
  }

  /** Replaces the broker's earlier report. What it observed while it was cut off stays void after its return. */
  report({ epoch, fenced, id }: BrokerImage, all: readonly SickBroker[]): void {
    const isVoid = ({ brokerId }: SickBroker): boolean =>
      brokerId !== id && (fenced || this.#voided.get(id)?.includes(brokerId) === true);
    const suspects = all.filter((suspect) => !isVoid(suspect));
    const voidedIds = all.filter(isVoid).map(({ brokerId }) => brokerId);
    if (voidedIds.length === 0) this.#voided.delete(id);
    else this.#voided.set(id, voidedIds);
    if (suspects.length === 0) this.#reports.delete(id);
    else this.#reports.set(id, { brokerEpoch: epoch, suspects });
  }

  reportDelay(brokerId: number, delayMs: number, nowMs: number): void {
    this.#delays.set(brokerId, { delayMs, atMs: nowMs });
  }

  review(brokers: ReadonlyMap<number, BrokerImage>, nowMs: number): Review {
    if (brokers !== this.#registered) this.#followRegistrations(brokers);
    const isWeak = (id: number): boolean => this.#verdicts.get(id)?.symptom === Symptom.WEAK_VOLUME;
    const weakIds = this.volumes.review({ brokers, isWeak, units: this.#units }, nowMs);
    if (weakIds.length + this.#reports.size + this.#verdicts.size + this.#displaced.size === 0)
      return { sickened: [], recovered: [], unreachable: [] };
    const before = new Set(this.#verdicts.keys());
    for (const [id, { brokerEpoch }] of this.#verdicts) if (brokers.get(id)?.epoch !== brokerEpoch) this.#end(id);
    const all = diagnose(this.#accusations(brokers, weakIds), new Set(this.#verdicts.keys()));
    // If it takes more than a minority to explain the reports, the whole cluster is in trouble.
    const isExplained = this.#isMinority(all.map(({ brokerId }) => brokerId));
    const findings = isExplained ? all : all.filter(({ brokerId }) => this.has(brokerId));
    const unreachable: number[] = [];
    for (const { brokerId, isUnreachable, symptom } of findings) {
      const verdict = this.#verdicts.get(brokerId) ?? this.#begin(brokers.get(brokerId)!, nowMs);
      verdict.symptom = Math.max(verdict.symptom, symptom);
      verdict.accusedMs = nowMs;
      if (isUnreachable && !verdict.hasBeenUnreachable) unreachable.push(brokerId);
    }
    for (const [id, verdict] of this.#verdicts) {
      if (this.#isStillWeak(id, verdict)) verdict.accusedMs = nowMs;
      if (this.#isStillSlow(id, nowMs)) verdict.accusedMs = Math.max(verdict.accusedMs, this.#delays.get(id)!.atMs);
    }
    const longestQuietFirst = [...this.#verdicts].sort(([, one], [, other]) => one.accusedMs - other.accusedMs);
    for (const [id, verdict] of longestQuietFirst) {
      const isOver = nowMs - verdict.accusedMs >= verdict.probationMs && !this.#isStillSlow(id, nowMs);
      if (!isOver && this.#isMinority(this.#verdicts.keys())) continue;
      this.#end(id);
      if (!isOver) this.#displaced.set(id, verdict);
    }
    this.#restoreDisplaced(brokers, nowMs);
    assert(this.#isMinority(this.#verdicts.keys()), "more than a minority counts as sick", this.#verdicts.size);
    return {
      sickened: this.verdicts.filter(({ brokerId }) => !before.has(brokerId)),
      recovered: [...before].filter((id) => !this.has(id)),
      unreachable: unreachable.filter((id) => this.has(id)),
    };
  }

  /** The controller has acted on `Review.unreachable`. */
  fenced(brokerId: number): void {
    this.#verdicts.get(brokerId)!.hasBeenUnreachable = true;
  }

  #isMinority(ids: Iterable<number>): boolean {
    const units = Array.from(ids, (id) => this.#units.get(id));
    const unitCount = new Set(units).size;
    if (unitCount <= this.#sickUnitsMax) return true;
    // Of two machines neither can be blamed, but a broker can if its neighbours are well.
    const neighbours = [...this.#units.values()].filter((unit) => unit === units[0]);
    return unitCount === 1 && 2 * units.length < this.#units.size && units.length < neighbours.length;
  }

  #followRegistrations(brokers: ReadonlyMap<number, BrokerImage>): void {
    this.#registered = brokers;
    this.#units = failureUnitsOf(brokers);
    const unitCount = new Set(this.#units.values()).size;
    this.#sickUnitsMax = Math.max(0, unitCount - majorityOf(unitCount));
    for (const byBroker of [this.#delays, this.#ended, this.#voided]) {
      for (const id of byBroker.keys()) if (!brokers.has(id)) byBroker.delete(id);
    }
  }

  #isStillWeak(brokerId: number, { symptom }: Verdict): boolean {
    return symptom === Symptom.WEAK_VOLUME && this.volumes.isStillWeak(brokerId);
  }

  #isStillSlow(brokerId: number, nowMs: number): boolean {
    const delayOf = (id: number): number => {
      const report = this.#delays.get(id);
      return report === undefined || nowMs - report.atMs > DELAY_AGE_MS_MAX ? 0 : report.delayMs;
    };
    const ownMs = delayOf(brokerId);
    const isFarFaster = (id: number): boolean =>
      id === brokerId || this.has(id) || SLOW_DELAY_FACTOR * delayOf(id) <= ownMs;
    return ownMs >= SLOW_DELAY_MS && this.#delays.keys().every(isFarFaster);
  }

  #restoreDisplaced(brokers: ReadonlyMap<number, BrokerImage>, nowMs: number): void {
    for (const [id, verdict] of this.#displaced) {
      const isUnchanged = this.#isStillSlow(id, nowMs) || this.#isStillWeak(id, verdict);
      const isValid = !this.has(id) && brokers.get(id)?.epoch === verdict.brokerEpoch && isUnchanged;
      if (isValid && !this.#isMinority([...this.#verdicts.keys(), id])) continue;
      this.#displaced.delete(id);
      if (isValid) this.#verdicts.set(id, { ...verdict, accusedMs: nowMs });
    }
  }

  /** A broker that is out of service neither accuses nor is accused. */
  #accusations(brokers: ReadonlyMap<number, BrokerImage>, weakIds: readonly number[]): Accusation[] {
    const accusations: Accusation[] = weakIds
      .filter((id) => brokers.get(id)?.fenced === false)
      .map((id) => ({ accuserId: id, brokerId: id, symptom: Symptom.WEAK_VOLUME }));
    for (const [accuserId, { brokerEpoch, suspects }] of this.#reports) {
      const accuser = brokers.get(accuserId);
      if (accuser?.epoch !== brokerEpoch || accuser.fenced) {
        this.#reports.delete(accuserId);
        continue;
      }
      const inService = suspects.filter(({ brokerId }) => brokers.get(brokerId)?.fenced === false);
      accusations.push(...inService.map((suspect) => ({ ...suspect, accuserId })));
    }
    return [...accusations, ...this.#confirmations(accusations)];
  }

  /** A broker that is cut off from the controller's machine has one accuser, and only a voter can call an election. */
  #confirmations(accusations: readonly Accusation[]): Accusation[] {
    const silences = accusations.filter(({ symptom }) => symptom === Symptom.SILENT);
    const missedIds = [...new Set(silences.map(({ brokerId }) => brokerId))].filter(this.#isCutOffFrom);
    return missedIds.map((brokerId) => ({ accuserId: CONTROLLER, brokerId, symptom: Symptom.SILENT }));
  }

  #begin({ epoch, id }: BrokerImage, nowMs: number): Verdict {
    const last = this.#ended.get(id);
    const isRelapse = last !== undefined && nowMs - last.accusedMs < RELAPSE_MS;
    const probationMs = isRelapse ? Math.min(2 * last.probationMs, PROBATION_MS_MAX) : PROBATION_MS_FIRST;
    const verdict = {
      brokerEpoch: epoch,
      probationMs,
      beganMs: nowMs,
      symptom: 0,
      accusedMs: nowMs,
      hasBeenUnreachable: false,
    };
    this.#verdicts.set(id, verdict);
    return verdict;
  }

  #end(brokerId: number): void {
    this.#ended.set(brokerId, this.#verdicts.get(brokerId)!);
    this.#verdicts.delete(brokerId);
  }
}
