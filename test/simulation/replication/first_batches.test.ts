/** A later batch of an idempotent producer must not overtake its first one (KAFKA-15591). */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { FIRST_BATCH_WAIT_MS } from "../../../engine/server/kafka/first_batches.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode;

/** Sends one record, whose value is its sequence, and returns the error code. */
function send(harness: ClusterHarness, baseSequence: number, { at = 1, producerId = 7 } = {}): number {
  const records = [makeBatch([String(baseSequence)], { producerId, producerEpoch: 0, baseSequence })];
  const body = { acks: -1, timeoutMs: 5_000, topicData: [{ name: "t", partitionData: [{ index: 0, records }] }] };
  const { responses } = harness.call(at, { request: produceRequest, response: produceResponse }, body, 9);
  return responses[0]!.partitionResponses[0]!.errorCode;
}

function create(harness: ClusterHarness, replicas = [1]): void {
  harness.createTopic("t", [replicas]);
  harness.until(() => harness.isLed("t"));
}

function refusedBeforeCreation(): ClusterHarness {
  const harness = new ClusterHarness(1, 3);
  expect(send(harness, 0)).toBe(UNKNOWN_TOPIC_OR_PARTITION);
  create(harness);
  return harness;
}

test("a batch that arrives just after its partition waits for the one that arrived just before", () => {
  const harness = refusedBeforeCreation();
  expect([1, 0, 1].map((sequence) => send(harness, sequence))).toEqual([OUT_OF_ORDER_SEQUENCE_NUMBER, NONE, NONE]);
  expect(harness.valuesAt(1, "t")).toEqual(["0", "1"]);
});

test("it also waits if another producer has written meanwhile", () => {
  const harness = refusedBeforeCreation();
  expect(send(harness, 0, { producerId: 8 })).toBe(NONE);
  expect([1, 0, 1].map((sequence) => send(harness, sequence))).toEqual([OUT_OF_ORDER_SEQUENCE_NUMBER, NONE, NONE]);
});

test("it does not wait for good", () => {
  const harness = refusedBeforeCreation();
  harness.world.time.advance(FIRST_BATCH_WAIT_MS + 5_000);
  expect(send(harness, 1)).toBe(NONE);
});

test("a producer may continue its sequence in an empty log, as after its topic was created again", () => {
  const harness = new ClusterHarness(1, 3);
  expect(send(harness, 5)).toBe(UNKNOWN_TOPIC_OR_PARTITION);
  create(harness);
  expect(send(harness, 5)).toBe(NONE);
});

test.each([
  ["waits for a first batch that it has refused as a follower", false, OUT_OF_ORDER_SEQUENCE_NUMBER],
  ["does not wait for one that it has copied since", true, NONE],
])("a new leader %s", (_, isRetried, errorCode) => {
  const harness = new ClusterHarness(1, 3);
  create(harness, [1, 2]);
  harness.until(() => harness.valuesAt(2, "t") !== null);
  expect(send(harness, 0, { at: 2 })).toBe(NOT_LEADER_OR_FOLLOWER);
  if (isRetried) expect(send(harness, 0)).toBe(NONE);
  harness.restart(1);
  harness.until(() => harness.partition("t").leader === 2 && harness.isLed("t"));
  expect(send(harness, 1, { at: 2 })).toBe(errorCode);
});
