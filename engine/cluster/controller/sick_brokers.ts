import { assert } from "../../core/base/assert.ts";
import { majorityOf } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import type { BrokerImage } from "../metadata/image.ts";
import { diagnose } from "./diagnosis.ts";
import type { Accusation } from "./diagnosis.ts";

const PROBATION_MS_FIRST = 5_000;
const PROBATION_MS_MAX = 600_000;
/** A broker that falls sick again within this time has relapsed. */
const RELAPSE_MS = 1_800_000;

interface Verdict {
  /** A new process has to be found sick again. */
  readonly brokerEpoch: number;
  readonly probationMs: number;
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
 * Invariant: the sick brokers are a minority of the registered ones.
 *
 * Owner: one Controller. Concurrency: none; callers pass the time. Errors: none.
 */
export class SickBrokers {
  readonly #reports = new Map<number, { readonly brokerEpoch: number; readonly suspects: readonly SickBroker[] }>();
  readonly #verdicts = new Map<number, Verdict>();
  readonly #ended = new Map<number, Verdict>();

  get verdicts(): SickBroker[] {
    return Array.from(this.#verdicts, ([brokerId, { symptom }]) => ({ brokerId, symptom }));
  }

  has(brokerId: number): boolean {
    return this.#verdicts.has(brokerId);
  }

  /** Replaces the broker's earlier report. */
  report(brokerId: number, brokerEpoch: number, suspects: readonly SickBroker[]): void {
    if (suspects.length === 0) this.#reports.delete(brokerId);
    else this.#reports.set(brokerId, { brokerEpoch, suspects });
  }

  review(brokers: ReadonlyMap<number, BrokerImage>, nowMs: number): Review {
    if (this.#reports.size === 0 && this.#verdicts.size === 0) return { sickened: [], recovered: [], unreachable: [] };
    const before = new Set(this.#verdicts.keys());
    const countMax = Math.max(0, brokers.size - majorityOf(brokers.size));
    for (const [id, { brokerEpoch }] of this.#verdicts) if (brokers.get(id)?.epoch !== brokerEpoch) this.#end(id);
    const all = diagnose(this.#accusations(brokers), new Set(this.#verdicts.keys()));
    // If it takes more than a minority to explain the reports, the whole cluster is in trouble.
    const findings = all.length <= countMax ? all : all.filter(({ brokerId }) => this.has(brokerId));
    const unreachable: number[] = [];
    for (const { brokerId, isUnreachable, symptom } of findings) {
      const verdict = this.#verdicts.get(brokerId) ?? this.#begin(brokers.get(brokerId)!, nowMs);
      verdict.symptom = Math.max(verdict.symptom, symptom);
      verdict.accusedMs = nowMs;
      if (isUnreachable && !verdict.hasBeenUnreachable) unreachable.push(brokerId);
    }
    const longestQuietFirst = [...this.#verdicts].sort(([, one], [, other]) => one.accusedMs - other.accusedMs);
    for (const [id, { accusedMs, probationMs }] of longestQuietFirst) {
      if (nowMs - accusedMs >= probationMs || this.#verdicts.size > countMax) this.#end(id);
    }
    assert(this.#verdicts.size <= countMax, "more than a minority of the brokers counts as sick", countMax);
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

  /** A broker that is out of service neither accuses nor is accused. */
  #accusations(brokers: ReadonlyMap<number, BrokerImage>): Accusation[] {
    const accusations: Accusation[] = [];
    for (const [accuserId, { brokerEpoch, suspects }] of this.#reports) {
      const accuser = brokers.get(accuserId);
      if (accuser?.epoch !== brokerEpoch || accuser.fenced) {
        this.#reports.delete(accuserId);
        continue;
      }
      const inService = suspects.filter(({ brokerId }) => brokers.get(brokerId)?.fenced === false);
      accusations.push(...inService.map((suspect) => ({ ...suspect, accuserId })));
    }
    return accusations;
  }

  #begin({ epoch, id }: BrokerImage, nowMs: number): Verdict {
    const last = this.#ended.get(id);
    const isRelapse = last !== undefined && nowMs - last.accusedMs < RELAPSE_MS;
    const probationMs = isRelapse ? Math.min(2 * last.probationMs, PROBATION_MS_MAX) : PROBATION_MS_FIRST;
    const verdict = { brokerEpoch: epoch, probationMs, symptom: 0, accusedMs: nowMs, hasBeenUnreachable: false };
    this.#verdicts.set(id, verdict);
    return verdict;
  }

  #end(brokerId: number): void {
    this.#ended.set(brokerId, this.#verdicts.get(brokerId)!);
    this.#verdicts.delete(brokerId);
  }
}
