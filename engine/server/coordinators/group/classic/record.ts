import { assert } from "../../../../core/base/assert.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import { groupMetadataKey, groupMetadataValue } from "../../../../core/wire/records/group_records.ts";
import { groupRecord } from "../group_records.ts";
import { countsOf, metadataOf, subscribedTopicsOf } from "./protocols.ts";
import { emptyState } from "./state.ts";
import type { ClassicMember, ClassicState, ClassicValue } from "./state.ts";

/** What Kafka 4.3 writes: instance ids, and no tags. */
const VALUE_VERSION = 3;
/** In records older than version 1: the session timeout served for both. */
const NO_REBALANCE_TIMEOUT = -1;

/** How the group is stored. `assignments`: what each member is to have; it has none where it is missing. */
export function valueOf(
  state: ClassicState,
  assignmentOf: (member: ClassicMember) => Uint8Array,
): ClassicValue {
  const { protocolName } = state;
  return {
    protocolType: state.protocolType ?? "",
    generation: state.generation,
    protocol: protocolName,
    leader: state.leaderId,
    currentStateTimestamp: state.changedAtMs,
    members: [...state.members.values()].map((member) => {
      const subscription = protocolName === null ? null : metadataOf(member, protocolName);
      assert(subscription !== null, "a member stored without its protocol", member.memberId);
      return {
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeout: member.rebalanceTimeoutMs,
        sessionTimeout: member.sessionTimeoutMs,
        subscription,
        assignment: assignmentOf(member),
      };
    }),
  };
}

/** The group as it is after a restart: Stable with all its members, or Empty. Keeps nothing of `value`. */
export function stateFrom(groupId: string, value: ClassicValue): ClassicState {
  const { protocolType } = value;
  // Members always come with a protocol; should a record have lost its name, they still have the same one.
  const protocolName = value.members.length === 0 ? value.protocol : (value.protocol ?? "");
  const members = new Map<string, ClassicMember>();
  const statics = new Map<string, string>();
  for (const member of value.members) {
    const { memberId, groupInstanceId, sessionTimeout, rebalanceTimeout } = member;
    members.set(memberId, {
      memberId,
      groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: rebalanceTimeout === NO_REBALANCE_TIMEOUT ? sessionTimeout : rebalanceTimeout,
      sessionTimeoutMs: sessionTimeout,
      protocols: [{ name: protocolName ?? "", metadata: member.subscription.slice() }],
      assignment: member.assignment.slice(),
      joinTicket: null,
      syncTicket: null,
      isNew: false,
    });
    if (groupInstanceId !== null) statics.set(groupInstanceId, memberId);
  }
  const type = protocolType === "" ? null : protocolType;
  const leaderIsThere = value.leader !== null && members.has(value.leader);
  return {
    ...emptyState(groupId, value.currentStateTimestamp),
    protocolCounts: countsOf(members),
    phase: members.size === 0 ? "Empty" : "Stable",
    generation: value.generation,
    protocolType: type,
    protocolName,
    leaderId: leaderIsThere ? value.leader : (members.keys().next().value ?? null),
    members,
    statics,
    subscribedTopics: subscribedTopicsOf(type, protocolName, members),
  };
}

export function classicRecord(groupId: string, value: ClassicValue | null): StateRecord {
  return groupRecord(groupMetadataKey, { group: groupId }, groupMetadataValue, value, VALUE_VERSION);
}
