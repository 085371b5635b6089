import { DESCRIBE_CLUSTER, DESCRIBE_TOPIC } from "../../server/security/needs.ts";
import { risksOf } from "../client/cluster_risks.ts";
import type { BrokerState, PartitionState } from "../client/cluster_risks.ts";
import { quorumOf, summaryOf } from "../client/cluster_summary.ts";
import { Turn } from "../../io/async/turn.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { ApiRequest, ClusterView, Overview } from "./browser/api.ts";
import { partitionCountOf, stateOf, visibleTopics } from "./topics.ts";
import { requirePermission, may } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { firstBrokersOf, hostsOf, machineOf } from "../../cluster/metadata/plans/machines.ts";
import { isActive, isCordoned } from "../../cluster/metadata/plans/placement.ts";
import type { Clock } from "../../io/clock.ts";
import { reportOf } from "../../io/volume/report.ts";
import { requestTurn } from "../../server/kafka/turns.ts";

const ROWS_MAX = 8;
const topicProblems = new WeakMap<MetadataImage, Promise<readonly string[]>>();

export function brokersOf({ image, nodeId, peers }: Store): { id: number; isInService: boolean }[] {
  if (peers === null) return [{ id: nodeId, isInService: true }];
  return Array.from(image.brokers.values(), ({ fenced, id }) => ({ id, isInService: !fenced })).sort(
    (one, other) => one.id - other.id,
  );
}

export async function overview(context: RequestContext, { since }: ApiRequest<"overview">): Promise<Overview> {
  requirePermission(context, DESCRIBE_CLUSTER);
  const {
    broker: { store },
    clock,
    image,
    pulse,
  } = context;
  const topics = await visibleTopics(context, "", false);
  if (!topicProblems.has(image)) topicProblems.set(image, topicProblemsOf(clock, image));
  const brokers = brokersOf(store);
  const free = store.directories.map(({ dir, disk }) => (disk.fault === null ? disk.freeBytes(dir) : 0));
  return {
    topics: topics.length,
    partitions: partitionCountOf(topics),
    brokers: brokers.length,
    brokersInService: brokers.filter(({ isInService }) => isInService).length,
    upMs: pulse.use().upMs,
    freeBytes: Math.min(...free),
    problems: [
      ...ownProblems(context),
      ...brokers.filter(({ isInService }) => !isInService).map(({ id }) => `node ${id} is not in service`),
      ...(await topicProblems.get(image)!),
    ],
    samples: pulse.samples.filter(({ time }) => time > since),
    busiest: pulse.busy
      .values()
      .filter(({ name }) => may(context, DESCRIBE_TOPIC, name))
      .take(ROWS_MAX)
      .toArray(),
    volumes: store.directories
      .filter(({ disk }) => disk.fault === null)
      .map(({ dir, disk }) => ({ dir, ...reportOf(disk.volume.estimate, clock.monotonicMs()) })),
  };
}

/** Lists this node's disk and log problems, which the cluster metadata does not show. */
function ownProblems(context: RequestContext): string[] {
  const { disk, problems } = context.broker.store;
  return [
    ...(disk.fault === null ? [] : [disk.fault.message]),
    ...problems
      .list(ROWS_MAX)
      .problems.filter(({ topic }) => topic === null || may(context, DESCRIBE_TOPIC, topic))
      .map(({ reason, topic }) => (topic === null ? reason : `${topic}: ${reason}`)),
  ];
}

async function topicProblemsOf(clock: Clock, image: MetadataImage): Promise<readonly string[]> {
  const states = await requestTurn(clock).map(image.topics(), stateOf);
  const impaired = states.filter((state) => state !== "healthy");
  return Array.from(
    Map.groupBy(impaired, (state) => state),
    ([state, { length }]) => `${length} ${length === 1 ? "topic has" : "topics have"} ${state} partitions`,
  );
}

/** Returns the same report as `millrace cluster`. */
export async function describeCluster(context: RequestContext): Promise<ClusterView> {
  requirePermission(context, DESCRIBE_CLUSTER);
  const {
    broker: { store },
    clock,
    link,
  } = context;
  const quorum = await quorumOf(await link.cluster("controllers"));
  const turn = new Turn(clock);
  const partitions: PartitionState[] = [];
  for (const topic of store.image.topics()) {
    if (turn.isOver) await turn.next();
    if (!may(context, DESCRIBE_TOPIC, topic.name)) continue;
    const minInSync = store.logConfigOf(topic).minInsyncReplicas;
    topic.partitions.forEach(({ addingReplicas, isr, leader, replicas }, partition) =>
      partitions.push({ topic: topic.name, partition, leader, replicas, addingReplicas, isr, minInSync }),
    );
  }
  const firsts = firstBrokersOf(store.image.brokers);
  const brokers = brokersOf(store).map((broker) => {
    const address = link.addressOf(broker.id);
    return {
      ...broker,
      ...locationOf(store.image, broker.id),
      firstId: firsts.get(broker.id),
      address: address === undefined ? null : formatHostAndPort(address.host, address.port),
    };
  });
  const state = { clusterId: store.clusterId, brokers, partitions, quorum };
  const summary = summaryOf(state);
  await turn.next();
  return { ...summary, risks: risksOf(state), problems: ownProblems(context) };
}

function locationOf(image: MetadataImage, id: number): Pick<BrokerState, "host" | "machine" | "rack" | "isDrained"> {
  const broker = image.brokers.get(id);
  if (!isActive(broker)) return {};
  return { host: hostsOf(broker), machine: machineOf(broker), rack: broker.rack, isDrained: isCordoned(image, broker) };
}
