import { failureUnitsOf } from "../metadata/plans/failure_domains.ts";
import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { ClusterTime } from "../../io/expiry_clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { tryTls } from "../../io/runtime/tls.ts";
import { isHeld, isRecorded, leaseRecords } from "../metadata/ack_leases.ts";
import type { LeaseRequest } from "../metadata/ack_leases.ts";
import { unfencedBrokers } from "../metadata/image.ts";
import type { BrokerImage, ControllerImage, MetadataImage } from "../metadata/image.ts";
import { MetadataWriter, outcomesOf } from "../metadata/metadata_writer.ts";
import type { StepPlanner, WritableLog, Written } from "../metadata/metadata_writer.ts";
import { Refusal, stepOf, stepsOf } from "../metadata/plans/plan.ts";
import type { Outcome, Plan, PlanContext, Steps } from "../metadata/plans/plan.ts";
import { planProducerIds } from "../metadata/plans/plan_producer_ids.ts";
import type { ProducerIdBlock } from "../metadata/plans/plan_producer_ids.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { skipAhead } from "../metadata/rewound.ts";
import { METADATA_SLICES } from "../metadata/slices.ts";
import type { MetadataSlices } from "../metadata/slices.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { impairmentText } from "../../core/model/impairment.ts";
import type { ImpairedBroker } from "../../core/model/impairment.ts";
import type { MonotonicMs, Offset } from "../../core/model/offsets.ts";
import { symptomText } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import type { Throughput } from "../../core/model/volume_report.ts";
import { planIsr } from "./alter_partition.ts";
import type { IsrResponse, IsrProposal } from "./alter_partition.ts";
import { BrokerSessions } from "./broker_sessions.ts";
import type { Heartbeat } from "./broker_sessions.ts";
import { ClusterView } from "./cluster_view.ts";
import { ImpairedReplicas, planHandOvers, planSickHandOvers } from "./hand_over.ts";
import type { ReplicaHealth } from "./hand_over.ts";
import { LeaseRecalls, isLeaseRefusal } from "./lease_recalls.ts";
import {
  fenceBrokers,
  isIndispensable,
  leadsIrreplaceably,
  relieveBroker,
  resumeWaiting,
  unfenceBrokers,
} from "./membership.ts";
import { registerController } from "./plan_controllers.ts";
import { cordonDirectories, loseDirectories, planDirectories } from "./plan_directories.ts";
import type { PlacedReplica } from "./plan_directories.ts";
import { planMissingLeaders, planPreferredLeaders, planReportedLeaders } from "./plan_leaders.ts";
import { checkRegistration, registerBroker } from "./registration.ts";
import type { BrokerRegistration, RegistrationContext } from "./registration.ts";
import { ClockReports } from "./clock_reports.ts";
import { LogReports } from "./log_reports.ts";
import { Shutdowns } from "./shutdowns.ts";
import { SickBrokers } from "./sick_brokers.ts";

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
  readonly metadata: WritableLog;
  /** Absent: METADATA_SLICES. */
  readonly slices?: MetadataSlices;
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
  /** Absent: every registered controller counts as one. */
  readonly isVoter?: (nodeId: number) => boolean;
  /** See rewound.ts. Absent: 0. */
  readonly producerIdFloor?: number;
}

type AdminPlanner<Result> = (context: PlanContext) => Plan<Result> | Steps<Result>;

export interface HeartbeatResponse {
  readonly isCaughtUp: boolean;
  readonly isFenced: boolean;
  readonly shouldShutDown: boolean;
  /** It acts on `impairedReplicas`. Apache Kafka's controllers do not. */
  readonly handsOver: boolean;
  readonly time: ClusterTime;
  readonly sickBrokers: readonly SickBroker[];
  /** The load that the broker should put on its volumes: see WeakVolumes. Absent, null: none. */
  readonly trialTarget?: Throughput | null;
  /** The brokers whose volumes are at their limit. Absent: none. */
  readonly saturatedIds?: readonly number[];
  /** The topics whose ack leases the broker should return. Null: this controller knows no leases. */
  readonly recalledLeases: readonly Uuid[] | null;
}

/** The number of expiry checks per session timeout. */
const CHECKS_PER_SESSION = 8;
/** Timers count whole milliseconds. */
const TIMER_EARLY_MS_MAX = 2;
/** A heartbeat within this time shows that a broker lives, although its peers cannot reach it. */
const SILENCE_MS = 750;
/** A broker that has been sick for longer has handed over, so there is time to wait for its next regular heartbeat. */
const NEW_VERDICT_MS = 1_500;
const KNOWN_SILENCE_MS = 3_000;
/** A request waits this long for ack leases, which is well within the default timeouts of clients. */
const LEASE_WAIT_MS_MAX = 15_000;
const LEASE_POLL_MS = 25;
const LEASED: IsrResponse = { errorCode: ErrorCode.INELIGIBLE_REPLICA, partition: null };
const NO_OP: MetadataRecord = { kind: "noOp", version: 0, value: {} };

/**
 * Controller: makes the cluster's metadata decisions while it is the active controller.
 *
 *   request -> plan on the latest metadata (pure) -> batches of the metadata log -> committed -> response
 *
 * Invariants:
 *  D1  responses reflect only committed state; later plans already see uncommitted records
 *  D2  a broker is fenced after a session timeout without heartbeats, and only once this controller has been active
 *      for a full timeout, or half of one if the silence is known to have begun earlier. Only evidence from the
 *      broker's host or its peers fences it sooner
 *  D3  a session changes at once, and the metadata follows when the writer gets to it. So a fencing or unfencing is
 *      planned for the sessions as they are then
 *  D4  a leader that holds a topic's ack lease is replaced only when it asks for that, its session expires, its disk
 *      fails, or it is unregistered or registers again
 *
 * Owner: the leader of the metadata log, from `start` to `stop`. Concurrency: changes are planned in call order (see
 * MetadataWriter); a heartbeat that changes nothing waits for none. Errors: KafkaError, with the code for the response.
 */
export class Controller {
  readonly #options: ControllerOptions;
  readonly #writer: MetadataWriter;
  /** The names of background changes that wait for their turn. */
  readonly #queued = new Set<string>();
  /** D3: by broker ID, the epoch whose session has changed. */
  readonly #toFence = new Map<number, number>();
  readonly #toUnfence = new Map<number, number>();
  readonly #shutdowns: Shutdowns;
  readonly #lifetime: Lifetime;
  #hasResumed = false;
  #failuresRepeated = 0;
  readonly #sessions: BrokerSessions;
  readonly #impaired = new ImpairedReplicas();
  readonly #sick: SickBrokers;
  readonly #recalls = new LeaseRecalls();
  /** The last round of preferred elections may have left some to wait for a lease. */
  #isBalanceDue = false;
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
    const { clock, metadata, slices = METADATA_SLICES } = options;
    this.#lifetime = new Lifetime(clock);
    this.#writer = new MetadataWriter(metadata, clock, slices);
    this.#shutdowns = new Shutdowns({
      writer: this.#writer,
      lifetime: this.#lifetime,
      batchRecords: slices.batchRecords,
      viewFor: (brokerId, epoch) => {
        this.#requireBroker(brokerId, epoch);
        return this.#view();
      },
      handedOver: (brokerId, offset) => this.#sessions.handedOver(brokerId, offset),
      logFailure: (done) => this.#logFailure(done),
    });
    this.#sessions = new BrokerSessions(options.settings.sessionMs);
    this.#sick = new SickBrokers((brokerId) => this.#isCutOffFrom(brokerId));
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
        this.#sessions.excuseHeld(clock.monotonicMs());
        this.#fenceExpired();
        this.#repeatFailed();
        this.#watchNextExpiry();
        this.#resume();
      }),
    );
    this.#timers.push(() => this.#cancelExpiry());
    const every = (periodMs: number, name: string, plan: () => Steps): void =>
      void this.#timers.push(clock.every(periodMs, () => this.#inBackground(name, plan)));
    every(settings.uncleanMs, "missing leaders", () => planMissingLeaders(this.#view()));
    const { balanceMs, idleMs = 0 } = settings;
    if (idleMs > 0) every(idleMs, "no-op", () => [stepOf(NO_OP)]);
    if (balanceMs !== null) every(balanceMs, "preferred", () => this.#planBalance());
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
    this.#lifetime.stop();
    for (const cancel of this.#timers.splice(0)) cancel();
  }

  /** Plans and commits an admin operation. Rejects if a part of it fails. */
  change<Result extends Outcome>(plan: AdminPlanner<Result>): Promise<Written<Result>> {
    return this.#afterLeases(() => this.#writer.write(() => this.#planAdmin(plan)));
  }

  /** The same for a client's request, whose failure is in the result. */
  request<Result extends Outcome>(plan: AdminPlanner<Result>): Promise<Written<Result>> {
    return this.#afterLeases(() => this.#writer.writeRequest(() => confirmed(this.#planAdmin(plan))));
  }

  /** D4. Repeats an operation for the items that an ack lease has held up. The other items keep their first result. */
  async #afterLeases<Result extends Outcome>(run: () => Promise<Written<Result>>): Promise<Written<Result>> {
    const { clock, metadata } = this.#options;
    let written = await run();
    const deadlineMs = clock.monotonicMs() + LEASE_WAIT_MS_MAX;
    while (written.failure === null && written.results.some(isLeaseRefusal)) {
      const earlier = written.results;
      const leases = earlier.flatMap((result) => (isLeaseRefusal(result) ? [result.lease] : []));
      do {
        if (this.#lifetime.isStopped || clock.monotonicMs() >= deadlineMs) return written;
        for (const lease of leases) this.#recalls.recall(lease);
        await this.#lifetime.sleep(LEASE_POLL_MS);
      } while (this.#lifetime.isStopped || leases.some((lease) => isHeld(metadata.latest, lease)));
      const again = await run();
      const results = outcomesOf(again).map((result, at) => (isLeaseRefusal(earlier[at]!) ? result : earlier[at]!));
      written = { ...again, results, failure: null };
    }
    return written;
  }

  *#planAdmin<Result>(plan: AdminPlanner<Result>): Steps<Result> {
    const { configOf, metadata, random } = this.#options;
    const image = metadata.latest;
    const planned = plan({
      image,
      config: configOf(image),
      newId: () => random.uuid(),
      below: (bound) => random.below(bound),
      tryTls,
      logsOf: this.#logs.at(image, this.#options.clock.monotonicMs()),
      hasReported: (id) => this.#sessions.hasReported(id),
      isSick: (id) => this.#sick.has(id),
      isVoter: this.#options.isVoter,
    });
    for (const step of stepsOf(planned)) {
      for (const record of step.records) {
        if (record.kind === "unregisterBroker") this.#sessions.end(record.value.brokerId);
      }
      yield step;
    }
  }

  /** Resolves to the broker's epoch. */
  async registerBroker(registration: BrokerRegistration): Promise<number> {
    try {
      // The skip comes first, so that the broker never sees a leader epoch below those of its logs.
      if ((registration.forgottenEpoch ?? -1) >= 0) await this.#writer.write(() => this.#planForgotten(registration));
      const { results } = await this.#writer.write((nextOffset) => this.#planRegistration(registration, nextOffset));
      return results[0]!;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      throw new KafkaError(error.outcome.errorCode, error.message);
    }
  }

  #planForgotten(registration: BrokerRegistration): Steps {
    const { brokerId, forgottenEpoch, incarnationId } = registration;
    checkRegistration(this.#view(), registration, this.#registrationContext(brokerId));
    return this.registrationOf(brokerId)?.incarnationId === incarnationId ? [] : this.#planSkip(forgottenEpoch);
  }

  *#planRegistration(registration: BrokerRegistration, nextOffset: () => Offset): Steps<number> {
    const { clock } = this.#options;
    const { brokerId } = registration;
    const context = { ...this.#registrationContext(brokerId), nextOffset };
    const { brokerEpoch, isNewIncarnation } = yield* registerBroker(this.#view(brokerId), registration, context);
    if (isNewIncarnation) {
      this.#logs.registered(brokerId);
      this.#sessions.begin(brokerId, brokerEpoch, true, clock.monotonicMs());
    }
    yield { records: [], results: [brokerEpoch] };
  }

  #registrationContext(brokerId: number): Omit<RegistrationContext, "nextOffset"> {
    const { clock, clusterId } = this.#options;
    const known = this.registrationOf(brokerId);
    const isAlive = known !== undefined && this.#sessions.isAlive(brokerId, known.epoch, clock.monotonicMs());
    return { clusterId, isAlive };
  }

  async heartbeat(heartbeat: Heartbeat): Promise<HeartbeatResponse> {
    try {
      return await this.#hear(heartbeat);
    } finally {
      this.#sessions.responded(heartbeat);
    }
  }

  async #hear(heartbeat: Heartbeat): Promise<HeartbeatResponse> {
    const { clock, metadata } = this.#options;
    const { brokerId, metadataOffset } = heartbeat;
    const { epoch: registeredAt } = this.#requireBroker(brokerId, heartbeat.brokerEpoch);
    const broker = (): BrokerImage => this.#requireBroker(brokerId, registeredAt);
    this.#requireSession(broker());
    if (heartbeat.leases != null) this.#recordLeases(broker(), heartbeat.leases);
    if (this.#recalls.has(brokerId)) this.#repeatHandOvers();
    const step = this.#sessions.hear(heartbeat, {
      nowMs: clock.monotonicMs(),
      registeredAt: registeredAt as Offset,
      isLeading: metadata.latest.tally.ledBy(brokerId) > 0 || this.#shutdowns.isUnderWay(brokerId),
      nextOffset: metadata.nextOffset,
    });
    this.#impaired.report(brokerId, heartbeat.impairedReplicas ?? [], heartbeat.impairedPages);
    const { leaderlessLogs = null } = heartbeat;
    this.#logs.take(brokerId, leaderlessLogs, clock.monotonicMs(), heartbeat.leaderlessPages);
    this.#clocks.take(brokerId, heartbeat.wallMs ?? null);
    const failed = heartbeat.failedDirectories ?? [];
    if (broker().logDirs.some((directory) => failed.includes(directory))) {
      await this.#writer.write(() => loseDirectories(this.#view(), broker(), failed));
    }
    const { cordonedDirectories: cordoned = null } = heartbeat;
    const cordons = (): readonly MetadataRecord[] =>
      cordoned === null ? [] : cordonDirectories(metadata.latest.metadataVersion, broker(), cordoned);
    if (cordons().length > 0) this.#inBackground(`cordons of ${brokerId}`, () => [stepOf(...cordons())]);
    // A leader that has missed its replacement accuses the followers that have moved on.
    const isInformed = metadataOffset >= this.#inheritedOffset;
    this.#sick.report(broker(), isInformed ? (heartbeat.suspects ?? []) : []);
    if (heartbeat.ownDelayMs != null) this.#sick.reportDelay(brokerId, heartbeat.ownDelayMs, clock.monotonicMs());
    if (heartbeat.volume != null && (this.#options.settings.sickness ?? "ignore") !== "ignore")
      this.#sick.volumes.report(broker(), heartbeat.volume, clock.monotonicMs());
    this.#reviewSickness();
    switch (step) {
      case "stay":
        if (this.#impaired.has(brokerId))
          this.#inBackground(`impaired ${brokerId}`, () => this.#planHandOver(brokerId));
        if (leaderlessLogs === null || leaderlessLogs.length === 0) break;
        this.#inBackground(`logs of ${brokerId}`, () => planReportedLeaders(this.#view(), this.#logs.of(brokerId)));
        break;
      case "unfence":
        await this.#unfence(broker());
        break;
      case "begin shutdown":
        await this.#shutdowns.begin(brokerId, registeredAt);
        break;
      case "fence":
      case "go":
        if (!broker().fenced) await this.#fence([broker()]);
    }
    const now = this.registrationOf(brokerId);
    return {
      isCaughtUp: metadataOffset >= registeredAt,
      isFenced: now?.epoch !== registeredAt || now.fenced || this.#sessions.isFenced(brokerId),
      shouldShutDown: step === "go",
      handsOver: true,
      time: this.#clocks.clusterTime(() => failureUnitsOf(metadata.latest.brokers)),
      sickBrokers: this.sickBrokers,
      trialTarget: this.#sick.volumes.trialTarget,
      saturatedIds: this.#sick.volumes.saturatedIds,
      recalledLeases: this.#recalls.announce(brokerId),
    };
  }

  /** The heartbeat does not wait: the broker uses a lease once its own metadata has it. */
  #recordLeases({ epoch, id }: BrokerImage, request: LeaseRequest): void {
    this.#inBackground(`leases ${request.version} of ${id} in ${epoch}`, () => {
      const { latest } = this.#options.metadata;
      // From a broker's shutdown until it is in service again, elections wait for it on account of its last leases.
      const isServing = latest.brokers.get(id)?.epoch === epoch && this.#view().isInService(id);
      if (!isServing || isRecorded(latest, id, epoch, request)) return [];
      return [{ records: leaseRecords(latest, id, epoch, request), results: [] }];
    });
  }

  /** D4. Those of impaired replicas are repeated at every heartbeat anyway. */
  #repeatHandOvers(): void {
    this.#handedOverIn = null;
    if (this.#hasResumed) this.#inBackground("resume", () => this.#sparingLeases(resumeWaiting(this.#view())));
    if (this.#isBalanceDue) this.#inBackground("preferred", () => this.#planBalance());
  }

  *#planBalance(): Steps {
    const view = this.#view();
    this.#isBalanceDue = false;
    for (const step of planPreferredLeaders(view, this.#health)) {
      if (step.records.some((record) => this.#recalls.postpones(view.image, record))) this.#isBalanceDue = true;
      else yield step;
    }
  }

  /** D4, for steps that are planned on the latest metadata. */
  #sparingLeases<Result>(steps: Steps<Result>): Steps<Result> {
    return this.#recalls.withoutPostponed(this.#options.metadata.latest, steps);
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
  async skipAhead(): Promise<void> {
    await this.#writer.write(() => this.#planSkip());
  }

  #planSkip(usedEpoch = 0): Steps {
    const { clock, logger, metadata } = this.#options;
    logger.info("the metadata may have lost changes: leader epochs and producer IDs skip ahead");
    return skipAhead(metadata.latest, clock.wallMs(), usedEpoch);
  }

  /** For a clone of a cluster, whose brokers must not contact the original's at their registered addresses. */
  fenceAll(): Promise<unknown> {
    const brokers = unfencedBrokers(this.#options.metadata.latest);
    for (const { id } of brokers) this.#sessions.died(id);
    return this.#fence(brokers);
  }

  /**
   * Fences a broker that probes since `sinceMs` have found dead. Resolves to false if a heartbeat arrived meanwhile, or
   * if the broker is a partition's last ISR member or holds its ack lease. It keeps such partitions until its session
   * expires, but leaves the other ISRs at once.
   */
  async declareDead(brokerId: number, epoch: number, sinceMs: MonotonicMs): Promise<boolean> {
    const isSilent = (): boolean =>
      this.registrationOf(brokerId)?.epoch === epoch && !this.#sessions.wasHeardSince(brokerId, sinceMs);
    if (!isSilent()) return false;
    const { offset, results } = await this.#writer.write(() => this.#planDeath(brokerId, isSilent));
    const isFenced = results.length > 0;
    const message = "a broker seems dead: it keeps only the partitions whose records no other replica may have";
    if (!isFenced && offset >= 0) this.#options.logger.warn(message, { brokerId });
    return isFenced;
  }

  *#planDeath(brokerId: number, isSilent: () => boolean): Steps<"fenced"> {
    const view = this.#view();
    const isIrreplaceable = yield* leadsIrreplaceably(view, brokerId);
    if (!isSilent()) return;
    if (isIrreplaceable) return yield* relieveBroker(view, brokerId);
    this.#sessions.died(brokerId);
    if (!view.broker(brokerId)!.fenced) yield* fenceBrokers(view, [brokerId]);
    yield { records: [], results: ["fenced"] };
  }

  /** Handles one leader's AlterPartition request for any number of its partitions. */
  async alterPartitions(
    leaderId: number,
    brokerEpoch: number,
    proposals: readonly IsrProposal[],
  ): Promise<readonly IsrResponse[]> {
    const { results } = await this.#writer.write(() => {
      this.#requireBroker(leaderId, brokerEpoch);
      const view = this.#view();
      return proposals.values().map((proposal) => {
        const { record, response } = planIsr(view, leaderId, proposal);
        // The proposal may complete a reassignment that removes the leader, which then repeats it.
        if (record !== null && this.#recalls.postpones(view.image, record)) return { records: [], results: [LEASED] };
        return { records: record === null ? [] : [record], results: [response] };
      });
    });
    return results;
  }

  /** AssignReplicasToDirs: where a broker keeps its replicas. The codes are in the order of the replicas. */
  async assignDirectories(
    brokerId: number,
    brokerEpoch: number,
    replicas: readonly PlacedReplica[],
  ): Promise<readonly ErrorCode[]> {
    const { results } = await this.#writer.write(() => {
      this.#requireBroker(brokerId, brokerEpoch);
      return planDirectories(this.#view(), brokerId, replicas);
    });
    return results;
  }

  async allocateProducerIds(brokerId: number, brokerEpoch: number): Promise<ProducerIdBlock> {
    const { metadata, producerIdFloor } = this.#options;
    const { results } = await this.#writer.write(() => {
      const { epoch, id } = this.#requireBroker(brokerId, brokerEpoch);
      const { block, records } = planProducerIds(metadata.latest, { id, epoch }, producerIdFloor);
      return [{ records, results: [block] }];
    });
    return results[0]!;
  }

  async registerController(controller: ControllerImage): Promise<void> {
    await this.#writer.write(() => [stepOf(...registerController(this.#options.metadata.latest, controller))]);
  }

  #view(registering?: number): ClusterView {
    const {
      clock,
      configOf,
      metadata: { latest },
    } = this.#options;
    const logsOf = this.#logs.at(latest, clock.monotonicMs(), registering);
    return new ClusterView(latest, configOf(latest), { logsOf, hasReported: (id) => this.#sessions.hasReported(id) });
  }

  #requireBroker(brokerId: number, epoch: number): BrokerImage {
    const broker = this.#options.metadata.latest.brokers.get(brokerId);
    if (broker?.epoch === epoch) return broker;
    const reason = `broker ${brokerId} is not registered with epoch ${epoch}`;
    throw new KafkaError(ErrorCode.STALE_BROKER_EPOCH, reason);
  }

  /** D3. Brokers that are due by then are fenced together. */
  #fence(brokers: readonly BrokerImage[]): Promise<unknown> {
    for (const { epoch, id } of brokers) this.#toFence.set(id, epoch);
    return this.#writer.write(() => {
      const ids = this.#takeDue(this.#toFence, true);
      return ids.length === 0 ? [] : fenceBrokers(this.#view(), ids);
    });
  }

  #unfence({ epoch, id }: BrokerImage): Promise<unknown> {
    this.#toUnfence.set(id, epoch);
    return this.#writer.write(() => {
      const ids = this.#takeDue(this.#toUnfence, false);
      return ids.length === 0 ? [] : this.#sparingLeases(unfenceBrokers(this.#view(), ids));
    });
  }

  /** Empties `due`, and returns the brokers whose session is as `isFenced` says, while the metadata is not. */
  #takeDue(due: Map<number, number>, isFenced: boolean): number[] {
    const ids = [...due.keys()].filter((id) => {
      const broker = this.registrationOf(id);
      const isOther = broker !== undefined && broker.epoch === due.get(id) && broker.fenced !== isFenced;
      return isOther && this.#sessions.isFenced(id) === isFenced;
    });
    due.clear();
    return ids;
  }

  /** D3. A sole voter stays active when its full disk refuses a change, and the sessions are then ahead. */
  #repeatFailed(): void {
    if (this.#failuresRepeated === this.#writer.failures) return;
    this.#failuresRepeated = this.#writer.failures;
    this.#hasResumed = false;
    for (const broker of this.#options.metadata.latest.brokers.values()) {
      this.#requireSession(broker);
      if (this.#sessions.isFenced(broker.id) === broker.fenced) continue;
      this.#logFailure(broker.fenced ? this.#unfence(broker) : this.#fence([broker]));
    }
  }

  /** An unregistration that failed has ended the session. */
  #requireSession({ epoch, fenced, id }: BrokerImage): void {
    if (!this.#sessions.has(id)) this.#sessions.begin(id, epoch, fenced, this.#options.clock.monotonicMs());
  }

  /** The previous controller may have failed within a change. Heartbeats first tell which replicas can lead. */
  #resume(): void {
    if (this.#hasResumed || !this.#sessions.haveAllReported) return;
    this.#hasResumed = true;
    this.#inBackground("resume", () => this.#sparingLeases(resumeWaiting(this.#view())));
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

  #fenceExpired(): void {
    const { clock, logger } = this.#options;
    const expired = this.#sessions.expired(clock.monotonicMs());
    for (const brokerId of expired) this.#sessions.fenced(brokerId);
    const brokers = expired.flatMap((id) => this.registrationOf(id) ?? []).filter(({ fenced }) => !fenced);
    for (const { id } of brokers) logger.warn("a broker is fenced: its heartbeats have stopped", { brokerId: id });
    if (brokers.length > 0) this.#logFailure(this.#fence(brokers));
  }

  /** The heartbeat does not wait for the commit: the next one repeats its report. */
  *#planHandOver(brokerId: number): Steps {
    const reasons = new Set<string>();
    let partitions = 0;
    for (const { records, results } of this.#sparingLeases(planHandOvers(this.#view(), this.#health, brokerId))) {
      for (const { impairment } of results) reasons.add(impairmentText(impairment));
      partitions += results.length;
      yield { records, results: [] };
    }
    const fields = { brokerId, partitions, reason: [...reasons].join(", ") };
    if (partitions > 0) this.#options.logger.warn("other replicas take over partitions from a broker", fields);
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
    this.#inBackground("sick", () => {
      // Any record of this plan makes another image, in which the next review looks again.
      this.#handedOverIn = metadata.latest;
      return this.#sparingLeases(planSickHandOvers(this.#view(), this.#health));
    });
  }

  /** Heartbeats are too rare to be missed this soon, but one that arrives shows that the link works. */
  #isCutOffFrom(brokerId: number): boolean {
    const { clock, missesObserver } = this.#options;
    const sinceMs = (clock.monotonicMs() - SILENCE_MS) as MonotonicMs;
    return !this.#sessions.wasHeardSince(brokerId, sinceMs) && missesObserver?.(brokerId) === true;
  }

  /** A broker that some partition cannot do without is only sick until its session expires. */
  #fenceSilent(brokerId: number, nowMs: MonotonicMs): void {
    const silenceMs = nowMs - this.#sick.sickSinceMs(brokerId) < NEW_VERDICT_MS ? SILENCE_MS : KNOWN_SILENCE_MS;
    const isSilent = (): boolean => !this.#sessions.wasHeardSince(brokerId, (nowMs - silenceMs) as MonotonicMs);
    if (!isSilent()) return;
    this.#sick.fenced(brokerId);
    this.#inBackground(`silent ${brokerId}`, () => this.#planSilence(brokerId, isSilent));
  }

  *#planSilence(brokerId: number, isSilent: () => boolean): Steps {
    const view = this.#view();
    if (view.broker(brokerId)?.fenced !== false || (yield* isIndispensable(view, brokerId)) || !isSilent()) return;
    this.#sessions.fenced(brokerId);
    this.#options.logger.warn("a broker is fenced: it is silent towards the controller and a peer", { brokerId });
    yield* fenceBrokers(view, [brokerId]);
  }

  /** Does nothing while a change of this name is waiting, because that one will see the same state. */
  #inBackground(name: string, plan: StepPlanner<never>): void {
    if (this.#queued.has(name)) return;
    this.#queued.add(name);
    const written = this.#writer.write((nextOffset) => {
      this.#queued.delete(name);
      return plan(nextOffset);
    });
    this.#logFailure(written);
  }

  /** Only logs a failed background change; a later check retries it. */
  #logFailure(done: Promise<unknown>): void {
    done.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.warn("metadata could not be changed", { reason: error.message });
    });
  }
}

/** D1. A controller that is cut off knows of no successor, and only a commit shows that its results still hold. */
function* confirmed<Result>(steps: Steps<Result>): Steps<Result> {
  let hasResults = false;
  let hasRecords = false;
  for (const step of steps) {
    hasResults ||= step.results.length > 0;
    hasRecords ||= step.records.length > 0;
    yield step;
  }
  if (hasResults && !hasRecords) yield stepOf(NO_OP);
}
