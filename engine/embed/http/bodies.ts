import type { Clock } from "../../io/clock.ts";
import { HttpRefusal } from "./reply.ts";

const HELD_BYTES_MAX = 128 << 20;
const CHUNKED_MS_MAX = 60_000;
const NO_BYTES = new Uint8Array(0);

/** Reads request bodies, and limits the size of each and of all that are in memory. */
export class Bodies {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  #heldBytes = 0;

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /** The body counts until `work` has ended. Rejects with HttpRefusal. */
  async use<Result>(request: Request, work: (body: Uint8Array) => Promise<Result>): Promise<Result> {
    const length = request.headers.get("content-length");
    const isKnown = length !== null && Number(length) >= 0;
    const reserved = isKnown ? Number(length) : this.#bytesMax;
    this.#requireFit(reserved);
    if (this.#heldBytes > 0 && this.#heldBytes + reserved > HELD_BYTES_MAX) {
      throw new HttpRefusal(429, "too many writes are under way: retry in a moment");
    }
    this.#heldBytes += reserved;
    try {
      let body: Uint8Array;
      try {
        body = isKnown ? new Uint8Array(await request.arrayBuffer()) : await this.#readChunks(request);
      } catch (error) {
        throw error instanceof HttpRefusal ? error : new HttpRefusal(400, "the body is incomplete: send it again");
      }
      this.#requireFit(body.length);
      return await work(body);
    } finally {
      this.#heldBytes -= reserved;
    }
  }

  async #readChunks({ body }: Request): Promise<Uint8Array> {
    if (body === null) return NO_BYTES;
    const deadlineMs = this.#clock.monotonicMs() + CHUNKED_MS_MAX;
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of body as ReadableStream<Uint8Array>) {
      this.#requireFit((bytes += chunk.length));
      chunks.push(chunk);
      if (this.#clock.monotonicMs() > deadlineMs) {
        throw new HttpRefusal(408, "the body took over a minute: append each part with a request of its own");
      }
    }
    return Buffer.concat(chunks);
  }

  #requireFit(bytes: number): void {
    if (bytes <= this.#bytesMax) return;
    throw new HttpRefusal(413, `the body has over ${this.#bytesMax} bytes: send it in several requests`);
  }
}
