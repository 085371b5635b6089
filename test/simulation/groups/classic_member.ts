/** A member of a classic group with eager rebalancing. */
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../engine/core/wire/api/11_join_group.ts";
import { heartbeatRequest, heartbeatResponse } from "../../../engine/core/wire/api/12_heartbeat.ts";
import { leaveGroupRequest, leaveGroupResponse } from "../../../engine/core/wire/api/13_leave_group.ts";
import { syncGroupRequest, syncGroupResponse } from "../../../engine/core/wire/api/14_sync_group.ts";
import { decode, encode } from "../../../engine/core/wire/codec.ts";
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../../engine/core/wire/records/consumer_protocol.ts";
import { TOPIC } from "../actors/actors.ts";
import { REBALANCED } from "./coordinator_client.ts";
import type { CoordinatorClient } from "./coordinator_client.ts";
import { SESSION_MS } from "./member.ts";
import type { Assignment, Member } from "./member.ts";

const JOIN = { request: joinGroupRequest, response: joinGroupResponse } as const;
const HEARTBEAT = { request: heartbeatRequest, response: heartbeatResponse } as const;
const LEAVE = { request: leaveGroupRequest, response: leaveGroupResponse } as const;
const SYNC = { request: syncGroupRequest, response: syncGroupResponse } as const;
/** Precedes a subscription and an assignment. */
const VERSION_0 = new Uint8Array(2);
const SUBSCRIPTION = Buffer.concat([VERSION_0, encode(consumerProtocolSubscription, 0, { topics: [TOPIC] })]);
const PROTOCOL = { protocolType: "consumer", protocolName: "rotating" } as const;

export class ClassicMember implements Member {
  readonly #coordinator: CoordinatorClient;
  readonly #partitions: readonly number[];
  #memberId = "";
  #assignment: Assignment | null = null;

  constructor(coordinator: CoordinatorClient, partitions: readonly number[]) {
    this.#coordinator = coordinator;
    this.#partitions = partitions;
  }

  async poll(): Promise<Assignment | null> {
    if (this.#assignment === null || !(await this.#heartbeat(this.#assignment))) this.#assignment = await this.#join();
    return this.#assignment;
  }

  async leave(): Promise<void> {
    const { caller, groupId } = this.#coordinator;
    const body = { groupId, members: [{ memberId: this.#memberId }] };
    await this.#coordinator.request(REBALANCED, (host) => caller.ask(host, LEAVE, body));
  }

  async #heartbeat({ epoch: generationId, memberId }: Assignment): Promise<boolean> {
    const { caller, groupId } = this.#coordinator;
    const body = { groupId, generationId, memberId };
    return (
      (await this.#coordinator.request(REBALANCED, (host) => caller.ask(host, HEARTBEAT, body))).errorCode ===
      ErrorCode.NONE
    );
  }

  async #join(): Promise<Assignment | null> {
    const { caller, groupId } = this.#coordinator;
    const body = {
      groupId,
      memberId: this.#memberId,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: SESSION_MS,
      protocolType: PROTOCOL.protocolType,
      protocols: [{ name: PROTOCOL.protocolName, metadata: SUBSCRIPTION }],
    };
    const joined = await this.#coordinator.request([...REBALANCED, ErrorCode.MEMBER_ID_REQUIRED], (host) =>
      caller.ask(host, JOIN, body),
    );
    if (joined.errorCode === ErrorCode.NONE)
      return this.#sync(
        joined.generationId,
        joined.members.map(({ memberId }) => memberId),
      );
    if (joined.errorCode === ErrorCode.MEMBER_ID_REQUIRED) this.#memberId = joined.memberId;
    if (joined.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#memberId = "";
    return null;
  }

  /** Only the leader knows `members`. It moves every partition in each generation, so a stale assignment conflicts. */
  async #sync(generationId: number, members: readonly string[]): Promise<Assignment | null> {
    const { caller, groupId } = this.#coordinator;
    const assignments = members.toSorted().map((memberId, index) => {
      const partitions = this.#partitions.filter((partition) => (partition + generationId) % members.length === index);
      const encoded = encode(consumerProtocolAssignment, 0, { assignedPartitions: [{ topic: TOPIC, partitions }] });
      return { memberId, assignment: Buffer.concat([VERSION_0, encoded]) };
    });
    const body = { ...PROTOCOL, groupId, generationId, memberId: this.#memberId, assignments };
    const { assignment, errorCode } = await this.#coordinator.request(REBALANCED, (host) =>
      caller.ask(host, SYNC, body),
    );
    // Like the Java client, a member that gets no assignment at all joins again.
    if (errorCode !== ErrorCode.NONE || assignment.length === 0) return null;
    const { assignedPartitions } = decode(consumerProtocolAssignment, 0, assignment, VERSION_0.length);
    return { memberId: this.#memberId, epoch: generationId, partitions: assignedPartitions[0]!.partitions };
  }
}
