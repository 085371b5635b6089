/** One connection of a ZooKeeper client. It neither reconnects nor pings by itself, so tests see what a server does. */
import { FrameSplitter, joinFrame } from "../../../engine/core/wire/frame_splitter.ts";
import { connectTcp } from "../../../engine/io/runtime/dial.ts";
import type { Dialer, TcpStream } from "../../../engine/io/tcp_stream.ts";
import { JuteReader, JuteWriter } from "../../../engine/zookeeper/wire/jute.ts";
import { OPEN_ACL, Op } from "../../../engine/zookeeper/wire/protocol.ts";
import type { Acl } from "../../../engine/zookeeper/wire/protocol.ts";

export interface Reply {
  readonly error: number;
  readonly zxid: number;
  readonly body: JuteReader;
  /** The number of watch events received before this reply. */
  readonly eventCount: number;
}

export interface ZooSession {
  /** The session ID as eight bytes. */
  readonly id: Uint8Array;
  readonly password: Uint8Array;
  /** 0 means that the session has expired. */
  readonly timeoutMs: number;
}

export interface ConnectOptions {
  readonly timeoutMs?: number;
  readonly session?: ZooSession;
  readonly lastZxid?: number;
  readonly dialer?: Dialer;
}

const EVENT_XID = -1;
const PING_XID = -2;
const out = new JuteWriter();
const bytesOf = (data: string | Uint8Array | null) => (typeof data === "string" ? Buffer.from(data) : data);

export class ZooClient {
  session!: ZooSession;
  /** The watch events received, each as `TYPE PATH`. */
  readonly events: string[] = [];
  onEvent = () => {};
  onFrame = () => {};
  readonly #closed = Promise.withResolvers<void>();
  readonly #waiting: PromiseWithResolvers<Reply>[] = [];
  readonly #pings: PromiseWithResolvers<Reply>[] = [];
  readonly #splitter = new FrameSplitter(2 ** 28);
  #stream!: TcpStream;
  #greeted: ((reader: JuteReader) => void) | null = null;
  #unsent = new JuteWriter();
  #xid = 0;
  #isClosed = false;

  static async connect(
    port: number,
    { dialer, lastZxid = 0, session, timeoutMs = 30_000 }: ConnectOptions = {},
  ): Promise<ZooClient> {
    const client = new ZooClient();
    const events = { onData: (bytes: Uint8Array) => client.#received(bytes), onEnd: () => client.#ended() };
    client.#stream = await (dialer?.connect ?? connectTcp)("127.0.0.1", port, events);
    const greeted = new Promise<JuteReader>((resolve) => (client.#greeted = resolve));
    out
      .int(0)
      .long(lastZxid)
      .int(timeoutMs)
      .raw(session?.id ?? new Uint8Array(8))
      .buffer(session?.password ?? new Uint8Array(16));
    client.sendFrame(out.bool(false).take());
    const reader = await Promise.race([
      greeted,
      client.closed.then(() => Promise.reject(new Error("connection lost"))),
    ]);
    reader.int(); // the protocol version
    const granted = reader.int();
    client.session = {
      timeoutMs: granted,
      id: reader.source.slice(reader.at, (reader.at += 8)),
      password: reader.buffer()!,
    };
    return client;
  }

  get closed(): Promise<void> {
    return this.#closed.promise;
  }

  /** Rejects when the connection is lost. */
  call(op: number, write: (out: JuteWriter) => unknown = () => {}): Promise<Reply> {
    if (this.#isClosed) return Promise.reject(new Error("connection lost"));
    write(out.int(op === Op.PING ? PING_XID : ++this.#xid).int(op));
    this.sendFrame(out.take());
    const reply = Promise.withResolvers<Reply>();
    (op === Op.PING ? this.#pings : this.#waiting).push(reply);
    return reply.promise;
  }

  /** Coalesces consecutive frames into one write. */
  sendFrame(frame: Uint8Array): void {
    if (this.#unsent.length === 0) queueMicrotask(() => this.#stream.write(this.#unsent.take()));
    this.#unsent.buffer(frame);
  }

  create(path: string, data: string | Uint8Array | null = "", flags = 0, acl: Acl = OPEN_ACL): Promise<Reply> {
    return this.call(Op.CREATE, (body) => body.string(path).buffer(bytesOf(data)).acl(acl).int(flags));
  }

  set(path: string, data: string | Uint8Array, version = -1): Promise<Reply> {
    return this.call(Op.SET_DATA, (body) => body.string(path).buffer(bytesOf(data)).int(version));
  }

  read(op: number, path: string, watches = false): Promise<Reply> {
    return this.call(op, (body) => body.string(path).bool(watches));
  }

  sync(): Promise<Reply> {
    return this.call(Op.SYNC, (body) => body.string("/"));
  }

  /** Returns the znode's data as text, or the error code. */
  async text(path: string): Promise<string | number> {
    const { body, error } = await this.read(Op.GET_DATA, path);
    return error === 0 ? body.string() : error;
  }

  async children(path: string): Promise<string[]> {
    return (await this.read(Op.GET_CHILDREN, path)).body.strings().sort();
  }

  /** Resets the connection without closing the session. */
  drop(): void {
    this.#stream.reset();
    this.#ended();
  }

  #received(bytes: Uint8Array): void {
    this.#splitter.push(bytes);
    for (let frame = this.#splitter.next(); frame !== null; frame = this.#splitter.next()) {
      const whole = joinFrame(frame);
      const body = new JuteReader(whole.bytes, whole.start, whole.end);
      if (this.#greeted !== null) {
        this.#greeted(body);
        this.#greeted = null;
        continue;
      }
      this.onFrame();
      const xid = body.int();
      const zxid = body.long();
      const error = body.int();
      const eventCount = this.events.length;
      if (xid !== EVENT_XID)
        (xid === PING_XID ? this.#pings : this.#waiting).shift()?.resolve({ error, zxid, body, eventCount });
      else {
        const type = body.int();
        body.int(); // the state
        this.events.push(`${type} ${body.string()}`);
        this.onEvent();
      }
    }
  }

  #ended(): void {
    this.#isClosed = true;
    this.#closed.resolve();
    for (const { reject } of [...this.#waiting.splice(0), ...this.#pings.splice(0)])
      reject(new Error("connection lost"));
  }
}

/** Sends a four-letter command. Returns an empty string if the server does not respond. */
export async function fourLetters(port: number, word: string): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  let text = "";
  const events = { onData: (bytes: Uint8Array) => (text += Buffer.from(bytes).toString()), onEnd: () => resolve(text) };
  const stream = await connectTcp("127.0.0.1", port, events).catch(() => resolve(""));
  stream?.write(Buffer.from(word));
  // Apache ZooKeeper never responds on a connection that arrives during its startup.
  const timer = setTimeout(() => stream?.reset(), 1_000);
  return promise.finally(() => clearTimeout(timer));
}
