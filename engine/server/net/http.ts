import { SystemClock } from "../../io/clock.ts";
import type { Listener, Net, Socket, SocketHandler, TlsListening } from "../../io/net.ts";
import { SOCKET_CLOSED, SYSTEM_BUFFERS } from "../../io/net.ts";

/** The number of response bytes written before yielding to the event loop. */
const TURN_BYTES = 512 * 1024;
const HEAD_END = "\r\n\r\n";

export interface HttpRequest {
  readonly method: string;
  /** Without the query. */
  readonly path: string;
  /** Without the question mark, and not decoded. */
  readonly query: string;
  /** Keyed by lowercase name. */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
  readonly remoteAddress: string;
}

export type HttpBody = string | readonly Uint8Array[];

export interface HttpResponse {
  /** "200 OK" */
  readonly status: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: HttpBody;
}

export interface HttpOptions {
  readonly host: string;
  readonly port: number;
  readonly tls?: TlsListening;
  /** At this limit, a new connection evicts the oldest one. */
  readonly connectionsMax: number;
  /** The server closes a connection whose request line and headers exceed this size. */
  readonly headBytesMax: number;
  /** If 0, request bodies are ignored. */
  readonly bodyBytesMax: number;
  /** A rejection becomes a 500 response with the error text. */
  readonly respond: (request: HttpRequest) => HttpResponse | Promise<HttpResponse>;
}

/**
 * A tiny HTTP server: one request a connection. It is built on `Net` because its connections must be counted:
 * they share the descriptors with files and clients. `stop` closes all of them. Throws NetError.
 */
export function serveHttp(net: Net, options: HttpOptions): Listener {
  const { host, port, tls } = options;
  const sockets = new Set<Socket>();
  const listener = net.listen({
    host,
    port,
    ...(tls !== undefined && { tls }),
    buffers: SYSTEM_BUFFERS,
    accept: (socket) => {
      const [oldest] = sockets;
      if (sockets.size >= options.connectionsMax) oldest!.close();
      sockets.add(socket);
      return new HttpConnection(socket, options, () => sockets.delete(socket));
    },
  });
  return {
    host: listener.host,
    port: listener.port,
    stop() {
      listener.stop();
      for (const socket of [...sockets]) socket.close();
    },
  };
}

/**
 * Prevents DNS rebinding: any site can point its name at this machine, but an IP address cannot be rebound. The port is
 * ignored because tunnels and containers remap it.
 */
export function isForOwnHost({ headers }: HttpRequest, names: readonly string[]): boolean {
  const host = (headers.get("host") ?? "").toLowerCase().replace(/:\d+$/, "");
  const isNamed = host !== "" && names.some((name) => name.toLowerCase() === host);
  return isNamed || /^(localhost|\d+\.\d+\.\d+\.\d+|\[[\da-f:.]+\])$/.test(host);
}

export function textResponse(status: string, line: string): HttpResponse {
  return { status, headers: { "Content-Type": "text/plain; charset=utf-8" }, body: `${line}\n` };
}

type Head = Pick<HttpRequest, "method" | "path" | "query" | "headers">;

class HttpConnection implements SocketHandler {
  readonly onClose: () => void;
  readonly #socket: Socket;
  readonly #options: HttpOptions;
  #state: "head" | "body" | "answering" | "blocked" | "done" = "head";
  #headText = "";
  #head: Head | null = null;
  #body = new Uint8Array(0);
  #bodyFilled = 0;
  /** What the socket has not taken yet, the last piece first. */
  #unsent: Uint8Array[] = [];

  constructor(socket: Socket, options: HttpOptions, onClose: () => void) {
    this.#socket = socket;
    this.#options = options;
    this.onClose = onClose;
  }

  onData(bytes: Uint8Array): void {
    if (this.#state === "head") this.#takeHead(bytes);
    else if (this.#state === "body") this.#takeBody(bytes);
  }

  onWritable(): void {
    if (this.#state === "blocked") this.#send();
  }

  onEnd(): void {
    if (this.#state !== "answering" && this.#state !== "blocked") this.#socket.close();
  }

  #takeHead(bytes: Uint8Array): void {
    const { bodyBytesMax, headBytesMax } = this.#options;
    const before = this.#headText.length;
    this.#headText += Buffer.from(bytes.subarray(0, headBytesMax + 1)).toString("latin1");
    const end = this.#headText.indexOf(HEAD_END, before - HEAD_END.length);
    if (end < 0) {
      if (this.#headText.length > headBytesMax) this.#socket.close();
      return;
    }
    this.#head = parseHead(this.#headText.slice(0, end));
    const length = bodyBytesMax === 0 ? "0" : (this.#head.headers.get("content-length") ?? "0");
    if (!/^\d+$/.test(length) || Number(length) > bodyBytesMax) {
      this.#respond(textResponse("413 Content Too Large", `a request may have ${bodyBytesMax} bytes at most`));
      return;
    }
    this.#state = "body";
    this.#body = new Uint8Array(Number(length));
    this.#takeBody(bytes.subarray(end + HEAD_END.length - before));
  }

  #takeBody(bytes: Uint8Array): void {
    const wanted = bytes.subarray(0, this.#body.length - this.#bodyFilled);
    this.#body.set(wanted, this.#bodyFilled);
    this.#bodyFilled += wanted.length;
    if (this.#bodyFilled < this.#body.length) return;
    this.#state = "answering";
    const request = { ...this.#head!, body: this.#body, remoteAddress: this.#socket.remoteAddress };
    const result = this.#options.respond(request);
    if (!(result instanceof Promise)) return this.#respond(result);
    result.then(
      (response) => this.#respond(response),
      (error: unknown) => this.#respond(textResponse("500 Internal Server Error", String(error))),
    );
  }

  #respond({ body, headers, status }: HttpResponse): void {
    const pieces = typeof body === "string" ? [Buffer.from(body)] : body;
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    const lines = Object.entries({ ...headers, "Content-Length": length, Connection: "close" }).map(
      ([name, value]) => `${name}: ${value}\r\n`,
    );
    const head = Buffer.from(`HTTP/1.1 ${status}\r\n${lines.join("")}\r\n`);
    const all = this.#head!.method === "HEAD" ? [head] : [head, ...pieces];
    // Simple health checks read only once, so a short response goes out in one write.
    this.#unsent = length < TURN_BYTES ? [Buffer.concat(all)] : all.reverse();
    this.#send();
  }

  #send(): void {
    this.#state = "answering";
    for (let budget = TURN_BYTES; this.#unsent.length > 0;) {
      if (budget === 0) return new SystemClock().atEndOfTick(() => this.#send());
      const piece = this.#unsent.pop()!;
      const offered = Math.min(piece.length, budget);
      const taken = offered === 0 ? 0 : this.#socket.write(piece, 0, offered);
      if (taken === SOCKET_CLOSED) return;
      budget -= taken;
      if (taken < piece.length) this.#unsent.push(piece.subarray(taken));
      if (taken < offered) return void (this.#state = "blocked");
    }
    this.#state = "done";
    this.#socket.end();
  }
}

function parseHead(text: string): Head {
  const [first = "", ...lines] = text.split("\r\n");
  const [method = "", target = ""] = first.split(" ");
  const headers = new Map(
    lines.map((line) => {
      const colon = line.indexOf(":");
      return [line.slice(0, Math.max(colon, 0)).toLowerCase(), line.slice(colon + 1).trim()];
    }),
  );
  const [path = "", ...query] = target.split("?");
  return { method, path, query: query.join("?"), headers };
}
