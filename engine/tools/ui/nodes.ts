import { isActive, isCordoned } from "../../cluster/metadata/plans/placement.ts";
import type { Store } from "../../cluster/store/store.ts";
import { hidesTopics } from "../../server/security/hidden_topics.ts";
import { DESCRIBE_CLUSTER, DESCRIBE_TOPIC } from "../../server/security/needs.ts";
import { requestTurn } from "../../server/kafka/turns.ts";
import { risksOf } from "../client/cluster_risks.ts";
import type { PartitionState } from "../client/cluster_risks.ts";
import { clusterStateOf } from "../client/cluster_state.ts";
import { summaryOf } from "../client/cluster_summary.ts";
import { storageOf } from "./broker_usage.ts";
import type { Storage } from "./broker_usage.ts";
import type { ApiRequest, ClusterView, Overview } from "./browser/api.ts";
import { may, requirePermission } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { partitionCountOf, visibleTopics } from "./topics.ts";

const ROWS_MAX = 8;

interface MachineBroker {
  readonly nodeId: number;
  /** Null if the broker does not respond. */
  readonly usage: Storage | null;
}

export function brokersOf({ image, nodeId, peers }: Store): { id: number; isInService: boolean }[] {
  if (peers === null) return [{ id: nodeId, isInService: true }];
  return Array.from(image.brokers.values(), ({ fenced, id }) => ({ id, isInService: !fenced })).sort(
    (one, other) => one.id - other.id,
  );
}

export async function overview(context: RequestContext, { since }: ApiRequest<"overview">): Promise<Overview> {
  requirePermission(context, DESCRIBE_CLUSTER);
  const { image, pulse, permissions } = context;
  const topics = await visibleTopics(context, "", false);
  const machine = await machineOf(context);
  const storages = machine.flatMap(({ usage }) => usage ?? []);
  const busy = pulse.busy?.values().filter(({ name }) => may(context, DESCRIBE_TOPIC, name));
  return {
    topics: topics.length,
    partitions: partitionCountOf(topics),
    hasHiddenTopics: hidesTopics(permissions, image),
    nodes: machine.map(({ nodeId }) => nodeId),
    upMs: pulse.host.use().upMs,
    freeBytes: Math.min(...storages.map(({ freeBytes }) => freeBytes)),
    problems: machine.flatMap((broker) => problemsOf(context, broker)),
    samples: pulse.samples.filter(({ time }) => time > since),
    busiest: busy?.take(ROWS_MAX).toArray() ?? null,
    volumes: storages.flatMap(({ volumes }) => volumes),
  };
}

async function machineOf({ broker, pulse }: RequestContext): Promise<MachineBroker[]> {
  return [{ nodeId: broker.store.nodeId, usage: storageOf(broker) }, ...(await pulse.neighbours())];
}

function problemsOf(context: RequestContext, { nodeId, usage }: MachineBroker): string[] {
  if (usage === null) return [`node ${nodeId} does not respond: its traffic, volumes and problems are missing here`];
  const lines = usage.problems
    .filter(({ topic }) => topic === null || may(context, DESCRIBE_TOPIC, topic))
    .slice(0, ROWS_MAX)
    .map(({ reason, topic }) => `node ${nodeId}: ${topic === null ? "" : `${topic}: `}${reason}`);
  const others = usage.problems.length + usage.problemsLeftOut - lines.length;
  return others === 0 ? lines : [...lines, `node ${nodeId} has problems that are not shown (${others}): see its log`];
}

/** Gives the verdict of `millrace cluster`. The local metadata adds the topics that the user may not describe. */
export async function describeCluster(context: RequestContext): Promise<ClusterView> {
  requirePermission(context, DESCRIBE_CLUSTER);
  const { broker, clock, cluster, link } = context;
  const isDrained = (id: number): boolean => {
    const registration = broker.store.image.brokers.get(id);
    return isActive(registration) && isCordoned(broker.store.image, registration);
  };
  const controllers = await link.cluster("controllers");
  const state = await clusterStateOf({ clock, cluster, controllers, isDrained, partitionsOf: () => placed(context) });
  const problems = (await machineOf(context)).flatMap((each) => problemsOf(context, each));
  if (state.isQuorumHidden === true)
    problems.push("the controllers are not checked: this needs Describe on the cluster");
  const summary = summaryOf(state);
  await requestTurn(clock).next();
  return { ...summary, risks: risksOf(state), problems };
}

async function placed(context: RequestContext): Promise<PartitionState[]> {
  const { store } = context.broker;
  const lists = await requestTurn(context.clock).map(store.image.topics(), (topic) => {
    const name = may(context, DESCRIBE_TOPIC, topic.name) ? topic.name : null;
    const minInSync = store.logConfigOf(topic).minInsyncReplicas;
    return topic.partitions.map(({ addingReplicas, isr, leader, replicas }, partition) => {
      return { topic: name, partition, leader, replicas, addingReplicas, isr, minInSync };
    });
  });
  return lists.flat();
}
