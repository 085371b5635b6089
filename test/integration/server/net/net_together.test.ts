/**
 * Tests batched sends of small responses to many connections. Each reader gets all of its own bytes in order and then
 * EOF, however slowly it reads.
 */
import { expect, test } from "bun:test";
import { SOCKET_CLOSED } from "../../../../engine/io/net.ts";
import type { Socket, SocketHandler } from "../../../../engine/io/net.ts";
import { NETS } from "../../../support/nets.ts";

const READERS = 8;
const TOTAL_BYTES = 1_500_000;

/** Byte `index` of what reader `of` is sent. */
const byteAt = (of: number, index: number): number => (index * 31 + (index >>> 8) + of * 7) % 251;

/** Writes one response of varying size per tick, waits while the send buffer is full, and finally calls `last`. */
class Responding implements SocketHandler {
  readonly #socket: Socket;
  readonly #last: (socket: Socket) => void;
  #reader = -1;
  #sent = 0;
  #isBlocked = false;

  constructor(socket: Socket, last: (socket: Socket) => void) {
    this.#socket = socket;
    this.#last = last;
  }

  /** The peer's first byte is its reader number. */
  onData(bytes: Uint8Array): void {
    this.#reader = bytes[0]!;
    this.#next();
  }

  onWritable(): void {
    if (this.#isBlocked) this.#next();
  }

  onEnd(): void {
    this.#socket.close();
  }

  onClose(): void {}

  #next(): void {
    this.#isBlocked = false;
    if (this.#sent === TOTAL_BYTES) return this.#last(this.#socket);
    const length = Math.min(1 + ((this.#sent * 13) % 17_000), TOTAL_BYTES - this.#sent);
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; at++) bytes[at] = byteAt(this.#reader, this.#sent + at);
    const taken = this.#socket.write(bytes, 0, length);
    if (taken === SOCKET_CLOSED) return;
    this.#sent += taken;
    this.#isBlocked = taken < length;
    if (!this.#isBlocked) setImmediate(() => this.#next());
  }
}

/** Returns the byte count, the index of the first wrong byte (-1 if none) and how the stream ended. */
async function read(port: number, reader: number): Promise<{ have: number; wrong: number; end: string }> {
  const done = Promise.withResolvers<string>();
  let have = 0;
  let wrong = -1;
  let chunks = 0;
  await Bun.connect({
    hostname: "127.0.0.1",
    port,
    allowHalfOpen: true,
    socket: {
      open: (socket) => void socket.write(Uint8Array.of(reader)),
      data(socket, bytes) {
        for (let at = 0; at < bytes.length; at++) {
          if (bytes[at] !== byteAt(reader, have) && wrong < 0) wrong = have;
          have++;
        }
        if (reader % 2 === 1 || ++chunks % 4 > 0) return;
        socket.pause();
        setTimeout(() => socket.resume(), 3);
      },
      end(socket) {
        done.resolve("end");
        socket.end();
      },
      error: (_, error) => done.resolve(error.message),
      close: () => done.resolve("closed"),
    },
  });
  return { end: await done.promise, have, wrong };
}

const buffers = { sendBytes: 8192, receiveBytes: -1 };

for (const how of ["end", "close"] as const) {
  test.each(NETS)(`%s: every reader has all of it when the broker then calls ${how}`, async (_, net) => {
    const accept = (socket: Socket) => new Responding(socket, (own) => own[how]());
    const listener = net.listen({ host: "127.0.0.1", port: 0, buffers, accept });
    const readers = Array.from({ length: READERS }, (__, reader) => read(listener.port, reader));
    const results = await Promise.all(readers);
    listener.stop();
    expect(results).toEqual(results.map(() => ({ end: "end", have: TOTAL_BYTES, wrong: -1 })));
  });
}

test.each(NETS)("%s: whoever goes away in the middle disturbs nobody", async (_, net) => {
  const accept = (socket: Socket) => new Responding(socket, (own) => own.end());
  const listener = net.listen({ host: "127.0.0.1", port: 0, buffers, accept });
  const leaving = Array.from({ length: 40 }, async (__, index) => {
    const gone = Promise.withResolvers<void>();
    let chunks = 0;
    await Bun.connect({
      hostname: "127.0.0.1",
      port: listener.port,
      socket: {
        open: (socket) => void socket.write(Uint8Array.of(100)),
        data: (socket) => void (++chunks > index && socket.terminate()),
        close: () => gone.resolve(),
      },
    });
    return gone.promise;
  });
  const readers = Array.from({ length: READERS }, (__, reader) => read(listener.port, reader));
  const results = await Promise.all(readers);
  await Promise.all(leaving);
  listener.stop();
  expect(results).toEqual(results.map(() => ({ end: "end", have: TOTAL_BYTES, wrong: -1 })));
});
