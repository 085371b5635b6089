import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Writer } from "../../core/wire/writer.ts";
import type { Exchange } from "../../server/net/exchange.ts";
import type { TreeEvent } from "../tree/tree.ts";
import { JuteWriter } from "../wire/jute.ts";
import type { ZkError } from "../wire/protocol.ts";

const HEADER_BYTES = 16;
const EVENT_XID = -1;
const CONNECTED_STATE = 3;

const frames = new JuteWriter();

/** A response with its length in front. `body` is emptied, and left out after an error. */
export function responseFrame(xid: number, zxid: number, error: ZkError, body?: JuteWriter): Uint8Array {
  if (body !== undefined && error !== 0) body.length = 0;
  frames
    .int(HEADER_BYTES + (body?.length ?? 0))
    .int(xid)
    .long(zxid)
    .int(error);
  body?.moveTo(frames);
  return frames.take();
}

const events = new JuteWriter();

export function eventFrame({ path, type }: TreeEvent, zxid: number): Uint8Array {
  return responseFrame(EVENT_XID, zxid, 0, events.int(type).int(CONNECTED_STATE).string(path));
}

/** A request until its response is written, or an unsolicited message from the server. */
export class ZooCall implements Exchange {
  readonly header: { readonly frameBytes: number };
  readonly takenUpAt: MonotonicMs;
  readonly isDoneWithBytes = true;
  readonly onHurry = null;
  readonly onAbandoned = null;
  holdsBytes = false;
  streamAt = 0;
  reply: object | null = null;
  xid = 0;
  /** The log entry that a write waits for. */
  entry: Uint8Array | null = null;
  /** For a non-write queued behind a write: builds the response once that write is applied. */
  respond: (() => Uint8Array) | null = null;
  /** Shared by the calls of a connection: bytes of responses that are ready and not written. */
  readonly #ready: { bytes: number };

  constructor(frameBytes: number, takenUpAt: MonotonicMs, ready: { bytes: number }) {
    this.header = { frameBytes };
    this.takenUpAt = takenUpAt;
    this.#ready = ready;
  }

  setReply(bytes: Uint8Array): this {
    this.reply = bytes;
    this.#ready.bytes += bytes.length;
    return this;
  }

  writeAnswer(writer: Writer): void {
    const bytes = this.reply as Uint8Array;
    this.#ready.bytes -= bytes.length;
    writer.raw(bytes);
  }
}
