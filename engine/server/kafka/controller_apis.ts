import type { Uuid } from "../../core/base/uuid.ts";
import type { NodeServices, ServedApi } from "./call.ts";
import { sharedApi } from "./call.ts";
import type { IsrProposal } from "../../cluster/controller/alter_partition.ts";
import type { ControllerImage } from "../../cluster/metadata/image.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { alterPartitionRequest, alterPartitionResponse } from "../../core/wire/api/56_alter_partition.ts";
import { describeClusterRequest, describeClusterResponse } from "../../core/wire/api/60_describe_cluster.ts";
import { brokerRegistrationRequest, brokerRegistrationResponse } from "../../core/wire/api/62_broker_registration.ts";
import { brokerHeartbeatRequest, brokerHeartbeatResponse } from "../../core/wire/api/63_broker_heartbeat.ts";
import {
  allocateProducerIdsRequest,
  allocateProducerIdsResponse,
} from "../../core/wire/api/67_allocate_producer_ids.ts";
import {
  controllerRegistrationRequest,
  controllerRegistrationResponse,
} from "../../core/wire/api/70_controller_registration.ts";
import {
  assignReplicasToDirsRequest,
  assignReplicasToDirsResponse,
} from "../../core/wire/api/73_assign_replicas_to_dirs.ts";
import { findApi } from "../../core/wire/apis.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import type { BrokerHolders } from "../../cluster/member/broker_holders.ts";
import { clusterTimeFields } from "../../cluster/controller/clock_reports.ts";
import type { ControllerRole } from "../../cluster/member/controller_role.ts";
import type { DeathWatch } from "../../cluster/member/death_watch.ts";

/** A controller as advertised to clients of the controller listener. */
export interface AdvertisedController {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

export interface ControllerApisOptions {
  readonly role: ControllerRole;
  readonly watch: DeathWatch;
  readonly holders: BrokerHolders;
  readonly clusterId: string;
  readonly controllers: () => readonly AdvertisedController[];
  /** Returns -1 if there is no leader. */
  readonly leaderId: () => number;
}

const EPOCHS_SINCE_VERSION = 3;
const CONTROLLERS = 2;

/** The APIs that the active controller serves to brokers and other controllers (KIP-631). */
export function controllerApis(options: ControllerApisOptions): ServedApi<NodeServices>[] {
  const { clusterId, controllers, holders, leaderId, role, watch } = options;
  return [
    sharedApi(
      findApi(brokerRegistrationRequest.apiKey),
      brokerRegistrationRequest,
      brokerRegistrationResponse,
      ({ listeners, previousBrokerEpoch, ...registration }) =>
        orCode(async () => {
          const requested = { ...registration, endpoints: listeners, previousEpoch: previousBrokerEpoch };
          return { errorCode: ErrorCode.NONE, brokerEpoch: await holders.register(requested) };
        }),
    ),
    sharedApi(
      findApi(brokerHeartbeatRequest.apiKey),
      brokerHeartbeatRequest,
      brokerHeartbeatResponse,
      (request, { caller }) => {
        holders.heard(request.brokerId, request.brokerEpoch, caller);
        caller.onceClosed("broker session", () => {
          holders.closed(request.brokerId, caller);
          void watch.suspect(request.brokerId);
        });
        return orCode(async () => ({ errorCode: ErrorCode.NONE, ...(await heartbeat(role, request)) }), {
          shouldShutDown: false,
        });
      },
    ),
    sharedApi(
      findApi(alterPartitionRequest.apiKey),
      alterPartitionRequest,
      alterPartitionResponse,
      (request, { version }) => orCode(() => alterPartitions(role, request, version), { topics: [] }),
    ),
    sharedApi(
      findApi(allocateProducerIdsRequest.apiKey),
      allocateProducerIdsRequest,
      allocateProducerIdsResponse,
      ({ brokerEpoch, brokerId }) =>
        orCode(
          async () => {
            const { end, first } = await role.require().allocateProducerIds(brokerId, brokerEpoch);
            return { errorCode: ErrorCode.NONE, producerIdStart: first, producerIdLen: end - first };
          },
          { producerIdStart: 0, producerIdLen: 0 },
        ),
    ),
    sharedApi(
      findApi(assignReplicasToDirsRequest.apiKey),
      assignReplicasToDirsRequest,
      assignReplicasToDirsResponse,
      (request) => orCode(() => assignDirectories(role, request), { directories: [] }),
    ),
    sharedApi(
      findApi(controllerRegistrationRequest.apiKey),
      controllerRegistrationRequest,
      controllerRegistrationResponse,
      ({ controllerId: id, features, incarnationId, listeners: endpoints, zkMigrationReady }) =>
        orCode(
          async () => {
            const controller: ControllerImage = { id, features, incarnationId, endpoints, zkMigrationReady };
            await role.require().registerController(controller);
            return { errorCode: ErrorCode.NONE, errorMessage: null };
          },
          { errorMessage: null },
        ),
    ),
    sharedApi(
      findApi(describeClusterRequest.apiKey),
      describeClusterRequest,
      describeClusterResponse,
      ({ endpointType }, { version }) => {
        if (endpointType === CONTROLLERS) {
          const brokers = controllers().map(({ host, id, port }) => ({ brokerId: id, host, port, rack: null }));
          const errorCode = ErrorCode.NONE;
          return { errorCode, endpointType, clusterId, controllerId: leaderId(), brokers };
        }
        const errorCode = ErrorCode.MISMATCHED_ENDPOINT_TYPE;
        const errorMessage = "This is a controller: ask it for controllers, and a broker for brokers";
        const type = version > 0 ? { endpointType: CONTROLLERS } : {};
        return { errorCode, errorMessage, ...type, clusterId: "", brokers: [] };
      },
    ),
  ];
}

/** Converts a KafkaError into a response with its code and the required fields in `rest`. */
async function orCode<Response extends { readonly errorCode: ErrorCode }, Rest extends object>(
  respond: () => Promise<Response>,
  rest?: Rest,
): Promise<Response | (Rest & { readonly errorCode: ErrorCode })> {
  try {
    return await respond();
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return { ...rest!, errorCode: error.errorCode };
  }
}

async function heartbeat(role: ControllerRole, request: ValueOf<typeof brokerHeartbeatRequest>) {
  const { brokerEpoch, brokerId, currentMetadataOffset, offlineLogDirs, wantFence, wantShutDown } = request;
  const { time, ...response } = await role
    .require()
    .heartbeat({
      brokerId,
      brokerEpoch,
      metadataOffset: currentMetadataOffset as Offset,
      wantsFence: wantFence,
      wantsShutdown: wantShutDown,
      failedDirectories: offlineLogDirs,
      cordonedDirectories: request.cordonedLogDirs,
      impairedReplicas: request.impairedReplicas,
      impairedPages: request.impairedPages,
      leaderlessLogs: request.leaderlessLogs,
      leaderlessPages: request.leaderlessPages,
      suspects: request.suspects,
      ownDelayMs: request.ownDelayMs < 0 ? null : request.ownDelayMs,
      volume: request.volume,
      leases: request.leaseVersion < 0 ? null : { version: request.leaseVersion, topicIds: request.leasedTopics },
      wallMs: request.wallMs < 0 ? null : request.wallMs,
    });
  return { ...response, ...clusterTimeFields(time) };
}

async function alterPartitions(
  role: ControllerRole,
  { brokerEpoch, brokerId, topics }: ValueOf<typeof alterPartitionRequest>,
  version: number,
) {
  const proposals = topics.flatMap(({ partitions, topicId }) =>
    partitions.map((partition): IsrProposal => ({
      ...partition,
      topicId,
      newIsr:
        version >= EPOCHS_SINCE_VERSION
          ? partition.newIsrWithEpochs
          : partition.newIsr.map((id) => ({ brokerId: id, brokerEpoch: -1 })),
    })),
  );
  const responses = await role.require().alterPartitions(brokerId, brokerEpoch, proposals);
  let next = 0;
  return {
    errorCode: ErrorCode.NONE,
    topics: topics.map(({ partitions, topicId }) => ({
      topicId,
      partitions: partitions.map(({ leaderRecoveryState, partitionIndex }) => {
        const { errorCode, partition } = responses[next++]!;
        return {
          partitionIndex,
          errorCode,
          leaderId: partition?.leader ?? 0,
          leaderEpoch: partition?.leaderEpoch ?? 0,
          isr: partition?.isr ?? [],
          leaderRecoveryState,
          partitionEpoch: partition?.partitionEpoch ?? 0,
        };
      }),
    })),
  };
}

async function assignDirectories(
  role: ControllerRole,
  { brokerEpoch, brokerId, directories }: ValueOf<typeof assignReplicasToDirsRequest>,
) {
  const replicas = directories.flatMap(({ id: directoryId, topics }) =>
    topics.flatMap(({ partitions, topicId }) =>
      partitions.map(({ partitionIndex }) => ({ directoryId, partitionIndex, topicId })),
    ),
  );
  const errorCodes = await role.require().assignDirectories(brokerId, brokerEpoch, replicas);
  let next = 0;
  return {
    errorCode: ErrorCode.NONE,
    directories: directories.map(({ id, topics }): AssignedDirectory => ({
      id,
      topics: topics.map(({ partitions, topicId }) => ({
        topicId,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCodes[next++]! })),
      })),
    })),
  };
}

interface AssignedDirectory {
  readonly id: Uuid;
  readonly topics: readonly {
    readonly topicId: Uuid;
    readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: ErrorCode }[];
  }[];
}
