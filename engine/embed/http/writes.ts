/** PUT, POST and DELETE. Each is one conditional write in one partition, so several nodes need no lock. */
import { isSameData } from "../../core/base/same_data.ts";
import { ConflictError } from "../../database/conflict_error.ts";
import type { Deadline } from "./deadline.ts";
import { mediaTypeOf, messagesOf } from "./messages.ts";
import { formatOffset } from "./offsets.ts";
import { HttpRefusal } from "./reply.ts";
import type { Reply, ReplyHeaders } from "./reply.ts";
import { expiryOf, isClosing, producerOf, shortHeader } from "./request_parts.ts";
import type { Producer, StreamName } from "./request_parts.ts";
import type { StoredStream } from "./stored_stream.ts";
import { isTopicGone } from "./streams.ts";
import type { Streams } from "./streams.ts";

export interface Write {
  readonly request: Request;
  readonly body: Uint8Array;
  readonly deadline: Deadline;
}

interface Append extends Omit<Write, "request"> {
  readonly contentType: string | null;
  readonly closes: boolean;
  readonly producer: Producer | null;
  readonly seq: string | null;
}

/** What a stream stores of an idempotent producer's last request. */
interface ProducerMark {
  readonly epoch: number;
  readonly seq: number;
  readonly closes: boolean;
}

const ATTEMPTS_MAX = 16;
const SEQ_MARK = "seq";

export async function create(streams: Streams, name: StreamName, { body, deadline, request }: Write): Promise<Reply> {
  const { headers } = request;
  if (["stream-forked-from", "stream-fork-offset", "stream-fork-sub-offset"].some((each) => headers.has(each))) {
    throw new HttpRefusal(501, "forks are not supported: read the source, and create a stream with its content");
  }
  const contentType = shortHeader(headers, "content-type") || "application/octet-stream";
  const mediaType = mediaTypeOf(contentType);
  const expiry = expiryOf(headers);
  const closes = isClosing(headers);
  const values = messagesOf(body, mediaType, name.key!);
  return untilNoConflict(async () => {
    const stream = await streams.load(name, true);
    await streams.requireUncompacted(stream);
    if (stream.isExpired) return stream.erase().then(() => null);
    if (!stream.exists) {
      const tail = await stream.create({ contentType, expiry, closes, values }, deadline);
      const location = request.url.split("?", 1)[0]!;
      streams.forget(name);
      return { status: 201, headers: { ...endHeaders(stream, tail, closes), "content-type": contentType, location } };
    }
    if (stream.mediaType !== mediaType || stream.isClosed !== closes || !isSameData(stream.expiry, expiry)) {
      throw new HttpRefusal(409, "the stream exists with another content type, expiry or closure: see HEAD");
    }
    return { status: 200, headers: { ...endHeaders(stream), "content-type": stream.contentType } };
  });
}

export function remove(streams: Streams, name: StreamName, deadline: Deadline): Promise<Reply> {
  return untilNoConflict(async () => {
    await (await streams.existing(name)).erase(deadline);
    streams.forget(name);
    return { status: 204, headers: {} };
  });
}

export function append(streams: Streams, name: StreamName, write: Write): Promise<Reply> {
  const { body, deadline } = write;
  const { headers } = write.request;
  const closes = isClosing(headers);
  const producer = producerOf(headers);
  const seq = shortHeader(headers, "stream-seq");
  const request = { body, deadline, contentType: headers.get("content-type"), closes, producer, seq };
  if (body.length === 0 && !closes) throw new HttpRefusal(400, "give a body to append, or Stream-Closed: true");
  if (body.length > 0 && !request.contentType) throw new HttpRefusal(400, "give the Content-Type of the stream");
  if (producer === null && seq === null) return appendSoon(streams, name, request);
  return streams.inTurn(name, () => appendSoon(streams, name, request));
}

/** A remembered state saves the lookups, but only a write can prove it current. Every other outcome needs a load. */
async function appendSoon(streams: Streams, name: StreamName, request: Append): Promise<Reply> {
  const remembered = request.closes ? undefined : streams.remembered(name);
  try {
    const reply = remembered?.isExpired === false ? await appendTo(streams, remembered, request, false) : null;
    if (reply !== null) return reply;
  } catch (error) {
    if (!(error instanceof ConflictError || error instanceof HttpRefusal || isTopicGone(error))) throw error;
  }
  streams.forget(name);
  return untilNoConflict(async () => {
    const stream = await streams.existing(name);
    if (request.body.length > 0) await streams.requireUncompacted(stream);
    const reply = await appendTo(streams, stream, request, true);
    if (!request.closes) streams.remember(stream);
    return reply;
  });
}

/** Resolves to null if the reply would rest on a state that is not current. */
async function appendTo(
  streams: Streams,
  stream: StoredStream,
  request: Append,
  isCurrent: boolean,
): Promise<Reply | null> {
  const { body, closes, contentType, producer, seq } = request;
  const marks = producer === null && seq === null ? null : new Map<string, object>();
  const last = producer && (await stream.mark<ProducerMark>(markOf(producer)));
  const isClosedAgain = producer === null ? body.length === 0 : last?.closes === true && last.seq === producer.seq;
  if (producer !== null && last !== null && producer.epoch < last.epoch) {
    const headers = { "producer-epoch": String(last.epoch) };
    throw new HttpRefusal(403, "a later epoch of this producer has written: stop, or claim a higher one", headers);
  }
  const isRepeated = producer !== null && last?.epoch === producer.epoch && producer.seq <= last.seq;
  if (stream.isClosed && !(isClosedAgain && (producer === null || isRepeated))) {
    throw new HttpRefusal(409, "the stream is closed: write to another one", endHeaders(stream));
  }
  if (stream.isClosed || isRepeated) {
    return isCurrent ? { status: 204, headers: { ...endHeaders(stream), ...(last && producerHeaders(last)) } } : null;
  }
  if (body.length > 0 && contentType !== stream.contentType && mediaTypeOf(contentType!) !== stream.mediaType) {
    throw new HttpRefusal(409, `the stream has another content type: send ${stream.mediaType}`);
  }
  if (producer !== null) {
    requireNext(producer, last);
    marks!.set(markOf(producer), { epoch: producer.epoch, seq: producer.seq, closes });
  }
  if (seq !== null) {
    const lastSeq = (await stream.mark<{ seq: string }>(SEQ_MARK))?.seq ?? null;
    if (lastSeq !== null && seq <= lastSeq) throw new HttpRefusal(409, `Stream-Seq: give one after ${lastSeq}`);
    marks!.set(SEQ_MARK, { seq });
  }
  const values = messagesOf(body, stream.mediaType, stream.name.key!);
  if (body.length > 0 && values.length === 0) throw new HttpRefusal(400, "the array is empty: give a message");
  // Without a record of its own, a close has to ask where the others ended.
  const tail =
    (await stream.append(values, closes, marks, streams.groups, request.deadline)) ??
    (await streams.load(stream.name)).tail;
  const headers = endHeaders(stream, tail, closes);
  if (producer === null) return { status: 204, headers };
  return { status: values.length > 0 ? 200 : 204, headers: { ...headers, ...producerHeaders(producer) } };
}

function markOf({ id }: Producer): string {
  return `producer.${encodeURIComponent(id)}`;
}

function requireNext({ epoch, seq }: Producer, last: ProducerMark | null): void {
  const expected = last?.epoch === epoch ? last.seq + 1 : 0;
  if (seq === expected) return;
  if (last !== null && epoch > last.epoch) throw new HttpRefusal(400, "begin a new epoch with Producer-Seq: 0");
  const headers = { "producer-expected-seq": String(expected), "producer-received-seq": String(seq) };
  throw new HttpRefusal(409, `a request is missing: send Producer-Seq: ${expected} first`, headers);
}

function producerHeaders({ epoch, seq }: Pick<Producer, "epoch" | "seq">): ReplyHeaders {
  return { "producer-epoch": String(epoch), "producer-seq": String(seq) };
}

function endHeaders(stream: StoredStream, tail = stream.tail, isClosed = stream.isClosed): ReplyHeaders {
  const offset = formatOffset(stream, tail);
  return isClosed ? { "stream-next-offset": offset, "stream-closed": "true" } : { "stream-next-offset": offset };
}

/** `attempt` loads the stream and decides. It resolves to null to be called again. */
async function untilNoConflict(attempt: () => Promise<Reply | null>): Promise<Reply> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    try {
      const reply = await attempt();
      if (reply !== null) return reply;
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
    }
  }
  throw new HttpRefusal(429, "other requests keep changing this stream: retry in a moment");
}
