/** One HTTP request with an idle timeout, so a slow link may take as long as it needs. */
import type { Cancel, Clock } from "../clock.ts";
import type { Fetch } from "./trusted_fetch.ts";

export interface HttpRequest {
  readonly url: URL;
  readonly method: string;
  readonly headers: Headers;
  readonly body: Uint8Array | undefined;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** Shared by the requests to one server. */
export interface Link {
  readonly fetch: Fetch;
  readonly silenceMsMax: number;
  /** The rate of the last large download. It is 0 initially and after a failure. */
  bytesPerMs: number;
}

/**
 * Tracking progress nearly doubles a download's CPU time, so one that is expected to fit this many times into the
 * timeout is read in one call. If the link slows down meanwhile, that costs one attempt.
 */
const QUICK_MARGIN = 30;
const PIECE_BYTES = 64 * 1024;
/** Socket buffers absorb megabytes and drain without visible progress, so each MiB adds one timeout period. */
const BUFFERED_BYTES_PER_TIMEOUT = 1024 * 1024;
const BUFFERED_BYTES_MAX = 4 * 1024 * 1024;
/** After this many timeout periods a request must sustain BYTES_PER_MS_MIN, which ends an endless trickle. */
const TIMEOUTS_AT_ANY_RATE = 30;
const BYTES_PER_MS_MIN = 1;

/** Rejects as `fetch` does. At the deadline it aborts `control`, with an Error as the reason. */
export async function exchange(
  { body, headers, method, url }: HttpRequest,
  control: AbortController,
  clock: Clock,
  link: Link,
): Promise<HttpResponse> {
  const { silenceMsMax } = link;
  const startMs = clock.monotonicMs();
  let movedBytes = 0;
  let isSending = true;
  let cancel: Cancel = () => {};
  const moved = (bytes: number): void => {
    movedBytes += bytes;
    const buffered = isSending ? Math.min(movedBytes, BUFFERED_BYTES_MAX) : 0;
    const waitMs = Math.round(silenceMsMax * (1 + buffered / BUFFERED_BYTES_PER_TIMEOUT));
    const endMs = startMs + TIMEOUTS_AT_ANY_RATE * silenceMsMax + movedBytes / BYTES_PER_MS_MIN;
    if (clock.monotonicMs() > endMs) return control.abort(new Error("the response does not end"));
    cancel();
    cancel = clock.after(waitMs, () => control.abort(new Error(`no response in ${waitMs} ms`)));
  };
  try {
    moved(0);
    const isLarge = body !== undefined && body.length > PIECE_BYTES;
    if (isLarge) headers.set("content-length", String(body.length)); // S3 refuses chunked encoding
    const sent = isLarge ? observedBody(body, (bytes) => void (isSending && moved(bytes))) : body;
    const response = await link.fetch(url, { method, headers, body: sent, signal: control.signal });
    isSending = false;
    moved(0);
    const length = Number(response.headers.get("content-length") ?? Infinity);
    const isQuick = length * QUICK_MARGIN < link.bytesPerMs * silenceMsMax;
    const received = isQuick ? new Uint8Array(await response.arrayBuffer()) : await readBody(response, moved);
    if (received.length > PIECE_BYTES) link.bytesPerMs = received.length / (clock.monotonicMs() - startMs);
    control.signal.throwIfAborted();
    return { status: response.status, headers: response.headers, body: received };
  } catch (error) {
    link.bytesPerMs = 0;
    throw error;
  } finally {
    isSending = false;
    cancel();
  }
}

/** `fetch` shows an upload's progress only by asking a stream for more. */
function observedBody(bytes: Uint8Array, onTaken: (count: number) => void): ReadableStream | Blob {
  const stream = (): ReadableStream => {
    let position = 0;
    return new ReadableStream({
      pull(controller): void {
        const piece = bytes.subarray(position, (position += PIECE_BYTES));
        controller.enqueue(piece);
        if (position >= bytes.length) controller.close();
        onTaken(piece.length);
      },
    });
  };
  // Deno drops the Content-Length of a stream. It sends that of a Blob, which it reads through `stream`.
  if ("Deno" in globalThis) return Object.assign(new Blob([bytes as Uint8Array<ArrayBuffer>]), { stream });
  return stream();
}

async function readBody({ body }: Pick<Response, "body">, onRead: (count: number) => void): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for await (const piece of (body ?? []) as AsyncIterable<Uint8Array>) {
    pieces.push(piece);
    onRead(piece.length);
  }
  // `Buffer.concat` may return a view of a pool, all of which would be copied to another thread.
  const whole = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let position = 0;
  for (const piece of pieces) {
    whole.set(piece, position);
    position += piece.length;
  }
  return whole;
}
