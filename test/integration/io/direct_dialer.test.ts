/** Long answers come whole, whatever way their bytes took; everything else as it came. */
import { describe, expect, test } from "bun:test";
import { DirectDialer, FrameReceiver } from "../../../engine/io/bun/direct_dialer.ts";
import { seededRandom } from "../../../engine/cli/bench/statistics.ts";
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
    const recv = (_descriptor: number, target: Uint8Array, from: number, length: number) => {
      if (random() < 0.3) return -11; // nothing there
      const bytes = next(Math.min(length, 1 + below(LONG)));
      target.set(bytes, from);
      return bytes.length;
    };
    const receiver = new FrameReceiver({ recv }, (bytes) => handedOn.push(bytes));
    while (at < stream.length) receiver.received(7, next(1 + below(random() < 0.3 ? 6 : LONG)));
    expect(joined(handedOn).equals(stream)).toBe(true);
  });

  test("keeps a long frame in one piece, and what is before it apart", () => {
    const [short, long] = [frameOf(10, 1), frameOf(LONG, 2)];
    const stream = joined([short, long]);
    const handedOn: Uint8Array[] = [];
    const recv = (_descriptor: number, target: Uint8Array, from: number, length: number) => {
      target.set(stream.subarray(stream.length - length), from);
      return length;
    };
    new FrameReceiver({ recv }, (bytes) => handedOn.push(bytes)).received(7, new Uint8Array(stream.subarray(0, 50)));
    expect(handedOn.map((bytes) => bytes.length)).toEqual([short.length, long.length]);
    expect(joined(handedOn).equals(stream)).toBe(true);
  });

  test("puts a long frame where the last one was only when that was given back, and has room", () => {
    const handedOn: Uint8Array[] = [];
    const receiver = new FrameReceiver({ recv: () => -11 }, (bytes) => handedOn.push(bytes));
    const receive = (length: number) => {
      const frame = frameOf(length, handedOn.length);
      for (const part of [frame.subarray(0, 50), frame.subarray(50)]) receiver.received(7, part);
      expect(Buffer.compare(handedOn.at(-1)!, frame)).toBe(0);
      return handedOn.at(-1)!;
    };
    const [first, second] = [receive(LONG), receive(LONG)];
    receiver.giveBack(second.subarray(10));
    receive(LONG - 1);
    receiver.giveBack(first);
    receiver.giveBack(receive(LONG));
    receive(LONG + 1);
    const memories = handedOn.map(({ buffer }) => buffer);
    expect(memories.map((memory) => memories.indexOf(memory))).toEqual([0, 1, 1, 3, 4]);
  });

  test("leaves the socket alone once it is closed", () => {
    const receiver = new FrameReceiver({ recv: () => expect.unreachable() }, () => receiver.end());
    receiver.received(7, joined([frameOf(10, 1), frameOf(LONG, 2).subarray(0, 500)]));
  });

  test("hands on what no frame can begin with, for its reader to refuse", () => {
    const handedOn: Uint8Array[] = [];
    const receiver = new FrameReceiver({ recv: () => expect.unreachable() }, (bytes) => handedOn.push(bytes));
    for (const bytes of [[0xff, 0xff, 0xff, 0xfe, 1, 2], [3, 4]]) receiver.received(7, Uint8Array.from(bytes));
    expect(joined(handedOn)).toEqual(Buffer.from([0xff, 0xff, 0xff, 0xfe, 1, 2, 3, 4]));
  });
});

test("a connection brings what was sent, and its end", async () => {
  const sent = joined([frameOf(20, 1), frameOf(3_000_000, 2), frameOf(0, 3), frameOf(LONG, 4)]);
  let left = sent;
  const send = (socket: Bun.Socket) => {
    left = left.subarray(socket.write(left));
    if (left.length === 0) socket.end();
  };
  const server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { open: send, drain: send, data() {} } });
  try {
    const received: Uint8Array[] = [];
    const ended = Promise.withResolvers<Error | null>();
    await new DirectDialer(loadNative()).connect("127.0.0.1", server.port, {
      onData: (bytes) => received.push(bytes),
      onEnd: ended.resolve,
    });
    expect(await ended.promise).toBeNull();
    expect(joined(received).equals(sent)).toBe(true);
  } finally {
    server.stop(true);
  }
});
