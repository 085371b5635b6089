import { expect, test } from "bun:test";
import { SEND_BUFFERS_MAX, SEND_BUFFER_BYTES, SendBuffers } from "../../../engine/io/reactor/send_buffers.ts";
import type { SendBufferUser } from "../../../engine/io/reactor/send_buffers.ts";
import type { Native } from "../../../native/native.ts";

const USUAL_BYTES = 262_144;

/** Fakes the kernel's send buffer size and unread byte count for each descriptor. */
function system(): { sendBuffers: SendBuffers; buffers: Map<number, number>; unread: Map<number, number> } {
  const buffers = new Map<number, number>();
  const unread = new Map<number, number>();
  const set = (fd: number, bytes: number): number => {
    buffers.set(fd, bytes);
    return 0;
  };
  const unreadBytes = (fd: number): number => unread.get(fd) ?? 0;
  const native = { growSendBuffer: set, setSendBuffer: set, unreadBytes };
  return { sendBuffers: new SendBuffers(native as unknown as Native), buffers, unread };
}

const users = (count: number): SendBufferUser[] =>
  Array.from({ length: count }, (_, descriptor) => ({ descriptor, sendBytes: USUAL_BYTES }));

test("so many connections have a large buffer at a time; the one that was longest without use gives it up", () => {
  const { sendBuffers, buffers } = system();
  const all = users(SEND_BUFFERS_MAX + 1);
  for (const user of all.slice(0, SEND_BUFFERS_MAX)) expect(sendBuffers.take(user)).toBe(true);
  expect(sendBuffers.take(all[0]!)).toBe(true); // used again: the second one is the oldest now
  expect(sendBuffers.take(all.at(-1)!)).toBe(true);
  expect(buffers.get(1)).toBe(USUAL_BYTES);
  expect([...buffers.values()].filter((bytes) => bytes === SEND_BUFFER_BYTES)).toHaveLength(SEND_BUFFERS_MAX);
});

test("readers that have stopped keep their rooms, so that their number bounds the memory", () => {
  const { sendBuffers, buffers, unread } = system();
  const all = users(SEND_BUFFERS_MAX * 3);
  for (const user of all.slice(0, SEND_BUFFERS_MAX)) {
    sendBuffers.take(user);
    unread.set(user.descriptor, 1);
  }
  for (const user of all.slice(SEND_BUFFERS_MAX)) expect(sendBuffers.take(user)).toBe(false);
  expect(buffers.size).toBe(SEND_BUFFERS_MAX);
  // Once one reader resumes, a connection that retries often enough takes over its large send buffer.
  unread.set(5, 0);
  const newcomer = all.at(-1)!;
  expect(Array.from({ length: SEND_BUFFERS_MAX }, () => sendBuffers.take(newcomer))).toContain(true);
  expect(buffers.get(5)).toBe(USUAL_BYTES);
});

test("a closed connection leaves its buffer, and a system that refuses gives none", () => {
  const { sendBuffers } = system();
  const all = users(SEND_BUFFERS_MAX + 1);
  for (const user of all.slice(0, SEND_BUFFERS_MAX)) sendBuffers.take(user);
  sendBuffers.leave(all[3]!);
  expect(sendBuffers.take(all.at(-1)!)).toBe(true);
  const refusing = new SendBuffers({ growSendBuffer: () => -1 } as unknown as Native);
  expect(refusing.take(all[0]!)).toBe(false);
});
