import { expect, test } from "bun:test";
import { ROOMS_MAX, ROOM_BYTES, SendRoom } from "../../../engine/io/reactor/send_room.ts";
import type { RoomUser } from "../../../engine/io/reactor/send_room.ts";
import type { Native } from "../../../native/native.ts";

const USUAL_BYTES = 262_144;

/** Fakes the kernel's send buffer size and unread byte count for each descriptor. */
function system(): { room: SendRoom; buffers: Map<number, number>; unread: Map<number, number> } {
  const buffers = new Map<number, number>();
  const unread = new Map<number, number>();
  const set = (fd: number, bytes: number): number => {
    buffers.set(fd, bytes);
    return 0;
  };
  const unreadBytes = (fd: number): number => unread.get(fd) ?? 0;
  const native = { growSendBuffer: set, setSendBuffer: set, unreadBytes };
  return { room: new SendRoom(native as unknown as Native), buffers, unread };
}

const users = (count: number): RoomUser[] =>
  Array.from({ length: count }, (_, descriptor) => ({ descriptor, sendBytes: USUAL_BYTES }));

test("so many connections have room at a time; the one that was longest without use gives it up", () => {
  const { room, buffers } = system();
  const all = users(ROOMS_MAX + 1);
  for (const user of all.slice(0, ROOMS_MAX)) expect(room.take(user)).toBe(true);
  expect(room.take(all[0]!)).toBe(true); // used again: the second one is the oldest now
  expect(room.take(all.at(-1)!)).toBe(true);
  expect(buffers.get(1)).toBe(USUAL_BYTES);
  expect([...buffers.values()].filter((bytes) => bytes === ROOM_BYTES)).toHaveLength(ROOMS_MAX);
});

test("readers that have stopped keep their rooms, so that their number bounds the memory", () => {
  const { room, buffers, unread } = system();
  const all = users(ROOMS_MAX * 3);
  for (const user of all.slice(0, ROOMS_MAX)) {
    room.take(user);
    unread.set(user.descriptor, 1);
  }
  for (const user of all.slice(ROOMS_MAX)) expect(room.take(user)).toBe(false);
  expect(buffers.size).toBe(ROOMS_MAX);
  // Once one reader resumes, a connection that retries often enough takes over its large send buffer.
  unread.set(5, 0);
  const newcomer = all.at(-1)!;
  expect(Array.from({ length: ROOMS_MAX }, () => room.take(newcomer))).toContain(true);
  expect(buffers.get(5)).toBe(USUAL_BYTES);
});

test("a closed connection leaves its room, and a system that refuses gives none", () => {
  const { room } = system();
  const all = users(ROOMS_MAX + 1);
  for (const user of all.slice(0, ROOMS_MAX)) room.take(user);
  room.leave(all[3]!);
  expect(room.take(all.at(-1)!)).toBe(true);
  const refusing = new SendRoom({ growSendBuffer: () => -1 } as unknown as Native);
  expect(refusing.take(all[0]!)).toBe(false);
});
