import { DESCRIBE_CLUSTER, DESCRIBE_TOPIC } from "../../server/security/needs.ts";
import type { TopicPartition } from "../client/groups.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import { Turn } from "../../io/async/turn.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import type { ApiResponse, ApiRequest, Placement, TopicFigures, TopicRow } from "./browser/api.ts";
import { offsetsOf, sizesOf } from "./leaders.ts";
import { Figures, pageOf, sorted, sumOf } from "./listing.ts";
import { may, topicFor } from "./visit.ts";
import type { Visit } from "./visit.ts";

const TOPICS_AT_ONCE = 50;
/** A sample older than this is not used to compute the current rate. */
const RATE_MS_MAX = 120_000;
const TTL_MS_PER_TOPIC = 1;
const PLACEMENTS_MAX = 100;

/** Keyed by topic id. `end` is the sum of the end offsets. */
const figures = new Figures<TopicFigures & { readonly end: number | null }>();
const inOrder = new WeakMap<MetadataImage, readonly TopicImage[]>();

/** Queries leaders only for the visible rows, unless sorting by a statistic requires all topics. */
export async function listTopics(visit: Visit, query: ApiRequest<"topics">): Promise<ApiResponse<"topics">> {
  const all = await visibleTopics(visit, query.filter, query.internal);
  const by = (["messages", "bytes", "rate"] as const).find((name) => name === query.sort);
  if (by !== undefined) await measure(visit, all);
  const figureOf = (topic: TopicImage) =>
    by === undefined ? topic.partitions.length : figures.last(visit, topic.id)!.value[by];
  const page = pageOf(sorted(all, query, figureOf), query.skip);
  await measure(visit, page.rows);
  return { ...page, rows: page.rows.map((topic) => rowOf(visit, topic)) };
}

export async function describeTopic(visit: Visit, request: ApiRequest<"topic">): Promise<TopicRow> {
  const topic = topicFor(visit, DESCRIBE_TOPIC, request.topic);
  await measure(visit, [topic]);
  return rowOf(visit, topic);
}

export async function listPartitions(
  visit: Visit,
  request: ApiRequest<"partitions">,
): Promise<ApiResponse<"partitions">> {
  const topic = topicFor(visit, DESCRIBE_TOPIC, request.topic);
  const page = pageOf(placesOf(topic), request.skip);
  const [starts, ends, sizes] = await extentsOf(visit, page.rows);
  const rows = page.rows.map(({ partition }, at) => {
    const placement = placementOf(topic.partitions[partition]!);
    return { ...placement, partition, start: starts[at], end: ends[at], bytes: sizes[at] };
  });
  return { ...page, rows };
}

export async function listLeaders(visit: Visit, query: ApiRequest<"leaders">): Promise<ApiResponse<"leaders">> {
  const all = await visibleTopics(visit, query.filter, true);
  const page = pageOf(
    sorted(all, query, ({ partitions }) => partitions.length),
    query.skip,
  );
  const rows = page.rows.map(({ name, partitions }) => ({
    name,
    count: partitions.length,
    partitions: partitions.slice(0, PLACEMENTS_MAX).map(placementOf),
  }));
  return { ...page, rows };
}

export function placesOf({ name, partitions }: TopicImage): TopicPartition[] {
  return partitions.map((_, partition) => ({ topic: name, partition }));
}

export function stateOf({ partitions }: TopicImage): TopicRow["state"] {
  if (partitions.some(({ leader }) => leader < 0)) return "offline";
  return partitions.some(({ isr, replicas }) => isr.length < replicas.length) ? "under-replicated" : "healthy";
}

async function visibleTopics(visit: Visit, filter: string, withInternal: boolean): Promise<TopicImage[]> {
  const { clock, image } = visit;
  const turn = new Turn(clock);
  const all = inOrder.get(image) ?? byName(image);
  inOrder.set(image, all);
  const wanted = filter.toLowerCase();
  const isShown = ({ name }: TopicImage) =>
    (withInternal || !name.startsWith("__")) && name.toLowerCase().includes(wanted) && may(visit, DESCRIBE_TOPIC, name);
  const visible: TopicImage[] = [];
  for (let at = 0; at < all.length; at += TOPICS_AT_ONCE) {
    if (turn.isOver) await turn.next();
    visible.push(...all.slice(at, at + TOPICS_AT_ONCE).filter(isShown));
  }
  return visible;
}

/** Uses the native string sort, because a comparator would not yet be JIT-compiled for the first view. */
function byName(image: MetadataImage): TopicImage[] {
  const topics = new Map<string, TopicImage>();
  for (const topic of image.topics()) topics.set(topic.name, topic);
  return [...topics.keys()].sort().map((name) => topics.get(name)!);
}

function extentsOf(visit: Visit, places: readonly TopicPartition[]) {
  const starts = offsetsOf(visit, places, EARLIEST);
  return Promise.all([starts, offsetsOf(visit, places, LATEST), sizesOf(visit, places)]);
}

async function measure(visit: Visit, topics: readonly TopicImage[]): Promise<void> {
  const stale = topics.filter(({ id }) => figures.isStale(visit, id, topics.length * TTL_MS_PER_TOPIC));
  while (stale.length > 0) {
    const some = stale.splice(-TOPICS_AT_ONCE);
    const extents = await extentsOf(visit, some.flatMap(placesOf));
    for (const { id, partitions } of some) {
      const [start, end, bytes] = extents.map((all) => sumOf(all.splice(0, partitions.length)));
      if (!figures.isStale(visit, id, 0)) continue; // a concurrent call sampled it too recently for a rate
      const last = figures.last(visit, id);
      const passedMs = visit.clock.monotonicMs() - (last?.atMs ?? -Infinity);
      const before = passedMs > RATE_MS_MAX ? null : last!.value.end;
      const rate = end === null || before === null ? null : (Math.max(0, end - before) * 1000) / passedMs;
      figures.keep(visit, id, { messages: end === null || start === null ? null : end - start, bytes, rate, end });
    }
  }
}

function rowOf(visit: Visit, topic: TopicImage): TopicRow {
  const { bytes, messages, rate } = figures.last(visit, topic.id)!.value;
  return {
    name: topic.name,
    partitions: topic.partitions.length,
    replicas: topic.partitions[0]?.replicas.length ?? 0,
    state: stateOf(topic),
    messages,
    bytes: may(visit, DESCRIBE_CLUSTER) ? bytes : null,
    rate,
  };
}

function placementOf({ isr, leader, replicas }: PartitionImage): Placement {
  return { isr, leader, replicas };
}
