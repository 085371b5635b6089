import { OFFSETS_TOPIC, SHARE_STATE_TOPIC } from "../coordinators/runtime/internal_topic.ts";
import type { Turn } from "../../io/async/turn.ts";
import { changedPartitions, missingIn } from "../../cluster/metadata/changed_partitions.ts";
import { unfencedBrokers } from "../../cluster/metadata/image.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { PROBLEM_LEVELS } from "../../core/model/problem.ts";
import type { Broker } from "../kafka/broker.ts";
import { Allowance } from "./allowance.ts";
import type { Exposition } from "./exposition.ts";
import { GroupMetrics, addDeadLetters } from "./group_metrics.ts";
import { PartitionEnds } from "../../cluster/store/partition_ends.ts";
import { QueueMetrics } from "./queue_metrics.ts";
import { addQueues } from "./request_metrics.ts";
import { addStateMemory } from "./state_metrics.ts";
import { addUpkeep } from "./storage_metrics.ts";
import { addTier } from "./tier_metrics.ts";
import { TopicMetrics } from "./topic_metrics.ts";

/** The cardinality limit for each of topics, partitions, groups and so on. Broker totals still include all. */
const OF_A_KIND_MAX = 20_000;

/** Adds a broker's metrics to a scrape, yielding to the event loop as it goes. */
export class BrokerMetrics {
  readonly #broker: Broker;
  readonly #ofAKindMax: number;
  #queues: QueueMetrics | null = null;
  #isrShrinks = 0;
  #isrExpands = 0;

  constructor(broker: Broker, ofAKindMax = OF_A_KIND_MAX) {
    this.#broker = broker;
    this.#ofAKindMax = ofAKindMax;
    broker.store.onImage((image, delta) => {
      for (const { before, now } of changedPartitions(image, delta)) {
        if (now.leader !== broker.store.nodeId) continue;
        if (missingIn(now.isr, before.isr).length > 0) this.#isrShrinks++;
        if (missingIn(before.isr, now.isr).length > 0) this.#isrExpands++;
      }
    });
  }

  async addTo(exposition: Exposition, turn: Turn): Promise<void> {
    const broker = this.#broker;
    const { store } = broker;
    this.#addCluster(exposition);
    await turn.next(); // listing problems scans every log without yielding
    this.#addState(exposition);
    addStateMemory(exposition, store.environment.stateMemory);
    addQueues(exposition, broker.connections());
    addUpkeep(exposition, store.directoryFigures());
    const one = () => new Allowance(exposition.withNames ? this.#ofAKindMax : 0);
    const allowed = { topics: one(), partitions: one(), groups: one(), subscriptions: one(), offsets: one() };
    const tiered = one();
    if (store.tier !== null) await addTier(exposition, store.tier, tiered, turn);
    const ends = new PartitionEnds(store);
    const queues = await new TopicMetrics(exposition, store, allowed, ends).addAll(turn);
    // The coordinator takes memory, so a scrape must not create it before groups are in use.
    if (exposition.withNames && store.image.topic(OFFSETS_TOPIC.name) !== undefined) {
      await new GroupMetrics(exposition, allowed, ends).addAll(broker.groups, turn);
    }
    if (store.image.topic(SHARE_STATE_TOPIC.name) !== undefined) {
      addDeadLetters(exposition, broker.shares.partitions);
    }
    if (!exposition.withNames) return;
    const ofQueues = one();
    if (queues.length > 0) await (this.#queues ??= new QueueMetrics(broker)).addTo(exposition, queues, ofQueues, turn);
    const left = exposition.gauge("millrace_metrics_left_out", "Metrics omitted because there are too many");
    for (const [kind, { leftOut }] of Object.entries(allowed)) left.add(leftOut, { kind });
    if (store.tier !== null) left.add(tiered.leftOut, { kind: "tiered_topics" });
    if (queues.length > 0) left.add(ofQueues.leftOut, { kind: "queue_partitions" });
  }

  #addCluster(exposition: Exposition): void {
    const serving = unfencedBrokers(this.#broker.store.image);
    exposition.gauge("kafka_brokers", "Brokers in service").add(serving.length);
    const info = exposition.gauge("kafka_broker_info", "A broker in service");
    for (const {
      endpoints: [first],
      id,
    } of serving) {
      if (first !== undefined) info.add(1, { id, address: formatHostAndPort(first.host, first.port) });
    }
    const isr = "kafka_server_replicamanager_isr";
    exposition.counter(`${isr}shrinks_total`, "Number of ISR shrinks").add(this.#isrShrinks);
    exposition.counter(`${isr}expands_total`, "Number of ISR expansions").add(this.#isrExpands);
  }

  #addState(exposition: Exposition): void {
    const { connectionCount, heldBytes, requestMeter, store, waitingCount } = this.#broker;
    exposition.gauge("millrace_connections", "Client connections").add(connectionCount);
    exposition.gauge("millrace_connections_waiting", "Connections that wait at a limit").add(waitingCount);
    exposition.gauge("millrace_request_bytes", "Bytes of requests in flight").add(heldBytes);
    const { memory, writes } = this.#broker;
    exposition.gauge("millrace_memory_budget_bytes", "The memory budget").add(memory.budget.totalBytes);
    exposition.gauge("millrace_response_bytes", "Memory of unsent responses").add(memory.responseBytes);
    exposition
      .gauge("millrace_unwritten_bytes", "Bytes of produced records that wait for a write or an fsync")
      .add(writes.all.reduce((sum, queue) => sum + queue.unwrittenBytes, 0));
    exposition
      .gauge("millrace_requests_held", "Requests that wait for memory or for a disk")
      .add(writes.all.reduce((sum, queue) => sum + queue.waitingCount, memory.requestMemory.waitingCount));
    exposition
      .counter("millrace_cold_reads_total", "Fetch reads that missed the page cache")
      .add(requestMeter?.coldReads ?? 0);
    const byKind = Map.groupBy(store.problems.list(Infinity).problems, ({ kind }): string => kind);
    const problems = exposition.gauge("millrace_problems", "Problems that GET /health reports, by kind");
    for (const [kind, level] of Object.entries(PROBLEM_LEVELS)) {
      problems.add(byKind.get(kind)?.length ?? 0, { kind, level });
    }
  }
}
