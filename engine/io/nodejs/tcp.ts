import { lookup as systemLookup } from "node:dns/promises";
import { connect } from "node:net";
import type { Socket } from "node:net";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";

export function lookup(host: string): Promise<readonly { readonly address: string }[]> {
  return systemLookup(host, { all: true });
}

export async function connectAddress(address: string, port: number, events: TcpEvents): Promise<TcpStream> {
  const socket = await connected(address, port);
  return new NodeTcpStream(socket, socket, events);
}

/** Rejects with the system's error. */
export function connected(host: string, port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, noDelay: true }, () => resolve(socket)).on("error", reject);
  });
}

export class NodeTcpStream implements TcpStream {
  readonly #socket: Socket;
  readonly #plain: Socket | null;
  readonly #events: TcpEvents;
  #pendingBytes = 0;
  #hasEnded = false;
  #drainWaiters: (() => void)[] = [];

  /** `plain` is `socket` itself, or the one under its TLS. Null for a local socket, which has no reset. */
  constructor(socket: Socket, plain: Socket | null, events: TcpEvents) {
    this.#socket = socket;
    this.#plain = plain;
    this.#events = events;
    socket
      .on("data", (bytes: Buffer) => this.#hasEnded || events.onData(bytes))
      .on("end", () => this.close())
      .on("error", (error) => this.#end(error))
      .on("close", () => this.#end(null));
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  drained(): Promise<void> {
    if (this.#pendingBytes === 0) return Promise.resolve();
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  write(bytes: Uint8Array): void {
    if (this.#hasEnded || bytes.length === 0) return;
    this.#pendingBytes += bytes.length;
    this.#socket.write(bytes, () => {
      if (!this.#hasEnded && (this.#pendingBytes -= bytes.length) === 0) this.#wakeDrainWaiters();
    });
  }

  unref(): void {
    this.#socket.unref();
  }

  close(): void {
    if (this.#hasEnded) return;
    // A peer that reads no more must not keep the process alive.
    this.#socket.unref().destroySoon();
    this.#end(null);
  }

  reset(): void {
    if (this.#hasEnded) return;
    if (this.#plain === null) this.#socket.destroy();
    else this.#plain.resetAndDestroy();
    this.#end(null);
  }

  #end(error: Error | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#pendingBytes = 0;
    this.#wakeDrainWaiters();
    this.#events.onEnd(error);
  }

  #wakeDrainWaiters(): void {
    for (const wake of this.#drainWaiters.splice(0)) wake();
  }
}
