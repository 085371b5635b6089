/** Tests log rate limiting when many groups lose their members at once, as after a deployment. */
import { expect, test } from "bun:test";
import { LineLogger } from "../../../../../engine/io/logger.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import { startTestBroker, until } from "../../../../support/broker/harness.ts";
import { LeapingClock } from "../../../../support/leaping_clock.ts";
import { createTopic, findGroup } from "../../../../support/group/wire_groups.ts";

const GROUPS = 40;

test("groups whose members fall silent together are a few lines", async () => {
  const clock = new LeapingClock();
  const lines: string[] = [];
  const write = (line: string) => void lines.push(line);
  const running = await startTestBroker({
    clock,
    logger: new LineLogger({ clock, level: "info", json: false, write }),
  });
  const client = await running.connect();
  await findGroup(client, "any");
  await createTopic(client, "t", 1);
  const beat = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
  for (let index = 0; index < GROUPS; index++) {
    const member = { memberId: `m${index}`, memberEpoch: 0, subscribedTopicNames: ["t"], topicPartitions: [] };
    const joined = await client.call(beat, { groupId: `g${index}`, rebalanceTimeoutMs: 10_000, ...member }, 1);
    expect(joined.errorCode).toBe(0);
  }
  await until(() => {
    clock.leap(60_000);
    return lines.some((line) => line.includes("suppressed"));
  }, "the rest is told");
  const told = lines.filter((line) => line.includes("members are removed"));
  expect(told.length).toBeLessThan(GROUPS / 4);
  const counted = told.map((line) => Number(/suppressed count=(\d+)/.exec(line)?.[1] ?? 1));
  expect(counted.reduce((sum, count) => sum + count, 0)).toBe(GROUPS);
  client.close();
  await running.stop();
});
