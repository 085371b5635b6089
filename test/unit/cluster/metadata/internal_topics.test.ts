import { expect, test } from "bun:test";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import type { PlanContext } from "../../../../engine/cluster/metadata/plans/plan.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { bootstrapped, planContext, replayed } from "../../../support/images.ts";
import {
  planAlterConfigs,
  planCreatePartitions,
  planCreateTopics,
  planDeleteTopics,
} from "../../../support/whole_plans.ts";

type Texts = Record<string, string>;
const TIERING = { "remote.log.storage.system.enable": "true", "rsm.config.storage.root": "/remote" };
const COMPACTED = { "cleanup.policy": "compact" };
const KEPT = { "retention.ms": "-1" };
const TOPICS: [string, Texts][] = [
  ["__consumer_offsets", COMPACTED],
  ["__transaction_state", COMPACTED],
  ["__share_group_state", KEPT],
  ["__remote_log_metadata", KEPT],
];
const listOf = (texts: Texts) => Object.entries(texts).map(([name, value]) => ({ name, value }));

function contextWith(topic: string, texts: Texts, properties: Texts = TIERING): PlanContext {
  const { image } = bootstrapped();
  const shape = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: listOf(texts) };
  const { records } = planCreateTopics(
    planContext(image),
    [topic, "t"].map((name) => ({ name, ...shape })),
  );
  return planContext(replayed(image, records), properties);
}

function alter(resourceName: string, before: Texts, after: Texts): string | null {
  const resource = { resourceType: ConfigResourceType.TOPIC, resourceName, configs: listOf(after) };
  return planAlterConfigs(contextWith(resourceName, before), [resource]).results[0]!.errorMessage;
}

test.each(TOPICS)("%s gets no more partitions, and is not deleted", (name, texts) => {
  const context = contextWith(name, texts);
  for (const plan of [
    planCreatePartitions(context, [{ name, count: 2, assignments: null }]),
    planDeleteTopics(context, [{ name, topicId: ZERO_UUID }]),
    planDeleteTopics(context, [{ name: null, topicId: context.image.topic(name)!.id }]),
  ]) {
    expect(plan).toMatchObject({ records: [], results: [{ errorCode: ErrorCode.POLICY_VIOLATION }] });
  }
});

test.each(TOPICS)("%s is deleted once nothing needs it", (topic, texts) => {
  const all = [topic, "t"].map((name) => ({ name, topicId: ZERO_UUID }));
  expect(planDeleteTopics(contextWith(topic, texts, {}), all).results).toMatchObject([
    { errorCode: 0 },
    { errorCode: 0 },
  ]);
});

test.each(TOPICS)("%s takes only configs that keep its state", (name, texts) => {
  expect(alter(name, texts, {})).toContain("cannot have cleanup.policy=delete with retention.ms=604800000");
  expect(alter(name, texts, { ...KEPT, "retention.bytes": "1" })).toContain("retention.bytes=1: ");
  expect(alter(name, texts, { "cleanup.policy": "compact,delete" })).toContain("would be lost");
  expect(alter(name, texts, { ...KEPT, "remote.storage.enable": "true" })).toContain("internal topic");
  expect(alter(name, texts, { ...COMPACTED, "retention.ms": "1" }) === null).toBe(texts === COMPACTED);
  expect(alter(name, texts, { ...texts, "segment.ms": "60000" })).toBeNull();
  expect(alter(name, {}, { "segment.ms": "60000" })).toBeNull();
  expect(alter(name, {}, texts)).toBeNull();
});
