import type { Uuid } from "../../core/base/uuid.ts";
import type { Call, Client } from "../client/client.ts";
import type { IsrResponse, IsrProposal } from "../controller/alter_partition.ts";
import type { Heartbeat } from "../controller/broker_sessions.ts";
import { clusterTimeOf } from "../controller/clock_reports.ts";
import type { HeartbeatResponse } from "../controller/controller.ts";
import type { BrokerRegistration } from "../controller/registration.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { FeatureRange, MetadataImage } from "../metadata/image.ts";
import type { ProducerIdBlock } from "../metadata/plans/plan_producer_ids.ts";
import type { CreatedTopic, TopicRequest } from "../metadata/plans/plan_topics.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { LeaderEpoch, MonotonicMs } from "../../core/model/offsets.ts";
import { ControllerChannel } from "../quorum/controller_channel.ts";
import type { QuorumLeader } from "../quorum/quorum_leader.ts";
import { createTopicsRequest, createTopicsResponse } from "../../core/wire/api/19_create_topics.ts";
import { alterPartitionRequest, alterPartitionResponse } from "../../core/wire/api/56_alter_partition.ts";
import { envelopeRequest, envelopeResponse } from "../../core/wire/api/58_envelope.ts";
import { brokerRegistrationRequest, brokerRegistrationResponse } from "../../core/wire/api/62_broker_registration.ts";
import { brokerHeartbeatRequest, brokerHeartbeatResponse } from "../../core/wire/api/63_broker_heartbeat.ts";
import {
  allocateProducerIdsRequest,
  allocateProducerIdsResponse,
} from "../../core/wire/api/67_allocate_producer_ids.ts";
import {
  assignReplicasToDirsRequest,
  assignReplicasToDirsResponse,
} from "../../core/wire/api/73_assign_replicas_to_dirs.ts";
import { findApi, requestHeaderVersion, responseHeaderVersion } from "../../core/wire/apis.ts";
import { decode, decodeFrom, encode } from "../../core/wire/codec.ts";
import { requestHeader, responseHeader } from "../../core/wire/headers.ts";
import { Reader } from "../../core/wire/reader.ts";
import type { Fields, InputOf, InputOfFields, ValueOfFields } from "../../core/wire/schema.ts";
import type { VersionRange } from "../../core/wire/version_range.ts";
import { REQUEST_HEAP_BYTES_MAX } from "../../core/wire/wire_limits.ts";
import type { ServerAddress } from "../raft/peers.ts";
import type { ReplicaPlace } from "./directory_assignments.ts";
import type { Validation } from "./store_metadata.ts";

export interface RemoteControllerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly nodeId: number;
  readonly leader: QuorumLeader;
  readonly connect: (address: ServerAddress) => Promise<Client>;
  readonly settings: RemoteControllerSettings;
  /** Resolves when the local image satisfies `isWanted`. */
  readonly until: (isWanted: (image: MetadataImage) => boolean) => Promise<void>;
  readonly kraftVersion: () => number;
  /** Log directories that cannot be used any more. */
  readonly offlineDirectories: () => readonly Uuid[];
  /** KIP-1066. Null reports nothing. */
  readonly cordonedDirectories?: () => readonly Uuid[] | null;
  /** Called with proposals that the controller refused for their partition epoch. */
  readonly onStale: (proposals: readonly IsrProposal[]) => void;
}

export interface RemoteControllerSettings {
  /** initial.broker.registration.timeout.ms */
  readonly registrationMsMax: number;
  /** controller.socket.timeout.ms */
  readonly responseMsMax: number;
  /** broker.heartbeat.interval.ms */
  readonly heartbeatMs: number;
  /** broker.session.timeout.ms */
  readonly sessionMs: number;
}

/** The heartbeat timeout, in intervals. After that, sending a new heartbeat is better than waiting. */
const HEARTBEATS_WAITED = 2;
/** How long the response to a change waits for the change to reach the local image. */
const FOLLOW_MS_MAX = 5_000;

/** A client's unmodified request and its sender. */
export interface ForwardedRequest extends Omit<Requester, "clientId"> {
  /** Header and body. */
  readonly bytes: Uint8Array;
}

/** The client on whose behalf a request is sent, as an Envelope describes it. */
export interface Requester {
  readonly clientId: string | null;
  readonly principal: Uint8Array;
  readonly clientAddress: Uint8Array;
}

/**
 * RemoteController: a Kafka protocol client for the active controller in another process. It is the ControllerLink of a
 * member.
 *
 * Owner: the connection to one cluster, which stops it. Errors: everything rejects with KafkaError, with
 * REQUEST_TIMED_OUT when no controller responds.
 */
export class RemoteController {
  readonly #options: RemoteControllerOptions;
  /** Each kind of request has a connection of its own: see ControllerChannel. */
  readonly #life: ControllerChannel;
  readonly #partitions: ControllerChannel;
  readonly #requests: ControllerChannel;
  #registeringSince: MonotonicMs | null = null;
  #brokerEpoch = -1;
  readonly #lifetime: Lifetime;
  #isHeartbeatFailing = false;

  constructor(options: RemoteControllerOptions) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.clock);
    const { settings } = options;
    const channel = (responseMsMax: number, triesLastLeader = false): ControllerChannel =>
      new ControllerChannel({ ...options, responseMsMax, triesLastLeader });
    this.#life = channel(heartbeatTimeoutMs(settings), true);
    this.#partitions = channel(settings.responseMsMax);
    this.#requests = channel(settings.responseMsMax);
  }

  get kraftVersion(): number {
    return this.#options.kraftVersion();
  }

  get brokerEpoch(): number {
    return this.#brokerEpoch;
  }

  /** The versions of an API that both the controller and `own` have; null: none. */
  commonVersions(apiKey: number, own: VersionRange): VersionRange | null {
    const served = this.#life.lastVersions;
    if (served === null) return own;
    const theirs = served.get(apiKey);
    if (theirs === undefined) return null;
    const first = Math.max(own.first, theirs.first);
    const last = Math.min(own.last, theirs.last);
    return first <= last ? { first, last } : null;
  }

  stop(): void {
    this.#lifetime.stop();
    for (const channel of [this.#life, this.#partitions, this.#requests]) channel.stop();
  }

  async registerBroker(registration: BrokerRegistration): Promise<number> {
    const { clock, logger, settings } = this.#options;
    if (this.#lifetime.isStopped) throw new KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, "this broker is stopping");
    const nowMs = clock.monotonicMs();
    const isFirst = this.#registeringSince === null;
    this.#registeringSince ??= nowMs;
    const isLate = nowMs - this.#registeringSince > settings.registrationMsMax;
    const { endpoints: listeners, previousEpoch: previousBrokerEpoch, ...rest } = registration;
    let errorCode: number;
    let reason = "";
    try {
      const response = await this.#life.call(
        { request: brokerRegistrationRequest, response: brokerRegistrationResponse },
        { ...rest, listeners, previousBrokerEpoch },
      );
      errorCode = response.errorCode;
      this.#brokerEpoch = response.brokerEpoch;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      ({ errorCode, message: reason } = error);
    }
    if (errorCode === ErrorCode.NONE) {
      this.#registeringSince = null;
      return this.#brokerEpoch;
    }
    const { features } = registration;
    if (errorCode === ErrorCode.UNSUPPORTED_VERSION) reason = await this.#unsupportedFeature(features);
    const text = explainRegistration(errorCode, registration, reason);
    if (isFirst && errorCode === ErrorCode.DUPLICATE_BROKER_REGISTRATION) {
      logger.info("waiting for the session of the last broker with this node.id to end");
    } else if (isFirst && !this.#lifetime.isStopped)
      logger.warn(`${text}; retrying for ${settings.registrationMsMax / 1_000} s`);
    // After the timeout, use an error code that the member does not retry.
    throw new KafkaError(isLate ? ErrorCode.INVALID_REGISTRATION : (errorCode as ErrorCode), text);
  }

  /** Logs failures, because the member only retries. */
  async heartbeat(heartbeat: Heartbeat): Promise<HeartbeatResponse> {
    try {
      const response = await this.#beat(heartbeat);
      if (this.#isHeartbeatFailing) this.#options.logger.info("heartbeats reach the controller again");
      this.#isHeartbeatFailing = false;
      return response;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      const fields = { reason: error.message };
      if (!this.#isHeartbeatFailing && !this.#lifetime.isStopped) {
        const text = "heartbeats do not reach the controller: other brokers may take over";
        this.#options.logger.warn(text, fields);
      }
      this.#isHeartbeatFailing = true;
      throw error;
    }
  }

  async #beat(heartbeat: Heartbeat): Promise<HeartbeatResponse> {
    const response = await this.#life.call(HEARTBEAT, {
      brokerId: heartbeat.brokerId,
      brokerEpoch: heartbeat.brokerEpoch,
      currentMetadataOffset: heartbeat.metadataOffset,
      wantFence: heartbeat.wantsFence,
      wantShutDown: heartbeat.wantsShutdown,
      impairedReplicas: heartbeat.impairedReplicas ?? [],
      impairedPages: heartbeat.impairedPages ?? 1,
      leaderlessLogs: heartbeat.leaderlessLogs ?? null,
      leaderlessPages: heartbeat.leaderlessPages ?? 1,
      suspects: heartbeat.suspects ?? [],
      ownDelayMs: heartbeat.ownDelayMs ?? -1,
      volume: heartbeat.volume ?? null,
      wallMs: heartbeat.wallMs ?? -1,
      leaseVersion: heartbeat.leases?.version ?? -1,
      leasedTopics: heartbeat.leases?.topicIds ?? [],
      offlineLogDirs: this.#options.offlineDirectories(),
      cordonedLogDirs: this.#options.cordonedDirectories?.() ?? null,
    });
    refuse(response.errorCode, "the controller refused the heartbeat");
    return { ...response, time: clusterTimeOf(response) };
  }

  async alterPartitions(
    brokerId: number,
    brokerEpoch: number,
    proposals: readonly IsrProposal[],
  ): Promise<readonly IsrResponse[]> {
    const topics = Array.from(
      Map.groupBy(proposals, ({ topicId }) => topicId),
      ([topicId, parts]) => ({
        topicId,
        partitions: parts.map(({ newIsr, ...partition }) => ({ ...partition, newIsrWithEpochs: newIsr })),
      }),
    );
    const response = await this.#partitions.call(
      { request: alterPartitionRequest, response: alterPartitionResponse },
      { brokerId, brokerEpoch, topics },
    );
    refuse(response.errorCode, "the ISR change did not reach the controller");
    const responses = new Map(
      response.topics.flatMap(({ partitions, topicId }) =>
        partitions.map((partition) => [`${topicId} ${partition.partitionIndex}`, partition] as const),
      ),
    );
    this.#options.onStale(
      proposals.filter(
        ({ partitionIndex, topicId }) =>
          responses.get(`${topicId} ${partitionIndex}`)?.errorCode === ErrorCode.INVALID_UPDATE_VERSION,
      ),
    );
    return proposals.map(({ partitionIndex, topicId }) => {
      const partition = responses.get(`${topicId} ${partitionIndex}`);
      const errorCode = (partition?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR) as ErrorCode;
      if (partition === undefined || errorCode !== ErrorCode.NONE) return { errorCode, partition: null };
      const { isr, leaderEpoch, leaderId: leader, partitionEpoch } = partition;
      const state = { isr, leader, leaderEpoch: leaderEpoch as LeaderEpoch, partitionEpoch };
      return { errorCode, partition: state };
    });
  }

  /** Assigns the replicas to directory `id`. Replicas that no longer exist are ignored. */
  async assignDirectory(id: Uuid, replicas: readonly ReplicaPlace[]): Promise<void> {
    const topics = Array.from(
      Map.groupBy(replicas, ({ topicId }) => topicId),
      ([topicId, partitions]) => ({ topicId, partitions }),
    );
    const response = await this.#partitions.call(ASSIGN_DIRECTORIES, {
      brokerId: this.#options.nodeId,
      brokerEpoch: this.#brokerEpoch,
      directories: [{ id, topics }],
    });
    refuse(response.errorCode, "the controller refused the log directory assignment");
  }

  async allocateProducerIds(): Promise<ProducerIdBlock> {
    const response = await this.#partitions.call(
      { request: allocateProducerIdsRequest, response: allocateProducerIdsResponse },
      { brokerId: this.#options.nodeId, brokerEpoch: this.#brokerEpoch },
    );
    refuse(response.errorCode, "the controller allocated no producer ids");
    return { first: response.producerIdStart, end: response.producerIdStart + response.producerIdLen };
  }

  /** As in Kafka, this broker's defaults replace -1 in a request. */
  async createTopics(
    requests: readonly TopicRequest[],
    config: BrokerConfig,
    { validateOnly }: Validation,
    requester?: Requester,
  ): Promise<readonly CreatedTopic[]> {
    const topics = requests.map((topic) =>
      topic.assignments.length > 0
        ? topic
        : {
            ...topic,
            numPartitions: topic.numPartitions === -1 ? config.number("num.partitions") : topic.numPartitions,
            replicationFactor:
              topic.replicationFactor === -1 ? config.number("default.replication.factor") : topic.replicationFactor,
          },
    );
    const { responseMsMax: timeoutMs } = this.#options.settings;
    const wanted = { topics, timeoutMs, validateOnly };
    const response =
      requester === undefined
        ? await this.#requests.call({ request: createTopicsRequest, response: createTopicsResponse }, wanted)
        : await this.#createAs(requester, wanted);
    const created = response.topics.map((topic): CreatedTopic => ({
      ...topic,
      errorCode: topic.errorCode as ErrorCode,
      configs: [],
    }));
    if (!validateOnly) await this.#followed(created);
    return created;
  }

  async #createAs(requester: Requester, wanted: InputOf<typeof createTopicsRequest>) {
    const api = findApi(createTopicsRequest.apiKey)!;
    const version = ENVELOPED_CREATE_VERSION;
    const { clientId } = requester;
    const header = { requestApiKey: api.key, requestApiVersion: version, correlationId: 0, clientId };
    const bytes = Buffer.concat([
      encode(requestHeader, requestHeaderVersion(api, version), header),
      encode(createTopicsRequest, version, wanted),
    ]);
    const response = await this.forward({ ...requester, bytes });
    const reader = new Reader(response, 0, response.length, REQUEST_HEAP_BYTES_MAX);
    decodeFrom(responseHeader, responseHeaderVersion(api, version), reader);
    return decode(createTopicsResponse, version, response, reader.at, response.length);
  }

  /** Waits for the topics to reach the local image, where the client expects to find them. */
  async #followed(created: readonly CreatedTopic[]): Promise<void> {
    const names = created
      .filter(({ errorCode }) => errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS)
      .map(({ name }) => name);
    await this.#soon((image) => names.every((name) => image.topic(name) !== undefined));
  }

  /** Finds the unsupported feature in the metadata, because the controller's rejection does not name it. */
  async #unsupportedFeature(known: readonly FeatureRange[]): Promise<string> {
    let features: MetadataImage["features"] = new Map();
    await this.#soon((image) => {
      ({ features } = image);
      return features.size > 0;
    });
    return unsupportedFeature(features, known);
  }

  /** Resolves when the local image satisfies `isWanted`, or after FOLLOW_MS_MAX. */
  async #soon(isWanted: (image: MetadataImage) => boolean): Promise<void> {
    await this.#lifetime.within(FOLLOW_MS_MAX, this.#options.until(isWanted));
  }

  /** Sends a request on this broker's own behalf. */
  call<Q extends Fields, S extends Fields>(call: Call<Q, S>, value: InputOfFields<Q>): Promise<ValueOfFields<S>> {
    return this.#requests.call(call, value);
  }

  /** Resolves to the response's header and body. */
  async forward({ bytes, clientAddress, principal }: ForwardedRequest): Promise<Uint8Array> {
    const response = await this.#requests.call(
      { request: envelopeRequest, response: envelopeResponse },
      { requestData: bytes, requestPrincipal: principal, clientHostAddress: clientAddress },
    );
    refuse(response.errorCode, "the controller refused the request");
    return response.responseData ?? new Uint8Array();
  }
}

/** Every KRaft controller supports this version, and rejects requests in it that exceed a quota. */
const ENVELOPED_CREATE_VERSION = 7;
const ASSIGN_DIRECTORIES = { request: assignReplicasToDirsRequest, response: assignReplicasToDirsResponse };
const HEARTBEAT = { request: brokerHeartbeatRequest, response: brokerHeartbeatResponse };

/** Short enough that a lost heartbeat and its retry on a new connection both fit into the session. */
function heartbeatTimeoutMs({ heartbeatMs, sessionMs }: RemoteControllerSettings): number {
  return Math.min(heartbeatMs * HEARTBEATS_WAITED, Math.max(sessionMs - heartbeatMs, heartbeatMs) / 2);
}

function refuse(errorCode: number, text: string): void {
  if (errorCode === ErrorCode.NONE) return;
  throw new KafkaError(errorCode as ErrorCode, `${text} (${errorName(errorCode as ErrorCode)})`);
}

/** Describes the first cluster feature whose level the broker does not support. */
export function unsupportedFeature(features: ReadonlyMap<string, number>, known: readonly FeatureRange[]): string {
  for (const [name, level] of features) {
    const range = known.find((each) => each.name === name);
    const min = range?.minSupportedVersion ?? 0;
    const max = range?.maxSupportedVersion ?? 0;
    if (level < min || level > max) return `${name} ${level}, where this release knows ${min} to ${max}`;
  }
  return "features that this release does not know";
}

function explainRegistration(errorCode: number, { brokerId, clusterId }: BrokerRegistration, reason: string): string {
  switch (errorCode) {
    case ErrorCode.DUPLICATE_BROKER_REGISTRATION:
      return `node.id ${brokerId} is in use: stop the broker that has it, or choose another`;
    case ErrorCode.INCONSISTENT_CLUSTER_ID:
      return `the controllers belong to another cluster than the data directory, which is of ${clusterId}`;
    case ErrorCode.UNSUPPORTED_VERSION:
      return `the cluster has ${reason}: use a release that supports it, or change it with kafka-features`;
    case ErrorCode.INVALID_REGISTRATION:
      return `the controller refuses this broker: a data directory that was copied from another one, perhaps`;
    case ErrorCode.REQUEST_TIMED_OUT:
      return reason;
    default:
      return `the controller does not register this broker (${errorName(errorCode as ErrorCode)})`;
  }
}
