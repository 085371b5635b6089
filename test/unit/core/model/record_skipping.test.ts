import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { BATCH_HEADER_BYTES } from "../../../../engine/core/model/record_batch.ts";
import { RecordCursor, RecordsError } from "../../../../engine/core/model/records.ts";
import { makeBatch } from "../../../support/log_harness.ts";

const VALUES = Array.from({ length: 100 }, (_, index) => "x".repeat(3 * index));
const BATCH = makeBatch(VALUES);

test("skipping takes no field, and goes on at the wanted record", () => {
  for (let offset = 0; offset <= VALUES.length; offset++) {
    const taken: number[] = [];
    const cursor = new RecordCursor(BATCH, 0, BATCH.subarray(BATCH_HEADER_BYTES), (_, start, end) =>
      taken.push(end - start),
    );
    cursor.skipTo(offset as Offset);
    expect(cursor.next()?.offset ?? VALUES.length).toBe(offset);
    expect(taken).toEqual(offset < VALUES.length ? [3 * offset] : []);
  }
});

test("a malformed record on the way fails the next one", () => {
  const cursor = new RecordCursor(BATCH, 0, BATCH.subarray(BATCH_HEADER_BYTES, 500));
  cursor.skipTo(99 as Offset);
  expect(() => cursor.next()).toThrow(RecordsError);
});
