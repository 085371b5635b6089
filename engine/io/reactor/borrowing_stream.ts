import { LeavingCount } from "../leaving.ts";
import { NetError } from "../net.ts";
import type { SocketHandler } from "../net.ts";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { connectSocket } from "./connecting.ts";
import type { Reactor } from "./reactor.ts";
import { ReactorSocket } from "./reactor_socket.ts";
import type { TlsEnd } from "./reactor_socket.ts";

/** Makes the client's end of a TLS connection, which calls `onSecured` once it has verified the server. */
export type TlsClient = (onSecured: () => void) => TlsEnd;

/**
 * BorrowingStream: an outgoing connection that is served like an accepted one. Under load a network thread receives,
 * decrypts and sends, and the receiver borrows views of slabs.
 *
 * Owner: the caller of `connect`, until `close`, `reset` or `onEnd`. Errors: an exception from `onData` resets it.
 */
export class BorrowingStream implements TcpStream, SocketHandler {
  /** The receiver pins what it needs for longer than one call. */
  readonly neededBytes = 0;
  readonly #socket: ReactorSocket;
  readonly #events: TcpEvents;
  readonly #opened = Promise.withResolvers<TcpStream>();
  /** Writes that did not fit in the socket's outbox. */
  #queue: Uint8Array[] = [];
  #drainWaiters: (() => void)[] = [];
  #phase: "handshake" | "open" | "closed";

  private constructor(reactor: Reactor, fd: number, peer: Peer, events: TcpEvents) {
    const home = {
      reactor,
      leaving: new LeavingCount(1),
      tls: peer.tls?.(() => this.#open()) ?? null,
      get threads() {
        return { forSockets: reactor.socketThreads, forBulk: 0 };
      },
      hasFixedReceiveBuffer: false,
      logger: undefined,
    };
    const addresses = { localAddress: "", localPort: 0, remoteAddress: peer.address, remotePort: peer.port };
    this.#events = events;
    this.#phase = "handshake";
    this.#socket = new ReactorSocket(home, addresses, fd, null);
    this.#socket.attach(this);
    if (home.tls === null) this.#open();
  }

  /** Rejects with a NetError. Its code is EPROTO if the TLS handshake failed. */
  static async connect(reactor: Reactor, peer: Peer, events: TcpEvents): Promise<TcpStream> {
    const adopt = (fd: number): BorrowingStream => new BorrowingStream(reactor, fd, peer, events);
    return (await connectSocket(reactor, peer.address, peer.port, adopt)).#opened.promise;
  }

  #open(): void {
    this.#phase = "open";
    this.#opened.resolve(this);
  }

  onData(bytes: Uint8Array): void {
    this.#events.onData(bytes);
    this.#socket.giveBack();
  }

  /** Only what the socket has not taken yet, because it reports nothing about the rest. */
  get pendingBytes(): number {
    return this.#queue.reduce((sum, { length }) => sum + length, 0);
  }

  drained(): Promise<void> {
    if (this.#queue.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  write(bytes: Uint8Array): void {
    if (this.#phase === "open" && this.#queue.push(bytes) === 1) this.onWritable();
  }

  onWritable(): void {
    for (let bytes = this.#queue[0]; bytes !== undefined; bytes = this.#queue[0]) {
      const taken = this.#socket.write(bytes, 0, bytes.length);
      if (taken < bytes.length) return void (this.#queue[0] = bytes.subarray(Math.max(0, taken)));
      this.#queue.shift();
    }
    while (this.#drainWaiters.length > 0) this.#drainWaiters.pop()!();
  }

  close(): void {
    this.#socket.close();
  }

  reset(): void {
    this.#socket.abort();
  }

  onEnd(): void {
    this.close();
  }

  onClose(): void {
    const wasOpen = this.#phase === "open";
    this.#phase = "closed";
    this.#queue = [];
    this.onWritable();
    if (wasOpen) return this.#events.onEnd(null);
    this.#opened.promise.catch(() => {}); // `connect` may not be waiting yet
    this.#opened.reject(new NetError("EPROTO", "the TLS handshake failed"));
  }
}

export interface Peer {
  /** A numeric address. */
  readonly address: string;
  readonly port: number;
  readonly tls?: TlsClient;
}
