import type { Clock } from "./clock.ts";
import type { FileReader } from "./disk.ts";
import { FILE_TOO_SHORT, SOCKET_CLOSED } from "./net.ts";
import type { ListenOptions, Listener, Net, Socket, SocketHandler } from "./net.ts";
import type { Dialer, TcpEvents, TcpStream } from "./tcp_stream.ts";

/** Its clients need no address, but Kafka's protocol has one. */
export const MEMORY_ADDRESS = { host: "this-process", port: 1 } as const;

/** Connects a broker and its clients in one process. It has no socket, so nobody else can reach the broker. */
export class MemoryNet implements Net, Dialer {
  readonly connectionsMax = Infinity;
  readonly peer = "the database's own broker";
  readonly #clock: Clock;
  #options: ListenOptions | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async resolve(): Promise<readonly string[]> {
    return [];
  }

  listen(options: ListenOptions): Listener {
    this.#options = options;
    return { ...MEMORY_ADDRESS, stop: () => void (this.#options = null) };
  }

  async connect(_host: string, _port: number, events: TcpEvents): Promise<TcpStream> {
    const socket = new MemorySocket(this.#clock, events);
    socket.handler = this.#options?.accept(socket) ?? null;
    if (socket.handler === null) throw Object.assign(new Error("the broker has stopped"), { code: "ECONNREFUSED" });
    const close = (): void => socket.close();
    return { write: (bytes) => socket.receive(bytes), pendingBytes: 0, drained: async () => {}, close, reset: close };
  }
}

/** The broker's end. Nothing is delivered within a call, because neither side may be entered again. */
class MemorySocket implements Socket {
  readonly localAddress = MEMORY_ADDRESS.host;
  readonly localPort = MEMORY_ADDRESS.port;
  readonly remoteAddress = "127.0.0.1";
  readonly remotePort = 0;
  handler: SocketHandler | null = null;
  readonly #clock: Clock;
  readonly #client: TcpEvents;
  readonly #requests: Uint8Array[] = [];
  #isPaused = false;
  #isOpen = true;

  constructor(clock: Clock, client: TcpEvents) {
    this.#clock = clock;
    this.#client = client;
  }

  receive(bytes: Uint8Array): void {
    this.#requests.push(bytes);
    queueMicrotask(this.#deliver);
  }

  readonly #deliver = (): void => {
    while (this.#isOpen && !this.#isPaused && this.#requests.length > 0) this.handler!.onData(this.#requests.shift()!);
  };

  write(bytes: Uint8Array, start: number, end: number): number {
    return this.#respond(new Uint8Array(bytes.subarray(start, end)));
  }

  sendFile(head: Uint8Array, headBytes: number, file: FileReader, position: number, length: number): number {
    const bytes = new Uint8Array(headBytes + length);
    bytes.set(head.subarray(0, headBytes));
    return file.read(bytes, headBytes, length, position) < length ? FILE_TOO_SHORT : this.#respond(bytes);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    queueMicrotask(this.#deliver);
  }

  end(): void {
    this.close();
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#clock.atEndOfTick(() => {
      this.handler?.onClose();
      this.#client.onEnd(null);
    });
  }

  /** A response takes a turn of the event loop, so a busy client never starves it. */
  #respond(bytes: Uint8Array): number {
    if (!this.#isOpen) return SOCKET_CLOSED;
    this.#clock.atEndOfTick(() => this.#client.onData(bytes));
    return bytes.length;
  }
}
