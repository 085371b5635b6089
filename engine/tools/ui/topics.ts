import { DESCRIBE_CLUSTER, DESCRIBE_TOPIC } from "../../server/security/needs.ts";
import { hidesTopics } from "../../server/security/hidden_topics.ts";
import type { TopicPartition } from "../client/groups.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import { Turn } from "../../io/async/turn.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import type { ApiResponse, ApiRequest, Placement, TopicFigures, TopicRow } from "./browser/api.ts";
import { offsetsOf, sizesOf } from "./leaders.ts";
import { Figures, pageOf, sorted, sumOf } from "./listing.ts";
import { may, topicFor } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { topicNamesInOrder } from "../../server/kafka/topic_order.ts";
import { requestTurn } from "../../server/kafka/turns.ts";

const TOPICS_AT_ONCE = 50;
/** A sample older than this is not used to compute the current rate. */
const RATE_MS_MAX = 120_000;
const TTL_MS_PER_TOPIC = 1;
const PLACEMENTS_MAX = 100;

/** Keyed by topic id. `end` is the sum of the end offsets. */
const figures = new Figures<TopicFigures & { readonly end: number | null }>();
const inOrder = new WeakMap<MetadataImage, Promise<readonly TopicImage[]>>();

/** Queries leaders only for the visible rows, unless sorting by a statistic requires all topics. */
export async function listTopics(context: RequestContext, query: ApiRequest<"topics">): Promise<ApiResponse<"topics">> {
  const all = await visibleTopics(context, query.filter, query.internal);
  const by = (["messages", "bytes", "rate"] as const).find((name) => name === query.sort);
  if (by !== undefined) await measure(context, all);
  const figureOf = (topic: TopicImage) =>
    by === undefined ? topic.partitions.length : figures.last(context, topic.id)!.value[by];
  const page = pageOf(await sorted(context.clock, all, query, figureOf), query.skip);
  await measure(context, page.rows);
  const rows = page.rows.map((topic) => rowOf(context, topic));
  const hasHiddenTopics = hidesTopics(context.permissions, context.image);
  return { ...page, rows, partitions: partitionCountOf(all), hasHiddenTopics };
}

export async function describeTopic(context: RequestContext, request: ApiRequest<"topic">): Promise<TopicRow> {
  const topic = topicFor(context, DESCRIBE_TOPIC, request.topic);
  await measure(context, [topic]);
  return rowOf(context, topic);
}

export async function listPartitions(
  context: RequestContext,
  request: ApiRequest<"partitions">,
): Promise<ApiResponse<"partitions">> {
  const topic = topicFor(context, DESCRIBE_TOPIC, request.topic);
  const page = pageOf(placesOf(topic), request.skip);
  const [starts, ends, sizes] = await extentsOf(context, page.rows);
  const rows = page.rows.map(({ partition }, at) => {
    const placement = placementOf(topic.partitions[partition]!);
    return { ...placement, partition, start: starts[at], end: ends[at], bytes: sizes[at] };
  });
  return { ...page, rows };
}

export async function listLeaders(
  context: RequestContext,
  query: ApiRequest<"leaders">,
): Promise<ApiResponse<"leaders">> {
  const all = await visibleTopics(context, query.filter, true);
  const page = pageOf(await sorted(context.clock, all, query, ({ partitions }) => partitions.length), query.skip);
  const rows = page.rows.map(({ name, partitions }) => ({
    name,
    count: partitions.length,
    partitions: partitions.slice(0, PLACEMENTS_MAX).map(placementOf),
  }));
  return { ...page, rows, hasHiddenTopics: hidesTopics(context.permissions, context.image) };
}

export function placesOf({ name, partitions }: TopicImage): TopicPartition[] {
  return partitions.map((_, partition) => ({ topic: name, partition }));
}

function stateOf({ partitions }: TopicImage): TopicRow["state"] {
  if (partitions.some(({ leader }) => leader < 0)) return "offline";
  return partitions.some(({ isr, replicas }) => isr.length < replicas.length) ? "under-replicated" : "healthy";
}

export function partitionCountOf(topics: readonly TopicImage[]): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

export async function visibleTopics(
  context: RequestContext,
  filter: string,
  withInternal: boolean,
): Promise<TopicImage[]> {
  const { clock, image } = context;
  if (!inOrder.has(image)) inOrder.set(image, byName(context));
  const all = await inOrder.get(image)!;
  const turn = new Turn(clock);
  const wanted = filter.trim().toLowerCase();
  const isShown = ({ name }: TopicImage) =>
    (withInternal || !name.startsWith("__")) &&
    name.toLowerCase().includes(wanted) &&
    may(context, DESCRIBE_TOPIC, name);
  const visible: TopicImage[] = [];
  for (let at = 0; at < all.length; at += TOPICS_AT_ONCE) {
    if (turn.isOver) await turn.next();
    visible.push(...all.slice(at, at + TOPICS_AT_ONCE).filter(isShown));
  }
  return visible;
}

async function byName({ broker, clock, image }: RequestContext): Promise<TopicImage[]> {
  return requestTurn(clock).map(await topicNamesInOrder(broker, image), (name) => image.topic(name)!);
}

function extentsOf(context: RequestContext, places: readonly TopicPartition[]) {
  const starts = offsetsOf(context, places, EARLIEST);
  return Promise.all([starts, offsetsOf(context, places, LATEST), sizesOf(context, places)]);
}

async function measure(context: RequestContext, topics: readonly TopicImage[]): Promise<void> {
  const stale: TopicImage[] = [];
  await requestTurn(context.clock).each(topics, (topic) => {
    if (figures.isStale(context, topic.id, topics.length * TTL_MS_PER_TOPIC)) stale.push(topic);
  });
  while (stale.length > 0) {
    const some = stale.splice(-TOPICS_AT_ONCE);
    const extents = await extentsOf(context, some.flatMap(placesOf));
    for (const { id, partitions } of some) {
      const [start, end, bytes] = extents.map((all) => sumOf(all.splice(0, partitions.length)));
      if (!figures.isStale(context, id, 0)) continue; // a concurrent call sampled it too recently for a rate
      const last = figures.last(context, id);
      const passedMs = context.clock.monotonicMs() - (last?.atMs ?? -Infinity);
      const before = passedMs > RATE_MS_MAX ? null : last!.value.end;
      const rate = end === null || before === null ? null : (Math.max(0, end - before) * 1000) / passedMs;
      figures.keep(context, id, { messages: end === null || start === null ? null : end - start, bytes, rate, end });
    }
  }
}

function rowOf(context: RequestContext, topic: TopicImage): TopicRow {
  const { bytes, messages, rate } = figures.last(context, topic.id)!.value;
  return {
    name: topic.name,
    partitions: topic.partitions.length,
    replicas: topic.partitions[0]?.replicas.length ?? 0,
    // The metadata names a dead leader until a controller replaces it.
    state: messages === null && stateOf(topic) !== "offline" ? "no response" : stateOf(topic),
    messages,
    bytes: may(context, DESCRIBE_CLUSTER) ? bytes : null,
    rate,
  };
}

function placementOf({ isr, leader, replicas }: PartitionImage): Placement {
  return { isr, leader, replicas };
}
