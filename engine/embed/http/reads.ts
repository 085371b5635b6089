/** HEAD and GET. */
import type { Deadline, Deadlines } from "./deadline.ts";
import type { LiveReaders } from "./live_readers.ts";
import { JSON_TYPE, isTextType } from "./messages.ts";
import { formatOffset, nextCursor, parseOffset } from "./offsets.ts";
import { CLOSED_MARK, Page } from "./page.ts";
import { HttpRefusal } from "./reply.ts";
import type { Reply, ReplyHeaders } from "./reply.ts";
import type { StreamName } from "./request_parts.ts";
import type { Streams } from "./streams.ts";

export interface Read {
  readonly request: Request;
  readonly query: URLSearchParams | null;
  readonly readers: LiveReaders;
  readonly longPollMs: number;
  readonly deadlines: Deadlines;
  readonly deadline: Deadline;
  readonly isValid: () => boolean;
}

/** The last one keeps nginx from holding events back. */
const OF_EVENTS = {
  "content-type": "text/event-stream",
  "cache-control": "no-cache, no-store",
  "x-accel-buffering": "no",
};

export async function describe(streams: Streams, name: StreamName): Promise<Reply> {
  const stream = await streams.existing(name);
  const { contentType, expiry, isClosed, tail } = stream;
  const headers: ReplyHeaders = { "content-type": contentType, "stream-next-offset": formatOffset(stream, tail) };
  if (isClosed) headers["stream-closed"] = "true";
  if (expiry !== null && "afterMs" in expiry) headers["stream-ttl"] = String(Math.ceil(expiry.afterMs / 1_000));
  else if (expiry !== null) headers["stream-expires-at"] = new Date(expiry.atMs).toISOString();
  return { status: 200, headers };
}

export async function read(streams: Streams, name: StreamName, call: Read): Promise<Reply> {
  const { deadline, isValid, query, readers, request } = call;
  const live = query?.get("live") ?? null;
  const offsets = query?.getAll("offset") ?? [];
  if (live !== null && live !== "sse" && live !== "long-poll")
    throw new HttpRefusal(400, "live: give sse or long-poll");
  // An EventSource reconnects with its first URL, and tells in this header how far it has come.
  const eventId = (live === "sse" && request.headers.get("last-event-id")) || null;
  if (eventId?.endsWith(CLOSED_MARK) === true) return { status: 204, headers: {} };
  if (offsets.length > 1 || (live !== null && offsets.length === 0)) {
    throw new HttpRefusal(400, "give one offset, such as offset=-1 for the start or offset=now for the end");
  }
  const offset = eventId ?? offsets[0] ?? "-1";
  const stream = await streams.existing(name);
  deadline.check();
  const from = parseOffset(stream, offset);
  streams.noteRead(stream);
  let page =
    offset === "now"
      ? new Page(stream, stream.tail, true, [])
      : await readers.unsent.inTurn(() => Page.read(stream, from));
  deadline.check();
  call.deadlines.cancel(deadline);
  const cursor = (): number => nextCursor(streams.session.backend.machine, query!.get("cursor"));
  if (live === "sse") {
    const encoding = !isTextType(stream.mediaType) && { "stream-sse-data-encoding": "base64" };
    return {
      status: 200,
      headers: { ...OF_EVENTS, ...encoding },
      body: readers.events(streams, page, cursor(), isValid),
    };
  }
  if (live !== null && page.content === null && !page.isClosed) {
    page = await readers.poll(streams, page, call.longPollMs);
    if (!isValid()) throw new HttpRefusal(401, "the login or the token has ended: log in again, or get a new token");
  }
  const headers: ReplyHeaders = { "stream-next-offset": page.nextOffset };
  if (page.isUpToDate) headers["stream-up-to-date"] = "true";
  if (page.isClosed) headers["stream-closed"] = "true";
  else if (live !== null) headers["stream-cursor"] = String(cursor());
  if (live !== null && page.content === null) return { status: 204, headers };
  if (offset !== "now") {
    const state = page.isClosed ? ":c" : page.isUpToDate ? "" : ":p";
    const etag = (headers["etag"] = `"${from ?? -1}:${page.nextOffset}:${page.content?.length ?? 0}${state}"`);
    if (request.headers.get("if-none-match")?.includes(etag) === true) return { status: 304, headers };
  }
  headers["content-type"] = stream.contentType;
  const empty = stream.mediaType === JSON_TYPE ? "[]" : "";
  return { status: 200, headers, body: page.content === null ? empty : readers.unsent.bodyOf(page.content) };
}

/** An EventSource gives up for good at any status but 200, so one that has to try again gets no events instead. */
export function reconnectLater(): Reply {
  return { status: 200, headers: { ...OF_EVENTS }, body: "retry:1000\n\n" };
}
