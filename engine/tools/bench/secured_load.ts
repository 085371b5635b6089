import { Client } from "../../cluster/client/client.ts";
import type { ClientSecurity } from "../../cluster/client/client_security.ts";
import type { Clock } from "../../io/clock.ts";
import type { ConnectLoad, LoadSocket, LoadSocketEvents } from "../../io/bun/load_socket.ts";
import { SYSTEM_DIALER } from "../../io/runtime/dialer.ts";
import type { Dialer, TcpEvents, TcpStream } from "../../io/tcp_stream.ts";

/**
 * Connects the load generator to a listener that is not PLAINTEXT. A regular client opens and authenticates each
 * connection, then hands it over. No data is discarded in the kernel, and sent data is copied once.
 */
export function securedLoad(security: ClientSecurity, clock: Clock): ConnectLoad {
  return async (host, port, events) => {
    let stream: TcpStream | null = null;
    let receiver: Pick<TcpEvents, "onData" | "onEnd"> = events;
    const dialer: Dialer = {
      async connect(toHost, toPort, client) {
        receiver = client;
        stream = await (security.dialer ?? SYSTEM_DIALER).connect(toHost, toPort, {
          onData: (bytes) => receiver.onData(bytes),
          onEnd: (error) => receiver.onEnd(error),
        });
        return stream;
      },
    };
    await Client.connect({ ...security, host, port, clientId: "millrace-bench", clock, dialer });
    receiver = events;
    return new StreamSocket(stream!, events);
  };
}

class StreamSocket implements LoadSocket {
  readonly #stream: TcpStream;
  readonly #events: LoadSocketEvents;
  #isWaiting = false;

  constructor(stream: TcpStream, events: LoadSocketEvents) {
    this.#stream = stream;
    this.#events = events;
  }

  write(bytes: Uint8Array, start: number, end: number): number {
    if (this.#stream.pendingBytes > 0) {
      this.#waitForDrain();
      return 0;
    }
    this.#stream.write(bytes.slice(start, end)); // the load generator reuses its buffer
    return end - start;
  }

  close(): void {
    this.#stream.close();
  }

  #waitForDrain(): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    void this.#stream.drained().then(() => {
      this.#isWaiting = false;
      this.#events.onWritable();
    });
  }
}
