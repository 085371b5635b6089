/** When the broker closes a connection, the client sees EOF and never a reset, even if its data was not read. */
import { expect, test } from "bun:test";
import { connect } from "node:net";
import type { Socket as Peer } from "node:net";
import { SYSTEM_BUFFERS } from "../../../../engine/io/net.ts";
import type { Socket, SocketHandler } from "../../../../engine/io/net.ts";
import { NETS } from "../../../support/nets.ts";

const IDLE: SocketHandler = { onData() {}, onWritable() {}, onEnd() {}, onClose() {} };

interface Seen {
  readonly bytes: number;
  readonly events: readonly string[];
}

/** Sends `sent` on a new connection, and returns the byte count and events received until it closes. */
function visit(port: number, sent: Uint8Array, onConnect: (peer: Peer) => void = () => {}): Promise<Seen> {
  const seen = Promise.withResolvers<Seen>();
  const events: string[] = [];
  let bytes = 0;
  const peer = connect(port, "127.0.0.1", () => {
    peer.write(sent);
    onConnect(peer);
  });
  peer.on("data", (data) => void (bytes += data.length));
  peer.on("end", () => events.push("end"));
  peer.on("error", (error: NodeJS.ErrnoException) => events.push(error.code ?? error.message));
  peer.on("close", () => seen.resolve({ bytes, events }));
  return seen.promise;
}

for (const [name, net] of NETS) {
  const listen = (accept: (socket: Socket) => SocketHandler | null) =>
    net.listen({ host: "127.0.0.1", port: 0, buffers: SYSTEM_BUFFERS, accept });

  test(`${name}: a closed connection ends, with unread bytes and unread answers`, async () => {
    let closed = 0;
    const listener = listen((socket) => ({
      ...IDLE,
      onData() {
        socket.pause();
        socket.write(new Uint8Array(5000), 0, 5000);
        socket.close();
      },
      onClose: () => void closed++,
    }));
    for (const length of [1, 3_000_000]) {
      expect(await visit(listener.port, new Uint8Array(length))).toEqual({ bytes: 5000, events: ["end"] });
    }
    expect(closed).toBe(2);
    listener.stop();
  });

  test(`${name}: so does one that is turned away`, async () => {
    const listener = listen(() => null);
    expect(await visit(listener.port, new Uint8Array(100_000))).toEqual({ bytes: 0, events: ["end"] });
    listener.stop();
  });
}

test.each(NETS)("%s: a peer that does not close its side and goes on sending is cut off", async (_, net) => {
  const listener = net.listen({
    host: "127.0.0.1",
    port: 0,
    buffers: SYSTEM_BUFFERS,
    accept: (socket) => ({ ...IDLE, onData: () => socket.close() }),
  });
  const gone = Promise.withResolvers<string>();
  const peer = connect({ port: listener.port, host: "127.0.0.1", allowHalfOpen: true });
  const chunk = new Uint8Array(256 * 1024);
  const send = (): void => {
    while (!peer.destroyed && peer.write(chunk));
  };
  peer.on("connect", send).on("drain", send).resume();
  peer.on("error", (error: NodeJS.ErrnoException) => gone.resolve(error.code ?? ""));
  expect(await gone.promise).toMatch(/EPIPE|ECONNRESET/);
  listener.stop();
});
