/**
 * File ranges through the reactor: large ones and cold ones, of many readers at once. Every reader gets
 * its own bytes, whatever becomes of the others; descriptors and file handles are given back.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Socket as BunSocket } from "bun";
import { loadNative } from "../../../../native/native.ts";
import { Sender } from "../../../../engine/server/net/sender.ts";
import type { RangeLoader } from "../../../../engine/server/net/sender.ts";
import { CACHED_RANGES, rangeIn } from "../../../support/cached_ranges.ts";
import { FILE_CLOSED } from "../../../../engine/io/disk.ts";
import type { DiskFile } from "../../../../engine/io/disk.ts";
import { DescriptorPool, processDescriptorLimit } from "../../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../../engine/io/system/disk_node.ts";
import type { Listener, Socket, SocketHandler } from "../../../../engine/io/net.ts";
import type { SystemNet } from "../../../../engine/io/runtime/net_system.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import { until } from "../../../support/broker/harness.ts";
import { REACTOR_NETS } from "../../../support/nets.ts";
import { dropCache } from "../../../support/drop_cache.ts";

const FILE_BYTES = 6 * 1024 * 1024;
const HEAD_BYTES = 21;
const TAIL = Uint8Array.of(77, 0, 78);
const folder = mkdtempSync(join(tmpdir(), "millrace-beside-"));
const native = loadNative();
const descriptors = new DescriptorPool(16);
const disk = new NodeDisk({ native, descriptors, readOnly: false });
const content = new Uint8Array(FILE_BYTES);
for (let index = 0; index < FILE_BYTES; index++) content[index] = (index * 31 + (index >>> 8)) % 251;

let file: DiskFile;
beforeAll(() => {
  file = disk.file(join(folder, "data"));
  file.create();
  file.write([content], 0);
});
afterAll(() => rmSync(folder, { recursive: true }));

/** What the reader of connection `index` is sent: a head of its own, a range of its own, a tail. */
function rangeOf(index: number, isShort: boolean): { head: Uint8Array; position: number; length: number } {
  const head = new Uint8Array(HEAD_BYTES).fill(index % 256);
  const position = (index * 65_537) % 1_000_000;
  // One job, or two; of the short ones, some are for the loop.
  const bytes = index % 2 === 1 ? 1_800_001 : 3_000_001;
  return { head, position, length: (isShort ? Math.floor(bytes / 16) : bytes) + (index % 100) * 13 };
}

function expectedOf(index: number, isShort: boolean): Uint8Array {
  const { head, position, length } = rangeOf(index, isShort);
  return Buffer.concat([head, content.subarray(position, position + length), TAIL]);
}

interface Served {
  readonly socket: Socket;
  readonly sender: Sender;
  readonly over: Promise<string>;
}

/** A listener that sends each connection its range, in the order in which they come. */
function serve(
  net: SystemNet,
  source: () => DiskFile,
  isShort = false,
  ranges: RangeLoader = CACHED_RANGES,
): { listener: Listener; served: Served[] } {
  const served: Served[] = [];
  const accept = (socket: Socket): SocketHandler => {
    const { promise, resolve } = Promise.withResolvers<string>();
    const onBroken = (error: unknown) => {
      resolve(String(error));
      socket.close();
    };
    const sender = new Sender(socket, ranges, { onIdle() {}, onBroken });
    const { head, position, length } = rangeOf(served.length, isShort);
    sender.add(head);
    sender.addFile(rangeIn(source(), position, length));
    sender.add(TAIL);
    served.push({ socket, sender, over: promise });
    queueMicrotask(() => sender.send());
    return {
      onData() {},
      onWritable: () => sender.onWritable(),
      onSendFailed: onBroken,
      onEnd: () => socket.close(),
      onClose() {
        sender.drop();
        resolve("closed");
      },
    };
  };
  const buffers = { sendBytes: 102_400, receiveBytes: 102_400 };
  return { listener: net.listen({ host: "127.0.0.1", port: 0, buffers, accept }), served };
}

/** Reads everything, with pauses; or nothing at all until `go`. */
class Reader {
  readonly #pieces: Uint8Array[] = [];
  readonly #isSlow: boolean;
  received = 0;
  socket: BunSocket | null = null;

  constructor(isSlow: boolean) {
    this.#isSlow = isSlow;
  }

  async connect(port: number, isPaused = false): Promise<this> {
    this.socket = await Bun.connect({
      hostname: "127.0.0.1",
      port,
      socket: {
        // Deno may deliver the whole response before the caller's `await` continues.
        open: (socket) => void (isPaused && socket.pause()),
        data: (socket, bytes) => {
          this.#pieces.push(bytes);
          this.received += bytes.length;
          if (!this.#isSlow || this.#pieces.length % 8 !== 0) return;
          socket.pause();
          setTimeout(() => socket.resume(), 1);
        },
      },
    });
    return this;
  }

  get bytes(): Uint8Array {
    return Buffer.concat(this.#pieces);
  }
}

async function readersOf(port: number, count: number): Promise<Reader[]> {
  const readers: Reader[] = [];
  for (let index = 0; index < count; index++) readers.push(await new Reader(index % 2 === 1).connect(port));
  return readers;
}

async function expectAll(readers: readonly Reader[], from = 0, isShort = false): Promise<void> {
  for (let index = from; index < readers.length; index++) {
    const expected = expectedOf(index, isShort);
    await until(() => readers[index]!.received >= expected.length, `reader ${index} has everything`);
    expect(Buffer.compare(readers[index]!.bytes, expected)).toBe(0);
  }
}

/** Nothing is left behind once the last connection has closed. */
async function expectNothingLeft(readers: readonly Reader[]): Promise<void> {
  for (const { socket } of readers) socket!.terminate();
  await until(() => descriptors.pinned === 0, "file handles are given back");
}

describe.each(REACTOR_NETS)("%s", (netName, net) => {
  test("many readers get their own bytes, whether they are fast or slow", async () => {
    const { listener, served } = serve(net, () => file);
    const readers = await readersOf(listener.port, 12);
    await expectAll(readers);
    await until(() => served.every(({ sender, socket }) => sender.isIdle && socket.pendingBytes === 0), "all has left");
    listener.stop();
    await expectNothingLeft(readers);
  });

  test("ranges that have waited for a stalled reader are loaded again, and not sent if that fails", async () => {
    const queuedAt = FILE_BYTES - 300_000;
    const badPositions = [rangeOf(1, false).position, queuedAt];
    const loaded: number[] = [];
    let isEvicted = false;
    const { listener, served } = serve(net, () => file, false, {
      isReady: ({ position }) => !isEvicted || loaded.includes(position),
      async load({ position }) {
        if (badPositions.includes(position)) throw new Error("damaged");
        loaded.push(position);
      },
    });
    const readers: Reader[] = [];
    for (let index = 0; index < 3; index++) readers.push(await new Reader(false).connect(listener.port, true));
    await until(() => served.length === 3 && served.every(({ sender }) => sender.isIdle), "the sockets have all");
    served[2]!.sender.addFile(rangeIn(file, queuedAt, 300_000));
    served[2]!.sender.send();
    const staleAtMs = performance.now() + 700;
    await until(() => performance.now() > staleAtMs, "the jobs are stale");
    isEvicted = true;
    for (const { socket } of readers) socket!.resume();
    await expectAll(readers.slice(0, 1));
    expect(loaded).toContain(rangeOf(0, false).position);
    expect(await Promise.all([served[1]!.over, served[2]!.over])).toEqual(["Error: damaged", "Error: damaged"]);
    expect(readers[1]!.received).toBeLessThan(expectedOf(1, false).length);
    expect(readers[2]!.received).toBeLessThanOrEqual(expectedOf(2, false).length);
    listener.stop();
    await expectNothingLeft(readers);
  });

  test("a thousand readers at once", async () => {
    const count = processDescriptorLimit() > 4000 ? 1000 : 200; // both ends are in this process
    const { listener } = serve(net, () => file, true);
    const readers = await readersOf(listener.port, count);
    await expectAll(readers, 0, true);
    listener.stop();
    await expectNothingLeft(readers);
  }, 300_000);

  test("ranges that are not in the page cache come whole", async () => {
    file.syncNow();
    dropCache(file, 0, FILE_BYTES);
    const { listener } = serve(net, () => file);
    const readers = await readersOf(listener.port, 3);
    await expectAll(readers);
    listener.stop();
    await expectNothingLeft(readers);
  });

  test("readers that vanish, or are closed, in the middle leave the others alone", async () => {
    const { listener, served } = serve(net, () => file);
    const stuck: Reader[] = [];
    for (let index = 0; index < 8; index++) stuck.push(await new Reader(false).connect(listener.port, true));
    await until(() => served.length === 8 && served.slice(1).every(({ socket }) => socket.pendingBytes! > 0), "all are full");
    for (let index = 0; index < 4; index++) stuck[index]!.socket!.terminate();
    for (const { socket } of served.slice(4)) socket.close();
    for (const { over } of served) expect(await over).toBe("closed");
    // New connections get the numbers of the old descriptors: no byte of another's may reach them.
    const readers = [...stuck, ...(await readersOf(listener.port, 6))];
    await expectAll(readers, stuck.length);
    listener.stop();
    await expectNothingLeft(readers);
  });

  test("a file that was cut breaks the answer, one that was removed does not", async () => {
    const copy = (name: string): DiskFile => {
      const made = disk.file(join(folder, `${name}, ${netName}`));
      made.create();
      made.write([content], 0);
      return made;
    };
    const cut = copy("cut");
    const removed = copy("removed");
    const files = [file, removed, cut]; // the first one stays as it is
    const { listener, served } = serve(net, () => files[served.length]!);
    const readers: Reader[] = [];
    for (const _ of files) readers.push(await new Reader(false).connect(listener.port, true));
    await until(() => served.length === 3 && served.slice(1).every(({ socket }) => socket.pendingBytes! > 0), "all are full");
    removed.remove();
    truncateSync(cut.path, 1000);
    for (const { socket } of readers) socket!.resume();
    expect(await served[2]!.over).toContain("file ended");
    await expectAll(readers.slice(0, 2));
    listener.stop();
    await expectNothingLeft(readers);
  });

  test("a file that was closed before its turn ends the connection, and the client hears of it", async () => {
    const borrow = (): number => {
      throw new DiskFault("read", "closed", FILE_CLOSED);
    };
    const { listener, served } = serve(net, () => ({ tail: null, isResident: () => true, borrow }) as unknown as DiskFile);
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    await Bun.connect({ hostname: "127.0.0.1", port: listener.port, socket: { data() {}, close: () => resolve() } });
    await ended;
    expect(await served[0]!.over).toContain(FILE_CLOSED);
    listener.stop();
  });
});
