/** Internal topics of Streams applications are created once. Failures are reported and retried later. */
import { expect, test } from "bun:test";
import { InternalTopics } from "../../../../../../engine/server/coordinators/group/streams/internal_topics.ts";
import { SILENT_LOGGER } from "../../../../../../engine/io/logger.ts";
import type { CreatedTopic } from "../../../../../../engine/cluster/metadata/plans/plan_topics.ts";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../../../engine/core/model/errors.ts";
import { ManualClock } from "../../../../../support/manual_clock.ts";
import { settle } from "../../../../../support/group/consumer/stage.ts";

const topics = ["a", "b"].map((name) => ({ name, partitions: 1, replicationFactor: 0, topicConfigs: [] }));

test("a topic that is refused is named with the reason, in whatever order the answers come", async () => {
  const asked: string[][] = [];
  const clock = new ManualClock();
  const internal = new InternalTopics(
    (requests) => {
      asked.push(requests.map(({ name }) => name));
      const responses = requests.map(({ name }) => ({
        name,
        errorCode: name === "a" ? ErrorCode.POLICY_VIOLATION : ErrorCode.NONE,
        errorMessage: "not here",
      }));
      return Promise.resolve(responses.reverse() as unknown as CreatedTopic[]);
    },
    clock,
    SILENT_LOGGER,
  );
  expect(internal.ensure(topics, 1000)).toBeNull();
  // Creation is in progress, so this call sends no second request.
  expect(internal.ensure(topics, 1000)).toBeNull();
  await settle();
  expect(internal.ensure(topics.slice(0, 1), 1000)).toBe("a (not here)");
  clock.advance(1000);
  expect(internal.ensure(topics.slice(0, 1), 1000)).toBeNull();
  expect(asked).toEqual([["a", "b"], ["a"]]);
});

test("a controller that does not answer is a reason, too", async () => {
  const refusal = new KafkaError(ErrorCode.REQUEST_TIMED_OUT, "no controller responds");
  const internal = new InternalTopics(() => Promise.reject(refusal), new ManualClock(), SILENT_LOGGER);
  internal.ensure(topics, 1000);
  await settle();
  expect(internal.ensure(topics, 1000)).toBe("a (no controller responds), b (no controller responds)");
});
