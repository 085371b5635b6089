/** A member of a group with the consumer protocol (KIP-848). */
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import { TOPIC } from "../actors/actors.ts";
import { REBALANCED } from "./coordinator_client.ts";
import type { CoordinatorClient } from "./coordinator_client.ts";
import { SESSION_MS } from "./member.ts";
import type { Assignment, Member } from "./member.ts";

const HEARTBEAT = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse } as const;
const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;

export class ConsumerMember implements Member {
  readonly #coordinator: CoordinatorClient;
  readonly #memberId: string;
  #epoch = JOIN_EPOCH;
  #owned: readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[] = [];
  /** As in the Java client, a heartbeat has all fields only at a join and after a failure. */
  #sendsAllFields = true;
  #hasNewAssignment = false;

  constructor(coordinator: CoordinatorClient, memberId: string) {
    this.#coordinator = coordinator;
    this.#memberId = memberId;
  }

  async poll(): Promise<Assignment | null> {
    const { caller, groupId } = this.#coordinator;
    const { assignment, errorCode, memberEpoch } = await this.#coordinator.request(REBALANCED, (host) => {
      const body = {
        groupId,
        memberId: this.#memberId,
        memberEpoch: this.#epoch,
        topicPartitions: this.#sendsAllFields || this.#hasNewAssignment ? this.#owned : null,
        ...(this.#sendsAllFields && { rebalanceTimeoutMs: SESSION_MS, subscribedTopicNames: [TOPIC] }),
      };
      this.#sendsAllFields = true;
      return caller.ask(host, HEARTBEAT, body);
    });
    if (errorCode !== ErrorCode.NONE) {
      this.#epoch = JOIN_EPOCH;
      this.#owned = [];
      return null;
    }
    this.#sendsAllFields = false;
    this.#hasNewAssignment = assignment !== null;
    this.#epoch = memberEpoch;
    this.#owned = assignment?.topicPartitions ?? this.#owned;
    return {
      memberId: this.#memberId,
      epoch: memberEpoch,
      partitions: this.#owned.flatMap(({ partitions }) => partitions),
    };
  }

  async leave(): Promise<void> {
    const { caller, groupId } = this.#coordinator;
    const body = { groupId, memberId: this.#memberId, memberEpoch: LEAVE_EPOCH };
    await this.#coordinator.request(REBALANCED, (host) => caller.ask(host, HEARTBEAT, body));
  }
}
