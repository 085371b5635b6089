import { assert } from "../../core/base/assert.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { ClusterTime } from "../../io/expiry_clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { tryTls } from "../../io/runtime/tls.ts";
import { unfencedBrokers } from "../metadata/image.ts";
import type { BrokerImage, ControllerImage, MetadataImage } from "../metadata/image.ts";
import type { PartitionImage, TopicImage } from "../metadata/image.ts";
import { attempt } from "../metadata/plans/plan.ts";
import type { Outcome, Plan, PlanContext } from "../metadata/plans/plan.ts";
import { planProducerIds } from "../metadata/plans/plan_producer_ids.ts";
import type { ProducerIdBlock } from "../metadata/plans/plan_producer_ids.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { skipAhead } from "../metadata/rewound.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { impairmentText } from "../../core/model/impairment.ts";
import type { ImpairedBroker } from "../../core/model/impairment.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { MonotonicMs, Offset } from "../../core/model/offsets.ts";
import { symptomText } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import { planIsr } from "./alter_partition.ts";
import type { IsrResponse, IsrProposal } from "./alter_partition.ts";
import { BrokerSessions } from "./broker_sessions.ts";
import type { Heartbeat } from "./broker_sessions.ts";
import { ClusterView } from "./cluster_view.ts";
import { NO_LEADER } from "./election.ts";
import { ImpairedReplicas, planHandOvers, planSickHandOvers } from "./hand_over.ts";
import type { ReplicaHealth } from "./hand_over.ts";
import {
  beginShutdown,
  changes,
  fenceBroker,
  isLastInSync,
  leadsSomething,
  relieveBroker,
  unfenceBroker,
  unregisterBroker,
} from "./membership.ts";
import { registerController } from "./plan_controllers.ts";
import { cordonDirectories, loseDirectories, planDirectories } from "./plan_directories.ts";
import type { PlacedReplica } from "./plan_directories.ts";
import { registerBroker } from "./registration.ts";
import type { BrokerRegistration } from "./registration.ts";
import { ClockReports } from "./clock_reports.ts";
import { LogReports } from "./log_reports.ts";
import { SickBrokers } from "./sick_brokers.ts";
import type { ElectionKind } from "./election.ts";

/** The quorum leader's view of the metadata log. */
export interface LedMetadata {
  /** The image including uncommitted records. The next operation is planned on it. */
  readonly latest: MetadataImage;
  readonly nextOffset: Offset;
  /** Resolves when the records are committed. */
  append(records: readonly MetadataRecord[]): Promise<MetadataImage>;
  /** Resolves when all of `latest` is committed. Absent: nothing that was appended is ever taken back. */
  settled?(): Promise<unknown>;
}

export interface ControllerSettings {
  /** broker.session.timeout.ms */
  readonly sessionMs: number;
  /** leader.imbalance.check.interval.seconds; null: leaders stay where they are. */
  readonly balanceMs: number | null;
  /** unclean.leader.election.interval.ms */
  readonly uncleanMs: number;
  /** metadata.max.idle.interval.ms: the interval between no-op records. Absent or 0: none are written. */
  readonly idleMs?: number;
  /** What happens to a broker that its peers find sick. "fence" also fences one that is silent. Absent: "ignore". */
  readonly sickness?: "ignore" | "avoid" | "fence";
}

export interface ControllerOptions {
  readonly metadata: LedMetadata;
  readonly clusterId: string;
  /** Returns the config with the image's dynamic values applied. */
  readonly configOf: (image: MetadataImage) => BrokerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly settings: ControllerSettings;
  /** The broker in this process, if any. Its earlier incarnations are known to be dead. */
  readonly ownBrokerId?: number | null;
  /** See MetadataQuorum. Absent: never. */
  readonly missesObserver?: (brokerId: number) => boolean;
  /** See rewound.ts. Absent: 0. */
  readonly producerIdFloor?: number;
}

export interface HeartbeatResponse {
  readonly isCaughtUp: boolean;
  readonly isFenced: boolean;
  readonly shouldShutDown: boolean;
  /** It acts on `impairedReplicas`. Apache Kafka's controllers and those of earlier releases do not. */
  readonly handsOver: boolean;
  readonly time: ClusterTime;
  readonly sickBrokers: readonly SickBroker[];
}

/** The number of expiry checks per session timeout. */
const CHECKS_PER_SESSION = 8;
/** Timers count whole milliseconds. */
const TIMER_EARLY_MS_MAX = 2;
/** A heartbeat within this time shows that a broker lives, although its peers cannot reach it. */
const SILENCE_MS = 750;
/** A broker that has been sick for longer has handed over, so there is time to wait for its next regular heartbeat. */
const [NEW_VERDICT_MS, KNOWN_SILENCE_MS] = [1_500, 3_000];
const NO_OP: MetadataRecord = { kind: "noOp", version: 0, value: {} };

/**
 * Controller: makes the cluster's metadata decisions while it is the active controller.
 *
 *   request -> plan on the latest metadata (pure) -> one batch of the metadata log -> committed -> response
 *
 * Invariants:
 *  D1  responses reflect only committed state; later plans already see uncommitted records
 *  D2  a broker is fenced after a session timeout without heartbeats, and only once this controller has been active
 *      for a full timeout, or half of one if the silence is known to have begun earlier. Only evidence from the
 *      broker's host or its peers fences it sooner
 *
 * Owner: the leader of the metadata log, from `start` to `stop`. Concurrency: plans are made in call order, each in one
 * turn. Errors: KafkaError and Refusal, with the error code for the response.
 */
export class Controller {
  readonly #options: ControllerOptions;
  readonly #sessions: BrokerSessions;
  readonly #impaired = new ImpairedReplicas();
  readonly #sick: SickBrokers;
  /** The metadata in which no sick broker had anything left to hand over. */
  #handedOverIn: MetadataImage | null = null;
  /** Where the metadata of earlier controllers ends. */
  readonly #inheritedOffset: Offset;
  readonly #logs: LogReports;
  readonly #clocks: ClockReports;
  readonly #timers: Cancel[] = [];
  #cancelExpiry: Cancel = () => {};
  /** When the next expiry check is due. */
  #checkDueMs: MonotonicMs;

  constructor(options: ControllerOptions) {
    this.#options = options;
    this.#sessions = new BrokerSessions(options.settings.sessionMs);
    this.#sick = new SickBrokers((brokerId) => this.#isCutFrom(brokerId));
    this.#inheritedOffset = options.metadata.latest.position.offset;
    this.#logs = new LogReports(this.#sessions, options.settings.sessionMs);
    this.#clocks = new ClockReports(options.clock, options.ownBrokerId ?? null);
    this.#checkDueMs = options.clock.monotonicMs();
  }

  /** The report of a fenced broker may be outdated. */
  get impairedBrokers(): ImpairedBroker[] {
    return this.#impaired.counts().filter(({ brokerId }) => !this.#sessions.isFenced(brokerId));
  }

  get sickBrokers(): SickBroker[] {
    return this.#sick.verdicts;
  }

  /** D2. A broker that is fenced has no session that a new process would have to wait for. */
  start(): void {
    assert(this.#timers.length === 0, "a controller is started twice");
    const { clock, metadata, ownBrokerId, settings } = this.#options;
    for (const { epoch, fenced, id } of metadata.latest.brokers.values()) {
      const isReplaceable = fenced || id === ownBrokerId;
      this.#sessions.begin(id, isReplaceable ? -1 : epoch, fenced, clock.monotonicMs());
    }
    const checkMs = settings.sessionMs / CHECKS_PER_SESSION;
    this.#checkDueMs = (clock.monotonicMs() + checkMs) as MonotonicMs;
    this.#timers.push(
      clock.every(checkMs, () => {
        this.#compensateForStall(checkMs);
        this.#fenceExpired();
        this.#watchNextExpiry();
      }),
    );
    this.#timers.push(() => this.#cancelExpiry());
    this.#timers.push(clock.every(settings.uncleanMs, () => this.#findLeaders()));
    const { idleMs = 0 } = settings;
    if (idleMs > 0) this.#timers.push(clock.every(idleMs, () => this.#logFailure(this.#append([NO_OP]))));
    if (settings.balanceMs !== null) {
      this.#timers.push(clock.every(settings.balanceMs, () => this.#balanceLeaders()));
    }
  }

  /**
   * Called right after `start` for a node, possibly a broker, that fell silent before the election. D2: a live broker
   * could not heartbeat while no controller was active, and needs time to find this one.
   */
  missedSince(nodeId: number, sinceMs: MonotonicMs): void {
    const { clock, settings } = this.#options;
    const earliestMs = clock.monotonicMs() - settings.sessionMs / 2;
    this.#sessions.backdate(nodeId, Math.max(sinceMs, earliestMs) as MonotonicMs);
  }

  stop(): void {
    for (const cancel of this.#timers.splice(0)) cancel();
  }

  /** Plans and commits an admin operation. `offset` is that of its last record, or -1 if it wrote none. */
  async change<Result extends Outcome>(
    plan: (context: PlanContext) => Plan<Result>,
  ): Promise<{ readonly results: readonly Result[]; readonly offset: Offset }> {
    const { configOf, metadata, random } = this.#options;
    const image = metadata.latest;
    const { records, results } = plan({
      image,
      config: configOf(image),
      newId: () => random.uuid(),
      below: (bound) => random.below(bound),
      tryTls,
      logsOf: this.#logs.at(image, this.#options.clock.monotonicMs()),
      isSick: (id) => this.#sick.has(id),
    });
    if (records.length === 0) {
      await metadata.settled?.(); // D1: a no-op result may depend on uncommitted records
      return { results, offset: NO_OFFSET };
    }
    for (const record of records) {
      if (record.kind === "unregisterBroker") this.#sessions.end(record.value.brokerId);
    }
    const { position } = await metadata.append(records);
    return { results, offset: position.offset };
  }

  /** Resolves to the broker's epoch. */
  async registerBroker(registration: BrokerRegistration): Promise<number> {
    const { clock, clusterId, metadata } = this.#options;
    const { brokerId } = registration;
    const known = metadata.latest.brokers.get(brokerId);
    const isAlive = known !== undefined && this.#sessions.isAlive(brokerId, known.epoch, clock.monotonicMs());
    const { nextOffset } = metadata;
    const hasReported = (id: number): boolean => this.#sessions.hasReported(id);
    const context = { clusterId, isAlive, nextOffset, hasReported };
    const attempted = attempt(() => registerBroker(this.#view(brokerId), registration, context));
    if ("refusal" in attempted) {
      throw new KafkaError(attempted.refusal.errorCode, attempted.refusal.errorMessage ?? "refused");
    }
    const planned = attempted.value;
    const { forgottenEpoch = -1 } = registration;
    if (planned.isNewIncarnation && forgottenEpoch >= 0) {
      // The skip comes first, so that the broker never sees a leader epoch below those of its logs.
      this.#logFailure(this.skipAhead(forgottenEpoch));
      return this.registerBroker({ ...registration, forgottenEpoch: -1 });
    }
    if (planned.isNewIncarnation) {
      this.#logs.registered(brokerId, clock.monotonicMs());
      this.#sessions.begin(brokerId, planned.brokerEpoch, true, clock.monotonicMs());
    }
    await this.#append(planned.records);
    return planned.brokerEpoch;
  }

  async heartbeat(heartbeat: Heartbeat): Promise<HeartbeatResponse> {
    const { clock, metadata } = this.#options;
    const { brokerId, metadataOffset } = heartbeat;
    const { epoch: registeredAt } = this.#requireBroker(brokerId, heartbeat.brokerEpoch);
    const step = this.#sessions.hear(heartbeat, {
      nowMs: clock.monotonicMs(),
      registeredAt: registeredAt as Offset,
      isLeading: heartbeat.wantsShutdown && leadsSomething(metadata.latest, brokerId),
      nextOffset: metadata.nextOffset,
    });
    this.#impaired.report(brokerId, heartbeat.impairedReplicas ?? []);
    const { leaderlessLogs = null } = heartbeat;
    this.#logs.take(brokerId, leaderlessLogs, clock.monotonicMs());
    this.#clocks.take(brokerId, heartbeat.wallMs ?? null);
    const failed = heartbeat.failedDirectories ?? [];
    if (failed.length > 0) {
      await this.#append(loseDirectories(this.#view(), metadata.latest.brokers.get(brokerId)!, failed));
    }
    if (heartbeat.cordonedDirectories != null) {
      const broker = this.#requireBroker(brokerId, registeredAt);
      const version = metadata.latest.metadataVersion;
      this.#logFailure(this.#append(cordonDirectories(version, broker, heartbeat.cordonedDirectories)));
    }
    // A leader that has missed its replacement accuses the followers that have moved on.
    const isInformed = metadataOffset >= this.#inheritedOffset;
    this.#sick.report(this.#requireBroker(brokerId, registeredAt), isInformed ? (heartbeat.suspects ?? []) : []);
    if (heartbeat.ownDelayMs != null) this.#sick.reportDelay(brokerId, heartbeat.ownDelayMs, clock.monotonicMs());
    this.#reviewSickness();
    const view = this.#view();
    const isFenced = view.broker(brokerId)!.fenced;
    switch (step) {
      case "stay":
        this.#handOver(view, brokerId);
        if (leaderlessLogs !== null && leaderlessLogs.length > 0) this.#findLeaders("online");
        break;
      case "unfence":
        await this.#append(unfenceBroker(view, brokerId));
        break;
      case "begin shutdown":
        await this.#append(beginShutdown(view, brokerId));
        break;
      case "fence":
      case "go":
        if (!isFenced) await this.#append(fenceBroker(view, brokerId));
    }
    return {
      isCaughtUp: metadataOffset >= registeredAt,
      isFenced: step === "unfence" ? false : isFenced || step === "fence" || step === "go",
      shouldShutDown: step === "go",
      handsOver: true,
      time: this.#clocks.clusterTime(metadata.latest.brokers),
      sickBrokers: this.sickBrokers,
    };
  }

  /** The latest registration, which may be uncommitted. */
  registrationOf(brokerId: number): BrokerImage | undefined {
    return this.#options.metadata.latest.brokers.get(brokerId);
  }

  /** Lets a new process register at once. False if the broker has registered or sent a heartbeat since `sinceMs`. */
  endSession(brokerId: number, epoch: number, sinceMs: MonotonicMs): boolean {
    if (this.registrationOf(brokerId)?.epoch !== epoch || this.#sessions.wasHeardSince(brokerId, sinceMs)) return false;
    this.#sessions.died(brokerId);
    return true;
  }

  /** After a rewind of the metadata, leaves out the leader epochs and producer IDs that may have been used since. */
  async skipAhead(usedEpoch = 0): Promise<void> {
    const { clock, logger, metadata } = this.#options;
    logger.info("the metadata may have lost changes: leader epochs and producer IDs skip ahead");
    await Promise.all(skipAhead(metadata.latest, clock.wallMs(), usedEpoch).map((records) => this.#append(records)));
  }

  /** For a clone of a cluster, whose brokers must not contact the original's at their registered addresses. */
  async fenceAll(): Promise<void> {
    const fenced = unfencedBrokers(this.#options.metadata.latest).map(({ id }) => {
      this.#sessions.died(id);
      return this.#append(fenceBroker(this.#view(), id));
    });
    await Promise.all(fenced);
  }

  /**
   * Fences a broker that probes since `sinceMs` have found dead. Resolves to false if a heartbeat arrived meanwhile, or
   * if the broker is a partition's last ISR member. It keeps such partitions until its session expires, but leaves the
   * other ISRs at once.
   */
  async declareDead(brokerId: number, epoch: number, sinceMs: MonotonicMs): Promise<boolean> {
    const broker = this.#options.metadata.latest.brokers.get(brokerId);
    if (broker?.epoch !== epoch || this.#sessions.wasHeardSince(brokerId, sinceMs)) return false;
    const view = this.#view();
    if (isLastInSync(view, brokerId)) {
      const records = relieveBroker(view, brokerId);
      await this.#append(records);
      const message = "a broker seems dead: it keeps only the partitions that have no other replica in sync";
      if (records.length > 0) this.#options.logger.warn(message, { brokerId });
      return false;
    }
    this.#sessions.died(brokerId);
    await this.#append(broker.fenced ? [] : fenceBroker(view, brokerId));
    return true;
  }

  /** Handles one leader's AlterPartition request for any number of its partitions. */
  async alterPartitions(
    leaderId: number,
    brokerEpoch: number,
    proposals: readonly IsrProposal[],
  ): Promise<readonly IsrResponse[]> {
    this.#requireBroker(leaderId, brokerEpoch);
    const view = this.#view();
    const plans = proposals.map((proposal) => planIsr(view, leaderId, proposal));
    await this.#append(plans.flatMap(({ record }) => (record === null ? [] : [record])));
    return plans.map(({ response }) => response);
  }

  /** AssignReplicasToDirs: where a broker keeps its replicas. The codes are in the order of the replicas. */
  async assignDirectories(
    brokerId: number,
    brokerEpoch: number,
    replicas: readonly PlacedReplica[],
  ): Promise<readonly ErrorCode[]> {
    this.#requireBroker(brokerId, brokerEpoch);
    const { errorCodes, records } = planDirectories(this.#view(), brokerId, replicas);
    await this.#append(records);
    return errorCodes;
  }

  async allocateProducerIds(brokerId: number, brokerEpoch: number): Promise<ProducerIdBlock> {
    const { epoch, id } = this.#requireBroker(brokerId, brokerEpoch);
    const { metadata, producerIdFloor } = this.#options;
    const { block, records } = planProducerIds(metadata.latest, { id, epoch }, producerIdFloor);
    await this.#append(records);
    return block;
  }

  async registerController(controller: ControllerImage): Promise<void> {
    await this.#append(registerController(this.#options.metadata.latest, controller));
  }

  async unregisterBroker(brokerId: number): Promise<void> {
    this.#sessions.end(brokerId);
    await this.#append(unregisterBroker(this.#view(), brokerId));
  }

  #view(registering?: number): ClusterView {
    const {
      clock,
      configOf,
      metadata: { latest },
    } = this.#options;
    return new ClusterView(latest, configOf(latest), this.#logs.at(latest, clock.monotonicMs(), registering));
  }

  #requireBroker(brokerId: number, epoch: number): BrokerImage {
    const broker = this.#options.metadata.latest.brokers.get(brokerId);
    if (broker?.epoch === epoch) return broker;
    const reason = `broker ${brokerId} is not registered with epoch ${epoch}`;
    throw new KafkaError(ErrorCode.STALE_BROKER_EPOCH, reason);
  }

  async #append(records: readonly MetadataRecord[]): Promise<void> {
    if (records.length > 0) await this.#options.metadata.append(records);
    else await this.#options.metadata.settled?.(); // D1
  }

  /** A paused or CPU-starved controller has not read its queued heartbeats, so the stall must not expire sessions. */
  #compensateForStall(checkMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    const lateMs = nowMs - this.#checkDueMs;
    if (lateMs > checkMs) this.#sessions.excuse(lateMs);
    this.#checkDueMs = (nowMs + checkMs) as MonotonicMs;
  }

  /** Sets a timer for a session that expires before the next check, because producers are waiting for the failover. */
  #watchNextExpiry(): void {
    const { clock } = this.#options;
    const dueMs = this.#sessions.nextExpiryMs();
    this.#cancelExpiry();
    if (dueMs === null || dueMs >= this.#checkDueMs) return;
    this.#cancelExpiry = clock.after(dueMs - clock.monotonicMs() + TIMER_EARLY_MS_MAX, () => {
      // A late timer means that this process stalled, and the periodic check must extend the sessions first.
      if (clock.monotonicMs() < this.#checkDueMs) this.#fenceExpired();
    });
  }

  /** Fences brokers one at a time, so that each plan sees the effects of the previous one. */
  #fenceExpired(): void {
    const { clock, logger, metadata } = this.#options;
    for (const brokerId of this.#sessions.expired(clock.monotonicMs())) {
      this.#sessions.fenced(brokerId);
      const broker = metadata.latest.brokers.get(brokerId);
      if (broker === undefined || broker.fenced) continue;
      logger.warn("a broker is fenced: its heartbeats have stopped", { brokerId });
      this.#logFailure(this.#append(fenceBroker(this.#view(), brokerId)));
    }
  }

  /** The heartbeat does not wait for the commit: the next one repeats its report. */
  #handOver(view: ClusterView, brokerId: number): void {
    const handOvers = planHandOvers(view, this.#health, brokerId);
    if (handOvers.length === 0) return;
    const reasons = new Set(handOvers.map(({ replica }) => impairmentText(replica.impairment)));
    const fields = { brokerId, partitions: handOvers.length, reason: [...reasons].join(", ") };
    this.#options.logger.warn("other replicas take over partitions from a broker", fields);
    this.#logFailure(this.#append(handOvers.map(({ record }) => record)));
  }

  get #health(): ReplicaHealth {
    return { impaired: this.#impaired, isSick: (id) => this.#sick.has(id) };
  }

  #reviewSickness(): void {
    const { clock, logger, metadata, settings } = this.#options;
    if ((settings.sickness ?? "ignore") === "ignore") return;
    const nowMs = clock.monotonicMs();
    const { recovered, sickened, unreachable } = this.#sick.review(metadata.latest.brokers, nowMs);
    for (const brokerId of recovered) {
      // Nobody accuses a fenced broker, so the end of its verdict is no recovery.
      if (!this.#sessions.isFenced(brokerId)) logger.info("a broker no longer counts as sick", { brokerId });
    }
    for (const { brokerId, symptom } of sickened) {
      logger.warn("a broker is sick: others take over its partitions", { brokerId, reason: symptomText(symptom) });
    }
    if (settings.sickness === "fence") for (const id of unreachable) this.#fenceSilent(id, nowMs);
    if (sickened.length + recovered.length > 0) this.#handedOverIn = null;
    if (this.sickBrokers.length === 0 || this.#handedOverIn === metadata.latest) return;
    const records = planSickHandOvers(this.#view(), this.#health);
    this.#handedOverIn = records.length === 0 ? metadata.latest : null;
    if (records.length > 0) this.#logFailure(this.#append(records));
  }

  /** Heartbeats are too rare to be missed this soon, but one that arrives shows that the link works. */
  #isCutFrom(brokerId: number): boolean {
    const { clock, missesObserver } = this.#options;
    const sinceMs = (clock.monotonicMs() - SILENCE_MS) as MonotonicMs;
    return !this.#sessions.wasHeardSince(brokerId, sinceMs) && missesObserver?.(brokerId) === true;
  }

  /** As in `declareDead`, the last ISR member of a partition keeps it until its session expires. */
  #fenceSilent(brokerId: number, nowMs: MonotonicMs): void {
    const silenceMs = nowMs - this.#sick.sickSinceMs(brokerId) < NEW_VERDICT_MS ? SILENCE_MS : KNOWN_SILENCE_MS;
    if (this.#sessions.wasHeardSince(brokerId, (nowMs - silenceMs) as MonotonicMs)) return;
    this.#sick.fenced(brokerId);
    const view = this.#view();
    if (isLastInSync(view, brokerId)) return;
    this.#sessions.fenced(brokerId);
    this.#options.logger.warn("a broker is fenced: it is silent towards the controller and a peer", { brokerId });
    this.#logFailure(this.#append(fenceBroker(view, brokerId)));
  }

  #balanceLeaders(): void {
    const view = this.#view();
    const isElsewhere = ({ leader, replicas }: PartitionImage, topic: TopicImage, index: number): boolean =>
      leader !== NO_LEADER &&
      leader !== replicas[0] &&
      !this.#sick.has(replicas[0]!) &&
      this.#impaired.find(replicas[0]!, topic.id, index) === undefined;
    this.#logFailure(this.#append(changes(view, isElsewhere, () => ({}), "preferred")));
  }

  /** Elects leaders for leaderless partitions. Without `election`, topics that allow it may get an unclean one. */
  #findLeaders(election: ElectionKind | null = null): void {
    const records = changes(
      this.#view(),
      ({ leader }) => leader === NO_LEADER,
      () => ({}),
      election,
    );
    this.#logFailure(this.#append(records));
  }

  /** Only logs a failed background change; a later check retries it. */
  #logFailure(done: Promise<void>): void {
    done.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.warn("metadata could not be changed", { reason: error.message });
    });
  }
}
