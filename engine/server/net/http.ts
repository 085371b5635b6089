import { SystemClock } from "../../io/clock.ts";
import type { Listener, Net, Socket, SocketHandler, TlsListening } from "../../io/net.ts";
import { SOCKET_CLOSED, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { HttpHead } from "./http_head.ts";
import { HttpReader } from "./http_reader.ts";
import type { HttpLimits } from "./http_reader.ts";
import { OpenSockets } from "./http_sockets.ts";
import type { SocketLimits } from "./http_sockets.ts";

/** The number of response bytes written before yielding to the event loop. */
const TURN_BYTES = 512 * 1024;
const NO_BODY = new Uint8Array(0);
const CONTINUE = Buffer.from("HTTP/1.1 100 Continue\r\n\r\n");

export interface HttpRequest extends Pick<HttpHead, "method" | "path" | "query" | "headers"> {
  readonly body: Uint8Array;
  readonly remoteAddress: string;
  /** Of the client's verified certificate (RFC 2253), or null. */
  readonly clientSubject: string | null;
}

export type HttpBody = string | readonly Uint8Array[];

export interface HttpResponse {
  /** "200 OK" */
  readonly status: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: HttpBody;
}

export interface HttpOptions extends HttpLimits, SocketLimits {
  readonly host: string;
  readonly port: number;
  readonly tls?: TlsListening;
  /** A connection may carry more than one request. */
  readonly keepsAlive?: boolean;
  /** Sees each request before its body is read, and returns the refusal or null. */
  readonly authenticate?: (request: HttpRequest) => Promise<HttpResponse | null>;
  /** A rejection becomes a 500 response with the error text. */
  readonly respond: (request: HttpRequest) => HttpResponse | Promise<HttpResponse>;
}

/**
 * A small HTTP/1.1 server. It is built on `Net` because its connections must be counted: they share the descriptors
 * with files and clients. `stop` closes all of them. Throws NetError.
 */
export function serveHttp(net: Net, options: HttpOptions): Listener {
  const { host, port, tls } = options;
  const sockets = new OpenSockets(options);
  const listener = net.listen({
    host,
    port,
    withIpv6: true,
    ...(tls !== undefined && { tls }),
    buffers: SYSTEM_BUFFERS,
    accept: (socket) => {
      sockets.add(socket);
      return new HttpConnection(socket, options, sockets);
    },
  });
  return {
    host: listener.host,
    port: listener.port,
    stop() {
      listener.stop();
      sockets.closeAll();
    },
  };
}

/** Also a request of the runtime's own server. */
interface WithHeaders {
  readonly headers: { get(name: string): string | null | undefined; has(name: string): boolean };
}

/**
 * Prevents DNS rebinding: any site can point its name at this machine, but an IP address cannot be rebound. The port is
 * ignored because tunnels and containers remap it.
 */
export function isForOwnHost({ headers }: WithHeaders, names: readonly string[]): boolean {
  const host = (headers.get("host") ?? "").toLowerCase().replace(/:\d+$/, "");
  const isNamed = host !== "" && names.some((name) => name.toLowerCase() === host);
  return isNamed || /^(localhost|\d+\.\d+\.\d+\.\d+|\[[\da-f:.]+\])$/.test(host);
}

/**
 * A script cannot remove these headers. The fetch of Node.js sends Accept-Language too, but with Sec-Fetch-Mode, which
 * a script cannot set and a browser never sends without Sec-Fetch-Site.
 */
export function isFromBrowser({ headers }: WithHeaders): boolean {
  if (headers.has("origin") || headers.has("sec-fetch-site")) return true;
  return headers.has("accept-language") && !headers.has("sec-fetch-mode");
}

export function textResponse(status: string, line: string): HttpResponse {
  return { status, headers: { "Content-Type": "text/plain; charset=utf-8" }, body: `${line}\n` };
}

function failureResponse(error: unknown): HttpResponse {
  return textResponse("500 Internal Server Error", String(error));
}

class HttpConnection implements SocketHandler {
  readonly #socket: Socket;
  readonly #options: HttpOptions;
  readonly #sockets: OpenSockets;
  readonly #reader: HttpReader;
  #state: "reading" | "responding" | "blocked" | "done" = "reading";
  /** The response under way ends the connection. */
  #isLast = false;
  #isAuthenticated = false;
  #isPaused = false;
  #hasPeerEnded = false;
  /** Of the request under way, and then of its response. */
  #workBytes = 0;
  /** What the socket has not taken yet, the last piece first. */
  #unsent: Uint8Array[] = [];

  constructor(socket: Socket, options: HttpOptions, sockets: OpenSockets) {
    this.#socket = socket;
    this.#options = options;
    this.#sockets = sockets;
    this.#reader = new HttpReader(options, options.authenticate !== undefined);
  }

  onData(bytes: Uint8Array): void {
    if (this.#isLast) return;
    this.#reader.push(bytes);
    if (this.#state === "reading") return this.#read();
    this.#isPaused = true; // the client pipelines its requests, or is being authenticated
    this.#socket.pause();
    this.#hold(this.#workBytes);
  }

  onWritable(): void {
    if (this.#state === "blocked") this.#send();
  }

  onEnd(): void {
    this.#hasPeerEnded = true;
    if (this.#state === "reading" || this.#state === "done") this.#socket.close();
  }

  onClose(): void {
    this.#state = "done";
    this.#sockets.delete(this.#socket);
  }

  #read(): void {
    if (this.#state === "done") return;
    this.#state = "reading";
    const step = this.#reader.next();
    this.#hold(step.kind === "request" ? step.body.length : 0);
    switch (step.kind) {
      case "incomplete":
        if (this.#hasPeerEnded) return this.#socket.end();
        if (this.#isPaused) this.#socket.resume();
        return void (this.#isPaused = false);
      case "head":
        return void this.#authenticate(step.head);
      case "continue":
        this.#unsent = [CONTINUE];
        return this.#send();
      case "refused":
        return this.#refuse(step, textResponse(step.status, step.reason));
      case "request":
        return this.#serve(step.head, step.body);
    }
  }

  async #authenticate(head: HttpHead): Promise<void> {
    this.#state = "responding";
    const refusal = await this.#options.authenticate!(this.#requestOf(head, NO_BODY)).catch(failureResponse);
    this.#isAuthenticated = refusal === null;
    if (refusal === null) return this.#read();
    this.#refuse(head, refusal);
  }

  #refuse(head: Pick<HttpHead, "method">, refusal: HttpResponse): void {
    this.#isLast = true;
    // A client reads the refusal only after it has sent its body, which is discarded.
    if (this.#isPaused) this.#socket.resume();
    this.#respond(head, refusal);
  }

  #requestOf({ headers, method, path, query }: HttpHead, body: Uint8Array): HttpRequest {
    const { identity, remoteAddress } = this.#socket;
    return { method, path, query, headers, body, remoteAddress, clientSubject: identity?.subject ?? null };
  }

  #serve(head: HttpHead, body: Uint8Array): void {
    this.#state = "responding";
    this.#isLast = this.#options.keepsAlive !== true || !head.isPersistent;
    const result = this.#options.respond(this.#requestOf(head, body));
    if (!(result instanceof Promise)) return this.#respond(head, result);
    result.then(
      (response) => this.#respond(head, response),
      (error: unknown) => this.#respond(head, failureResponse(error)),
    );
  }

  #respond({ method }: Pick<HttpHead, "method">, { body, headers, status }: HttpResponse): void {
    if (this.#state === "done") return;
    const pieces = typeof body === "string" ? [Buffer.from(body)] : body;
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    let lines = `HTTP/1.1 ${status}\r\n`;
    for (const [name, value] of Object.entries(headers)) lines += `${name}: ${value}\r\n`;
    // The length in a 304 would be that of the client's cached copy.
    if (!status.startsWith("304 ")) lines += `Content-Length: ${length}\r\n`;
    const head = Buffer.from(`${lines}${this.#isLast ? "Connection: close\r\n" : ""}\r\n`);
    const all = method === "HEAD" ? [head] : [head, ...pieces];
    // Simple health checks read only once, so a short response goes out in one write.
    this.#unsent = length < TURN_BYTES ? [Buffer.concat(all)] : all.reverse();
    this.#workBytes = length;
    this.#send();
  }

  #send(): void {
    if (this.#state === "done") return;
    this.#state = "responding";
    for (let budget = TURN_BYTES; this.#unsent.length > 0;) {
      if (budget === 0) return new SystemClock().atEndOfTick(() => this.#send());
      const piece = this.#unsent.pop()!;
      const offered = Math.min(piece.length, budget);
      const taken = offered === 0 ? 0 : this.#socket.write(piece, 0, offered);
      if (taken === SOCKET_CLOSED) return;
      budget -= taken;
      if (taken < piece.length) {
        this.#unsent.push(piece.subarray(taken));
        this.#hold(this.#workBytes);
      }
      if (taken < offered) return void (this.#state = "blocked");
    }
    if (this.#isLast) {
      this.#state = "done";
      this.#hold(0);
      this.#socket.end();
    } else if (this.#reader.heldBytes === 0) this.#read();
    // Pipelined requests must not keep other connections waiting.
    else new SystemClock().atEndOfTick(() => this.#read());
  }

  #hold(workBytes: number): void {
    this.#workBytes = workBytes;
    this.#sockets.touch(this.#socket, this.#reader.heldBytes + workBytes, this.#isAuthenticated);
  }
}
