/** A queue's requests to the broker that has its share group. */
import type { Client } from "../../../cluster/client/client.ts";
import { GROUP_KEY, refuseError } from "../../../cluster/client/coordinators.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { stateTopicOf } from "../../../core/model/queue_names.ts";
import { describeQueueRequest, describeQueueResponse } from "../../../core/wire/api/1007_describe_queue.ts";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../core/wire/api/76_share_group_heartbeat.ts";
import type { InputOf, ValueOf } from "../../../core/wire/schema.ts";
import type { Stop } from "../../../io/async/wait.ts";
import { JOIN_EPOCH, LEAVE_EPOCH } from "../../../server/coordinators/group/consumer/member.ts";
import type { Counted } from "../../../server/kafka/job_counter.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import { CoordinatorRoute, TopicRoutes } from "../../../tools/client/routes.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import { requireServed } from "../remote/link.ts";
import type { Link } from "../remote/link.ts";
import { findTopic } from "../remote/topic_requests.ts";
import type { QueueTopics } from "./queue_topics.ts";

type Described = ValueOf<typeof describeQueueResponse>;

const LEAVE_MS_MAX = 1_000;

export class ShareLink {
  readonly link: Link;
  readonly routes: TopicRoutes;
  readonly #coordinator: CoordinatorRoute;

  private constructor(link: Link, routes: TopicRoutes) {
    this.link = link;
    this.routes = routes;
    this.#coordinator = new CoordinatorRoute(link.cluster, GROUP_KEY, this.groupId);
  }

  static async open({ jobs, session }: QueueTopics): Promise<ShareLink> {
    const link = await session.backend.link();
    const requireTopic = (): unknown => jobs.stored.refreshOffsets(jobs.all);
    return new ShareLink(link, await routesOf(link, jobs.name, jobs.stored.id, requireTopic));
  }

  get groupId(): string {
    return this.routes.place.name;
  }

  async stateRoute(topics: QueueTopics, signal: AbortSignal | undefined): Promise<PartitionRoute> {
    return (await routesOf(this.link, stateTopicOf(topics.name), null, () => topics.stateEnd(signal))).partitions[0]!;
  }

  progress(route: PartitionRoute): Promise<Described> {
    return this.link.operations.run((operation) => operation.retry(() => describe(operation, route, {})));
  }

  /** It includes the records below `endOffset`, and may take longer than the connection's timeout. */
  count(route: PartitionRoute, count: Counted, endOffset: number, stop?: Stop): Promise<Described> {
    const poll = async (operation: Operation): Promise<Described> => {
      for (let ticket = 0; ; operation.progressed()) {
        const response = await describe(operation, route, { count, endOffset, ticket });
        ticket = response.ticket;
        if (ticket === 0) return response;
      }
    };
    return this.link.operations.run((operation) => operation.retry(() => poll(operation)), stop);
  }

  /** A member that the coordinator has forgotten joins again. */
  heartbeat(memberId: string, memberEpoch: number, stop?: Stop): Promise<ValueOf<typeof shareGroupHeartbeatResponse>> {
    const { groupId } = this;
    const send = async (client: Client, epoch: number): Promise<ValueOf<typeof shareGroupHeartbeatResponse>> => {
      const call = { request: shareGroupHeartbeatRequest, response: shareGroupHeartbeatResponse };
      const subscribedTopicNames = epoch === JOIN_EPOCH ? [groupId] : null;
      const response = await client.call(call, { groupId, memberId, memberEpoch: epoch, subscribedTopicNames });
      if (epoch > JOIN_EPOCH && FORGOTTEN.includes(response.errorCode)) return send(client, JOIN_EPOCH);
      refuseError(response.errorCode, `share group ${groupId}`, response.errorMessage);
      return response;
    };
    return this.link.operations.run(
      (operation) =>
        operation.retry(() =>
          operation.call(this.#coordinator, "queue members", (client) => send(client, memberEpoch)),
        ),
      stop,
      memberEpoch === LEAVE_EPOCH ? LEAVE_MS_MAX : undefined,
    );
  }
}

/** One broker may not have heard of a new topic yet. `requireTopic` fails if the topic has been deleted. */
function routesOf(link: Link, name: string, id: string | null, requireTopic: () => unknown): Promise<TopicRoutes> {
  return link.operations.run(async (operation) => {
    for (;;) {
      const found = await findTopic(link, operation, name);
      if (found !== null && found.id === (id ?? found.id))
        return new TopicRoutes(link.cluster, link.machine.clock, found);
      await operation.during(Promise.resolve(requireTopic()));
      await operation.pause(new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `no broker knows ${name}`));
    }
  });
}

function describe(
  operation: Operation,
  route: PartitionRoute,
  fields: Partial<InputOf<typeof describeQueueRequest>>,
): Promise<Described> {
  return operation.call(route, "queues", async (client) => {
    requireServed(client, describeQueueRequest, "queue");
    const call = { request: describeQueueRequest, response: describeQueueResponse };
    const response = await client.call(call, { topicId: route.topic.place.id, partition: route.index, ...fields });
    refuseError(response.errorCode, route.name, response.errorMessage);
    return response;
  });
}

const FORGOTTEN: readonly number[] = [
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.GROUP_ID_NOT_FOUND,
];
