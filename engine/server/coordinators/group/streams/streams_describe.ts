import { STICKY_ASSIGNOR } from "../../../../core/config/assignor_names.ts";
import type { Topics } from "../consumer/topics.ts";
import { configuredTopology } from "./configure.ts";
import type { StreamsGroup } from "./streams_group.ts";
import type { StreamsMember } from "./streams_member.ts";
import { keyValues } from "./streams_records.ts";
import type { TaskOffsets } from "./task_offsets.ts";
import { listTasks } from "./tasks.ts";
import type { OwnedTasks, TasksByKind } from "./tasks.ts";
import type { Subtopology } from "./topology.ts";

export type StreamsDescription = ReturnType<typeof describeStreamsGroup>;

/** Describes the group with the field names of the StreamsGroupDescribe response. */
export function describeStreamsGroup(
  group: StreamsGroup,
  topics: Topics,
  offsetsOf: (memberId: string) => TaskOffsets,
) {
  const { epoch, groupId, members, stateName, targetEpoch } = group;
  return {
    groupId,
    groupState: stateName,
    groupEpoch: epoch,
    assignmentEpoch: targetEpoch,
    assignorName: STICKY_ASSIGNOR,
    topology: describeTopology(group, topics),
    members: [...members.values()].map((member) =>
      describeMember(member, group.targetOf(member.memberId), offsetsOf(member.memberId)),
    ),
  };
}

/** Includes the derived partition counts once all topics exist. */
function describeTopology({ topology }: StreamsGroup, topics: Topics) {
  if (topology === null) return null;
  const { problem, subtopologies } = configuredTopology(topology, topics);
  const described = problem === null ? [...subtopologies.values()] : topology.subtopologies;
  const ordered = [...described].sort((one, other) => (one.subtopologyId < other.subtopologyId ? -1 : 1));
  return { epoch: topology.epoch, subtopologies: ordered.map(describeSubtopology) };
}

function describeSubtopology(subtopology: Subtopology) {
  const { repartitionSinkTopics, repartitionSourceTopics, sourceTopics, stateChangelogTopics } = subtopology;
  return {
    subtopologyId: subtopology.subtopologyId,
    sourceTopics: [...sourceTopics].sort(),
    repartitionSinkTopics: [...repartitionSinkTopics].sort(),
    repartitionSourceTopics: byName(repartitionSourceTopics),
    stateChangelogTopics: byName(stateChangelogTopics),
  };
}

function byName<Topic extends { readonly name: string }>(topics: readonly Topic[]): Topic[] {
  return [...topics].sort((one, other) => (one.name < other.name ? -1 : 1));
}

function describeMember(member: StreamsMember, target: TasksByKind, offsets: TaskOffsets) {
  const { assigned, clientHost, clientId, epoch, instanceId, memberId, processId, rackId } = member;
  return {
    memberId,
    memberEpoch: epoch,
    instanceId,
    rackId,
    clientId,
    clientHost,
    topologyEpoch: member.topologyEpoch,
    processId,
    userEndpoint: member.userEndpoint,
    clientTags: keyValues(member.clientTags),
    ...offsets,
    assignment: describeTasks(assigned),
    targetAssignment: describeTasks(target),
    isClassic: false,
  };
}

export function describeTasks({ active, standby, warmup }: TasksByKind | OwnedTasks) {
  return { activeTasks: listTasks(active), standbyTasks: listTasks(standby), warmupTasks: listTasks(warmup) };
}
