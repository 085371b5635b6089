/** A queue's requests to the broker that has its share group. */
import type { Client } from "../../../cluster/client/client.ts";
import { GROUP_KEY, refuseError } from "../../../cluster/client/coordinators.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { describeQueueRequest, describeQueueResponse } from "../../../core/wire/api/1007_describe_queue.ts";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../core/wire/api/76_share_group_heartbeat.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Stop } from "../../../io/async/wait.ts";
import { JOIN_EPOCH, LEAVE_EPOCH } from "../../../server/coordinators/group/consumer/member.ts";
import { CoordinatorRoute, TopicRoutes } from "../../../tools/client/routes.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import { requireServed } from "../remote/link.ts";
import type { Link } from "../remote/link.ts";
import { findTopic } from "../remote/topic_requests.ts";
import type { QueueTopics } from "./queue_topics.ts";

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
    // One broker may not have heard of a new topic yet.
    const place = await link.operations.run(async (operation) => {
      for (;;) {
        const found = await findTopic(link, operation, jobs.name);
        if (found?.id === jobs.stored.id) return found;
        await operation.during(Promise.resolve(jobs.stored.refreshOffsets(jobs.all)));
        await operation.pause(new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `no broker knows ${jobs.name}`));
      }
    });
    return new ShareLink(link, new TopicRoutes(link.cluster, link.machine.clock, place));
  }

  get groupId(): string {
    return this.routes.place.name;
  }

  progress(route: PartitionRoute, stop?: Stop): Promise<ValueOf<typeof describeQueueResponse>> {
    const send = async (client: Client): Promise<ValueOf<typeof describeQueueResponse>> => {
      requireServed(client, describeQueueRequest, "queue");
      const call = { request: describeQueueRequest, response: describeQueueResponse };
      const response = await client.call(call, { topicId: route.topic.place.id, partition: route.index });
      refuseError(response.errorCode, route.name, response.errorMessage);
      return response;
    };
    return this.link.operations.run((operation) => operation.retry(() => operation.call(route, "queues", send)), stop);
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

const FORGOTTEN: readonly number[] = [
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.GROUP_ID_NOT_FOUND,
];
