import { DESCRIBE_TOPIC, READ_GROUP, READ_TOPIC } from "../../server/security/needs.ts";
import { commit } from "../client/group_commit.ts";
import { committedOffsets } from "../client/groups.ts";
import type { DescribedGroup } from "../client/groups.ts";
import { planReset, uncommittedWarning } from "../client/offset_reset.ts";
import type { OffsetLookup } from "../client/offset_reset.ts";
import type { ApiRequest, ResetPlan } from "./browser/api.ts";
import { existingGroup } from "./groups.ts";
import { keyOf, offsetsOf } from "./leaders.ts";
import { Refusal, asBadRequest } from "./refusal.ts";
import { may, requirePermission, topicFor } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { placesOf } from "./topics.ts";

/** Plans as `millrace groups --reset-offsets` does, with `--topic` or `--all-topics`. */
export async function previewReset(context: RequestContext, request: ApiRequest<"planReset">): Promise<ResetPlan> {
  const { clock, cluster, image } = context;
  const { group, topic } = request;
  await resettableGroup(context, group);
  const all = await committedOffsets(cluster, clock, group);
  const committed = all.filter((one) => may(context, DESCRIBE_TOPIC, one.topic));
  const places = topic === null ? committed : placesOf(topicFor(context, DESCRIBE_TOPIC, topic));
  if (places.length === 0) throw new Refusal("bad", "the group has no offsets that you may see: enter a topic");
  const moves = await planReset(places, committed, request, lookupOf(context)).catch(asBadRequest);
  const countOf = (name: string): number => image.topic(name)?.partitions.length ?? 0;
  const withIds = moves.map((move) => ({ ...move, topicId: image.topic(move.topic)!.id }));
  return { moves: withIds, warning: topic === null ? await uncommittedWarning(committed, countOf) : null };
}

function lookupOf(context: RequestContext): OffsetLookup {
  return async (places, timestamp) => {
    const offsets = await offsetsOf(context, places, timestamp);
    if (offsets.every((offset) => offset !== null)) return offsets;
    const { partition, topic } = places[offsets.indexOf(null)];
    throw new Refusal("away", `no leader of ${topic} ${partition} responds: try again when it has one`);
  };
}

/** Commits exactly the previewed offsets, and only if the committed offsets have not changed since the preview. */
export async function reset(context: RequestContext, { group, moves }: ApiRequest<"reset">): Promise<void> {
  requirePermission(context, READ_GROUP, group);
  for (const { topic } of moves) requirePermission(context, READ_TOPIC, topic);
  const { members } = await resettableGroup(context, group);
  if (members.length > 0) throw new Refusal("conflict", "the group has members: stop its consumers first");
  const recreated = moves.find(({ topic, topicId }) => context.broker.store.image.topic(topic)?.id !== topicId);
  if (recreated !== undefined) {
    throw new Refusal("conflict", `${recreated.topic} was created anew since this preview, or deleted: reset it again`);
  }
  const committed = await committedOffsets(context.cluster, context.clock, group);
  const now = new Map(committed.map(({ offset, partition, topic }) => [keyOf(topic, partition), offset]));
  if (moves.some(({ from, partition, topic }) => (now.get(keyOf(topic, partition)) ?? null) !== from)) {
    throw new Refusal("conflict", "the group has moved since this preview: open the reset again");
  }
  await commit(
    context,
    group,
    moves.map(({ partition, to, topic }) => ({ topic, partition, offset: to })),
  );
}

async function resettableGroup(context: RequestContext, groupId: string): Promise<DescribedGroup> {
  const group = await existingGroup(context, groupId);
  if (group.type === "share") throw new Refusal("bad", "the web UI cannot reset a share group");
  return group;
}
