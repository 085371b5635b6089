import { effectiveMinIsr } from "../../core/model/min_isr.ts";
import { queueOf } from "../../core/model/queue_names.ts";
import type { Turn } from "../../io/async/turn.ts";
import { unfencedBrokers } from "../../cluster/metadata/image.ts";
import type { PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Traffic } from "../../storage/partition/traffic.ts";
import { partitionsOf } from "../../cluster/store/lazy_partitions.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { Allowance } from "./allowance.ts";
import { encodeLabels } from "./exposition.ts";
import type { Exposition } from "./exposition.ts";
import type { PartitionEnds } from "../../cluster/store/partition_ends.ts";

/** The number of partitions added between clock checks. */
const PARTITIONS_PER_CLOCK_CHECK = 16;

const TRAFFIC = "kafka_server_brokertopicmetrics";

export interface TopicAllowances {
  readonly topics: Allowance;
  readonly partitions: Allowance;
}

/** The metric names match kafka_exporter and the JMX exporter. */
function familiesOf(exposition: Exposition) {
  const partition = (name: string, help: string) => exposition.gauge(`kafka_topic_partition_${name}`, help);
  const traffic = (name: string, help: string) => exposition.counter(`${TRAFFIC}_${name}_total`, help);
  return {
    partitions: exposition.gauge("kafka_topic_partitions", "Number of partitions"),
    currentOffset: partition("current_offset", "High watermark of the partition"),
    oldestOffset: partition("oldest_offset", "Oldest offset of the partition"),
    inSyncReplicas: partition("in_sync_replica", "Number of replicas in sync"),
    leader: partition("leader", "Node that leads the partition"),
    isPreferred: partition("leader_is_preferred", "1 if the preferred replica leads"),
    replicas: partition("replicas", "Number of replicas"),
    underReplicated: partition("under_replicated_partition", "1 if the partition is under-replicated"),
    sizeBytes: exposition.gauge("kafka_log_log_size", "Bytes of the partition on this broker"),
    messagesIn: traffic("messagesin", "Records appended as the leader"),
    bytesIn: traffic("bytesin", "Bytes appended as the leader"),
    bytesOut: traffic("bytesout", "Bytes sent to consumers"),
    produces: traffic("totalproducerequests", "Batches appended or refused"),
    fetches: traffic("totalfetchrequests", "Partitions in fetch responses to consumers"),
    failedProduces: traffic("failedproducerequests", "Batches refused"),
    failedFetches: traffic("failedfetchrequests", "Partitions with an error in fetch responses to consumers"),
    replicationIn: traffic("replicationbytesin", "Bytes replicated from leaders"),
    replicationOut: traffic("replicationbytesout", "Bytes sent to followers"),
  };
}

/**
 * Adds topic metrics to one scrape. Each kafka_exporter series appears once across all brokers: the leader reports a
 * partition, and the broker that reports partition 0 reports the topic.
 */
export class TopicMetrics {
  readonly #expose: Exposition;
  readonly #store: Store;
  readonly #allowed: TopicAllowances;
  readonly #ends: PartitionEnds;
  readonly #of: ReturnType<typeof familiesOf>;
  /** The broker that reports leaderless partitions. */
  readonly #firstBroker: number;
  readonly #counts = { held: 0, led: 0, underReplicated: 0, underMinIsr: 0, atMinIsr: 0, reassigning: 0 };

  constructor(exposition: Exposition, store: Store, allowed: TopicAllowances, ends: PartitionEnds) {
    this.#ends = ends;
    this.#expose = exposition;
    this.#store = store;
    this.#allowed = allowed;
    this.#of = familiesOf(exposition);
    const serving = unfencedBrokers(store.image);
    this.#firstBroker = Math.min(...serving.map(({ id }) => id));
  }

  /** Resolves to the names of the job queues that it has come across, which saves a second walk over all topics. */
  async addAll(turn: Turn): Promise<string[]> {
    const queues: string[] = [];
    const { image, partitions } = this.#store;
    for (const topic of image.topics()) {
      if (partitions.mayHaveLongLogsToOpen) await partitions.openLongLogs(partitionsOf(topic));
      const labels = encodeLabels({ topic: topic.name });
      this.#addTopic(topic, labels);
      const queue = queueOf(topic.name);
      if (queue !== null) queues.push(queue);
      for (let next = 0; next < topic.partitions.length; next = this.#addSome(topic, next, labels)) {
        if (turn.isOver) await turn.next();
      }
    }
    this.#addTotals();
    return queues;
  }

  #reports({ leader }: PartitionImage): boolean {
    return (leader < 0 ? this.#firstBroker : leader) === this.#store.nodeId;
  }

  #addTopic({ id, partitions }: TopicImage, labels: Uint8Array): void {
    const isReported = partitions.length > 0 && this.#reports(partitions[0]!);
    const traffic = this.#store.partitions.traffic.find(id);
    if ((!isReported && traffic === undefined) || !this.#allowed.topics.take()) return;
    if (isReported) this.#of.partitions.addLabelled(partitions.length, labels);
    if (traffic !== undefined) this.#addTraffic(traffic, labels);
  }

  #addTraffic(traffic: Traffic, labels: Uint8Array): void {
    const of = this.#of;
    of.messagesIn.addLabelled(traffic.messagesIn, labels);
    of.bytesIn.addLabelled(traffic.bytesIn, labels);
    of.bytesOut.addLabelled(traffic.bytesOut, labels);
    of.produces.addLabelled(traffic.batchesIn + traffic.failedProduces, labels);
    of.fetches.addLabelled(traffic.fetches, labels);
    of.failedProduces.addLabelled(traffic.failedProduces, labels);
    of.failedFetches.addLabelled(traffic.failedFetches, labels);
  }

  /** Returns the index of the next partition to add. */
  #addSome(topic: TopicImage, from: number, ofTopic: Uint8Array): number {
    const { nodeId, partitions } = this.#store;
    const end = Math.min(from + PARTITIONS_PER_CLOCK_CHECK, topic.partitions.length);
    const config = partitions.openedAt(topic.name, from)?.log.config ?? this.#store.logConfigOf(topic);
    const ends = this.#ends.knownOf(topic.name);
    for (let index = from; index < end; index++) {
      const image = topic.partitions[index]!;
      if (image.replicas.includes(nodeId)) this.#count(image, config.minInsyncReplicas);
      else if (!this.#reports(image)) continue;
      if (!this.#allowed.partitions.take()) continue;
      const opened = partitions.openedAt(topic.name, index);
      const partition = opened ?? partitions.findById(topic.id, index);
      this.#addPartition(image, partition, index, ofTopic);
      if (image.leader === nodeId) ends[index] = partition?.highWatermark;
      if (opened === undefined) return index + 1; // opening a log is slow, so the caller may need to yield
    }
    return end;
  }

  #count(image: PartitionImage, minInsyncReplicas: number): void {
    const { addingReplicas, isr, leader, removingReplicas, replicas } = image;
    const counts = this.#counts;
    counts.held++;
    if (leader !== this.#store.nodeId) return;
    counts.led++;
    const minIsr = effectiveMinIsr(minInsyncReplicas, image);
    // Replicas that are being added do not count as missing.
    if (isr.length < replicas.length - addingReplicas.length) counts.underReplicated++;
    if (isr.length < minIsr) counts.underMinIsr++;
    if (isr.length === minIsr) counts.atMinIsr++;
    if (addingReplicas.length + removingReplicas.length > 0) counts.reassigning++;
  }

  #addPartition(image: PartitionImage, partition: Partition | undefined, index: number, labels: Uint8Array): void {
    const of = this.#of;
    const { isr, leader, replicas } = image;
    if (partition !== undefined) of.sizeBytes.addOfPartition(partition.log.sizeBytes, index, labels);
    if (!this.#reports(image)) return;
    of.inSyncReplicas.addOfPartition(isr.length, index, labels);
    of.leader.addOfPartition(leader, index, labels);
    of.isPreferred.addOfPartition(Number(leader === replicas[0]), index, labels);
    of.replicas.addOfPartition(replicas.length, index, labels);
    of.underReplicated.addOfPartition(Number(isr.length < replicas.length), index, labels);
    if (partition === undefined || leader < 0) return;
    of.currentOffset.addOfPartition(partition.highWatermark, index, labels);
    of.oldestOffset.addOfPartition(partition.log.logStartOffset, index, labels);
  }

  #addTotals(): void {
    const total = this.#store.partitions.traffic.total();
    this.#addTraffic(total, encodeLabels({}));
    this.#of.replicationIn.add(total.replicationBytesIn);
    this.#of.replicationOut.add(total.replicationBytesOut);
    const { atMinIsr, held, led, reassigning, underMinIsr, underReplicated } = this.#counts;
    const add = (name: string, help: string, value: number) =>
      this.#expose.gauge(`kafka_server_replicamanager_${name}`, help).add(value);
    add("partitioncount", "Partitions on this broker", held);
    add("leadercount", "Partitions that this broker leads", led);
    add("underreplicatedpartitions", "Under-replicated partitions that this broker leads", underReplicated);
    add("underminisrpartitioncount", "Led partitions below min.insync.replicas", underMinIsr);
    add("atminisrpartitioncount", "Led partitions at min.insync.replicas", atMinIsr);
    add("reassigningpartitions", "Partitions in reassignment that this broker leads", reassigning);
  }
}
