import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { Client, Traffic } from "../client/client.ts";
import type { IsrResponse, IsrProposal } from "../controller/alter_partition.ts";
import type { HeartbeatResponse } from "../controller/controller.ts";
import type { Heartbeat } from "../controller/broker_sessions.ts";
import type { BrokerRegistration } from "../controller/registration.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { ExpiryClock } from "../../io/expiry_clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import type { BrokerImage, EndpointImage, FeatureRange, MetadataImage } from "../metadata/image.ts";
import { recordsDirectories } from "../metadata/record_versions.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Impairment } from "../../core/model/impairment.ts";
import type { ImpairedReplica } from "../../core/model/impairment.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { pageOf } from "../../core/model/report_pages.ts";
import type { Page } from "../../core/model/report_pages.ts";
import { sicknessAdvice, symptomText } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import type { VolumeReport } from "../../core/model/volume_report.ts";
import type { Suspicions } from "../raft/election/challenger.ts";
import type { SickPeers } from "../replication/sick_peers/sick_peers.ts";
import { LeaseHolder } from "../replication/lease_holder.ts";
import { LostLeaders } from "../replication/lost_leaders.ts";
import type { FetcherSettings } from "../replication/replica_fetcher.ts";
import { Replication } from "../replication/replication.ts";
import type { FollowedMetadata } from "../store/followed_metadata.ts";
import { impairedReplicas } from "../store/impaired_replicas.ts";
import { OwnDelay } from "../replication/sick_peers/own_delay.ts";
import { VolumeGauge } from "../replication/sick_peers/volume_gauge.ts";
import { VolumeTrial } from "../../storage/directory/volume_trial.ts";
import { Peers } from "../store/peers.ts";
import { ReplicaRoles } from "../store/replica_roles.ts";
import type { ServedNode } from "../store/served_topics.ts";
import { SelfFencing } from "./self_fencing.ts";
import type { Joined, Joining } from "../store/store_parts.ts";
import { leaderlessLogs } from "../store/leaderless_logs.ts";
import type { LogReport } from "../../core/model/log_report.ts";

/** A broker's client for the active controller. Calls reject with KafkaError. */
export interface ControllerLink {
  registerBroker(registration: BrokerRegistration): Promise<number>;
  heartbeat(heartbeat: Heartbeat): Promise<HeartbeatResponse>;
  alterPartitions(
    brokerId: number,
    brokerEpoch: number,
    proposals: readonly IsrProposal[],
  ): Promise<readonly IsrResponse[]>;
}

export interface MemberSettings extends FetcherSettings {
  /** broker.heartbeat.interval.ms */
  readonly heartbeatMs: number;
  /** replica.lag.time.max.ms */
  readonly lagMsMax: number;
  /**
   * broker.session.timeout.ms. After this long without a response the broker is fenced or no controller is active, so
   * controlled shutdown stops waiting. Absent: it waits indefinitely.
   */
  readonly sessionMs?: number;
}

export interface MemberOptions {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly endpoints: readonly EndpointImage[];
  readonly features: readonly FeatureRange[];
  readonly rack: string | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly controller: ControllerLink;
  readonly settings: MemberSettings;
  /** Starts following the metadata log, and resolves with a view that stays up to date. */
  readonly followMetadata: () => Promise<FollowedMetadata>;
  readonly connect: (brokerId: number, traffic?: Traffic) => Promise<Client>;
}

/** The retry delay for a registration, for example while the previous process still has a session. */
const REGISTER_RETRY_MS = 500;

/** The last node of a stopping cluster has no controller, and container engines kill it after 10 s. */
const SHUTDOWN_SILENCE_MS = 6_000;
const SHUTDOWN_HEARTBEATS = 3;

/** The time in a response that took longer is stale. */
const TIME_DELAY_MS_MAX = 10_000;

/** The controller hears of a new impairment this soon, whatever the heartbeat interval is. */
const IMPAIRMENT_CHECK_MS = 250;
/**
 * Partitions wait for reports that did not fit the last heartbeat, handovers for the recall of an ack lease, and
 * producers for the verdict on a volume.
 */
const HURRIED_INTERVAL_MS = 500;

/**
 * ClusterMember: a broker's cluster membership, from registration to shutdown.
 *
 *   registered, fenced -- ready(): logs are open --> in service -- leave(): others lead --> gone
 *                      <-- its disk fails, or is full ---'
 *
 * Owner: the node. Errors: `join` rejects if the cluster refuses this broker; later controller requests are retried.
 */
export class ClusterMember implements Suspicions {
  readonly #options: MemberOptions;
  readonly #peers: Peers;
  #epoch = -1;
  #registration: BrokerRegistration | null = null;
  #metadata: FollowedMetadata | null = null;
  #expiry: ExpiryClock | null = null;
  #wantsFence = true;
  /** The controller has not accepted `#registration` yet. */
  #mustRegister = false;
  /** The broker must self-fence at once, because its disk has failed. */
  #isUnusable = () => false;
  /** The broker should self-fence, because its disk is full or stalled. */
  #shouldYield = () => false;
  /** No disk is full or stalled. */
  #hasRoom = (): boolean => false;
  #leases: LeaseHolder | null = null;
  #impairedReplicas = (): readonly ImpairedReplica[] => [];
  #leaderlessLogs = (): Page<LogReport> => pageOf([], 0);
  /** Chooses the next page of reports. */
  #acceptedHeartbeats = 0;
  #sickPeers: SickPeers | null = null;
  #ownDelay: OwnDelay | null = null;
  #volumes = new VolumeGauge([]);
  #trials: readonly VolumeTrial[] = [];
  /** The last heartbeat, or its response, had a part in finding a weak volume. */
  #isVolumeInQuestion = false;
  #onSickness = (): void => {};
  /** As the controller's last response said. */
  #controllerHandsOver = true;
  /** The last response of a Millrace controller had no time. */
  #lacksClusterTime = false;
  #cancelChecks: Cancel = () => {};
  #wantsShutdown = false;
  #isFenced = true;
  #cancelBeat: Cancel = () => {};
  #isBeating = false;
  /** State has changed since the in-flight heartbeat was sent. */
  #hasPendingChange = false;
  readonly #lifetime: Lifetime;
  /** The time of the last heartbeat response; until one arrives, that of the first request. */
  #heardMs: MonotonicMs | null = null;
  readonly #served = Promise.withResolvers<void>();
  readonly #left = Promise.withResolvers<void>();

  constructor(options: MemberOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    this.#peers = new Peers(options.connect, new LostLeaders(options.clock));
  }

  get epoch(): number {
    return this.#epoch;
  }

  get isFenced(): boolean {
    return this.#isFenced;
  }

  /** True after a whole session without a heartbeat response, by when an active controller has fenced the broker. */
  get isWithoutController(): boolean {
    const { clock, settings } = this.#options;
    if (this.#heardMs === null || this.#lifetime.isStopped) return false;
    return clock.monotonicMs() - this.#heardMs > (settings.sessionMs ?? Infinity);
  }

  /** The controller's verdicts, and what this broker has observed beyond them. */
  get sickBrokers(): readonly SickBroker[] {
    const { reports = [], verdicts = [] } = this.#sickPeers ?? {};
    return [...verdicts, ...reports.filter(({ brokerId }) => !this.isSick(brokerId))];
  }

  isSuspect(nodeId: number): boolean {
    return this.#sickPeers?.reports.some(({ brokerId }) => brokerId === nodeId) === true;
  }

  isSick(nodeId: number): boolean {
    return this.#sickPeers?.verdicts.some(({ brokerId }) => brokerId === nodeId) === true;
  }

  isAway(nodeId: number): boolean {
    return this.#sickPeers?.isAway(nodeId) === true;
  }

  /** The one listener is called now, and whenever `sickBrokers` may have changed. */
  onSickness(listener: () => void): void {
    this.#onSickness = listener;
    listener();
  }

  problems(): Problem[] {
    const own = this.sickBrokers.filter(({ brokerId }) => brokerId === this.#options.nodeId);
    return own.map(({ symptom }) => ({
      kind: "broker_sick",
      reason: `this broker counts as sick, because ${symptomText(symptom)}: ${sicknessAdvice(symptom)}`,
    }));
  }

  /** For openMember. */
  async join(joining: Joining): Promise<Joined> {
    const { directories, directory, directoryId, environment, forgottenEpoch, previousEpoch } = joining;
    assert(this.#registration === null, "a member joins twice", this.#epoch);
    const { clock, clusterId, endpoints, features, logger, nodeId, random, rack, settings } = this.#options;
    const incarnationId = random.uuid();
    this.#registration = {
      brokerId: nodeId,
      clusterId,
      incarnationId,
      endpoints,
      features,
      rack,
      logDirs: directories.ids,
      previousEpoch,
      fsyncedEpoch: joining.fsyncedEpoch,
      forgottenEpoch,
    };
    this.#epoch = await this.#register(this.#registration);
    const metadata = await this.#options.followMetadata();
    this.#metadata = metadata;
    this.#expiry = environment.expiry;
    const selfFencing = new SelfFencing(nodeId);
    // In all other cases the controller knows which partitions were on the failed disk, and moves only those.
    const isUnusable = (failed: readonly Uuid[]): boolean =>
      failed.includes(directoryId) ||
      (failed.length > 0 && !recordsDirectories(metadata.image.metadataVersion)) ||
      directories.ids.every((id) => failed.includes(id));
    this.#isUnusable = () => isUnusable(directories.failedIds());
    this.#shouldYield = () =>
      !this.#controllerHandsOver && selfFencing.wantsFence(metadata.image, directory.impairment);
    const disks = directories.places.map(({ disk }) => disk);
    const syncs = disks.map(({ pendingSyncs }) => pendingSyncs);
    this.#ownDelay = new OwnDelay(syncs, IMPAIRMENT_CHECK_MS);
    this.#volumes = new VolumeGauge(disks);
    this.#trials = directories.places.map(
      (place) => new VolumeTrial({ place, clock, logger, random, lifetime: this.#lifetime }),
    );
    this.#hasRoom = () => directory.impairment === Impairment.NONE;
    for (const disk of disks) disk.onFault(() => void this.#beat());
    void this.#beat();
    const { controller, connect } = this.#options;
    const { lagMsMax } = settings;
    const checkpointedHighWatermark = (topic: string, index: number) =>
      directory.checkpointedHighWatermark(topic, index);
    const roles: Joined["roles"] = (node) => {
      this.#reportImpairments(node, directory);
      this.#leaderlessLogs = () => leaderlessLogs(node, directory, this.#acceptedHeartbeats);
      const replication = new Replication({
        node,
        clock,
        logger,
        settings,
        connect,
        truncator: directory,
        neighborDirs: () => directory.neighborDirs(node.config.number("machine.slot")),
        lostLeaders: this.#peers.lostLeaders,
        brokerEpoch: () => this.#epoch,
        alterPartitions: (proposals) => controller.alterPartitions(nodeId, this.#epoch, proposals),
        isInService: (id) => node.image.brokers.get(id)?.fenced === false,
        onSickness: node.config.flag("sick.broker.avoidance.enable") ? () => this.#sicknessChanged() : null,
      });
      this.#sickPeers = replication.sickPeers;
      const image = () => node.image;
      const leases = (this.#leases = new LeaseHolder({
        nodeId,
        clock,
        image,
        lifetime: this.#lifetime,
        brokerEpoch: () => this.#epoch,
        reviewIsr: (partition) => replication.look(partition),
        onChange: () => void this.#beat(),
      }));
      return new ReplicaRoles({ nodeId, clock, lagMsMax, replication, leases, image, checkpointedHighWatermark });
    };
    return { metadata, roles, peers: this.#peers, retractCleanShutdown: (isWitness) => this.#retract(isWitness) };
  }

  /** Only a new incarnation can tell the controller; no heartbeat goes out, or unfences it, before that. */
  #retract(isWitness: boolean): number {
    const { logger, random } = this.#options;
    logger.warn("recovery found damage: this broker registers again, as one that may have lost records");
    const fsyncedEpoch = isWitness ? this.#epoch : -1;
    const epochs = { previousEpoch: -1, endedEpoch: this.#epoch, forgottenEpoch: -1, fsyncedEpoch };
    this.#registration = { ...this.#registration!, ...epochs, incarnationId: random.uuid() };
    this.#mustRegister = true;
    return this.#epoch;
  }

  #reportImpairments(node: ServedNode, directory: Joining["directory"]): void {
    this.#impairedReplicas = () => (directory.impairment === Impairment.NONE ? [] : impairedReplicas(node));
    if (this.#lifetime.isStopped) return;
    let known: Impairment = Impairment.NONE;
    this.#cancelChecks = this.#options.clock.every(IMPAIRMENT_CHECK_MS, () => {
      this.#ownDelay!.sample(this.#options.clock.monotonicMs());
      this.#volumes.sample(this.#options.clock.monotonicMs());
      this.#sickPeers?.check();
      // A new controller knows no earlier report.
      const isUnheeded = this.#sickPeers?.reports.some(({ brokerId }) => !this.isSick(brokerId)) === true;
      const isVolumeNews = !this.#isVolumeInQuestion && !this.#isBeating && isEventful(this.#volumeReport());
      if (directory.impairment > known || ((isUnheeded || isVolumeNews) && this.#controllerHandsOver))
        void this.#beat();
      known = directory.impairment;
    });
  }

  /** Null: sick brokers are not avoided. */
  #volumeReport(): VolumeReport | null {
    if (this.#sickPeers === null) return null;
    const { trailingIds, weakIds } = this.#sickPeers;
    return { ...this.#volumes.state, trailingIds, weakIds };
  }

  #sicknessChanged(): void {
    void this.#beat();
    this.#onSickness();
  }

  /** Another broker brings a second clock, and this one may lead before its next heartbeat is due. */
  followBrokers(before: MetadataImage, now: MetadataImage): void {
    const hasEntered = ({ fenced, id }: BrokerImage): boolean =>
      id !== this.#options.nodeId && !fenced && before.brokers.get(id)?.fenced !== false;
    if (this.#lacksClusterTime && now.brokers.values().some(hasEntered)) void this.#beat();
    if (now.brokers !== before.brokers) this.#hangUpOnFenced(now);
    if (now.parts.configs !== before.parts.configs) this.#leases?.review();
  }

  /** A frozen broker closes nothing, and transactions would wait for it long after others have taken over. */
  #hangUpOnFenced({ brokers }: MetadataImage): void {
    this.#peers.hangUp((id) => brokers.get(id)?.fenced !== false);
  }

  /** Called once the logs are open. Resolves when the controller has unfenced the broker. */
  ready(): Promise<void> {
    this.#wantsFence = false;
    void this.#beat();
    return this.#served.promise;
  }

  /** Requests a controlled shutdown. Resolves when the controller allows it, or is unreachable. */
  leave(): Promise<void> {
    this.#wantsShutdown = true;
    this.#leases?.suspend(true);
    void this.#beat();
    const { clock, settings } = this.#options;
    const silenceMsMax = Math.max(SHUTDOWN_SILENCE_MS, SHUTDOWN_HEARTBEATS * settings.heartbeatMs);
    const leaveIfSilent = (): void => {
      const leftMs = (this.#heardMs ?? -Infinity) + silenceMsMax - clock.monotonicMs();
      if (leftMs <= 0) this.#left.resolve();
      else this.#lifetime.after(leftMs, leaveIfSilent);
    };
    if (settings.sessionMs !== undefined) this.#lifetime.after(silenceMsMax, leaveIfSilent);
    return this.#left.promise;
  }

  /** Stops the heartbeats, with or without a controlled shutdown. */
  stop(): void {
    this.#lifetime.stop();
    this.#cancelChecks();
  }

  async #register(registration: BrokerRegistration): Promise<number> {
    const { controller } = this.#options;
    for (;;) {
      try {
        return await controller.registerBroker(registration);
      } catch (error) {
        if (!isRetriable(error) || this.#lifetime.isStopped) throw error;
        await this.#lifetime.sleep(REGISTER_RETRY_MS);
      }
    }
  }

  /** Whether another process serves under this broker's ID, which happens only after this one has been silent. */
  isReplacedIn({ brokers }: MetadataImage): boolean {
    const other = brokers.get(this.#options.nodeId);
    if (other === undefined || other.fenced || this.#epoch < 0) return false;
    return other.epoch > this.#epoch && other.incarnationId !== this.#registration!.incarnationId;
  }

  /** A dead process's registration can arrive after this one's. Clients that use its endpoints reach this process. */
  #isDisplaced(): boolean {
    const { brokerId, endpoints, logDirs } = this.#registration!;
    const other = this.#metadata!.image.brokers.get(brokerId);
    if (other === undefined || other.epoch <= this.#epoch || !other.fenced) return false;
    const isOwn = ({ host, port }: EndpointImage) => endpoints.some((own) => own.host === host && own.port === port);
    // Below metadata.version 3.7-IV2 a registration names no directories.
    const hasSameDisk = other.logDirs.length === 0 || other.logDirs.includes(logDirs[0]!);
    return hasSameDisk && other.endpoints.every(isOwn);
  }

  /** metadata.version has been raised to one that records directories since this broker registered. */
  #lacksDirectories(): boolean {
    const { brokers, metadataVersion } = this.#metadata!.image;
    const own = brokers.get(this.#options.nodeId);
    return own?.epoch === this.#epoch && own.logDirs.length === 0 && recordsDirectories(metadataVersion);
  }

  async #beat(): Promise<void> {
    this.#hasPendingChange = this.#isBeating;
    if (this.#isBeating || this.#lifetime.isStopped) return;
    this.#isBeating = true;
    assert(this.#metadata !== null, "a heartbeat before the member has joined");
    this.#cancelBeat();
    const { clock, controller, nodeId, settings } = this.#options;
    this.#hangUpOnFenced(this.#metadata.image);
    const sentMs = clock.monotonicMs();
    this.#heardMs ??= sentMs;
    let isHurried = false;
    try {
      if (this.#mustRegister) {
        this.#epoch = await controller.registerBroker(this.#registration!);
        this.#mustRegister = false;
      } else if (this.#isDisplaced()) {
        const epochs = { previousEpoch: -1, endedEpoch: this.#metadata.image.brokers.get(nodeId)!.epoch };
        this.#epoch = await controller.registerBroker({ ...this.#registration!, ...epochs });
        this.#options.logger.warn("registered again: a previous process had replaced the registration");
      }
      const impaired = pageOf(this.#impairedReplicas(), this.#acceptedHeartbeats);
      const leaderless = this.#leaderlessLogs();
      const yields = this.#shouldYield();
      this.#leases?.suspend(yields || this.#wantsShutdown);
      // The controller moves all partitions when it is asked to, so followers must have caught up before.
      const isDrained = this.#leases?.isDrained ?? true;
      const volume = this.#volumeReport();
      this.#isVolumeInQuestion = isEventful(volume);
      const response = await controller.heartbeat({
        brokerId: nodeId,
        brokerEpoch: this.#epoch,
        metadataOffset: this.#metadata.image.position.offset,
        wantsFence: this.#wantsFence || this.#isUnusable() || (yields && isDrained),
        wantsShutdown: this.#wantsShutdown && isDrained,
        leases: this.#leases?.request ?? null,
        impairedReplicas: impaired.items,
        impairedPages: impaired.pageCount,
        leaderlessLogs: leaderless.items,
        leaderlessPages: leaderless.pageCount,
        suspects: this.#sickPeers?.reports ?? [],
        ownDelayMs: this.#ownDelay?.ms ?? null,
        volume,
        wallMs: this.#expiry!.ownMs(),
      });
      this.#acceptedHeartbeats++;
      this.#leases?.hear(response.recalledLeases);
      const isPaging = response.handsOver && impaired.pageCount + leaderless.pageCount > 2;
      const mayLoad = volume?.isSaturated === false && this.#hasRoom();
      const trialTarget = mayLoad ? (response.trialTarget ?? null) : null;
      for (const trial of this.#trials) trial.follow(trialTarget);
      this.#isVolumeInQuestion ||= trialTarget !== null;
      isHurried = isPaging || this.#leases?.mayBeRecalled === true || (this.#isVolumeInQuestion && response.handsOver);
      this.#controllerHandsOver = response.handsOver;
      this.#sickPeers?.takeSaturated(response.saturatedIds ?? []);
      this.#sickPeers?.takeVerdicts(response.sickBrokers);
      this.#lacksClusterTime = response.handsOver && response.time.kind !== "between";
      this.#heardMs = clock.monotonicMs();
      if (this.#heardMs - sentMs <= TIME_DELAY_MS_MAX) this.#expiry!.hear(response.time);
      this.#isFenced = response.isFenced;
      if (!response.isFenced) this.#served.resolve();
      if (response.shouldShutDown) {
        this.#left.resolve();
        this.stop();
      } else if (this.#lacksDirectories()) {
        this.#epoch = await controller.registerBroker(this.#registration!);
      }
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error; // the next heartbeat retries
      const unheardMs = clock.monotonicMs() - this.#heardMs;
      if (this.#wantsShutdown && unheardMs >= (settings.sessionMs ?? Infinity)) this.#left.resolve();
    } finally {
      this.#isBeating = false;
      // Counted from the send, so that a heartbeat that timed out is repeated at once.
      const intervalMs = Math.min(settings.heartbeatMs, isHurried ? HURRIED_INTERVAL_MS : Infinity);
      const waitMs = this.#hasPendingChange ? 0 : Math.max(0, sentMs + intervalMs - clock.monotonicMs());
      this.#cancelBeat = this.#lifetime.after(waitMs, () => void this.#beat());
    }
  }
}

function isEventful(report: VolumeReport | null): boolean {
  return report !== null && (report.isSaturated || report.trailingIds.length > 0);
}

function isRetriable(error: unknown): boolean {
  return (
    error instanceof KafkaError &&
    (error.errorCode === ErrorCode.DUPLICATE_BROKER_REGISTRATION ||
      error.errorCode === ErrorCode.REQUEST_TIMED_OUT ||
      // A new controller denies all but super users until it has committed metadata.
      error.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED ||
      error.errorCode === ErrorCode.NOT_CONTROLLER)
  );
}
