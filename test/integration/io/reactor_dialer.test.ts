/** Large responses are delivered in one buffer, however they were fragmented. Other data is passed on as it arrives. */
import { describe, expect, test } from "bun:test";
import { SystemNet } from "../../../engine/io/runtime/net_system.ts";
import { FrameReceiver } from "../../../engine/io/reactor/frame_receiver.ts";
import { SYSTEM_BUFFERS } from "../../../engine/io/net.ts";
import { seededRandom } from "../../../engine/tools/bench/statistics.ts";
import { loadNative } from "../../../native/native.ts";

const LONG = 100_000;

function frameOf(length: number, fill: number): Uint8Array {
  const frame = new Uint8Array(4 + length).fill(fill);
  new DataView(frame.buffer).setInt32(0, length);
  return frame;
}

function joined(pieces: readonly Uint8Array[]): Buffer {
  return Buffer.concat(pieces);
}

describe("a receiver of frames", () => {
  test.each(Array.from({ length: 200 }, (_, seed) => seed))("hands on every byte in its order, seed %p", (seed) => {
    const random = seededRandom(seed);
    const below = (most: number) => Math.floor(random() * most);
    const frames = Array.from({ length: 12 }, (_, at) => frameOf(below(random() < 0.5 ? 30 : 2 * LONG), at + 1));
    const stream = joined(frames);
    let at = 0;
    const next = (most: number) => {
      const bytes = stream.subarray(at, at + most);
      at += bytes.length;
      return new Uint8Array(bytes);
    };
    const handedOn: Uint8Array[] = [];
    const receiver = new FrameReceiver((bytes) => handedOn.push(bytes));
    while (at < stream.length) {
      receiver.received(next(1 + below(random() < 0.3 ? 6 : LONG)));
      const { missing } = receiver;
      if (missing === null) continue;
      missing.set(next(missing.length));
      receiver.filled();
    }
    expect(joined(handedOn).equals(stream)).toBe(true);
  });

  test("keeps a long frame in one piece, and what is before it apart", () => {
    const short = frameOf(10, 1);
    const long = frameOf(LONG, 2);
    const stream = joined([short, long]);
    const handedOn: Uint8Array[] = [];
    const receiver = new FrameReceiver((bytes) => handedOn.push(bytes));
    receiver.received(new Uint8Array(stream.subarray(0, 50)));
    receiver.missing!.set(stream.subarray(50));
    receiver.filled();
    expect(handedOn.map((bytes) => bytes.length)).toEqual([short.length, long.length]);
    expect(joined(handedOn).equals(stream)).toBe(true);
  });

  test("puts a long frame where an earlier one was only when that was given back, and has room", () => {
    const handedOn: Uint8Array[] = [];
    const receiver = new FrameReceiver((bytes) => handedOn.push(bytes));
    const receive = (length: number) => {
      const frame = frameOf(length, handedOn.length);
      receiver.received(frame.subarray(0, 50));
      receiver.missing!.set(frame.subarray(50));
      receiver.filled();
      expect(Buffer.compare(handedOn.at(-1)!, frame)).toBe(0);
      return handedOn.at(-1)!;
    };
    const first = receive(LONG);
    const second = receive(LONG);
    receiver.giveBack(second.subarray(10));
    receive(LONG - 1);
    receiver.giveBack(first);
    receiver.giveBack(receive(LONG));
    receive(LONG + 1);
    const memories = handedOn.map(({ buffer }) => buffer);
    expect(memories.map((memory) => memories.indexOf(memory))).toEqual([0, 1, 1, 0, 4]);
  });

  test("keeps nothing of the array that it was given, and reuses memory for a frame that arrives whole", () => {
    const stream = joined([frameOf(10, 1), frameOf(20_000, 2), frameOf(10, 3)]);
    const handedOn: Uint8Array[] = [];
    const receiver = new FrameReceiver((bytes) => handedOn.push(bytes));
    const slab = new Uint8Array(stream);
    receiver.received(slab);
    slab.fill(0);
    expect(joined(handedOn).equals(stream)).toBe(true);
    receiver.giveBack(handedOn[1]!);
    receiver.received(frameOf(15_000, 4));
    expect(handedOn[3]!.buffer).toBe(handedOn[1]!.buffer);
  });

  test("hands on what no frame can begin with, for its reader to refuse", () => {
    const handedOn: Uint8Array[] = [];
    const receiver = new FrameReceiver((bytes) => handedOn.push(bytes));
    for (const bytes of [
      [0xff, 0xff, 0xff, 0xfe, 1, 2],
      [3, 4],
    ])
      receiver.received(Uint8Array.from(bytes));
    expect(joined(handedOn)).toEqual(Buffer.from([0xff, 0xff, 0xff, 0xfe, 1, 2, 3, 4]));
  });
});

describe.each(["inline", "threads"] as const)("an outgoing connection, %s", (mode) => {
  const net = new SystemNet(loadNative(), { mode });
  const dialer = net.dialer();

  /** Starts a server that sends `sent` to each client, and then closes the connection if `ends` is set. */
  function serve(sent: Uint8Array, ends: boolean, onData: (bytes: Uint8Array) => void = () => {}) {
    // The reactor learns from a listener how many threads it may use.
    const listener = net.listen({ host: "127.0.0.1", port: 0, buffers: SYSTEM_BUFFERS, accept: () => null });
    const send = (socket: Bun.Socket<Uint8Array>) => {
      socket.data = socket.data.subarray(Math.max(0, socket.write(socket.data)));
      if (socket.data.length === 0 && ends) socket.end();
    };
    const server = Bun.listen<Uint8Array>({
      hostname: "127.0.0.1",
      port: 0,
      data: sent,
      socket: { open: send, drain: send, data: (_, bytes) => onData(bytes) },
    });
    return { port: server.port, [Symbol.dispose]: () => (server.stop(true), listener.stop()) };
  }

  async function connect(port: number, onData = (_: Uint8Array) => {}) {
    const received: Uint8Array[] = [];
    const ended = Promise.withResolvers<Error | null>();
    const stream = await dialer.connect("127.0.0.1", port, {
      onData: (bytes) => (received.push(bytes), onData(bytes)),
      onEnd: ended.resolve,
    });
    return { stream, received, ended: ended.promise };
  }

  test("brings what was sent, and its end", async () => {
    const lengths = [20, 3_000_000, 0, LONG, ...Array.from({ length: 40 }, (_, at) => at * 9_001)];
    const sent = joined(lengths.map(frameOf));
    using server = serve(sent, true);
    const { ended, received } = await connect(server.port);
    expect(await ended).toBeNull();
    expect(joined(received).equals(sent)).toBe(true);
  });

  test("ends when the peer goes in the middle of a long frame", async () => {
    using server = serve(frameOf(3_000_000, 1).subarray(0, 2_000_000), true);
    expect(await (await connect(server.port)).ended).toBeNull();
  });

  test("can be closed while a long frame is coming, and tells nothing afterwards", async () => {
    using server = serve(joined([frameOf(1, 1), frameOf(3_000_000, 2)]), false);
    for (let round = 0; round < 20; round++) {
      const first = Promise.withResolvers<Uint8Array>();
      const { ended, received, stream } = await connect(server.port, first.resolve);
      await first.promise;
      stream[round % 2 === 0 ? "close" : "reset"]();
      const count = received.length;
      expect(await ended).toBeNull();
      await new Promise(setImmediate);
      expect(received.length).toBe(count);
    }
  });

  test("sends more than the kernel takes at once, in order", async () => {
    const sent = Array.from({ length: 30 }, (_, at) => frameOf(at % 2 === 0 ? 900_000 : 10, at));
    const arrived: Uint8Array[] = [];
    const all = Promise.withResolvers<void>();
    let left = joined(sent).length;
    using server = serve(new Uint8Array(0), false, (bytes) => {
      arrived.push(bytes);
      if ((left -= bytes.length) === 0) all.resolve();
    });
    const { stream } = await connect(server.port);
    for (const bytes of sent) stream.write(bytes);
    expect(stream.pendingBytes).toBeGreaterThan(0);
    await stream.drained();
    stream.close();
    await all.promise;
    expect(joined(arrived).equals(joined(sent))).toBe(true);
  });

  test("is refused where nobody listens", async () => {
    const server = serve(new Uint8Array(0), true);
    server[Symbol.dispose]();
    expect(await connect(server.port).catch((error) => error.code)).toBe("ECONNREFUSED");
  });
});
