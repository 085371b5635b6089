import { expect, test } from "bun:test";
import { fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest } from "../../../../engine/core/wire/api/03_metadata.ts";
import { decode, encode, encodeInto } from "../../../../engine/core/wire/codec.ts";
import { decodeInSteps, encodeInSteps, hasMoreElements } from "../../../../engine/core/wire/step_codec.ts";
import { ELEMENTS_PER_STEP } from "../../../../engine/core/wire/wire_limits.ts";
import { RecordsHole, Writer } from "../../../../engine/core/wire/writer.ts";
import type { Segment } from "../../../../engine/core/wire/writer.ts";
import { forEachVersion } from "../../../support/wire/messages.ts";
import { Dice, randomMessage } from "../../../support/wire/random_values.ts";

function finish<Result>(steps: Iterator<void, Result>): { result: Result; pauses: number } {
  for (let pauses = 0; ; pauses++) {
    const step = steps.next();
    if (step.done === true) return { result: step.value, pauses };
  }
}

/** A hole stands as its length in dashes. */
function joined(segments: readonly Segment[]): Buffer {
  return Buffer.concat(segments.map((each) => (each instanceof Uint8Array ? each : Buffer.alloc(each.length, "-"))));
}

test("every message has the same bytes and values in steps as at once", () => {
  const dice = new Dice(7);
  forEachVersion((message, version) => {
    const value = randomMessage(message, version, dice);
    const bytes = encode(message, version, value);
    expect(joined(finish(encodeInSteps(message, version, value)).result)).toEqual(Buffer.from(bytes));
    const decoded = finish(decodeInSteps(message, version, bytes, 0, bytes.length)).result;
    expect(decoded).toEqual(decode(message, version, bytes));
  });
});

test("a long array pauses the decoder, which still refuses truncated bytes", () => {
  const topics = Array.from({ length: 10 * ELEMENTS_PER_STEP }, (_, id) => ({ name: `t${id}` }));
  const bytes = encode(metadataRequest, 9, { topics });
  const { pauses, result } = finish(decodeInSteps(metadataRequest, 9, bytes, 0, bytes.length));
  expect([pauses, result]).toEqual([10, decode(metadataRequest, 9, bytes)]);
  expect(() => finish(decodeInSteps(metadataRequest, 9, bytes, 0, bytes.length - 9))).toThrow("bytes end");
});

test("pieces keep holes and tagged fields in place", () => {
  const partitions = Array.from({ length: 80 * ELEMENTS_PER_STEP }, (_, partitionIndex) => ({
    partitionIndex,
    errorCode: 0,
    highWatermark: 1,
    abortedTransactions: null,
    currentLeader: { leaderId: 2, leaderEpoch: 3 },
    records: partitionIndex % 9_000 === 0 ? new RecordsHole(5) : new Uint8Array(1),
  }));
  const nodeEndpoints = partitions.map(({ partitionIndex: nodeId }) => ({ nodeId, host: "h", port: 1 }));
  const value = { throttleTimeMs: 0, responses: [{ partitions }], nodeEndpoints };
  const writer = new Writer();
  encodeInto(writer, fetchResponse, 16, value);
  const { pauses, result } = finish(encodeInSteps(fetchResponse, 16, value));
  expect(pauses).toBe(80);
  expect(joined(result).equals(joined(writer.takeSegments()))).toBe(true);
});

test("elements are counted at every depth", () => {
  const value = { topics: [{ partitions: [{}, {}], bytes: new Uint8Array(9) }, { names: ["a"] }] };
  expect([hasMoreElements(value, 4), hasMoreElements(value, 5)]).toEqual([true, false]);
});
