/** The hand-written decoder of stream frames agrees with their declaration, however a frame was fragmented. */
import { expect, test } from "bun:test";
import { BATCH_HEADER_BYTES } from "../../../../engine/core/model/record_batch.ts";
import { replicaStreamResponse } from "../../../../engine/core/wire/api/1002_replica_stream.ts";
import { decode, encode } from "../../../../engine/core/wire/codec.ts";
import { decodeStreamFrame } from "../../../../engine/core/wire/stream_frame.ts";
import { WireError } from "../../../../engine/core/wire/wire_error.ts";
import { Chance } from "../../../support/chance.ts";
import { makeBatch } from "../../../support/log_harness.ts";

const RESPONSE_HEADER = Uint8Array.of(0, 0, 0, 9, 0);

function frameOf(body: Uint8Array, nextPieceBytes = () => Infinity) {
  const whole = Buffer.concat([RESPONSE_HEADER, body]);
  const pieces = [];
  for (let at = 0; at < whole.length; at += pieces.at(-1)!.length) {
    pieces.push(Uint8Array.from(whole.subarray(at, at + (at === 0 ? 4 : 0) + nextPieceBytes())));
  }
  return { bytes: pieces[0]!, start: 0, end: pieces[0]!.length, rest: pieces.slice(1), length: whole.length };
}

function bodyOf(records: readonly (Uint8Array | null)[], wantsReceipt = false, detached: number[] = []) {
  const entries = records.map((records, handle) => ({
    handle,
    highWatermark: 2 ** 40 + handle,
    logStartOffset: 7 * handle,
    records,
  }));
  return encode(replicaStreamResponse, 0, { errorCode: 0, wantsReceipt, entries, detached });
}

test.each(Array.from({ length: 100 }, (_, seed) => seed))("both decoders agree, seed %p", (seed) => {
  const chance = new Chance(seed);
  const some = <Item>(make: () => Item) => Array.from({ length: chance.below(5) }, make);
  const runs = some(() => some(() => makeBatch(["x".repeat(chance.below(300))])));
  const records = runs.map((run) => (run.length === 0 && chance.is(0.5) ? null : Buffer.concat(run)));
  const detached = some(() => chance.below(1000));
  const body = bodyOf(records, chance.is(0.5), detached);
  const declared = decode(replicaStreamResponse, 0, body);
  const frame = decodeStreamFrame(frameOf(body, () => 1 + chance.below(chance.one([3, 100, 5_000]))));
  expect([frame.wantsReceipt, frame.detached]).toEqual([declared.wantsReceipt, declared.detached]);
  expect(frame.entries).toMatchObject(
    declared.entries.map(({ records, ...offsets }) => ({ ...offsets, recordBytes: records?.length ?? 0 })),
  );
  const batches = frame.entries.map(({ endBatch, firstBatch }) => frame.batches.slice(firstBatch, endBatch));
  expect(batches.map((run) => run.map((pieces): Uint8Array => Uint8Array.from(Buffer.concat(pieces))))).toEqual(runs);
  for (const [first] of frame.batches) expect(first!.length).toBeGreaterThanOrEqual(BATCH_HEADER_BYTES);
});

test.each([-1, 0, 1 << 20])("a batch length of %p spoils only its own entry", (length) => {
  const good = makeBatch(["good"]);
  const damaged = makeBatch(["damaged"]);
  new DataView(damaged.buffer, damaged.byteOffset).setInt32(8, length);
  const { batches } = decodeStreamFrame(frameOf(bodyOf([Buffer.concat([damaged, good]), good])));
  expect(batches.map((pieces) => Buffer.concat(pieces).length)).toEqual([damaged.length + good.length, good.length]);
});

test("every truncated frame is refused", () => {
  const body = bodyOf([makeBatch(["one"]), null], true, [3]);
  for (let length = 0; length < body.length; length++) {
    expect(() => decodeStreamFrame(frameOf(body.subarray(0, length)))).toThrow(WireError);
  }
});
