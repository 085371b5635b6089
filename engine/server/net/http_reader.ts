/** Parses HTTP/1.1 requests from a stream of bytes. */

export interface HttpHead {
  readonly method: string;
  /** Without the query. */
  readonly path: string;
  /** Without the question mark, and not decoded. */
  readonly query: string;
  /** Keyed by lowercase name. */
  readonly headers: ReadonlyMap<string, string>;
  /** False if the client will not send another request on this connection. */
  readonly isPersistent: boolean;
}

export interface HttpLimits {
  /** The server closes a connection whose request line and headers exceed this size. */
  readonly headBytesMax: number;
  /** If 0, request bodies are ignored. */
  readonly bodyBytesMax: number;
}

export type ReadStep =
  | { readonly kind: "incomplete" }
  | { readonly kind: "headTooLarge" }
  /** Only if the reader announces heads. The body has not been read yet. */
  | { readonly kind: "head"; readonly head: HttpHead }
  /** The client waits for "100 Continue" before it sends the body. */
  | { readonly kind: "continue" }
  | { readonly kind: "refused"; readonly head: HttpHead; readonly status: string; readonly reason: string }
  | { readonly kind: "request"; readonly head: HttpHead; readonly body: Uint8Array };

const INCOMPLETE: ReadStep = { kind: "incomplete" };
const NOTHING = Buffer.alloc(0);
const LINE_END = Buffer.from("\r\n");
const HEAD_END = Buffer.from("\r\n\r\n");

/** HttpReader: holds only bytes that have arrived, whatever length a request announces. */
export class HttpReader {
  readonly #limits: HttpLimits;
  readonly #announcesHeads: boolean;
  #input: Buffer = NOTHING;
  #head: HttpHead | null = null;
  /** In a chunked body, "size" and "trailer" wait for a line, and "chunkEnd" for the empty line after the data. */
  #expecting: "framing" | "body" | "size" | "chunk" | "chunkEnd" | "trailer" = "body";
  #missingBytes = 0;
  #body: Buffer = NOTHING;
  #bodyBytes = 0;

  constructor(limits: HttpLimits, announcesHeads = false) {
    this.#announcesHeads = announcesHeads;
    this.#limits = limits;
  }

  get heldBytes(): number {
    return this.#input.length + this.#body.length;
  }

  push(bytes: Uint8Array): void {
    const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#input = this.#input.length === 0 ? view : Buffer.concat([this.#input, view]);
  }

  /** Must not be called again after "headTooLarge" or "refused". */
  next(): ReadStep {
    if (this.#head !== null)
      return this.#expecting === "framing" ? this.#beginBody(this.#head) : this.#readBody(this.#head);
    const text = this.#takeUntil(HEAD_END);
    if (text === null) return this.#awaitMore();
    const head = (this.#head = parseHead(text));
    this.#expecting = "framing";
    return this.#announcesHeads ? { kind: "head", head } : this.#beginBody(head);
  }

  #beginBody(head: HttpHead): ReadStep {
    const { bodyBytesMax } = this.#limits;
    const coding = head.headers.get("transfer-encoding")?.toLowerCase();
    const length = head.headers.get("content-length");
    if (bodyBytesMax === 0) return this.#complete(head);
    if (coding !== undefined && (coding !== "chunked" || length !== undefined)) {
      return malformed(head, "send either a Content-Length or a chunked body");
    }
    if (!/^\d+$/.test(length ?? "0") || Number(length) > bodyBytesMax) return this.#tooLarge(head);
    this.#expecting = coding === undefined ? "body" : "size";
    this.#missingBytes = Number(length ?? 0);
    return head.headers.get("expect")?.toLowerCase() === "100-continue" ? { kind: "continue" } : this.#readBody(head);
  }

  #readBody(head: HttpHead): ReadStep {
    for (;;) {
      if (this.#expecting === "body" || this.#expecting === "chunk") {
        this.#takeData();
        if (this.#missingBytes > 0) return INCOMPLETE;
        if (this.#expecting === "body") return this.#complete(head);
        this.#expecting = "chunkEnd";
      }
      const line = this.#takeUntil(LINE_END);
      if (line === null) return this.#awaitMore();
      const step = this.#readChunkLine(head, line);
      if (step !== null) return step;
    }
  }

  #readChunkLine(head: HttpHead, line: string): ReadStep | null {
    if (this.#expecting === "trailer") return line === "" ? this.#complete(head) : null;
    if (this.#expecting === "chunkEnd") {
      this.#expecting = "size";
      return line === "" ? null : malformed(head, "a chunk is longer than its size");
    }
    if (!/^[\da-f]+(;|$)/i.test(line)) return malformed(head, "a chunk has no size");
    this.#missingBytes = Number.parseInt(line, 16);
    if (this.#bodyBytes + this.#missingBytes > this.#limits.bodyBytesMax) return this.#tooLarge(head);
    this.#expecting = this.#missingBytes === 0 ? "trailer" : "chunk";
    return null;
  }

  #takeData(): void {
    const count = Math.min(this.#missingBytes, this.#input.length);
    if (count === 0) return;
    if (this.#bodyBytes + count > this.#body.length) {
      const capacity = Math.min(this.#limits.bodyBytesMax, 2 * this.#bodyBytes + count);
      this.#body = Buffer.concat([this.#body.subarray(0, this.#bodyBytes)], capacity);
    }
    this.#bodyBytes += this.#input.copy(this.#body, this.#bodyBytes, 0, count);
    this.#missingBytes -= count;
    this.#skip(count);
  }

  #takeUntil(end: Buffer): string | null {
    const at = this.#input.indexOf(end);
    if (at < 0 || at + end.length > this.#limits.headBytesMax + 1) return null;
    const text = this.#input.toString("latin1", 0, at);
    this.#skip(at + end.length);
    return text;
  }

  #skip(count: number): void {
    this.#input = count === this.#input.length ? NOTHING : this.#input.subarray(count);
  }

  #awaitMore(): ReadStep {
    return this.#input.length > this.#limits.headBytesMax ? { kind: "headTooLarge" } : INCOMPLETE;
  }

  #complete(head: HttpHead): ReadStep {
    const body = this.#bodyBytes === this.#body.length ? this.#body : this.#body.subarray(0, this.#bodyBytes);
    this.#head = null;
    this.#body = NOTHING;
    this.#bodyBytes = 0;
    return { kind: "request", head, body };
  }

  #tooLarge(head: HttpHead): ReadStep {
    const reason = `a request may have ${this.#limits.bodyBytesMax} bytes at most`;
    return { kind: "refused", head, status: "413 Content Too Large", reason };
  }
}

function malformed(head: HttpHead, reason: string): ReadStep {
  return { kind: "refused", head, status: "400 Bad Request", reason };
}

function parseHead(text: string): HttpHead {
  const [first = "", ...lines] = text.split("\r\n");
  const [method = "", target = "", version] = first.split(" ");
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    const [name, value] = [line.slice(0, Math.max(colon, 0)).toLowerCase(), line.slice(colon + 1).trim()];
    // Two lengths become an invalid one, because a proxy may have used the other.
    const isRepeatedLength = name === "content-length" && (headers.get(name) ?? value) !== value;
    headers.set(name, isRepeatedLength ? "" : value);
  }
  const mark = target.indexOf("?");
  const [path, query] = mark < 0 ? [target, ""] : [target.slice(0, mark), target.slice(mark + 1)];
  const isPersistent = version === "HTTP/1.1" && headers.get("connection")?.toLowerCase().includes("close") !== true;
  return { method, path, query, headers, isPersistent };
}
