/** The records of a share group's dead-letter queue (KIP-1191), and the topic that may get them. */
import { allowsDeadLetters } from "../../../cluster/metadata/configs/dead_letter_configs.ts";
import { groupConfig } from "../../../cluster/metadata/configs/group_configs.ts";
import { ownTopicConfigs } from "../../../cluster/metadata/configs/topic_configs.ts";
import type { MetadataImage, TopicImage } from "../../../cluster/metadata/image.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { DEAD_LETTER_TOPIC_CONFIG } from "../../../core/config/dead_letter_config.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { queueOf, stateTopicOf } from "../../../core/model/queue_names.ts";
import type { RecordInput, StoredRecord } from "../../../core/model/records.ts";
import type { OffsetRange } from "./in_flight.ts";
import { ID_HEADER, attemptOf, deadRecord, idOfAddress, ownHeader, withOwnHeaders } from "./stored_job.ts";

/** Records that a group has given up. */
export interface DeadRange extends OffsetRange {
  readonly deliveryCount: number;
  /** Otherwise they have used up their deliveries. */
  readonly isRejected: boolean;
}

export interface LetterSource {
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
}

export type Destination =
  | { readonly kind: "topic"; readonly topic: TopicImage; readonly copiesRecords: boolean }
  | { readonly kind: "create"; readonly name: string }
  | { readonly kind: "refused"; readonly reason: string };

/** Applications match these texts, so they are Kafka's. */
const REJECTED = "Offset rejected by client.";
const EXHAUSTED = "Offset delivery count exceeded the threshold.";

const utf8 = new TextEncoder();

/** Null: the group has no dead-letter queue. */
export function deadLetterTopicOf(image: MetadataImage, config: BrokerConfig, groupId: string): string | null {
  if (!allowsDeadLetters(image)) return null;
  return groupConfig(image, config, groupId).text("errors.deadletterqueue.topic.name") || null;
}

/** The dead letters of a job queue are its dead jobs, whatever the group's configs say. Null for other records. */
export function deadJobsTopicOf(groupId: string, topic: string): string | null {
  const queue = groupId === topic ? queueOf(topic) : null;
  return queue === null ? null : stateTopicOf(queue);
}

/** Whoever may configure a group chooses the name, so the topic and the broker must both allow the write. */
export function destinationOf(image: MetadataImage, config: BrokerConfig, source: LetterSource): Destination {
  const { groupId } = source;
  const ofJobs = deadJobsTopicOf(groupId, source.topic);
  if (ofJobs !== null) {
    const topic = image.topic(ofJobs);
    return topic === undefined ? refused(`${ofJobs} is missing`) : { kind: "topic", topic, copiesRecords: true };
  }
  const name = deadLetterTopicOf(image, config, groupId);
  if (name === null) return refused("the group no longer has a dead-letter queue");
  if (name === source.topic) return refused(`the group reads ${name}, so its letters would return for ever`);
  const prefix = config.text("errors.deadletterqueue.topic.name.prefix") ?? "";
  if (name.startsWith("__")) return refused(`the name ${name} is reserved for internal topics`);
  if (!name.startsWith(prefix)) {
    return refused(`${name} must begin with "${prefix}" (errors.deadletterqueue.topic.name.prefix)`);
  }
  const topic = image.topic(name);
  if (topic === undefined) {
    if (config.flag("errors.deadletterqueue.auto.create.topics.enable")) return { kind: "create", name };
    return refused(`create the topic ${name} with ${DEAD_LETTER_TOPIC_CONFIG}=true`);
  }
  if (ownTopicConfigs(image, topic).get(DEAD_LETTER_TOPIC_CONFIG)?.trim().toLowerCase() !== "true") {
    return refused(`set ${DEAD_LETTER_TOPIC_CONFIG}=true on the topic ${name}`);
  }
  const copiesRecords = groupConfig(image, config, groupId).flag("errors.deadletterqueue.copy.record.enable");
  return { kind: "topic", topic, copiesRecords };
}

/** Without `original` the letter has only its headers. */
export function deadLetter(
  { groupId, partition, topic }: LetterSource,
  { deliveryCount, isRejected }: DeadRange,
  offset: Offset,
  original: StoredRecord | null,
): RecordInput {
  const message = isRejected ? REJECTED : EXHAUSTED;
  const context = { topic, partition, offset, group: groupId, "delivery.count": deliveryCount, message };
  const headers = Object.entries(context).map(([name, value]) => ({
    key: `__dlq.errors.${name}`,
    value: utf8.encode(String(value)),
  }));
  return { key: original?.key ?? null, value: original?.value ?? null, headers };
}

/** As a worker writes it. The key has the record's address, so a letter that is written twice is one dead job. */
export function deadJob(
  { partition }: LetterSource,
  range: DeadRange,
  record: StoredRecord,
  atMs: number,
): RecordInput {
  const address = idOfAddress({ partition, offset: record.offset });
  const id = ownHeader(record, ID_HEADER) ?? address;
  const error = range.isRejected
    ? "a share consumer rejected it"
    : `it was delivered ${range.deliveryCount} times, and no share consumer accepted it`;
  return deadRecord(withOwnHeaders(record, id, attemptOf(record)), address, error, atMs);
}

function refused(reason: string): Destination {
  return { kind: "refused", reason };
}
