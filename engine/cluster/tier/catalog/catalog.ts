import { serviceCount } from "../../metadata/plans/machines.ts";
import { batchesIn, recordsOfBatch } from "../../../core/model/batch_run.ts";
import { CompressionError } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { ATTRIBUTES_AT, crcOf, nextOffsetOf } from "../../../core/model/record_batch.ts";
import { RecordsError, plainBatch } from "../../../core/model/records.ts";
import { REMOTE_METADATA_TOPIC } from "../../../core/model/topic_name.ts";
import { WireError } from "../../../core/wire/wire_error.ts";
import { scans } from "../../../io/scans.ts";
import { Turn } from "../../../io/async/turn.ts";
import type { TopicImage } from "../../metadata/image.ts";
import { Claims } from "../ownership/claims.ts";
import { metadataLogOf } from "./metadata_log.ts";
import { decodeEvent, encodeEvent, metadataPartitionOf } from "./metadata_records.ts";
import type { SegmentEvent } from "./metadata_records.ts";
import type { PartitionId, RemoteSegment } from "./remote_segment.ts";
import { SegmentList } from "./segment_list.ts";
import { sharedRun } from "../shared_run.ts";
import type { TierContext } from "../tier_context.ts";

/** What has been read of one metadata partition. */
interface Reading {
  readonly lists: Map<string, SegmentList>;
  nextOffset: Offset;
  claims: Claims;
  readonly readToEnd: () => Promise<void>;
}

const REPLICAS = 3;

/**
 * Catalog: the remote segments according to `__remote_log_metadata`, whose partitions it reads on demand.
 *
 * Invariant: when `refresh` resolves, the list has every record that was committed before the call.
 *
 * Errors: promises reject with KafkaError.
 */
export class Catalog {
  readonly #context: TierContext;
  /** By topic id and partition: an operator may have recreated the topic. */
  readonly #readings = new Map<string, Reading>();
  readonly #noticedAtMs = new WeakMap<RemoteSegment, number>();
  #creating: Promise<unknown> | null = null;

  constructor(context: TierContext) {
    this.#context = context;
  }

  /** As of the last refresh. */
  listOf(partition: PartitionId): SegmentList {
    const topic = this.#context.host.image.topic(REMOTE_METADATA_TOPIC);
    const reading = topic && this.#readingOf(topic, metadataPartitionOf(partition, topic.partitions.length));
    return reading === undefined ? new SegmentList(partition) : listIn(reading, partition);
  }

  async refresh(partition: PartitionId): Promise<SegmentList> {
    const topic = await this.#topic();
    return listIn(await this.#refresh(topic, metadataPartitionOf(partition, topic.partitions.length)), partition);
  }

  /**
   * Whether an unfinished copy is so old that its uploader must have given up. Without this wait, a paused former
   * leader could write objects after their deletion.
   */
  isStale(copying: RemoteSegment): boolean {
    const nowMs = this.#context.clock.monotonicMs();
    const sinceMs = this.#noticedAtMs.get(copying) ?? nowMs;
    this.#noticedAtMs.set(copying, sinceMs);
    return this.#context.isStale(sinceMs);
  }

  /** All lists of one metadata partition. The caller may delete those of deleted topics. */
  async refreshAll(topic: TopicImage, index: number): Promise<Map<string, SegmentList>> {
    return (await this.#refresh(topic, index)).lists;
  }

  /** Resolves to the list with these events applied. After a rejection they may still be committed. */
  async publish(partition: PartitionId, events: readonly SegmentEvent[]): Promise<SegmentList> {
    const topic = await this.#topic();
    await this.#append(topic, metadataPartitionOf(partition, topic.partitions.length), partition, events);
    return this.refresh(partition);
  }

  /** Appends `event` first. Claims are in partition 0, where added partitions do not move them. */
  async claims(event?: SegmentEvent): Promise<Claims> {
    const topic = await this.#topic();
    if (event !== undefined) await this.#append(topic, 0, { topic: topic.name, topicId: topic.id, index: 0 }, [event]);
    return (await this.#refresh(topic, 0)).claims;
  }

  #append(topic: TopicImage, index: number, partition: PartitionId, events: readonly SegmentEvent[]): Promise<void> {
    const { clock, host } = this.#context;
    const nowMs = clock.wallMs();
    const records = events.map((event) => ({ value: encodeEvent({ partition, event }, host.nodeId, nowMs) }));
    return metadataLogOf(this.#context, topic, index).append(plainBatch(records, nowMs, scans().crc32c));
  }

  async #refresh(topic: TopicImage, index: number): Promise<Reading> {
    const reading = this.#readingOf(topic, index);
    await reading.readToEnd();
    return reading;
  }

  #readingOf(topic: TopicImage, index: number): Reading {
    const key = `${topic.id} ${index}`;
    const reading: Reading = this.#readings.get(key) ?? {
      lists: new Map(),
      claims: new Claims(),
      nextOffset: -1 as Offset,
      readToEnd: sharedRun(() => this.#readToEnd(topic, index, reading)),
    };
    this.#readings.set(key, reading);
    return reading;
  }

  async #readToEnd(asked: TopicImage, index: number, reading: Reading): Promise<void> {
    const context = this.#context;
    context.requireRunning();
    const log = metadataLogOf(context, context.host.image.topicById(asked.id) ?? asked, index);
    const end = await log.offset("end");
    if (reading.nextOffset === end) return;
    if (reading.nextOffset > end) {
      // An unclean election has dropped records that were read.
      reading.lists.clear();
      reading.claims = new Claims();
      reading.nextOffset = -1 as Offset;
    }
    reading.nextOffset = Math.max(reading.nextOffset, await log.offset("start")) as Offset;
    while (reading.nextOffset < end) {
      context.requireRunning();
      const from = reading.nextOffset;
      await this.#take(await log.read(from), reading);
      if (reading.nextOffset > from) continue;
      throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `${asked.name}-${index} has no valid batch at ${from}`);
    }
  }

  async #take(bytes: Uint8Array, reading: Reading): Promise<void> {
    const { clock, host } = this.#context;
    const turn = new Turn(clock);
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      if (scans().crc32c(bytes, span.start + ATTRIBUTES_AT, span.end) !== crcOf(bytes, span.start)) return;
      try {
        for (const { value } of recordsOfBatch(bytes, span, reading.nextOffset, host.environment.codecs)) {
          const found = value === null ? null : decodeEvent(value);
          if (found?.partition.topic === REMOTE_METADATA_TOPIC) reading.claims.apply(found.event);
          else if (found !== null) listIn(reading, found.partition).apply(found.event);
        }
      } catch (error) {
        // Any client with the permission can produce there, which must not stop tiered storage for good.
        if (!(error instanceof WireError || error instanceof RecordsError || error instanceof CompressionError))
          throw error;
        const fields = { offset: reading.nextOffset, reason: error.message };
        this.#context.logger.warn(`skipped an invalid batch of ${REMOTE_METADATA_TOPIC}`, fields);
      }
      reading.nextOffset = nextOffsetOf(bytes, span.start);
      if (turn.isOver) await turn.next();
    }
  }

  async #topic(): Promise<TopicImage> {
    const { host } = this.#context;
    this.#context.requireRunning();
    if (host.image.topic(REMOTE_METADATA_TOPIC) === undefined) {
      await (this.#creating ??= this.#create().finally(() => (this.#creating = null)));
    }
    const topic = host.image.topic(REMOTE_METADATA_TOPIC);
    if (topic !== undefined) return topic;
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `${REMOTE_METADATA_TOPIC} is being created`);
  }

  async #create(): Promise<void> {
    const { host, settings } = this.#context;
    const replicationFactor = settings.metadataReplicas ?? Math.min(REPLICAS, serviceCount(host.image.brokers));
    const configs = Object.entries({
      "cleanup.policy": "delete",
      "retention.ms": "-1",
      "retention.bytes": "-1",
      "unclean.leader.election.enable": "false",
      "min.insync.replicas": String(Math.max(1, Math.min(settings.metadataMinIsr, replicationFactor - 1))),
    }).map(([name, value]) => ({ name, value }));
    const shape = { numPartitions: settings.metadataPartitions, replicationFactor, assignments: [] };
    const [result] = await host.createTopics([{ name: REMOTE_METADATA_TOPIC, ...shape, configs }], {
      validateOnly: false,
    });
    const { errorCode, errorMessage } = result!;
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return;
    throw new KafkaError(errorCode, `${REMOTE_METADATA_TOPIC} cannot be created: ${errorMessage}`);
  }
}

function listIn({ lists }: Reading, { index, topic, topicId }: PartitionId): SegmentList {
  const key = `${topicId} ${index}`;
  const list = lists.get(key) ?? new SegmentList({ topic, topicId, index });
  lists.set(key, list);
  return list;
}
