import { probe } from "../../core/base/probes.ts";
import { majorityOf } from "../../core/model/sickness.ts";
import { THROUGHPUT_WINDOW_MS, TRIAL_MS_MAX, covers, scaled, total } from "../../core/model/volume_report.ts";
import type { Throughput, VolumeReport } from "../../core/model/volume_report.ts";
import type { BrokerImage } from "../metadata/image.ts";

/** A volume is weak if most brokers keep up this multiple of what it can do. */
const WEAK_FACTOR = 1.5;
/** Their writes must also queue less than its own do. On a shared device, or at a similar limit, they do not. */
const OVERDUE_FACTOR = 0.75;
/** A volume that is saturated itself reports a shorter average, so it counts only from this multiple on. */
const SATURATED_FACTOR = 2;
/** A trial asks for more than that, because the rates fluctuate. */
const TRIAL_FACTOR = 1.75;
/** It is no longer weak if the other volumes are saturated below this multiple. */
const ALIKE_FACTOR = 1.25;
/** The pause after a trial doubles, so that a lasting overload of similar volumes is seldom disturbed. */
const PAUSE_MS_FIRST = 2_000;
const PAUSE_MS_MAX = 300_000;
/** One fluctuating report does not end a trial. */
const DOUBT_MS = 1_000;
/** Brokers that have something to report send two heartbeats a second. */
const REPORT_AGE_MS_MAX = 3_000;

interface Report extends VolumeReport {
  readonly brokerEpoch: number;
  readonly atMs: number;
}

type Trial =
  | {
      readonly state: "running";
      readonly beganMs: number;
      /** When a suspect last had enough witnesses. */
      readonly wantedMs: number;
      readonly pauseMs: number;
      readonly target: Throughput;
    }
  | { readonly state: "ended"; readonly endedMs: number; readonly pauseMs: number; readonly target: Throughput };

/** A broker that trails while its volume is saturated. */
interface Suspect {
  readonly id: number;
  readonly limit: Throughput;
  readonly overdueShare: number;
}

export interface VolumeFacts {
  readonly brokers: ReadonlyMap<number, BrokerImage>;
  /** By broker ID: its machine. */
  readonly units: ReadonlyMap<number, number>;
  /** The broker already has this verdict. */
  readonly isWeak: (brokerId: number) => boolean;
}

/**
 * WeakVolumes: tells a volume that holds the cluster back from a cluster that is overloaded.
 *
 *   a broker trails, and its volume is saturated -> the others add test writes -> most keep up far more -> weak
 *
 * With acks=all every replica writes at the pace of the slowest, and the whole queue forms there, whether the others
 * could do a tenth more or ten times as much. Nor does the speed of single writes tell, since a throttled volume serves
 * bursts at once. Only a higher load that a volume has really carried shows what it has to spare.
 *
 * Invariant: a broker that reports nothing, or whose report is old, is neither a suspect nor evidence against one.
 *
 * Owner: SickBrokers. Concurrency: none; callers pass the time. Errors: none.
 */
export class WeakVolumes {
  readonly #reports = new Map<number, Report>();
  readonly #heardIds = new Set<number>();
  #inheritedIds: readonly number[] = [];
  #stillWeakIds: readonly number[] = [];
  #trial: Trial | null = null;

  /** The load that brokers are asked to put on their volumes. Null: none. */
  get trialTarget(): Throughput | null {
    return this.#trial?.state === "running" ? this.#trial.target : null;
  }

  get saturatedIds(): number[] {
    return [...this.#reports].filter(([, { isSaturated }]) => isSaturated).map(([id]) => id);
  }

  /** As of the last review. */
  isStillWeak(brokerId: number): boolean {
    return this.#stillWeakIds.includes(brokerId);
  }

  report({ epoch, fenced, id }: BrokerImage, report: VolumeReport, nowMs: number): void {
    // Once a weak broker is out of the ISRs, a new controller could find it again only by letting it back in.
    if (!this.#heardIds.has(id) && !fenced) this.#inheritedIds = [...this.#inheritedIds, ...report.weakIds];
    this.#heardIds.add(id);
    this.#reports.set(id, { ...report, brokerEpoch: epoch, atMs: nowMs });
  }

  /** Returns the brokers that have newly been found weak. */
  review({ brokers, isWeak, units }: VolumeFacts, nowMs: number): number[] {
    for (const [id, { atMs, brokerEpoch }] of this.#reports) {
      const broker = brokers.get(id);
      if (broker?.epoch !== brokerEpoch || broker.fenced || nowMs - atMs > REPORT_AGE_MS_MAX) this.#reports.delete(id);
    }
    const majority = majorityOf(brokers.size);
    const suspects = this.#suspects(units);
    this.#stillWeakIds = suspects
      .filter((each) => brokers.size - this.#countAlike(each) >= majority)
      .map(({ id }) => id);
    const open = suspects.filter(({ id }) => !isWeak(id));
    const triable = open.filter((suspect) => this.#witnessesOf(suspect).length >= majority);
    this.#trial = nextTrial(this.#trial, triable, open.length > 0, nowMs);
    // An earlier load says nothing about a volume that has been throttled since.
    const validFromMs = this.#trial?.state === "running" ? this.#trial.beganMs + THROUGHPUT_WINDOW_MS : Infinity;
    const isOutdone = (suspect: Suspect): boolean => {
      const needed = scaled(suspect.limit, WEAK_FACTOR);
      return (
        this.#witnessesOf(suspect).filter((each) => each.atMs >= validFromMs && covers(each, needed)).length >= majority
      );
    };
    const weakIds = new Set([...triable.filter(isOutdone).map(({ id }) => id), ...this.#inheritedIds]);
    this.#inheritedIds = [];
    return [...weakIds].filter((id) => !isWeak(id));
  }

  /** The brokers of a machine may share a volume, so their rates add up. */
  #suspects(units: ReadonlyMap<number, number>): Suspect[] {
    const saturated = [...this.#reports].filter(([, { isSaturated }]) => isSaturated);
    if (saturated.length === 0) return [];
    const trailingIds = new Set(this.#reports.values().flatMap((report) => report.trailingIds));
    const limitOf = (id: number): Throughput =>
      total(saturated.filter(([other]) => units.get(other) === units.get(id)).map(([, report]) => report));
    return saturated
      .filter(([id]) => trailingIds.has(id))
      .map(([id, { overdueShare }]) => ({ id, overdueShare, limit: limitOf(id) }));
  }

  #witnessesOf(suspect: Suspect): Report[] {
    const doesBetter = ({ bytesPerMs, isSaturated, overdueShare }: Report): boolean =>
      overdueShare <= OVERDUE_FACTOR * suspect.overdueShare &&
      (!isSaturated || bytesPerMs >= SATURATED_FACTOR * suspect.limit.bytesPerMs);
    return [...this.#reports.values()].filter(doesBetter);
  }

  /** The brokers, including the suspect, whose volumes are seen to do no better. */
  #countAlike({ limit }: Suspect): number {
    const isAlike = (report: Report): boolean =>
      report.isSaturated && report.bytesPerMs < ALIKE_FACTOR * limit.bytesPerMs;
    return [...this.#reports.values()].filter(isAlike).length;
  }
}

function nextTrial(trial: Trial | null, triable: readonly Suspect[], hasSuspect: boolean, nowMs: number): Trial | null {
  const [weakest] = triable.toSorted((one, other) => one.limit.bytesPerMs - other.limit.bytesPerMs);
  const target = weakest === undefined ? null : scaled(weakest.limit, TRIAL_FACTOR);
  if (trial?.state === "running") {
    // A moment without a suspect does not end a trial that has had no time to show anything.
    const wantedMs = target === null ? trial.wantedMs : nowMs;
    const msMax = hasSuspect && nowMs - wantedMs < DOUBT_MS ? TRIAL_MS_MAX : THROUGHPUT_WINDOW_MS;
    if (nowMs - trial.beganMs < msMax) return { ...trial, wantedMs, target: target ?? trial.target };
    return { state: "ended", endedMs: nowMs, pauseMs: trial.pauseMs, target: trial.target };
  }
  if (target === null) return trial;
  const isRepeat =
    trial !== null &&
    nowMs - trial.endedMs < 2 * PAUSE_MS_MAX &&
    WEAK_FACTOR * target.bytesPerMs > trial.target.bytesPerMs;
  if (isRepeat && nowMs - trial.endedMs < trial.pauseMs) return trial;
  probe("volumes are put on trial");
  const pauseMs = isRepeat ? Math.min(2 * trial.pauseMs, PAUSE_MS_MAX) : PAUSE_MS_FIRST;
  return { state: "running", beganMs: nowMs, wantedMs: nowMs, pauseMs, target };
}
