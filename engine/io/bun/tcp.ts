import type { TcpEvents, TcpStream } from "../tcp_stream.ts";

export { lookup } from "./name_lookup.ts";

export function connectAddress(address: string, port: number, events: TcpEvents): Promise<TcpStream> {
  return connectTo({ hostname: address, port }, events);
}

export async function connectTo(
  peer: { readonly hostname: string; readonly port: number } | { readonly unix: string },
  events: TcpEvents,
): Promise<TcpStream> {
  const stream = new BunTcpStream(events);
  await Bun.connect({
    ...(peer as { readonly unix: string }),
    socket: {
      open: (socket) => stream.opened(socket),
      data: (_socket, bytes) => events.onData(bytes),
      drain: () => stream.flush(),
      close: () => stream.ended(null),
      error: (_socket, error) => stream.ended(error),
      end: () => stream.close(),
    },
  });
  return stream;
}

type BunSocket = Bun.Socket<undefined>;

export class BunTcpStream implements TcpStream {
  readonly #events: TcpEvents;
  #socket: BunSocket | null = null;
  #queue: Uint8Array[] = [];
  #pendingBytes = 0;
  #ended = false;
  #drainWaiters: (() => void)[] = [];

  constructor(events: TcpEvents) {
    this.#events = events;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  drained(): Promise<void> {
    if (this.#pendingBytes === 0) return Promise.resolve();
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  opened(socket: BunSocket): void {
    this.#socket = socket;
    socket.setNoDelay(true);
  }

  write(bytes: Uint8Array): void {
    if (this.#ended || bytes.length === 0) return;
    this.#queue.push(bytes);
    this.#pendingBytes += bytes.length;
    if (this.#queue.length === 1) this.flush();
  }

  flush(): void {
    while (this.#queue.length > 0 && this.#socket !== null && !this.#ended) {
      const next = this.#queue[0]!;
      const taken = this.#socket.write(next);
      // Negative: the socket is closed, and its close event says so.
      if (taken < 0) return;
      this.#pendingBytes -= taken;
      if (taken < next.length) {
        this.#queue[0] = next.subarray(taken);
        return;
      }
      this.#queue.shift();
    }
    if (this.#pendingBytes === 0) this.#wakeDrainWaiters();
  }

  #wakeDrainWaiters(): void {
    const waiters = this.#drainWaiters;
    this.#drainWaiters = [];
    for (const wake of waiters) wake();
  }

  unref(): void {
    this.#socket?.unref();
  }

  close(): void {
    this.#socket?.end();
    this.ended(null);
  }

  reset(): void {
    this.#socket?.terminate();
    this.ended(null);
  }

  ended(error: Error | null): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#queue = [];
    this.#pendingBytes = 0;
    this.#wakeDrainWaiters();
    this.#events.onEnd(error);
  }
}
