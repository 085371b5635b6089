import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EAGAIN, ENOSYS, EPIPE } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";
import { receiveBufferOf, sendBufferOf, tcpPair, type TcpPair } from "../../support/native/tcp_pair.ts";

const FILE_BYTES = 8 << 20;

/** What every build promises about sockets: all of it, or -ENOSYS for all of it. */
export function socketsContract(native: Native): void {
  if (!native.capabilities.sendfile) {
    test("sockets answer -ENOSYS", () => {
      const bytes = new Uint8Array(1);
      expect(native.send(0, bytes, 0, 1)).toBe(-ENOSYS);
      expect(native.recv(0, bytes, 0, 1)).toBe(-ENOSYS);
      expect(native.recvDiscard(0, 1)).toBe(-ENOSYS);
      expect(native.setSendBuffer(0, 1)).toBe(-ENOSYS);
      expect(native.growSendBuffer(0, 1)).toBe(-ENOSYS);
      expect(native.unreadBytes(0)).toBe(-ENOSYS);
      expect(native.setNoDelay(0, true)).toBe(-ENOSYS);
    });
    return;
  }

  describe("sockets", () => {
    let directory = "";
    let file = -1;
    let pair: TcpPair;
    const content = Uint8Array.from({ length: FILE_BYTES }, (_, i) => (i * 17 + (i >> 10)) & 0xff);

    beforeAll(() => {
      directory = mkdtempSync(join(tmpdir(), "millrace-native-"));
      writeFileSync(join(directory, "file"), content);
      file = openSync(join(directory, "file"), "r");
    });
    afterAll(() => {
      closeSync(file);
      rmSync(directory, { recursive: true, force: true });
    });
    beforeEach(() => {
      pair = tcpPair();
    });
    afterEach(() => pair.close());

    /** Takes exactly `length` bytes that are on their way over loopback. */
    function receive(length: number): Uint8Array {
      const target = new Uint8Array(length);
      let at = 0;
      while (at < length) {
        const got = native.recv(pair.far, target, at, length - at);
        if (got === -EAGAIN) continue;
        expect(got).toBeGreaterThan(0);
        at += got;
      }
      return target;
    }

    test("send and recv move bytes, and say when they would wait", () => {
      const buffer = new Uint8Array(100);
      expect(native.recv(pair.far, buffer, 0, 100)).toBe(-EAGAIN);
      expect(native.send(pair.near, content, 1000, 50)).toBe(50);
      expect(receive(50)).toEqual(content.slice(1000, 1050));
      expect(native.recv(pair.far, buffer, 0, 100)).toBe(-EAGAIN);
    });

    test("recv answers 0 after the peer's shutdown", () => {
      pair.forget(pair.near);
      expect(native.close(pair.near)).toBe(0);
      const buffer = new Uint8Array(10);
      let result = -EAGAIN;
      while (result === -EAGAIN) result = native.recv(pair.far, buffer, 0, 10);
      expect(result).toBe(0);
    });

    test("recvDiscard drops bytes in order", () => {
      expect(native.send(pair.near, content, 0, 1000)).toBe(1000);
      expect(receive(1)[0]).toBe(content[0]!);
      let dropped = 0;
      while (dropped < 900) {
        const result = native.recvDiscard(pair.far, 900 - dropped);
        if (result !== -EAGAIN) dropped += result;
      }
      expect(dropped).toBe(900);
      expect(receive(99)).toEqual(content.slice(901, 1000));
      expect(native.recvDiscard(pair.far, 10)).toBe(-EAGAIN);
    });

    test("a peer that is gone answers EPIPE or ECONNRESET, and no signal kills us", () => {
      pair.close();
      const second = tcpPair();
      second.forget(second.far);
      native.close(second.far);
      while (native.send(second.near, content, 0, 10) > 0);
      expect(native.send(second.near, content, 0, 10)).toBe(-EPIPE);
      second.close();
    });

    test("socket options take", () => {
      const before = sendBufferOf(pair.near);
      expect(before).toBeGreaterThan(0);
      expect(native.setSendBuffer(pair.near, 102_400)).toBe(0);
      expect(sendBufferOf(pair.near)).toBe(204_800); // the kernel doubles it
      expect(native.setReceiveBuffer(pair.far, 65_536)).toBe(0);
      expect(receiveBufferOf(pair.far)).toBe(131_072);
      expect(native.setNoDelay(pair.near, true)).toBe(0);
      expect(native.setNoDelay(file, true)).toBeLessThan(0);
      expect(native.setReno(pair.near)).toBe(0); // the kernel knows the name, or it would say ENOENT
      expect(native.setReno(file)).toBeLessThan(0);
      expect(() => native.setSendBuffer(pair.near, -1)).toThrow("bad socket option");
    });

    test("a socket tells what its peer has not taken", () => {
      const own = tcpPair();
      expect(native.unreadBytes(own.near)).toBe(0);
      native.setReceiveBuffer(own.far, 4096);
      const room = 1024 * 1024;
      expect(native.growSendBuffer(own.near, room)).toBe(0);
      expect(sendBufferOf(own.near)).toBeGreaterThan(0);
      const sent = native.send(own.near, content, 0, room);
      expect(sent).toBeGreaterThan(0);
      const unread = native.unreadBytes(own.near);
      expect(unread).toBeGreaterThan(0);
      expect(unread).toBeLessThanOrEqual(sent);
      expect(native.unreadBytes(file)).toBeLessThan(0);
      own.close();
    });

    test("the queue of a listening socket gets another length, and nothing else does", () => {
      const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
      expect(native.setBacklog((listener as unknown as { fd: number }).fd, 7)).toBe(0);
      expect(native.setBacklog(file, 7)).toBeLessThan(0);
      expect(() => native.setBacklog(file, 0)).toThrow("bad backlog");
      listener.stop();
    });

    test("a dup of a socket outlives the original", () => {
      const second = native.dup(pair.near);
      expect(second).toBeGreaterThan(2);
      native.close(pair.near);
      pair.forget(pair.near);
      expect(native.send(second, content, 0, 10)).toBe(10);
      expect(receive(10)).toEqual(content.slice(0, 10));
      native.close(second);
    });
  });
}
