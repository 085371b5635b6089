import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import { closeSync, ftruncateSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EAGAIN, ENODATA, EPIPE } from "../../../native/errno.ts";
import { FADVISE_DONTNEED, type Native, SHUTDOWN_BOTH } from "../../../native/native.ts";
import type { SenderThreads, SendJob } from "../../../native/sender_threads.ts";
import { type TcpPair, tcpPair } from "../../support/native/tcp_pair.ts";

const FILE_BYTES = 8 << 20;
const NOTHING = new Uint8Array(0);

/** What every build promises about sender threads: they work, or there are none. */
export function sendersContract(native: Native): void {
  if (!native.capabilities.threads) {
    test("there are no sender threads", () => expect(native.openSenders(1)).toBeNull());
    return;
  }

  describe("sender threads", () => {
    let directory = "";
    let file = -1;
    let senders: SenderThreads;
    let pair: TcpPair;
    const content = Uint8Array.from({ length: FILE_BYTES }, (_, i) => (i * 13 + (i >> 9)) & 0xff);

    beforeAll(() => {
      directory = mkdtempSync(join(tmpdir(), "millrace-senders-"));
      writeFileSync(join(directory, "file"), content);
      file = openSync(join(directory, "file"), "r+");
      senders = native.openSenders(2)!;
    });
    afterAll(() => {
      senders.close();
      closeSync(file);
      rmSync(directory, { recursive: true, force: true });
    });
    beforeEach(() => {
      pair = tcpPair();
    });
    afterEach(() => pair.close());

    // The channel of the threads does not keep the event loop going: in a broker its connections do.
    let alive: ReturnType<typeof setInterval>;
    beforeAll(() => void (alive = setInterval(() => {}, 10)));
    afterAll(() => clearInterval(alive));

    /** Starts a job on the near end, or on another socket. */
    function send(job: Partial<SendJob>): { slot: number; result: Promise<number> } {
      const { promise, resolve } = Promise.withResolvers<number>();
      const whole = { socketFd: pair.near, fileFd: file, position: 0, length: 1, isCold: false, readOnBytes: 0 };
      const slot = senders.send({ ...whole, head: NOTHING, tail: NOTHING, ...job }, resolve);
      return { slot, result: promise };
    }

    /** Takes exactly `length` bytes, giving way to the event loop while there are none. */
    async function receive(length: number, from = pair.far): Promise<Uint8Array> {
      const target = new Uint8Array(length);
      let at = 0;
      while (at < length) {
        const got = native.recv(from, target, at, Math.min(length - at, 150_000));
        if (got === -EAGAIN) await Bun.sleep(0);
        else {
          expect(got).toBeGreaterThan(0);
          at += got;
        }
      }
      return target;
    }

    test.each([false, true])("send head, range and tail, in order (cold: %p)", async (isCold) => {
      if (isCold) native.fadvise(file, 0, 0, FADVISE_DONTNEED);
      const head = Uint8Array.of(1, 2, 3, 4, 5);
      const tail = Uint8Array.of(9, 8, 7);
      const length = FILE_BYTES - 12_345;
      const { result } = send({ position: 12_345, length, head, tail, isCold });
      const received = await receive(5 + length + 3);
      expect(await result).toBe(0);
      const expected = Buffer.concat([head, content.subarray(12_345), tail]);
      expect(Buffer.compare(received, expected)).toBe(0);
      expect(native.recv(pair.far, new Uint8Array(1), 0, 1)).toBe(-EAGAIN);
    });

    test("a reader that does not read holds up nobody, and gets the rest later", async () => {
      const stuck = Array.from({ length: 8 }, () => tcpPair()); // more than threads
      const results = stuck.map(({ near }) => send({ socketFd: near, length: FILE_BYTES }));
      const quick = send({ position: 77, length: 1_000_000 });
      expect(Buffer.compare(await receive(1_000_000), content.subarray(77, 1_000_077))).toBe(0);
      expect(await quick.result).toBe(0);
      expect(senders.underWay).toBe(stuck.length);
      for (const { slot } of results) {
        while (senders.sentBytes(slot) === 0) await Bun.sleep(0); // the quick one may have been taken first
        expect(senders.sentBytes(slot)).toBeLessThan(FILE_BYTES);
      }
      for (const [index, one] of stuck.entries()) {
        expect(Buffer.compare(await receive(FILE_BYTES, one.far), content)).toBe(0);
        expect(await results[index]!.result).toBe(0);
        one.close();
      }
      expect(senders.underWay).toBe(0);
    });

    test("shutting the socket down ends a job that waits", async () => {
      const { slot, result } = send({ length: FILE_BYTES });
      while (senders.sentBytes(slot) === 0) await Bun.sleep(0);
      native.shutdownSocket(pair.near, SHUTDOWN_BOTH);
      expect(await result).toBe(-EPIPE);
    });

    test("a peer that vanishes ends a job that waits", async () => {
      const { slot, result } = send({ length: FILE_BYTES });
      while (senders.sentBytes(slot) === 0) await Bun.sleep(0);
      native.close(pair.far);
      pair.forget(pair.far);
      expect(await result).toBeLessThan(0);
    });

    test("a file that ends, or is cut, before the range says so", async () => {
      const beyond = send({ position: FILE_BYTES - 10, length: 11, tail: Uint8Array.of(1) });
      expect(await beyond.result).toBe(-ENODATA);
      expect(await receive(10)).toEqual(content.slice(-10));
      const short = join(directory, "cut");
      writeFileSync(short, content);
      const cut = openSync(short, "r+");
      const { slot, result } = send({ fileFd: cut, length: FILE_BYTES });
      while (senders.sentBytes(slot) === 0) await Bun.sleep(0);
      ftruncateSync(cut, 0);
      await receive(senders.sentBytes(slot)); // makes room for more
      expect(await result).toBe(-ENODATA);
      closeSync(cut);
    });

    test("all slots taken: the next is refused, and works later", async () => {
      const peers: TcpPair[] = [];
      let refused = 0;
      const results: Promise<number>[] = [];
      while (refused === 0) {
        const peer = tcpPair();
        peers.push(peer);
        const { slot, result } = send({ socketFd: peer.near, length: FILE_BYTES });
        if (slot < 0) refused = slot;
        else results.push(result);
      }
      expect(refused).toBe(-EAGAIN);
      for (const peer of peers) native.shutdownSocket(peer.near, SHUTDOWN_BOTH);
      for (const result of results) expect(await result).toBeLessThan(0);
      for (const peer of peers) peer.close();
      const { result } = send({ length: 5 });
      expect(await receive(5)).toEqual(content.slice(0, 5));
      expect(await result).toBe(0);
    });

    test("threads come and go", async () => {
      for (let round = 0; round < 20; round++) {
        const own = native.openSenders(3)!;
        const { promise, resolve } = Promise.withResolvers<number>();
        const job = { socketFd: pair.near, fileFd: file, position: round, length: 3, isCold: false, readOnBytes: 0 };
        own.send({ ...job, head: NOTHING, tail: NOTHING }, resolve);
        expect(await receive(3)).toEqual(content.slice(round, round + 3));
        expect(await promise).toBe(0);
        own.close();
      }
    });
  });
}
