/**
 * The network of this machine: every byte of a file reaches a reader that is slower than the sender, in
 * order, between the bytes that stand around it - by sendfile and by the portable path. What is read is
 * compared byte for byte, because the danger is silence: a wake-up that never comes, or a byte twice.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadNative } from "../../../../native/native.ts";
import { Sender } from "../../../../engine/server/net/sender.ts";
import { CACHED_RANGES, rangeIn } from "../../../support/cached_ranges.ts";
import type { Disk, DiskFile } from "../../../../engine/io/disk.ts";
import { DescriptorPool } from "../../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../../engine/io/system/disk_node.ts";
import { NetError, SOCKET_CLOSED } from "../../../../engine/io/net.ts";
import type { Listener, Socket, SocketHandler } from "../../../../engine/io/net.ts";
import type { SystemNet } from "../../../../engine/io/runtime/net_system.ts";
import { FrameSplitter, joinFrame } from "../../../../engine/core/wire/frame_splitter.ts";
import type { Frame } from "../../../../engine/core/wire/frame_splitter.ts";
import { NETS, REACTOR_NETS } from "../../../support/nets.ts";

const FILE_BYTES = 8 * 1024 * 1024;
const BUFFERS = { sendBytes: 102_400, receiveBytes: -1 };
const folder = mkdtempSync(join(tmpdir(), "millrace-net-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** Byte i of the file; a prime period, so that a shift by any power of two shows. */
function byteAt(index: number): number {
  return (index * 31 + (index >>> 8)) % 251;
}

function makeFile(disk: Disk, name: string): DiskFile {
  const bytes = new Uint8Array(FILE_BYTES);
  for (let index = 0; index < FILE_BYTES; index++) bytes[index] = byteAt(index);
  const file = disk.file(join(folder, name));
  file.create("keep");
  file.write([bytes], 0);
  return file;
}

function serve(net: SystemNet, accept: (socket: Socket) => SocketHandler | null): Listener {
  return net.listen({ host: "127.0.0.1", port: 0, buffers: BUFFERS, accept });
}

const IDLE: SocketHandler = {
  onData() {},
  onWritable() {},
  onEnd() {},
  onClose() {},
};

/** Reads with pauses, so that the sender meets a full socket again and again. */
async function readSlowly(port: number, wanted: number): Promise<Uint8Array> {
  const received = new Uint8Array(wanted);
  let have = 0;
  let chunks = 0;
  const done = Promise.withResolvers<void>();
  await Bun.connect({
    hostname: "127.0.0.1",
    port,
    socket: {
      data(socket, bytes) {
        received.set(bytes, have);
        have += bytes.length;
        if (have >= wanted) {
          socket.end();
          done.resolve();
        } else if (++chunks % 16 === 0) {
          socket.pause();
          setTimeout(() => socket.resume(), 1);
        }
      },
      close() {
        done.resolve();
      },
    },
  });
  await done.promise;
  return received.subarray(0, have);
}

const disk = new NodeDisk({ native: loadNative(), descriptors: new DescriptorPool(16), readOnly: false });
const file = makeFile(disk, "data");

for (const [name, net] of NETS) {
  describe(name, () => {
    test("sends heads, file ranges and tails in order to a slow reader", async () => {
      const expected: number[] = [];
      const parts: (Uint8Array | { file: DiskFile; position: number; length: number })[] = [];
      // Odd lengths and positions: no boundary of a page or a socket buffer is met by chance.
      for (let round = 0; round < 12; round++) {
        const head = Uint8Array.from({ length: 17 + round * 1013 }, (_, index) => (index + round) % 256);
        const position = round * 65_537 + 3;
        const length = 700_001 + round * 77;
        parts.push(head, { file, position, length });
        expected.push(head.length, length);
      }
      const listener = serve(net, (socket) => {
        const sender = new Sender(socket, CACHED_RANGES, { onIdle() {}, onBroken: (error) => { throw error; } });
        for (const part of parts) {
          if (part instanceof Uint8Array) sender.add(part);
          else sender.addFile(rangeIn(part.file, part.position, part.length));
        }
        queueMicrotask(() => sender.send());
        return { ...IDLE, onWritable: () => sender.onWritable(), onEnd: () => socket.close() };
      });
      const total = expected.reduce((sum, length) => sum + length, 0);
      const received = await readSlowly(listener.port, total);
      listener.stop();
      expect(received.length).toBe(total);
      let at = 0;
      for (const part of parts) {
        const length = part.length;
        let wrong = -1;
        for (let index = 0; index < length && wrong < 0; index++) {
          const wanted = part instanceof Uint8Array ? part[index]! : byteAt(part.position + index);
          if (received[at + index] !== wanted) wrong = index;
        }
        expect(wrong).toBe(-1);
        at += length;
      }
    });

    test("a file that ends too early breaks the answer instead of sending less", async () => {
      const short = makeFile(disk, `short, ${name}`);
      truncateSync(short.path, 1000);
      const broken = Promise.withResolvers<unknown>();
      const listener = serve(net, (socket) => {
        const sender = new Sender(socket, CACHED_RANGES, {
          onIdle() {},
          onBroken(error) {
            broken.resolve(error);
            socket.close();
          },
        });
        sender.add(Uint8Array.of(1, 2, 3));
        sender.addFile(rangeIn(short, 0, 5000));
        queueMicrotask(() => sender.send());
        return { ...IDLE, onWritable: () => sender.onWritable(), onSendFailed: broken.resolve };
      });
      const received = await readSlowly(listener.port, 5003);
      listener.stop();
      expect(String(await broken.promise)).toContain("file ended");
      expect(received.length).toBeLessThanOrEqual(1003);
    });
  });
}

test.each(NETS)("%s: a write that meets a peer who has gone closes the connection, be it paused at once", async (_, net) => {
  const closed = Promise.withResolvers<Socket>();
  const listener = serve(net, (socket) => ({
    ...IDLE,
    onData(bytes) {
      peer.terminate();
      // The first one brings the news that nobody is there, before the event loop hears of anything.
      for (let round = 0; round < 2; round++) socket.write(bytes, 0, bytes.length);
      socket.pause();
    },
    onClose: () => closed.resolve(socket),
  }));
  const peer = await Bun.connect({ hostname: "127.0.0.1", port: listener.port, socket: { data() {} } });
  peer.write("a request");
  expect((await closed.promise).write(Uint8Array.of(1), 0, 1)).toBe(SOCKET_CLOSED);
  listener.stop();
});

test.each(NETS)("%s: a paused socket delivers nothing, and then all in order", async (_, net) => {
  let [isPaused, early, reads] = [false, 0, 0];
  const accepted = Promise.withResolvers<Receiver>();
  const listener = serve(net, (socket) => {
    const receiver = new Receiver(socket, FILE_BYTES, false);
    accepted.resolve(receiver);
    const onData = (bytes: Uint8Array) => {
      if (isPaused) early++;
      receiver.onData(bytes);
      if (++reads % 3 !== 0) return;
      isPaused = true;
      socket.pause();
      setTimeout(() => {
        isPaused = false;
        socket.resume();
      }, 1);
    };
    return { ...IDLE, onData };
  });
  await sendPattern(listener.port, FILE_BYTES);
  const receiver = await accepted.promise;
  await receiver.done.promise;
  listener.stop();
  expect([receiver.received, receiver.wrongAt, early]).toEqual([FILE_BYTES, -1, 0]);
});

/** Takes in one stream as a large request of `total` bytes, and checks every byte where it lands. */
class Receiver implements SocketHandler {
  readonly #socket: Socket;
  readonly #total: number;
  readonly #keep: boolean;
  readonly done = Promise.withResolvers<void>();
  received = 0;
  wrongAt = -1;
  readonly kept: Uint8Array[] = [];

  constructor(socket: Socket, total: number, keep: boolean) {
    this.#socket = socket;
    this.#total = total;
    this.#keep = keep;
  }

  get neededBytes(): number {
    return this.#keep ? this.received : 0;
  }

  onData(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length && this.wrongAt < 0; at++) {
      if (bytes[at] !== byteAt(this.received + at)) this.wrongAt = this.received + at;
    }
    this.received += bytes.length;
    if (this.#keep) this.kept.push(bytes);
    this.#socket.giveBack?.();
    if (this.received >= this.#total) this.done.resolve();
  }

  onWritable(): void {}
  onEnd(): void {}
  onClose(): void {
    this.done.resolve();
  }
}

async function sendPattern(port: number, total: number): Promise<void> {
  const bytes = Buffer.alloc(total);
  for (let index = 0; index < total; index++) bytes[index] = byteAt(index);
  let at = 0;
  await Bun.connect({
    hostname: "127.0.0.1",
    port,
    socket: {
      open: (socket) => void (at += socket.write(bytes, at)),
      drain: (socket) => void (at += socket.write(bytes.subarray(at))),
      data() {},
    },
  });
}

describe.each(NETS)("large requests, by %s", (_, net) => {
  test.each([true, false])("arrive whole, with arrays kept: %p", async (keep) => {
    const receivers: Receiver[] = [];
    const accepted = Promise.withResolvers<Receiver>();
    const listener = serve(net, (socket) => {
      const receiver = new Receiver(socket, FILE_BYTES, keep);
      receivers.push(receiver);
      accepted.resolve(receiver);
      return receiver;
    });
    await sendPattern(listener.port, FILE_BYTES);
    const receiver = await accepted.promise;
    await receiver.done.promise;
    listener.stop();
    expect([receiver.received, receiver.wrongAt]).toEqual([FILE_BYTES, -1]);
    expect(Buffer.concat(receiver.kept).findIndex((byte, at) => byte !== byteAt(at))).toBe(-1);
  });

  test("an end in their middle closes the connection as any other does", async () => {
    const ended = Promise.withResolvers<number>();
    const listener = serve(net, (socket) => {
      const receiver = new Receiver(socket, FILE_BYTES * 2, false);
      receiver.onEnd = () => {
        ended.resolve(receiver.received);
        socket.close();
      };
      return receiver;
    });
    const { connect } = await import("node:net");
    const bytes = Buffer.alloc(FILE_BYTES);
    for (let index = 0; index < FILE_BYTES; index++) bytes[index] = byteAt(index);
    connect(listener.port, "127.0.0.1").end(bytes);
    expect(await ended.promise).toBe(FILE_BYTES);
    listener.stop();
  });
});

/** Splits a stream into frames, and looks at them later: now and then one waits until others have gone. */
class Framer implements SocketHandler {
  readonly #socket: Socket;
  readonly #splitter = new FrameSplitter();
  readonly #held: { readonly frame: Frame; readonly index: number; readonly streamAt: number }[] = [];
  #receivedBytes = 0;
  #framedBytes = 0;
  #count = 0;
  readonly #total: number;
  readonly done = Promise.withResolvers<void>();
  /** Of the frames looked at: how many, which were damaged, and how many were seen during a loan. */
  seen = 0;
  damaged: number[] = [];
  lent = 0;

  constructor(socket: Socket, total: number) {
    this.#socket = socket;
    this.#total = total;
  }


  get neededBytes(): number {
    return this.#receivedBytes - (this.#held[0]?.streamAt ?? this.#framedBytes);
  }

  onData(bytes: Uint8Array): void {
    this.#receivedBytes += bytes.length;
    this.#splitter.push(bytes);
    for (let frame = this.#splitter.next(); frame !== null; frame = this.#splitter.next()) {
      this.#held.push({ frame, index: this.#count++, streamAt: this.#framedBytes });
      this.#framedBytes += 4 + frame.length;
      if (this.#held.length > HELD_FRAMES) this.#look(this.#count % 4 === 0 ? 0 : 1);
      if (this.#count < this.#total) continue;
      while (this.#held.length > 0) this.#look(0);
      this.done.resolve();
    }
  }

  #look(at: number): void {
    const [{ frame, index }] = this.#held.splice(at, 1);
    this.#lookAt(frame, index);
  }

  #lookAt(frame: Frame, index: number): void {
    const { bytes, start, end } = joinFrame(frame);
    const isWhole = bytes.subarray(start, end).every((byte) => byte === index % 251);
    if (!isWhole || frame.length !== frameLength(index)) this.damaged.push(index);
    this.seen++;
    if (this.#socket.isLending === true) this.lent++;
    this.#socket.giveBack?.();
  }

  onWritable(): void {}
  onEnd(): void {}
  onClose(): void {
    this.done.resolve();
  }
}

const HELD_FRAMES = 3;
/** Large ones in a row, with small ones and some of about one read in between. */
function frameLength(index: number): number {
  return index % 3 === 1 ? 9 + index : index % 5 === 4 ? 65_500 + index : 300_000 + index * 977;
}

test.each(REACTOR_NETS)("%s: frames stay as they came while they are needed, whatever follows them", async (_, net) => {
  const total = 60;
  const frames = Array.from({ length: total }, (_, index) => {
    const frame = Buffer.alloc(4 + frameLength(index), index % 251);
    frame.writeInt32BE(frameLength(index));
    return frame;
  });
  const accepted = Promise.withResolvers<Framer>();
  const listener = serve(net, (socket) => {
    const framer = new Framer(socket, total);
    accepted.resolve(framer);
    return framer;
  });
  const { connect } = await import("node:net");
  const peer = connect(listener.port, "127.0.0.1").end(Buffer.concat(frames));
  const framer = await accepted.promise;
  await framer.done.promise;
  peer.destroy();
  listener.stop();
  expect([framer.seen, framer.damaged]).toEqual([total, []]);
  expect(framer.lent).toBeGreaterThan(0);
});

describe.each(NETS)("sockets of %s", (_, net) => {
  test("tell the addresses at both ends and take bytes until they are closed", async () => {
    const accepted = Promise.withResolvers<Socket>();
    const closed = Promise.withResolvers<void>();
    const listener = serve(net, (socket) => {
      accepted.resolve(socket);
      return { ...IDLE, onClose: () => closed.resolve() };
    });
    const peer = await Bun.connect({ hostname: "127.0.0.1", port: listener.port, socket: { data() {} } });
    const socket = await accepted.promise;
    expect([socket.localAddress, socket.localPort]).toEqual(["127.0.0.1", listener.port]);
    expect([socket.remoteAddress, socket.remotePort]).toEqual(["127.0.0.1", peer.localPort]);
    expect(socket.write(Uint8Array.of(9, 1, 2, 9), 1, 3)).toBe(2);
    socket.close();
    await closed.promise;
    expect(socket.write(Uint8Array.of(1), 0, 1)).toBe(SOCKET_CLOSED);
    listener.stop();
  });

  test("deliver what was written before end, and close when the peer did too", async () => {
    const ended = Promise.withResolvers<void>();
    let written = 0;
    const listener = serve(net, (socket) => ({
      ...IDLE,
      onData() {
        written = socket.write(new Uint8Array(50_000), 0, 50_000);
        socket.end();
      },
      onClose: () => ended.resolve(),
    }));
    let received = 0;
    const peerEnded = Promise.withResolvers<void>();
    const peer = await Bun.connect({
      hostname: "127.0.0.1",
      port: listener.port,
      socket: {
        data(_socket, bytes) {
          received += bytes.length;
        },
        end: () => peerEnded.resolve(),
      },
    });
    peer.write("x");
    await peerEnded.promise;
    peer.end();
    await ended.promise;
    expect(received).toBe(written);
    expect(written).toBeGreaterThan(0);
    listener.stop();
  });

  test("a connection that is turned away is closed", async () => {
    const listener = serve(net, () => null);
    const closed = Promise.withResolvers<void>();
    await Bun.connect({
      hostname: "127.0.0.1",
      port: listener.port,
      socket: { data() {}, close: () => closed.resolve() },
    });
    await closed.promise;
    listener.stop();
  });

  test.each([["::1", "::1"], ["", "127.0.0.1"]])("on host %p tell the address %s in its usual form", async (host, hostname) => {
    const accepted = Promise.withResolvers<Socket>();
    const listener = net.listen({ host, port: 0, buffers: BUFFERS, accept: (socket) => (accepted.resolve(socket), null) });
    await Bun.connect({ hostname, port: listener.port, socket: { data() {} } });
    expect(await accepted.promise).toMatchObject({ localAddress: hostname, remoteAddress: hostname });
    listener.stop();
  });

  test("an exception of a handler ends its connection", async () => {
    const closed = Promise.withResolvers<boolean>();
    const listener = serve(net, () => ({ ...IDLE, onData: () => expect.unreachable(), onClose: () => closed.resolve(true) }));
    (await Bun.connect({ hostname: "127.0.0.1", port: listener.port, socket: { data() {} } })).write("x");
    expect(await closed.promise).toBe(true);
    listener.stop();
  });

  test("listen on IPv6, and name what stands in the way of an address", () => {
    const listener = net.listen({ host: "::1", port: 0, buffers: BUFFERS, accept: () => null });
    const taken = () => net.listen({ host: "::1", port: listener.port, buffers: BUFFERS, accept: () => null });
    expect(taken).toThrow(NetError);
    expect(taken).toThrow(`[::1]:${listener.port}`);
    listener.stop();
  });
});
