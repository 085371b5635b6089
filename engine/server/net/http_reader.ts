/** Parses HTTP/1.1 requests from a stream of bytes. */
import { isFieldLine, malformed, parseHead } from "./http_head.ts";
import type { HttpHead, HttpRefusal } from "./http_head.ts";

export interface HttpLimits {
  /** For the request line and headers together. */
  readonly headBytesMax: number;
  /** If 0, request bodies are ignored. */
  readonly bodyBytesMax: number;
}

export type ReadStep =
  | { readonly kind: "incomplete" }
  /** Only if the reader announces heads. The body has not been read yet. */
  | { readonly kind: "head"; readonly head: HttpHead }
  /** The client waits for "100 Continue" before it sends the body. */
  | { readonly kind: "continue" }
  | HttpRefusal
  | { readonly kind: "request"; readonly head: HttpHead; readonly body: Uint8Array };

const INCOMPLETE: ReadStep = { kind: "incomplete" };
const NOTHING = Buffer.alloc(0);
const CR = 13;
const LF = 10;
const CHUNK_SIZE = /^[\da-f]+([ \t]*;[\t -~\x80-\xff]*)?$/i;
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

  /** Must not be called again after "refused". */
  next(): ReadStep {
    if (this.#head !== null)
      return this.#expecting === "framing" ? this.#beginBody(this.#head) : this.#readBody(this.#head);
    // Some clients end a body with a line break that they do not count.
    while (this.#input[0] === CR && this.#input[1] === LF) this.#skip(LINE_END.length);
    const text = this.#takeUntil(HEAD_END);
    if (typeof text !== "string") return text;
    const head = parseHead(text);
    if ("kind" in head) return head;
    this.#head = head;
    this.#expecting = "framing";
    return this.#announcesHeads ? { kind: "head", head } : this.#beginBody(head);
  }

  #beginBody(head: HttpHead): ReadStep {
    const { bodyBytesMax } = this.#limits;
    const { bodyLength } = head;
    // A body that is not read must not be taken for the next request.
    if (bodyBytesMax === 0) return this.#complete(bodyLength === 0 ? head : { ...head, isPersistent: false });
    this.#expecting = bodyLength === "chunked" ? "size" : "body";
    this.#missingBytes = bodyLength === "chunked" ? 0 : bodyLength;
    if (this.#missingBytes > bodyBytesMax) return this.#tooLarge(head);
    return head.expectsContinue ? { kind: "continue" } : this.#readBody(head);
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
      if (typeof line !== "string") return line;
      const step = this.#readChunkLine(head, line);
      if (step !== null) return step;
    }
  }

  #readChunkLine(head: HttpHead, line: string): ReadStep | null {
    if (this.#expecting === "trailer") {
      if (line === "") return this.#complete(head);
      return isFieldLine(line) ? null : malformed("a trailer must be NAME: VALUE", head.method);
    }
    if (this.#expecting === "chunkEnd") {
      this.#expecting = "size";
      return line === "" ? null : malformed("a chunk is longer than its size", head.method);
    }
    if (!CHUNK_SIZE.test(line)) return malformed("a chunk has no size", head.method);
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

  /** Returns the text before `end`, or else what to do without it. */
  #takeUntil(end: Buffer): string | ReadStep {
    const { headBytesMax } = this.#limits;
    const allowed = this.#input.subarray(0, headBytesMax + 1);
    const at = allowed.indexOf(end);
    const text = allowed.toString("latin1", 0, at < 0 ? allowed.length : at);
    if (/(?<!\r)\n/.test(text)) return malformed("end each line with CR LF");
    if (at >= 0) {
      this.#skip(at + end.length);
      return text;
    }
    if (allowed.length <= headBytesMax) return INCOMPLETE;
    const refusal = malformed(`a request's line and headers, or a line of its chunks, may have ${headBytesMax} bytes`);
    if (end !== HEAD_END) return refusal;
    return { ...refusal, status: text.includes("\n") ? "431 Request Header Fields Too Large" : "414 URI Too Long" };
  }

  #skip(count: number): void {
    this.#input = count === this.#input.length ? NOTHING : this.#input.subarray(count);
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
    return { kind: "refused", method: head.method, status: "413 Content Too Large", reason };
  }
}
