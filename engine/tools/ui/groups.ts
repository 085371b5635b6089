import { hidesTopics } from "../../server/security/hidden_topics.ts";
import {
  DESCRIBE_CLUSTER,
  DESCRIBE_GROUP,
  DESCRIBE_GROUP_CONFIGS,
  DESCRIBE_TOPIC,
} from "../../server/security/needs.ts";
import { GROUP_KEY, coordinatorOf } from "../../cluster/client/coordinators.ts";
import { unlessSilent } from "../client/broker_probe.ts";
import { lagOf } from "../client/group_lag.ts";
import { byTopicPartition, committedOffsets, describeGroup, listGroups } from "../client/groups.ts";
import type { DescribedGroup, ListedGroup, TopicPartition } from "../client/groups.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import { OFFSETS_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
import { deadLetterTopicOf } from "../../server/coordinators/share/dead_letter.ts";
import { shareOffsets } from "../client/share_groups.ts";
import type { ApiResponse, ApiRequest, GroupFigures, GroupOffset, GroupView } from "./browser/api.ts";
import { keyOf, offsetsOf } from "./leaders.ts";
import { Figures, pageOf, sorted, sumOf } from "./listing.ts";
import { brokersOf } from "./nodes.ts";
import { Refusal } from "./refusal.ts";
import { requirePermission, may, unheard } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { partitionCountOf } from "./topics.ts";
import { compareText, sortSteps } from "../../core/base/sort_steps.ts";
import { requestTurn } from "../../server/kafka/turns.ts";

const GROUPS_AT_ONCE = 10;
const TTL_MS_PER_GROUP = 20;

const figures = new Figures<GroupFigures>();

export async function findGroups(context: RequestContext, query: ApiRequest<"groups">): Promise<ApiResponse<"groups">> {
  const { broker, clock, cluster } = context;
  const ids = brokersOf(broker.store)
    .filter(({ isInService }) => isInService)
    .map(({ id }) => id);
  const lists = await Promise.all(
    ids.map((id) =>
      unlessSilent(cluster, clock, id, () => listGroups(cluster, clock, [id], { states: [], types: [] })).catch(
        unheard,
      ),
    ),
  );
  const { sort, topic } = query;
  const wanted = query.filter.trim().toLowerCase();
  const shown: ListedGroup[] = [];
  // Brokers list all groups only to those who may describe the cluster.
  let mayHideGroups = !may(context, DESCRIBE_CLUSTER);
  await requestTurn(clock).each(
    lists.flatMap((list) => list ?? []),
    (group) => {
      const { groupId } = group;
      if (!may(context, DESCRIBE_GROUP, groupId)) mayHideGroups = true;
      else if (groupId.toLowerCase().includes(wanted)) shown.push(group);
    },
  );
  const byId = (one: ListedGroup, other: ListedGroup): number => compareText(one.groupId, other.groupId);
  const all = await requestTurn(clock).finish(sortSteps(shown, byId));
  if (sort !== "name" || topic !== null) await measure(context, all);
  const of = ({ groupId }: ListedGroup) => figures.last(context, groupId)!.value;
  const reading = all.filter((group) => topic === null || of(group).topics.includes(topic));
  const figureOf = (group: ListedGroup) => (sort === "lag" ? of(group).lag : of(group).members);
  const page = pageOf(await sorted(clock, reading, query, figureOf), query.skip);
  await measure(context, page.rows);
  const rows = page.rows.map((group) => ({
    name: group.groupId,
    type: group.type.toLowerCase(),
    state: group.state,
    ...of(group),
  }));
  const silent = ids.filter((_, at) => lists[at] === null);
  const unmeasured = topic === null ? 0 : all.filter((group) => of(group).members === null).length;
  const hasHiddenTopics = hidesTopics(context.permissions, context.image);
  return { ...page, rows, gaps: gapsOf(context, silent, unmeasured), mayHideGroups, hasHiddenTopics };
}

/** Says why groups may be missing from a list. */
function gapsOf({ image }: RequestContext, silent: readonly number[], unmeasured: number): string[] {
  const partitions = image.topic(OFFSETS_TOPIC.name)?.partitions ?? [];
  const offline = partitions.filter(({ leader }) => leader < 0).length;
  const share = `${offline} of ${partitions.length} partitions of ${OFFSETS_TOPIC.name} have no leader`;
  return [
    ...silent.map((id) => `Node ${id} does not respond: its groups are missing.`),
    ...(offline === 0 ? [] : [`${share}: their groups are missing.`]),
    ...(unmeasured === 0 ? [] : [`The topics of some groups are unknown (${unmeasured}), so they are not listed.`]),
  ];
}

async function measure(context: RequestContext, groups: readonly ListedGroup[]): Promise<void> {
  const stale = groups.filter(({ groupId }) => figures.isStale(context, groupId, groups.length * TTL_MS_PER_GROUP));
  while (stale.length > 0) {
    await Promise.all(
      stale.splice(-GROUPS_AT_ONCE).map(async ({ groupId }) => {
        const group = await describeGroup(context.cluster, context.clock, groupId).catch(unheard);
        const view = group === null ? null : await viewOf(context, group).catch(unheard);
        const topics = [...new Set(view?.offsets.map(({ topic }) => topic))];
        figures.keep(context, groupId, { members: view?.members.length ?? null, lag: view?.lag ?? null, topics });
      }),
    );
  }
}

export async function showGroup(
  context: RequestContext,
  { group }: ApiRequest<"group">,
): Promise<ApiResponse<"group">> {
  const view = await viewOf(context, await existingGroup(context, group));
  const topics = new Set(view.offsets.map(({ topic }) => topic));
  const partitions = partitionCountOf([...topics].flatMap((name) => context.image.topic(name) ?? []));
  return {
    ...view,
    uncounted: Math.max(0, partitions - view.offsets.length),
    hasHiddenTopics: hidesTopics(context.permissions, context.image),
  };
}

export async function existingGroup(context: RequestContext, groupId: string): Promise<DescribedGroup> {
  requirePermission(context, DESCRIBE_GROUP, groupId);
  const group = await describeGroup(context.cluster, context.clock, groupId);
  if (group === null) throw new Refusal("missing", `there is no group ${groupId}`);
  return group;
}

/** `lag` is set if the coordinator reports it, which is more accurate than subtracting offsets. */
interface Position extends TopicPartition {
  readonly offset?: number;
  readonly lag?: number | null;
  readonly client?: string;
}

async function positionsOf({ clock, cluster }: RequestContext, { groupId, type }: DescribedGroup): Promise<Position[]> {
  if (type !== "share") return committedOffsets(cluster, clock, groupId);
  const offsets = await shareOffsets(await coordinatorOf(cluster, clock, GROUP_KEY, groupId), clock, groupId);
  return offsets.map((one) => ({ ...one, offset: one.startOffset }));
}

async function viewOf(context: RequestContext, group: DescribedGroup): Promise<GroupView> {
  const assigned = group.members
    .flatMap(({ assignment, clientId }) => assignment.map((place) => ({ ...place, client: clientId })))
    // A Streams task has the same partition number in each of its topics, and the smaller ones may lack it.
    .filter(({ partition, topic }) => context.image.topic(topic)?.partitions[partition] !== undefined);
  const byPlace = new Map<string, Position>();
  for (const one of [...(await positionsOf(context, group)), ...assigned]) {
    const key = keyOf(one.topic, one.partition);
    if (may(context, DESCRIBE_TOPIC, one.topic)) byPlace.set(key, { ...byPlace.get(key), ...one });
  }
  const positions = [...byPlace.values()].sort(byTopicPartition);
  const ends = await offsetsOf(context, positions, LATEST);
  // A share group without a start offset begins where its config says, and its coordinator reports the lag.
  const uncommitted = group.type === "share" ? [] : positions.filter(({ offset }) => offset === undefined);
  const starts = await offsetsOf(context, uncommitted, EARLIEST);
  const startOf = new Map(uncommitted.map((position, at) => [position, starts[at]]));
  const offsets = positions.map(({ client = null, lag, offset = null, partition, topic }, at): GroupOffset => {
    const end = ends[at];
    const behind = lagOf({ committed: offset, start: startOf.get(positions[at]) ?? null, end });
    return { topic, partition, committed: offset, end, lag: lag ?? behind, client };
  });
  const lags = offsets.filter(({ committed }) => committed !== null || group.type !== "share").map(({ lag }) => lag);
  const members = group.members.map(({ assignment, clientId, host, memberId }) => ({
    id: memberId,
    client: clientId,
    host,
    partitions: assignment.length,
  }));
  const { coordinator, groupId, state, type } = group;
  const showsConfigs = type === "share" && may(context, DESCRIBE_GROUP_CONFIGS, groupId);
  const deadLetters = showsConfigs ? deadLetterTopicOf(context.image, context.broker.store.config, groupId) : null;
  const lag = lags.length === 0 ? null : sumOf(lags);
  return { type, state, coordinator, members, offsets, lag, ...(deadLetters !== null && { deadLetters }) };
}
