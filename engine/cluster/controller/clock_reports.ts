import type { Clock } from "../../io/clock.ts";
import type { ClusterTime } from "../../io/expiry_clock.ts";

/** A broker that has been silent for longer may have had its clock corrected. */
const REPORT_AGE_MS_MAX = 60_000;
/** Sorting all clocks at each heartbeat would take quadratic time in the number of brokers. */
const SORT_INTERVAL_MS = 1_000;

interface Report {
  /** The broker's wall clock minus the controller's monotonic one. Null: this broker does not report its clock. */
  readonly offsetMs: number | null;
  readonly atMs: number;
}

/** The wall clocks of the active controller and of the brokers, as their heartbeats report them. */
export class ClockReports {
  readonly #clock: Pick<Clock, "monotonicMs" | "wallMs">;
  readonly #ownBrokerId: number | null;
  readonly #reports = new Map<number, Report>();
  #sortedOffsets: readonly number[] = [];
  #sortedAtMs = -Infinity;

  /** The broker in the controller's process has the same clock, which must count once. */
  constructor(clock: Pick<Clock, "monotonicMs" | "wallMs">, ownBrokerId: number | null) {
    this.#clock = clock;
    this.#ownBrokerId = ownBrokerId;
  }

  take(brokerId: number, wallMs: number | null): void {
    const atMs = this.#clock.monotonicMs();
    if (!this.#reports.has(brokerId)) this.#sortedAtMs = -Infinity;
    this.#reports.set(brokerId, { offsetMs: wallMs === null ? null : wallMs - atMs, atMs });
  }

  /**
   * The median of the clocks: both middle ones if their number is even. `machinesOf` gives the machine of each
   * registered broker, since the brokers of one machine have one clock.
   */
  clusterTime(machinesOf: () => ReadonlyMap<number, number>): ClusterTime {
    const nowMs = this.#clock.monotonicMs();
    const others = (): number[][] => {
      const machines = machinesOf();
      const all = Map.groupBy(machines.keys(), (id) => machines.get(id));
      return [...all.values()].filter((ids) => ids.every((id) => id !== this.#ownBrokerId));
    };
    if (nowMs - this.#sortedAtMs >= SORT_INTERVAL_MS) this.#sort(others(), nowMs);
    const offsets = this.#sortedOffsets;
    if (offsets.length < 2) {
      const reportsNone = (id: number): boolean => this.#reports.get(id)?.offsetMs === null;
      return { kind: others().flat().every(reportsNone) ? "uncompared" : "unknown" };
    }
    const middle = (offsets.length - 1) / 2;
    const timeAt = (index: number): number => Math.floor(nowMs + offsets[index]!);
    return { kind: "between", earliestMs: timeAt(Math.floor(middle)), latestMs: timeAt(Math.ceil(middle)) };
  }

  #sort(machines: readonly (readonly number[])[], nowMs: number): void {
    const offsets = [this.#clock.wallMs() - nowMs];
    for (const ids of machines) {
      const [latest] = ids.flatMap((id) => this.#reports.get(id) ?? []).sort((one, other) => other.atMs - one.atMs);
      if (latest?.offsetMs != null && nowMs - latest.atMs <= REPORT_AGE_MS_MAX) offsets.push(latest.offsetMs);
    }
    this.#sortedOffsets = offsets.sort((one, other) => one - other);
    this.#sortedAtMs = nowMs;
  }
}

/** The fields of a heartbeat response. A negative time is the default, which other controllers leave in place. */
export function clusterTimeFields(time: ClusterTime): { readonly earliestMs: number; readonly latestMs: number } {
  if (time.kind === "between") return time;
  return time.kind === "unknown" ? { earliestMs: 0, latestMs: -1 } : { earliestMs: -1, latestMs: -1 };
}

export function clusterTimeOf({ earliestMs, latestMs }: ReturnType<typeof clusterTimeFields>): ClusterTime {
  if (earliestMs < 0) return { kind: "uncompared" };
  return latestMs < 0 ? { kind: "unknown" } : { kind: "between", earliestMs, latestMs };
}
