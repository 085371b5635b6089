import { expect, test } from "bun:test";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { EMPTY_IMAGE } from "../../../../engine/cluster/metadata/image.ts";
import { MetadataWriter, outcomesOf } from "../../../../engine/cluster/metadata/metadata_writer.ts";
import { DONE, EMPTY_STEP } from "../../../../engine/cluster/metadata/plans/plan.ts";
import { METADATA_SLICES } from "../../../../engine/cluster/metadata/slices.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { MemoryMetadata, takeTurns } from "../../../support/memory_metadata.ts";

function setUp(batchRecords: number, turnSteps = Infinity) {
  const clock = new ManualClock();
  const log = new MemoryMetadata(EMPTY_IMAGE);
  const writer = new MetadataWriter(log, clock, { ...METADATA_SLICES, batchRecords, turnSteps });
  const batches = () => log.batches.map((batch) => batch.map(({ value }) => (value as { name: string }).name).join(""));
  return { batches, log, writer, turns: (count = 30) => takeTurns(clock, count) };
}

/** One step for each word, with a record for each letter. */
function steps(text: string) {
  return text
    .split(" ")
    .map((word) => ({
      records: word.split("").map((letter) => configRecord(32, "group", letter, "1")),
      results: [DONE],
    }));
}

test("a small change is one batch, written at once", () => {
  const { batches, writer } = setUp(5);
  void writer.write(() => steps("a bc d"));
  void writer.write(() => steps("e"));
  expect(batches()).toEqual(["abcd", "e"]);
});

test("a large change takes a turn for each batch, splits no step, and lets no other change in between", async () => {
  const { batches, turns, writer } = setUp(2);
  void writer.write(() => steps("a b c defg h"));
  void writer.write(() => steps("x"));
  await turns(0);
  expect(batches()).toEqual(["ab"]);
  await turns();
  expect(batches()).toEqual(["ab", "c", "defg", "h", "x"]);
});

test("many small changes share the limit of a turn", async () => {
  const { batches, turns, writer } = setUp(2);
  for (const word of "abcde") void writer.write(() => steps(word));
  expect(batches()).toEqual(["a", "b"]);
  await turns();
  expect(batches()).toEqual(["a", "b", "c", "d", "e"]);
});

test("a long search yields, and does not split the batch", async () => {
  const { batches, turns, writer } = setUp(5, 2);
  void writer.write(() => [...steps("a"), EMPTY_STEP, EMPTY_STEP, ...steps("b")]);
  expect(batches()).toEqual([]);
  await turns();
  expect(batches()).toEqual(["ab"]);
});

test("a step that asks for its offset gets it, although the quorum appends between turns", async () => {
  const { log, turns, writer } = setUp(5, 1);
  let promised = -1;
  let isDone = false;
  const written = writer.write(function* (nextOffset) {
    yield* steps("a");
    promised = nextOffset();
    yield* steps("b");
  });
  for (void written.then(() => (isDone = true)); !isDone; await turns(1)) void log.append(steps("q")[0]!.records);
  expect((await written).offset).toBe(promised as never);
});

test("a change does not run far ahead of its commits", async () => {
  const { batches, log, turns, writer } = setUp(1);
  log.uncommitted = [];
  void writer.write(() => steps("a b c d e f g"));
  await turns();
  expect(batches()).toHaveLength(4);
  log.uncommitted[0]!.resolve();
  await turns();
  expect(batches()).toHaveLength(5);
});

test("after a failure, a request's results tell which steps were committed", async () => {
  const { log, turns, writer } = setUp(2);
  log.batchesMax = 1;
  const written = writer.writeRequest(() => steps("a b c d e"));
  await turns();
  const { NONE, NOT_CONTROLLER } = ErrorCode;
  const codes = outcomesOf(await written).map(({ errorCode }) => errorCode);
  expect(codes).toEqual([NONE, NONE, NOT_CONTROLLER, NOT_CONTROLLER, NOT_CONTROLLER]);
});

test("a change that was planned on a lost batch is not written, and the next one is", async () => {
  const { batches, log, turns, writer } = setUp(5, 2);
  log.uncommitted = [];
  const changes = ["a", "b c d", "x"].map((text) => writer.writeRequest(() => steps(text)));
  log.uncommitted[0]!.reject(new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, "the disk is full"));
  log.uncommitted = null;
  await turns();
  expect(batches()).toEqual(["a", "x"]);
  expect((await Promise.all(changes)).map(({ failure }) => failure === null)).toEqual([false, false, true]);
});
