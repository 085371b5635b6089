import { assert, unreachable } from "../../core/base/assert.ts";
import { readInt16, readInt32, readInt64, writeInt64 } from "../../core/base/int64.ts";
import { VarintCursor } from "../../core/base/varint.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import { produceRequest, produceResponse } from "../../core/wire/api/00_produce.ts";
import { findApi, requestHeaderVersion, responseHeaderVersion } from "../../core/wire/apis.ts";
import { encode, encodeInto } from "../../core/wire/codec.ts";
import { requestHeader, responseHeader } from "../../core/wire/headers.ts";
import type { Message } from "../../core/wire/schema.ts";
import { RecordsHole, Writer } from "../../core/wire/writer.ts";

/**
 * Requests that are encoded once and sent with another correlation id, and the places in their answers
 * at which there is something to look at. Places are found by encoding two messages that differ in one field
 * and comparing them, so that every version of the wire floor's declarations is served.
 */

/** Behind a frame's length, API key and version. */
export const CORRELATION_AT = 8;
/** In an answer: behind its length. */
export const ANSWER_CORRELATION_AT = 4;
const CLIENT_ID = "millrace-bench";
const TIMEOUT_MS = 30_000;
/** How long a broker may hold a fetch that finds nothing. */
const FETCH_WAIT_MS = 500;

/** One topic-partition, as requests name it. All topics of a run have names of one length. */
export interface Place {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
}

/** A produce request around a batch: head, batch, tail. */
export interface ProduceFrame {
  readonly head: Uint8Array;
  readonly tail: Uint8Array;
}

export function produceFrame(place: Place, version: number, acks: number, batchBytes: number): ProduceFrame {
  const writer = new Writer();
  writer.beginFrame();
  putHeader(writer, produceRequest, version);
  encodeInto(writer, produceRequest, version, {
    acks,
    timeoutMs: TIMEOUT_MS,
    topicData: [{
      name: place.topic,
      topicId: place.topicId,
      partitionData: [{ index: place.partition, records: new RecordsHole(batchBytes) }],
    }],
  });
  writer.endFrame();
  const [head, hole, tail] = writer.takeSegments();
  assert(head instanceof Uint8Array && hole instanceof RecordsHole, "no batch in a produce request");
  return { head: head.slice(), tail: tail instanceof Uint8Array ? tail.slice() : new Uint8Array() };
}

/** In an answer to a produce request, from the first byte of its length on. */
export interface ProduceAnswer {
  readonly errorAt: number;
  readonly baseOffsetAt: number;
}

export function produceAnswer(place: Place, version: number): ProduceAnswer {
  const answer = (errorCode: number, baseOffset: number): Uint8Array => {
    const partitionResponses = [{ index: 0, errorCode, baseOffset }];
    return encode(produceResponse, version, {
      responses: [{ name: place.topic, topicId: place.topicId, partitionResponses }],
    });
  };
  const plain = answer(0, 0);
  const start = answerStart(produceResponse, version);
  return {
    errorAt: start + differenceAt(plain, answer(0x0101, 0)),
    // The last of its eight bytes is the one that differs.
    baseOffsetAt: start + differenceAt(plain, answer(0, 1)) - 7,
  };
}

/** A fetch request for one partition. */
export interface FetchFrame {
  readonly bytes: Uint8Array;
  readonly offsetAt: number;
}

export function fetchFrame(place: Place, version: number, maxBytes: number): FetchFrame {
  const at = (fetchOffset: number): Uint8Array => {
    const writer = new Writer();
    writer.beginFrame();
    putHeader(writer, fetchRequest, version);
    encodeInto(writer, fetchRequest, version, {
      maxWaitMs: FETCH_WAIT_MS,
      minBytes: 1,
      topics: [{
        topic: place.topic,
        topicId: place.topicId,
        partitions: [{ partition: place.partition, fetchOffset, partitionMaxBytes: maxBytes }],
      }],
      forgottenTopicsData: [],
    });
    writer.endFrame();
    return writer.take().slice();
  };
  const bytes = at(0);
  return { bytes, offsetAt: differenceAt(bytes, at(1)) - 7 };
}

export function setFetchOffset(frame: FetchFrame, bytes: Uint8Array, at: number, offset: number): void {
  writeInt64(bytes, at + frame.offsetAt, offset);
}

/** In an answer to a fetch of one partition, from the first byte of its length on. */
export interface FetchAnswer {
  /** -1: this version has none. */
  readonly requestErrorAt: number;
  readonly errorAt: number;
  readonly recordsAt: number;
  readonly flexible: boolean;
  /** Enough to read all of the above and the first batch's base offset. */
  readonly headBytes: number;
}

/** A length of records takes this many bytes at most, the base offset behind it eight. */
const RECORDS_LENGTH_BYTES_MAX = 5;
const BASE_OFFSET_BYTES = 8;

export function fetchAnswer(place: Place, version: number): FetchAnswer {
  const answer = (requestError: number, errorCode: number, records: Uint8Array): Uint8Array =>
    encode(fetchResponse, version, {
      throttleTimeMs: 0,
      errorCode: requestError,
      responses: [{
        topic: place.topic,
        topicId: place.topicId,
        partitions: [{
          partitionIndex: 0,
          errorCode,
          highWatermark: 0,
          abortedTransactions: [],
          records,
        }],
      }],
    });
  const none = new Uint8Array();
  const plain = answer(0, 0, none);
  const start = answerStart(fetchResponse, version);
  const hasRequestError = version >= 7;
  const flexible = version >= 12;
  // Of four bytes of length the last differs; of a varint the first.
  const recordsAt = differenceAt(plain, answer(0, 0, new Uint8Array(1))) - (flexible ? 0 : 3);
  return {
    requestErrorAt: hasRequestError ? start + differenceAt(plain, answer(0x0101, 0, none)) : -1,
    errorAt: start + differenceAt(plain, answer(0, 0x0101, none)),
    recordsAt: start + recordsAt,
    flexible,
    headBytes: start + recordsAt + RECORDS_LENGTH_BYTES_MAX + BASE_OFFSET_BYTES,
  };
}

/** What the head of an answer says, `have` bytes of which are there (all of it, or `headBytes`). */
export interface FetchedHead {
  readonly errorCode: number;
  readonly recordsBytes: number;
  /** Where the records begin in the frame. */
  readonly recordsAt: number;
  /** -1 without records. */
  readonly baseOffset: number;
}

export function readFetchedHead(answer: FetchAnswer, head: Uint8Array, have: number): FetchedHead {
  const none = { recordsBytes: 0, recordsAt: have, baseOffset: -1 };
  const requestError = answer.requestErrorAt < 0 ? 0 : readInt16(head, answer.requestErrorAt);
  if (requestError !== 0) return { errorCode: requestError, ...none };
  if (have < answer.recordsAt + 1) return { errorCode: ANSWER_TOO_SHORT, ...none };
  const errorCode = readInt16(head, answer.errorAt);
  if (errorCode !== 0) return { errorCode, ...none };
  const { recordsBytes, recordsAt } = recordsLength(answer, head, have);
  if (recordsBytes <= 0) return { errorCode, ...none };
  const baseOffset = recordsBytes < BASE_OFFSET_BYTES ? -1 : readInt64(head, recordsAt);
  return { errorCode, recordsBytes, recordsAt, baseOffset };
}

/** No code of Kafka's: an answer without the partition that was asked for. */
export const ANSWER_TOO_SHORT = -1000;

function recordsLength(
  answer: FetchAnswer,
  head: Uint8Array,
  have: number,
): { recordsBytes: number; recordsAt: number } {
  if (!answer.flexible) {
    return { recordsBytes: readInt32(head, answer.recordsAt), recordsAt: answer.recordsAt + 4 };
  }
  const cursor = new VarintCursor(head, answer.recordsAt, have);
  const recordsBytes = cursor.readUvarint() - 1;
  return { recordsBytes, recordsAt: cursor.at };
}

function putHeader(writer: Writer, request: Message, version: number): void {
  const api = findApi(request.apiKey);
  assert(api !== undefined, "no such api", request.apiKey);
  encodeInto(writer, requestHeader, requestHeaderVersion(api, version), {
    requestApiKey: request.apiKey,
    requestApiVersion: version,
    correlationId: 0,
    clientId: CLIENT_ID,
  });
}

/** Bytes of a frame before the answer's body: its length and header. */
function answerStart(response: Message, version: number): number {
  const headerVersion = responseHeaderVersion(findApi(response.apiKey)!, version);
  return 4 + encode(responseHeader, headerVersion, { correlationId: 0 }).length;
}

/** The first place at which two messages differ. */
function differenceAt(one: Uint8Array, other: Uint8Array): number {
  for (let at = 0; at < one.length; at++) if (one[at] !== other[at]) return at;
  return unreachable("messages that should differ do not");
}
