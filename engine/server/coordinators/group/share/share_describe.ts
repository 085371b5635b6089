import type { Uuid } from "../../../../core/base/uuid.ts";
import { listPartitions } from "../consumer/partitions.ts";
import type { Topics } from "../consumer/topics.ts";
import type { ShareGroup } from "./share_group.ts";

/** What ShareGroupDescribe tells, in its field names. */
export interface ShareDescription {
  readonly groupId: string;
  readonly groupState: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly assignorName: string;
  readonly members: readonly ShareMemberDescription[];
}

interface ShareMemberDescription {
  readonly memberId: string;
  readonly rackId: string | null;
  readonly memberEpoch: number;
  readonly clientId: string;
  readonly clientHost: string;
  readonly subscribedTopicNames: string[];
  readonly assignment: { topicPartitions: { topicId: Uuid; topicName: string; partitions: number[] }[] };
}

const ASSIGNOR = "simple";

export function describeShareGroup(group: ShareGroup, topics: Topics): ShareDescription {
  return {
    groupId: group.groupId,
    groupState: group.stateName,
    groupEpoch: group.epoch,
    assignmentEpoch: group.targetEpoch,
    assignorName: ASSIGNOR,
    members: [...group.members.values()].map((member) => ({
      memberId: member.memberId,
      rackId: member.rackId,
      memberEpoch: member.epoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.topicNames],
      assignment: {
        topicPartitions: listPartitions(member.assigned).flatMap(({ partitions, topicId }) => {
          const topic = topics.topicById(topicId);
          return topic === undefined ? [] : [{ topicId, topicName: topic.name, partitions: [...partitions] }];
        }),
      },
    })),
  };
}
