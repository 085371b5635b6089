/** Creates, configures, lists and deletes topics. Each request may be served twice. */
import type { TopicPlace } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { AlterOperation } from "../../../cluster/metadata/plans/plan_configs.ts";
import { ConfigResourceType } from "../../../cluster/metadata/image.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../core/wire/api/20_delete_topics.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../../core/wire/api/32_describe_configs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../core/wire/api/44_incremental_alter_configs.ts";
import { sleep } from "../../../io/async/wait.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import { KEEP_RECORDS } from "../../default_retention.ts";
import type { TopicWish } from "../backend.ts";
import type { Link } from "./link.ts";

/** Below the time for which a client waits for a response. */
const WAIT_MS = 5_000;
const BROKER_DEFAULT = -1;
/** DescribeConfigs' source of a config that the topic itself has. */
const OWN_CONFIG = 1;
const SPREAD_POLL_MS = 10;
const SPREAD_POLLS_MAX = 50;
const TOPIC = ConfigResourceType.TOPIC;

/** Null if the broker that was asked knows no such topic. */
export function findTopic({ cluster }: Link, operation: Operation, name: string): Promise<TopicPlace | null> {
  const find = (): Promise<TopicPlace | null> =>
    cluster.topic(name, false, true).catch((error: unknown) => {
      if (error instanceof KafkaError && error.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return null;
      throw error;
    });
  return operation.retry(() => operation.during(find()));
}

export async function createTopic(
  link: Link,
  operation: Operation,
  name: string,
  wish: TopicWish,
): Promise<TopicPlace> {
  const configs = Object.entries({ ...KEEP_RECORDS, ...wish.configs }).map(([key, value]) => ({ name: key, value }));
  const topic = {
    name,
    numPartitions: wish.partitionCount,
    replicationFactor: BROKER_DEFAULT,
    assignments: [],
    configs,
    isOfLibrary: true,
  };
  for (;;) {
    await operation.callAny(async (client) => {
      const call = { request: createTopicsRequest, response: createTopicsResponse };
      const { errorCode, errorMessage } = (await client.call(call, { topics: [topic], timeoutMs: WAIT_MS })).topics[0]!;
      if (errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) refuseError(errorCode, `topic ${name}`, errorMessage);
    });
    const place = await untilSpread(link, operation, name, (found) => found !== null);
    if (place !== null) return place;
    operation.waitsFor(new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `no broker knows the new topic ${name}`));
  }
}

/** By id, so that a repeated request cannot delete a later topic of this name. */
export async function deleteTopic(link: Link, operation: Operation, { id, name }: TopicPlace): Promise<void> {
  await operation.callAny(async (client) => {
    const call = { request: deleteTopicsRequest, response: deleteTopicsResponse };
    const request = { topics: [{ topicId: id }], topicNames: [name], timeoutMs: WAIT_MS };
    const { errorCode, errorMessage } = (await client.call(call, request)).responses[0]!;
    const isGone = errorCode === ErrorCode.UNKNOWN_TOPIC_ID || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    if (!isGone) refuseError(errorCode, `topic ${name}`, errorMessage);
  });
  await untilSpread(link, operation, name, (found) => found?.id !== id);
}

export function topicNames(operation: Operation): Promise<string[]> {
  return operation.callAny(async (client) => {
    const call = { request: metadataRequest, response: metadataResponse };
    return (await client.call(call, { topics: null })).topics.map(({ name }) => name!);
  });
}

/** Changes only what differs, so that opening a topic needs no permission to alter it. */
export async function applyConfigs(operation: Operation, name: string, wanted: Readonly<Record<string, string>>) {
  const present = await describeConfigs(operation, name, Object.keys(wanted));
  const configs = Object.entries(wanted)
    .filter(([key, value]) => present.get(key)?.value !== value || present.get(key)?.configSource !== OWN_CONFIG)
    .map(([key, value]) => ({ name: key, configOperation: AlterOperation.SET, value }));
  if (configs.length === 0) return;
  await operation.callAny(async (client) => {
    const call = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
    const request = { resources: [{ resourceType: TOPIC, resourceName: name, configs }], validateOnly: false };
    const { errorCode, errorMessage } = (await client.call(call, request)).responses[0]!;
    refuseError(errorCode, `topic ${name}`, errorMessage);
  });
}

/** Empty if the user may not see them. */
export function describeConfigs(
  operation: Operation,
  name: string,
  configurationKeys: string[],
): Promise<Map<string, { readonly value: string | null; readonly configSource: number }>> {
  return operation.callAny(async (client) => {
    const resources = [{ resourceType: TOPIC, resourceName: name, configurationKeys }];
    const { results } = await client.call(
      { request: describeConfigsRequest, response: describeConfigsResponse },
      { resources },
    );
    const { configs, errorCode, errorMessage } = results[0]!;
    if (errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) refuseError(errorCode, `topic ${name}`, errorMessage);
    return new Map(configs.map((config) => [config.name, config]));
  });
}

/**
 * The program's next request may go to any broker, so this asks each in turn until all show a change. One that is cut
 * off never will. Resolves to the last response that did, or null.
 */
async function untilSpread(
  link: Link,
  operation: Operation,
  name: string,
  showsChange: (found: TopicPlace | null) => boolean,
): Promise<TopicPlace | null> {
  let changed: TopicPlace | null = null;
  for (let polls = 0, agreeing = 0; agreeing < link.cluster.addressCount && polls < SPREAD_POLLS_MAX; polls++) {
    const found = await findTopic(link, operation, name);
    if (showsChange(found)) [changed, agreeing] = [found, agreeing + 1];
    else {
      agreeing = 0;
      await operation.during(sleep(link.machine.clock, SPREAD_POLL_MS));
    }
  }
  return changed;
}
