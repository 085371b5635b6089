import { isSameData } from "../../../core/base/same_data.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Problem } from "../../../core/model/problem.ts";
import { Symptom, symptomText } from "../../../core/model/sickness.ts";
import type { SickBroker } from "../../../core/model/sickness.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import { Avoidance } from "../../../storage/partition/leadership.ts";
import type { Progress } from "../../../storage/partition/leadership.ts";
import type { Partition, ReplicaWatch } from "../../../storage/partition/partition.ts";
import type { Client } from "../../client/client.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { AckWatch } from "./ack_watch.ts";
import { LeaderTraffic } from "./leader_traffic.ts";
import { LinkExam } from "./link_exam.ts";
import { Pinger, SETUP_ROUND_TRIPS } from "./pinger.ts";
import { WriteLoad } from "./write_load.ts";

export interface SickPeersOptions {
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  readonly logger: Logger;
  readonly nodeId: number;
  /** replica.fetch.wait.max.ms and replica.fetch.min.bytes, which peers are assumed to share. */
  readonly settings: { readonly waitMsMax: number; readonly minBytes: number };
  /** Rejects with ConnectionLost. */
  readonly connect: (brokerId: number) => Promise<Client>;
  readonly isInService: (brokerId: number) => boolean;
  /** The brokers from which this node replicates. */
  readonly leaderIds: () => Iterable<number>;
  /** The ISRs of these partitions may have to change. Null: those of all partitions. */
  readonly reviewIsrs: (partitions: Iterable<Partition> | null) => void;
  /** `reports` or `verdicts` has changed. */
  readonly onChange: () => void;
}

/** A leader is pinged when the response to a parked fetch is overdue by this much. */
const FETCH_OVERDUE_MS = 200;
/** A late follower has been quiet for about this long. */
const LATE_QUIET_MS = 250;
/** After a network partition, some of a broker's connections resume seconds later than its heartbeats. */
const RETURN_MS = 5_000;
/**
 * Records may wait in the queue of a saturated volume for as long as a disk takes to count as stalled. The volume
 * counts as saturated for a while after a report.
 */
const QUEUE_MS = 5_000;
const SATURATED_MS = 10_000;

/**
 * SickPeers: what one broker knows about sick brokers, from its own observations and the controller's verdicts.
 *
 *   AckWatch: late ----------------------------------> this leader commits without the follower
 *             lasting --+--> reports -> controller -> verdicts: probation, and leadership moves
 *   LinkExam: erratic --+
 *   Pinger:   silent ---'
 *   AckWatch: trailing -> controller (WeakVolumes) -> verdict: as if it were late
 *
 * Owner: Replication. Errors: none.
 */
export class SickPeers implements ReplicaWatch {
  readonly traffic = new LeaderTraffic();
  readonly #options: SickPeersOptions;
  readonly #acks: AckWatch;
  readonly #pingers = new Map<number, Pinger>();
  readonly #links: LinkExam;
  readonly #load = new WriteLoad();
  #reports: readonly SickBroker[] = [];
  #verdicts: readonly SickBroker[] = [];
  /** Leaders that have lost their partitions and their place in the ISR since the last heartbeat response. */
  readonly #demoted = new Set<number>();
  /** For processes that were fenced: until when they count as away. */
  readonly #awayUntilMs = new Map<number, number>();
  #saturatedUntilMs: ReadonlyMap<number, number> = new Map();
  #avoided: ReadonlyMap<number, Avoidance> = new Map();
  /** Partitions with a new append while a broker is avoided. Idle ones keep their ISRs. */
  readonly #busy = new Set<Partition>();

  constructor(options: SickPeersOptions) {
    this.#options = options;
    this.#acks = new AckWatch({
      ...options,
      allowanceMs: (id) => this.#allowanceMs(id),
      isOnProbation: (id) => this.#isOnProbation(id),
      onTick: () => this.#ticked(),
    });
    this.#links = new LinkExam({ ...options, pingers: this.#pingers, onChange: () => this.#update() });
    options.lifetime.onStop(() => this.#pingers.forEach((pinger) => pinger.hangUp()));
  }

  /** What this broker has observed, for its heartbeats. */
  get reports(): readonly SickBroker[] {
    return this.#reports;
  }

  /** As of the last heartbeat response. Apache Kafka's controllers give none. */
  get verdicts(): readonly SickBroker[] {
    return this.#verdicts;
  }

  get trailingIds(): readonly number[] {
    return this.#acks.trailingIds(this.#options.clock.monotonicMs());
  }

  get weakIds(): readonly number[] {
    return this.#verdicts.filter(({ symptom }) => symptom === Symptom.WEAK_VOLUME).map(({ brokerId }) => brokerId);
  }

  /** The broker was fenced while it ran, and has not been back for long. */
  isAway(brokerId: number): boolean {
    return this.#options.clock.monotonicMs() < (this.#awayUntilMs.get(brokerId) ?? -Infinity);
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const [id, { failure, isSilent }] of this.#pingers) {
      if (!isSilent || failure === null) continue;
      yield { kind: "broker_unreachable", reason: `broker ${id} is in service, but cannot be reached: ${failure}` };
    }
  }

  takeVerdicts(verdicts: readonly SickBroker[]): void {
    const isNews = !isSameData(verdicts, this.#verdicts);
    if (!isNews && this.#demoted.size === 0) return;
    this.#verdicts = verdicts;
    this.#demoted.clear();
    this.#update();
    if (isNews) this.#options.onChange();
  }

  /** Whether such a broker is sick, or the cluster overloaded, is for the controller to find out. */
  takeSaturated(brokerIds: readonly number[]): void {
    const nowMs = this.#options.clock.monotonicMs();
    const earlier = [...this.#saturatedUntilMs].filter(([, untilMs]) => nowMs < untilMs);
    this.#saturatedUntilMs = new Map([...earlier, ...brokerIds.map((id) => [id, nowMs + SATURATED_MS] as const)]);
  }

  /** The metadata has the hand-over before a heartbeat brings the verdict, and the broker must not rejoin meanwhile. */
  tookOverFrom(brokerId: number): void {
    if (this.#demoted.has(brokerId) || !this.#options.isInService(brokerId)) return;
    this.#demoted.add(brokerId);
    // The store is still applying the change.
    queueMicrotask(() => {
      this.#update();
      this.#options.onChange();
    });
  }

  progressOf(brokerId: number): Progress {
    return this.#acks.paceOf(brokerId);
  }

  avoidanceOf(brokerId: number): Avoidance {
    return this.#avoided.get(brokerId) ?? Avoidance.NONE;
  }

  appended(bytes: number): void {
    this.#load.add(bytes);
  }

  awaited(partition: Partition, endOffset: Offset, by: "isr" | "leader"): void {
    if (this.#avoided.size > 0 && by === "isr") this.#busy.add(partition);
    this.#acks.awaited(partition, endOffset, by === "isr");
  }

  deposed(partition: Partition): void {
    if (this.#acks.deposed(partition)) this.#update();
  }

  /** A restart voids what was observed of a broker. Its distance is kept, because a sick broker would distort it. */
  followBrokers(before: MetadataImage, now: MetadataImage): void {
    for (const { endpoints, epoch, fenced, id } of before.brokers.values()) {
      const broker = now.brokers.get(id);
      if (broker?.epoch !== epoch) this.#awayUntilMs.delete(id);
      else if (broker.fenced !== fenced) this.#noteFencing(id, broker.fenced);
      if (broker?.epoch === epoch && (fenced || !broker.fenced)) continue;
      if (broker?.epoch !== epoch) this.#acks.paces.get(id)?.reset();
      this.#links.forget(id);
      this.#pingers.get(id)?.hangUp();
      if (!isSameData(broker?.endpoints, endpoints)) this.#pingers.delete(id);
    }
    this.#update();
  }

  /** Called a few times a second. */
  check(): void {
    const { clock, isInService, leaderIds, nodeId, settings } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#load.decay(nowMs);
    for (const id of this.#acks.paces.keys()) if (id !== nodeId && isInService(id)) this.#pingerOf(id);
    for (const id of leaderIds()) {
      if (!isInService(id)) continue;
      const quietMs = this.traffic.quietMs(id, nowMs);
      const pinger = this.#pingerOf(id);
      if (quietMs === 0) pinger.heard();
      else if (quietMs !== null && quietMs >= settings.waitMsMax + FETCH_OVERDUE_MS) pinger.doubt(quietMs);
    }
    for (const [id, pinger] of this.#pingers) {
      if (!isInService(id)) continue;
      const isStalled = (this.#acks.paces.get(id)?.stallMs ?? 0) >= LATE_QUIET_MS;
      const avoidance = this.avoidanceOf(id);
      // A sick broker leads nothing, so only a ping can show that it is still unreachable.
      const isUnreachable = !pinger.isResponsive || (avoidance === Avoidance.PROBATION && pinger.failure !== null);
      if (isStalled || avoidance === Avoidance.LATE || isUnreachable) pinger.doubt(LATE_QUIET_MS);
      else pinger.measure();
    }
    const suspectId = this.#links.erraticId ?? this.#unevenFollower(nowMs);
    if (suspectId !== undefined) this.#links.examine(suspectId);
    // Time alone ends an observation, but begins none.
    if (this.#avoided.size + this.#reports.length + this.#busy.size > 0) this.#ticked();
  }

  #isOnProbation(id: number): boolean {
    return this.#verdicts.some(({ brokerId }) => brokerId === id);
  }

  #noteFencing(brokerId: number, isFenced: boolean): void {
    const backMs = this.#options.clock.monotonicMs() + RETURN_MS;
    if (isFenced || this.#awayUntilMs.has(brokerId)) this.#awayUntilMs.set(brokerId, isFenced ? Infinity : backMs);
  }

  #unevenFollower(nowMs: number): number | undefined {
    for (const id of this.#pingers.keys()) if (this.#acks.paces.get(id)?.isUneven(nowMs)) return id;
    return undefined;
  }

  #ticked(): void {
    this.#update();
    if (this.#busy.size === 0) return;
    this.#options.reviewIsrs(this.#busy);
    this.#busy.clear();
  }

  #allowanceMs(brokerId: number): number {
    const { clock, nodeId, settings } = this.#options;
    const isSaturated = clock.monotonicMs() < (this.#saturatedUntilMs.get(brokerId) ?? -Infinity);
    const loadMs = this.#load.allowanceMs + (isSaturated && !this.#isOnProbation(brokerId) ? QUEUE_MS : 0);
    if (brokerId === nodeId) return loadMs;
    return (
      loadMs +
      SETUP_ROUND_TRIPS * this.#pingerOf(brokerId).roundTripMs +
      (settings.minBytes > 1 ? settings.waitMsMax : 0)
    );
  }

  #pingerOf(brokerId: number): Pinger {
    const known = this.#pingers.get(brokerId);
    if (known !== undefined) return known;
    const { clock, connect, lifetime } = this.#options;
    const pinger = new Pinger({ clock, lifetime, connect: () => connect(brokerId), onSilent: () => this.#update() });
    this.#pingers.set(brokerId, pinger);
    return pinger;
  }

  #update(): void {
    const { clock, logger, nodeId, onChange, reviewIsrs } = this.#options;
    const nowMs = clock.monotonicMs();
    const avoided = new Map<number, Avoidance>(this.#verdicts.map(({ brokerId }) => [brokerId, Avoidance.PROBATION]));
    for (const id of this.#demoted) avoided.set(id, Avoidance.PROBATION);
    // A weak volume makes steady progress, so no stall would take it out of the ISRs.
    for (const id of this.weakIds) avoided.set(id, Avoidance.LATE);
    const symptoms = new Map<number, number>();
    for (const [id, pace] of this.#acks.paces) {
      const lateness = pace.lateness(nowMs);
      if (lateness !== "none") avoided.set(id, Avoidance.LATE);
      const isExcused = this.isAway(id) && id !== nodeId && !this.#isOnProbation(id);
      if (lateness === "lasting" && !isExcused)
        symptoms.set(id, id === nodeId ? Symptom.SLOW_DISK : Symptom.DELAYS_ACKS);
    }
    const { erraticId } = this.#links;
    if (erraticId !== null) {
      // Over this node's own bad link, every follower looks late.
      if (erraticId === nodeId) for (const id of symptoms.keys()) if (id !== nodeId) symptoms.delete(id);
      avoided.set(erraticId, Avoidance.LATE);
      symptoms.set(erraticId, Math.max(symptoms.get(erraticId) ?? 0, Symptom.ERRATIC));
    }
    for (const [id, { isSilent }] of this.#pingers) if (isSilent) symptoms.set(id, Symptom.SILENT);
    if (avoided.size !== this.#avoided.size || [...avoided].some(([id, each]) => each !== this.#avoided.get(id))) {
      this.#avoided = avoided;
      reviewIsrs(null);
    }
    const reports = Array.from(symptoms, ([brokerId, symptom]) => ({ brokerId, symptom }));
    if (isSameData(reports, this.#reports)) return;
    for (const { brokerId, symptom } of reports) {
      const isNews = !this.#reports.some((known) => known.brokerId === brokerId);
      if (isNews) logger.warn("a broker seems sick", { brokerId, reason: symptomText(symptom) });
    }
    this.#reports = reports;
    onChange();
  }
}
