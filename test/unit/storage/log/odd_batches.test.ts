/**
 * How a partition handles batches whose header, records or compressed stream are inconsistent, in every codec.
 * test/external/foreign/kafka/odd_batches.check.ts compares the outcomes with Apache Kafka.
 */
import { describe, expect, test } from "bun:test";
import { Codec } from "../../../../engine/core/model/compression.ts";
import type { CodecName } from "../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import { Partition } from "../../../../engine/storage/partition/partition.ts";
import { crc32c, openLog, readBatches, verifyAfterEach } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { BASE_TIME, ODD_BATCHES, oddBatch } from "../../../support/odd_batches.ts";
import { ODD_OUTCOMES, outcomeIn } from "../../../support/odd_outcomes.ts";

verifyAfterEach();

const AFTER = (BASE_TIME + 10_000) as TimestampMs;
const CODECS = Object.keys(Codec) as CodecName[];

test("each has an outcome", () => {
  expect(Object.keys(ODD_OUTCOMES).sort()).toEqual(Object.keys(ODD_BATCHES).sort());
});

describe.each(CODECS)("in %s", (name) => {
  test.each(Object.keys(ODD_BATCHES))("%s", async (what) => {
    const { log, clock } = openLog({ config: { flushMode: "os" }, clock: new ManualClock(AFTER) });
    const partition = new Partition(log, 0 as never);
    const sent = oddBatch(Codec[name], ODD_BATCHES[what]!);
    const records = sent.slice(batch.BATCH_HEADER_BYTES);
    const result = await partition.appendInOrder([sent]);
    const expected = outcomeIn(what, name);
    if (expected.refused !== undefined) {
      expect(result).toMatchObject({ ok: false, errorCode: ErrorCode[expected.refused] });
      const blamed = result.ok ? [] : (result.recordErrors ?? []).map(({ batchIndex }) => batchIndex);
      expect(blamed).toEqual([...(expected.blames ?? [])]);
      return;
    }
    expect(result).toMatchObject({ ok: true });
    clock.endTick();
    const { bytes } = readBatches(log)[0]!;
    expect(batch.maxTimestampOf(bytes, 0) as number).toBe(expected.maxTimestamp!);
    expect(batch.attributesOf(bytes, 0)).toBe(Codec[name]);
    expect(batch.crcOf(bytes, 0)).toBe(crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length));
    expect(Buffer.compare(bytes.subarray(batch.BATCH_HEADER_BYTES), records)).toBe(0);
  });
});
